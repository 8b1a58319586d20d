"""The kinds of bucket, and the reasons for which each may refuse an operation. Everything else must succeed."""

import dataclasses
import functools

from testbed import unique_name

DEFAULT_SSE = {
    "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
}
NOTIFICATION = {
    "QueueConfigurations": [
        {"QueueArn": "arn:shoal:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
    ]
}

ENCRYPTED = "encrypted|holds no key"
OTHER_KEY = "wrong key"
SSE = "SSE|server-side encryption|encrypt"
LAYOUT = "layout"
READ_ONLY = "Read-only file system"
DENIED = "Permission denied"


@dataclasses.dataclass(frozen=True)
class Kind:
    name: str
    settings: str = ""  # for 'shoal bucket create'
    keys: str = "right"  # of the machine on which the tested client runs
    sse: str = ""  # "default", "required", or "customer" if S3 requests bring a key

    @property
    def is_encrypted(self):
        return "--encrypt" in self.settings

    @property
    def is_fs(self):
        return "layout=fs" in self.settings

    @property
    def has_versioning(self):
        return self.name in ("versioned", "locked")

    def create(self, bed, bucket=None):
        bucket = bucket or unique_name()
        if self.name == "implicit":
            bed.admin.library.put(f"{bucket}/first", b"")
            return bucket
        bed.admin.run("bucket", "create", bucket, *self.settings.split())
        if self.name == "suspended":
            bed.admin.run("bucket", "set", bucket, "versioning=suspended")
        if self.name == "feed":
            bed.s3.put_bucket_notification_configuration(
                Bucket=bucket, NotificationConfiguration=NOTIFICATION
            )
        if self.sse == "default":
            bed.s3.put_bucket_encryption(
                Bucket=bucket, ServerSideEncryptionConfiguration=DEFAULT_SSE
            )
        if self.sse == "required":
            bed.admin.run("bucket", "set", bucket, "sse=required")
        if self.sse == "customer":
            bed.customer_buckets.add(bucket)
        if self.keys == "wrong":
            bed.admin.run("bucket", "rm", bucket)
            bed.admin.key_file(bucket).rename(bed.machines["wrong"].key_file(bucket))
            bed.admin.run("bucket", "create", bucket, "--encrypt")
        return bucket

    @functools.cache
    def _shared_bucket(self, bed, role):
        return self.create(bed)

    def new_name(self, bed, role="first"):
        """An unused name. Cells share buckets, except implicit ones: the first S3 request gives those a record."""
        return name_in(
            self.create(bed)
            if self.name == "implicit"
            else self._shared_bucket(bed, role)
        )

    def causes(self, client, operation):
        """Patterns for the messages with which this kind may refuse the client's operation."""
        causes = []
        if (
            "mount" in client.traits
            and not self.is_fs
            and operation not in ("read", "list")
        ):
            causes.append(READ_ONLY)
        if self.is_fs and "transaction" in client.traits:
            causes.append(LAYOUT)
        if self.is_encrypted:
            causes += self._encryption_causes(client, operation)
        if self.sse and self._lacks_sse_key(client, operation):
            causes.append(DENIED if "mount" in client.traits else SSE)
        return causes

    def _encryption_causes(self, client, operation):
        if self.keys == "none" or "bucket-key" not in client.traits:
            return [ENCRYPTED]
        if self.keys == "wrong":
            return [OTHER_KEY, ENCRYPTED]
        if (
            operation in ("append", "import", "export")
            or "transaction" in client.traits
        ):
            return [ENCRYPTED]
        return []

    def gives_sse_key(self, client):
        if "s3" in client.traits:
            return True
        return (
            self.sse != "customer"
            and self.keys == "right"
            and "sse-key" in client.traits
        )

    def _lacks_sse_key(self, client, operation):
        if "s3" in client.traits:
            return False
        # The nodes join and copy content, and they have no key.
        if operation in ("append", "import"):
            return True
        if self.gives_sse_key(client):
            return False
        return operation in ("read", "replace") or (
            operation == "write" and self.sse != "customer"
        )


def name_in(bucket):
    """Each file has its own folder, so that the clients for trees can handle it alone."""
    return f"{bucket}/{unique_name()}/file"


KINDS = [
    Kind("implicit"),
    Kind("created"),
    Kind("versioned", "versioning=enabled"),
    Kind("suspended", "versioning=enabled"),
    Kind("locked", "object-lock=governance:1d"),
    Kind("no-undo", "versions=0"),
    Kind("coded", "class=coded"),
    Kind("compressed", "compress=zstd"),
    Kind("quota", "size=10GB files=100000"),
    Kind("feed"),
    Kind("fs", "layout=fs"),
    Kind("encrypted", "--encrypt"),
    Kind("encrypted-no-key", "--encrypt", keys="none"),
    Kind("encrypted-wrong-key", "--encrypt", keys="wrong"),
    Kind("sse-default", sse="default"),
    Kind("sse-default-no-key", sse="default", keys="none"),
    Kind("sse-required", sse="required"),
    Kind("sse-required-no-key", sse="required", keys="none"),
    Kind("sse-c", sse="customer"),
]
KINDS_WITH_KEYS = [kind for kind in KINDS if kind.keys == "right"]


def kinds_named(*names):
    return [kind for kind in KINDS if kind.name in names]
