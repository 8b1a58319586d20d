"""Cells that write a tree with odd names, links and attributes by one route, and copy it by another. It arrives equal,
or a command reports what it has left out. A second run reads and sends no content."""

import contextlib
import ctypes
import itertools
import json
import os
import random
import re
import stat
import struct
import subprocess

from clients import S3, Mount, Multipart, folder_of, reporting
from kinds import DENIED, kinds_named
from outcomes import Warned, failure_of, may_refuse
from testbed import Testbed, new_directory

LATIN_1 = os.fsdecode(b"caf\xe9")
NAMES = [
    "index.html",
    "cafe",
    "caf\u9000",
    "caf\uff08",
    " a%2F+\\*",
    f"{LATIN_1}.txt",
    f"{LATIN_1}/in/{LATIN_1 * 60}",
]
CONTROL_NAME = "two\nlines"
LINKS = ["linked", "folder/link", f"{LATIN_1}/link"]
LARGE_XATTR = "user.large"
IN_ACCESS, IN_ISDIR = 0x1, 0x40000000


def make_tree(names):
    root = new_directory()
    for name in [*names, "folder/large", "annotated", LINKS[0]]:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(
            random.randbytes(1_200_000 if name == "folder/large" else 100)
        )
    for name in LINKS[1:]:
        os.link(root / LINKS[0], root / name)
    (root / "symlink").symlink_to(LATIN_1)
    (root / "empty").mkdir(mode=0o750)
    (root / "cafe").chmod(0o751)
    for name in "folder", "annotated", LINKS[0]:
        os.setxattr(root / name, "user.bytes", b"\0\xff")
        os.setxattr(root / name, "user.empty", b"")
    os.setxattr(root / "annotated", LARGE_XATTR, bytes(2500))
    return root


def describe(root):
    """Maps each pair of a path and a property to its value."""
    facts, first_links = {}, {}
    for path in sorted(root.rglob("*")):
        name, status = str(path.relative_to(root)), path.lstat()
        facts[name, "mode"] = status.st_mode
        if path.is_symlink():
            facts[name, "target"] = os.readlink(path)
            continue
        facts |= {
            (name, key): os.getxattr(path, key)
            for key in os.listxattr(path)
            if key.startswith("user.")
        }
        if stat.S_ISREG(status.st_mode):
            facts[name, "content"] = path.read_bytes()
            facts[name, "mtime"] = status.st_mtime_ns
            facts[name, "link"] = first_links.setdefault(status.st_ino, name)
    return facts


@contextlib.contextmanager
def reading_no_file(root):
    libc = ctypes.CDLL(None)
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb") as watcher:
        for directory, _, _ in os.walk(root):
            assert (
                libc.inotify_add_watch(
                    watcher.fileno(), os.fsencode(directory), IN_ACCESS
                )
                > 0
            )
        yield
        events = watcher.read() or b""
    header = struct.Struct("iIII")
    while events:
        _, mask, _, size = header.unpack_from(events)
        assert (
            mask & IN_ISDIR
        ), f"the second run reads {events[header.size : header.size + size]}"
        events = events[header.size + size :]


class Journey:
    """A tree on its way, and the warnings so far."""

    def __init__(self, bed, kind, writer, names):
        self.bed, self.kind, self.warnings = bed, kind, ""
        self.original, self.folder = make_tree(names), folder_of(kind.new_name(bed))
        self.expected = describe(self.original)
        self.has_only_content = False
        writer(self)

    def run(self, *words):
        output = self.bed.admin.run(*words)
        self.warnings += self.bed.admin.warnings
        return output

    def count_transfers(self):
        pattern = rb'^shoal_operations_total\{operation="(?:get|put)".* (\d+)$'
        counts = re.findall(pattern, self.bed.admin.run("metrics"), re.MULTILINE)
        assert counts, "the metric is missing"
        return sum(map(int, counts))

    def expect_idle(self, directory, *words):
        before = self.count_transfers()
        with reading_no_file(directory):
            summary = json.loads(
                self.bed.admin.run("sync", "--json", "--verbose", "--delete", *words)
            )
        assert not summary.get("actions"), f"the second run has work: {summary}"
        assert self.count_transfers() == before, "the second run transfers content"

    def plain_files(self):
        """For a route that takes only content under UTF-8 names."""
        self.has_only_content = True
        self.expected = {
            key: value
            for key, value in self.expected.items()
            if key[1] == "content" and LATIN_1 not in key[0]
        }
        return [
            (self.folder + name, content)
            for (name, _), content in self.expected.items()
        ]

    def verify(self, directory, is_mounted=False):
        found = describe(directory)
        if self.has_only_content:
            found = {key: value for key, value in found.items() if key[1] == "content"}
        differences = {key for key, _ in found.items() ^ self.expected.items()}
        reported = set()
        if re.search("annotated: .*some extended attributes", self.warnings):
            reported.add(("annotated", LARGE_XATTR))
        if is_mounted and "copies of hard links" in self.warnings:
            reported |= {(name, "link") for name in LINKS}
        assert (
            differences <= reported
        ), f"silent differences: {sorted(differences - reported)}"
        if differences:
            raise Warned(f"left out: {sorted({what for _, what in differences})}")


# ---- Routes into a bucket ----


def put(journey):
    failure = failure_of(journey.run, "put", "-r", journey.original, journey.folder)
    assert "annotated: stored without some extended attributes" in failure
    journey.warnings += failure
    journey.expect_idle(journey.original, journey.original, journey.folder)


def sync(journey):
    journey.run("sync", journey.original, journey.folder)
    journey.expect_idle(journey.original, journey.original, journey.folder)


def mount(journey):
    subprocess.run(
        ["cp", "-a", journey.original, journey.bed.admin.mounted(journey.folder)],
        check=True,
    )
    journey.expect_idle(journey.original, journey.original, journey.folder)


def s3(journey, client=S3):
    for name, content in journey.plain_files():
        client(journey.bed.admin).write(
            name, {"content": content, "colour": "red", "header": "a/b", "tag": "t"}
        )


def multipart(journey):
    s3(journey, Multipart)


def compose(journey):
    parts = [journey.kind.new_name(journey.bed) for _ in range(2)]
    journey.expected.pop(
        (CONTROL_NAME, "content"), None
    )  # A command refuses it as a new name.
    for name, content in journey.plain_files():
        journey.bed.admin.library.put(parts[0], content[:50])
        journey.bed.admin.library.put(parts[1], content[50:])
        journey.run("compose", name, *parts)


# ---- Routes between buckets ----


def cp(journey, target):
    journey.run("cp", "-r", journey.folder, target)


def mv(journey, target):
    journey.run("mv", "-r", journey.folder, target)
    assert not list(
        journey.bed.admin.library.list(journey.folder)
    ), "a part of the source stays"


def folders(journey, target, option="--folders"):
    words = option, "--decrypt", journey.folder, target
    journey.run("sync", *words)
    journey.expect_idle(journey.original, *words)


def swarms(journey, target):
    """With a login on one side, the content passes through the command."""
    folders(journey, target, f"--to-swarm={journey.bed.login}")


# ---- Routes out of a bucket ----


def get(journey):
    directory = new_directory()
    journey.run("get", "-r", journey.folder, directory)
    journey.expect_idle(directory, "--back", directory, journey.folder)
    journey.verify(directory)


def back(journey):
    directory = new_directory()
    journey.run("sync", "--back", directory, journey.folder)
    journey.expect_idle(directory, "--back", directory, journey.folder)
    os.utime(directory / "folder/large")
    journey.run("sync", "--back", directory, journey.folder)
    journey.expect_idle(directory, "--back", directory, journey.folder)
    journey.verify(directory)


def mounted(journey):
    with may_refuse([DENIED] if journey.kind.sse else []), reporting():
        journey.verify(journey.bed.admin.mounted(journey.folder), is_mounted=True)


def objects(journey):
    bucket, prefix = journey.folder.split("/", 1)
    pages = journey.bed.s3.get_paginator("list_objects_v2").paginate(
        Bucket=bucket, Prefix=prefix, MaxKeys=2
    )
    keys = [each["Key"] for page in pages for each in page["Contents"]]
    assert keys == sorted(set(keys)), "the listing is out of order"
    unescape = {0xEF00 + byte: os.fsdecode(bytes([byte])) for byte in range(256)}
    client = S3(journey.bed.admin)
    files = {
        key.removeprefix(prefix).translate(unescape): client.read(f"{bucket}/{key}")
        for key in keys
    }
    for (name, what), value in journey.expected.items():
        assert what != "content" or files[name]["content"] == value, f"{name!r} differs"
    page = files["index.html"]
    assert page["type"] == (
        "a/b" if page["tag"] else "text/html"
    ), f"a page has the type {page['type']}"


# ---- Cells ----


def names_for(reader):
    """A mount shows the escape with which a command stores a control character."""
    return NAMES if reader is mounted else [*NAMES, CONTROL_NAME]


def tree_read(bed, kind, writer, reader):
    reader(Journey(bed, kind, writer, names_for(reader)))


def tree_copy(bed, kind, writer, copier, target_kind, reader):
    journey = Journey(bed, kind, writer, names_for(reader))
    target = folder_of(target_kind.new_name(bed, "second")) + "deeper/"
    copier(journey, target)
    journey.folder = target
    reader(journey)


def tree_twice(bed, kind, writer, copier):
    """Two copies of a tree share no hard link."""
    journey, directory = Journey(bed, kind, writer, NAMES), new_directory()
    deeper = folder_of(kind.new_name(bed)) + "a/b/"
    mv(journey, deeper)
    journey.folder, both = deeper, folder_of(kind.new_name(bed, "second"))
    for copy in "one/", "two/":
        copier(journey, both + copy)
    journey.run("get", "-r", both, directory)
    assert (directory / "one" / LINKS[0]).stat().st_nlink == len(LINKS)


def tree_touched(bed, kind):
    """A mount links and annotates an object from S3, and S3 then copies it."""
    journey, directory = Journey(bed, kind, s3, NAMES), new_directory()
    root = bed.admin.mounted(journey.folder)
    os.link(root / "cafe", root / "second")
    os.setxattr(root / "cafe", "user.note", b"text")
    S3(bed.admin).copy(journey.folder + "cafe", journey.folder + "copy")
    journey.run("get", "-r", journey.folder, directory)
    original, copy = (
        {k: v for k, v in describe(top).items() if k[0] == "second"}
        for top in (root, directory)
    )
    assert copy == original
    assert (directory / "copy").stat().st_nlink == 1


def tree_backup(_, kind, writer):
    backup, directory = new_directory(), new_directory()
    with Testbed(node_count=1) as bed:
        journey = Journey(bed, kind, writer, [*NAMES, CONTROL_NAME])
        journey.run("backup", backup)
        journey.run("restore", "--to", directory, backup)
    journey.verify(directory / journey.folder)


def has_mount(kind):
    return kind.is_fs and not Mount.missing


def writers(kind):
    if kind.is_encrypted:
        return [put, sync]
    return (
        [put, sync, s3, multipart]
        + ([] if kind.sse else [compose])
        + ([mount] if has_mount(kind) else [])
    )


def readers(kind):
    return (
        [get, back]
        + ([] if kind.is_encrypted else [objects])
        + ([mounted] if has_mount(kind) else [])
    )


def cells():
    kinds = kinds_named("created", "fs", "encrypted", "sse-default")
    plain = kinds_named("created", "fs")
    for kind in kinds:
        yield from itertools.product([tree_read], [kind], writers(kind), readers(kind))
    for kind, target in itertools.product(kinds, kinds):
        copiers = (
            [cp, mv, folders, swarms]
            if kind in plain and target in plain
            else [folders, swarms]
        )
        last = [get, mounted] if has_mount(target) else [get]
        yield from itertools.product(
            [tree_copy], [kind], writers(kind), copiers, [target], last
        )
    for kind in plain:
        yield from itertools.product(
            [tree_twice],
            [kind],
            [mount if has_mount(kind) else put],
            [cp, folders, swarms],
        )
        yield from itertools.product([tree_backup], [kind], writers(kind))
        if has_mount(kind):
            yield tree_touched, kind
