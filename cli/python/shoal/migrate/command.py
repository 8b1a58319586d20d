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

from . import accounts, hidden, policies
from .access import Access
from .bucket_copy import BucketCopy
from .report import MigrationError, Report
from .servers import ERRORS, JOBS_MAX, Server, shoal
from .settings import Bucket, withdraw_rights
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
    add("--drive", metavar="DIR", type=Path, action="append", default=[], help="Find hidden objects on MinIO's drive.")
    add("-j", "--jobs", metavar="N", type=int, default=8, help="Copy N objects at a time (%(default)s).")
    add("--state", metavar="FILE", type=Path, default="shoal-migrate.db", help="Record progress here (%(default)s).")
    add("--shoal", metavar="COMMAND", type=shlex.split, default="shoal", help="Administer the swarm with this command.")
    options = parser.parse_args()
    options.root = os.environ.get("MINIO_ROOT_USER"), os.environ.get("MINIO_ROOT_PASSWORD")
    if not all(options.root):
        parser.error("set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD")
    for name in ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "AWS_DEFAULT_REGION"):
        if not os.environ.get(name, "").isprintable():  # The HTTP library's error would quote the signed header.
            parser.error(f"{name} contains an unprintable character, such as a carriage return; remove it")
        if (value := os.environ.get(name, "")) != value.strip():
            parser.error(f"{name} begins or ends with a space; remove it")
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
        created = state.facts("created")
        # The buckets that earlier runs have created and that still exist, with their names in MinIO.
        self.moved = {
            new: old
            for new, old in state.facts("bucket").items()
            if new in self.present and created.get(new) in ("", self.present[new])
        }

    def _creation_times(self) -> dict[str, str]:
        buckets = json.loads(shoal(self.options.shoal, "bucket", "ls", "--json"))
        return {bucket["name"]: str(bucket.get("created")) for bucket in buckets}

    def run(self) -> None:
        callers = accounts.read(self.source, self.report)
        found = [bucket["Name"] for bucket in self.source.s3.list_buckets()["Buckets"]]
        names = self._choose_names(found)
        for drive in self.options.drive:
            if missing := {".minio.sys", *names} - set(os.listdir(drive)):
                raise MigrationError(f"{drive} has no folder {min(missing)}; give --drive a data folder of this MinIO")
        buckets = [Bucket(old, new, self.source, self.target, self.report) for old, new in names.items()]
        for caller in callers:
            if rights := policies.rights_beyond(caller, list(names)):
                self.report.note(f"{caller.title}: its rights on {', '.join(rights)}")
        dry_run = self.options.dry_run
        accounts.remove_keys(callers, self.options.shoal, self.state, self.report, dry_run=dry_run)
        if not dry_run:
            callers = accounts.import_keys(callers, self.options.shoal, self.state, self.report)
            self._create(buckets, callers[0].name)
        owner = callers[0].name
        for new, old in self.moved.items():
            if old in self.options.skip:
                self.report.line(f"warning: {new} is skipped, so it keeps its earlier rights and public access")
            elif old not in found:
                self._close(new, owner, f"{old}: MinIO no longer has it, so remove {new} in Shoal or add --skip {old}")

        accesses = [Access(bucket, callers[1:], self.options.jobs, self.report) for bucket in buckets]
        later_steps = () if dry_run else (self._configure, Access.open_to_keys, Access.open_to_public)
        for step in (self._copy, *later_steps):
            for access in list(accesses):
                try:
                    step(access)
                except ERRORS as error:
                    accesses.remove(access)
                    self._close(access.bucket.new_name, owner, f"{access.bucket.name}: {error}")

    def _close(self, bucket: str, owner: str, failure: str) -> None:
        if self.options.dry_run:
            self.report.fail(f"{failure}; the bucket would be closed")
            return
        self.report.fail(f"{failure}; closing the bucket")
        withdraw_rights(self.target, bucket, owner)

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

    def _choose_names(self, found: list[str]) -> dict[str, str]:
        """Maps the buckets to their names in Shoal. An existing bucket would expose its files to the copied policy."""
        renamed = dict(self.options.rename)
        if unknown := {*renamed, *self.options.skip} - {*found, *self.state.facts("bucket").values()}:
            raise MigrationError(f"MinIO has no bucket {min(unknown)}; check --rename and --skip")
        names = {name: renamed.get(name, name) for name in found if name not in self.options.skip}
        for new, old in self.moved.items():
            if names.get(old, new) != new:
                raise MigrationError(f"{old} was already copied to {new}; use --rename {old}={new}, or remove {new}")
        for old, new in names.items():
            taken = f"the bucket name {new} is taken in Shoal"
            remedy = f"add --rename {old}=NAME or --skip {old}"
            if new in RESERVED_BUCKETS or list(names.values()).count(new) > 1 or self.moved.get(new, old) != old:
                raise MigrationError(f"{taken}; {remedy}")
            if new in self.present and new not in self.moved:
                raise MigrationError(
                    f"{taken}, and the state file {self.options.state} has no record of that bucket; "
                    f"if an earlier run created it, give that run's file with --state; otherwise {remedy}"
                )
        return names

    def _copy(self, access: Access) -> None:
        is_created = not self.options.dry_run or access.bucket.new_name in self.moved
        if access.bucket.new_name in self.moved:
            access.bucket.check_permanent_settings()
        if not BucketCopy(access.bucket, self.state, self.options, self.report).run(is_created=is_created):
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
    if not options.drive:
        report.line(f"warning: {hidden.NOT_SEARCHED}")
    outcome = "incomplete" if report.failures else "complete"
    report.line(
        f"{'dry run' if options.dry_run else outcome}: {report.failures} failed, {len(report.notes)} not carried over"
    )
    return 1 if report.failures else 0
