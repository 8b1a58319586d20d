"""Put, get, head, copy, delete, tags and checksums."""

import email.utils
import json

import pytest
from harness import error_of
from objects import CHECKSUMS, MIB, base64_of, content, crc32, etag_of, read


@pytest.mark.parametrize("size", [0, 1, 32 * 1024, 32 * 1024 + 1, 128 * 1024 + 1, 2 * MIB + 5])
def test_content_and_md5_etag_survive_at_every_size(s3, bucket, size):
    data = content(size)
    assert s3.put_object(Bucket=bucket, Key="a", Body=data)["ETag"] == etag_of(data)
    assert read(s3, bucket, "a") == data


def test_listing_head_and_get_quote_the_etag_alike(s3, swarm, bucket):
    s3.put_object(Bucket=bucket, Key="by-s3", Body=b"x")
    swarm.shoal("put", "-", f"{bucket}/by-command", stdin=b"x")
    rows = s3.list_objects_v2(Bucket=bucket)["Contents"]
    assert len(rows) == 2
    for row in rows:
        assert row["ETag"][0] == row["ETag"][-1] == '"'
        assert row["ETag"] == s3.head_object(Bucket=bucket, Key=row["Key"])["ETag"]
        assert row["ETag"] == s3.get_object(Bucket=bucket, Key=row["Key"])["ETag"]


def test_a_file_of_the_commands_has_an_etag_that_is_not_taken_for_an_md5(s3, swarm, bucket):
    swarm.shoal("put", "--meta", "colour=red", "-", f"{bucket}/a", stdin=b"one")
    head = s3.head_object(Bucket=bucket, Key="a")
    assert head["ETag"].endswith('-1"')
    assert head["Metadata"] == {"colour": "red"}
    s3.put_object_tagging(Bucket=bucket, Key="a", Tagging={"TagSet": [{"Key": "k", "Value": "v"}]})
    assert read(s3, bucket, "a", IfMatch=head["ETag"]) == b"one"
    swarm.shoal("put", "-", f"{bucket}/a", stdin=b"two")
    assert s3.head_object(Bucket=bucket, Key="a")["ETag"] != head["ETag"]


def test_the_commands_set_content_headers_as_metadata(s3, swarm, bucket):
    meta = ["--meta", "content-type=text/html", "--meta", "Cache-Control: no-cache"]
    swarm.shoal("put", *meta, "-", f"{bucket}/page", stdin=b"<p>")
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=f"{bucket}/page")
    for key in ("page", "copy"):
        head = s3.head_object(Bucket=bucket, Key=key)
        assert (head["ContentType"], head["CacheControl"]) == ("text/html", "no-cache")
    s3.put_object(Bucket=bucket, Key="other", Metadata={"cache-control": "no-cache"})
    assert "CacheControl" not in s3.head_object(Bucket=bucket, Key="other")


def test_the_commands_see_the_content_and_the_metadata(s3, swarm, bucket):
    s3.put_object(Bucket=bucket, Key="d/a", Body=b"text", Metadata={"colour": "red"})
    assert swarm.shoal("get", f"{bucket}/d/a", "-") == "text"
    assert json.loads(swarm.shoal("stat", "--json", f"{bucket}/d/a"))["meta"] == {"colour": "red"}


def test_the_commands_keep_the_s3_data_when_they_copy_and_move(s3, swarm, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"x", ContentType="a/b", Tagging="t=1")
    swarm.shoal("cp", f"{bucket}/a", f"{bucket}/b")
    swarm.shoal("mv", f"{bucket}/b", f"{bucket}/c")
    got = s3.get_object(Bucket=bucket, Key="c")
    assert (got["ETag"], got["ContentType"], got["TagCount"]) == (etag_of(b"x"), "a/b", 1)


def test_only_a_rename_keeps_the_acl_and_the_owner(s3, other, anonymous, swarm, bucket):
    s3.put_bucket_acl(Bucket=bucket, GrantWrite="id=other")
    s3.create_bucket(Bucket=f"{bucket}-to")
    other.put_object(Bucket=bucket, Key="a", Body=b"x", ACL="public-read", ContentType="a/b", Tagging="t=1")
    swarm.shoal("cp", f"{bucket}/a", f"{bucket}/copy")
    swarm.shoal("mv", f"{bucket}/a", f"{bucket}/renamed")
    assert read(anonymous, bucket, "renamed") == b"x"
    assert other.get_object_acl(Bucket=bucket, Key="renamed")["Owner"]["ID"] == "other"
    swarm.shoal("mv", f"{bucket}/renamed", f"{bucket}-to/moved")
    for place in (bucket, "copy"), (f"{bucket}-to", "moved"):
        assert read(s3, *place) == b"x"
        for stranger in anonymous, other:
            assert error_of(read, stranger, *place) == (403, "AccessDenied")


def test_a_move_needs_room_for_the_source_that_versioning_retains(s3, swarm, bucket):
    swarm.shoal("bucket", "set", bucket, "versioning=enabled", "files=1", "size=250")
    s3.put_object(Bucket=bucket, Key="a", Body=b"x" * 100)
    swarm.shoal("mv", f"{bucket}/a", f"{bucket}/b")
    refused = swarm.run("mv", f"{bucket}/b", f"{bucket}/c")
    assert refused.returncode == 1 and b"200 of 250 bytes" in refused.stderr
    assert read(s3, bucket, "b") == b"x" * 100


def test_metadata_may_fill_its_limit(s3, bucket):
    full = {f"key{n:02}": "v" * 27 for n in range(64)}
    s3.put_object(Bucket=bucket, Key="a", Metadata=full)
    assert s3.head_object(Bucket=bucket, Key="a")["Metadata"] == full
    assert error_of(s3.put_object, Bucket=bucket, Key="a", Metadata={**full, "x": ""}) == (400, "MetadataTooLarge")


def test_headers_are_stored_and_can_be_overridden(s3, anonymous, bucket):
    headers = {"ContentType": "a/b", "ContentLanguage": "de", "CacheControl": "no-store", "ContentEncoding": "x"}
    s3.put_object(Bucket=bucket, Key="a", ACL="public-read", **headers)
    assert headers.items() <= s3.head_object(Bucket=bucket, Key="a").items()
    assert s3.get_object(Bucket=bucket, Key="a", ResponseContentType="c/d")["ContentType"] == "c/d"
    assert error_of(anonymous.get_object, Bucket=bucket, Key="a", ResponseContentType="c/d") == (400, "InvalidRequest")


def test_folder_markers_keep_their_type_and_a_key_may_lie_beside_its_folder(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a/", ContentType="httpd/unix-directory")
    for key in "a", "a/b":
        s3.put_object(Bucket=bucket, Key=key, Body=key.encode())
    assert s3.head_object(Bucket=bucket, Key="a/")["ContentType"] == "httpd/unix-directory"
    assert [read(s3, bucket, key) for key in ("a", "a/", "a/b")] == [b"a", b"", b"a/b"]


def test_ranges(s3, gateway, bucket):
    data = content(MIB + 100)
    s3.put_object(Bucket=bucket, Key="a", Body=data)
    size = len(data)
    cases = {"0-0": (0, 1), "5-": (5, size), "-7": (size - 7, size), f"-{size + 1}": (0, size)}
    cases |= {f"{MIB - 1}-{MIB}": (MIB - 1, MIB + 1), f"{size - 1}-{'9' * 30}": (size - 1, size)}
    for text, (start, end) in cases.items():
        response = gateway.raw("GET", f"/{bucket}/a", {"range": f"bytes={text}"})
        assert (response.status, response.headers["content-range"]) == (206, f"bytes {start}-{end - 1}/{size}")
        assert response.body == data[start:end]
    for text in f"{size}-", "-0", "9" * 30 + "-":
        response = gateway.raw("GET", f"/{bucket}/a", {"range": f"bytes={text}"})
        assert (response.error, response.headers["content-range"]) == ((416, "InvalidRange"), f"bytes */{size}")
    for ignored in {"range": "bytes=5-1"}, {"range": "bytes=0-1,3-4"}, {"range": "bytes=0-1", "if-range": '"old"'}:
        response = gateway.raw("GET", f"/{bucket}/a", ignored)
        assert (response.status, response.body) == (200, data)


def test_ranges_of_an_empty_object(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a")
    assert error_of(read, s3, bucket, "a", Range="bytes=0-") == (416, "InvalidRange")
    assert read(s3, bucket, "a", Range="bytes=-8") == b""
    assert read(s3, bucket, "a", PartNumber=1) == b""


def test_every_get_has_last_modified(s3, gateway, bucket):
    etag = s3.put_object(Bucket=bucket, Key="a", Body=content(100_000))["ETag"]
    s3.put_object(Bucket=bucket, Key="empty")
    requests = [("a", {}), ("a", {"range": "bytes=1-2"}), ("a", {"range": "bytes=-2"}), ("a?partNumber=1", {})]
    for target, headers in [*requests, ("a", {"if-none-match": etag}), ("empty", {})]:
        date = gateway.raw("GET", f"/{bucket}/{target}", headers).headers["last-modified"]
        assert email.utils.parsedate_to_datetime(date).year > 2020


def test_conditional_reads(s3, gateway, bucket):
    etag = s3.put_object(Bucket=bucket, Key="a", Body=b"x")["ETag"]
    now, past = gateway.raw("HEAD", f"/{bucket}/a").headers["last-modified"], "Sat, 01 Jan 2000 00:00:00 GMT"
    for headers, status in [
        ({"if-match": f'"other", {etag}'}, 200),
        ({"if-match": etag.strip('"')}, 200),
        ({"if-match": "W/" + etag}, 412),
        ({"if-none-match": "W/" + etag}, 304),
        ({"if-modified-since": now}, 304),
        ({"if-modified-since": "no date"}, 200),
        ({"if-unmodified-since": now}, 200),
        ({"if-unmodified-since": past}, 412),
        ({"if-match": etag, "if-unmodified-since": past}, 200),
        ({"if-none-match": '"other"', "if-modified-since": now}, 200),
    ]:
        assert [gateway.raw(method, f"/{bucket}/a", headers).status for method in ("GET", "HEAD")] == [status] * 2


@pytest.mark.parametrize("size", [3, 200_000])
def test_conditional_puts(s3, bucket, size):
    put = {"Bucket": bucket, "Key": "a", "Body": content(size)}
    assert error_of(s3.put_object, **put, IfMatch=etag_of(b"")) == (404, "NoSuchKey")
    etag = s3.put_object(Bucket=bucket, Key="a", Body=b"first", IfNoneMatch="*")["ETag"]
    assert error_of(s3.put_object, **put, IfNoneMatch="*") == (412, "PreconditionFailed")
    assert error_of(s3.put_object, **put, IfMatch=etag_of(b"")) == (412, "PreconditionFailed")
    assert read(s3, bucket, "a") == b"first"
    s3.put_object(**put, IfMatch=etag)
    assert read(s3, bucket, "a") == put["Body"]


def test_conditional_delete(s3, bucket):
    etag = s3.put_object(Bucket=bucket, Key="a", Body=b"x")["ETag"]
    assert error_of(s3.delete_object, Bucket=bucket, Key="a", IfMatch=etag_of(b"")) == (412, "PreconditionFailed")
    s3.delete_object(Bucket=bucket, Key="a", IfMatch=etag)
    assert error_of(read, s3, bucket, "a") == (404, "NoSuchKey")


def test_delete_objects_takes_a_crc32_and_reports_each_key(s3, gateway, bucket):
    for key in "a", "b&<", "kept":
        s3.put_object(Bucket=bucket, Key=key)
    keys = ["a", "b&<", *(f"missing{n}" for n in range(100))]
    rows = [{"Key": key} for key in keys] + [{"Key": "kept", "VersionId": "bad"}, {"Key": "k" * 1025}]
    result = s3.delete_objects(Bucket=bucket, Delete={"Objects": rows})
    assert [row["Key"] for row in result["Deleted"]] == keys
    assert [row["Code"] for row in result["Errors"]] == ["InvalidArgument", "KeyTooLongError"]
    body = b"<Delete><Object><Key>kept</Key></Object></Delete>"
    for checked, error, left in (b"other", (400, "BadDigest"), 1), (body, (200, None), 0):
        headers = {"x-amz-checksum-crc32": base64_of(crc32(checked))}
        assert gateway.raw("POST", f"/{bucket}?delete", headers, body).error == error
        assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == left
    many = {"Objects": [{"Key": "a"}] * 1001}
    assert error_of(s3.delete_objects, Bucket=bucket, Delete=many) == (400, "MalformedXML")


@pytest.mark.parametrize("algorithm", CHECKSUMS)
def test_a_checksum_is_verified_stored_and_left_out_of_ranges(gateway, bucket, algorithm):
    header, value = f"x-amz-checksum-{algorithm.lower()}", base64_of(CHECKSUMS[algorithm](b"content"))
    assert gateway.raw("PUT", f"/{bucket}/a", {header: value}, b"corrupt").error == (400, "BadDigest")
    assert gateway.raw("HEAD", f"/{bucket}/a").status == 404
    assert gateway.raw("PUT", f"/{bucket}/a", {header: value}, b"content").headers[header] == value
    mode = {"x-amz-checksum-mode": "ENABLED"}
    assert gateway.raw("GET", f"/{bucket}/a", mode).headers[header] == value
    assert header not in gateway.raw("GET", f"/{bucket}/a", {**mode, "range": "bytes=1-3"}).headers


def test_a_streamed_body_with_a_wrong_checksum_replaces_nothing(s3, gateway, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"old")
    headers = {"x-amz-checksum-crc32": base64_of(crc32(b""))}
    assert gateway.raw("PUT", f"/{bucket}/a", headers, content(2 * MIB)).error == (400, "BadDigest")
    assert read(s3, bucket, "a") == b"old"


@pytest.mark.parametrize("name", ["XXHASH64", "XXHASH3", "XXHASH128"])
def test_other_checksum_algorithms_are_refused_by_name(gateway, bucket, name):
    for response in (
        gateway.raw("PUT", f"/{bucket}/a", {f"x-amz-checksum-{name.lower()}": "AAAA"}, b"x"),
        gateway.raw("POST", f"/{bucket}/a?uploads", {"x-amz-checksum-algorithm": name}),
    ):
        assert response.status in (400, 501)
        assert name.lower() in response.text_of("Message").lower()


def test_options_that_would_change_the_meaning_of_a_put_are_refused(s3, bucket):
    assert error_of(s3.put_object, Bucket=bucket, Key="a", WriteOffsetBytes=3) == (501, "NotImplemented")
    assert error_of(s3.put_object, Bucket=bucket, Key="a", ServerSideEncryption="AES256") == (501, "NotImplemented")
    assert error_of(read, s3, bucket, "a") == (404, "NoSuchKey")


def test_a_copy_has_the_etag_and_keeps_or_replaces_the_metadata(s3, bucket):
    data = content(MIB + 1)
    s3.put_object(Bucket=bucket, Key="a +%?", Body=data, Metadata={"m": "1"}, ContentType="a/b", Tagging="t=1")
    copy = {"Bucket": bucket, "CopySource": {"Bucket": bucket, "Key": "a +%?"}}
    assert s3.copy_object(**copy, Key="b")["CopyObjectResult"]["ETag"] == etag_of(data)
    assert error_of(s3.copy_object, **copy, Key="a +%?") == (400, "InvalidRequest")
    assert error_of(s3.copy_object, **copy, Key="b", IfNoneMatch="*") == (412, "PreconditionFailed")
    assert error_of(s3.copy_object, **copy, Key="c", CopySourceIfMatch='"x"') == (412, "PreconditionFailed")
    result = s3.copy_object(**copy, Key="c", ChecksumAlgorithm="SHA1")["CopyObjectResult"]
    assert result["ChecksumSHA1"] == base64_of(CHECKSUMS["SHA1"](data))
    s3.copy_object(**copy, Key="a +%?", MetadataDirective="REPLACE", Metadata={"m": "2"})
    assert s3.head_object(Bucket=bucket, Key="a +%?")["Metadata"] == {"m": "2"}
    s3.delete_object(Bucket=bucket, Key="a +%?")
    kept = s3.get_object(Bucket=bucket, Key="b")
    assert (kept["Metadata"], kept["ContentType"], kept["TagCount"]) == ({"m": "1"}, "a/b", 1)
    assert kept["Body"].read() == data


def test_a_stranger_can_neither_copy_an_object_nor_learn_whether_it_exists(s3, other, bucket):
    s3.put_object(Bucket=bucket, Key="secret", Body=b"x")
    other.create_bucket(Bucket=f"{bucket}-other")
    for key in "secret", "missing":
        assert error_of(read, other, bucket, key) == (403, "AccessDenied")
        copy = {"Bucket": f"{bucket}-other", "Key": "a", "CopySource": f"{bucket}/{key}"}
        assert error_of(other.copy_object, **copy) == (403, "AccessDenied")
    result = other.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "secret"}]})
    assert [row["Code"] for row in result["Errors"]] == ["AccessDenied"]
    assert read(s3, bucket, "secret") == b"x"


def test_tags_change_in_place(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"x", Tagging="b=%26&a")
    before = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert s3.get_object_tagging(Bucket=bucket, Key="a")["TagSet"] == [
        {"Key": "a", "Value": ""},
        {"Key": "b", "Value": "&"},
    ]
    tags = [{"Key": f"{n}" + "語" * 127, "Value": "語" * 256} for n in range(10)]
    s3.put_object_tagging(Bucket=bucket, Key="a", Tagging={"TagSet": tags})
    for bad in [*tags, {"Key": "k", "Value": ""}], tags[:1] * 2, [{"Key": "k" * 129, "Value": ""}]:
        assert error_of(s3.put_object_tagging, Bucket=bucket, Key="a", Tagging={"TagSet": bad}) == (400, "InvalidTag")
    assert s3.get_object_tagging(Bucket=bucket, Key="a")["TagSet"] == tags
    s3.delete_object_tagging(Bucket=bucket, Key="a")
    assert s3.get_object_tagging(Bucket=bucket, Key="a")["TagSet"] == []
    assert s3.list_object_versions(Bucket=bucket)["Versions"] == before


def test_versions_and_delete_markers(s3, gateway, bucket):
    assert "VersionId" not in s3.put_object(Bucket=bucket, Key="a", Body=b"null")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="a", Body=b"one")["VersionId"]
    marker = s3.delete_object(Bucket=bucket, Key="a")["VersionId"]
    response = gateway.raw("GET", f"/{bucket}/a")
    assert (response.status, response.headers["x-amz-delete-marker"]) == (404, "true")
    assert error_of(read, s3, bucket, "a", VersionId=marker) == (405, "MethodNotAllowed")
    assert error_of(read, s3, bucket, "a", VersionId="0" * 32) == (400, "InvalidArgument")
    assert read(s3, bucket, "a", VersionId="null", Range="bytes=-2") == b"ll"
    s3.copy_object(Bucket=bucket, Key="b", CopySource={"Bucket": bucket, "Key": "a", "VersionId": version})
    assert s3.delete_object(Bucket=bucket, Key="a", VersionId=marker)["DeleteMarker"]
    assert read(s3, bucket, "a") == b"one"
    s3.delete_object(Bucket=bucket, Key="a", VersionId=version)
    assert error_of(read, s3, bucket, "a", VersionId=version) == (404, "NoSuchVersion")
    assert (read(s3, bucket, "a"), read(s3, bucket, "b")) == (b"null", b"one")


def test_a_replaced_object_is_no_version_without_versioning(s3, swarm, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"old")
    old = json.loads(swarm.shoal("stat", "--json", f"{bucket}/a"))["version"]
    s3.put_object(Bucket=bucket, Key="a", Body=b"new")
    assert error_of(read, s3, bucket, "a", VersionId=old) == (404, "NoSuchVersion")
