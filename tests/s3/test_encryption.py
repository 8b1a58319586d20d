"""Encryption with the client's key (SSE-C)."""

import pytest
from harness import error_of
from objects import CHECKSUMS, MIB, Upload, base64_of, content, crc32, etag_of, read

SEGMENT = 64 * 1024
KEY, OTHER_KEY = ({"SSECustomerAlgorithm": "AES256", "SSECustomerKey": letter * 32} for letter in "ab")


def of_source(key):
    return {"CopySource" + name: value for name, value in key.items()}


@pytest.mark.parametrize("size", [0, 1, SEGMENT, SEGMENT + 1, 3 * SEGMENT, 3 * SEGMENT + 1])
def test_content_survives_at_every_size(s3, bucket, size):
    data = content(size)
    s3.put_object(Bucket=bucket, Key="a", Body=data, **KEY)
    got = s3.get_object(Bucket=bucket, Key="a", ChecksumMode="ENABLED", **KEY)
    assert (got["Body"].read(), got["ChecksumCRC32"]) == (data, base64_of(crc32(data)))
    assert s3.list_objects_v2(Bucket=bucket)["Contents"][0]["Size"] == size


def test_nothing_is_readable_without_the_key(s3, swarm, bucket):
    data = b"the plain text"
    assert s3.put_object(Bucket=bucket, Key="a", Body=data, **KEY)["ETag"] != etag_of(data)
    assert error_of(read, s3, bucket, "a") == (400, "InvalidRequest")
    assert error_of(read, s3, bucket, "a", **OTHER_KEY) == (400, "InvalidArgument")
    assert error_of(s3.copy_object, Bucket=bucket, Key="b", CopySource=f"{bucket}/a") == (400, "InvalidRequest")
    stored = swarm.run("get", f"{bucket}/a", "-").stdout
    assert len(stored) > len(data) and data not in stored


def test_the_longest_checksum_survives_encryption(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"data", ChecksumAlgorithm="SHA512", **KEY)
    head = s3.head_object(Bucket=bucket, Key="a", ChecksumMode="ENABLED", **KEY)
    assert head["ChecksumSHA512"] == base64_of(CHECKSUMS["SHA512"](b"data"))


def test_ranges_cross_segments_and_parts(s3, bucket):
    parts = [content(5 * MIB + 77, 1), content(SEGMENT + 5, 2)]
    whole, border = b"".join(parts), len(parts[0])
    upload = Upload(s3, bucket, "a", common=KEY, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    assert error_of(s3.upload_part, **{**upload.address, **OTHER_KEY}, PartNumber=1) == (400, "InvalidArgument")
    upload.add(3, parts[0])
    upload.add(9, parts[1])
    assert upload.complete()["ChecksumCRC32"] == base64_of(crc32(whole))
    assert read(s3, bucket, "a", **KEY) == whole
    assert read(s3, bucket, "a", PartNumber=2, **KEY) == parts[1]
    edges = [0, SEGMENT - 1, SEGMENT, border - 1, border, border + SEGMENT, len(whole) - 1]
    for first, last in [*zip(edges, edges), *zip(edges, edges[1:]), (border - 100, len(whole) + 5)]:
        assert read(s3, bucket, "a", Range=f"bytes={first}-{last}", **KEY) == whole[first : last + 1]


@pytest.mark.parametrize(("source", "target"), [({}, KEY), (KEY, {}), (KEY, KEY), (KEY, OTHER_KEY)])
def test_a_copy_changes_the_key(s3, bucket, source, target):
    data = content(MIB + 3)
    s3.put_object(Bucket=bucket, Key="a", Body=data, **source)
    s3.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a", **of_source(source), **target)
    assert read(s3, bucket, "b", ChecksumMode="ENABLED", **target) == data
    upload = Upload(s3, bucket, "c", common=target)
    upload.copy(1, f"{bucket}/a", CopySourceRange="bytes=70000-200000", **of_source(source))
    upload.complete()
    assert read(s3, bucket, "c", **target) == data[70000:200001]
