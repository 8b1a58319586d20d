"""Moves a real MinIO server with shoal-migrate. The tests continue one another. e2e/test_slow_minio.sh runs them."""

import base64
import contextlib
import datetime
import hashlib
import io
import itertools
import json
import math
import os
import pathlib
import random
import signal
import socket
import subprocess
import sys
import urllib.parse

import botocore.exceptions
import minio
import minio.credentials
import pytest
import urllib3

from harness import LIMIT_S, SHOAL, Gateway, Key, Swarm, error_of, wait_for

PACKAGE = pathlib.Path(__file__).parents[2] / "cli/python"
RENAME = ("--rename", "jobs=old-jobs")
NAMES = {name: name for name in ("app", "site", "history", "ledger", "vault", "paused")} | {"jobs": "old-jobs"}
FUTURE = datetime.datetime(2090, 1, 1, tzinfo=datetime.UTC)
# The worst moment: an older version of a deleted object is stored, and not yet recorded.
KILL = """
import os, shoal.migrate.state as state
save = state.State.save
state.State.save = lambda self, *row: os.kill(os.getpid(), 9) if row[1] == "deleted" else save(self, *row)
"""


def key_of(name):
    return name and Key(name, name, f"secret of {name}")


def statement(effect, actions, resources, **more):
    arns = [f"arn:aws:s3:::{resource}" for resource in resources.split()]
    return {"Effect": effect, "Action": [f"s3:{action}" for action in actions.split()], "Resource": arns, **more}


def policy(*statements):
    return {"Version": "2012-10-17", "Statement": statements}


def publish(s3, bucket, *statements):
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy(*(s | {"Principal": "*"} for s in statements))))


SECRET = {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}
POLICIES = {
    "home": policy(
        statement("Allow", "GetObject PutObject DeleteObject", "app/home/${aws:username}/*"),
        statement("Allow", "ListBucket", "app", Condition={"StringLike": {"s3:prefix": "home/${aws:username}/*"}}),
    ),
    "most": policy(
        statement("Allow", "*", "app/* si* history/*"),
        statement("Deny", "*", "*/home/*"),
        statement("Deny", "*", "site/*", Condition=SECRET),
    ),
}
USERS = {"shop": "readwrite", "reports": "readonly", "drop": "writeonly", "editor": "most", "former": "readwrite"}
ACCOUNTS = {
    "a+b/c": ("shop", None),
    "narrow": ("shop", policy(statement("Allow", "GetObject", "site/*.html"))),
    "wide": ("ann", policy(statement("Allow", "Get* List*", "*"))),
    "of-root": ("root", policy(statement("Allow", "*", "jobs jobs/*"))),
    "orphan": ("former", None),
}
CALLERS = [None, "root", "ann", "bob", *USERS, *ACCOUNTS]


class Minio(Gateway):
    def __init__(self, folder, certificate, **settings):
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.key, self.certificate, self.host = key_of("root"), str(certificate), f"127.0.0.1:{self.port}"
        self.url = f"https://{self.host}"
        self.root = {"MINIO_ROOT_USER": "root", "MINIO_ROOT_PASSWORD": self.key.secret_key}
        (folder / "public.crt").symlink_to(certificate)
        (folder / "private.key").symlink_to(certificate.with_suffix(".key"))
        env = os.environ | self.root | dict.fromkeys(("MINIO_UPDATE", "MINIO_CALLHOME_ENABLE", "MINIO_BROWSER"), "off")
        env |= {"HOME": folder, "MINIO_KMS_SECRET_KEY": "kms:" + base64.b64encode(bytes(32)).decode()}
        env |= {"MINIO_NOTIFY_WEBHOOK_ENABLE_hook": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook": self.url}
        command = ["minio", "server", "--quiet", "--address", self.host, "--certs-dir", folder, folder / "minio"]
        self.process = subprocess.Popen(command, env=env | settings)

    def ready(self):
        assert self.process.poll() is None
        try:
            return self.raw("GET", "/minio/admin/v3/list-canned-policies").status == self.raw("GET", "/").status == 200
        except OSError:
            return False

    def admin(self, name="root"):
        credentials = minio.credentials.StaticProvider(name, key_of(name).secret_key)
        pool = urllib3.PoolManager(ca_certs=self.certificate)
        return minio.MinioAdmin(endpoint=self.host, credentials=credentials, http_client=pool)


def add_accounts(old):
    admin = old.admin()
    for name, document in POLICIES.items():
        admin.policy_add(name, policy=document)
    for name in (*USERS, "ann", "bob"):
        admin.user_add(name, key_of(name).secret_key)
    for name, attached in USERS.items():
        admin.policy_set(attached, user=name)
    for group, attached, members in (("staff", "home", ["ann", "bob"]), ("retired", "readwrite", ["bob"])):
        admin.group_add(group, members)
        admin.policy_set(attached, group=group)
    admin.group_disable("retired")
    for name, (user, limit) in ACCOUNTS.items():
        old.admin(user).add_service_account(access_key=name, secret_key=key_of(name).secret_key, policy=limit)
    admin.user_disable("former")


def fill(old):
    s3 = old.client()

    def put(name, **options):
        bucket, key = name.split("/", 1)
        s3.put_object(Bucket=bucket, Key=key, **{"Body": random.randbytes(20), **options})

    for bucket in NAMES:
        s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=bucket == "ledger")
    put("history/page")
    for bucket in ("history", "paused"):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for name in "app//a/b app/home/ann/x app/home/bob/x site/index.html site/private/x jobs/cv paused/k".split():
        put(name, ACL="public-read")
    put("app/folder/", Body=b"")
    headers = {"ContentDisposition": 'inline; filename="é"', "ContentEncoding": "gzip", "Expires": FUTURE}
    put("app/a b+é%41", Metadata={"a_b": "c"}, ContentType="text/html", Tagging="a%20b=c%2Bd", **headers)
    assert old.raw("PUT", "/app/utf8", {"x-amz-meta-name": "é"}).status == 200
    put("site/tagged", Tagging="class=secret")
    for key in ("page", "deleted"):
        put(f"history/{key}", Tagging="age=old")
        s3.delete_object(Bucket="history", Key=key)
    put("history/page")
    s3.put_bucket_versioning(Bucket="paused", VersioningConfiguration={"Status": "Suspended"})
    put("paused/k")
    put("ledger/held", ObjectLockLegalHoldStatus="ON")
    put("ledger/kept", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=FUTURE)
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}
    s3.put_object_lock_configuration(Bucket="ledger", ObjectLockConfiguration=lock)
    put("ledger/default")
    encryption = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(Bucket="vault", ServerSideEncryptionConfiguration=encryption)
    put("vault/small")
    for bucket in ("app", "vault"):
        s3.upload_fileobj(io.BytesIO(random.randbytes(9 << 20)), bucket, "parts")

    denials = statement("Deny", "GetObject", "site/*", Condition=SECRET), statement("Deny", "*", "site/private/*")
    publish(s3, "site", statement("Allow", "GetObject", "site/*"), *denials)
    for bucket in ("jobs", "history"):
        publish(s3, bucket, statement("Allow", "GetObject", f"{bucket}/*"), statement("Allow", "ListBucket", bucket))
    rules = b"""<LifecycleConfiguration>
        <Rule><ID>count</ID><Status>Enabled</Status><Filter/><NoncurrentVersionExpiration>
            <NewerNoncurrentVersions>9</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule>
        <Rule><ID>own</ID><Status>Enabled</Status><Filter/><DelMarkerExpiration><Days>9</Days></DelMarkerExpiration>
        </Rule></LifecycleConfiguration>"""
    md5 = base64.b64encode(hashlib.md5(rules).digest()).decode()
    assert old.raw("PUT", "/history?lifecycle", {"content-md5": md5}, rules).status == 200
    s3.put_bucket_tagging(Bucket="app", Tagging={"TagSet": [{"Key": "team", "Value": "web"}]})
    queue = {"QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*", "s3:ObjectAccessed:*"]}
    queue["Filter"] = {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}}
    s3.put_bucket_notification_configuration(Bucket="app", NotificationConfiguration={"QueueConfigurations": [queue]})
    old.admin().bucket_quota_set("app", 10**9)


class Move:
    def __init__(self, folder, swarm, old):
        self.folder, self.swarm, self.old = folder, swarm, old
        subprocess.run([SHOAL, "sse-key", "add", folder / "sse.keys", "one"], check=True)
        self.new = swarm.start_gateway("--sse-keys-file", folder / "sse.keys", "--webhook", f"hook={old.url}")
        self.new.key = old.key

    def run(self, *options, status=0, patch="", target=None, drive=True, **variables):
        if drive:  # Otherwise the status after a removal depends on when MinIO has counted its objects.
            options = (*options, "--drive", self.folder / "minio")
        script = f"{patch}\nimport shoal.migrate\nraise SystemExit(shoal.migrate.main())"
        command = [sys.executable, "-c", script, self.old.url, target or self.new.url, "--shoal", SHOAL, *options]
        env = {"PYTHONPATH": PACKAGE, "SHOAL_DATA": self.swarm.data(1), "AWS_CA_BUNDLE": self.old.certificate}
        env = os.environ | self.old.root | env | variables
        result = subprocess.run(command, cwd=self.folder, env=env, capture_output=True, text=True, timeout=5 * LIMIT_S)
        print(output := result.stdout + result.stderr)
        assert result.returncode == status and "Traceback" not in output
        return output

    def run_as_planned(self, *options, status=0):
        """Returns the output of a dry run, which must predict the failures of the real one."""
        plan, real = self.run("-n", *options, status=status), self.run(*options, status=status)
        assert failures(plan.replace("the bucket would be closed", "closing the bucket")) == failures(real)
        return plan

    def assert_equal(self):
        old, new = self.old.client(), self.new.client()
        for name, new_name in NAMES.items():
            assert contents(old, name) == contents(new, new_name)

    def public_status(self, target):
        return self.new.raw("GET", target, key=None).status


def failures(output):
    return sorted(line for line in output.splitlines() if line.startswith("failed:"))


def contents(s3, bucket):
    listing = s3.list_object_versions(Bucket=bucket)
    found = [(marker["Key"], marker["IsLatest"]) for marker in listing.get("DeleteMarkers", ())]
    for version in sorted(listing["Versions"], key=lambda version: version["Key"]):
        address = {"Bucket": bucket, "Key": version["Key"], "VersionId": version["VersionId"]}
        got = s3.get_object(**address)
        kept = {
            k: v for k, v in got.items() if k.startswith(("Content", "Metadata", "Expires", "ObjectLock", "Server"))
        }
        if until := kept.get("ObjectLockRetainUntilDate"):
            kept["ObjectLockRetainUntilDate"] = math.ceil(until.timestamp())
        if bucket != "vault":
            kept["ETag"] = got["ETag"]
        tags = s3.get_object_tagging(**address)["TagSet"]
        found.append((version["Key"], version["IsLatest"], hash(got["Body"].read()), kept, tags))
    return found


@contextlib.contextmanager
def servers(folder, **settings):
    with Swarm(folder / "node") as swarm:
        old = Minio(folder, swarm.certificate, **settings)
        try:
            wait_for("MinIO is ready", old.ready)
            yield Move(folder, swarm, old)
        finally:
            old.kill()


@pytest.fixture(scope="module")
def move(tmp_path_factory):
    with servers(tmp_path_factory.mktemp("move")) as started:
        add_accounts(started.old)
        fill(started.old)
        yield started


@pytest.fixture
def small(tmp_path):
    """Separate servers, with one public object."""
    with servers(tmp_path, MINIO_SCANNER_SPEED="fastest") as started:
        started.old.raw("PUT", "/pub")
        started.old.raw("PUT", "/pub/a")
        publish(started.old.client(), "pub", statement("Allow", "GetObject", "pub/*"))
        yield started


def test_the_copy_of_a_deleted_bucket_is_closed(small):
    options = ("--rename", "pub=web", "--delete")
    small.run(*options)
    for target in ("/pub/a", "/pub"):
        assert small.old.raw("DELETE", target).status == 204
    assert "would be closed" in small.run("-n", *options, status=1)
    assert small.public_status("/web/a") == 200
    assert "MinIO no longer has it" in small.run(*options, status=1)
    assert (small.public_status("/web/a"), small.new.raw("GET", "/web/a").status) == (403, 200)
    assert "warning: web is skipped, so it keeps its earlier rights" in small.run("--skip", "pub")


def test_a_bucket_that_is_created_again_does_not_inherit_versioning_or_locks(small):
    s3 = small.old.client()
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    retention = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Years": 1}}}
    s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=retention)
    s3.create_bucket(Bucket="versioned")
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    small.run()
    for bucket in ("locked", "versioned"):
        s3.delete_bucket(Bucket=bucket)
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="new", Body=b"new")
    output = small.run_as_planned(status=1)
    assert "locked: only Shoal's bucket has object lock" in output
    assert "versioned: only Shoal's bucket has versioning" in output

    for bucket in ("locked", "versioned"):
        small.swarm.shoal("bucket", "rm", bucket)
    small.run()
    for bucket in ("locked", "versioned"):
        assert contents(s3, bucket) == contents(small.new.client(), bucket)


def test_an_incomplete_upload_is_named_once(small):
    small.old.raw("PUT", "/other")
    small.old.client().create_multipart_upload(Bucket="pub", Key="unfinished")
    assert small.run("-n").count("incomplete multipart uploads") == 1


def test_hidden_objects_are_reported_or_copied(small):
    def counted():
        usage = json.loads(small.old.raw("GET", "/minio/admin/v3/datausageinfo").body)
        return usage["objectsCount"] > 1

    keys = ("a/hidden", "a/hidden/deep", "a/x", "a/d/%C3%A9", "a/d/")
    for key in keys:
        assert small.old.raw("PUT", f"/pub/{key}", body=key.rpartition("/")[2].encode()).status == 200
    wait_for("MinIO has counted a hidden object", counted)
    output = small.run(drive=False, status=1)
    assert "but lists 1; add --drive" in output and "only with --drive" in output.splitlines()[-2]
    assert "a data folder" in small.run("--drive", small.folder, status=1)
    assert "pub: 6 versions" in small.run("--drive", small.folder / "minio")  # The second drive has the same names.
    for key in keys:
        assert small.new.raw("GET", f"/pub/{key}").body == key.rpartition("/")[2].encode()
    assert "a/x: MinIO hides version" in small.run("--delete", drive=False, status=1)

    small.old.client().put_bucket_versioning(Bucket="pub", VersioningConfiguration={"Status": "Enabled"})
    small.old.raw("PUT", "/pub/a/x", body=b"second")
    small.old.raw("DELETE", "/pub/a/hidden")
    output = small.run("--delete", status=1)
    assert "a/x: MinIO hides its history" in output and "a/hidden: MinIO hides it," in output
    assert small.new.raw("GET", "/pub/a/x").body == b"second" and small.public_status("/pub/a/hidden") == 403
    for key in ("x", "hidden"):
        assert small.new.raw("GET", f"/pub/a/{key}?versionId=null").body == key.encode()


def change_before(function, condition, action):
    """A patch that lets an application change MinIO just before a step of the copy."""
    return f"""
import functools, shoal.migrate.objects as objects, shoal.migrate.servers as servers
step, changed = objects.{function}, set()
writer = functools.cache(lambda server: servers.Server(server.url, server.root, read_only=False).s3)
def changing(first, *rest):
    server, address = (first.server, first.address) if hasattr(first, "address") else (
        first, dict(zip(("Bucket", "Key", "VersionId"), rest)))
    key = address["Key"]
    if {condition} and key not in changed:
        changed.add(key)
        writer(server).{action}
    return step(first, *rest)
objects.{function} = changing
"""


@pytest.mark.parametrize("step", ["describe", "copy", "has_same_content"])
def test_objects_may_vanish_during_the_copy(small, step):
    for key in [f"cache/{n}" for n in range(350 if step == "describe" else 3)] + [f"lasting/{n}" for n in range(20)]:
        small.old.raw("PUT", f"/pub/{key}", body=key.encode())
    small.run(patch=change_before(step, "key.startswith('cache/')", "delete_object(**address)"))
    assert len(copied := contents(small.new.client(), "pub")) == 21 and copied == contents(small.old.client(), "pub")
    assert small.public_status("/pub/lasting/19") == 200


def test_a_replaced_object_leaves_no_upload(small):
    small.old.client().upload_fileobj(io.BytesIO(bytes(9 << 20)), "pub", "parts")
    small.run(patch=change_before("copy", "key == 'parts'", "put_object(Bucket='pub', Key=key, Body=b'new')"))
    assert small.new.raw("GET", "/pub/parts").body == b"new"
    assert "Uploads" not in small.new.client().list_multipart_uploads(Bucket="pub")


def test_a_bad_object_costs_only_itself(small):
    odd = {"framed": {"content-encoding": "gzip, aws-chunked"}, "not-xml": {"x-amz-meta-a+b": "c"}}
    for key, headers in (odd | {"bad": {"x-amz-server-side-encryption": "AES256"}}).items():
        assert small.old.raw("PUT", f"/pub/{key}", headers, b"text").status == 200
    small.new = small.swarm.start_gateway()  # It has no key file.
    small.new.key = small.old.key
    [failure] = failures(small.run(status=1))
    assert failure.startswith("failed: pub/bad: ")
    assert [small.public_status(f"/pub/{key}") for key in ("a", *odd, "bad")] == [200, 200, 200, 404]
    assert small.new.raw("GET", "/pub/framed").headers["content-encoding"] == "gzip"


@pytest.mark.parametrize("name", ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "AWS_DEFAULT_REGION"])
def test_a_carriage_return_in_a_variable_is_refused(move, name):
    output = move.run(status=2, **{name: "private\r"})
    assert f"{name} contains" in output and "private" not in output


def test_a_dry_run_and_a_refused_run_change_nothing(move):
    move.swarm.shoal("put", "-", "mine/file")
    before = move.swarm.shoal("key", "ls")
    output = move.run(*RENAME, "--dry-run")
    for name in ("key former", "key orphan", "DelMarkerExpiration", "ObjectAccessed", "history: 6 versions"):
        assert name in output
    assert not list(move.folder.glob("*.db*"))
    assert "--rename jobs=" in move.run(status=1)
    assert "mine is taken" in move.run("--rename", "jobs=mine", status=1)
    assert "not a healthy gateway" in move.run(*RENAME, status=1, target=move.old.url)
    assert move.swarm.shoal("key", "ls") == before and move.public_status("/app") == 404


def test_an_interrupted_move_resumes(move):
    def source_files():
        return {path: path.stat().st_mtime_ns for name in NAMES for path in (move.folder / "minio" / name).rglob("*")}

    before = source_files()
    move.run(*RENAME, patch=KILL, status=-signal.SIGKILL)
    assert move.new.raw("GET", "/history/deleted").status == 200
    assert move.public_status("/history/deleted") == 403
    move.run(*RENAME)
    move.assert_equal()
    assert source_files() == before


def test_unchanged_objects_are_only_listed(move):
    patch = "import shoal.migrate.objects as o, shoal.migrate.listing as l\no.describe = None\nl.PAGE_SIZE = 2"
    assert "history: 6 versions" in move.run(*RENAME, patch=patch)


def test_a_later_run_needs_the_same_names_and_state(move):
    for options in ((), ("--rename", "jobs=other")):
        assert "use --rename jobs=old-jobs" in move.run(*options, status=1)
    assert move.public_status("/other") == 404
    assert "the state file new.db" in move.run(*RENAME, "--state", "new.db", status=1)


def test_the_settings_have_arrived(move):
    old, new = move.old.client(), move.new.client()
    for call, bucket, member in (
        ("get_bucket_versioning", "paused", "Status"),
        ("get_bucket_tagging", "app", "TagSet"),
        ("get_bucket_encryption", "vault", "ServerSideEncryptionConfiguration"),
        ("get_object_lock_configuration", "ledger", "ObjectLockConfiguration"),
    ):
        assert getattr(old, call)(Bucket=bucket)[member] == getattr(new, call)(Bucket=bucket)[member]
    [rule] = new.get_bucket_lifecycle_configuration(Bucket="history")["Rules"]
    assert rule["NoncurrentVersionExpiration"] == {"NewerNoncurrentVersions": 9}
    [queue] = new.get_bucket_notification_configuration(Bucket="app")["QueueConfigurations"]
    assert queue["Events"] == ["s3:ObjectCreated:*"]
    assert json.loads(move.swarm.shoal("bucket", "stat", "--json", "app"))["size_max"] == 10**9


def test_every_caller_gets_the_same_responses(move):
    s3, requests = move.old.client(), []
    for bucket in NAMES:
        keys = [entry["Key"] for entry in s3.list_objects(Bucket=bucket)["Contents"]]
        requests += [("GET", bucket, "/" + urllib.parse.quote(key), {"range": "bytes=0-0"}) for key in keys]
        queries = ("", "?versions", "?prefix=home%2Fann%2F", "?location", "?policy", "/missing")
        requests += [("GET", bucket, query, {}) for query in queries]
    requests += [("GET", "app", "//a/b", {}), ("GET", "site", "/tagged?tagging", {})]
    for bucket, key in itertools.product(("app", "site"), ("//new", "/home/ann/new", "/private/new")):
        requests.append(("PUT", bucket, key, {"x-amz-acl": "public-read", "x-amz-tagging": "a=1"}))
        requests += [("GET", bucket, key, {}), ("DELETE", bucket, key, {})]
    differences = []
    for (method, bucket, rest, headers), caller in itertools.product(requests, CALLERS):
        before = move.old.raw(method, f"/{bucket}{rest}", headers, key=key_of(caller)).status
        after = move.new.raw(method, f"/{NAMES[bucket]}{rest}", headers, key=key_of(caller)).status
        if before != after:
            differences.append(f"{caller} {method} {bucket}{rest}: {before}, now {after}")
    assert not differences, "\n".join(differences)
    assert {move.new.raw("GET", "/mine/file", key=key_of(caller)).status for caller in CALLERS} == {403}


def test_a_browser_may_upload(move):
    asked = {"origin": "https://shop.example", "access-control-request-method": "PUT"}
    asked["access-control-request-headers"] = "content-type"
    old, new = (server.raw("OPTIONS", "/app/k", asked, key=None).headers for server in (move.old, move.new))
    for name in ("origin", "credentials", "headers"):
        assert old[f"access-control-allow-{name}"] == new[f"access-control-allow-{name}"]


def test_a_later_run_copies_the_changes(move):
    s3 = move.old.client()
    for bucket, key in (("app", "a/b"), ("history", "page"), ("paused", "k"), ("ledger", "later")):
        s3.put_object(Bucket=bucket, Key=key, Body=b"changed")
    s3.put_object_tagging(Bucket="site", Key="index.html", Tagging={"TagSet": [{"Key": "class", "Value": "secret"}]})
    s3.delete_object(Bucket="site", Key="private/x")
    s3.delete_bucket_policy(Bucket="jobs")
    s3.put_object_legal_hold(Bucket="ledger", Key="default", LegalHold={"Status": "ON"})
    s3.put_object_retention(Bucket="ledger", Key="held", Retention={"Mode": "GOVERNANCE", "RetainUntilDate": FUTURE})
    move.old.admin().user_remove("bob")
    plan = move.run_as_planned(*RENAME, status=1)
    assert "add --delete" in plan and "key bob: would be removed" in plan
    assert "site/private/x: the copy of version null would be removed" in move.run(*RENAME, "-n", "--delete")
    assert move.new.raw("GET", "/site/private/x").status == 200
    move.run(*RENAME, "--delete")
    move.assert_equal()
    assert move.public_status("/site/index.html") == move.public_status("/old-jobs/cv") == 403
    assert error_of(move.new.client(key_of("bob")).list_buckets) == (403, "InvalidAccessKeyId")


def only(bucket):
    return [f"--skip={name}" for name in NAMES if name != bucket]


def test_changes_in_shoal_are_kept(move):
    for key in ("small", "own"):
        move.new.raw("PUT", f"/vault/{key}", body=b"newer")
    move.new.raw("DELETE", "/vault/parts")
    assert ": 3 failed" in move.run_as_planned(*only("vault"), "--delete", status=1)
    assert move.new.raw("HEAD", "/vault/parts").status == 404
    for key in ("small", "own"):
        assert move.new.raw("GET", f"/vault/{key}").body == b"newer"
        move.new.raw("DELETE", f"/vault/{key}")
    move.run(*only("vault"), "--restore")
    move.assert_equal()


def test_an_empty_source_deletes_nothing(move):
    move.old.raw("DELETE", "/jobs/cv")
    assert "as empty" in move.run_as_planned(*only("jobs"), *RENAME, "--delete", status=1)
    assert move.new.raw("GET", "/old-jobs/cv").status == 200


def test_a_conflict_does_not_publish_a_deleted_object(move):
    s3 = move.new.client()
    version = s3.put_object(Bucket="history", Key="page")["VersionId"]
    move.old.raw("DELETE", "/history/page")
    assert "changed in Shoal" in move.run(*only("history"), status=1)
    assert move.public_status("/history/page") == 403
    s3.delete_object(Bucket="history", Key="page", VersionId=version)


def test_the_comparison_withdraws_a_gained_right(move):
    patch = "import shoal.migrate.policies as p\np._with_conditions = lambda rule, s, _: 'Condition' not in s and rule"
    assert "an anonymous caller may read index.html only in Shoal" in move.run(*only("site"), patch=patch, status=1)
    assert move.public_status("/site/tagged") == 403


def test_the_comparison_finds_a_corrupt_copy(move):
    move.old.raw("PUT", "/site/text", body=b"right")
    patch = "import shutil\nshutil.copyfileobj = lambda source, target, _: target.write(b'wrong')"
    assert "in Shoal differs" in move.run(*only("site"), patch=patch, status=1)
    assert move.public_status("/site/text") == 403


def test_other_kinds_of_encryption_are_named(move):
    s3 = move.old.client()
    s3.put_object(Bucket="history", Key="kms", Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId="kms")
    s3.put_object(Bucket="history", Key="customer", Body=b"replaced")
    s3.put_object(Bucket="history", Key="customer", Body=b"x", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    output = move.run(*only("history"), status=1)
    assert "has SSE-C" in output and "SSE-KMS" in output and "incomplete: 1 failed" in output
    assert (move.public_status("/history/kms"), move.public_status("/history/customer")) == (200, 404)


def random_policy(dice):
    actions = "* Get* *Object GetObject GetObjectVersion PutObject DeleteObject ListBucket *Tagging".split()
    resources = "dice dice/* dice/a/* dice/*.txt dice/a/1.txt dice/?/2 dice/${aws:username}/* * di* */a/*".split()
    conditions = [
        SECRET,
        {"StringNotEquals": {"s3:ExistingObjectTag/class": "secret"}},
        {"StringLike": {"s3:prefix": "a/*"}},
        {"StringNotLike": {"s3:prefix": "a/*"}},
        {"StringEquals": {"s3:prefix": ""}},
        {"Null": {"s3:RequestObjectTag/class": "true"}},
        {"NotIpAddress": {"aws:SourceIp": "192.0.2.0/24"}},
        {"StringEquals": {"aws:username": "ann"}},
    ]
    statements = []
    for effect in ("Allow", "Allow", "Deny")[: dice.randint(1, 3)]:
        made = statement(effect, " ".join(dice.sample(actions, 2)), " ".join(dice.sample(resources, 2)))
        if dice.random() < 0.4:
            made |= {"Action": ["s3:*"], "Condition": dice.choice(conditions)}
        if dice.random() < 0.15:
            made["NotResource"] = made.pop("Resource")
        statements.append(made)
    return policy(*statements)


def test_random_policies_keep_their_meaning(move, monkeypatch):
    """The command cannot compare writes, so this does. A caller may lose a right only with a note."""
    monkeypatch.syspath_prepend(PACKAGE)
    from shoal.migrate import policies

    move.new.key, admin, differences = move.swarm.main, move.old.admin(), []
    keys = {name: move.swarm.new_key(f"dice-{name}") for name in ("ann", "wide")} | {None: None}
    requests = [("GET", query, {}) for query in ("", "?prefix=", "?prefix=a%2F", "?versions", "?location")]
    retagging = b"<Tagging><TagSet><Tag><Key>class</Key><Value>secret</Value></Tag></TagSet></Tagging>"
    tags = {"/a/1.txt": {}, "/a/2": {"x-amz-tagging": "class=secret"}, "/ann/3.txt": {}}
    for key, tagging in tags.items():
        requests += [("GET", key, {}), ("GET", key + "?tagging", {}), ("DELETE", key + "?tagging", {})]
        requests += [("PUT", key, tagging), ("PUT", key + "?tagging", {}, retagging), ("DELETE", key, {})]

    def statuses(server, caller):
        for key, tagging in {"": {}, **tags}.items():
            server.raw("PUT", "/dice" + key, tagging)
        return [server.raw(method, "/dice" + rest, *more, key=caller).status for method, rest, *more in requests]

    assert statuses(move.old, None) == statuses(move.new, None)
    for seed in range(int(os.environ.get("POLICY_SEEDS", 30))):
        dice, name, notes = random.Random(seed), ("ann", "wide", None)[seed % 3], []
        own, limit = random_policy(dice), random_policy(dice) if name == "wide" else {}
        try:
            if limit:
                admin.update_service_account(access_key="wide", policy=limit)
            if name:
                admin.policy_add("home", policy=own)
            else:
                publish(move.old.client(), "dice", *own["Statement"])
        except (minio.error.MinioAdminException, botocore.exceptions.ClientError):
            continue  # MinIO refuses some combinations.
        statements, limits = list(own["Statement"]), limit.get("Statement")
        caller = policies.Caller(f"dice-{name}" if name else "*", name and (name, ""), "ann", statements, limits)
        translated = policies.merge({caller: policies.rules_of(caller, "dice", notes.append)}, "dice")
        document = json.dumps(policy(statement("Allow", "*", "dice", Principal={"AWS": "main"}), *translated))
        stored = move.new.raw("PUT", "/dice?minioMode" if name else "/dice?policy", body=document.encode())
        assert stored.status == 204, stored.body
        outcomes = zip(requests, statuses(move.old, key_of(name)), statuses(move.new, keys[name]), strict=True)
        if wrong := [(r[:2], old, new) for r, old, new in outcomes if old != new and not (notes and new == 403)]:
            differences += [f"seed {seed}, {name}: {wrong}", *map(str, statements), *map(str, limits or ())]
    assert not differences, "\n".join(differences)
