"""Multipart uploads."""

import concurrent.futures
import re

import pytest
from harness import error_of, wait_for
from objects import CHECKSUMS, MIB, Upload, base64_of, content, crc32, etag_of, multipart_etag, read

PARTS = [content(5 * MIB, 1), content(1000, 2)]
WHOLE = b"".join(PARTS)


def test_parts_are_hidden_until_they_become_one_object(s3, swarm, bucket):
    upload = Upload(s3, bucket, "a", ContentType="a/b", Metadata={"m": "1"}, Tagging="t=1")
    upload.add(7, b"replaced")
    upload.add(5, b"left out")
    assert [upload.add(n, part)["ETag"] for n, part in zip((2, 7), PARTS)] == [etag_of(part) for part in PARTS]
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0
    page = s3.list_parts(**upload.address, PartNumberMarker=2, MaxParts=1)
    assert ([p["Size"] for p in page["Parts"]], page["NextPartNumberMarker"], page["IsTruncated"]) == ([8], 5, True)

    assert upload.complete([2, 7])["ETag"] == multipart_etag(PARTS)
    got = s3.get_object(Bucket=bucket, Key="a")
    assert (got["ETag"], got["ContentType"], got["Metadata"]) == (multipart_etag(PARTS), "a/b", {"m": "1"})
    assert got["Body"].read() == WHOLE
    assert swarm.run("get", f"{bucket}/a", "-").stdout == WHOLE
    second = s3.get_object(Bucket=bucket, Key="a", PartNumber=2)
    assert (second["PartsCount"], second["Body"].read()) == (2, PARTS[1])
    assert error_of(read, s3, bucket, "a", PartNumber=3) == (416, "InvalidPartNumber")
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_a_repeated_completion_succeeds_again_with_one_version(s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    upload = Upload(s3, bucket, "a")
    upload.add(1, b"x")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        results = [*pool.map(lambda _: upload.complete(), range(4)), upload.complete(IfNoneMatch="*")]
    versions = s3.list_object_versions(Bucket=bucket)["Versions"]
    assert {(r["ETag"], r["VersionId"]) for r in results} == {(v["ETag"], v["VersionId"]) for v in versions}
    assert len(versions) == 1
    assert error_of(upload.complete, [1, 2]) == (404, "NoSuchUpload")


def test_a_failed_completion_has_an_error_status_and_keeps_the_upload(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"old")
    upload = Upload(s3, bucket, "a")
    upload.add(1, b"one")
    upload.add(2, b"two")
    assert error_of(upload.complete) == (400, "EntityTooSmall")
    assert error_of(upload.complete, [2, 1]) == (400, "InvalidPartOrder")
    assert error_of(upload.complete, [3]) == (400, "InvalidPart")
    assert error_of(upload.complete, [1], IfNoneMatch="*") == (412, "PreconditionFailed")
    assert error_of(upload.complete, [1], MpuObjectSize=4) == (400, "InvalidRequest")
    s3.upload_part(**upload.address, PartNumber=1, Body=b"sent again")
    assert error_of(upload.complete, [1]) == (400, "InvalidPart")
    upload.complete([2], IfMatch=etag_of(b"old"))
    assert read(s3, bucket, "a") == b"two"


def test_an_aborted_upload_is_gone(s3, bucket):
    upload = Upload(s3, bucket, "a")
    upload.add(1, b"x")
    assert error_of(s3.list_parts, **{**upload.address, "Key": "b"}) == (404, "NoSuchUpload")
    s3.abort_multipart_upload(**upload.address)
    assert error_of(upload.add, 1, b"x") == error_of(upload.complete) == (404, "NoSuchUpload")
    assert error_of(s3.list_parts, **upload.address) == (404, "NoSuchUpload")


@pytest.mark.parametrize("kind", ["layout=flat", "layout=fs", "versioning=enabled"])
def test_an_abort_of_a_completed_upload_succeeds_and_keeps_the_object(swarm, s3, bucket, kind):
    bucket += "-kind"
    swarm.shoal("bucket", "create", bucket, kind)
    swarm.shoal("key", "allow", "main", bucket, "--owner")
    aborted, completed = Upload(s3, bucket, "a"), Upload(s3, bucket, "a")
    s3.abort_multipart_upload(**aborted.address)
    completed.add(1, b"x")
    completed.complete()
    s3.put_object_tagging(Bucket=bucket, Key="a", Tagging={"TagSet": [{"Key": "done", "Value": "yes"}]})
    for _ in range(2):
        assert s3.abort_multipart_upload(**completed.address)["ResponseMetadata"]["HTTPStatusCode"] == 204
    assert read(s3, bucket, "a") == b"x"
    assert error_of(s3.abort_multipart_upload, **aborted.address) == (404, "NoSuchUpload")
    assert error_of(s3.abort_multipart_upload, **{**completed.address, "Key": "b"}) == (404, "NoSuchUpload")
    s3.delete_object(Bucket=bucket, Key="a")
    assert error_of(s3.abort_multipart_upload, **completed.address) == (404, "NoSuchUpload")


def test_an_upload_is_listed_at_once_by_its_prefix_among_many(s3, bucket):
    keys = [f"repo/{n % 6}/{n:03}/data" for n in range(60)] + ["same"] * 3
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        ids = list(pool.map(lambda key: Upload(s3, bucket, key).id, keys))
    mine = Upload(s3, bucket, "repo/3/new/data")
    assert [u["UploadId"] for u in s3.list_multipart_uploads(Bucket=bucket, Prefix="repo/3/n")["Uploads"]] == [mine.id]
    pages = s3.get_paginator("list_multipart_uploads").paginate(Bucket=bucket, PaginationConfig={"PageSize": 31})
    listed = [(u["Key"], u["UploadId"]) for page in pages for u in page["Uploads"]]
    assert listed == sorted([*zip(keys, ids), ("repo/3/new/data", mine.id)])
    folders = s3.list_multipart_uploads(Bucket=bucket, Prefix="repo/", Delimiter="/")["CommonPrefixes"]
    assert [folder["Prefix"] for folder in folders] == [f"repo/{n}/" for n in range(6)]


def test_a_large_object_moves_by_copied_parts(s3, bucket):
    s3.put_object(Bucket=bucket, Key="from", Body=b"123" + WHOLE[:-10])
    s3.put_object(Bucket=bucket, Key="empty")
    upload = Upload(s3, bucket, "to")
    last = len(WHOLE) - 8
    assert error_of(upload.copy, 1, f"{bucket}/from", CopySourceRange=f"bytes=0-{last + 1}") == (400, "InvalidArgument")
    assert error_of(upload.copy, 1, f"{bucket}/from", CopySourceRange="bytes=0-") == (400, "InvalidArgument")
    assert upload.copy(1, f"{bucket}/from", CopySourceRange=f"bytes=3-{last}")["ETag"] == etag_of(WHOLE[:-10])
    assert upload.copy(2, f"{bucket}/empty")["ETag"] == etag_of(b"")
    s3.delete_object(Bucket=bucket, Key="from")
    upload.complete()
    assert read(s3, bucket, "to") == WHOLE[:-10]


def test_a_short_copied_part_is_verified_by_digest(s3, swarm, bucket):
    def hashed_chunks():
        return int(re.search(r"^shoal_digest_chunks_total (\d+)", swarm.shoal("metrics"), re.M)[1])

    source = content(3 * MIB + 1000, 3)
    s3.put_object(Bucket=bucket, Key="from", Body=source)
    upload = Upload(s3, bucket, "to")
    for first, size in (0, 1), (MIB - 10, 4096), (MIB + 10, 1), (len(source) - 2000, 2000):
        part = upload.copy(1, f"{bucket}/from", CopySourceRange=f"bytes={first}-{first + size - 1}")
        assert part["ETag"] == etag_of(source[first : first + size])

    # The gateway's read covers two chunks entirely. The node also hashes the old and the new chunk as it cuts the part.
    before = hashed_chunks()
    upload.copy(1, f"{bucket}/from", CopySourceRange=f"bytes={MIB}-{2 * MIB - 2}")
    assert hashed_chunks() - before >= 4


def test_a_composite_checksum_has_a_suffix_and_each_part_has_its_own(s3, bucket):
    sha256 = CHECKSUMS["SHA256"]
    upload = Upload(s3, bucket, "a", ChecksumAlgorithm="SHA256")
    assert error_of(upload.add, 1, b"x", ChecksumAlgorithm="CRC32") == (400, "InvalidRequest")
    for number, part in enumerate(PARTS, 1):
        upload.add(number, part, ChecksumAlgorithm="SHA256")
    assert error_of(upload.complete, ChecksumSHA256=base64_of(sha256(WHOLE))) == (400, "BadDigest")
    assert upload.complete()["ChecksumSHA256"] == base64_of(sha256(b"".join(map(sha256, PARTS)))) + "-2"
    own = [base64_of(sha256(part)) for part in PARTS]
    assert s3.get_object(Bucket=bucket, Key="a", PartNumber=2, ChecksumMode="ENABLED")["ChecksumSHA256"] == own[1]
    parts = s3.get_object_attributes(Bucket=bucket, Key="a", ObjectAttributes=["ObjectParts"])["ObjectParts"]["Parts"]
    assert [(p["Size"], p["ChecksumSHA256"]) for p in parts] == list(zip(map(len, PARTS), own))


@pytest.mark.parametrize("algorithm", ["SHA512", "MD5"])
def test_the_listed_checksum_of_a_part_is_compared(s3, gateway, bucket, algorithm):
    digest, header = CHECKSUMS[algorithm], f"x-amz-checksum-{algorithm.lower()}"
    whole = {"x-amz-checksum-algorithm": algorithm, "x-amz-checksum-type": "FULL_OBJECT"}
    assert gateway.raw("POST", f"/{bucket}/a?uploads", whole).error == (400, "InvalidRequest")
    upload = Upload(s3, bucket, "a", ChecksumAlgorithm=algorithm)
    target, element = f"/{bucket}/a?uploadId={upload.id}", f"Checksum{algorithm}"
    etag = gateway.raw("PUT", f"{target}&partNumber=1", {header: base64_of(digest(b"part"))}, b"part").headers["etag"]

    def complete(data):
        part = f"<PartNumber>1</PartNumber><ETag>{etag}</ETag><{element}>{base64_of(digest(data))}</{element}>"
        body = f"<CompleteMultipartUpload><Part>{part}</Part></CompleteMultipartUpload>"
        return gateway.raw("POST", target, body=body.encode())

    assert complete(b"other").error == (400, "InvalidPart")
    assert complete(b"part").text_of(element) == base64_of(digest(digest(b"part"))) + "-1"


def test_a_full_object_crc32_covers_the_content(s3, bucket):
    upload = Upload(s3, bucket, "a", ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    for number, part in enumerate(PARTS, 1):
        upload.add(number, part)
    completed = upload.complete(ChecksumCRC32=base64_of(crc32(WHOLE)), ChecksumType="full_object")
    assert completed["ChecksumType"] == "FULL_OBJECT"
    assert read(s3, bucket, "a", ChecksumMode="ENABLED") == WHOLE


def test_crc64nvme_of_a_multipart_object_is_that_of_the_whole(s3, gateway, bucket):
    upload = Upload(s3, bucket, "a", ChecksumAlgorithm="CRC64NVME")
    for number, part in enumerate(PARTS, 1):
        response = gateway.raw("PUT", f"/{bucket}/a?partNumber={number}&uploadId={upload.id}", body=part)
        upload.parts[number] = response.headers["etag"]
    result = upload.complete()
    headers = {"x-amz-checksum-crc64nvme": result["ChecksumCRC64NVME"]}
    assert gateway.raw("PUT", f"/{bucket}/whole", headers, WHOLE).status == 200
    assert result["ChecksumType"] == "FULL_OBJECT"


@pytest.mark.slow
def test_an_upload_of_more_parts_than_one_page(s3, gateway, bucket):
    upload = Upload(s3, bucket, "a")
    upload.add(1, PARTS[0])
    upload.add(10000, PARTS[1])
    targets = [f"/{bucket}/a?partNumber={n}&uploadId={upload.id}" for n in range(2, 1012)]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert {response.status for response in pool.map(lambda target: gateway.raw("PUT", target), targets)} == {200}
    pages = s3.get_paginator("list_parts").paginate(**upload.address)
    assert [len(page["Parts"]) for page in pages] == [1000, 12]
    assert upload.complete()["ETag"] == multipart_etag(PARTS)


def test_the_bucket_command_aborts_the_uploads_of_a_removed_bucket(s3, other, gateway, swarm, bucket):
    for key in "a", "a", "d/b":
        Upload(s3, bucket, key).add(1, b"private")
    swarm.shoal("bucket", "rm", bucket)
    wait_for("the gateway forgets the bucket", lambda: gateway.raw("HEAD", f"/{bucket}").status == 404)
    other.create_bucket(Bucket=bucket)
    assert "Uploads" not in other.list_multipart_uploads(Bucket=bucket)
