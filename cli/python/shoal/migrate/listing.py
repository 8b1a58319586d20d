"""Lists the versions of a bucket.

It parses the responses itself. boto3 drops the metadata that MinIO can add, and separates delete markers from versions,
whose times are too coarse to merge them again.
"""

import datetime
import urllib.parse
from collections.abc import Iterator
from typing import NamedTuple
from xml.etree import ElementTree

from . import objects
from .report import MigrationError
from .servers import Server

NAMESPACE = b' xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
PAGE_SIZE = 1000


class Version(NamedTuple):
    id: str
    etag: str  # empty for a delete marker
    size: int
    modified: str
    is_marker: bool
    labels: str | None = None  # like Object.labels; None if only a HEAD can give them
    encryption: str = ""


def _labels(entry: ElementTree.Element, headers: dict[str, str]) -> str | None:
    if entry.tag == "DeleteMarker":
        return ""
    if not headers or any("\N{REPLACEMENT CHARACTER}" in value for value in headers.values()):
        return None
    retention = {}
    if mode := headers.get("x-amz-object-lock-mode"):
        try:
            until = datetime.datetime.fromisoformat(headers.get("x-amz-object-lock-retain-until-date", ""))
        except ValueError:
            return None
        retention = objects.retention_of(mode, until)
    tags = dict(urllib.parse.parse_qsl(entry.findtext("UserTags", ""), keep_blank_values=True))
    return objects.labels_of(tags, retention, has_hold=headers.get("x-amz-object-lock-legal-hold", "").upper() == "ON")


def _version(entry: ElementTree.Element) -> Version:
    headers = {item.tag.lower(): item.text or "" for metadata in entry.findall("UserMetadata") for item in metadata}
    return Version(
        id=entry.findtext("VersionId", ""),
        etag=entry.findtext("ETag", ""),
        size=int(entry.findtext("Size", "0")),
        modified=datetime.datetime.fromisoformat(entry.findtext("LastModified", "")).isoformat(),
        is_marker=entry.tag == "DeleteMarker",
        labels=_labels(entry, headers),
        encryption=headers.get("x-amz-server-side-encryption", ""),
    )


def _page(server: Server, bucket: str, query: dict[str, str], *, with_labels: bool) -> ElementTree.Element:
    path = f"{bucket}?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}"
    document = server.get(path + ("&metadata=true" if with_labels else ""))
    try:
        page = ElementTree.fromstring(document.replace(NAMESPACE, b"", 1) or b"<None/>")
    except ElementTree.ParseError as error:
        if with_labels:  # MinIO names an element after each header, also if XML does not allow that name.
            return _page(server, bucket, query, with_labels=False)
        raise MigrationError(f"{server.url}/{bucket}: the listing is malformed: {error}") from error
    if page.tag != "ListVersionsResult":
        raise MigrationError(f"{server.url} has no bucket {bucket}")
    return page


def versions(
    server: Server, bucket: str, prefix: str = "", *, with_labels: bool = False
) -> Iterator[tuple[str, Version]]:
    """The versions of a key come newest first."""
    query = {"versions": "", "prefix": prefix, "encoding-type": "url", "max-keys": str(PAGE_SIZE)}
    while True:
        page = _page(server, bucket, query, with_labels=with_labels)
        for entry in page:
            if entry.tag in ("Version", "DeleteMarker"):
                yield urllib.parse.unquote_plus(entry.findtext("Key", "")), _version(entry)
        if page.findtext("IsTruncated") != "true":
            return
        query["key-marker"] = urllib.parse.unquote_plus(page.findtext("NextKeyMarker", ""))
        query.pop("version-id-marker", None)
        if version_id := page.findtext("NextVersionIdMarker"):
            query["version-id-marker"] = version_id
