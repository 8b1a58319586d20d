"""The encodings and digests of request bodies."""

import base64
import hashlib
import io
import random
import zlib

import pytest

import signing
from harness import error_of, read_response

DATA = random.Random(1).randbytes(700001)
UNSIGNED = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"


def b64(data):
    return base64.b64encode(data).decode()


def crc32_line(data):
    return "x-amz-checksum-crc32:" + b64(zlib.crc32(data).to_bytes(4, "big"))


def pieces(data, size):
    return [data[at : at + size] for at in range(0, len(data), size)]


def in_chunks(data, size, trailer=""):
    body = b"".join(b"%x\r\n%s\r\n" % (len(piece), piece) for piece in pieces(data, size))
    return body + b"0\r\n" + (trailer and trailer + "\r\n").encode() + b"\r\n"


def put_chunked(gateway, bucket, payload, data=DATA, trailer="", headers=None, tamper=lambda body: body):
    """Sends aws-chunked inside HTTP chunks of another size, without Content-Length."""
    signer = signing.Signer(gateway.key)
    headers = {
        "content-length": None,
        "transfer-encoding": "chunked",
        "content-encoding": "aws-chunked",
        "x-amz-content-sha256": payload,
        "x-amz-decoded-content-length": str(len(data)),
        "x-amz-trailer": trailer.partition(":")[0] or None,
        **(headers or {}),
    }
    head = gateway.head("PUT", f"/{bucket}/k", headers, signer=signer)
    if payload.startswith(SIGNED):
        body = b"".join(map(signer.chunk, [*pieces(data, 65536), b""]))
        body += (signer.trailer(trailer) if trailer else b"") + b"\r\n"
    else:
        body = in_chunks(data, 65536, trailer)
    return gateway.exchange(head + in_chunks(tamper(body), 9973))


def assert_stored(s3, bucket, data):
    stored = s3.get_object(Bucket=bucket, Key="k", ChecksumMode="ENABLED")
    assert stored["Body"].read() == data
    assert stored["ETag"] == f'"{hashlib.md5(data).hexdigest()}"'
    return stored


def assert_absent(s3, bucket):
    assert error_of(s3.get_object, Bucket=bucket, Key="k") == (404, "NoSuchKey")


@pytest.mark.parametrize("encoding", [None, "gzip"])
def test_boto3_sends_a_trailer_over_https(tls_gateway, s3, bucket, encoding):
    client, sent = tls_gateway.client(), {}
    client.meta.events.register("before-send", lambda request, **_: sent.update(request.headers))
    options = {"ContentEncoding": encoding} if encoding else {}
    client.put_object(Bucket=bucket, Key="k", Body=io.BytesIO(DATA), **options)
    assert sent["X-Amz-Content-SHA256"] == UNSIGNED.encode() and b"aws-chunked" in sent["Content-Encoding"]
    stored = assert_stored(s3, bucket, DATA)
    assert stored.get("ContentEncoding") == encoding
    assert stored["ChecksumCRC32"] == crc32_line(DATA).partition(":")[2]


@pytest.mark.parametrize("size", [0, 5, len(DATA)])
@pytest.mark.parametrize("payload", [UNSIGNED, SIGNED, SIGNED + "-TRAILER", "UNSIGNED-PAYLOAD"])
def test_the_framing_is_never_stored(gateway, s3, bucket, payload, size):
    data = DATA[:size]
    assert put_chunked(gateway, bucket, payload, data, "" if payload == SIGNED else crc32_line(data)).status == 200
    assert "ContentEncoding" not in assert_stored(s3, bucket, data)


def test_a_corrupt_chunked_body_stores_nothing(gateway, s3, bucket):
    def flip(body):
        return body[:400000] + bytes([body[400000] ^ 1]) + body[400001:]

    def put(payload, **options):
        return put_chunked(gateway, bucket, payload, **options).error

    trailer = crc32_line(DATA)
    assert put(SIGNED, tamper=flip) == (403, "SignatureDoesNotMatch")
    assert put(SIGNED, tamper=lambda body: in_chunks(DATA, 65536)) == (403, "SignatureDoesNotMatch")
    assert put(SIGNED, tamper=lambda body: body[: body.rindex(b"0;chunk")]) == (400, "IncompleteBody")
    assert put(SIGNED + "-TRAILER", trailer=crc32_line(b"")) == (400, "BadDigest")
    assert put(UNSIGNED, trailer=trailer, tamper=flip) == (400, "BadDigest")
    assert put(UNSIGNED, trailer=trailer, tamper=lambda body: in_chunks(DATA, 999)) == (400, "MalformedTrailerError")
    assert put(UNSIGNED, trailer=trailer, tamper=lambda body: DATA) == (400, "IncompleteBody")
    for size in [len(DATA) - 1, len(DATA) + 1]:
        assert put(UNSIGNED, headers={"x-amz-decoded-content-length": str(size)}) == (400, "IncompleteBody")
    assert put("STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD") == (400, "InvalidArgument")
    assert_absent(s3, bucket)


@pytest.mark.parametrize("size", [5, len(DATA)])
def test_a_wrong_digest_stores_nothing(gateway, s3, bucket, size):
    cases = [
        ("x-amz-content-sha256", signing.sha256(b"other"), "XAmzContentSHA256Mismatch"),
        ("content-md5", b64(bytes(16)), "BadDigest"),
        ("content-md5", "short", "InvalidDigest"),
    ]
    sizes = {"crc32": 4, "crc32c": 4, "crc64nvme": 8, "sha1": 20, "sha256": 32}
    cases += [(f"x-amz-checksum-{name}", b64(bytes(length)), "BadDigest") for name, length in sizes.items()]
    for name, value, code in cases:
        assert gateway.raw("PUT", f"/{bucket}/k", {name: value}, DATA[:size]).error == (400, code)
    assert_absent(s3, bucket)


def test_an_unknown_checksum_is_refused_by_name(gateway, bucket):
    in_header = gateway.raw("PUT", f"/{bucket}/k", {"x-amz-checksum-xxhash64": b64(bytes(8))})
    in_trailer = put_chunked(gateway, bucket, UNSIGNED, b"", "x-amz-checksum-xxhash64:" + b64(bytes(8)))
    for response in [in_header, in_trailer]:
        assert response.status == 400 and "xxhash64" in response.text_of("Message")


@pytest.mark.parametrize("data", [b"", b"data"])
@pytest.mark.parametrize("tls", [False, True])
def test_a_put_with_expect_gets_its_100(gateway, tls_gateway, bucket, data, tls):
    gateway = tls_gateway if tls else gateway
    with gateway.connect() as connection:
        connection.sendall(gateway.head("PUT", f"/{bucket}/k", {"expect": "100-continue"}, data))
        interim = b""
        while not interim.endswith(b"\r\n\r\n"):
            interim += connection.recv(1)
        assert interim.startswith(b"HTTP/1.1 100 ")
        connection.sendall(data)
        assert read_response(connection).status == 200
        connection.sendall(gateway.head("GET", f"/{bucket}/k"))
        assert read_response(connection).body == data


def test_an_empty_put_gets_one_100_and_none_in_http_1_0(gateway, bucket):
    head = gateway.head("PUT", f"/{bucket}/k", {"expect": "100-continue", "connection": "close"})
    for version, interims in (b"HTTP/1.1", 1), (b"HTTP/1.0", 0):
        with gateway.connect() as connection:
            connection.sendall(head.replace(b"HTTP/1.1", version))
            responses = connection.makefile("rb").read()
        assert responses.count(b" 100 Continue") == interims
        assert b" 200 OK" in responses


def test_a_refused_put_with_expect_gets_no_100(gateway, bucket):
    with gateway.connect() as connection:
        connection.sendall(gateway.head("PUT", f"/{bucket}/k", {"expect": "100-continue"}, b"data", key=None))
        assert connection.makefile("rb").readline().startswith(b"HTTP/1.1 403 ")
