"""The options of shoal-migrate, and the order of its steps."""

import argparse
import contextlib
import json
import os
import shlex
import signal
import sqlite3
import sys
import urllib.parse
from pathlib import Path

from . import accounts, policies
from .access import Access
from .bucket_copy import BucketCopy
from .report import MigrationError, Report
from .servers import ERRORS, JOBS_MAX, Server, shoal
from .settings import Bucket
from .state import State

RESERVED_BUCKETS = {"default", "jobs"}


def _url(text: str) -> str:
    url = urllib.parse.urlsplit(text)
    if url.scheme not in ("http", "https") or not url.hostname or url.username or url.path.strip("/"):
        raise argparse.ArgumentTypeError("expected a URL such as http://127.0.0.1:9000")
    return f"{url.scheme}://{url.netloc}"


def _renaming(text: str) -> tuple[str, str]:
    old, _, new = text.partition("=")
    if not old or not new:
        raise argparse.ArgumentTypeError("expected OLD=NEW")
    return old, new


def _parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="shoal-migrate",
        description="Copy the keys, buckets and objects of a MinIO server into a swarm, and compare the two.",
        epilog="Set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD. MinIO is only read. Repeat the command to resume it, or "
        "to copy later changes. It exits with 1 if anything has failed.",
    )
    add = parser.add_argument
    add("source", metavar="MINIO_URL", type=_url, help="Read from this MinIO server.")
    add("target", metavar="SHOAL_URL", type=_url, help="Write to this S3 gateway.")
    add("-n", "--dry-run", action="store_true", help="Print the plan, and change nothing.")
    add("--rename", metavar="OLD=NEW", type=_renaming, action="append", default=[], help="Rename a bucket in Shoal.")
    add("--skip", metavar="BUCKET", action="append", default=[], help="Leave out a bucket.")
    add("--delete", action="store_true", help="Remove the copies of versions that MinIO no longer has.")
    add("--restore", action="store_true", help="Copy versions again whose copies were removed in Shoal.")
    add("-j", "--jobs", metavar="N", type=int, default=8, help="Copy N objects at a time (%(default)s).")
    add("--state", metavar="FILE", type=Path, default="shoal-migrate.db", help="Record progress here (%(default)s).")
    add("--shoal", metavar="COMMAND", type=shlex.split, default="shoal", help="Administer the swarm with this command.")
    options = parser.parse_args()
    options.root = os.environ.get("MINIO_ROOT_USER"), os.environ.get("MINIO_ROOT_PASSWORD")
    if not all(options.root):
        parser.error("set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD")
    if not 1 <= options.jobs <= JOBS_MAX:
        parser.error(f"--jobs must be from 1 to {JOBS_MAX}")
    return options


class Migration:
    def __init__(self, options: argparse.Namespace, state: State, report: Report) -> None:
        self.options, self.state, self.report = options, state, report
        self.source = Server(options.source, options.root, read_only=True)
        self.target = Server(options.target, options.root, read_only=options.dry_run)
        if self.target.send("GET", "_shoal/health").content != b"ok\n":
            raise MigrationError(f"{options.target} is not a healthy gateway of Shoal; start one with 'shoal s3'")
        self.present = self._creation_times()

    def _creation_times(self) -> dict[str, str]:
        buckets = json.loads(shoal(self.options.shoal, "bucket", "ls", "--json"))
        return {bucket["name"]: str(bucket.get("created")) for bucket in buckets}

    def run(self) -> None:
        callers = accounts.read(self.source, self.report)
        names = self._choose_names()
        buckets = [Bucket(old, new, self.source, self.target, self.report) for old, new in names.items()]
        for caller in callers:
            if rights := policies.rights_beyond(caller, list(names)):
                self.report.note(f"{caller.title}: its rights on {', '.join(rights)}")
        if not self.options.dry_run:
            callers = accounts.import_keys(callers, self.options.shoal, self.state, self.report)
            self._create(buckets, callers[0].name)

        accesses = [Access(bucket, callers[1:], self.options.jobs, self.report) for bucket in buckets]
        if self.options.dry_run:
            for access in accesses:
                self._copy(access)
            return
        for step in (self._copy, self._configure, Access.open_to_keys, Access.open_to_public):
            for access in list(accesses):
                try:
                    step(access)
                except ERRORS as error:
                    accesses.remove(access)
                    self.report.fail(f"{access.bucket.name}: {error}; closing the bucket")
                    access.bucket.withdraw_rights()

    def _create(self, buckets: list[Bucket], owner: str) -> None:
        for bucket in buckets:
            if bucket.new_name not in self.present:
                self.state.remember("bucket", bucket.new_name, bucket.name)
                self.state.remember("created", bucket.new_name, "")
                self.target.s3.create_bucket(Bucket=bucket.new_name)
        created = self._creation_times()
        for bucket in buckets:
            if bucket.new_name not in created:
                raise MigrationError(f"{self.target.url} serves another swarm than the shoal command; set --shoal")
            self.state.remember("created", bucket.new_name, created[bucket.new_name])
            bucket.prepare(owner, self.options.shoal)

    def _choose_names(self) -> dict[str, str]:
        """Maps the buckets to their names in Shoal. An existing bucket would expose its files to the copied policy."""
        found = [bucket["Name"] for bucket in self.source.s3.list_buckets()["Buckets"]]
        own, created, renamed = self.state.facts("bucket"), self.state.facts("created"), dict(self.options.rename)
        if unknown := {*renamed, *self.options.skip} - set(found):
            raise MigrationError(f"MinIO has no bucket {min(unknown)}; check --rename and --skip")
        for name in sorted(set(own.values()) - set(found)):
            self.report.note(f"{name}: the removal of the bucket; its copy keeps its objects and rights")
        names = {name: renamed.get(name, name) for name in found if name not in self.options.skip}
        for old, new in names.items():
            is_own = own.get(new) == old and created.get(new) in ("", self.present.get(new))
            is_taken = new in self.present and not is_own
            if new in RESERVED_BUCKETS or is_taken or list(names.values()).count(new) > 1:
                raise MigrationError(
                    f"the bucket name {new} is taken in Shoal; add --rename {old}=NAME or --skip {old}"
                )
        return names

    def _copy(self, access: Access) -> None:
        if not BucketCopy(access.bucket, self.state, self.options, self.report).run():
            raise MigrationError("the copy is incomplete")
        count, size = self.state.totals("old")
        self.report.line(f"{access.bucket.name}: {count:,} versions, {size:,} bytes, for {access.summary()}")
        access.choose_probes(self.state)

    def _configure(self, access: Access) -> None:
        access.bucket.configure(self.options.shoal)


def run() -> int:
    options, report = _parse_options(), Report()
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Every step survives a kill, so Ctrl-C need not wait for transfers.
    try:
        swarm = json.loads(shoal(options.shoal, "status", "--json"))["swarm"]
        with contextlib.closing(State(options.state, options.source, swarm, dry_run=options.dry_run)) as state:
            Migration(options, state, report).run()
    except sqlite3.Error as error:
        print(f"shoal-migrate: {options.state}: {error}", file=sys.stderr)
        return 1
    except ERRORS as error:
        print(f"shoal-migrate: {error}", file=sys.stderr)
        return 1
    outcome = "incomplete" if report.failures else "complete"
    report.line(
        f"{'dry run' if options.dry_run else outcome}: {report.failures} failed, {len(report.notes)} not carried over"
    )
    return 1 if report.failures else 0
