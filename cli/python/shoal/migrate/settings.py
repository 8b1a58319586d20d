"""Reads the settings of a bucket in MinIO, and applies them in Shoal."""

import json
import threading
from typing import Any
from xml.etree import ElementTree

from .report import MigrationError, Report
from .servers import Server, parse_xml, shoal

ANY_ORIGIN = "https://any-origin.invalid"
# MinIO repeats the origin and allows credentials. Shoal does that for every pattern but "*".
OPEN_CORS = {
    "AllowedOrigins": ["http*", "*"],
    "AllowedMethods": ["GET", "HEAD", "PUT", "POST", "DELETE"],
    "AllowedHeaders": ["*"],
    "ExposeHeaders": ["ETag", "Date", "Accept-Ranges", "Content-Range", "Content-Encoding", "Content-Disposition", "*"],
}
ENCRYPTION = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
LIFECYCLE_ACTIONS = ("Expiration", "NoncurrentVersionExpiration", "AbortIncompleteMultipartUpload")
EVENTS = {
    *(f"s3:ObjectCreated:{name}" for name in ("*", "Put", "Post", "Copy", "CompleteMultipartUpload")),
    *(f"s3:ObjectRemoved:{name}" for name in ("*", "Delete", "DeleteMarkerCreated")),
}


class Bucket:
    """The constructor only reads."""

    def __init__(self, name: str, new_name: str, source: Server, target: Server, report: Report) -> None:
        self.name, self.new_name, self.source, self.target, self._report = name, new_name, source, target, report
        self._closing = threading.Lock()
        self._is_closed = False
        self._owner = ""

        self.policy = json.loads(self._get("policy") or "{}")
        self._versioning = self._read_versioning()
        self.has_versions = bool(self._versioning)
        self._encrypts = self._read_encryption()
        self._documents = {
            "tagging": self._get("tagging"),
            "lifecycle": self._read_lifecycle(),
            "notification": self._read_notifications(),
        }
        if lock := self._get("object-lock"):
            self._documents["object-lock"] = lock
        self.has_lock = bool(lock)
        quota = json.loads(source.get(f"minio/admin/v3/get-bucket-quota?bucket={name}") or "{}")
        self._quota = quota.get("size") or quota.get("quota")
        self._allows_origins = "access-control-allow-origin" in source.send("HEAD", name, Origin=ANY_ORIGIN).headers
        if not self._allows_origins:
            self._note("the origins of cors_allow_origin; give them to 'shoal s3 --cors-origin'")
        if self._get("replication"):
            self._note("replication")
        if source.s3.list_multipart_uploads(Bucket=name, MaxUploads=1).get("Uploads"):
            report.note("incomplete multipart uploads")  # MinIO can list those of all buckets here.

    def _get(self, setting: str) -> bytes:
        return self.source.get(f"{self.name}?{setting}")

    def _put(self, setting: str, document: bytes) -> None:
        self.target.put(f"{self.new_name}?{setting}", document)

    def _note(self, text: str) -> None:
        self._report.note(f"{self.name}: {text}")

    def _read_versioning(self) -> str | None:
        root = parse_xml(self._get("versioning"))
        if root.find("ExcludedPrefixes") is not None or root.findtext("ExcludeFolders") == "true":
            self._note("the exclusions from versioning; all objects get versions")
        return root.findtext("Status")

    def _read_encryption(self) -> bool:
        algorithm = parse_xml(self._get("encryption")).findtext(".//SSEAlgorithm")
        if algorithm == "aws:kms":
            self._note("SSE-KMS, which becomes SSE-S3")
        return bool(algorithm)

    def _read_lifecycle(self) -> bytes:
        """Only actions are left out, so a rule never removes more than in MinIO."""
        kept = ElementTree.Element("LifecycleConfiguration")
        for rule in parse_xml(self._get("lifecycle")).findall("Rule"):
            for name in (
                "Transition",
                "NoncurrentVersionTransition",
                "DelMarkerExpiration",
                "ExpiredObjectAllVersions",
            ):
                for parent in rule.findall(f".//{name}/.."):
                    parent[:] = [child for child in parent if child.tag != name]
                    self._note(f"{name} in the lifecycle rule {rule.findtext('ID')}")
            if any(child.tag in LIFECYCLE_ACTIONS for child in rule):
                kept.append(rule)
        return ElementTree.tostring(kept) if len(kept) else b""

    def _read_notifications(self) -> bytes:
        kept = ElementTree.Element("NotificationConfiguration")
        for rule in parse_xml(self._get("notification")):
            queue = rule.findtext("Queue", "")
            for event in rule.findall("Event"):
                if event.text not in EVENTS or not queue.endswith(":webhook"):
                    rule.remove(event)
                    self._note(f"the event {event.text} for {queue}")
            if rule.find("Event") is not None:
                kept.append(rule)
        return ElementTree.tostring(kept)

    def prepare(self, owner: str, command: list[str]) -> None:
        self._owner = owner
        if json.loads(shoal(command, "bucket", "stat", "--json", self.new_name))["size_max"]:
            shoal(command, "bucket", "set", self.new_name, "size=0")  # The quota from an earlier run may be too small.
        # This keeps ACLs without effect also while the bucket is not in MinIO mode.
        block = {"IgnorePublicAcls": True}
        self.target.s3.put_public_access_block(Bucket=self.new_name, PublicAccessBlockConfiguration=block)
        if self._encrypts:
            self.target.s3.put_bucket_encryption(Bucket=self.new_name, ServerSideEncryptionConfiguration=ENCRYPTION)

    def check_permanent_settings(self) -> None:
        """They cannot be turned off, and outlast a bucket that is created again in MinIO."""
        has_versions = parse_xml(self.target.get(f"{self.new_name}?versioning")).findtext("Status")
        has_lock = self.target.get(f"{self.new_name}?object-lock")
        if (has_versions and not self.has_versions) or (has_lock and not self.has_lock):
            setting = "object lock" if has_lock else "versioning"
            raise MigrationError(f"only Shoal's bucket has {setting}, so remove {self.new_name} there to copy it again")

    def close(self) -> None:
        """Precedes each change of an object. Copies must not be read early, announced, expired or locked anew."""
        with self._closing:
            if self._is_closed:
                return
            withdraw_rights(self.target, self.new_name, self._owner)
            self._put("lifecycle", b"")
            self._put("notification", b"<NotificationConfiguration/>")
            if self._versioning:
                self._set_versioning("Enabled")
            if self.has_lock:
                lock = {"ObjectLockEnabled": "Enabled"}
                self.target.s3.put_object_lock_configuration(Bucket=self.new_name, ObjectLockConfiguration=lock)
            self._is_closed = True

    def _set_versioning(self, status: str) -> None:
        self.target.s3.put_bucket_versioning(Bucket=self.new_name, VersioningConfiguration={"Status": status})

    def configure(self, command: list[str]) -> None:
        """Applies the settings that follow the copy, except for rights."""
        if self._versioning:
            self._set_versioning(self._versioning)
        if self._allows_origins:
            self.target.s3.put_bucket_cors(Bucket=self.new_name, CORSConfiguration={"CORSRules": [OPEN_CORS]})
        if self._quota:
            shoal(command, "bucket", "set", self.new_name, f"size={self._quota}")
        for setting, document in self._documents.items():
            try:
                self._put(setting, document)
            except MigrationError as error:
                self._report.fail(str(error))

    def open_to_keys(self, statements: list[dict[str, Any]]) -> None:
        self._put("minioMode", self.key_policy(statements))

    def key_policy(self, statements: list[dict[str, Any]]) -> bytes:
        return _key_policy(self._owner, statements)

    def open_to_public(self, statements: list[dict[str, Any]]) -> None:
        self._put("policy", _policy(statements) if statements else b"")


def withdraw_rights(target: Server, bucket: str, owner: str) -> None:
    target.put(f"{bucket}?policy", b"")
    target.put(f"{bucket}?minioMode", _key_policy(owner, []))


def _key_policy(owner: str, statements: list[dict[str, Any]]) -> bytes:
    return _policy([{"Effect": "Allow", "Principal": {"AWS": owner}, "Action": "s3:*", "Resource": "*"}, *statements])


def _policy(statements: list[dict[str, Any]]) -> bytes:
    return json.dumps({"Version": "2012-10-17", "Statement": statements}, separators=(",", ":")).encode()
