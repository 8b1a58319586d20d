"""Copies of buckets and spaces in a second swarm or from a backup, and the manual's failover drill."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from harness import LIMIT_S, SHOAL, Process, Swarm, nodes, wait_for

SOURCE = pathlib.Path(__file__).resolve().parents[2]
SUBRESOURCES = "policy", "acl", "versioning", "object-lock", "cors", "lifecycle", "tagging", "publicAccessBlock"
EXPIRY = {"Rules": [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]}
LOCK = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}}


class Sites:
    """A first swarm with two keys, and an empty second one behind the login "standby"."""

    def __init__(self, stack, folder):
        self.stack, self.folder = stack, folder
        self.first = stack.enter_context(Swarm(folder / "a"))
        self.second = stack.enter_context(Swarm(folder / "b", has_key=False))
        self.second.main = self.first.main
        self.intern = self.first.new_key("intern")
        self.first.shoal("key", "allow", "intern", "*", "--read")
        self.near = self.first.start_gateway("--sse-keys-file", "sse.keys")
        self.far = self.second.start_gateway("--sse-keys-file", "sse.keys")
        self.s3 = self.near.client()
        self.log_in("standby", "admin")

    def log_in(self, name, access):
        ticket = self.second.shoal("invite", "--client", "--name", name, "--allow", access)
        subprocess.run([SHOAL, "login", "--as", name], input=ticket.encode(), check=True, timeout=LIMIT_S)

    def seed(self):
        self.first.shoal("backup", "seed")
        self.second.shoal("restore", "seed")

    def start(self, name, *args):
        daemon = nodes.Daemon(self.folder / name, SHOAL, "-d", self.first.data(1), *args)
        self.stack.callback(daemon.kill)
        return daemon

    def warnings(self, *args):
        result = self.first.run(*args)
        assert result.returncode == 0, result.stderr
        return result.stderr.decode()

    def fill(self, bucket, locked=False):
        self.s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=locked)
        if locked:
            self.s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=LOCK)
        deny(self.near, bucket, "secret")
        cors = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["*"]}]}
        self.s3.put_bucket_cors(Bucket=bucket, CORSConfiguration=cors)
        self.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration=EXPIRY)
        self.s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "team", "Value": "red"}]})
        self.s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"IgnorePublicAcls": True})
        for key in "open", "secret":
            self.s3.put_object(Bucket=bucket, Key=key, Body=key, ContentType="text/plain", Tagging="a=b", ACL="public-read")

    def delete(self, bucket):
        for item in self.s3.list_objects_v2(Bucket=bucket)["Contents"]:
            self.s3.delete_object(Bucket=bucket, Key=item["Key"])
        self.s3.delete_bucket(Bucket=bucket)

    def answers(self, gateway, bucket):
        """The responses to the application, to the denied key and to an anonymous client."""
        targets = [f"?{name}" for name in SUBRESOURCES] + ["/open", "/open?tagging", "/secret", "/missing"]
        found = {}
        for key in self.first.main, self.intern, None:
            for target in targets:
                response = gateway.raw("GET", f"/{bucket}{target}", key=key)
                headers = [response.headers[name] for name in ("etag", "content-type", "x-amz-object-lock-mode")]
                found[key and key.name, target] = (response.body, headers) if response.status == 200 else response.error
        return found

    def is_denied(self, gateway, name):
        return gateway.raw("GET", f"/{name}", key=self.intern).error == (403, "AccessDenied")


def deny(gateway, bucket, *keys):
    resources = [f"arn:aws:s3:::{bucket}/{key}" for key in keys]
    statement = {"Effect": "Deny", "Principal": {"AWS": "intern"}, "Action": "s3:GetObject", "Resource": resources}
    gateway.client().put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def contents(gateway, bucket):
    listed = gateway.client().list_objects_v2(Bucket=bucket).get("Contents", [])
    return {item["Key"]: gateway.raw("GET", f"/{bucket}/{item['Key']}").body for item in listed}


def description(swarm, bucket):
    found = json.loads(swarm.shoal("bucket", "stat", "--json", bucket))
    return {name: value for name, value in found.items() if name not in ("name", "created", "changed")}


@pytest.fixture
def sites(tmp_path_factory, monkeypatch):
    folder = tmp_path_factory.mktemp("s")
    monkeypatch.chdir(folder)
    for variable in "HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME":
        monkeypatch.setenv(variable, str(folder))
    subprocess.run([SHOAL, "sse-key", "add", "sse.keys", "first"], check=True, timeout=LIMIT_S)
    with contextlib.ExitStack() as stack:
        yield Sites(stack, folder)


# --- restored buckets ---

ONLY_MERGE_NOTE = "shoal: note: a restore by name adds no old versions.*\n"


def test_a_deleted_bucket_returns_with_its_rules(sites):
    sites.fill("docs")
    before = sites.answers(sites.near, "docs")
    sites.first.shoal("backup", "backup")
    sites.delete("docs")
    assert "would add the S3 policy" in sites.warnings("restore", "-n", "backup", "docs")
    assert "lacks" not in sites.warnings("restore", "backup", "docs")
    assert sites.is_denied(sites.near, "docs/secret")
    assert sites.answers(sites.near, "docs") == before


def test_a_restore_warns_of_a_bucket_that_was_created_again(sites):
    sites.fill("docs")
    sites.first.shoal("backup", "backup")
    sites.delete("docs")
    sites.s3.create_bucket(Bucket="docs")
    assert re.search("S3 policy.*--bucket-settings", sites.warnings("restore", "-n", "backup", "docs"))
    assert "will add the S3 policy" in sites.warnings("restore", "--bucket-settings", "backup", "docs")
    assert re.fullmatch(ONLY_MERGE_NOTE, sites.warnings("restore", "--bucket-settings", "backup", "docs"))
    wait_for("the key is denied", lambda: sites.is_denied(sites.near, "docs/secret"))
    assert sites.near.raw("GET", "/docs?lifecycle").status == 404


def test_a_merge_adds_restrictions_and_no_access(sites):
    sites.fill("docs")
    sites.s3.delete_public_access_block(Bucket="docs")
    denial = {"Effect": "Deny", "Principal": {"AWS": "intern"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/hr/*"}
    grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}
    sites.s3.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Statement": [grant, denial]}))
    for key in "hr/pay", "private/note", "plain":
        sites.s3.put_object(Bucket="docs", Key=key, Body=key)
    sites.first.shoal("key", "deny", "intern", "docs/private/")
    revoked = sites.first.new_key("revoked")
    sites.first.shoal("key", "allow", "revoked", "docs", "--read")
    sites.first.shoal("key", "deny", "revoked", "docs/private/")
    sites.first.shoal("backup", "backup")

    intern = sites.second.new_key("intern")
    sites.second.new_key("stranger")
    sites.second.shoal("key", "allow", "intern", "docs", "--read")
    sites.second.shoal("put", "-", "docs/hr/pay", stdin=b"newer")
    report = sites.second.shoal("restore", "--merge", "backup")
    for line in "key revoked: .*--add-keys revoked", "key stranger: only the swarm", "key intern: its secret", '"Allow"', "owner main":
        assert re.search(line, report), report

    def status(key, name):
        return sites.far.raw("GET", f"/docs/{name}", key=key).status

    conflict = re.search(r"docs/(hr/pay.conflict-\w+)", report)[1]
    assert sites.second.shoal("cat", f"docs/{conflict}") == "hr/pay"
    wait_for("the denials", lambda: [status(intern, name) for name in ("plain", "private/note", "hr/pay")] == [200, 403, 403])
    assert [status(intern, conflict), status(None, "plain"), status(revoked, "plain")] == [403, 403, 403]

    assert sites.second.run("restore", "--merge", "--add-keys", "nobody", "backup").returncode == 3
    sites.second.shoal("key", "rm", "intern")
    sites.second.shoal("restore", "--merge", "--add-keys", "revoked,intern", "backup")
    wait_for("the named keys", lambda: status(revoked, "plain") == status(sites.intern, "plain") == 200)
    assert status(revoked, "private/note") == 403
    sites.second.run("restore", "--bucket-settings", "backup", "docs")
    wait_for("the saved policy", lambda: status(None, "plain") == 200)


def test_a_reclaim_widens_no_access(sites: Sites) -> None:
    def publish(s3, bucket):
        grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [grant]}))

    for bucket in "was-public", "is-public":
        sites.s3.create_bucket(Bucket=bucket)
        sites.s3.put_object(Bucket=bucket, Key="file", Body=b"text")
    publish(sites.s3, "was-public")
    sites.first.shoal("backup", "backup")
    sites.second.shoal("bucket", "create", "is-public")
    sites.second.main = sites.second.new_key("local")
    sites.second.shoal("key", "allow", "local", "is-public", "--owner")
    wait_for("the key", lambda: sites.far.raw("GET", "/is-public?policy", key=sites.second.main).status == 404)
    publish(sites.far.client(sites.second.main), "is-public")

    result = sites.second.run("reclaim", "--yes", "backup")
    assert result.returncode == 7 and b"--accept-grants" in result.stdout and b"--add-keys intern" in result.stdout, result
    assert sites.second.shoal("cat", "was-public/file") == "text"
    assert sites.second.run("stat", "is-public/file").returncode == 3
    assert "intern" not in sites.second.shoal("key", "ls")

    sites.second.shoal("reclaim", "--yes", "--accept-grants", "--add-keys", "main,intern", "backup")
    wait_for("the named key", lambda: sites.far.raw("GET", "/was-public/file", key=sites.intern).status == 200)
    assert [sites.far.raw("GET", f"/{bucket}/file", key=None).status for bucket in ("is-public", "was-public")] == [200, 403]
    sites.second.shoal("restore", "--bucket-settings", "--no-files", "backup", "was-public")
    wait_for("the saved policy", lambda: sites.far.raw("GET", "/was-public/file", key=None).status == 200)


def test_a_merge_keeps_a_conflict_under_its_denial(sites):
    sites.fill("docs")  # Its policy denies one name.
    sites.s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Enabled"})
    sites.s3.put_object(Bucket="docs", Key="open", Body="second")
    sites.s3.delete_object(Bucket="docs", Key="open")
    sites.first.shoal("backup", "backup")
    sites.second.shoal("put", "-", "docs/secret", stdin=b"newer")
    result = sites.second.run("restore", "--merge", "backup")
    assert result.returncode == 7 and re.search(b"docs/secret: .*only in the backup", result.stdout), result
    assert sites.second.shoal("ls", "-r", "docs/").split() == ["docs/secret"]
    first, second = (json.loads(swarm.shoal("ls", "--versions", "--json", "docs/open")) for swarm in (sites.first, sites.second))
    assert [version["size"] for version in second] == [version["size"] for version in first]


def test_a_restore_removes_no_policy(sites: Sites) -> None:
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.put_object(Bucket="docs", Key="secret", Body=b"text")
    sites.first.shoal("backup", "backup")
    deny(sites.near, "docs", "secret")
    assert re.fullmatch(ONLY_MERGE_NOTE, sites.warnings("restore", "backup", "docs"))
    assert re.fullmatch(ONLY_MERGE_NOTE, sites.warnings("restore", "--bucket-settings", "backup", "docs"))
    assert sites.is_denied(sites.first.start_gateway(), "docs/secret")


def test_a_merge_makes_no_conflict_public(sites: Sites) -> None:
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.delete_public_access_block(Bucket="docs")
    for key in "open", "closed":
        sites.s3.put_object(Bucket="docs", Key=key, Body=key, ACL="public-read")
    sites.first.shoal("backup", "backup")
    sites.second.shoal("put", "-", "docs/closed", stdin=b"newer")
    conflict = re.search(r"docs/closed.conflict-\w+", sites.second.shoal("restore", "--merge", "backup"))[0]
    lifter = sites.second.new_key("lifter")
    sites.second.shoal("key", "allow", "--owner", "lifter", "docs")
    assert sites.far.raw("GET", "/docs/open", key=None).status == 403
    sites.far.client(lifter).delete_public_access_block(Bucket="docs")
    wait_for("the saved ACL", lambda: sites.far.raw("GET", "/docs/open", key=None).status == 200)
    assert sites.far.raw("GET", f"/{conflict}", key=None).status == 403
    assert sites.second.shoal("cat", conflict) == "closed"


def test_a_merge_warns_of_the_rules_that_cover_its_files(sites: Sites) -> None:
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.put_object(Bucket="docs", Key="tmp/plan", Body=b"text")
    sites.first.shoal("backup", "backup")
    assert sites.warnings("restore", "--merge", "-n", "backup") == ""
    grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}
    sites.s3.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Statement": [grant]}))
    sites.s3.put_bucket_lifecycle_configuration(Bucket="docs", LifecycleConfiguration=EXPIRY)
    warnings = sites.warnings("restore", "--merge", "-n", "backup")
    assert "grant more access" in warnings and "other lifecycle rules" in warnings


def test_a_merge_endangers_no_version_of_the_swarm(sites: Sites) -> None:
    sites.fill("docs")
    sites.s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Enabled"})
    sites.s3.delete_object(Bucket="docs", Key="late")  # This marker would hide a file that a client stores meanwhile.
    sites.first.shoal("backup", "backup")
    sites.second.shoal("put", "-", "docs/secret", stdin=b"newer")
    sites.second.shoal("rm", "docs/secret")
    result = sites.second.run("restore", "--merge", "backup")
    assert result.returncode == 7 and b"its lifecycle rules" in result.stdout, result
    rules = sites.second.shoal("kv", "ls", "s3-system/config")
    assert "cors" in rules and "lifecycle" not in rules
    names = [version["name"] for version in json.loads(sites.second.shoal("ls", "-r", "--versions", "--json", "docs/"))]
    assert names == ["docs/open", "docs/secret"]


def test_an_unfinished_restore_has_the_restrictions(sites):
    sites.fill("docs")
    sites.s3.put_object(Bucket="docs", Key="tail", Body=os.urandom(100_000))
    sites.first.shoal("backup", "backup")
    next(pathlib.Path("backup/blocks").glob("*/*")).write_bytes(b"corrupt")
    assert sites.second.run("restore", "backup").returncode == 1
    assert sites.second.shoal("cat", "docs/secret") == "secret"
    assert sites.far.raw("GET", "/docs/secret", key=None).status == 403


def test_a_bucket_that_is_deleted_during_a_backup_keeps_its_rules(sites):
    sites.fill("docs")
    sites.first.shoal("bucket", "create", "slow", "layout=fs")  # A file system is saved after the other buckets.
    sites.first.shoal("put", "-", "slow/file", stdin=os.urandom(8 << 20))
    backup = sites.start("saver", "backup", "--bwlimit", "2MiB", "backup")
    wait_for("the flat buckets are saved", lambda: "shoal-backup" in sites.first.shoal("snapshot", "ls", "slow") or not backup.is_running())
    sites.delete("docs")
    assert backup.process.wait(LIMIT_S) == 0
    sites.second.shoal("restore", "backup")
    assert sites.is_denied(sites.far, "docs/secret")


@pytest.mark.parametrize("layout", ["flat", "fs"])
def test_a_restore_into_a_directory_decrypts(sites, layout):
    sites.first.shoal("bucket", "create", "safe", f"layout={layout}", "sse=default")
    sites.first.shoal("key", "allow", "main", "safe", "--read", "--write")
    files = {str(size): os.urandom(size) for size in (0, 1, 65536, 700_001)}
    for key, body in files.items():
        sites.s3.put_object(Bucket="safe", Key=key, Body=body)
    files["parts"] = os.urandom(9 << 20)
    pathlib.Path("parts").write_bytes(files["parts"])
    sites.s3.upload_file("parts", "safe", "parts")
    sites.first.shoal("backup", "backup")

    command, out = ("restore", "--json", "--to", "out", "backup"), pathlib.Path("out/safe")
    keys = {"SHOAL_S3_SSE_KEYS_FILE": "sse.keys"}
    sites.first.shoal(*command, env=keys)
    assert {path.name: path.read_bytes() for path in out.iterdir()} == files
    assert json.loads(sites.first.shoal(*command, env=keys))["unchanged"] == len(files)

    (out / "65536").write_bytes(bytes(65536))
    for env in {}, {"SHOAL_S3_SSE_KEYS": "shoal-sse-key:first:" + "12" * 32}:
        result = sites.first.run(*command, "--overwrite", env=env)
        assert (result.returncode, b"key file" in result.stderr) == (1, True)
    assert sites.first.run(*command, env=keys).returncode == 1
    assert (out / "65536").read_bytes() == bytes(65536)
    sites.first.shoal(*command, "--overwrite", env=keys)
    assert (out / "65536").read_bytes() == files["65536"]


# --- copied buckets ---


def test_a_new_target_answers_as_its_source(sites):
    sites.seed()
    sites.fill("docs", locked=True)
    sites.first.shoal("sync", "-n", "--bucket-settings", "--to-swarm", "standby", "docs", "docs")
    assert "docs" not in sites.second.shoal("bucket", "ls")
    command = "sync", "--delete", "--bucket-settings", "--to-swarm", "standby", "docs", "docs"
    assert "will add the S3 policy" in sites.warnings(*command)
    assert sites.warnings(*command) == ""
    assert sites.answers(sites.far, "docs") == sites.answers(sites.near, "docs")


def test_a_new_target_has_the_kind_and_the_settings(sites, monkeypatch):
    monkeypatch.setenv("SHOAL_S3_SSE_KEYS_FILE", "sse.keys")
    for n, kind in enumerate(["layout=fs", "--encrypt", "sse=required", "compress=zstd", "class=coded"]):
        name = f"kind{n}"
        sites.first.shoal("bucket", "create", name, kind, "versions=9", "keep=30d", "size=1GB")
        sites.first.shoal("put", "-", f"{name}/file", stdin=b"text")
        assert sites.warnings("sync", "--bucket-settings", "--to-swarm", "standby", name, name) == ""
        assert description(sites.second, name) == description(sites.first, name)
        assert sites.second.shoal("cat", f"{name}/file") == "text"


@pytest.mark.parametrize("kind", ["object-lock=compliance:1d", "files=1", "layout=fs", "sse=required", "--encrypt files=1"])
def test_a_plain_sync_makes_an_ordinary_bucket(sites, kind):
    shoal = sites.first.shoal
    shoal("bucket", "create", "docs", *([] if kind == "sse=required" else kind.split()))
    shoal("put", "-", "docs/file", stdin=b"text")
    if kind == "sse=required":
        shoal("bucket", "set", "docs", kind)
    shoal("sync", "--to-swarm", "standby", "docs", "docs")
    assert sites.second.shoal("cat", "docs/file") == "text"
    assert description(sites.second, "docs")["files_max"] == 0
    sites.second.shoal("put", "-", "docs/file/below")
    sites.second.shoal("rm", "-r", "--now", "docs/")


def test_a_copy_gets_no_setting_that_would_cost_it_files(sites):
    sites.seed()
    sites.fill("docs")
    sites.first.shoal("bucket", "set", "docs", "files=1")
    sites.first.shoal("sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs")
    assert contents(sites.far, "docs") == contents(sites.near, "docs")
    sites.second.shoal("bucket", "set", "docs", "versions=50", "keep=90d")
    before = description(sites.second, "docs")
    sites.first.shoal("sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs")
    assert description(sites.second, "docs") == before
    assert sites.far.raw("GET", "/docs?lifecycle").error == (404, "NoSuchLifecycleConfiguration")


def test_a_weaker_target_is_reported_and_can_be_raised(sites):
    sites.seed()
    sites.fill("docs", locked=True)
    sites.log_in("writer", "write")
    warning = sites.warnings("sync", "--to-swarm", "writer", "docs", "docs")
    assert re.search("versioning, object lock, .*S3 policy.*--bucket-settings", warning)
    assert sites.first.run("sync", "--bucket-settings", "--to-swarm", "writer", "docs", "docs").returncode == 1
    assert "lacks" not in sites.warnings("sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs")
    assert sites.is_denied(sites.far, "docs/secret")
    assert sites.far.client().get_object_lock_configuration(Bucket="docs")["ObjectLockConfiguration"] == LOCK
    assert "may lack" in sites.warnings("sync", "--to-swarm", "writer", "docs", "docs")

    assert re.search("S3 policy.*through S3", sites.warnings("sync", "--bucket-settings", "--folders", "docs", "renamed"))
    sites.first.shoal("key", "allow", "main", "renamed", "--owner")
    deny(sites.near, "renamed", "secret")
    assert "S3 policy" not in sites.warnings("sync", "--folders", "docs", "renamed")


def test_each_change_of_a_policy_is_printed(sites: Sites) -> None:
    sites.fill("docs")
    sites.seed()
    deny(sites.far, "docs", "secret", "open")
    command = "sync", "--to-swarm", "standby", "docs", "docs"
    warning = sites.warnings(*command)
    assert "has its own S3 policy" in warning and "lacks" not in warning
    preview = re.search("changes with (.*),", warning)[1].split()
    assert re.search("would replace the S3 policy.*may change who has access\n  old: .*docs/open.*\n  new: .*docs/secret", sites.warnings(*command, *preview))
    assert "docs/open" in sites.second.shoal("key", "review")

    sites.s3.delete_bucket_policy(Bucket="docs")
    assert "would remove the S3 policy" in sites.warnings(*command, *preview)
    assert re.search("will remove the S3 policy.*\n  old: .*docs/open", sites.warnings(*command, "--bucket-settings"))
    assert "bucket docs: not public, no policy" in sites.second.shoal("key", "review")


@pytest.mark.parametrize("copies_back", [True, False])
def test_a_source_that_is_created_again_does_not_open_its_copy(sites, copies_back):
    sites.fill("docs")
    sites.seed()
    sites.delete("docs")
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.put_object(Bucket="docs", Key="later", Body=b"text")
    command = "sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs"
    mirror = sites.start("mirror", *command, "--watch")
    wait_for("the first pass", lambda: "whole tree: 1 copied" in mirror.out.read_text())
    mirror.stop()
    assert sites.is_denied(sites.far, "docs/secret")
    assert "keeps its settings" in sites.warnings(*command)

    if copies_back:
        sites.first.shoal("sync", "--update", "--bucket-settings", "--from-swarm", "standby", "docs", "docs")
    else:
        sites.first.shoal(*command, "--delete")
        assert "will remove the S3 policy" in sites.warnings(*command)
    assert sites.warnings(*command) == ""
    statuses = {200 if copies_back else 404}
    wait_for("the rules agree", lambda: {site.raw("GET", "/docs?policy").status for site in (sites.near, sites.far)} == statuses)


def test_a_restored_source_does_not_open_its_copy(sites):
    sites.fill("docs")
    sites.seed()
    deny(sites.near, "docs", "secret", "open")
    command = "sync", "--watch", "--bucket-settings", "--to-swarm", "standby", "docs", "docs"
    mirror = sites.start("mirror", *command)
    wait_for("the first pass", lambda: "whole tree" in mirror.out.read_text())
    mirror.stop()

    sites.first = sites.stack.enter_context(Swarm(sites.folder / "c", has_key=False))
    sites.first.main = sites.second.main
    sites.first.shoal("restore", "seed")
    mirror = sites.start("halted", *command)
    wait_for("the mirror halts", lambda: "--source-id" in mirror.log_end())
    way_back, acceptance = re.search("with '(.*)', .* with (--source-id .*)", mirror.log_end()).groups()
    mirror.stop()
    sites.first.shoal(*way_back.split(), "--from-swarm", "standby", "docs", "docs")
    mirror = sites.start("accepting", *command, *acceptance.split())
    wait_for("the first pass", lambda: "whole tree" in mirror.out.read_text())
    for gateway in sites.first.start_gateway(), sites.second.start_gateway():
        assert sites.is_denied(gateway, "docs/open")


def test_a_mirror_may_start_before_its_source_exists(sites):
    mirror = sites.start("mirror", "sync", "--watch", "--bucket-settings", "--to-swarm", "standby", "home", "home")
    wait_for("the first pass", lambda: "whole tree" in mirror.out.read_text())
    sites.first.shoal("bucket", "create", "home", "layout=fs")
    sites.first.shoal("put", "-", "home/file")
    wait_for("the file arrives", lambda: sites.second.run("stat", "home/file").returncode == 0)
    assert description(sites.second, "home")["layout"] == "fs"
    sites.first.shoal("bucket", "create", "flat")
    assert re.search("layout=fs.*a new one", sites.warnings("sync", "--folders", "home", "flat"))
    assert sites.warnings("sync", "--bucket-settings", "--folders", "home", "new") == ""


def test_several_copies_may_create_one_target(sites):
    sites.seed()
    sites.fill("docs", locked=True)
    folders = [f"docs/{n}" for n in range(6)]
    for folder in folders:
        sites.first.shoal("put", "-", f"{folder}/file")
    with concurrent.futures.ThreadPoolExecutor(len(folders)) as pool:
        list(pool.map(lambda folder: sites.first.shoal("sync", "--bucket-settings", "--to-swarm", "standby", folder, folder), folders))
    assert len(contents(sites.far, "docs")) == len(folders)


# --- access after a rescue ---


def reasons(swarm: Swarm) -> list[str]:
    return [reason["name"] for reason in swarm.status()["verdict"]["reasons"] if reason["name"] in ("rules", "review")]


def rescue_from(swarm: Swarm, *others: str) -> str:
    swarm.data(1).rename("old")
    return swarm.shoal("rescue", "--yes", "--from", "old", *others)


@pytest.mark.parametrize("method", ["repair", "from"])
@pytest.mark.parametrize("lost", [b"arn:aws:s3:::docs/secret", b"s3-system/config"], ids=["policy", "head"])
def test_a_lost_rule_closes_the_gateways(sites: Sites, method: str, lost: bytes) -> None:
    first = sites.first
    sites.fill("docs")
    sites.seed()
    first.nodes[1].stop()
    state = first.data(1) / "meta/data.mdb"
    state.write_bytes(state.read_bytes().replace(lost, lost.upper()))
    report = first.shoal("rescue", "--repair", "--yes") if method == "repair" else rescue_from(first)
    assert "S3 keys or bucket policies are lost" in report and "found-" not in report
    first.start(1)
    gateway = first.start_gateway("--sse-keys-file", "sse.keys")
    assert sites.is_denied(gateway, "docs/secret") and sites.is_denied(gateway, "docs/open")
    wait_for("the verdict", lambda: reasons(first) == ["rules"] and first.run("status").returncode == 7)
    assert sites.warnings("sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs") == ""

    advice = re.search("'shoal (restore .*) BACKUP BUCKET", first.shoal("key", "review"))[1].split()
    assert ("would add the S3 policy" in sites.warnings(*advice, "seed", "docs")) == lost.startswith(b"arn")
    first.shoal("restore", "--bucket-settings", "seed", "docs")
    first.shoal("key", "review", "--yes")
    wait_for("the gateway opens", lambda: gateway.raw("GET", "/docs/open", key=sites.intern).status == 200)
    assert sites.is_denied(gateway, "docs/secret") and sites.is_denied(sites.far, "docs/secret")
    first.shoal("key", "new", "later")
    assert reasons(first) == []


def test_a_copied_owner_is_no_sign_of_lost_rules(sites: Sites) -> None:
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.put_object(Bucket="docs", Key="open", Body=b"text")
    sites.first.shoal("sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs")
    assert " by main" in sites.second.shoal("bucket", "stat", "docs")
    assert "s3-system/config" in sites.second.shoal("space", "ls")


def copy_with_settings(sites: Sites, how: str) -> subprocess.CompletedProcess[bytes]:
    if how == "sync":
        return sites.first.run("sync", "--bucket-settings", "--to-swarm", "standby", "docs", "docs")
    sites.first.shoal("backup", "backup")
    return sites.second.run("restore", "backup", "docs")


@pytest.mark.parametrize("how,grant", [("sync", "policy"), ("restore", "acl")])
def test_a_copy_gives_no_rights_to_another_key_of_the_same_name(sites: Sites, how: str, grant: str) -> None:
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.put_object(Bucket="docs", Key="file", Body=b"text")
    if grant == "acl":
        sites.s3.put_bucket_acl(Bucket="docs", GrantRead="id=intern")
    else:
        statement = {"Effect": "Allow", "Principal": {"AWS": "intern"}, "Action": "s3:*", "Resource": "arn:aws:s3:::docs"}
        sites.s3.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Statement": statement}))
    main = sites.second.new_key("main")
    sites.second.new_key("intern")
    result = copy_with_settings(sites, how)
    assert result.returncode == 1 and b"to the key intern" in result.stderr, result
    assert "docs" not in sites.second.shoal("bucket", "ls")

    sites.second.shoal("key", "rm", "intern")
    intern = sites.second.new_key("intern")
    result = copy_with_settings(sites, how)
    assert result.returncode == 0 and b"the copy gets no owner" in result.stderr, result
    assert [sites.far.raw("GET", "/docs", key=key).status for key in (main, intern)] == [403, 403]
    assert sites.far.raw("GET", "/docs/file", key=main).status == 403
    sites.second.shoal("key", "allow", "--owner", "main", "docs")
    wait_for("the new owner", lambda: sites.far.raw("GET", "/docs/file", key=main).status == 200)


def test_only_the_same_key_gets_the_rights_of_an_earlier_copy(sites: Sites) -> None:
    sites.s3.create_bucket(Bucket="docs")
    sites.s3.put_object(Bucket="docs", Key="file", Body=b"text")
    statement = {"Effect": "Allow", "Principal": {"AWS": "intern"}, "Action": "s3:*", "Resource": "arn:aws:s3:::docs"}
    sites.s3.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Statement": [statement]}))
    assert copy_with_settings(sites, "sync").returncode == 0
    main, intern = sites.first.main, sites.second.new_key("intern")
    sites.second.shoal("key", "import", "--name", "main", main.access_key, stdin=main.secret_key.encode())
    assert [sites.far.raw("GET", "/docs", key=key).status for key in (main, intern)] == [200, 403]
    assert copy_with_settings(sites, "sync").returncode == 0


@pytest.mark.parametrize("layout", ["flat", "fs"])
@pytest.mark.parametrize("case", ["namesake", "later key", "no admin", "same key", "same key later"])
def test_a_restored_file_gives_its_rights_only_to_the_same_key(sites: Sites, layout: str, case: str) -> None:
    for swarm in sites.first, sites.second:
        swarm.shoal("bucket", "create", "docs", f"layout={layout}")
    sites.first.shoal("key", "allow", "--owner", "main", "docs")
    guest = sites.first.new_key("guest")
    sites.s3.put_object(Bucket="docs", Key="file", Body=b"text", GrantRead="id=guest", ContentType="text/x-kept")
    sites.first.shoal("backup", "backup")
    sites.log_in("writer", "write")
    reader = sites.second.new_key("reader")
    sites.second.shoal("key", "allow", "--read", "reader", "docs")

    def add_key():
        if case.startswith("same key"):
            sites.second.shoal("key", "import", "--name", "guest", guest.access_key, stdin=guest.secret_key.encode())
            return guest
        return sites.second.new_key("guest")

    key = None if "later" in case else add_key()
    swarm = ["-s", "writer"] if case == "no admin" else ["-d", sites.second.data(1)]
    result = subprocess.run([SHOAL, "restore", *swarm, "backup", "docs/file"], capture_output=True, check=True)
    assert (b"without their S3 owner" in result.stderr) == (case in ("namesake", "no admin")), result
    status = sites.far.raw("GET", "/docs/file", key=key or add_key()).status
    assert status == (200 if case.startswith("same key") else 403)
    restored = sites.far.client(reader).get_object(Bucket="docs", Key="file")
    assert (restored["Body"].read(), restored["ContentType"]) == (b"text", "text/x-kept")


def test_a_writer_restores_an_acl_in_its_own_swarm(sites: Sites) -> None:
    sites.seed()
    sites.far.client().create_bucket(Bucket="docs")
    guest = sites.second.new_key("guest")
    sites.far.client().put_object(Bucket="docs", Key="file", GrantRead="id=guest")
    sites.second.shoal("backup", "backup")
    sites.second.shoal("rm", "--now", "docs/file")
    sites.log_in("writer", "write")
    subprocess.run([SHOAL, "restore", "-s", "writer", "backup", "docs/file"], check=True, timeout=LIMIT_S)
    assert sites.far.raw("GET", "/docs/file", key=guest).status == 200


def test_restored_keys_keep_their_rights_on_the_copy_of_a_bucket(sites: Sites) -> None:
    sites.s3.create_bucket(Bucket="docs")
    guest = sites.first.new_key("guest")
    sites.first.shoal("key", "allow", "--read", "guest", "docs")
    sites.first.shoal("backup", "--space", "s3-system/config", "keys")
    sites.second.shoal("put", "-", "docs/file")
    sites.far.stop()
    sites.second.shoal("restore", "--overwrite", "--space", "s3-system/config", "keys")
    assert sites.second.start_gateway().raw("GET", "/docs/file", key=guest).status == 200


def test_a_status_causes_no_denial(sites: Sites) -> None:
    sites.log_in("reader", "read")
    sites.second.shoal("kv", "put", "s3-system/config", "review/lost", "")
    for login in "standby", "reader":
        page = subprocess.run([SHOAL, "status", "-s", login], capture_output=True, timeout=LIMIT_S, check=False).stdout
        assert b"replicas" in page and (b"key review" in page) == (login == "standby")
    sites.second.nodes[1].stop()
    assert "permission denied" not in sites.second.nodes[1].log.read_text()


def test_a_rescue_names_the_revocations_that_it_undoes(sites: Sites) -> None:
    first = sites.first
    sites.s3.create_bucket(Bucket="docs")
    grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}
    sites.s3.put_bucket_policy(Bucket="docs", Policy=json.dumps({"Version": "2012-10-17", "Statement": [grant]}))
    first.nodes[1].stop()
    shutil.copytree(first.data(1), "before")
    first.start(1)
    first.shoal("key", "rm", "intern")
    first.start_gateway().client().delete_bucket_policy(Bucket="docs")
    assert reasons(first) == []
    first.nodes[1].stop()

    # The old copy runs for more terms, so the rescue prefers it.
    first.data(1).rename("revoked")
    pathlib.Path("before").rename(first.data(1))
    for n in range(3):
        first.start(1)
        first.shoal("key", "new", f"later{n}")
        first.nodes[1].stop()
    report = rescue_from(first, "revoked")
    assert "\n  key intern\n" in report and "\n  bucket docs: its policy\n" in report and "key main" not in report
    assert "'shoal key review" in report

    first.start(1)
    wait_for("the note", lambda: reasons(first) == ["review"])
    assert re.search("name +intern\n.*bucket docs: PUBLIC", first.shoal("key", "review"), re.DOTALL)
    first.shoal("key", "review", "--yes")
    assert reasons(first) == []
    first.shoal("backup", "backup")
    assert "'shoal key review" in sites.second.run("restore", "backup").stderr.decode()
    assert reasons(sites.second) == ["review"]


# --- the drill ---


def follow_manual(sites, heading):
    """Runs the section's lines that begin with "shoal" at the first site, and returns its text and their output."""
    text = (SOURCE / "cli/manual/standby.md").read_text().split(f"### {heading}\n")[1].split("\n#")[0]
    env, output = {**os.environ, "SHOAL_DATA": str(sites.first.data(1))}, ""
    for line in re.findall(r"^shoal .*", text, re.MULTILINE):
        script = 'shoal() { "$SHOAL" "$@"; }; ' + line.replace("sudo -Hu shoal-mirror ", "")
        output += subprocess.check_output(["sh", "-c", script], env=env, text=True, timeout=LIMIT_S)
    return text, output


@pytest.mark.parametrize("locked", [False, True])
def test_the_failover_drill(sites, locked):
    sites.fill("photos", locked)
    text, _ = follow_manual(sites, "Set up a standby")
    unit = dict(re.findall(r"^(\w+)=(.*)", (SOURCE / "cli/packaging/shoal-mirror@.service").read_text(), re.MULTILINE))
    options = re.search("MIRROR_OPTIONS='([^']*)", text)[1]
    command = [*unit["ExecStart"].replace("$MIRROR_OPTIONS", options).split()[1:], "--rescan", "1s"]
    final_statuses = 0, int(unit["RestartPreventExitStatus"])

    def is_mirrored():
        if contents(sites.far, "photos") != contents(sites.near, "photos"):
            return False
        return sites.answers(sites.far, "photos") == sites.answers(sites.near, "photos")

    if not locked:
        sites.second.kill(1)
        assert sites.first.run(*command).returncode not in final_statuses
        sites.second.start(1)
        wait_for("the standby serves", lambda: sites.far.raw("GET", "/photos/open").status == 200)
    mirror = sites.start("mirror", *command)
    for key in "open", "changed", "removed", "private":
        sites.s3.put_object(Bucket="photos", Key=key, Body=b"first", ContentType="image/png", Tagging="c=d")
    deny(sites.near, "photos", "secret", "private")
    wait_for("the standby is current", is_mirrored)
    before = sites.answers(sites.near, "photos")
    assert before["intern", "/secret"] == (403, "AccessDenied") and before["intern", "/open"][0] == b"first"

    # The first site fails. Its mirror survives, as it would behind a broken link.
    sites.first.kill(1)
    follow_manual(sites, "Fail over")
    probe = [SHOAL, "put", "-s", "mirror", os.devnull, "probe"]
    wait_for("the fence holds", lambda: subprocess.run(probe, check=False, timeout=LIMIT_S).returncode == 1)
    assert sites.answers(sites.far, "photos") == before
    for key in "changed", "new":
        assert sites.far.raw("PUT", f"/photos/{key}", body=b"later").status == 200
    assert sites.far.raw("DELETE", "/photos/removed").status == 204
    acknowledged = contents(sites.far, "photos")

    sites.first.start(1)
    sites.first.shoal("put", "-", "photos/stranded", stdin=b"only here")
    wait_for("the old mirror is refused", lambda: "permission denied" in mirror.log_end())
    mirror.stop()
    assert sites.first.run(*command).returncode not in final_statuses
    assert contents(sites.far, "photos") == acknowledged

    sites.second.shoal("kv", "put", "set-on-standby", "key", "1")
    sites.first.shoal("key", "new", "revoked-on-standby")
    _, output = follow_manual(sites, "Fail back")
    assert "stranded" in output and "set-on-standby" in output and "revoked-on-standby" in output
    wait_for("the first site serves", lambda: sites.near.raw("GET", "/photos/open").status == 200)
    assert contents(sites.near, "photos") == acknowledged
    assert sites.answers(sites.near, "photos") == before

    wait_for("the fence is gone", lambda: subprocess.run(probe, check=False, timeout=LIMIT_S).returncode == 0)
    mirror = sites.start("mirror", *command)
    sites.first.shoal("restore", "--overwrite", "before-failback", "photos/stranded")
    wait_for("the mirror works again", is_mirrored)
    assert contents(sites.far, "photos") == {**acknowledged, "stranded": b"only here"}
    mirror.stop()


def test_a_mirror_without_a_fence_warns_before_it_undoes_writes(sites: Sites) -> None:
    def mirror_until(name: str, expected: dict[str, bytes]) -> str:
        mirror = sites.start(name, "sync", "--watch", "--delete", "--to-swarm", "standby", "photos/", "photos/")
        wait_for("the first pass", lambda: "whole tree" in mirror.out.read_text())
        sites.s3.put_object(Bucket="photos", Key=name, Body=b"")
        wait_for("the standby is current", lambda: contents(sites.far, "photos") == expected)
        mirror.stop()
        return mirror.log_end()

    sites.s3.create_bucket(Bucket="photos")
    sites.s3.put_object(Bucket="photos", Key="kept", Body=b"")
    sites.seed()
    assert "another client" not in mirror_until("first", {"kept": b"", "first": b""})
    sites.s3.delete_object(Bucket="photos", Key="first")
    time.sleep(1.1)  # The mirror allows a second for the difference of the clocks.
    sites.second.shoal("put", "-", "photos/new", stdin=b"later")
    log = mirror_until("second", {"kept": b"", "second": b""})
    assert len(re.findall(r"another client has stored .* \(1, such as photos/new\)", log)) == 1, log
    sites.second.shoal("undo", "photos/new")
    assert contents(sites.far, "photos")["new"] == b"later"


# --- one space ---


def revision(swarm, space):
    return int(json.loads(swarm.shoal("space", "stat", "--json", space))["revision"])


def test_a_space_rolls_back_alone(sites):
    shoal, run = sites.first.shoal, sites.first.run
    etcd = Process(sites.folder / "etcd", "etcd", "-d", sites.first.data(1), "--space", "k8s", "--listen", "127.0.0.1:0")
    sites.stack.callback(etcd.kill)
    for key in "kept", "changed", "removed", "leased", 'odd"\t':
        shoal("kv", "put", "k8s", key, "saved")
    shoal("put", "-", "docs/file")
    shoal("backup", "whole")
    saved = json.loads(shoal("backup", "--json", "--space", "k8s", "alone"))
    assert (saved["spaces"], saved["files"]) == (1, 0)
    assert run("backup", "--space", "k8s", "whole").returncode == run("backup", "alone").returncode == 4
    assert run("backup", "--space", "k9s", "typo").returncode == run("restore", "--space", "k9s", "alone").returncode == 3
    assert b"stop its gateways" in run("restore", "--overwrite", "--space", "k8s", "alone").stderr
    etcd.stop()
    expected = shoal("kv", "ls", "k8s")

    for backup in "alone", "whole":
        for key in "changed", 'new"\t':
            shoal("kv", "put", "k8s", key, "later")
        for key in "leased", "event":
            shoal("kv", "put", "--lease", "1h", "k8s", key, "later")
        shoal("kv", "rm", "k8s", "removed")
        shoal("kv", "put", "k8s2", "other", backup)
        last, other = revision(sites.first, "k8s"), revision(sites.first, "k8s2")
        refusal = run("restore", "--space", "k8s", backup)
        assert (refusal.returncode, b"replace 2 and remove 2" in refusal.stderr) == (4, True)
        shoal("restore", "-n", "--overwrite", "--space", "k8s", backup)
        assert revision(sites.first, "k8s") == last

        shoal("restore", "--overwrite", "--space", "k8s", backup)
        assert shoal("kv", "ls", "k8s") == expected and shoal("kv", "get", "k8s", "changed").strip() == "saved"
        assert revision(sites.first, "k8s") > last and revision(sites.first, "k8s2") == other
        assert json.loads(shoal("space", "stat", "--json", "k8s"))["leases"] == 0
        assert b"no longer kept" in run("kv", "get", "--at", str(last), "k8s", "changed").stderr


def test_a_restore_drops_a_history_only_on_request(sites):
    shoal = sites.first.shoal
    shoal("kv", "put", "app", "key", "saved")
    shoal("backup", "--space", "app", "alone")
    shoal("kv", "put", "app", "key", "later")
    last = str(revision(sites.first, "app"))
    shoal("kv", "rm", "app", "key")
    refusal = sites.first.run("restore", "--space", "app", "alone")
    assert (refusal.returncode, b"history" in refusal.stderr) == (4, True)
    assert shoal("kv", "get", "--at", last, "app", "key").strip() == "later"
    shoal("restore", "--overwrite", "--space", "app", "alone")
    assert shoal("kv", "get", "app", "key").strip() == "saved"


def test_a_space_moves_into_a_swarm_that_is_in_use(sites):
    sites.first.shoal("kv", "put", "k8s", "key", "saved")
    sites.first.shoal("backup", "--space", "k8s", "alone")
    for n in range(50):
        sites.first.shoal("kv", "put", "k8s", "key", str(n))
    token = sites.second.shoal("lock", "acquire", "--ttl", "1h", "held").strip()
    sites.second.shoal("restore", "--space", "k8s", "alone")
    assert sites.second.shoal("kv", "get", "k8s", "key").strip() == "saved"
    assert revision(sites.second, "k8s") > revision(sites.first, "k8s")
    sites.second.shoal("lock", "release", "held", token)
