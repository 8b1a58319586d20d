"""Buckets, their settings and their listings."""

import concurrent.futures
import dataclasses
import time
import xml.etree.ElementTree as ElementTree
from collections.abc import Callable
from typing import Any

import pytest
import urllib3

import signing
from harness import Gateway, Swarm, error_of, wait_for


def put_all(s3, bucket, keys):
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.put_object(Bucket=bucket, Key=key), keys))


def names(s3, **query):
    return [bucket["Name"] for bucket in s3.list_buckets(**query)["Buckets"]]


def expected_listing(keys, prefix, delimiter):
    entries = set()
    for key in keys:
        if key.startswith(prefix):
            end = key.find(delimiter, len(prefix)) if delimiter else -1
            entries.add(key if end < 0 else key[: end + len(delimiter)])
    return sorted(entries, key=str.encode)


def paged_listing(s3, operation, bucket, size, **query):
    entries = []
    for page in s3.get_paginator(operation).paginate(Bucket=bucket, PaginationConfig={"PageSize": size}, **query):
        found = [row["Key"] for row in page.get("Contents", []) + page.get("Versions", [])]
        found += [row["Prefix"] for row in page.get("CommonPrefixes", [])]
        assert len(found) == size or not page["IsTruncated"]
        entries += sorted(found, key=str.encode)
    return entries


def test_a_bucket_is_created_listed_and_deleted(s3, other, bucket):
    assert bucket in names(s3) and bucket not in names(other)
    assert s3.get_bucket_location(Bucket=bucket)["LocationConstraint"] is None
    assert error_of(other.head_bucket, Bucket=bucket)[0] == 403
    s3.put_object(Bucket=bucket, Key="a")
    upload = s3.create_multipart_upload(Bucket=bucket, Key="b")["UploadId"]
    assert error_of(s3.delete_bucket, Bucket=bucket) == (409, "BucketNotEmpty")
    s3.list_parts(Bucket=bucket, Key="b", UploadId=upload)
    s3.delete_object(Bucket=bucket, Key="a")
    s3.delete_bucket(Bucket=bucket)
    assert error_of(s3.list_objects_v2, Bucket=bucket) == (404, "NoSuchBucket")
    assert bucket not in names(s3)
    other.create_bucket(Bucket=bucket)
    assert "Uploads" not in other.list_multipart_uploads(Bucket=bucket)


def test_buckets_are_listed_in_pages(s3):
    wanted = [f"paged-{n}" for n in range(3)]
    for name in wanted:
        s3.create_bucket(Bucket=name)
    first = s3.list_buckets(Prefix="paged-", MaxBuckets=2)
    assert [b["Name"] for b in first["Buckets"]] == wanted[:2]
    assert names(s3, Prefix="paged-", ContinuationToken=first["ContinuationToken"]) == wanted[2:]


def test_invalid_bucket_names_are_refused(gateway):
    for name in ["ab", "a..b", "a-.b", "abc-", "1.2.3.4", "Abc", "a_b", "a" * 64]:
        assert gateway.raw("PUT", f"/{name}").error == (400, "InvalidBucketName"), name


def test_mistake_30_creating_an_existing_bucket_is_a_conflict_and_not_a_denial(swarm, gateway, s3, other, bucket):
    writer = gateway.client(swarm.new_key("rclone-user"))
    swarm.shoal("key", "allow", "rclone-user", f"{bucket}/backups/")
    assert error_of(writer.create_bucket, Bucket=bucket) == (409, "BucketAlreadyOwnedByYou")
    assert error_of(other.create_bucket, Bucket=bucket) == (409, "BucketAlreadyExists")
    assert error_of(writer.create_bucket, Bucket="not-mine") == (403, "AccessDenied")
    s3.create_bucket(Bucket=bucket)


def test_one_of_two_keys_gets_a_bucket(swarm, gateway, tls_gateway, other_key):
    attempts = [(gateway, swarm.main), (tls_gateway, other_key)]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for n in range(3):
            statuses = pool.map(lambda a, n=n: a[0].raw("PUT", f"/contested-{n}", key=a[1]).status, attempts)
            assert sorted(statuses) == [200, 409]


def test_a_bucket_of_the_commands_is_visible_to_keys_with_rights(swarm, gateway, s3):
    swarm.shoal("put", "-", "by-command/a", stdin=b"text")
    reader = gateway.client(swarm.new_key("command-reader"))
    assert names(reader) == []
    swarm.shoal("key", "allow", "command-reader", "by-command", "--read")
    assert names(reader) == ["by-command"]
    assert reader.get_object(Bucket="by-command", Key="a")["Body"].read() == b"text"
    assert error_of(s3.create_bucket, Bucket="by-command") == (409, "BucketAlreadyExists")


def test_a_bucket_keeps_50_tags(s3, bucket):
    tags = [{"Key": f"k{n:02}", "Value": "é" * n} for n in range(50)]
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags})
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags


def test_a_bucket_is_created_with_its_tags_or_not_at_all(s3, bucket):
    def create(name, tags):
        s3.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": tags})

    tags = [{"Key": "a b", "Value": "é"}, {"Key": "team", "Value": ""}]
    too_large = [{"Key": str(n), "Value": "é" * 256} for n in range(50)]
    for invalid in tags + tags, too_large:
        assert error_of(create, f"{bucket}-new", invalid) == (400, "InvalidTag")
    create(f"{bucket}-new", tags)
    assert s3.get_bucket_tagging(Bucket=f"{bucket}-new")["TagSet"] == tags
    create(f"{bucket}-plain", [])
    assert error_of(create, f"{bucket}-plain", tags) == (409, "BucketAlreadyOwnedByYou")
    assert error_of(s3.get_bucket_tagging, Bucket=f"{bucket}-plain") == (404, "NoSuchTagSet")


def test_a_new_bucket_inherits_no_settings(s3, other, anonymous, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": [{"Key": "a b", "Value": "é"}]})
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == [{"Key": "a b", "Value": "é"}]
    anonymous.list_objects_v2(Bucket=bucket)
    s3.delete_bucket(Bucket=bucket)
    other.create_bucket(Bucket=bucket)
    assert error_of(anonymous.list_objects_v2, Bucket=bucket) == (403, "AccessDenied")
    assert error_of(other.get_bucket_tagging, Bucket=bucket) == (404, "NoSuchTagSet")


def test_object_lock_needs_versioning(s3, bucket):
    lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Years": 2}}}
    put_lock, put_versioning = s3.put_object_lock_configuration, s3.put_bucket_versioning
    assert error_of(put_lock, Bucket=bucket, ObjectLockConfiguration=lock) == (409, "InvalidBucketState")
    put_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    put_lock(Bucket=bucket, ObjectLockConfiguration=lock)
    assert s3.get_object_lock_configuration(Bucket=bucket)["ObjectLockConfiguration"] == lock
    assert error_of(put_versioning, Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})[0] == 409


def test_cors(gateway, s3, bucket):
    rule = {"AllowedOrigins": ["https://*.a.test"], "AllowedMethods": ["GET", "PUT"], "AllowedHeaders": ["x-amz-*"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    assert s3.get_bucket_cors(Bucket=bucket)["CORSRules"] == [rule]

    def preflight(origin, method, headers=None):
        sent = {"Origin": origin, "Access-Control-Request-Method": method, "Access-Control-Request-Headers": headers}
        return gateway.raw("OPTIONS", f"/{bucket}/k?uploads", sent, key=None)

    allowed = preflight("https://w.a.test", "PUT", "X-Amz-Date, x-amz-acl")
    assert (allowed.status, allowed.headers["Access-Control-Allow-Methods"]) == (200, "GET, PUT")
    assert preflight("https://w.a.test.evil", "PUT").status == 403
    assert preflight("https://w.a.test", "DELETE").status == 403
    assert preflight("https://w.a.test", "PUT", "x-amz-date,cookie").status == 403
    denied = gateway.raw("GET", f"/{bucket}/k", {"Origin": "https://w.a.test"}, key=None)
    assert (denied.status, denied.headers["Access-Control-Allow-Origin"]) == (403, "https://w.a.test")


def early_errors(gateway, bucket, origin):
    """Yields the responses to requests that fail before the gateway has loaded their bucket."""

    def send(method, target, headers=None, body=b"", **options):
        return gateway.raw(method, f"/{bucket}{target}", {"origin": origin, **(headers or {})}, body, **options)

    def send_form(fields):
        body, kind = urllib3.encode_multipart_formdata({**fields, "file": ("f", b"x")})
        return send("POST", "", {"content-type": kind}, body, key=None)

    for version in "s3", "s3v4":
        client = gateway.client(signature_version=version)
        url = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"}, ExpiresIn=0)
        yield send("GET", "/k?" + url.partition("?")[2], key=None)
        yield send_form(client.generate_presigned_post(bucket, "k", ExpiresIn=-1)["fields"])
    yield send_form({})
    yield send("POST", "", {"content-type": "multipart/form-data"}, key=None)
    yield send("GET", "/k", signer=signing.Signer(gateway.key, age_s=3600))
    yield send("GET", "/k", key=dataclasses.replace(gateway.key, secret_key="wrong"))
    yield send("GET", "/k", key=dataclasses.replace(gateway.key, access_key="unknown"))
    yield send("GET", "/k", {"authorization": "Bearer x"}, key=None)
    yield send("PUT", "/k", {"x-amz-write-offset-bytes": "1"})
    for target in "?replication", "/" + "k" * 1025, "/%FF", "/k%00", "/k?a=%00":
        yield send("GET", target)


def test_every_early_error_has_the_cors_headers_of_its_bucket(swarm, s3, bucket):
    rule = {"AllowedOrigins": ["https://a.test"], "AllowedMethods": ["GET", "PUT", "POST"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    gateway = swarm.start_gateway("--cors-origin", "https://b.test")
    wait_for("the gateway's settings", lambda: gateway.raw("GET", "/_shoal/health", key=None).status == 200)

    def check(name, origin, expected):
        for response in early_errors(gateway, name, origin):
            assert response.status >= 400
            assert response.headers.get_all("Access-Control-Allow-Origin") == expected, response.body

    for _ in "before the gateway has cached the bucket", "afterwards":
        check(bucket, "https://a.test", ["https://a.test"])
        check(bucket, "https://b.test", None)
        denied = gateway.raw("GET", f"/{bucket}/k", {"origin": "https://a.test"}, key=None)
        assert denied.headers.get_all("Access-Control-Allow-Origin") == ["https://a.test"]
    check("missing", "https://b.test", ["https://b.test"])
    check("missing", "https://a.test", None)

    for origin, status in ("https://b.test", 200), ("https://a.test", 404):
        sent = {"origin": origin, "access-control-request-method": "PUT"}
        assert gateway.raw("OPTIONS", "/missing/k", sent, key=None).status == status
    missing = gateway.raw("PUT", "/missing/k", {"origin": "https://b.test"})
    assert (missing.error, missing.headers["Access-Control-Allow-Origin"]) == ((404, "NoSuchBucket"), "https://b.test")
    gateway.stop()


def test_the_gateway_allows_its_origins_in_a_bucket_without_rules(swarm, gateway, s3, bucket):
    allowing = swarm.start_gateway("--cors-origin", "http://a.test:8080", "--cors-origin", "https://*.b.test")

    def preflight(origin, at=allowing):
        sent = {"Origin": origin, "Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "x-any"}
        return at.raw("OPTIONS", f"/{bucket}/k", sent, key=None)

    def allowed():
        origins = "http://a.test:8080", "https://w.b.test", "http://a.test"
        return [origin for origin in origins if preflight(origin).headers["Access-Control-Allow-Origin"] == origin]

    assert "--cors-origin" in preflight("https://w.b.test", gateway).text_of("Message")
    assert allowed() == ["http://a.test:8080", "https://w.b.test"]
    put = allowing.raw("PUT", f"/{bucket}/k", {"Origin": "https://w.b.test"})
    assert put.status == 200 and "ETag" in put.headers["Access-Control-Expose-Headers"]
    assert allowing.raw("GET", f"/{bucket}/k", {"Origin": "https://w.b.test"}, key=None).status == 403
    client = allowing.client()
    assert error_of(client.get_bucket_cors, Bucket=bucket) == (404, "NoSuchCORSConfiguration")
    rule = {"AllowedOrigins": ["http://a.test"], "AllowedMethods": ["PUT"], "AllowedHeaders": ["*"]}
    client.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    assert allowed() == ["http://a.test"]
    allowing.stop()
    for wrong in "", "a.test", "https://a.test/", "https://*.*.test", "https://a.test,https://b.test":
        assert swarm.run("s3", "--listen", "127.0.0.1:0", "--cors-origin", wrong).returncode == 2, wrong


def test_mistake_17_url_encoding_covers_prefixes_and_markers_but_not_tokens(gateway, s3, bucket):
    put_all(s3, bucket, ["a b+1%x", "a b+2%x", "a b+3"])

    def page(query):
        response = gateway.raw("GET", f"/{bucket}?delimiter=%25&encoding-type=url&max-keys=1&prefix=a%20b&{query}")
        assert (response.text_of("Prefix"), response.text_of("Delimiter")) == ("a%20b", "%25")
        return response

    v1, versions = page("marker=a%20"), page("key-marker=a%20&versions=")
    assert (v1.text_of("Marker"), v1.text_of("NextMarker")) == ("a%20", "a%20b%2B1%25")
    assert (versions.text_of("KeyMarker"), versions.text_of("NextKeyMarker")) == ("a%20", "a%20b%2B1%25")
    v2 = page("list-type=2&start-after=a%20")
    assert v2.text_of("StartAfter") == "a%20"
    assert ElementTree.fromstring(v2.body).findtext("{*}CommonPrefixes/{*}Prefix") == "a%20b%2B1%25"
    token = v2.text_of("NextContinuationToken")
    following = s3.list_objects_v2(Bucket=bucket, Delimiter="%", ContinuationToken=token)
    assert following["ContinuationToken"] == token and following["CommonPrefixes"] == [{"Prefix": "a b+2%"}]


@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2", "list_object_versions"])
def test_mistakes_18_and_19_pages_repeat_and_lose_nothing(s3, bucket, operation):
    keys = ["a", "a/", "a/b", "a//c", "a-b--c", "a--", "do/x", "doc", "doc/1", "doc/2/x", "docs/1", "doé/\n", "e"]
    put_all(s3, bucket, keys)
    for prefix, delimiter, size in [("", "/", 1), ("", "--", 2), ("", "é", 5), ("do", "/", 1), ("doc", "", 2)]:
        listed = paged_listing(s3, operation, bucket, size, Prefix=prefix, Delimiter=delimiter)
        assert listed == expected_listing(keys, prefix, delimiter)


def test_versions_are_listed_newest_first_across_pages(s3, bucket):
    s3.put_object(Bucket=bucket, Key="k")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    changes = [s3.put_object, s3.delete_object, s3.put_object]
    written = ["null"] + [change(Bucket=bucket, Key="k")["VersionId"] for change in changes]
    last = s3.put_object(Bucket=bucket, Key="l")["VersionId"]
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket, PaginationConfig={"PageSize": 1})
    rows = [row for page in pages for row in page.get("Versions", []) + page.get("DeleteMarkers", [])]
    assert [row["VersionId"] for row in rows] == [*reversed(written), last]
    assert [row["IsLatest"] for row in rows] == [True, False, False, False, True]


def versioned_keys(s3: Any, bucket: str, count: int) -> dict[str, list[str]]:
    """Stores the versions of two keys at once, so that some share a millisecond. Returns their ids, newest first."""
    put_all(s3, bucket, ["a", "b"])
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    put_all(s3, bucket, ["a"] * (count - 1) + ["b"] * (count - 1))
    rows = s3.list_object_versions(Bucket=bucket)["Versions"]
    return {key: [row["VersionId"] for row in rows if row["Key"] == key] for key in "ab"}


@pytest.mark.parametrize("keep", [0, 3])
@pytest.mark.parametrize("page_size", [1, 4, 5, 12])
def test_versions_can_be_deleted_while_they_are_listed(s3: Any, bucket: str, keep: int, page_size: int) -> None:
    stored = versioned_keys(s3, bucket, 12)
    seen: dict[str, list[str]] = {"a": [], "b": []}
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket, MaxKeys=page_size):
        for row in page["Versions"]:
            seen[row["Key"]].append(row["VersionId"])
            if len(seen[row["Key"]]) > keep:
                s3.delete_object(Bucket=bucket, Key=row["Key"], VersionId=row["VersionId"])
    assert seen == stored
    left = s3.list_object_versions(Bucket=bucket).get("Versions", [])
    assert [row["VersionId"] for row in left] == stored["a"][:keep] + stored["b"][:keep]


def test_a_version_marker_keeps_its_position_while_others_change_the_key(s3: Any, bucket: str) -> None:
    stored = [s3.put_object(Bucket=bucket, Key="a").get("VersionId", "null")]
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for _ in range(5):
        stored.insert(0, s3.put_object(Bucket=bucket, Key="a")["VersionId"])
        time.sleep(0.002)  # without both neighbors of the position, only the time of a version locates it
    marker = s3.list_object_versions(Bucket=bucket, MaxKeys=2)["NextVersionIdMarker"]

    def after(version: str) -> list[str]:
        page = s3.list_object_versions(Bucket=bucket, KeyMarker="a", VersionIdMarker=version)
        return [row["VersionId"] for row in page["Versions"]]

    assert after(stored[1]) == after(marker) == stored[2:]
    for version in stored[1:3]:
        s3.delete_object(Bucket=bucket, Key="a", VersionId=version)
    s3.put_object(Bucket=bucket, Key="a")
    assert after(marker) == stored[3:]
    assert error_of(after, stored[1]) == error_of(after, marker[:-1]) == (400, "InvalidArgument")


def test_other_listings_continue_after_a_deleted_marker(swarm: Swarm, gateway: Gateway, s3: Any, bucket: str) -> None:
    def check(client: Any, operation: str, member: str, remove: Callable[..., object], **options: str) -> None:
        """Deletes the last row of each page."""
        expected, seen = getattr(client, operation)(**options)[member], []
        for page in client.get_paginator(operation).paginate(**options, PaginationConfig={"PageSize": 2}):
            seen += page[member]
            remove(page[member][-1])
        assert seen == expected and len(seen) == 5

    def delete(row: dict[str, str]) -> None:
        s3.delete_object(Bucket=bucket, Key=row["Key"])

    def abort(row: dict[str, str]) -> None:
        s3.abort_multipart_upload(Bucket=bucket, Key=row["Key"], UploadId=row["UploadId"])

    for operation in "list_objects", "list_objects_v2":
        put_all(s3, bucket, "abcde")
        check(s3, operation, "Contents", delete, Bucket=bucket)
    for key in "aaabb":
        s3.create_multipart_upload(Bucket=bucket, Key=key)
    check(s3, "list_multipart_uploads", "Uploads", abort, Bucket=bucket)

    upload = {"Bucket": bucket, "Key": "p", "UploadId": s3.create_multipart_upload(Bucket=bucket, Key="p")["UploadId"]}
    for number in 1, 3:
        s3.upload_part(**upload, PartNumber=number)
    assert [part["PartNumber"] for part in s3.list_parts(**upload, PartNumberMarker=2)["Parts"]] == [3]

    pager = gateway.client(swarm.new_key("pager", "--create-buckets"))
    for n in range(5):
        pager.create_bucket(Bucket=f"{bucket}-page{n}")
    check(pager, "list_buckets", "Buckets", lambda row: pager.delete_bucket(Bucket=row["Name"]))
