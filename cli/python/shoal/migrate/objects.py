"""Describes, copies and compares one version of an object."""

import contextlib
import dataclasses
import datetime
import hashlib
import json
import math
import shutil
import tempfile
import urllib.parse
from collections.abc import Callable
from typing import Any

from .servers import ERRORS, ClientError, Server

MIB = 1 << 20
PART_SIZE_MIN, PART_SIZE_MAX, PARTS_MAX = 5 * MIB, 5120 * MIB, 10000
BUFFER_SIZE = 16 * MIB  # a larger part goes through a temporary file
TIME_S_MAX = 253402300799  # the end of the year 9999
LABELS_ENCODER = json.JSONEncoder(sort_keys=True, default=str)
PARAMETERS = {
    "cache-control": "CacheControl",
    "content-disposition": "ContentDisposition",
    "content-encoding": "ContentEncoding",
    "content-language": "ContentLanguage",
    "content-type": "ContentType",
    "expires": "Expires",
    "x-amz-website-redirect-location": "WebsiteRedirectLocation",
}


@dataclasses.dataclass
class Object:
    server: Server
    address: dict[str, str]  # Bucket, Key and VersionId
    size: int
    etag: str
    encryption: str
    headers: dict[str, Any]  # as parameters of a put
    tags: dict[str, str]
    retention: dict[str, Any]  # Mode and RetainUntilDate, or empty
    has_hold: bool
    has_latin1: bool  # in a header

    @property
    def active_retention(self) -> dict[str, Any]:
        is_active = self.retention and self.retention["RetainUntilDate"] > datetime.datetime.now(datetime.UTC)
        return self.retention if is_active else {}

    @property
    def labels(self) -> str:
        return labels_of(self.tags, self.retention, has_hold=self.has_hold)

    def open(self, **options: str) -> Any:
        return self.server.s3.get_object(**self.address, IfMatch=self.etag, **options)["Body"]

    def digest(self) -> bytes:
        digest = hashlib.sha256()
        for chunk in self.open().iter_chunks(MIB):
            digest.update(chunk)
        return digest.digest()


def labels_of(tags: dict[str, str], retention: dict[str, Any], *, has_hold: bool) -> str:
    """The attributes that can change without a new version."""
    return LABELS_ENCODER.encode([tags, retention, has_hold])


def retention_of(mode: str, until: datetime.datetime) -> dict[str, Any]:
    until_s = min(math.ceil(until.timestamp()), TIME_S_MAX)  # boto3 would round down
    return {"Mode": mode.upper(), "RetainUntilDate": datetime.datetime.fromtimestamp(until_s, datetime.UTC)}


def _stored_encoding(value: str) -> str:
    """MinIO can keep "aws-chunked", which describes only the upload. Shoal removes it, as Amazon S3 does."""
    return ",".join(name for name in value.split(",") if name.strip().lower() != "aws-chunked").strip()


def _header_text(value: str) -> str:
    """boto3 reads a header as Latin-1, but writes it as UTF-8."""
    try:
        return value.encode("latin-1").decode()
    except UnicodeError:
        return value


def describe(server: Server, bucket: str, key: str, version_id: str) -> Object:
    address = {"Bucket": bucket, "Key": key, "VersionId": version_id}
    head = server.s3.head_object(**address)
    sent = head["ResponseMetadata"]["HTTPHeaders"]
    sent["content-encoding"] = _stored_encoding(sent.get("content-encoding", ""))
    headers: dict[str, Any] = {PARAMETERS[name]: _header_text(sent[name]) for name in PARAMETERS if sent.get(name)}
    headers["Metadata"] = {name.lower(): _header_text(value) for name, value in head["Metadata"].items()}
    tags, retention = {}, {}
    if "x-amz-tagging-count" in sent:
        tags = {tag["Key"]: tag["Value"] for tag in server.s3.get_object_tagging(**address)["TagSet"]}
    if head.get("ObjectLockMode"):
        retention = retention_of(head["ObjectLockMode"], head["ObjectLockRetainUntilDate"])
    return Object(
        server,
        address,
        size=head["ContentLength"],
        etag=head["ETag"],
        encryption=head.get("ServerSideEncryption", ""),
        headers=headers,
        tags=tags,
        retention=retention,
        has_hold=head.get("ObjectLockLegalHoldStatus") == "ON",
        has_latin1=any(not value.isascii() and _header_text(value) == value for value in sent.values()),
    )


def exists(server: Server, bucket: str, key: str, version_id: str) -> bool:
    return bool(server.send("HEAD", f"{bucket}/{urllib.parse.quote(key)}?versionId={version_id}").status_code != 404)


def needs_customer_key(error: Any) -> bool:
    """Whether describe() has failed because of SSE-C. The response to a HEAD has no body, so MinIO adds a header."""
    if not isinstance(error, ClientError):
        return False
    return "Server Side Encryption" in error.response["ResponseMetadata"]["HTTPHeaders"].get("x-minio-error-desc", "")


def has_same_content(old: Object, new: Object) -> bool:
    if old.encryption and not new.encryption:
        return False
    return old.size == new.size and old.headers == new.headers and old.digest() == new.digest()


def has_same_labels(old: Object, new: Object) -> bool:
    return (old.tags, old.active_retention, old.has_hold) == (new.tags, new.active_retention, new.has_hold)


def copy_labels(old: Object, new: Object) -> None:
    s3 = new.server.s3
    if old.tags != new.tags:
        s3.put_object_tagging(**new.address, Tagging={"TagSet": [{"Key": k, "Value": v} for k, v in old.tags.items()]})
    if old.active_retention != new.active_retention:
        s3.put_object_retention(**new.address, Retention=old.active_retention, BypassGovernanceRetention=True)
    if old.has_hold != new.has_hold:
        s3.put_object_legal_hold(**new.address, LegalHold={"Status": "ON" if old.has_hold else "OFF"})


def _put_options(old: Object) -> dict[str, Any]:
    options = old.headers | {f"ObjectLock{name}": value for name, value in old.active_retention.items()}
    if old.tags:
        options["Tagging"] = urllib.parse.urlencode(old.tags, quote_via=urllib.parse.quote)
    if old.has_hold:
        options["ObjectLockLegalHoldStatus"] = "ON"
    if old.encryption:
        options["ServerSideEncryption"] = "AES256"
    return options


def _relay(body: Any, put: Callable[..., Any], **parameters: object) -> Any:
    with tempfile.SpooledTemporaryFile(BUFFER_SIZE) as buffer:
        shutil.copyfileobj(body, buffer, MIB)
        buffer.seek(0)
        return put(**parameters, Body=buffer)


def _part_size(old: Object) -> int:
    """Parts of the original size give the original ETag."""
    size = BUFFER_SIZE
    if "-" in old.etag:
        size = old.server.s3.head_object(**old.address, PartNumber=1)["ContentLength"]
    return min(max(size, PART_SIZE_MIN, math.ceil(old.size / PARTS_MAX)), PART_SIZE_MAX)


def copy(old: Object, target: Server, bucket: str, advance: Callable[[int], object]) -> Any:
    """Returns the response that has added the version. Calls `advance` with the size of each part."""
    key = old.address["Key"]
    if old.size == 0 or ("-" not in old.etag and old.size <= PART_SIZE_MAX):
        return _relay(old.open(), target.s3_once.put_object, Bucket=bucket, Key=key, **_put_options(old))

    s3, upload, size = target.s3, {"Bucket": bucket, "Key": key}, _part_size(old)
    for interrupted in s3.list_multipart_uploads(Bucket=bucket, Prefix=key).get("Uploads", ()):
        if interrupted["Key"] == key:
            s3.abort_multipart_upload(**upload, UploadId=interrupted["UploadId"])
    upload["UploadId"] = s3.create_multipart_upload(**upload, **_put_options(old))["UploadId"]
    try:
        parts = []
        for number, start in enumerate(range(0, old.size, size), 1):
            end = min(start + size, old.size)
            stored = _relay(old.open(Range=f"bytes={start}-{end - 1}"), s3.upload_part, **upload, PartNumber=number)
            parts.append({"PartNumber": number, "ETag": stored["ETag"]})
            advance(end - start)
        return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    except ERRORS:
        with contextlib.suppress(*ERRORS):
            s3.abort_multipart_upload(**upload)
        raise
