"""Finds the objects that MinIO stores but does not list.

On a drive, an object is a folder with the file xl.meta. A listing stops at such a folder, so "a" hides "a/b", also from
the prefixes "a/" and "a/b". The names therefore come from a drive. The prefix "a/b/c" starts below that folder, and
works. MinIO's usage scanner counts hidden objects, with a delay.
"""

import itertools
import json
import os
from collections.abc import Iterator
from pathlib import Path

from .listing import Version, versions
from .report import Report
from .servers import ERRORS, ClientError
from .settings import Bucket
from .state import State

METADATA_FILE = "xl.meta"
SLASH_SUFFIX = "__XLDIR__"  # stands for the slash at the end of a key
NOT_SEARCHED = "MinIO does not list an object a/b while an object a exists; such objects are copied only with --drive"


def _raise_unless_removed(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error


def _hidden_keys(root: Path) -> Iterator[str]:
    outer = None
    for folder, _, files in os.walk(root, onerror=_raise_unless_removed):
        if METADATA_FILE not in files:
            continue
        key = folder.removeprefix(f"{root}/")
        if not outer or not key.startswith(outer):
            outer = key + "/"
        elif key.endswith(SLASH_SUFFIX):
            yield key.removesuffix(SLASH_SUFFIX) + "/"
        else:
            yield key


def _add_key(bucket: Bucket, key: str, state: State) -> str:
    """Returns the reason if the key's history may be incomplete."""
    listed = versions(bucket.source, bucket.name, prefix=key)
    state.extend_listing("old", itertools.takewhile(lambda entry: entry[0] == key, listed))
    if state.history("old", key):
        return ""
    try:
        head = bucket.source.s3.head_object(Bucket=bucket.name, Key=key)
    except ClientError as error:
        return f"MinIO hides it, and its current version is deleted or unreadable: {error}"
    modified = head["LastModified"].isoformat()
    current = Version(head.get("VersionId", "null"), head["ETag"], head["ContentLength"], modified, is_marker=False)
    state.extend_listing("old", [(key, current)])
    return "MinIO hides its history, so only its current version is copied" if bucket.has_versions else ""


def add_to_listing(bucket: Bucket, drives: list[Path], state: State) -> list[str]:
    """Returns the failures."""
    failures = []
    for drive in drives:
        for key in _hidden_keys(drive / bucket.name):
            if state.history("old", key):
                continue
            if reason := _add_key(bucket, key, state):
                failures.append(f"{key}: {reason}")
    return failures


def compare_counts(bucket: Bucket, state: State, report: Report, *, has_searched: bool) -> None:
    """A surplus is only a warning if the drives were searched, or if removals since an earlier run explain it."""
    listed = state.key_count("old")
    listed_max = max(listed, int(state.facts("listed").get(bucket.name, 0)))
    state.remember("listed", bucket.name, str(listed_max))
    try:
        usage = json.loads(bucket.source.get("minio/admin/v3/datausageinfo") or "{}").get("bucketsUsageInfo") or {}
    except ERRORS as error:
        report.line(f"warning: {bucket.name}: cannot read MinIO's count of objects: {error}")
        return
    counted = usage.get(bucket.name, {}).get("objectsCount", 0)
    text = f"{bucket.name}: MinIO last counted {counted:,} objects, but lists {listed:,}"
    if counted > listed_max and not has_searched:
        report.fail(f"{text}; add --drive to find hidden ones, or repeat later if some were just deleted")
    elif counted > listed:
        report.line(f"warning: {text}; the others were just deleted, or are hidden")
