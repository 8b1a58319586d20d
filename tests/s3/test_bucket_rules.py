"""The settings public= and expire=, and `shoal bucket stat`, beside the rules of an S3 client."""

import concurrent.futures
import json
import os
import pathlib

import pytest

from harness import Swarm, error_of, wait_for


def stat(swarm, bucket: str) -> dict:
    return json.loads(swarm.shoal("bucket", "stat", "--json", bucket))


def refusal(swarm, bucket: str, *settings: str) -> str:
    result = swarm.run("bucket", "set", bucket, *settings)
    assert result.returncode == 1
    return result.stderr.decode()


def put_rules(s3, bucket: str, *rules: dict) -> None:
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": list(rules)})


def rules_of(s3, bucket: str) -> list[dict]:
    return s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]


def rule(name: str, days: int, prefix: str = "") -> dict:
    return {"ID": name, "Status": "Enabled", "Filter": {"Prefix": prefix}, "Expiration": {"Days": days}}


def statement(effect: str, action: str, resource: str) -> dict:
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{resource}"}


def policy_of(s3, bucket: str) -> dict:
    return json.loads(s3.get_bucket_policy(Bucket=bucket)["Policy"])


def caught_up(s3, bucket: str) -> None:
    """A gateway responds to a change of a rule only when it has all earlier ones."""
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})


def test_a_public_bucket_can_only_be_read(swarm, s3, anonymous, bucket) -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    old = s3.put_object(Bucket=bucket, Key="a", Body=b"old")["VersionId"]
    s3.put_object(Bucket=bucket, Key="a", Body=b"new")
    swarm.shoal("bucket", "set", bucket, "public=yes")
    caught_up(s3, bucket)
    assert anonymous.get_object(Bucket=bucket, Key="a")["Body"].read() == b"new"
    assert error_of(anonymous.list_objects_v2, Bucket=bucket)[0] == 403
    assert error_of(anonymous.put_object, Bucket=bucket, Key="b")[0] == 403
    assert error_of(anonymous.get_object, Bucket=bucket, Key="a", VersionId=old)[0] == 403
    swarm.shoal("bucket", "set", bucket, "public=no")
    caught_up(s3, bucket)
    assert error_of(s3.get_bucket_policy, Bucket=bucket) == (404, "NoSuchBucketPolicy")
    assert error_of(anonymous.get_object, Bucket=bucket, Key="a")[0] == 403


def test_the_rules_of_others_stay(swarm, s3, bucket) -> None:
    deny, temporary = statement("Deny", "s3:DeleteObject", f"{bucket}/*"), rule("temporary", 1, "tmp/")
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Id": "mine", "Statement": deny}))
    put_rules(s3, bucket, temporary)
    assert b"also delete" in swarm.run("bucket", "set", bucket, "public=yes", "expire=7d").stderr
    caught_up(s3, bucket)
    assert rules_of(s3, bucket) == [temporary, rule("shoal-expire", 7)]
    assert [each["Action"] for each in policy_of(s3, bucket)["Statement"]] == ["s3:DeleteObject", ["s3:GetObject"]]

    put_rules(s3, bucket, *rules_of(s3, bucket))
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps(policy_of(s3, bucket), indent=2, sort_keys=True))
    swarm.shoal("bucket", "set", bucket, "public=no", "expire=never")
    caught_up(s3, bucket)
    assert rules_of(s3, bucket) == [temporary]
    assert policy_of(s3, bucket) == {"Id": "mine", "Statement": [deny]}


def test_a_setting_fails_if_the_rules_of_others_defeat_it(swarm, s3, bucket) -> None:
    bucket += "-new"
    s3.create_bucket(Bucket=bucket)
    put_rules(s3, bucket, rule("weekly", 7))
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statement("Allow", "s3:*", f"{bucket}/pub/*")}))
    before = stat(swarm, bucket)
    assert (before["public"], before["all_public"], before["expire_days"]) == (True, False, 7)
    assert "expire after 7d" in refusal(swarm, bucket, "files=5", "expire=30d")
    assert "expire after 7d" in refusal(swarm, bucket, "files=5", "expire=never")
    assert "stays public" in refusal(swarm, bucket, "files=5", "public=no")
    swarm.shoal("bucket", "set", bucket, "expire=7d")
    assert stat(swarm, bucket)["rules"] == before["rules"] and stat(swarm, bucket)["files_max"] == 0

    swarm.shoal("bucket", "set", bucket, "public=yes", "expire=2d")
    refusal(swarm, bucket, "public=no", "expire=never")
    assert stat(swarm, bucket)["rules"] == before["rules"]

    put_rules(s3, bucket, rule("shoal-expire", 5, "edited/"))
    assert "has changed" in refusal(swarm, bucket, "expire=9d")
    swarm.shoal("bucket", "set", bucket, "expire=never")
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicPolicy": True})
    assert rules_of(s3, bucket) == [rule("shoal-expire", 5, "edited/")]
    assert "public access block" in refusal(swarm, bucket, "public=yes")


@pytest.mark.parametrize(("name", "setting"), [("lifecycle", "expire=never"), ("policy", "public=yes")])
def test_an_unreadable_rule_is_reported_and_kept(swarm, name: str, setting: str) -> None:
    bucket, row = f"later-{name}", f"bucket/later-{name}/0/{name}"
    swarm.shoal("put", "-", f"{bucket}/file")
    swarm.shoal("kv", "put", "s3-system/config", row, "<Later/>")
    assert "later release" in refusal(swarm, bucket, setting)
    assert [each["kind"] for each in stat(swarm, bucket)["rules"]] == ["unknown"]
    swarm.shoal("kv", "rm", "s3-system/config", row)


def test_a_concurrent_change_is_not_lost(swarm, s3, bucket) -> None:
    def toggle() -> None:
        for days in range(1000, 1040):
            result = swarm.run("bucket", "set", bucket, f"expire={days}d")
            assert result.returncode == 0 or b"keep changing" in result.stderr

    with concurrent.futures.ThreadPoolExecutor() as pool:
        commands, days = pool.submit(toggle), 0
        while not commands.done():
            days += 1
            put_rules(s3, bucket, rule("counter", days, "tmp/"))
            caught_up(s3, bucket)
            assert rules_of(s3, bucket)[0] == rule("counter", days, "tmp/")
        commands.result()


def test_stat_shows_every_sort_of_rule(swarm, s3, bucket) -> None:
    selection = {"And": {"Prefix": "a\n", "Tags": [{"Key": "k", "Value": "v"}], "ObjectSizeGreaterThan": 5}}
    put_rules(
        s3,
        bucket,
        rule("dated", 1) | {"Filter": selection, "Expiration": {"Date": "2090-01-01T00:00:00Z"}},
        rule("paused", 1) | {"Status": "Disabled"},
        rule("tidy", 1)
        | {
            "Expiration": {"ExpiredObjectDeleteMarker": True},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 30, "NewerNoncurrentVersions": 3},
            "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2},
        },
    )
    secure = {"Condition": {"Bool": {"aws:SecureTransport": "true"}}}
    others = {"Effect": "Deny", "NotPrincipal": {"AWS": ["main"]}, "Action": "s3:DeleteObject", "Resource": "*"}
    statements = [statement("Allow", "s3:GetObject", f"{bucket}/pub/*") | secure, others]
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": statements}))
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read-write")
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    swarm.shoal("put", "-", f"{bucket}/file")
    swarm.shoal("share", "--url", "http://127.0.0.1:1", f"{bucket}/file")
    wait_for("the gateway applies the rules", lambda: not stat(swarm, bucket)["expiry_stalled"])
    assert swarm.shoal("bucket", "stat", bucket).splitlines()[6:] == [
        "public    in part: some S3 requests need no key",
        f'policy    allows s3:GetObject on {bucket}/pub/* to anyone if {{"Bool": {{"aws:SecureTransport": "true"}}}}',
        "policy    denies s3:DeleteObject on everything to all except main",
        "acl       allows listing to anyone",
        "acl       allows writing to anyone",
        "acl       allows listing, writing, reading the ACL, changing the ACL to main",
        "blocks    new public ACLs",
        "website   serves the public files, with the index document index.html",
        "expires   all files with the prefix a\\u000a with the tag k=v above 5 bytes, from 2090-01-01T00:00:00Z on (rule dated)",
        "disabled  the expiry of all files, 1 day after their upload (rule paused)",
        "expires   old versions except each file's newest 3, 30 days after their replacement (rule tidy)",
        "expires   lone delete markers (rule tidy)",
        "expires   incomplete uploads, 2 days after their start (rule tidy)",
        "shared    by 1 share link; see 'shoal key review'",
    ]


@pytest.mark.slow
def test_the_gateway_deletes_the_files_that_were_counted(monkeypatch) -> None:
    library = next(pathlib.Path("/usr/lib").rglob("libfaketimeMT.so.1"), None)
    if not library or os.environ.get("SANITIZE"):
        pytest.skip("needs libfaketime, without sanitizers")
    kinds = {"implicit": None, "tree": "layout=fs", "versioned": "versioning=on", "locked": "object-lock=compliance:1y"}

    def store(key: str) -> None:
        for bucket in kinds:
            swarm.shoal("put", "-", f"{bucket}/{key}", stdin=b"12345")

    def files(bucket: str) -> list[str]:
        return [file["name"] for file in json.loads(swarm.shoal("ls", "-r", "--json", f"{bucket}/"))]

    with Swarm(pathlib.Path(os.environ["WORK"]) / "expire") as swarm:
        for bucket, setting in list(kinds.items())[1:]:
            swarm.shoal("bucket", "create", bucket, setting)
        store("old")
        store("replaced")
        swarm.nodes[1].stop()
        clock = {"FAKETIME": "+4d", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
        with monkeypatch.context() as patch:
            for name, value in (clock | {"LD_PRELOAD": str(library), "NO_FAKE_STAT": "1"}).items():
                patch.setenv(name, value)
            swarm.start(1)
            swarm.start_gateway()
        store("replaced")
        for bucket in kinds:
            assert "already due: 0 of 2 files" in refusal(swarm, bucket, "expire=5d")
            assert "already due: 1 of 2 files, 5 B" in refusal(swarm, bucket, "expire=2d")
            warnings = swarm.run("bucket", "set", bucket, "expire=2d", "--yes").stderr
            assert (b"frees no space" in warnings) == (bucket in ("versioned", "locked"))
        wait_for("the old files expire", lambda: all(files(each) == [f"{each}/replaced"] for each in kinds))
        for bucket in kinds:
            swarm.shoal("bucket", "set", bucket, "expire=never")
            swarm.shoal("undo", f"{bucket}/old")
