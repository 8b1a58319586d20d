"""Gives each key of a bucket the same history in Shoal as in MinIO.

Versions can only be appended, so a key's copies must be the start of its history in MinIO. The state file records each
copy after it is stored. A version without a record is therefore either the last copy before an interruption, which has
the expected content, or the work of another client. The command never replaces or removes one of the latter.
"""

import argparse
import contextlib
import dataclasses
from collections.abc import Callable, Iterable
from typing import Any

from . import hidden, objects
from .listing import Version, versions
from .objects import Object
from .report import MigrationError, Report, progress
from .servers import ERRORS, in_parallel, is_outage
from .settings import Bucket
from .state import Copy, State

PASSES_MAX = 3
OUTAGES_MAX = 100  # in a row; so many have a common cause, such as a full disk


class Conflict(Exception):
    """The key must be left as it is in Shoal."""


@dataclasses.dataclass
class Original:
    version: Version
    object: Object | None  # None for a delete marker

    @property
    def identity(self) -> tuple[str, str]:
        return self.version.id, f"{self.version.modified} {self.version.etag}"

    @property
    def labels(self) -> str:
        return self.object.labels if self.object else ""


class BucketCopy:
    def __init__(self, bucket: Bucket, state: State, options: argparse.Namespace, report: Report) -> None:
        self.bucket, self.state, self.options, self.report = bucket, state, options, report
        self.skipped: set[str] = set()
        self._errors: dict[str, str] = {}  # by key
        self._unfinished: set[tuple[str, str]] = set()  # the keys and ids of this run's copies before their comparison
        self._is_empty = True

    def run(self, *, is_created: bool) -> bool:
        """Returns whether the bucket may be opened. A half-copied key would show a replaced or deleted version."""
        has_tried_all = False
        for _ in range(1 if self.options.dry_run else PASSES_MAX):
            self._list(is_created=is_created)
            # A source that is in use never stops changing, so the later passes take only the keys that failed.
            if has_tried_all:
                self._pass(sorted(self._errors), size=None)
            else:
                self._errors.clear()
                size = self.state.find_changes(self.bucket.new_name)
                has_tried_all = self._pass(self.state.changed_keys(), size)
            if not self._errors:
                break
        for text in sorted([*self.skipped, *self._errors.values()]):
            self.report.fail(f"{self.bucket.name}/{text}")
        hidden.compare_counts(self.bucket, self.state, self.report, has_searched=bool(self.options.drive))
        if self._errors:
            self._list_copies(is_created=is_created)
        return has_tried_all and not any(self.state.history("new", key) for key in self._errors)

    def _list(self, *, is_created: bool) -> None:
        self.state.store_listing("old", versions(self.bucket.source, self.bucket.name, with_labels=True))
        self.skipped.update(hidden.add_to_listing(self.bucket, self.options.drive, self.state))
        self._list_copies(is_created=is_created)
        self._is_empty = self.state.totals("old")[0] == 0
        if self.state.has_kms():
            self._note_kms()

    def _list_copies(self, *, is_created: bool) -> None:
        self.state.store_listing("new", versions(self.bucket.target, self.bucket.new_name) if is_created else ())

    def _pass(self, keys: Iterable[str], size: int | None) -> bool:
        """Returns whether it has tried all the keys."""
        outages = 0
        with progress(self.bucket.name, size, "B") as bar:
            results = in_parallel(self.options.jobs, lambda key: self._try_key(key, bar), keys)
            with contextlib.closing(results):
                for has_met_outage in results:
                    outages = outages + 1 if has_met_outage else 0
                    if outages == OUTAGES_MAX:
                        return False
        return True

    def _try_key(self, key: str, bar: Any) -> bool:
        """Records a failure, and returns whether it may be part of an outage."""
        self._errors.pop(key, None)
        history = self.state.history("old", key)
        left = sum(version.size for version in history)

        def advance(size: int) -> None:
            nonlocal left
            left -= size
            bar.update(size)

        try:
            originals = self._readable(key, history)
            if self.options.dry_run:
                self._plan_key(key, originals)
            else:
                self._copy_key(key, originals, advance)
        except Conflict as conflict:
            if self._has_changed_in_minio(key, originals):
                self._errors[key] = f"{key}: {conflict}"
            else:
                self.skipped.add(f"{key}: {conflict}")
        except ERRORS as error:
            self._errors[key] = f"{key}: {error}"
            return is_outage(error)
        advance(left)
        return False

    def _has_changed_in_minio(self, key: str, originals: list[Original]) -> bool:
        """The change may be a removal or a tag that ends a caller's access."""
        copied = {(copy.old_id, copy.stamp, copy.labels) for copy in self.state.copies(self.bucket.new_name, key)}
        return copied != {(*original.identity, original.labels) for original in originals}

    def _readable(self, key: str, history: list[Version]) -> list[Original]:
        originals = []
        for version in history:
            try:
                originals.append(Original(version, self._describe_old(key, version)))
            except ERRORS as error:
                if not objects.needs_customer_key(error):
                    raise
                self.skipped.add(f"{key}: version {version.id} has SSE-C; copy it with a client that has its key")
                if version is history[-1]:
                    return []  # An older version must not become the current one.
        return originals

    def _describe_old(self, key: str, version: Version) -> Object | None:
        if version.is_marker:
            return None
        old = objects.describe(self.bucket.source, self.bucket.name, key, version.id)
        if old.encryption.startswith("aws:kms"):
            self._note_kms()
        if old.has_latin1:
            self.report.note(f"{self.bucket.name}/{key}: a header in Latin-1, which becomes UTF-8")
        return old

    def _note_kms(self) -> None:
        self.report.note(f"{self.bucket.name}: SSE-KMS, which becomes SSE-S3")

    def _describe_new(self, key: str, version_id: str) -> Object:
        return objects.describe(self.bucket.target, self.bucket.new_name, key, version_id)

    def _plan_key(self, key: str, originals: list[Original]) -> None:
        _, outdated = self._match(key, originals)
        if originals and not self.bucket.has_versions:
            return  # The new copy replaces the old one.
        for copy in outdated:
            self._check_removal(key, copy)
            self.report.line(f"{self.bucket.name}/{key}: the copy of version {copy.old_id} would be removed")

    def _copy_key(self, key: str, originals: list[Original], advance: Callable[[int], None]) -> None:
        copies, outdated = self._match(key, originals)
        for original in originals[len(copies) :]:
            copies.append(self._append(key, original, advance))
        for original, copy in zip(originals, copies, strict=True):
            self._settle(key, original, copy)
        for copy in outdated:
            is_replaced = any(copy.new_id == other.new_id for other in copies)
            if not is_replaced:
                self._remove(key, copy)

    def _match(self, key: str, originals: list[Original]) -> tuple[list[Copy], list[Copy]]:
        """Returns the copies of the first originals, and the copies of versions that MinIO no longer has."""
        recorded = {(copy.new_id, copy.new_etag): copy for copy in self.state.copies(self.bucket.new_name, key)}
        wanted = {original.identity for original in originals}
        copies: list[Copy] = []
        outdated = []
        for version in self.state.history("new", key):
            copy = recorded.pop((version.id, version.etag), None)
            if copy and (copy.old_id, copy.stamp) not in wanted:
                outdated.append(copy)
                continue
            expected = originals[len(copies)] if len(copies) < len(originals) else None
            if expected and not copy and self._is_copy(key, expected, version):
                copy = Copy(*expected.identity, version.id, version.etag, labels="")
            if not copy or not expected or (copy.old_id, copy.stamp) != expected.identity:
                raise Conflict("it was changed in Shoal; to copy it, remove all its versions there, and add --restore")
            copies.append(copy)

        wanted -= {(copy.old_id, copy.stamp) for copy in copies}
        for missing in recorded.values():
            if (missing.old_id, missing.stamp) in wanted and not self.options.restore:
                raise Conflict("its copy was removed in Shoal; add --restore to copy it again")
            self.state.forget(self.bucket.new_name, key, missing)
        return copies, outdated

    def _is_copy(self, key: str, original: Original, version: Version) -> bool:
        if not original.object or version.is_marker:
            return original.version.is_marker == version.is_marker
        return objects.has_same_content(original.object, self._describe_new(key, version.id))

    def _append(self, key: str, original: Original, advance: Callable[[int], None]) -> Copy:
        bucket = self.bucket
        bucket.close()
        if original.object:
            stored = objects.copy(original.object, bucket.target, bucket.new_name, advance)
        else:
            stored = bucket.target.s3_once.delete_object(Bucket=bucket.new_name, Key=key)
        copy = Copy(*original.identity, stored.get("VersionId", "null"), stored.get("ETag", ""), original.labels)
        self.state.save(bucket.new_name, key, copy)
        self._unfinished.add((key, copy.new_id))
        return copy

    def _settle(self, key: str, original: Original, copy: Copy) -> None:
        """Updates the tags and locks of a copy, and compares it with the original."""
        if copy.compared and copy.labels == original.labels:
            return
        if old := original.object:
            if copy.labels != original.labels:
                self.bucket.close()
                objects.copy_labels(old, self._describe_new(key, copy.new_id))
            new = self._describe_new(key, copy.new_id)
            if not objects.has_same_labels(old, new) or not (copy.compared or objects.has_same_content(old, new)):
                raise MigrationError(f"version {copy.new_id} in Shoal differs; remove it, and add --restore")
        self.state.save(self.bucket.new_name, key, dataclasses.replace(copy, labels=original.labels, compared=True))
        self._unfinished.discard((key, copy.new_id))

    def _check_removal(self, key: str, copy: Copy) -> None:
        is_listed = any(version.id == copy.old_id for version in self.state.history("old", key))
        if not is_listed and objects.exists(self.bucket.source, self.bucket.name, key, copy.old_id):
            raise MigrationError(f"MinIO hides version {copy.old_id}; add --drive, or move it to another key in MinIO")
        if (key, copy.new_id) in self._unfinished:
            return  # The version was deleted while this run copied it.
        if self._is_empty:
            raise MigrationError("MinIO lists the bucket as empty; if that is right, remove the copies in Shoal")
        if not self.options.delete:
            raise MigrationError(f"MinIO no longer has version {copy.old_id}; add --delete to remove its copy")

    def _remove(self, key: str, copy: Copy) -> None:
        self._check_removal(key, copy)
        self.bucket.close()
        address = {"Bucket": self.bucket.new_name, "Key": key, "VersionId": copy.new_id}
        self.bucket.target.s3.delete_object(**address, BypassGovernanceRetention=self.bucket.has_lock)
        self.state.forget(self.bucket.new_name, key, copy)
