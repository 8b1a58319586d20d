"""The access log alone names the author and the effects of each request.

LOG_SEEDS=N runs the first N seeds, and LOG_ROUNDS=N repeats each operation on objects N times in each bucket."""

import dataclasses
import datetime
import json
import os
import pathlib
import random
import re
import signal
import urllib.parse

import pytest
import urllib3

from harness import ROLE, Key, error_of, wait_for
from policies import policy, statement

NAMES = ["plain", "a b/c+d", "x removed=y@z", "line\nbreak\t%0A", "é/日本?versionId=1", "long/" + "é" * 100]
SESSION_NAMES = ["ann@example.com", "bob session=ST0\n\x1b[2J", "Zoë"]
TAGS = {"TagSet": [{"Key": "a", "Value": "b"}]}
UNTIL = datetime.datetime(2100, 1, 1, tzinfo=datetime.timezone.utc)
PRIVATE = {"BlockPublicAcls": True}
CORS = {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}
LIFECYCLE = {"Rules": [{"Status": "Enabled", "Filter": {"Prefix": "none/"}, "Expiration": {"Days": 9}}]}
SSE = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}


@dataclasses.dataclass
class Line:
    operation: str
    bucket: str
    author: tuple  # the access key, and the name of the session or None
    effects: list  # of (kind, "BUCKET/KEY", version)
    upload: str | None = None


def read_log(path):
    """The lines of the log, in the order of their requests. A session gets the name on the line that issued it."""
    lines, sessions = [], {}
    text = path.read_text(encoding="ascii")
    assert re.fullmatch(r"[ -~\n]*", text)
    assert path.stat().st_mode & 0o007 == 0
    whole_lines = text.split("\n")[:-1]  # A running gateway may have written a part of the last one.
    for words in sorted((line.split(" ") for line in whole_lines), key=lambda words: words[8]):
        fields, effects = {}, []
        for name, value in (word.split("=") for word in words[13:]):
            if name in ("session", "session_name", "source_identity", "upload"):
                fields[name] = urllib.parse.unquote(value)
            else:
                encoded, _, version = value.partition("@")
                effects.append((name, urllib.parse.unquote(encoded), version))
        session = sessions.get(fields.get("session"))
        if "session_name" in fields:
            sessions[fields["session"]] = fields["session_name"]
        lines.append(Line(words[9], words[10], (words[11], session), effects, fields.get("upload")))
    return lines


class Users:
    """Sends each request as a random user, and notes the line that it must leave. Versions come from `shoal stat`."""

    def __init__(self, swarm, gateway, draw, keys):
        self.swarm, self.gateway, self.draw, self.expected = swarm, gateway, draw, []
        self.keys = {(key.access_key, None): key for key in keys}
        sts = gateway.client(keys[0], service="sts")
        for name in SESSION_NAMES:
            found = sts.assume_role(**ROLE | {"RoleSessionName": name})["Credentials"]
            key = Key(name, found["AccessKeyId"], found["SecretAccessKey"], found["SessionToken"])
            self.keys[keys[0].access_key, name] = key
            self.expected.append(Line("AssumeRole", "-", (keys[0].access_key, None), []))
        self.clients = {author: gateway.client(key) for author, key in self.keys.items()}

    def begin(self, operation, bucket):
        author = self.draw.choice(list(self.keys))
        self.expected.append(Line(operation, bucket, author, []))
        return author

    def call(self, operation, bucket, **parameters):
        client = self.clients[self.begin(operation, bucket)]
        self.expected[-1].upload = parameters.get("UploadId")
        return getattr(client, re.sub(r"\B(?=[A-Z])", "_", operation).lower())(Bucket=bucket, **parameters)

    def version(self, bucket, key):
        return json.loads(self.swarm.shoal("stat", f"{bucket}/{key}", "--json"))["version"]

    def expect(self, kind, bucket, key, version=None):
        self.expected[-1].effects.append((kind, f"{bucket}/{key}", version or self.version(bucket, key)))

    def put(self, bucket, key):
        self.call("PutObject", bucket, Key=key, Body=self.draw.randbytes(self.draw.choice([0, 9, 200_000])))
        self.expect("wrote", bucket, key)
        return self.expected[-1].effects[0][2]


def use_in_place(users, bucket, key):
    users.put(bucket, key)
    for operation, kind, parameters in [
        ("GetObject", "read", {}),
        ("HeadObject", "read", {}),
        ("GetObjectAttributes", "read", {"ObjectAttributes": ["ETag"]}),
        ("PutObjectTagging", "changed", {"Tagging": TAGS}),
        ("GetObjectTagging", "read", {}),
        ("DeleteObjectTagging", "changed", {}),
        ("PutObjectAcl", "changed", {"ACL": "private"}),
        ("GetObjectAcl", "read", {}),
    ]:
        response = users.call(operation, bucket, Key=key, **parameters)
        if "Body" in response:
            response["Body"].read()
        users.expect(kind, bucket, key)


def be_refused(users, bucket, key):
    users.put(bucket, key)
    for operation in "GetObject", "PutObject", "DeleteObject":
        assert error_of(users.call, operation, bucket, Key=key, IfMatch='"other"')[0] == 412
    assert error_of(users.call, "PutObject", bucket, Key=key, IfNoneMatch="*")[0] == 412


def post_form(users, bucket, key):
    key = key.replace("\n", "")
    client = users.clients[users.begin("PostObject", bucket)]
    fields = client.generate_presigned_post(bucket, key)["fields"]
    body, kind = urllib3.encode_multipart_formdata({**fields, "file": ("f", b"x")})
    assert users.gateway.raw("POST", f"/{bucket}", {"content-type": kind}, body, key=None).status == 204
    users.expect("wrote", bucket, key)


def copy(users, bucket, key):
    version = users.put(bucket, "source")
    users.call("CopyObject", bucket, Key=key, CopySource={"Bucket": bucket, "Key": "source"})
    users.expect("read", bucket, "source", version)
    users.expect("wrote", bucket, key)


def upload_in_parts(users, bucket, key):
    def create():
        upload_id = users.call("CreateMultipartUpload", bucket, Key=key)["UploadId"]
        users.expected[-1].upload = upload_id
        return {"Key": key, "UploadId": upload_id}

    version = users.put(bucket, "source")
    aborted, completed = create(), create()
    users.call("UploadPartCopy", bucket, **aborted, PartNumber=1, CopySource={"Bucket": bucket, "Key": "source"})
    users.expect("read", bucket, "source", version)
    users.call("AbortMultipartUpload", bucket, **aborted)
    etag = users.call("UploadPart", bucket, **completed, PartNumber=1, Body=b"x")["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    users.call("CompleteMultipartUpload", bucket, **completed, MultipartUpload=parts)
    users.expect("wrote", bucket, key)
    users.call("CompleteMultipartUpload", bucket, **completed, MultipartUpload=parts)  # a repetition writes nothing


def delete_one(users, bucket, key):
    version = users.put(bucket, key)
    response = users.call("DeleteObject", bucket, Key=key)
    if not response.get("DeleteMarker"):
        users.expect("removed", bucket, key, version)
        users.call("DeleteObject", bucket, Key=key)
        return
    marker = response["VersionId"]
    users.expect("marked", bucket, key, marker)
    for removed in marker, version:
        users.call("DeleteObject", bucket, Key=key, VersionId=removed)
        users.expect("removed", bucket, key, removed)


def delete_many(users, bucket, key):
    versions = {name: users.put(bucket, name) for name in (key, "second", "third")}
    users.put(bucket, "kept")
    objects = [*({"Key": name} for name in versions), {"Key": "kept", "ETag": '"other"'}]
    for entry in users.call("DeleteObjects", bucket, Delete={"Objects": objects})["Deleted"]:
        marker = entry.get("DeleteMarkerVersionId")
        users.expect("marked" if marker else "removed", bucket, entry["Key"], marker or versions[entry["Key"]])
    assert len(users.expected[-1].effects) == 3


def lock_an_old_version(users, bucket, key):
    version = users.put(bucket, key)
    users.put(bucket, key)
    for operation, kind, parameters in [
        ("PutObjectRetention", "changed", {"Retention": {"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL}}),
        ("GetObjectRetention", "read", {}),
        ("PutObjectLegalHold", "changed", {"LegalHold": {"Status": "ON"}}),
        ("GetObjectLegalHold", "read", {}),
    ]:
        users.call(operation, bucket, Key=key, VersionId=version, **parameters)
        users.expect(kind, bucket, key, version)
    assert error_of(users.call, "DeleteObject", bucket, Key=key, VersionId=version)[0] == 403


def configure_a_bucket(users, bucket):
    rules = policy(statement("s3:GetObject", f"{bucket}/*", Principal={"AWS": "main"}))
    ownership = {"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
    users.call("CreateBucket", bucket)
    for subject, parameters in {
        "BucketPolicy": {"Policy": rules},
        "PublicAccessBlock": {"PublicAccessBlockConfiguration": PRIVATE},
        "BucketOwnershipControls": {"OwnershipControls": ownership},
        "BucketCors": {"CORSConfiguration": CORS},
        "BucketWebsite": {"WebsiteConfiguration": {"IndexDocument": {"Suffix": "index.html"}}},
        "BucketLifecycleConfiguration": {"LifecycleConfiguration": LIFECYCLE},
        "BucketTagging": {"Tagging": TAGS},
        "BucketEncryption": {"ServerSideEncryptionConfiguration": SSE},
    }.items():
        users.call("Put" + subject, bucket, **parameters)
        users.call("Delete" + subject.removesuffix("Configuration"), bucket)
    for method, body in ("PUT", rules.encode()), ("DELETE", b""):
        key = users.keys[users.begin(method.title() + "BucketMinioMode", bucket)]
        assert users.gateway.raw(method, f"/{bucket}?minioMode", body=body, key=key).status == 204
    users.call("PutBucketAcl", bucket, ACL="private")
    users.call("PutBucketNotificationConfiguration", bucket, NotificationConfiguration={})
    users.call("PutBucketVersioning", bucket, VersioningConfiguration={"Status": "Enabled"})
    users.call("PutObjectLockConfiguration", bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    users.call("DeleteBucket", bucket)


def operations_with_effects():
    """Those that change anything, and those that read one object."""
    text = (pathlib.Path(__file__).resolve().parents[2] / "cli/gateways/s3/routes.h").read_text()
    changes = re.findall(r'X\((\w+), "(?:PUT|POST|DELETE)"', text)
    reads = re.findall(r'X\((\w+), "(?:GET|HEAD)", S3_ON_OBJECT', text)
    return {*changes, *reads} - {"GetCallerIdentity", "ListParts"}


@pytest.mark.parametrize("seed", range(int(os.environ.get("LOG_SEEDS", "1"))))
def test_the_log_names_the_author_of_each_change(swarm, tmp_path, seed):
    draw = random.Random(seed)
    keys = [swarm.new_key(f"{name}-{seed}") for name in ("catalog", "editor")]
    kinds = {"flat": [], "fs": ["layout=fs"], "sse": ["sse=default"], "locked": ["versioning=enabled"]}
    swarm.shoal("sse-key", "add", tmp_path / "keys", "first")
    for kind in *kinds, "new":
        if kind in kinds:
            swarm.shoal("bucket", "create", f"log-{seed}-{kind}", *kinds[kind])
        for key in keys:
            swarm.shoal("key", "allow", key.name, f"log-{seed}-{kind}", "--owner")
    gateway = swarm.start_gateway("--access-log", tmp_path / "log", "--sse-keys-file", tmp_path / "keys")
    users = Users(swarm, gateway, draw, keys)

    locked = f"log-{seed}-locked"
    users.call("PutObjectLockConfiguration", locked, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    actions = use_in_place, be_refused, post_form, copy, upload_in_parts, delete_one, delete_many
    steps = [(action, f"log-{seed}-{kind}") for action in actions for kind in kinds] + [(lock_an_old_version, locked)]
    steps *= int(os.environ.get("LOG_ROUNDS", "1"))
    draw.shuffle(steps)
    for action, bucket in steps:
        action(users, bucket, draw.choice(NAMES))
    configure_a_bucket(users, f"log-{seed}-new")
    gateway.stop()

    assert read_log(tmp_path / "log") == users.expected
    assert {line.operation for line in users.expected} == operations_with_effects()
    assert {line.author for line in users.expected if line.effects} == set(users.keys)
    text = (tmp_path / "log").read_text()
    assert not any(key.secret_key in text or (key.token and key.token[:40] in text) for key in users.keys.values())


def test_a_website_logs_the_objects_that_it_serves(swarm, s3, bucket, tmp_path):
    documents = {"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "error.html"}}
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=documents)
    for key in "index.html", "error.html":
        s3.put_object(Bucket=bucket, Key=key, ACL="public-read")
    s3.put_object(Bucket=bucket, Key="moved", ACL="public-read", WebsiteRedirectLocation="/")
    gateway = swarm.start_gateway("--access-log", tmp_path / "log", "--website-domain", "site.test")
    for target in "/", "/missing", "/moved":
        gateway.raw("GET", target, {"host": f"{bucket}.site.test"}, key=None)
    gateway.stop()
    effects = [effect[:2] for line in read_log(tmp_path / "log") for effect in line.effects]
    assert effects == [("read", f"{bucket}/{key}") for key in ("index.html", "error.html", "moved")]


def test_a_full_batch_of_long_keys_is_logged_whole(swarm, s3, bucket, tmp_path):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    gateway = swarm.start_gateway("--access-log", tmp_path / "log")
    keys = [f"{number:04}" + "é" * 510 for number in range(1000)]
    gateway.client().delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in keys], "Quiet": True})
    gateway.stop()
    (line,) = read_log(tmp_path / "log")
    assert [effect[:2] for effect in line.effects] == [("marked", f"{bucket}/{key}") for key in keys]


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
def test_a_client_that_leaves_is_logged_with_the_change_that_it_has_sent(swarm, bucket, tmp_path, method):
    """The node is paused, so no result arrives. If the gateway's caches expire first, the test tries again."""
    gateway = swarm.start_gateway("--access-log", tmp_path / "log", "--threads", "1")
    node = swarm.nodes[1].process

    def changes():
        return [line for line in read_log(tmp_path / "log") if line.operation == method.title() + "Object"]

    def abandon_a_change():
        count = len(changes())
        gateway.raw("HEAD", f"/{bucket}")
        node.send_signal(signal.SIGSTOP)
        try:
            with gateway.connect() as connection:
                connection.sendall(gateway.head(method, f"/{bucket}/k"))
                wait_for("the request", lambda: gateway.metric("shoal_s3_active_requests") > 1 or changes()[count:])
            line = wait_for("its line", lambda: changes()[count:])[0]
        finally:
            node.send_signal(signal.SIGCONT)
        return (line.author, line.effects) == ((gateway.key.access_key, None), [("unsure", f"{bucket}/k", "")])

    wait_for("a change without a result", abandon_a_change)
    gateway.stop()
