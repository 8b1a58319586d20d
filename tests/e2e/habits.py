"""The checks of test_slow_habits.sh. HABITS_FOLDER_SIZE sets the number of files in the large folder."""

import contextlib
import json
import os
import re
import select
import shlex
import socket
import subprocess
import tempfile
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

SHOAL = os.environ["SHOAL"]
TESTS = Path(__file__).parent.parent
LOOKUPS = {"entries", "ls_times", "stat", "buckets"}


def start(line, output, errors):
    script = 'shoal() { "$SHOAL" "$@"; }; ' + line
    return subprocess.Popen(
        ["bash", "-c", script],
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=errors,
        text=True,
    )


def typed(line, status=0):
    """Runs a line in a terminal, and returns the lines that stay on the screen."""
    master, slave = os.openpty()
    child = start(line, slave, slave)
    os.close(slave)
    screen = b""
    with contextlib.suppress(OSError):
        while more := os.read(master, 65536):
            screen += more
    os.close(master)
    assert child.wait() == status, (line, child.returncode, screen)
    return "\n".join(
        row.split("\r\033[K")[-1] for row in screen.decode().split("\r\n")
    ).strip()


def piped(line, status=0):
    child = start(line, subprocess.PIPE, subprocess.PIPE)
    result = child.communicate()
    assert child.returncode == status, (line, child.returncode, result)
    return result


def follow(message, status=0):
    """Pastes the first suggested command into a shell."""
    found = re.search(r": (shoal .*?)(; see: .*)?$", message, re.MULTILINE)
    assert found, message
    return typed(found[1], status)


def stored(name):
    return piped("shoal cat -- " + shlex.quote(name))[0]


def refusal(line):
    """Returns the error of a line that must leave the swarm unchanged."""
    before = requests()
    error = piped(line, 2)[1]
    assert set(requests() - before) <= LOOKUPS, (line, requests() - before)
    return error


def as_stored(line, operand):
    """Repeats a refused line with the spelling of a stored name that its error gives."""
    url = re.search(r"write (shoal://\S+);", refusal(line))[1]
    piped(" ".join(url if word == operand else word for word in line.split()))


def write(*paths):
    for path in map(Path, paths):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(str(path))


def requests():
    rows = re.findall(
        r'^shoal_operations_total\{\w+="(\w+)".* (\d+)$',
        piped("shoal metrics")[0],
        re.MULTILINE,
    )
    return sum(
        (Counter({name: int(count)}) for name, count in rows if name != "metrics"),
        Counter(),
    )


def relay_in_one_trip(listener, first, last):
    """Holds the responses back from the request with `first` to that with `last`. Returns the later requests."""
    with listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as node:
        node.connect(os.environ["SHOAL_DATA"] + "/shoal.sock")
        sent = b""
        with contextlib.suppress(ConnectionError):
            while True:
                holds = first in sent and last not in sent
                source = select.select(
                    [client] if holds else [client, node], [], [], 30
                )[0][0]
                if not (more := source.recv(65536)):
                    break
                if source is client:
                    sent += more
                (node if source is client else client).sendall(more)
        return sent.split(last)[1]


class InDirectory(unittest.TestCase):
    def setUp(self):
        os.chdir(tempfile.mkdtemp())
        write(
            "a.txt",
            "b.txt",
            "alpha/README",
            "alpha/x.c",
            "beta/README",
            "beta/y.c",
            "down/mine",
        )


class Surprises(InDirectory):
    def test_two_trees_in_one_folder(self):
        self.assertNotIn(
            "warning", typed("shoal put -r alpha spill/; shoal put -r alpha spill/")
        )
        output, warning = piped("shoal put -r beta spill/")
        self.assertEqual(output, "2 stored, 19 B\n")
        self.assertIn("has replaced 1;", warning)
        follow(warning)
        self.assertEqual(stored("spill/beta/README"), "beta/README")
        self.assertEqual(piped("shoal put -r down/ spill/")[1], "")

    def test_a_pattern_with_two_matches(self):
        follow(refusal("shoal put *.txt"))
        self.assertEqual(stored("b.txt"), "b.txt")
        follow(refusal("shoal put -r *a"))
        self.assertEqual(stored("default/beta/README"), "beta/README")
        as_stored("shoal put a.txt b.txt", "b.txt")
        self.assertEqual(stored("b.txt"), "a.txt")
        for words in "./a.txt b.txt", "a.txt a.txt", "a.txt c.txt", "b.txt a.txt":
            self.assertEqual(piped("shoal put " + words)[1], "")

    def test_a_put_into_the_current_folder(self):
        write("here.txt")
        follow(refusal("shoal put here.txt ."))
        self.assertEqual(stored("here.txt"), "here.txt")
        as_stored("shoal put here.txt .", ".")
        piped("shoal rm --now .")

    def test_a_stored_source_with_a_local_namesake(self):
        piped("echo old | shoal put - a.txt")
        for verb in "cp", "mv":
            follow(refusal(f"shoal {verb} a.txt s3://namesake-{verb}/"))
            self.assertEqual(stored(f"namesake-{verb}/a.txt"), "a.txt")
        as_stored("shoal cp a.txt s3://namesake/", "a.txt")
        self.assertEqual(stored("namesake/a.txt"), "old\n")
        follow(refusal("shoal cp a.txt namesake/"))
        self.assertEqual(stored("namesake/a.txt"), "a.txt")
        self.assertIn("shoal put - s3:", refusal("shoal cp - s3://namesake/b"))
        follow(refusal("shoal cp -r alpha s3://namesake/alpha"))
        self.assertEqual(stored("namesake/alpha/x.c"), "alpha/x.c")
        refusal("shoal cp namesake/a.txt b.txt s3://namesake/several/")

    def test_a_destination_that_could_be_local(self):
        piped("shoal put a.txt hr/ && shoal put b.txt down/a.txt")
        piped("shoal bucket create downloads public=yes")
        refusal("shoal cp s3://hr/a.txt downloads/")  # aws would create the directory.
        os.mkdir("downloads")
        for words, path in (
            ("s3://hr/a.txt downloads/", "downloads/a.txt"),
            ("s3://hr/a.txt down/a.txt", "down/a.txt"),
            ("shoal://hr/a.txt c.txt", "c.txt"),
            ("hr/a.txt c.txt", "c.txt"),
            ("hr/a.txt down/", "down/a.txt"),
            ("hr/a.txt down/c.txt", "down/c.txt"),
            ("-r hr down/new", "down/new/a.txt"),
            ("hr/a.txt down", "down/a.txt"),
            ("-r s3://hr new", "new/a.txt"),
            ("-r hr down", "down/a.txt"),
        ):
            for verb in "cp", "mv":
                with self.subTest(f"{verb} {words}"):
                    follow(refusal(f"shoal {verb} {words}"))
                    self.assertEqual(Path(path).read_text(), "a.txt")
                    Path(path).unlink()
        self.assertEqual(follow(refusal("shoal cp hr/a.txt -")), "a.txt")
        refusal("shoal cp hr/other s3://hr/a.txt elsewhere/")
        as_stored("shoal cp s3://hr/a.txt downloads/", "downloads/")
        as_stored("shoal cp hr/a.txt downloads/c.txt", "downloads/c.txt")
        as_stored("shoal cp -r s3://hr hr-copy", "hr-copy")
        as_stored("shoal mv s3://hr/a.txt pay.txt", "pay.txt")
        as_stored("shoal cp hr-copy/a.txt stray.txt", "stray.txt")
        piped("shoal cat downloads/{a,c}.txt hr-copy/a.txt pay.txt stray.txt")

    def test_copies_between_stored_names(self):
        piped("shoal put -r beta beta && shoal put a.txt plain/")
        for words in (
            "cp plain/a.txt plain2/",
            "cp plain/a.txt shoal://down/",
            "cp s3://plain/a.txt s3://down/b",
            "mv plain2/a.txt s3://plain3/",
            "cp beta/y.c beta/z.c",
            "cp beta/y.c down/y.c",
            "cp -r plain plain4",
            "mv -r s3://plain4 s3://down/plain",
        ):
            self.assertEqual(piped("shoal " + words)[1], "", words)
        piped("shoal rm -r --now beta")

    def test_a_missing_slash(self):
        follow(typed("shoal put a.txt slash"))
        self.assertRegex(typed("shoal ls slash"), "bucket 'default'.* is slash/")
        piped("shoal cp slash/a.txt slash/sub/first")
        follow(piped("shoal put b.txt slash/sub")[1])
        follow(typed("shoal mv slash/a.txt slash/sub"))
        self.assertEqual(
            piped("shoal ls -r slash/")[0],
            "slash/sub/a.txt\nslash/sub/b.txt\nslash/sub/first\n",
        )

    def test_a_remote_with_a_colon(self):
        for line, name in (
            ("put a.txt colon:", "colon/a.txt"),
            ("put a.txt me@Colon:c.txt", "colon/c.txt"),
            ("cp ./a.txt colon:sub", "colon/sub/a.txt"),
            ("cp s3://colon/a.txt colon2:", "colon2/a.txt"),
            ("mv colon2/a.txt colon3:.", "colon3/a.txt"),
            ("cp alpha/x.c colon:", "colon/x.c"),
            ("cp -r beta colon4:", "colon4/y.c"),
        ):
            with self.subTest(line):
                follow(refusal("shoal " + line))
                piped("shoal stat " + name)
        self.assertNotIn("colon", piped("shoal ls")[0])
        self.assertIn("valid name is colon/", typed("shoal put -r alpha colon:", 2))
        self.assertIn("name is colon/a.txt", typed("shoal get colon:a.txt", 3))

    def test_a_colon_that_is_meant(self):
        write("x:y")
        for words in (
            "a.txt at-21:30.txt",
            "a.txt 're: plan.txt'",
            "a.txt default/x:",
            "x:y x:z",
            "- user:ann",
        ):
            self.assertEqual(piped("shoal put " + words), ("", ""))
        as_stored("shoal put a.txt user:bob", "user:bob")
        self.assertEqual(stored("user:bob"), "a.txt")

    def test_check_warns_of_a_single_copy(self):
        piped("shoal put -r alpha single/")
        for option in "", "--download":
            output, warning = piped(f"shoal check {option} alpha single")
            self.assertEqual(output, "2 equal, 0 missing, 0 different, 0 unchecked\n")
            self.assertIn("only one copy of its files, so keep alpha", warning)

    def test_a_listing_without_a_bucket(self):
        piped("shoal put a.txt bare.txt && shoal put a.txt bare/")
        for command in "ls", "du":
            self.assertIn("for all buckets", typed(f"shoal {command}"))
            self.assertNotIn("note", typed(f"shoal {command} default/"))
            self.assertNotIn("note", typed(f"shoal {command} | cat"))

    def test_an_empty_listing(self):
        piped("shoal put a.txt aaa-emptied/ && shoal rm -r aaa-emptied")
        self.assertIn("aaa-emptied/a.txt", follow(typed("shoal ls -R aaa-emptied/")))
        self.assertIn("no name starts with", typed("shoal ls aaa-emptied/none/"))
        self.assertEqual(typed("shoal ls -R aaa-emptied/ | cat"), "")
        self.assertNotIn("aaa-emptied", typed("shoal ls"))

    def test_a_folder_without_its_slash(self):
        piped("shoal put a.txt slashless/logs/")
        self.assertIn("logs/a.txt", follow(typed("shoal ls -l slashless/logs")))
        self.assertEqual(piped("shoal ls slashless/logs"), ("slashless/logs/\n", ""))
        for words in "slashless/", "slashless/lo", "-r slashless/logs":
            self.assertNotIn("note", typed("shoal ls " + words))

    def test_sync_does_not_delete(self):
        self.assertIn(
            "up to date", typed("shoal sync alpha synced && shoal sync -n alpha synced")
        )
        self.assertIn("(1); --delete", typed("rm alpha/x.c && shoal sync alpha synced"))
        self.assertEqual(piped("shoal sync alpha synced")[1], "")
        self.assertIn("--back", typed("shoal sync synced down", 1))

    def test_a_misspelled_bucket(self):
        piped("shoal put b.txt docs/")
        follow(typed("shoal put a.txt dcos/"))
        follow(typed("shoal put -r alpha doks/alpha"))
        self.assertEqual(
            stored("docs/a.txt") + stored("docs/alpha/x.c"), "a.txtalpha/x.c"
        )


class SafeAdvice(InDirectory):
    def test_a_pattern_keeps_the_swarm(self):
        piped("shoal put a.txt located/")
        advice = typed("shoal ls -d $SHOAL_DATA 'located/*.txt'")
        self.assertEqual(follow(advice), "located/a.txt")
        follow(typed("mkdir ./-x && shoal get -- 'located/*' -x", 3))
        self.assertEqual(os.listdir("-x"), ["a.txt"])

    def test_a_download_keeps_its_condition(self):
        piped("shoal put a.txt careful/mine")
        follow(typed("shoal get --no-clobber 'careful/*' down", 3))
        follow(typed("shoal cp --if-absent careful/mine down/mine", 2))
        follow(typed("shoal cp --if-absent s3://careful/mine down/mine", 2))
        self.assertEqual(Path("down/mine").read_text(), "down/mine")

    def test_an_upload_keeps_its_options(self):
        follow(typed("shoal cp -rn alpha filtered/", 2))
        follow(typed("shoal cp alpha filtered/ -r --include x.c --exclude '*'", 2))
        self.assertEqual(piped("shoal ls -r filtered/")[0], "filtered/x.c\n")

    def test_a_removal_is_shown_first(self):
        piped("shoal put -r a.txt b.txt alpha shown/")
        self.assertIn("shown/alpha/x.c", follow(typed("shoal rm 'shown/*'", 3)))
        advice = typed("shoal rm -r --exclude a.txt 'shown/*.txt'", 3)
        self.assertEqual(follow(advice), "remove shown/b.txt")
        follow(typed("shoal mv -r --only x.c 'shown/*' elsewhere/", 3))
        piped("shoal cat shown/{a.txt,b.txt,alpha/README}")

    def test_an_empty_list_of_exclusions(self):
        piped("shoal put a.txt unlisted/")
        piped("false | shoal rm -r --now --exclude-from - unlisted", 2)
        self.assertEqual(stored("unlisted/a.txt"), "a.txt")

    def test_include_beside_an_exclusion(self):
        piped("shoal put -r alpha beta included/")
        piped("shoal rm -r --include '*.c' --exclude beta included", 2)
        output = piped("shoal rm -rn --only '*.c' --exclude beta included")[0]
        self.assertEqual(output, "remove included/alpha/x.c\n")

    def test_a_guessed_name_is_not_replaced(self):
        piped("shoal put b.txt guessed/sub/a.txt")
        for name in "guessed/sub", "geussed/sub/":
            follow(typed("shoal put a.txt " + name), 4)
        self.assertEqual(stored("guessed/sub/a.txt"), "b.txt")

    def test_removing_a_bucket(self):
        piped("shoal put a.txt implied/ && shoal rm -r implied")
        self.assertIn("also removes the bucket", typed("shoal bucket rm implied", 4))
        self.assertIn("'implied' is gone", typed("shoal rm -r --now implied"))
        self.assertIn("bucket rm implied: no such", typed("shoal bucket rm implied", 3))
        piped("shoal bucket create made && shoal put a.txt made/")
        piped("shoal put a.txt tuned/ && shoal bucket set tuned versions=2")
        for bucket in "made", "tuned":
            self.assertIn("then retry", typed(f"shoal bucket rm {bucket}", 4))
            self.assertNotIn("gone", typed(f"shoal rm -r --now {bucket}"))
            piped(f"shoal bucket rm {bucket}")

    def test_check_replaces_nothing(self):
        piped("shoal put -r alpha checked/")
        follow(typed("shoal check --download beta checked", 1))
        follow(typed("shoal check --exclude README beta checked", 1))
        self.assertEqual(stored("checked/README"), "alpha/README")
        self.assertEqual(stored("checked/y.c"), "beta/y.c")


class ClosingLines(InDirectory):
    def test_each_change_can_be_undone_in_each_kind_of_bucket(self):
        piped(
            "shoal bucket create flat && shoal bucket create files layout=fs && shoal bucket create --encrypt sealed"
        )
        for bucket in "flat", "files", "sealed":
            name = f"{bucket}/d/a.txt"
            self.assertEqual(
                typed(f"shoal put a.txt {bucket}/d/"),
                f"stored 1 file as {name}; replaced none",
            )
            self.assertIn(
                f"the nearest name is {name}", typed(f"shoal get {bucket}/D/a.tx", 3)
            )
            for line in (
                f"put b.txt {name}",
                f"mv {name} {bucket}/e/",
                f"rm {name}",
                f"mv -r {bucket}/d {bucket}/f",
                f"rm -rf {bucket}/d",
            ):
                with self.subTest(line):
                    follow(typed("shoal " + line))
                    self.assertEqual(stored(name), "a.txt")

    def test_a_put_offers_no_undo_of_a_skipped_version(self):
        skipped = 0
        for attempt in range(20):
            name = f"burst/{attempt}"
            piped(f"shoal put b.txt {name} && shoal put a.txt {name}")
            line = typed(f"shoal put b.txt {name}")
            follow(line)
            if "is not kept" in line:
                skipped += 1
                self.assertIn("; to list the kept versions: ", line)
                break
            self.assertEqual(stored(name), "a.txt")
        self.assertEqual(skipped, 1)

    def test_counts(self):
        self.assertEqual(
            typed("shoal put a.txt counts/"),
            "stored 1 file as counts/a.txt (a new bucket); replaced none",
        )
        self.assertIn(
            "stored 4 files into counts/; replaced 1;",
            typed("shoal put -r a.txt b.txt alpha counts/"),
        )
        self.assertIn(
            "copied 1 file as counts/b.txt; replaced 1;",
            typed("shoal cp counts/a.txt counts/b.txt"),
        )
        self.assertEqual(
            typed("shoal get counts/a.txt down"),
            "fetched 1 file to down; replaced none",
        )
        self.assertIn(
            "fetched 4 files to down; replaced 1 (0 in the trash, 1 already stored)",
            typed("shoal get -r counts down"),
        )
        Path("down/a.txt").write_text("an edit")
        self.assertIn(
            "replaced 4 (1 in the trash, 3 already stored)",
            typed("shoal get -r counts down"),
        )
        self.assertIn(
            "replaced 4 for good", typed("shoal get -r --no-trash counts down")
        )
        self.assertIn(
            "dry run: nothing was changed", typed("shoal get -rn counts down")
        )

    def test_a_merge_is_not_undone_by_moving_everything_back(self):
        piped("shoal put -r alpha beta down merge/")
        self.assertNotIn("to undo", typed("shoal mv -r merge/down/ merge/alpha/"))
        follow(typed("shoal cp -r merge/beta/ merge/alpha/"))
        self.assertEqual(stored("merge/alpha/README"), "alpha/README")

    def test_undoing_a_move_onto_a_file_restores_both(self):
        for layout in "flat", "fs":
            piped(
                f"shoal bucket create onto-{layout} layout={layout} && shoal put *.txt onto-{layout}/"
            )
            follow(typed(f"shoal mv onto-{layout}/a.txt onto-{layout}/b.txt"))
            self.assertEqual(
                stored(f"onto-{layout}/a.txt") + stored(f"onto-{layout}/b.txt"),
                "a.txtb.txt",
            )

    def test_no_undo_is_promised_without_a_version(self):
        piped(
            "shoal bucket create forgetful versions=0 && shoal put a.txt b.txt forgetful/"
        )
        self.assertIn("keeps no old versions", typed("shoal put b.txt forgetful/a.txt"))
        self.assertIn("keeps no old versions", typed("shoal rm forgetful/a.txt"))
        self.assertIn("cannot be undone", typed("shoal rm --now forgetful/b.txt"))

    def test_rm_prints_how_long_a_file_stays_readable(self):
        for number, (setting, text) in enumerate(
            (
                ("keep=automatic", r"readable for \d+[dhms]"),
                ("keep=90m", "readable for 1h30m"),
                ("versions=1 keep=1h", "readable for 1h "),
                ("versions=3", "readable without a time limit"),
                ("versioning=enabled", "readable without a time limit"),
            )
        ):
            name = f"readable-{number}/a.txt"
            piped(f"shoal bucket create readable-{number} {setting}")
            piped(f"shoal put a.txt {name}")
            self.assertRegex(typed(f"shoal rm {name}"), text)
            piped(f"shoal rm --now {name}")
            piped(f"shoal undo {name}", 3)
        piped("shoal bucket create unreadable versions=0")
        piped("shoal put a.txt unreadable/ && shoal put a.txt readable-1/")
        self.assertIn(
            "still readable", typed("shoal rm unreadable/a.txt readable-1/a.txt")
        )

    def test_silence(self):
        for line in (
            "put a.txt quiet/a",
            "get quiet/a",
            "cp quiet/a quiet/b",
            "rm -f quiet/b",
        ):
            self.assertEqual(typed(f"shoal {line} -q"), "")
            self.assertEqual(piped(f"shoal {line}"), ("", ""))
        self.assertEqual(typed("shoal get quiet/a -"), "a.txt")
        self.assertEqual(
            typed("shoal put -rq alpha quiet/alpha && shoal rm -rq quiet"), ""
        )

    def test_requests(self):
        piped("shoal put a.txt b.txt requests/")
        before = requests()
        typed("shoal put a.txt requests/ && shoal get requests/a.txt new")
        self.assertEqual(requests() - before, Counter(put=1, stat=1, buckets=1, get=1))
        before = requests()
        typed("shoal get requests/a.txt requests/b.txt .")  # It replaces both.
        self.assertEqual(requests() - before, Counter(get=2, losses=1))

    def test_lookups_share_the_round_trip_of_the_put(self):
        piped("shoal put a.txt trips/ && echo CONTENT >a.txt")
        with socket.socket(socket.AF_UNIX) as listener, ThreadPoolExecutor() as pool:
            listener.bind("shoal.sock")
            listener.listen()
            listener.settimeout(30)
            later = pool.submit(relay_in_one_trip, listener, b"trips", b"CONTENT")
            self.assertIn("replaced 1;", typed("shoal put -d . a.txt trips/a.txt"))
            self.assertNotIn(b"trips", later.result())

    def test_names_stay_text(self):
        for base in (
            "a b",
            'it\'s "so"',
            "$(touch run)`touch run`",
            "\033]0;x\a\n",
            "\u202ecba\x9b",
            "-rf",
            "a\\'!*",
        ):
            with self.subTest(base):
                write(base)
                word = shlex.quote(base)
                screen = typed(
                    f"shoal put -- {word} && shoal get -- {word} && shoal rm -- {word}"
                )
                follow(screen)
                self.assertEqual(stored(base), base)
                screen += typed(f"shoal get -- {word}x", 3)
                self.assertRegex(
                    screen, r"\A([^\x00-\x1f\x7f-\x9f\u202e]+(\n|\Z)){3}\Z"
                )
                typed("shoal stat " + screen.split("the nearest name is ")[1])
                self.assertFalse(Path("run").exists())


class Habits(InDirectory):
    def test_cp_uploads_and_downloads(self):
        piped(
            "shoal cp ./a.txt ./b.txt shoal://both && echo README | shoal cp -R --exclude-from - ./alpha both/t"
        )
        piped(
            "cd down && shoal cp both/a.txt . && shoal cp both/b.txt ./c.txt && shoal cp -r s3://both/t $PWD/t"
        )
        self.assertEqual(
            piped("cat down/a.txt down/c.txt down/t/*")[0], "a.txtb.txtalpha/x.c"
        )
        piped(
            "shoal cp -d $SHOAL_DATA both/a.txt both/copy -d $SHOAL_DATA && shoal stat both/copy"
        )
        piped("shoal mv both/a.txt .", 2)
        piped("shoal stat .", 3)
        follow(typed("shoal cp beta/y.c both/", 3))
        self.assertEqual(stored("both/y.c"), "beta/y.c")

    def test_cp_uploads_the_current_directory(self):
        piped("shoal cp . s3://current/ --recursive --only a.txt")
        self.assertEqual(piped("shoal ls -r current/")[0], "current/a.txt\n")

    def test_a_dry_put_needs_no_node(self):
        self.assertIn("dry/x.c", piped("shoal put -d down -rn alpha dry")[0])
        piped("shoal put -d down -r alpha dry", 5)

    def test_a_tree_without_the_master_keys_keeps_its_plain_part(self):
        piped("shoal sse-key add keys first && shoal bucket create keyless sse=default")
        piped("mkdir alpha/empty && touch alpha/zero && shoal put -r alpha unkeyed")
        piped("shoal sync --folders unkeyed keyless/a", 1)
        piped("SHOAL_S3_SSE_KEYS_FILE=keys shoal put alpha/x.c keyless/a/")
        piped("shoal get -r keyless/a new", 1)
        self.assertEqual(sorted(os.listdir("new")), ["empty", "zero"])

    def test_an_upload_without_the_master_keys_stores_no_folder(self):
        piped("shoal sse-key add keys first && shoal bucket create unkept sse=default")
        for number, verb in enumerate(("put -r", "sync", "sync --two-way")):
            with self.subTest(verb):
                write(f"tree{number}/sub/file")
                line = f"shoal {verb} tree{number} unkept/{number}/"
                self.assertIn("set SHOAL_S3_SSE_KEYS_FILE", piped(line, 1)[1])
                self.assertEqual(piped(f"shoal ls -r unkept/ | grep ^unkept/{number}", 1)[0], "")
                piped(f"export SHOAL_S3_SSE_KEYS_FILE=keys; {line} && shoal cat unkept/{number}/sub/file")

    def test_options_with_another_meaning(self):
        piped("shoal put a.txt meaning/")
        self.assertIn("--no-clobber", typed("shoal get -rn meaning down"))
        self.assertIn("only the buckets", typed("shoal ls -r /"))

    def test_several_names(self):
        piped("shoal put a.txt b.txt several/ && shoal mv several/{a,b}.txt several/d/")
        self.assertIn(
            "'shoal get' with these", typed("shoal cp several/d/{a,b}.txt down/", 2)
        )
        piped("shoal get several/d/{a,missing,b}.txt down/", 3)
        self.assertEqual(piped("cat down/*.txt")[0], "a.txtb.txt")
        for line in (
            "get several/{d,e}/a.txt down",
            "mv several/{d,e}/a.txt several/",
            "get several/d/{a,b}.txt a.txt",
        ):
            piped("shoal " + line, 2)

    def test_no_clobber(self):
        piped(
            "ln alpha/README alpha/twin && shoal put -r alpha clobber && ln -s nowhere beta/x.c"
        )
        for option in "", "--resume":
            self.assertIn(
                "kept 2 local files",
                typed(
                    f"shoal get --no-clobber {option} clobber/README clobber/x.c beta"
                ),
            )
        summary = json.loads(piped("shoal get -r --json --no-clobber clobber beta")[0])
        self.assertEqual((summary["fetched"], summary["kept"]), (1, 2))
        self.assertEqual(
            piped("cat beta/README beta/twin; readlink beta/x.c")[0],
            "beta/READMEalpha/READMEnowhere\n",
        )

    def test_force_hides_only_absence(self):
        piped("shoal put a.txt force/sub/")
        self.assertEqual(
            piped("shoal rm -f force/none && shoal rm -rf force/none"), ("", "")
        )
        self.assertIn("omit -r", typed("shoal rm -rf force/sub/a.txt", 3))
        self.assertIn("give -r", typed("shoal rm -f force/sub", 3))
        piped("shoal rm -f 'force/sub/*'", 3)
        self.assertIn(
            "default/beta/", typed("shoal put -rq beta && shoal rm -rf beta", 3)
        )

    def test_foreign_words(self):
        self.assertIn("use --dry-run", typed("shoal sync --dryrun alpha foreign", 2))
        self.assertIn(
            "use --no-clobber", typed("shoal cp --ignore-existing foreign/a .", 2)
        )
        self.assertIn("similar is --recursive", typed("shoal put --recusrive alpha", 2))
        self.assertIn("shoal bucket rm", typed("shoal rb s3://foreign", 2))
        self.assertIn("'shoal status'", typed("shoal admin info", 2))
        self.assertIn("shoal share", typed("shoal cp --acl x ./a.txt s3://foreign/", 2))
        self.assertIn("not a depth", typed("shoal du -d 1 foreign", 5))

    def test_dashes_are_advised_only_before_a_command(self):
        self.assertNotIn("put --", typed("shoal cp -L ./a.txt dashes/", 2))
        self.assertIn("put --", typed("shoal put --stdin-from dashes/a ls -L", 2))

    def test_du_takes_the_options_of_a_summarizing_ls(self):
        piped("shoal put a.txt summed/")
        words = "summed/ --recursive --human-readable --summarize"
        self.assertIn("shoal du", typed("shoal ls " + words, 2))
        self.assertEqual(piped("shoal du " + words), piped("shoal du summed/"))

    def test_no_new_option_abbreviates_a_released_one(self):
        releases = TESTS.glob("compat/*/options.txt")
        rows = {row for path in releases for row in path.read_text().splitlines()}
        for row in sorted(rows):
            command, *names = row.split()
            released = {*names, "data", "swarm", "help"}
            usage = piped("shoal help " + command)[0]
            listed = re.findall(r"^  (?:-\w, )?--(\S+)", usage, re.MULTILINE)
            for added in set(listed) - released:
                meant = [name for name in released if name.startswith(added)]
                self.assertNotEqual(len(meant), 1, f"{command} --{added}: {meant}")

    def test_an_ambiguous_abbreviation_is_refused(self):
        piped("shoal put a.txt abbreviated/")
        self.assertRegex(
            typed("shoal ls --re abbreviated/", 2),
            "--re is ambiguous.* --recursive or --reverse",
        )
        self.assertEqual(
            piped("shoal ls --rec abbreviated/"), piped("shoal ls -r abbreviated/")
        )


class OtherTools(InDirectory):
    def test_letters_that_ask_for_the_default(self):
        piped("shoal sync -rq alpha letters")
        for foreign, native in ("-la", "-l"), ("-A1F", ""), ("-lAh", "-lh"):
            self.assertEqual(
                piped(f"shoal ls {foreign} letters/"),
                piped(f"shoal ls {native} letters/"),
            )

    def test_words_for_running_a_swarm(self):
        for words, advice in (
            ("start", "'shoal node'"),
            ("restart", "systemctl restart"),
            ("nodes", "'shoal status'"),
            ("layout assign", "shoal set NODE"),
            ("leave", "shoal drain"),
            ("node ls", "'shoal status'"),
            ("node rm 2", "shoal drain"),
            ("node stop", "ok-to-stop"),
            ("node -p 1", "--listen"),
            ("status -w", "--watch"),
            ("-v", "shoal version"),
        ):
            self.assertIn(advice, typed("shoal " + words, 2))

    def test_advised_commands_exist(self):
        source = (TESTS.parent / "cli/term/habits.c").read_text()
        advice = re.findall(r"shoal ([a-z-]+)([^']*)'", re.sub(r'"\s+"', "", source))
        self.assertGreater(len(advice), 50)
        for command, rest in set(advice):
            text = piped("shoal help " + command)[0]
            for option in re.findall(r"--[a-z-]+", rest):
                self.assertIn(option, text)

    def test_advice_quotes_a_directory(self):
        for name in "my data", 'a "$b" `c`!\\':
            error = piped("shoal node -d " + shlex.quote(name), 1)[1]
            piped(re.search("'(shoal init .*?)'", error)[1] + " --arcs 4")
            self.assertTrue(Path(name, "identity").exists())


class LoginWithPrefix(InDirectory):
    def test_totals_count_its_own_names(self):
        piped("shoal bucket create --encrypt part-sealed")
        piped("shoal bucket create part-fs layout=fs")
        prefixes = "--prefix=part-{flat,fs,sealed}/alpha/"
        piped(f"shoal invite --client {prefixes} | shoal login --as part")
        for bucket in "part-flat", "part-fs":
            piped(f"shoal put -r alpha beta {bucket}/")
            total = json.loads(piped(f"shoal du -s part --json --total {bucket}")[0])
            stat = json.loads(piped(f"shoal bucket -s part --json stat {bucket}")[0])
            self.assertEqual((total[0]["size"], stat["size"]), (21, 21))
        self.assertEqual(piped("shoal bucket -s part ls")[0].count(" 21 B "), 2)

    def test_folders_are_copied_and_moved(self):
        piped("shoal bucket create --encrypt mover-sealed")
        piped("shoal invite --client --prefix=mover{,-sealed}/ | shoal login --as mover")
        for bucket in "mover", "mover-sealed":
            piped(f"shoal put -r alpha {bucket}/a")
            piped(f"shoal cp -s mover -r {bucket}/a {bucket}/b")
            piped(f"shoal mv -s mover -r {bucket}/b {bucket}/c")
            self.assertEqual(stored(f"{bucket}/c/x.c"), "alpha/x.c")
        for verb in "cp", "mv":
            error = piped(f"shoal {verb} -s mover -r mover/a forbidden/a", 1)[1]
            self.assertIn("permission denied", error)

    def test_a_reader_moves_only_what_it_may_change(self):
        piped("shoal put -r alpha beta sorter/")
        rights = "--prefix sorter/ --write-prefix=sorter/{beta,done}/"
        piped(f"shoal invite --client {rights} | shoal login --as sorter")
        error = piped("shoal mv -s sorter -r sorter/alpha sorter/done/alpha", 1)[1]
        self.assertIn("'shoal cp -r'", error)
        self.assertEqual(piped("shoal ls sorter/done/")[0], "")
        piped("shoal cp -s sorter -r sorter/alpha sorter/done/alpha")
        piped("shoal mv -s sorter -r sorter/beta sorter/done/beta")
        piped("shoal cat sorter/done/{alpha/x.c,beta/y.c}")

    def test_check_reports_in_order(self):
        write(*(f"many/{i:03}" for i in range(300)))
        piped("shoal put -r many ordered/many")
        piped("shoal invite --client --prefix ordered/ | shoal login --as ordered")
        piped("echo changed | tee many/{007,250} many/100x")
        self.assertEqual(
            piped("shoal check -s ordered many ordered/many", 1)[0],
            "different 007\nmissing 100x\ndifferent 250\n"
            "298 equal, 1 missing, 2 different, 0 unchecked\n",
        )


class NearestNames(InDirectory):
    def test_the_default_bucket_and_capitals(self):
        write("Photos/n.txt")
        piped("shoal put -r Photos")
        for line, status in (
            ("get Photos/n.txt", 2),
            ("get photos/n.txt", 3),
            ("stat potos/n.txt", 3),
        ):
            self.assertIn(
                "the nearest name is default/Photos/n.txt",
                typed("shoal " + line, status),
            )
        self.assertIn("default/Photos/", typed("shoal ls photos/"))
        self.assertIn("documents/", typed("shoal put a.txt Documents/", 2))
        self.assertNotIn("nearest", typed("shoal get photos/unrelated", 3))

    def test_rights(self):
        piped(
            "shoal put a.txt team/open/ && shoal put a.txt team/secret/ && shoal put a.txt hidden/"
        )
        piped("shoal invite --client --prefix team/open/ | shoal login --as guest")
        log = Path(os.environ["SHOAL_DATA"] + ".log")
        logged = log.read_text().count("guest")
        self.assertIn(
            "is team/open/a.txt", typed("shoal get -s guest team/open/A.txt", 3)
        )
        for name in "Team/secret/a.txt", "Hidden/a.txt":
            self.assertNotIn("nearest", typed("shoal get -s guest " + name, 2))
        self.assertRegex(
            typed("shoal put -s guest b.txt team/open/a.txt"),
            "a.txt; replaced 1; .* -s guest ",
        )
        self.assertEqual(log.read_text().count("guest"), logged, "a lookup was refused")

    def test_a_large_folder(self):
        size = int(os.environ.get("HABITS_FOLDER_SIZE", "1100"))
        write(*(f"large/img-{i:06}.jpg" for i in range(size)))
        self.assertIn(
            f"stored {size} files into large/", typed("shoal put -r large large/")
        )
        before = requests()
        self.assertIn(
            f"is large/img-{size - 2:06}.jpg",
            typed(f"shoal get large/img-{size - 2:06}.jpeg", 3),
        )
        self.assertLessEqual(sum((requests() - before).values()), 18)
        write(f"one/img-{size - 1:06}.jpg")
        self.assertNotIn("replaced none", typed("shoal put -r one/ large/"))


if __name__ == "__main__":
    unittest.main()
