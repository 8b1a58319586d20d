"""The library copies local files by the rules of the commands."""

import os
import shutil
import stat
import struct
import subprocess
import tempfile
import time
import unittest
import warnings
from pathlib import Path

import shoal
from common import WORK, Case, command, remote_credentials

NOBODY = 65534


def mode_of(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def files_in(top: Path) -> set[str]:
    return {str(path.relative_to(top)) for path in top.rglob("*") if path.is_file()}


def write(path: Path, content: str | bytes = "text", mode: int = 0o644) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    path.chmod(mode)
    return path


def share_with_one_user(path: Path) -> None:
    """The mode then shows 660, but the group has no rights."""
    entries = [(0x01, 6, -1), (0x02, 6, NOBODY), (0x04, 0, -1), (0x10, 6, -1), (0x20, 0, -1)]
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    try:
        os.setxattr(path, "system.posix_acl_access", acl)
    except OSError:
        raise unittest.SkipTest("the file system has no ACLs") from None


class Local(Case):
    def setUp(self) -> None:
        super().setUp()
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(os.umask, os.umask(0o022))

    def stored(self, folder: str) -> set[str]:
        return {info.name.removeprefix(folder) for info in self.client.list(folder) if not info.name.endswith("/")}


class Modes(Local):
    def test_a_new_file_gets_the_stored_mode_less_the_umask(self) -> None:
        for mode, wanted in (0o600, 0o600), (0o666, 0o644), (0o4755, 0o755), (0o400, 0o400):
            source = write(self.top / f"{mode}", mode=mode)
            command("put", source, f"{self.name}/by-command")
            self.client.upload(source, f"{self.name}/by-library")
            self.client.download(f"{self.name}/by-command", self.top / f"{mode}.1")
            self.client.download(f"{self.name}/by-library", self.top / f"{mode}.2")
            command("get", f"{self.name}/by-library", self.top / f"{mode}.3")
            self.assertEqual([mode_of(self.top / f"{mode}.{n}") for n in (1, 2, 3)], [wanted] * 3)
            self.assertEqual((self.top / f"{mode}.3").stat().st_mtime_ns, source.stat().st_mtime_ns)

    def test_a_file_without_a_mode_gets_the_usual_one(self) -> None:
        self.client.put(self.file, "text")
        self.client.download(self.file, self.top / "new")
        self.assertEqual(mode_of(self.top / "new"), 0o644)

    def test_a_replaced_file_keeps_its_mode_and_owner(self) -> None:
        self.client.upload(write(self.top / "open"), self.file, meta={"colour": "red"})
        old = write(self.top / "old", mode=0o640)
        if os.geteuid() == 0:
            os.chown(old, NOBODY, NOBODY)
        before = old.stat()
        self.assertEqual(self.client.download(self.file, old).meta, {"colour": "red"})
        self.assertEqual((mode_of(old), old.stat().st_uid, old.stat().st_gid), (0o640, before.st_uid, before.st_gid))

    def test_the_mask_of_an_acl_opens_nothing_to_the_group(self) -> None:
        source = write(self.top / "source")
        share_with_one_user(source)
        command("put", source, f"{self.name}/by-command")
        self.client.upload(source, f"{self.name}/by-library")
        self.client.download_tree(self.name, self.top / "out")
        self.client.download(f"{self.name}/by-command", source)
        self.assertEqual([mode_of(path) for path in (source, *(self.top / "out").iterdir())], [0o600] * 3)

    def test_a_tree_keeps_private_files_and_directories(self) -> None:
        modes = {"": 0o750, "key": 0o600, "run": 0o755, "diary": 0o700, "diary/page": 0o644}
        for path in "key", "run", "diary/page":
            write(self.top / "in" / path)
        for path, mode in modes.items():
            (self.top / "in" / path).chmod(mode)
        self.client.upload_tree(self.top / "in", f"{self.name}/library")
        command("put", "-r", self.top / "in", f"{self.name}/command/")
        self.client.download_tree(f"{self.name}/library", self.top / "1")
        self.client.download_tree(f"{self.name}/command", self.top / "2")
        command("get", "-r", f"{self.name}/library/", self.top / "3")
        write(self.top / "4/key").parent.chmod(0o750)
        self.client.download_tree(f"{self.name}/library", self.top / "4")
        for copy in "1234":
            self.assertEqual({path: mode_of(self.top / copy / path) for path in modes}, modes, copy)


class Omissions(Local):
    def make_data_directory(self, path: Path) -> None:
        for name in "identity", "log/data", "meta/data":
            write(path / name)

    def test_an_upload_leaves_out_what_the_command_does(self) -> None:
        source = self.top / "in"
        write(source / "notes.txt", "The variable SHOAL_SECRET_KEY has the secret.")
        write(source / ".config/shoal/home.credentials", remote_credentials(), 0o600)
        write(source / "sse.keys", command("sse-key", "add", "-", "first").decode().encode("utf-16"))
        write(source / "synced/.shoal-sync/base")
        self.make_data_directory(source / "node")
        command("put", "-r", source, f"{self.name}/command/", stderr=subprocess.DEVNULL)
        with warnings.catch_warnings(record=True, action="always") as caught:
            self.assertEqual(self.client.upload_tree(source, f"{self.name}/library"), 1)
        self.assertEqual(len(caught), 4)
        self.assertRegex(str(caught[0].message), "home.credentials: holds a secret of Shoal: left out")
        self.assertEqual([self.stored(f"{self.name}/{by}/") for by in ("library", "command")], [{"notes.txt"}] * 2)
        self.client.upload(source / "sse.keys", self.file)

    def test_a_data_directory_is_neither_read_nor_written(self) -> None:
        self.make_data_directory(self.top / "out/node")
        self.client.put(f"{self.name}/a", "new")
        self.client.put(f"{self.name}/node/identity", "new")
        for function, *arguments in (
            (self.client.upload_tree, WORK / "1/log", self.name),
            (self.client.download_tree, self.name, self.top / "out"),
            (self.client.download_tree, self.name, self.top / "out/node/new/deep"),
            (self.client.download, f"{self.name}/a", self.top / "out/node/identity"),
        ):
            with warnings.catch_warnings(action="ignore"):
                self.assertRaisesRegex(shoal.InvalidError, "data directory", function, *arguments)
        self.assertEqual({path.read_text() for path in self.top.rglob("*") if path.is_file()}, {"text"})

    def test_a_download_replaces_no_login(self) -> None:
        login = write(self.top / "login", remote_credentials(), 0o600)
        self.client.put(f"{self.name}/login", "other")
        with self.assertWarnsRegex(RuntimeWarning, "holds a secret"):
            self.assertEqual(self.client.download_tree(self.name, self.top), 0)
        self.assertIn("shoal-credentials", login.read_text())

    def test_an_upload_obeys_ignore_files(self) -> None:
        write(self.top / ".shoalignore", "*.env \r\n!public.env\r\n/build/\r\ncaf\u00e9\r\n".encode("utf-16"))
        write(self.top / "src/.shoalignore", "/local\n")
        taken = {".shoalignore", "src/.shoalignore", "public.env", "local", "src/build/a"}
        ignored = {"a.env", "src/b.env", "build/.shoalignore/a", "src/local", "cafe\u0301"}
        for path in (taken | ignored) - files_in(self.top):
            write(self.top / path)
        self.client.upload_tree(self.top, f"{self.name}/some")
        self.client.upload_tree(self.top, f"{self.name}/all", ignore=False)
        self.assertEqual([self.stored(f"{self.name}/{part}/") for part in ("some", "all")], [taken, taken | ignored])

    def test_a_download_obeys_the_ignore_files_of_both_sides(self) -> None:
        for path, content in (".shoalignore", "*.log"), ("a.log", ""), ("a.env", "theirs"), ("sub/a", ""):
            self.client.put(f"{self.name}/{path}", content)
        write(self.top / ".shoalignore", "*.env")
        write(self.top / "a.env", "mine")
        self.assertEqual(self.client.download_tree(self.name, self.top), 1)
        found = {path: (self.top / path).read_text() for path in files_in(self.top)}
        self.assertEqual(found, {".shoalignore": "*.env", "a.env": "mine", "sub/a": ""})
        self.assertEqual(self.client.download_tree(self.name, self.top, ignore=False), 4)

    def test_unusable_rules_stop_only_an_upload(self) -> None:
        write(self.top / "in/a")
        for text, cause in (
            (b"ok\ncaf\xe9\n", "line 2 is not UTF-8"),
            (b"ok\n^.*\\.env$\n", ":2: regular expressions"),
            (b"#include more\n", ":1: included files"),
            (b"../up\n", ":1: it matches nothing"),
            (b"a\n" * 40000, "larger than 64 KiB"),
        ):
            write(self.top / "in/z/.shoalignore", text)
            self.assertRaisesRegex(shoal.InvalidError, cause, self.client.upload_tree, self.top / "in", self.name)
            self.client.put(f"{self.name}-bad/z/.shoalignore", text)
            with self.assertWarnsRegex(RuntimeWarning, cause):
                self.assertEqual(self.client.download_tree(f"{self.name}-bad", self.top / "out"), 0)
        shutil.rmtree(self.top / "in/z")
        (self.top / "in/.shoalignore").symlink_to("a")
        self.assertRaisesRegex(shoal.InvalidError, "symbolic link", self.client.upload_tree, self.top / "in", self.name)
        self.assertFalse(self.client.exists(f"{self.name}/"))

    def test_rules_that_a_program_is_writing_stop_an_upload(self) -> None:
        write(self.top / "sub/Private/diary")
        upload = self.client.upload_tree
        for path in ".shoalignore", "sub/.shoalignore", ".shoal-sync/ignore":
            rules = write(self.top / path, "Private/")
            with rules.open("w"):
                self.assertRaisesRegex(shoal.InvalidError, f"{path}: a program is writing", upload, self.top, self.name)
            rules.unlink()
        self.assertFalse(self.client.exists(f"{self.name}/"))

    def test_rules_that_miss_their_path_stop_an_upload(self) -> None:
        write(self.top / "Private/diary")
        rules = write(self.top / ".shoalignore", "private/")
        upload = self.client.upload_tree
        self.assertRaisesRegex(shoal.InvalidError, ":1: it does not protect 'Private'", upload, self.top, self.name)
        misnamed = rules.rename(self.top / ".shoalignore.txt")
        self.assertRaisesRegex(shoal.InvalidError, "rename it to .shoalignore", upload, self.top, self.name)
        misnamed.rename(rules)
        write(self.top / "z/private/notes")
        upload(self.top, self.name)
        self.assertEqual(self.stored(f"{self.name}/"), {".shoalignore", "Private/diary"})

    def test_a_download_takes_no_path_back_from_local_rules(self) -> None:
        self.client.put(f"{self.name}/.shoalignore", "*.env\n!a.env\n")
        rules = write(self.top / ".shoalignore", "*.env\n")
        self.client.download_tree(self.name, self.top)
        self.assertEqual(rules.read_text(), "*.env\n")


class PlainText(Local):
    def lookups(self) -> int:
        lines = command("metrics").decode().splitlines()
        return sum(int(line.split()[-1]) for line in lines if line.startswith('shoal_operations_total{operation="bucket_key"'))

    def test_a_default_applies_to_the_next_write(self) -> None:
        c = self.client
        c.put(self.file, "old")
        c.set_bucket_sse(self.name, "default")
        for function, *arguments in (
            (c.put, self.file, "new"),
            (c.upload, write(self.top / "a"), self.file),
            (c.upload_tree, self.top, self.name),
            (c.compose, [self.file], f"{self.name}/joined"),
        ):
            self.assertRaisesRegex(shoal.DeniedError, "SHOAL_S3_SSE_KEYS_FILE", function, *arguments)
        c.upload(write(self.top / "empty", ""), f"{self.name}/empty")
        c.move(self.file, f"{self.name}/moved")
        self.assertEqual((self.stored(f"{self.name}/"), c.get(f"{self.name}/moved")), ({"empty", "moved"}, b"old"))

    def test_one_lookup_serves_for_a_second(self) -> None:
        before, began = self.lookups(), time.monotonic()
        for _ in range(50):
            self.client.put(self.file, "text")
        self.assertLessEqual(self.lookups() - before, 2 + time.monotonic() - began)


class Credentials(Case):
    def test_they_may_be_pasted(self) -> None:
        text = remote_credentials().strip()
        for pasted in f"\u201c{text}\u201d \r\n", text.replace(" ", "\u00a0"), f"\ufeff{text}\u200e":
            with shoal.connect(credentials=pasted) as client:
                self.assertFalse(client.exists(self.file))
