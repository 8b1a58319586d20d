"""Files and file objects."""

import io
import itertools
import os
import tempfile
import types
import zipfile
from pathlib import Path

import shoal
from common import MIB, Case, command, python, received_bytes, remote_credentials


class WholeFiles(Case):
    def test_sizes(self):
        for size in (0, 1, MIB, 3 * MIB + 1):
            content = os.urandom(size)
            self.assertEqual(self.client.put(self.file, content).size, size)
            self.assertTrue(self.client.get(self.file) == content)
        self.assertTrue(command("get", self.file, "-") == content)

    def test_paths(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        source, target = folder / "source", folder / "target"
        source.write_bytes(b"new\0")
        target.write_bytes(b"old")
        target.chmod(0o600)
        self.assertRaises(FileNotFoundError, self.client.download, self.file, target)
        self.assertEqual(target.read_bytes(), b"old")
        self.client.upload(source, self.file)
        self.client.download(self.file, target)
        self.assertEqual((target.read_bytes(), target.stat().st_mode & 0o777), (b"new\0", 0o600))
        self.assertEqual(sorted(folder.iterdir()), [source, target])

    def test_a_folder_as_the_target(self):
        c, bucket = self.client, self.name
        source = Path(self.enterContext(tempfile.TemporaryDirectory())) / "a b.txt"
        source.write_bytes(b"text")
        c.upload(source, f"{bucket}/")
        c.copy(f"{bucket}/a b.txt", f"{bucket}/copied/")
        c.move(f"{bucket}/a b.txt", f"{bucket}/moved/")
        c.put(f"{bucket}/empty/", b"")
        self.assertRaisesRegex(shoal.InvalidError, "is a folder", c.put, f"{bucket}/d/", b"text")
        self.assertRaisesRegex(shoal.InvalidError, "is a folder", c.upload, io.BytesIO(b"text"), f"{bucket}/d/")
        self.assertRaisesRegex(shoal.InvalidError, "is a folder", c.open, f"{bucket}/d/", "w")
        names = [f.name.removeprefix(bucket) for f in c.list(f"{bucket}/")]
        self.assertEqual(names, ["/copied/a b.txt", "/empty/", "/moved/a b.txt"])

    def test_stat_list_copy_move_remove(self):
        c, bucket = self.client, self.name
        stored = c.put(self.file, "é", meta={"type": "text"})
        info = c.stat(self.file)
        self.assertEqual((info.size, info.version, info.meta), (2, stored.version, {"type": "text"}))
        c.copy(self.file, f"{bucket}/a/copy")
        c.move(self.file, f"{bucket}/moved")
        self.assertEqual([f.name for f in c.list(f"{bucket}/")], [f"{bucket}/a/copy", f"{bucket}/moved"])
        self.assertEqual([f.is_folder for f in c.list(f"{bucket}/", folders=True)], [True, False])
        c.remove(f"{bucket}/moved")
        self.assertFalse(c.exists(f"{bucket}/moved"))
        self.assertRaises(FileNotFoundError, c.remove, f"{bucket}/moved")
        c.remove(f"{bucket}/moved", missing_ok=True)

    def test_folders_and_other_sources(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        pieces = iter([bytearray(b"a"), b"b", b""])
        self.client.upload(types.SimpleNamespace(read=lambda _: next(pieces)), f"{self.name}/d/file")
        self.client.download(f"{self.name}/d/file", folder)
        self.assertEqual((folder / "file").read_bytes(), b"ab")
        names = (f"{self.name}/", f"{self.name}/d/", f"{self.name}/d", f"{self.name}/d/file/", "no-bucket/")
        self.assertEqual([self.client.exists(name) for name in names], [True, True, False, False, False])

    def test_ranges(self):
        for content in (b"", b"0123456789", os.urandom(2 * MIB)):
            self.client.put(self.file, content)
            for offset, length in ((0, 0), (3, 4), (3, None), (10, 1), (11, None), (MIB - 1, 2), (5, 2**64 - 1)):
                got = self.client.get(self.file, offset=offset, length=length)
                self.assertTrue(got == content[offset:][:length], (len(content), offset, length))
        self.assertRaises(shoal.InvalidError, self.client.get, self.file, offset=-1)

    def test_undo_and_compose(self):
        c, other = self.client, f"{self.name}/other"
        c.put(self.file, b"1")
        c.put(self.file, b"2")
        self.assertRaises(FileExistsError, c.undo, self.file, if_absent=True)
        c.undo(self.file)
        self.assertEqual(c.compose([self.file, self.file], other).size, 2)
        c.remove(other)
        c.undo(other)
        self.assertEqual(c.get(other), b"11")

    def test_trees(self):
        c, top = self.client, Path(self.enterContext(tempfile.TemporaryDirectory()))
        (top / "in/a/empty").mkdir(parents=True)
        (top / "in/a/é").write_bytes(b"text")
        self.assertEqual((c.upload_tree(top / "in", self.name), c.download_tree(self.name, top / "out")), (1, 1))
        self.assertEqual(((top / "out/a/é").read_bytes(), (top / "out/a/empty").is_dir()), (b"text", True))
        (top / "in/link").symlink_to("a")
        self.assertRaisesRegex(shoal.InvalidError, "link", c.upload_tree, top / "in", self.name)
        command("put", "-r", top / "in", f"{self.name}/linked/")
        self.assertRaisesRegex(shoal.InvalidError, "link is", c.download_tree, f"{self.name}/linked", top / "out")
        c.put(f"{self.name}/odd/../escaped", b"")
        self.assertRaisesRegex(shoal.InvalidError, "no safe", c.download_tree, f"{self.name}/odd", top / "out")
        self.assertRaises(FileNotFoundError, c.download_tree, f"{self.name}/none", top / "out")

    def test_conditions(self):
        first = self.client.put(self.file, b"1", if_absent=True)
        self.assertRaises(FileExistsError, self.client.put, self.file, b"2", if_absent=True)
        with self.assertRaises(FileExistsError), self.client.open(self.file, "x") as file:
            file.write("2")
        self.client.put(self.file, b"2", if_version=first.version)
        self.assertRaises(shoal.PreconditionError, self.client.put, self.file, b"3", if_version=first.version)
        self.assertEqual(self.client.get(self.file, version=first.version), b"1")

    def test_bad_arguments(self):
        c = self.client
        for number, call in enumerate(
            (
                lambda: c.put(self.file + "\0.txt", b""),
                lambda: c.put(self.file, b"", meta={"a": "b\0"}),
                lambda: c.put(self.file, b"", if_version="0" * 32),
                lambda: c.put(self.file, b"", fence=shoal.Fence("lock", -1)),
                lambda: c.put("\udcff", b""),
                lambda: c.put("x" * 2000, b""),
                lambda: c.open("Bad Bucket/", "wb"),
                lambda: c.open(self.file, "a"),
                lambda: c.open(self.file, "rb", if_absent=True),
                lambda: c.kv("a").put("k\0", b""),
                lambda: c.kv("a").put("k", b"", if_revision=0),
                lambda: c.kv("a").put("k", bytes(40000)),
                lambda: c.counter("a").add(2**63),
                lambda: c.lock("a", timeout=float("nan")),
                lambda: c.lock("a", ttl=0),
                lambda: c.semaphore("a", 2**32 + 1),
                lambda: shoal.connect("/tmp\0"),
            )
        ):
            with self.subTest(number):
                self.assertRaises(shoal.InvalidError, call)
        self.assertRaises(TypeError, c.put, self.file, 5)
        self.assertRaises(TypeError, c.upload, io.StringIO(), self.file)
        self.assertFalse(c.exists(self.file))


class FileObjects(Case):
    def test_text(self):
        with self.client.open(self.file, "w") as file:
            print("één\ntwee", file=file, flush=True)
            self.assertFalse(self.client.exists(self.file))
        with self.client.open(self.file) as file:
            self.assertEqual(list(file), ["één\n", "twee\n"])

    def test_text_keeps_its_byte_order_mark(self):
        for encoding in ("UTF16", "utf-32", "utf-8-sig", "utf-16-be"):
            with self.client.open(self.file, "w", encoding=encoding) as file:
                file.write("één")
                file.write("twee")
            self.assertEqual(self.client.get(self.file), "ééntwee".encode(encoding))

    def test_seeks_stay_in_one_version(self):
        content = os.urandom(3 * MIB)
        self.client.put(self.file, content)
        with self.client.open(self.file, "rb") as file:
            self.client.put(self.file, b"newer")
            for offset in (2 * MIB, 5, MIB - 1, 3 * MIB - 3, 4 * MIB):
                file.seek(offset)
                self.assertEqual(file.read(100), content[offset : offset + 100])
            self.assertEqual(file.seek(-2 * MIB, os.SEEK_END), MIB)
            self.assertTrue(file.read() == content[MIB:])
        self.assertRaises(ValueError, file.read)

    def test_an_open_file_outlives_its_version(self):
        content = os.urandom(24 * MIB)  # more than the library receives ahead
        self.client.put(self.file, content)
        with self.client.open(self.file, "rb") as whole, self.client.open(self.file, "rb") as in_parts:
            self.client.remove(self.file, purge=True)
            self.assertTrue(whole.read() == content)
            self.assertTrue(b"".join(iter(lambda: in_parts.read(100_000), b"")) == content)

    def test_seeks_outlive_the_version(self):
        self.client.create_bucket(f"{self.name}-fs", layout="fs")
        self.client.create_bucket(f"{self.name}-key", key=shoal.generate_bucket_key())
        for kind, size in itertools.product(("", "-fs", "-key"), (1000, 300_000, 6 * MIB)):
            name, content = f"{self.name}{kind}/file", os.urandom(size)
            self.client.put(name, content)
            with self.subTest(name, size=size), self.client.open(name, "rb") as file:
                file.seek(size // 2)
                file.read(1)
                self.client.put(name, b"newer")
                self.client.put(name, b"newest")  # the bucket keeps one old version
                self.assertTrue(file.read() == content[size // 2 + 1 :])
                for offset in (5, size - 3, size // 3):
                    file.seek(offset)
                    self.assertEqual(file.read(100), content[offset : offset + 100])

    def test_files_written_in_turns(self):
        self.client.create_bucket(f"{self.name}-key", key=shoal.generate_bucket_key())
        remote = self.enterContext(shoal.connect(credentials=remote_credentials()))
        for client, bucket in ((remote, self.name), (self.client, f"{self.name}-key")):
            block = os.urandom(300_000)
            files = [client.open(f"{bucket}/{n}", "wb") for n in range(24)]
            for _, file in itertools.product(range(5), files):
                file.write(file.name.encode() + block)
            for file in files:
                file.close()
                self.assertTrue(client.get(file.name) == (file.name.encode() + block) * 5)

    def test_writers_without_a_temporary_directory(self):
        source = """
            client = shoal.connect()
            files = [client.open(f"no-tmpdir/{n}", "wb") for n in range(40)]
            for file in files:
                file.write(b"x" * 1_000_000)
            for file in files:
                file.close()
            print(client.get(file.name).count(b"x"))
        """
        self.assert_prints(python(source, TMPDIR="/nonexistent"), "1000000")

    def test_reads_after_a_seek_fetch_little_more(self):
        content = os.urandom(12 * MIB)
        self.client.put(self.file, content)
        with shoal.connect(credentials=remote_credentials()) as remote, remote.open(self.file, "rb") as file:
            file.seek(11 * MIB)
            file.read(1)  # ends the request of open()
            remote.exists(self.file)
            for offset, size, count in ((5 * MIB, 100, 1), (MIB + 1, MIB, 1), (7 * MIB, 1000, 500), (0, 70000, 200)):
                before = received_bytes()
                file.seek(offset)
                got = b"".join(file.read(size) for _ in range(count))
                remote.exists(self.file)  # its response follows any content that is under way
                self.assertTrue(got == content[offset : offset + size * count])
                self.assertLess(received_bytes() - before, len(got) * (1 if count == 1 else 2) + 100_000)

    def test_sequential_reads_verify_the_digest(self):
        self.client.put(self.file, os.urandom(2 * MIB))
        with self.client.open(self.file, "rb") as file:
            file.seek(MIB // 2)
            file.read(1)
            file.seek(0)
            file.read(100)
            file.raw._prefix[0] = bytes(len(file.raw._prefix[0]))
            self.assertRaises(shoal.CorruptError, file.read)

    def test_zip_archive(self):
        with self.client.open(self.file, "wb") as file, zipfile.ZipFile(file, "w") as archive:
            archive.writestr("member", "content")
        self.assertEqual(file.info.version, self.client.stat(self.file).version)
        with self.client.open(self.file, "rb") as file, zipfile.ZipFile(file) as archive:
            self.assertEqual(archive.read("member"), b"content")
