"""Authentication and addressing."""

import urllib.parse

import pytest

import signing
from harness import Key, error_of

ODD_KEYS = ["a+b c", "a//b", "../a/./b", "%41%2F", "a?b#c&d=e", "é€😀", "~!*'()[]:@;,$", "/"]


def target_of(url):
    parts = urllib.parse.urlsplit(url)
    return f"{parts.path}?{parts.query}"


def keys_in(s3, bucket):
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def presign(gateway, version, operation, **params):
    return target_of(gateway.client(signature_version=version).generate_presigned_url(operation, params))


@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_paths_are_encoded_once_and_never_normalized(gateway, s3, bucket, version):
    client = gateway.client(signature_version=version)
    for key in ODD_KEYS:
        client.put_object(Bucket=bucket, Key=key, Body=key.encode())
        url = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": key})
        assert gateway.raw("GET", target_of(url), key=None).body == key.encode()
    assert keys_in(s3, bucket) == sorted(ODD_KEYS)
    assert gateway.raw("GET", f"/{bucket}/a+b%20c").body == b"a+b c"
    assert len(client.list_objects(Bucket=bucket, Prefix="a+b ")["Contents"]) == 1


def test_boto3_presigns_with_version_2_by_default(gateway, s3, bucket):
    url = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "k", "Metadata": {"colour": "red"}})
    assert "AWSAccessKeyId=" in url
    assert gateway.raw("PUT", target_of(url), body=b"data", key=None).status == 200
    assert s3.head_object(Bucket=bucket, Key="k")["Metadata"] == {"colour": "red"}


def test_any_region_is_accepted(gateway, bucket):
    for region in ["us-east-1", "eu-central-2", "auto", ""]:
        assert gateway.raw("GET", f"/{bucket}", signer=signing.Signer(gateway.key, region)).status == 200


@pytest.mark.parametrize(
    "key", [Key("least", "abc", "12345678"), Key("odd", "a/b+c:d=%41&", "é/+= \"\\"), Key("most", "A" * 128, "s" * 128)]
)
def test_imported_keys_sign_requests(swarm, gateway, bucket, key):
    swarm.shoal("key", "import", "--name", key.name, key.access_key, stdin=key.secret_key.encode())
    swarm.shoal("key", "allow", key.name, bucket)
    for version in ["s3", "s3v4"]:
        client = gateway.client(key, signature_version=version)
        client.put_object(Bucket=bucket, Key="k", Body=version.encode())
        url = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
        assert gateway.raw("GET", target_of(url), key=None).body == version.encode()


def test_wrong_credentials_are_refused(gateway, s3, bucket):
    forged = Key("main", gateway.key.access_key, "x" * 40)
    unknown = Key("main", "A" * len(gateway.key.access_key), gateway.key.secret_key)
    for version in ["s3", "s3v4"]:
        for key, code in [(forged, "SignatureDoesNotMatch"), (unknown, "InvalidAccessKeyId")]:
            client = gateway.client(key, signature_version=version)
            assert error_of(client.put_object, Bucket=bucket, Key="k", Body=b"x") == (403, code)
    late = signing.Signer(gateway.key, age_s=1200)
    assert gateway.raw("PUT", f"/{bucket}/k", signer=late).error == (403, "RequestTimeTooSkewed")
    for header in ["Bearer x", "AWS x", "AWS4-HMAC-SHA256 Signature=0"]:
        assert gateway.raw("PUT", f"/{bucket}/k", {"authorization": header}, key=None).status == 400
    assert keys_in(s3, bucket) == []


def test_a_wrong_signature_is_refused_before_the_body(gateway, bucket):
    forged = Key("main", gateway.key.access_key, "x" * 40)
    for payload in ["UNSIGNED-PAYLOAD", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"]:
        headers = {"x-amz-content-sha256": payload, "content-length": str(1 << 30)}
        assert gateway.raw("PUT", f"/{bucket}/k", headers, key=forged).error == (403, "SignatureDoesNotMatch")


@pytest.mark.parametrize("version, code", [("s3", "SignatureDoesNotMatch"), ("s3v4", "AccessDenied")])
def test_a_presigned_put_cannot_become_a_copy(gateway, s3, bucket, version, code):
    s3.put_object(Bucket=bucket, Key="secret", Body=b"secret")
    target = presign(gateway, version, "put_object", Bucket=bucket, Key="k")
    assert gateway.raw("PUT", target, {"x-amz-copy-source": f"{bucket}/secret"}, key=None).error == (403, code)
    for extra in [f"&x-amz-copy-source={bucket}/secret", "&x-amz-acl=public-read", "&acl", "&legal-hold"]:
        assert gateway.raw("PUT", target + extra, key=None).error == (403, "SignatureDoesNotMatch")
    assert keys_in(s3, bucket) == ["secret"]


def test_a_header_cannot_replace_the_hash_in_a_presigned_url(gateway, bucket):
    signer, path, digest = signing.Signer(gateway.key), f"/{bucket}/k", signing.sha256(b"agreed")
    fields = {"Algorithm": signing.ALGORITHM, "Content-Sha256": digest, "Credential": signer.credential}
    fields |= {"Date": signer.date, "Expires": 900, "SignedHeaders": "host"}
    query = urllib.parse.urlencode({f"X-Amz-{name}": value for name, value in fields.items()})
    request = "\n".join(["PUT", path, query, f"host:{gateway.host}", "", "host", digest])
    target = f"{path}?{query}&X-Amz-Signature={signer.sign('', signing.sha256(request.encode()))}"
    assert gateway.raw("PUT", target, body=b"agreed", key=None).status == 200
    assert gateway.raw("PUT", target, body=b"other", key=None).error == (400, "XAmzContentSHA256Mismatch")
    unsigned = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    assert gateway.raw("PUT", target, unsigned, b"other", key=None).error == (403, "AccessDenied")


def test_a_presigned_get_cannot_become_a_listing(gateway, bucket):
    target = presign(gateway, "s3", "get_object", Bucket=bucket, Key="/")
    assert gateway.raw("GET", target.replace("//?", "/?"), key=None).error == (403, "SignatureDoesNotMatch")


def test_a_presigned_part_cannot_become_a_put(gateway, s3, bucket):
    target = presign(gateway, "s3", "upload_part", Bucket=bucket, Key="k", UploadId="u", PartNumber=1)
    merged = target.replace("uploadId=u&", "").replace("partNumber=1", "partNumber=1%26uploadId=u")
    assert "&uploadId" not in merged and "?uploadId" not in merged
    assert gateway.raw("PUT", merged, key=None).error == (403, "SignatureDoesNotMatch")


@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_a_presigned_url_expires(gateway, bucket, version):
    url = gateway.client(signature_version=version).generate_presigned_url("list_objects", {"Bucket": bucket}, 0)
    response = gateway.raw("GET", target_of(url), key=None)
    assert (response.status, response.text_of("Message")) == (403, "Request has expired")


def test_a_mismatch_names_the_signed_headers(gateway, bucket):
    head = gateway.head("GET", f"/{bucket}", {"accept-encoding": "identity"})
    response = gateway.exchange(head.replace(b"identity", b"gzip"))
    assert response.error == (403, "SignatureDoesNotMatch")
    assert "accept-encoding;content-length;host" in response.text_of("Message")
    assert "accept-encoding:gzip\n" in response.text_of("CanonicalRequest")
    assert response.text_of("AWSAccessKeyId") == gateway.key.access_key


def test_the_host_can_name_the_bucket(swarm, s3, bucket):
    gateway = swarm.start_gateway("--domain", "example.test", "--domain", "s3.example.test")
    for domain in ["s3.example.test", "Example.Test:443", "localhost"]:
        host = {"host": f"{bucket}.{domain}"}
        assert gateway.raw("PUT", "/dir/k", host, b"data").status == 200
        assert gateway.raw("GET", "/?list-type=2", host).text_of("Name") == bucket
    assert keys_in(s3, bucket) == ["dir/k"]
    assert gateway.raw("GET", f"/{bucket}/dir/k", {"host": "s3.example.test"}).body == b"data"
    response = gateway.raw("GET", "/?list-type=2", {"host": f"{bucket}.unknown.test"})
    assert response.status == 400 and "--domain" in response.text_of("Message")


def post(gateway, bucket, fields, content, headers=None):
    parts = [(f'name="{name}"', value.encode()) for name, value in fields.items()]
    parts.append(('name="file"; filename="C:\\photos\\cat.jpg"', content))
    body = b"".join(b"--XX\r\nContent-Disposition: form-data; %s\r\n\r\n%s\r\n" % (n.encode(), v) for n, v in parts)
    headers = {"content-type": "multipart/form-data; boundary=XX", **(headers or {})}
    return gateway.raw("POST", f"/{bucket}", headers, body + b"--XX--\r\n", key=None)


@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_a_form_is_limited_by_its_policy(gateway, s3, bucket, version):
    client = gateway.client(signature_version=version)
    conditions = [["content-length-range", 2, 400000]]
    fields = client.generate_presigned_post(bucket, "in/${filename}", Conditions=conditions)["fields"]
    signature = "signature" if version == "s3" else "x-amz-signature"
    expired = client.generate_presigned_post(bucket, "k", ExpiresIn=-1)["fields"]
    assert post(gateway, bucket, expired, b"data").error == (403, "AccessDenied")
    assert post(gateway, bucket, {**fields, signature: "0"}, b"data").error == (403, "SignatureDoesNotMatch")
    assert post(gateway, bucket, {**fields, "key": "out"}, b"data").error == (403, "AccessDenied")
    assert post(gateway, bucket, {**fields, "acl": "public-read"}, b"data").error == (403, "AccessDenied")
    assert post(gateway, bucket, {"key": "k"}, b"data").error == (403, "AccessDenied")
    assert post(gateway, bucket, {"key": "k", signature: "0"}, b"data").error == (400, "InvalidArgument")
    assert post(gateway, bucket, {"key": "x" * 40000}, b"").error == (400, "MaxPostPreDataLengthExceededError")
    assert post(gateway, bucket, fields, b"x").error == (400, "EntityTooSmall")
    assert post(gateway, bucket, fields, b"x" * 400001).error == (400, "EntityTooLarge")
    assert keys_in(s3, bucket) == []

    content = b"\r\n--X" * 80000
    assert post(gateway, bucket, fields, content, {"x-amz-meta-unsigned": "1"}).status == 204
    stored = s3.get_object(Bucket=bucket, Key="in/cat.jpg")
    assert (stored["Body"].read(), stored["Metadata"]) == (content, {})


def test_the_field_of_the_signature_selects_the_version_of_a_form(gateway, bucket):
    clients = [gateway.client(signature_version=version) for version in ("s3", "s3v4")]
    v2, v4 = (client.generate_presigned_post(bucket, "k")["fields"] for client in clients)
    unsigned_v4 = {name: v4[name] for name in ("x-amz-algorithm", "x-amz-credential", "x-amz-date")}
    empty_v4 = dict.fromkeys([*unsigned_v4, "x-amz-signature"], "")
    for stray in unsigned_v4, empty_v4, {"x-amz-credential": "x"}, {"x-amz-signature": "x"}:
        assert post(gateway, bucket, v2 | stray, b"x").status == 204, stray
        assert post(gateway, bucket, v2 | stray | {"signature": "0"}, b"x").error == (403, "SignatureDoesNotMatch")
        assert post(gateway, bucket, v2 | stray | {"x-amz-acl": "public-read"}, b"x").error == (403, "AccessDenied")
    for stray in {"AWSAccessKeyId": "x"}, {"AWSAccessKeyId": "", "signature": ""}, {"signature": "x"}:
        assert post(gateway, bucket, v4 | stray, b"x").status == 204, stray
    assert post(gateway, bucket, {"key": "k", **unsigned_v4}, b"x").error == (400, "InvalidArgument")
