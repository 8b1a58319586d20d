"""Many files in flight: the order and the limits under seeds, and the errors of real trees."""

import os
import random
import resource
import signal
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import shoal
from common import WORK, Case, frozen_node
from shoal import _overlap
from shoal._overlap import BYTES_MAX, FILES_MAX, Task, overlap
from shoal.file_info import change_options


class Outage(Exception):
    transient = True


class Log:
    def __init__(self):
        self.active, self.begun, self.ended, self.cancelled, self.most = {}, [], [], [], 0

    def task(self, path, size=0, pauses=1, error=None, check=lambda: None):
        def steps():
            check()
            key = len(self.begun)
            self.begun.append(path)
            self.active[key] = size
            self.most = max(self.most, len(self.active))
            assert len(self.active) == 1 or sum(self.active.values()) <= BYTES_MAX
            try:
                for _ in range(pauses):
                    yield
                if error:
                    raise error
                self.ended.append(path)
            except GeneratorExit:
                self.cancelled.append(path)
                raise
            finally:
                del self.active[key]

        return Task(path, size, steps())


class Window(unittest.TestCase):
    def check_seed(self, seed, folders_last):
        draw, log = random.Random(seed), Log()
        paths = sorted({"/".join(draw.choices("abcdef", k=draw.randint(1, 5))) for _ in range(300)})

        def check(path):
            below = [other for other in paths if other.startswith(f"{path}/")]
            above = [other for other in paths if path.startswith(f"{other}/")]
            self.assertLessEqual(set(below if folders_last else above), set(log.ended))

        sizes = 0, 1, 1, 1, BYTES_MAX // 5, 2 * BYTES_MAX
        tasks = [log.task(p, draw.choice(sizes), draw.randrange(4), check=lambda p=p: check(p)) for p in paths]
        overlap(tasks, folders_last=folders_last)
        self.assertCountEqual(log.ended, paths)

    def test_a_folder_never_overlaps_its_content(self):
        for seed in range(10):
            self.check_seed(seed, folders_last=seed % 2 == 1)

    def test_small_files_fill_the_window(self):
        log = Log()
        overlap([log.task(f"folder/{n}") for n in range(3 * FILES_MAX)])
        self.assertEqual(log.most, FILES_MAX)

    def test_all_calls_share_a_quarter_of_the_descriptors(self):
        def call_again():
            overlap([log.task(f"inner/{n}") for n in range(FILES_MAX)])

        limits, log = resource.getrlimit(resource.RLIMIT_NOFILE), Log()
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (128, limits[1]))
        overlap([*(log.task(f"outer/{n}") for n in range(FILES_MAX)), log.task("last", check=call_again)])
        self.assertEqual((log.most, len(log.ended)), (32, 2 * FILES_MAX + 1))

    def test_tasks_of_one_path_keep_their_order(self):
        log = Log()
        overlap([log.task("a", pauses=3), log.task("b"), log.task("a/", pauses=0)])
        self.assertEqual((log.ended, log.most), (["a", "b", "a/"], 1))

    def run_failing(self, first, second=None):
        log, errors = Log(), {5: first, 7: second}
        with self.assertRaises(type(first)) as raised:
            overlap([log.task(str(n), error=errors.get(n)) for n in range(3 * FILES_MAX)])
        self.assertIs(raised.exception, first)
        self.assertEqual((len(log.begun), log.active), (FILES_MAX + 5, {}))
        return log

    def test_the_first_error_is_raised_after_the_tasks_in_flight(self):
        log = self.run_failing(KeyError(), ValueError())
        self.assertEqual((len(log.ended), log.cancelled), (len(log.begun) - 2, []))

    def test_an_outage_or_an_interruption_awaits_no_other_task(self):
        self.assertEqual(len(self.run_failing(Outage()).ended), 5)
        self.assertEqual(len(self.run_failing(KeyboardInterrupt()).ended), 5)
        self.assertEqual(len(self.run_failing(KeyError(), Outage()).ended), 6)

    def test_a_single_file_needs_no_window(self):
        def steps():
            yield
            return 7

        self.assertEqual(_overlap.complete(steps()), 7)


class Trees(Case):
    def setUp(self):
        super().setUp()
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory(dir=WORK)))
        self.files = {f"{n % 7}/{n % 3}/{n}": os.urandom(n * n) for n in range(2 * FILES_MAX)}
        for path, content in self.files.items():
            (self.top / "in" / path).parent.mkdir(parents=True, exist_ok=True)
            (self.top / "in" / path).write_bytes(content)

    def fetched(self):
        paths = (path for path in (self.top / "out").rglob("*") if path.is_file())
        return {str(path.relative_to(self.top / "out")): path.read_bytes() for path in paths}

    def test_more_files_than_the_window(self):
        self.assertEqual(self.client.upload_tree(self.top / "in", self.name), len(self.files))
        self.assertEqual(self.client.download_tree(self.name, self.top / "out"), len(self.files))
        self.assertEqual(self.fetched(), self.files)

    def test_a_replaced_file_is_never_on_disk_twice_beside_another(self):
        def replace(*paths):
            counts.append(len(list(self.top.glob("out/0/0/.shoal-*"))))
            os.rename(*paths)

        counts = []
        self.client.upload_tree(self.top / "in", self.name)
        self.client.download_tree(self.name, self.top / "out")
        with mock.patch("os.replace", replace):
            self.client.download_tree(self.name, self.top / "out")
        self.assertEqual(max(counts), 1)

    def test_a_time_limit_begins_when_its_file_is_awaited(self):
        client = self.enterContext(shoal.connect(timeout=2))
        steps = client._put(self.file, b"content", change_options(), None)
        with frozen_node():
            next(steps)
            with self.assertRaises(shoal.ShoalError):
                client.stat(self.file)
        self.assertEqual(_overlap.complete(steps).size, len(b"content"))

    def test_a_failed_download_leaves_only_whole_files(self):
        self.client.upload_tree(self.top / "in", self.name)
        (self.top / "out/1/1/1").mkdir(parents=True)
        with self.assertRaisesRegex(shoal.InvalidError, "1/1/1 cannot replace the directory"):
            self.client.download_tree(self.name, self.top / "out")
        self.assertLess(self.fetched().items(), self.files.items())
        self.assertIn("0/0/0", self.fetched())

    def test_a_failed_upload_follows_all_earlier_files(self):
        deep = self.top.joinpath("in", "3", *["x" * 250] * 5)
        deep.mkdir(parents=True)
        (deep / "file").touch()
        with self.assertRaises(shoal.InvalidError):
            self.client.upload_tree(self.top / "in", self.name)
        stored = {file.name.partition("/")[2] for file in self.client.list(f"{self.name}/")}
        self.assertLessEqual({path for path in self.files if path < "3/x"}, stored)

    def test_an_interruption_frees_all_operations(self):
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, signal.default_int_handler))
        with frozen_node(), self.assertRaises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 1)
            self.client.upload_tree(self.top / "in", self.name)
        self.assertEqual(self.client._handle._operations, {})

    def test_a_stall_ends_the_tree(self):
        client = self.enterContext(shoal.connect(stall_timeout=0.5, timeout=0.5))
        with frozen_node(), self.assertRaises(shoal.ShoalError) as raised:
            client.upload_tree(self.top / "in", self.name)
        self.assertTrue(_overlap._is_outage(raised.exception))
