"""Defaults and error codes in which servers differ, and the gateway follows Amazon S3."""

import pytest
from objects import CHECKSUMS, MIB, Upload, base64_of, content, crc32

INVALID_REQUEST = (400, "InvalidRequest")
INVALID_ARGUMENT = (400, "InvalidArgument")


@pytest.fixture(scope="module")
def plain(gateway):
    """A client that sends no checksums."""
    return gateway.client(request_checksum_calculation="when_required")


def crc64_of(s3, bucket, key):
    head = s3.head_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")
    assert head["ChecksumType"] == "FULL_OBJECT"
    return head["ChecksumCRC64NVME"]


@pytest.mark.parametrize("size", [0, 15, 16, 33, 200_003])
def test_an_object_without_a_checksum_gets_crc64nvme(plain, bucket, size):
    data = content(size)
    expected = base64_of(CHECKSUMS["CRC64NVME"](data))
    assert plain.put_object(Bucket=bucket, Key="a", Body=data)["ChecksumCRC64NVME"] == expected
    plain.copy_object(Bucket=bucket, Key="b", CopySource=f"{bucket}/a")
    assert crc64_of(plain, bucket, "a") == crc64_of(plain, bucket, "b") == expected


def test_an_upload_without_a_checksum_gets_crc64nvme(plain, bucket):
    parts = [content(5 * MIB), b"last"]
    plain.put_object(Bucket=bucket, Key="whole", Body=b"".join(parts))
    plain.put_object(Bucket=bucket, Key="last", Body=parts[1])
    upload = Upload(plain, bucket, "a")
    upload.add(1, parts[0])
    assert "ChecksumCRC64NVME" not in upload.copy(2, f"{bucket}/last")
    upload.complete()
    assert crc64_of(plain, bucket, "a") == crc64_of(plain, bucket, "whole")


def test_an_upload_of_copied_ranges_gets_crc64nvme(plain, bucket):
    plain.put_object(Bucket=bucket, Key="source", Body=b"content")
    upload = Upload(plain, bucket, "a")
    upload.copy(1, f"{bucket}/source", CopySourceRange="bytes=1-3")
    upload.complete()
    assert crc64_of(plain, bucket, "a") == base64_of(CHECKSUMS["CRC64NVME"](b"ont"))


def test_a_completion_ignores_no_checksum(s3, gateway, bucket):
    upload = Upload(s3, bucket, "a", ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    etag = upload.add(1, b"data")["ETag"]
    right = {"x-amz-checksum-crc32": base64_of(crc32(b"data"))}

    def complete(headers, number=1):
        part = f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
        body = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
        return gateway.raw("POST", f"/{bucket}/a?uploadId={upload.id}", headers, body).error

    assert complete({**right, "x-amz-checksum-crc32c": "AAAAAA=="}) == INVALID_REQUEST
    assert complete({"x-amz-checksum-xxhash64": base64_of(bytes(8))}) == INVALID_REQUEST
    assert complete({"x-amz-checksum-sha512": base64_of(bytes(64))}) == (400, "BadDigest")
    assert complete({"x-amz-checksum-crc32": "bad"}) == INVALID_REQUEST
    assert complete(right, -1) == complete(right, 0) == INVALID_ARGUMENT
    assert complete(right) == (200, None)


@pytest.mark.parametrize(
    "method, target, headers, error",
    [
        ("PUT", "/k", {"x-amz-checksum-sha256": "bad"}, INVALID_REQUEST),
        ("PUT", "/k", {"x-amz-object-lock-mode": "COMPLIANCE"}, INVALID_ARGUMENT),
        ("GET", "/k?attributes", {"x-amz-object-attributes": ""}, INVALID_REQUEST),
        ("PUT", "?object-lock", {}, (400, "MissingRequestBodyError")),
        ("PUT", "?acl", {}, (400, "MissingSecurityHeader")),
        ("POST", "/k", {}, (405, "MethodNotAllowed")),
        ("POST", "", {"content-type": "application/json"}, (412, "PreconditionFailed")),
        ("OPTIONS", "/k", {"origin": "", "access-control-request-method": "GET"}, (400, "BadRequest")),
        ("OPTIONS", "/k", {"origin": "https://a.test", "access-control-request-method": "get"}, (400, "BadRequest")),
    ],
)
def test_the_error_code_of_a_malformed_request(gateway, bucket, method, target, headers, error):
    assert gateway.raw(method, f"/{bucket}{target}", headers).error == error


def test_an_acl_cannot_be_in_both_the_headers_and_the_body(gateway, bucket):
    response = gateway.raw("PUT", f"/{bucket}?acl", {"x-amz-acl": "private"}, b"<AccessControlPolicy/>")
    assert response.error == (400, "UnexpectedContent")


def test_a_url_for_more_than_a_week_is_malformed(gateway, bucket):
    url = gateway.client(signature_version="s3v4").generate_presigned_url("list_objects", {"Bucket": bucket}, 604801)
    response = gateway.raw("GET", url.removeprefix(gateway.url), key=None)
    assert response.error == (400, "AuthorizationQueryParametersError")


def test_a_preflight_response_names_headers_in_lowercase(gateway, s3, bucket):
    rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["PUT"], "AllowedHeaders": ["*"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    sent = {"origin": "https://a.test", "access-control-request-method": "PUT", "access-control-request-headers": "X-A"}
    assert gateway.raw("OPTIONS", f"/{bucket}/k", sent, key=None).headers["access-control-allow-headers"] == "x-a"


def test_a_lifecycle_configuration_has_the_default_that_terraform_waits_for(s3, bucket):
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    stored = s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    assert stored["TransitionDefaultMinimumObjectSize"] == "all_storage_classes_128K"
