"""Cells that give a new bucket a setting or a rule. If that is accepted, it must take effect."""

import datetime
import itertools
import json

import botocore.exceptions
from clients import S3, Command, clients_for, folder_of, reporting
from file_checks import exists
from harness import wait_for
from kinds import DEFAULT_SSE, ENCRYPTED, KINDS_WITH_KEYS, LAYOUT, NOTIFICATION, name_in
from outcomes import Warned, failure_of, may_refuse, must_refuse
from samples import LARGE, SMALL, compare, owners, random_file, store_sample
from testbed import WEBSITE_DOMAIN

PAST = datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)


class Bucket:
    def __init__(self, bed, kind):
        self.bed, self.kind, self.name = bed, kind, kind.create(bed)

    def store(self, name=None, size=SMALL):
        return store_sample(self.bed, self.kind, name or name_in(self.name), size)

    def old_versions(self, name):
        return [version for _, version, _, is_old in self.bed.versions(name) if is_old]

    def causes(self, *possible):
        true = {LAYOUT: self.kind.is_fs, ENCRYPTED: self.kind.is_encrypted}
        return [cause for cause in possible if true[cause]]

    def configure(self, client, setting, causes=(), obstacle=None):
        """Releases accept some settings that an obstacle leaves without effect, so those cannot be refused."""
        with may_refuse(causes, lambda: self.bed.settings(self.name)):
            warnings = client(self.bed.admin).configure(self.name, setting)
        if "no effect" in warnings:
            assert obstacle and obstacle in warnings, f"a false warning: {warnings}"
            raise Warned(warnings.strip())

    def put(self, subject, causes, **document):
        """Calls put_SUBJECT of boto3. After a refusal, get_SUBJECT must return the same as before."""

        def observe():
            try:
                return getattr(self.bed.s3, f"get_{subject}")(Bucket=self.name) | {
                    "ResponseMetadata": None
                }
            except botocore.exceptions.ClientError as error:
                return error.response["Error"]["Code"]

        with may_refuse(causes, observe), reporting():
            getattr(self.bed.s3, f"put_{subject}")(Bucket=self.name, **document)

    def await_stored_ratio(self, limit):
        def is_below():
            return (
                self.bed.admin.library.stored_size(self.store(size=LARGE).name)
                < limit * LARGE
            )

        wait_for(f"a new file takes less than {limit} times its size", is_below)


def set_versions(bed, kind, client, count):
    bucket = Bucket(bed, kind)
    obstacles = {"versioned": "versioning", "locked": "versioning", "fs": "layout"}
    bucket.configure(client, f"versions={count}", obstacle=obstacles.get(kind.name))
    name = name_in(bucket.name)
    for _ in range(4):
        bucket.store(name)
    kept = len(bucket.old_versions(name))
    assert kept == int(count), f"{kept} old versions are kept"


def set_keep(bed, kind, client):
    bucket = Bucket(bed, kind)
    obstacles = {
        "versioned": "versioning",
        "locked": "versioning",
        "no-undo": "versions=0",
    }
    bucket.configure(client, "keep=30d", obstacle=obstacles.get(kind.name))
    sample = bucket.store()
    bucket.store(sample.name)
    bed.admin.run("undo", sample.name)
    sample.verify()


def set_size(bed, kind, client):
    bucket = Bucket(bed, kind)
    bucket.configure(client, "size=1KB")
    assert "quota" in wait_for("the quota is reached", lambda: failure_of(bucket.store))


def set_versioning(bed, kind, client):
    bucket = Bucket(bed, kind)
    if client is S3:
        bucket.put(
            "bucket_versioning",
            bucket.causes(LAYOUT),
            VersioningConfiguration={"Status": "Enabled"},
        )
    else:
        bucket.configure(client, "versioning=enabled", bucket.causes(LAYOUT))
    name = name_in(bucket.name)
    for _ in range(3):
        bucket.store(name)
    assert len(bucket.old_versions(name)) == 2, "a version is missing"


def set_object_lock(bed, kind, client):
    bucket = Bucket(bed, kind)
    if client is S3:
        bucket.put(
            "bucket_versioning",
            bucket.causes(LAYOUT),
            VersioningConfiguration={"Status": "Enabled"},
        )
        lock = {
            "ObjectLockEnabled": "Enabled",
            "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}},
        }
        bucket.put("object_lock_configuration", [], ObjectLockConfiguration=lock)
    else:
        bucket.configure(client, "object-lock=compliance:1d", bucket.causes(LAYOUT))
    sample = bucket.store()
    assert failure_of(
        bed.admin.run, "rm", "--now", "--bypass-governance", sample.name
    ), "a locked file was removed"
    sample.verify()


def set_coded(bed, kind, client):
    bucket = Bucket(bed, kind)
    bucket.configure(client, "class=coded")
    bucket.await_stored_ratio(2)


def set_compressed(bed, kind, client):
    bucket = Bucket(bed, kind)
    bucket.configure(
        client,
        "compress=zstd",
        obstacle="encrypted" if kind.is_encrypted or kind.sse else None,
    )
    bucket.await_stored_ratio(2)


def set_several(bed, kind, client):
    """One setting that is refused must stop the others."""
    bucket = Bucket(bed, kind)
    causes = ["object lock"] if kind.name == "locked" else bucket.causes(LAYOUT)
    with may_refuse(causes, lambda: bed.settings(bucket.name)):
        client(bed.admin).configure(
            bucket.name, "files=77", "class=coded", "versioning=suspended"
        )
    settings = bed.settings(bucket.name)
    assert (settings["files_max"], settings["class"], settings["versioning"]) == (
        77,
        "coded",
        "suspended",
    )


def set_contradiction(bed, kind, client):
    bucket = Bucket(bed, kind)
    with must_refuse(["coded"], lambda: bed.settings(bucket.name)):
        client(bed.admin).configure(
            bucket.name, "object-lock=on", "class=replicated", "after=1d"
        )


def set_sse(bed, kind, client):
    bucket = Bucket(bed, kind)
    causes = bucket.causes(ENCRYPTED)
    if client is S3:
        bucket.put(
            "bucket_encryption", causes, ServerSideEncryptionConfiguration=DEFAULT_SSE
        )
    else:
        bucket.configure(client, "sse=default", causes)
    for owner in S3, Command:
        sample = store_sample(bed, kind, name_in(bucket.name), owner=owner)
        assert S3(bed.admin).encryption(
            sample.name
        ), f"the client {owner.name} stores plain text"
        sample.verify()


def set_sse_required(bed, kind, writer):
    bucket = Bucket(bed, kind)
    bucket.configure(Command, "sse=required", bucket.causes(ENCRYPTED, LAYOUT))
    name = name_in(bucket.name)
    assert failure_of(
        writer(bed.machines["none"]).write, name, random_file(writer)
    ), "plain text was accepted"
    assert not exists(bed, name), "a refused write has left a file"


def set_lifecycle(bed, kind, selector):
    bucket = Bucket(bed, kind)
    kept, due = bucket.store(), bucket.store(size=SMALL + 2)
    prefix = S3.address(folder_of(due.name))["Key"]
    filters = {
        "all": {},
        "prefix": {"Prefix": prefix},
        "size": {"ObjectSizeGreaterThan": SMALL},
    }
    rule = {
        "Status": "Enabled",
        "Filter": filters[selector],
        "Expiration": {"Date": PAST},
    }
    bucket.put(
        "bucket_lifecycle_configuration",
        bucket.causes(ENCRYPTED),
        LifecycleConfiguration={"Rules": [rule]},
    )
    wait_for("the file expires", lambda: not exists(bed, due.name))
    if selector != "all":
        kept.verify()
    bed.s3.delete_bucket_lifecycle(Bucket=bucket.name)


def set_public(bed, kind, client):
    bucket = Bucket(bed, kind)
    sample = bucket.store()
    bucket.configure(client, "public=yes", bucket.causes(ENCRYPTED))

    def get(path):
        return bed.gateway.raw("GET", path, key=None)

    if kind.sse != "customer":  # Such a file needs its key in each request.
        wait_for("the file is public", lambda: get(f"/{sample.name}").status == 200)
        compare({"content": get(f"/{sample.name}").body}, sample.file)
    assert get(f"/{bucket.name}").status == 403, "the listing is public"
    bucket.configure(client, "public=no")
    wait_for("the file is private", lambda: get(f"/{sample.name}").status == 403)


def set_expire(bed, kind, client):
    """tests/s3/test_bucket_rules.py moves the clocks, and sees the files go."""
    bucket = Bucket(bed, kind)
    if kind.name == "implicit":  # It has a file.
        with must_refuse(["confirm"], lambda: bed.settings(bucket.name)):
            client(bed.admin).configure(bucket.name, "expire=7d")
    bucket.configure(client, "expire=7d", bucket.causes(ENCRYPTED))

    def is_announced():
        stored = bed.s3.put_object(Bucket=bucket.name, Key="file")
        return "shoal-expire" in stored.get("Expiration", "")

    wait_for("the gateway has the rule", is_announced)
    bucket.configure(client, "expire=never")


def set_notification(bed, kind):
    bucket = Bucket(bed, kind)
    (rule,) = NOTIFICATION["QueueConfigurations"]
    rules = {
        "QueueConfigurations": [
            rule
            | {
                "Filter": {
                    "Key": {"FilterRules": [{"Name": "suffix", "Value": "file"}]}
                }
            }
        ]
    }
    bucket.put(
        "bucket_notification_configuration",
        bucket.causes(LAYOUT, ENCRYPTED),
        NotificationConfiguration=rules,
    )
    bed.await_event(bucket.store().name)
    bucket.put("bucket_notification_configuration", [], NotificationConfiguration={})


def set_policy(bed, kind):
    bucket = Bucket(bed, kind)
    denied, allowed = bucket.store(), bucket.store()
    resource = f"arn:aws:s3:::{folder_of(denied.name)}*"
    statement = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": resource,
    }
    bucket.put(
        "bucket_policy",
        bucket.causes(ENCRYPTED),
        Policy=json.dumps({"Statement": [statement]}),
    )
    names = S3(bed.admin).list(f"{bucket.name}/")
    assert [bed.gateway.raw("HEAD", f"/{name}").status for name in names].count(
        403
    ) == 1, "no file is denied"
    allowed.verify()


def set_website(bed, kind):
    bucket = Bucket(bed, kind)
    bucket.put(
        "bucket_website",
        bucket.causes(ENCRYPTED),
        WebsiteConfiguration={"IndexDocument": {"Suffix": "file"}},
    )
    sample = store_sample(bed, kind, f"{bucket.name}/file", owner=Command)
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": "*",
    }
    bucket.put("bucket_policy", [], Policy=json.dumps({"Statement": [statement]}))
    page = bed.gateway.raw(
        "GET", "/", {"host": f"{bucket.name}.{WEBSITE_DOMAIN}"}, key=None
    )
    compare({"content": page.body}, sample.file)


def set_tags(bed, kind, owner):
    sample = store_sample(bed, kind, owner=owner)
    with may_refuse(
        kind.causes(S3, "replace"), lambda: bed.versions(sample.name)
    ), reporting():
        bed.s3.put_object_tagging(
            **S3.address(sample.name),
            Tagging={"TagSet": [{"Key": "tag", "Value": "new"}]},
        )
    sample.file["tag"] = "new"
    sample.verify()
    compare(S3(bed.admin).read(sample.name), sample.file)


def cells():
    kinds, setters = KINDS_WITH_KEYS, clients_for("configure")
    yield from itertools.product([set_versions], kinds, setters, ["0", "2"])
    yield from itertools.product(
        [set_keep, set_size, set_several, set_contradiction], kinds, setters
    )
    yield from itertools.product([set_public, set_expire], kinds, setters)
    # The stored size of a file in a file system cannot be read. SSE-C is no property of a bucket.
    measurable = [kind for kind in kinds if not kind.is_fs and kind.sse != "customer"]
    yield from itertools.product([set_coded, set_compressed], measurable, setters)
    yield from itertools.product(
        [set_versioning, set_object_lock], kinds, [*setters, S3]
    )
    yield from itertools.product([set_sse], kinds, [Command, S3])
    yield from ((set_tags, kind, owner) for kind in kinds for owner in owners(kind))
    yield from itertools.product(
        [set_sse_required],
        kinds,
        [c for c in clients_for("write") if "s3" not in c.traits],
    )
    yield from itertools.product([set_lifecycle], kinds, ["all", "prefix", "size"])
    yield from itertools.product([set_notification, set_policy, set_website], kinds)
