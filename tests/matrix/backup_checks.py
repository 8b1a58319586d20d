"""Cells that back up a bucket with a file from each client, and restore it. A backup covers a whole swarm, so each
cell has its own."""

import itertools

from clients import S3, Command, Previous, Remote, clients_for, read_local
from file_checks import verify_rules
from kinds import ENCRYPTED, KINDS_WITH_KEYS, LAYOUT, SSE, kinds_named, name_in
from outcomes import Failure, failure_of, may_refuse
from samples import compare, owners, store_sample
from testbed import Testbed, new_directory


class Backup:
    def __init__(self, kind, saver):
        self.kind, self.path = kind, new_directory()
        writers = [
            client
            for client in clients_for("write")
            if not kind.causes(client, "write")
        ]
        if kind.name == "implicit":
            writers = [client for client in writers if "s3" not in client.traits]
        with Testbed(node_count=1) as bed:
            self.bucket, self.key = kind.create(bed), bed.swarm.main
            self.samples = [
                store_sample(bed, kind, name_in(self.bucket), owner=writer)
                for writer in writers
            ]
            self.settings = bed.settings(self.bucket)
            saver(bed.admin).run("backup", self.path)

    def verify(self, bed):
        settings = bed.settings(self.bucket)
        assert (
            settings == self.settings
        ), f"settings differ: {sorted(settings.items() ^ self.settings.items())}"
        for sample, reader in itertools.product(self.samples, owners(self.kind)):
            compare(reader(bed.admin).read(sample.name), sample.file)
        if self.kind.sse in ("default", "required"):
            name = store_sample(bed, self.kind, name_in(self.bucket)).name
            assert S3(bed.admin).encryption(
                name
            ), "the bucket has lost its default encryption"


def restore_swarm(_, kind, saver, restorer):
    backup = Backup(kind, saver)
    with Testbed(node_count=1, is_empty=True) as bed:
        too_new = ["reads up to format"] if restorer is Previous else []
        with may_refuse(too_new, lambda: bed.admin.run("bucket", "ls")):
            restorer(bed.admin).run("restore", backup.path)
        bed.swarm.main = backup.key
        backup.verify(bed)
        if kind.name == "locked":
            verify_rules(bed, kind, backup.samples[0].name)


def restore_bucket(bed, kind):
    backup = Backup(kind, Command)
    bed.admin.run("restore", backup.path, f"{backup.bucket}/")
    backup.verify(bed)


def restore_into(bed, kind, target_kind):
    """The bucket has been created again as another kind."""
    backup = Backup(kind, Command)
    if kind.is_encrypted and not target_kind.is_encrypted:
        bed.admin.run("bucket", "key", "forget", backup.bucket)
    target_kind.create(bed, backup.bucket)
    possible = {
        ENCRYPTED: kind.is_encrypted != target_kind.is_encrypted,
        LAYOUT: kind.is_fs != target_kind.is_fs,
        SSE: target_kind.sse == "required",
        "object lock": kind.name == "locked" and target_kind.name != "locked",
    }
    sample = backup.samples[0]
    has_key = not kind.is_encrypted or target_kind.is_encrypted
    selected = sample.name if has_key else f"{backup.bucket}/"
    with may_refuse(
        [cause for cause in possible if possible[cause]],
        lambda: bed.versions(sample.name),
    ):
        bed.admin.run("restore", backup.path, selected)
    verify_rules(bed, target_kind, sample.name)
    compare(Command(bed.admin).read(sample.name), sample.file)


def restore_directory(bed, kind):
    backup, directory = Backup(kind, Command), new_directory()
    failure = failure_of(bed.admin.run, "restore", "--to", directory, backup.path)
    written = {
        str(path.relative_to(directory)): path for path in directory.glob("*/*/*")
    }
    files = {sample.name: sample.file for sample in backup.samples}
    assert written.keys() <= files.keys(), "it has written other names"
    for name, path in written.items():
        compare(read_local(path), files[name])
    with may_refuse([SSE] if kind.sse == "customer" else []):
        if failure:
            raise Failure(failure)
    assert written.keys() == files.keys(), "files are missing"


def cells():
    pairs = [
        (Command, Command),
        (Remote, Remote),
        (Previous, Command),
        (Command, Previous),
    ]
    yield from (
        (restore_swarm, kind, *pair) for kind in KINDS_WITH_KEYS for pair in pairs
    )
    yield from itertools.product([restore_bucket, restore_directory], KINDS_WITH_KEYS)
    special = kinds_named("created", "locked", "fs", "encrypted", "sse-required")
    yield from itertools.product([restore_into], special, special)
