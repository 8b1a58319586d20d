"""The dashboard's view of public access agrees with the gateway, and its metrics cover many buckets."""

import concurrent.futures
import contextlib
import http.client
import json
import re

import pytest

from harness import LIMIT_S, Process, Swarm, wait_for

KEYS = ["private", "by-acl", "open/a", "open/denied", "open/tagged"]


@pytest.fixture(scope="module")
def web(swarm):
    process = Process(swarm.data("web"), "web", "-d", swarm.data(1), "--listen", "127.0.0.1:0")
    login = {"Authorization": "Bearer " + swarm.shoal("web", "token").strip()}

    def request(path: str, body: dict | None = None) -> tuple[int, dict]:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", process.port, LIMIT_S)) as connection:
            headers = login if path.startswith("/api/") else {}
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read()) if response.status == 200 else {}

    yield request
    process.stop()


@pytest.fixture(params=["flat", "fs"])
def filled(request, swarm, s3, bucket) -> str:
    if request.param == "fs":
        bucket += "-fs"
        swarm.shoal("bucket", "create", bucket, "layout=fs")
        swarm.shoal("key", "allow", "main", bucket, "--owner")
        wait_for("the gateway has the right", lambda: bucket in [b["Name"] for b in s3.list_buckets()["Buckets"]])
        s3.delete_public_access_block(Bucket=bucket)
    for key in KEYS:
        s3.put_object(Bucket=bucket, Key=key, Body=b"{}", ACL="public-read" if key == "by-acl" else "private")
    return bucket


def block(s3, bucket: str, flag: str) -> None:
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration={flag: True})


def test_it_shows_the_files_that_an_anonymous_client_gets(web, gateway, s3, filled) -> None:
    def check(bucket_is_public: bool, files: str) -> None:
        assert web(f"/api/buckets?name={filled}")[1]["buckets"][0]["public"] is bucket_is_public
        for key, expected in zip(KEYS, files.split(), strict=True):
            assert web(f"/api/public?name={filled}/{key}")[1]["public"] == expected, key
            assert gateway.raw("GET", f"/{filled}/{key}", key=None).status == (403 if expected == "no" else 200), key

    def statement(effect: str, key: str, **more: dict) -> dict:
        resource = f"arn:aws:s3:::{filled}/{key}"
        return {"Effect": effect, "Principal": "*", "Action": "s3:GetObject", "Resource": resource, **more}

    check(False, "no yes no no no")
    by_tag = statement("Deny", "open/tagged", Condition={"StringEquals": {"s3:ExistingObjectTag/a": "b"}})
    statements = [statement("Allow", "open/*"), statement("Deny", "open/denied"), by_tag]
    s3.put_bucket_policy(Bucket=filled, Policy=json.dumps({"Statement": statements}))
    check(True, "no yes yes no conditional")
    block(s3, filled, "IgnorePublicAcls")
    check(True, "no no yes no conditional")
    block(s3, filled, "RestrictPublicBuckets")
    check(False, "no yes no no no")
    s3.put_bucket_acl(Bucket=filled, ACL="public-read")
    check(True, "no yes no no no")


def test_a_grant_to_an_address_marks_the_bucket_and_one_to_a_user_does_not(web, gateway, s3, bucket) -> None:
    s3.put_object(Bucket=bucket, Key="a")
    block(s3, bucket, "RestrictPublicBuckets")
    grant = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    for condition, status in [
        ({"IpAddress": {"aws:SourceIp": "127.0.0.0/24"}}, 200),
        ({"StringEquals": {"aws:username": "other"}}, 403),
    ]:
        s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [{**grant, "Condition": condition}]}))
        assert gateway.raw("GET", f"/{bucket}/a", key=None).status == status
        assert web(f"/api/buckets?name={bucket}")[1]["buckets"][0]["public"] is (status == 200)


def test_an_object_with_sse_c_is_private(web, gateway, s3, bucket) -> None:
    s3.put_object(Bucket=bucket, Key="a", ACL="public-read", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32)
    assert gateway.raw("GET", f"/{bucket}/a", key=None).status == 400
    assert web(f"/api/public?name={bucket}/a")[1]["public"] == "no"


def test_a_file_that_only_its_version_id_reaches_is_not_private(web, gateway, s3, filled) -> None:
    for key, effect, action, expected in [
        ("private", "Allow", "s3:GetObjectVersion", "conditional"),
        ("by-acl", "Deny", "s3:GetObject", "conditional"),
        ("by-acl", "Deny", "s3:GetObject*", "no"),
    ]:
        statement = {"Effect": effect, "Principal": "*", "Action": action, "Resource": f"arn:aws:s3:::{filled}/*"}
        s3.put_bucket_policy(Bucket=filled, Policy=json.dumps({"Statement": [statement]}))
        statuses = [gateway.raw("GET", f"/{filled}/{key}{query}", key=None).status for query in ("", "?versionId=null")]
        assert statuses == [403, 403 if expected == "no" else 200], action
        assert web(f"/api/public?name={filled}/{key}")[1]["public"] == expected, action


def test_a_file_with_a_public_old_version_is_not_private(web, gateway, s3, bucket) -> None:
    def put(count: int) -> str:
        for _ in range(count):
            s3.put_object(Bucket=bucket, Key="a")
        return web(f"/api/public?name={bucket}/a")[1]["public"]

    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="ab", ACL="public-read")
    assert put(2) == "no"
    version = s3.put_object(Bucket=bucket, Key="a", ACL="public-read")["VersionId"]
    s3.delete_object(Bucket=bucket, Key="a")
    assert put(2) == "conditional"
    assert gateway.raw("GET", f"/{bucket}/a?versionId={version}", key=None).status == 200
    assert put(100) == "unknown"


def test_a_public_access_block_stops_share_links(web, s3, filled) -> None:
    name = f"{filled}/private"
    link = "/share?" + web("/api/share", {"name": name})[1]["url"].split("?")[1]
    for flag, status in [("BlockPublicPolicy", 403), ("RestrictPublicBuckets", 403), ("IgnorePublicAcls", 200)]:
        block(s3, filled, flag)
        assert (web(link)[0], web("/api/share", {"name": name})[0]) == (status, status), flag
        assert web(f"/api/public?name={name}")[1]["sharing"] is (status == 200)


@pytest.mark.slow
def test_a_scrape_has_at_most_1000_buckets_and_the_next_one_continues(tmp_path) -> None:
    names = [f"{number:04}".ljust(63, "x") for number in range(1001)]
    with Swarm(tmp_path / "swarm") as swarm:
        gateway = swarm.start_gateway()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            assert set(pool.map(lambda name: gateway.raw("PUT", "/" + name).status, names)) == {200}
        process = Process(swarm.data("web"), "web", "-d", swarm.data(1), "--listen", "127.0.0.1:0")
        swarm.gateways.append(process)
        login = {"Authorization": "Bearer " + swarm.shoal("web", "token").strip()}
        for query, expected, truncated in ("", names[:1000], 1), (f"?after={names[999]}", names[1000:], 0):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", process.port, LIMIT_S)) as connection:
                connection.request("GET", "/metrics/buckets" + query, headers=login)
                text = connection.getresponse().read().decode()
            assert re.findall(r'shoal_bucket_bytes\{bucket="(\w+)"', text) == expected
            assert f"\nshoal_buckets_truncated {truncated}\n" in text
