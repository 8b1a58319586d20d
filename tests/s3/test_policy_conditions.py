"""Every condition key with every action: the gateway refuses the policy, or a real request obeys it."""

import json
import pathlib
import re
import socket
import ssl
from typing import Any

import pytest

from harness import Gateway, Key, Swarm, error_of, read_response

TAGGING = b"<Tagging><TagSet><Tag><Key>t</Key><Value>1</Value></Tag></TagSet></Tagging>"
RETENTION = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z"}

# Requests for each action, as "METHOD TARGET". VERSION is that of the object k, and LOCKED that of the object "locked".
REQUESTS = {
    "GetObject": "GET /k",
    "GetObjectVersion": "GET /k?versionId=VERSION",
    "GetObjectAttributes": "GET /k?attributes=",
    "GetObjectVersionAttributes": "GET /k?attributes=&versionId=VERSION",
    "PutObject": "PUT /new",
    "AbortMultipartUpload": "DELETE /k?uploadId=VERSION",
    "ListMultipartUploadParts": "GET /k?uploadId=VERSION",
    **{
        f"{verb}Object{version}{name}": f"{verb.upper()} /k?{name.lower()}={selector}"
        for verbs, name in [("Get Put", "Acl"), ("Get Put Delete", "Tagging")]
        for verb in verbs.split()
        for version, selector in [("", ""), ("Version", "&versionId=VERSION")]
    },
    "GetObjectRetention": "GET /k?retention=",
    "PutObjectRetention": "PUT /k?retention=",
    "GetObjectLegalHold": "GET /k?legal-hold=",
    "PutObjectLegalHold": "PUT /k?legal-hold=",
    "BypassGovernanceRetention": "DELETE /locked?versionId=LOCKED",
    "DeleteObject": "DELETE /k",
    "DeleteObjectVersion": "DELETE /k?versionId=VERSION",
    "ListBucket": "GET ",
    "ListBucketVersions": "GET ?versions=",
    "ListBucketMultipartUploads": "GET ?uploads=",
    "GetBucketLocation": "GET ?location=",
    "GetBucketRequestPayment": "GET ?requestPayment=",
    "GetBucketPolicyStatus": "GET ?policyStatus=",
    "DeleteBucket": "DELETE ",
    **{
        f"{verb}{name}": f"{verb.upper()} ?{selector}="
        for name, selector in [
            ("BucketVersioning", "versioning"),
            ("BucketObjectLockConfiguration", "object-lock"),
            ("BucketAcl", "acl"),
            ("BucketCORS", "cors"),
            ("BucketWebsite", "website"),
            ("BucketNotification", "notification"),
            ("LifecycleConfiguration", "lifecycle"),
            ("EncryptionConfiguration", "encryption"),
            ("BucketTagging", "tagging"),
            ("BucketPublicAccessBlock", "publicAccessBlock"),
            ("BucketOwnershipControls", "ownershipControls"),
            ("BucketPolicy", "policy"),
        ]
        for verb in ("Get", "Put")
    },
    "DeleteBucketWebsite": "DELETE ?website=",
    "DeleteBucketPolicy": "DELETE ?policy=",
}
# A put needs these actions if it has these headers.
IN_A_PUT = {
    "PutObjectAcl": {"x-amz-acl": "public-read"},
    "PutObjectTagging": {"x-amz-tagging": "t=1"},
    "PutObjectRetention": RETENTION,
    "PutObjectLegalHold": {"x-amz-object-lock-legal-hold": "OFF"},
}

# Each key has an operator, a value that matches, one that does not, an action that must accept it, and the headers or
# the query that give it that value.
KEYS: dict[str, tuple[str, str, str, str, Any]] = {
    "aws:SourceIp": ("IpAddress", "127.0.0.0/8", "10.0.0.0/8", "DeleteBucket", {}),
    "aws:SecureTransport": ("Bool", "false", "true", "DeleteBucket", {}),
    "aws:PrincipalArn": ("ArnLike", "arn:aws:iam::123456789012:user/oth*", "arn:aws:iam::no:root", "DeleteBucket", {}),
    "s3:TlsVersion": ("Null", "true", "false", "DeleteBucket", {}),
    "aws:CurrentTime": ("DateGreaterThan", "2001-01-01T00:00:00Z", "2999-01-01T00:00:00Z", "DeleteBucket", {}),
    "aws:EpochTime": ("NumericGreaterThan", "1", "99999999999", "DeleteBucket", {}),
    **{
        key: ("StringEquals", value, "no", action, given)
        for key, value, action, given in [
            ("aws:username", "other", "DeleteBucket", {}),
            ("aws:userid", "other", "DeleteBucket", {}),
            ("aws:PrincipalType", "User", "DeleteBucket", {}),
            ("aws:Referer", "r", "DeleteBucket", {"referer": "r"}),
            ("aws:UserAgent", "u", "DeleteBucket", {"user-agent": "u"}),
            ("s3:signatureversion", "AWS4-HMAC-SHA256", "DeleteBucket", {}),
            ("s3:authType", "REST-HEADER", "DeleteBucket", {}),
            ("s3:versionid", "VERSION", "DeleteObjectVersion", {}),
            ("s3:prefix", "p", "ListBucket", "prefix=p"),
            ("s3:delimiter", "d", "ListBucket", "delimiter=d"),
            ("s3:max-keys", "7", "ListBucket", "max-keys=7"),
            ("s3:ExistingObjectTag/t", "1", "GetObject", {}),
            ("s3:RequestObjectTag/t", "1", "PutObject", {"x-amz-tagging": "t=1"}),
            ("s3:RequestObjectTagKeys", "t", "PutObject", {"x-amz-tagging": "t=1"}),
        ]
    },
    "s3:x-amz-content-sha256": ("StringLike", "?*", "no", "DeleteBucket", {}),
    "s3:x-amz-copy-source": ("StringLike", "/*/k", "no", "PutObject", {"x-amz-copy-source": "BUCKET/k"}),
    **{
        f"s3:{header}": ("StringEquals", value, "no", "PutObject", {header: value})
        for header, value in [
            ("if-match", "*"),
            ("if-none-match", "x"),
            ("x-amz-acl", "public-read"),
            *((f"x-amz-grant-{p}", "id=main") for p in ("full-control", "read", "read-acp", "write", "write-acp")),
            ("x-amz-metadata-directive", "COPY"),
            ("x-amz-server-side-encryption", "AES256"),
            ("x-amz-server-side-encryption-aws-kms-key-id", "k"),
            ("x-amz-server-side-encryption-customer-algorithm", "AES256"),
            ("x-amz-storage-class", "GLACIER"),
            ("x-amz-website-redirect-location", "/k"),
        ]
    },
}


def test_the_tables_have_every_action_and_key() -> None:
    source = pathlib.Path(__file__).parents[2] / "cli/gateways/s3/auth"
    assert set(re.findall(r'X\(\w+, "(\w+)"', (source / "actions.h").read_text())) == set(REQUESTS)
    conditions = (source / "policy_condition.c").read_text()
    keys = re.findall(r'\{"(\w+:[^"]+)", FROM', conditions) + re.findall(r'HEADER_KEY\("([^"]+)"', conditions)
    assert {key if ":" in key else f"s3:{key}" for key in keys} == {re.sub("/t$", "/", key) for key in KEYS}


@pytest.mark.parametrize("key", KEYS)
def test_a_denial_is_refused_or_enforced(gateway: Gateway, s3: Any, other_key: Key, bucket: str, key: str) -> None:
    operator, matching, different, accepted_by, given = KEYS[key]
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="k", Tagging="t=1")["VersionId"]
    locked = gateway.raw("PUT", f"/{bucket}/locked", RETENTION).headers["x-amz-version-id"]

    def deny(action: str, value: str) -> bool:
        value = value.replace("VERSION", version)
        everything = {"Principal": "*", "Resource": "*"}
        denial = {"Effect": "Deny", "Action": f"s3:{action}", "Condition": {operator: {key: value}}, **everything}
        text = json.dumps({"Statement": [{"Effect": "Allow", "Action": "*", **everything}, denial]})
        result = gateway.raw("PUT", f"/{bucket}?policy=", body=text.encode()).error
        assert result in [(204, None), (400, "MalformedPolicy")]
        return result[0] == 204

    def status_of(action: str) -> int:
        in_put = action in IN_A_PUT and key.startswith("s3:") and "Existing" not in key
        method, target = REQUESTS["PutObject" if in_put else action].split(" ")
        headers = dict(IN_A_PUT[action]) if in_put else {}
        if isinstance(given, str):
            target += ("&" if "?" in target else "?") + given
        else:
            headers.update({name: value.replace("BUCKET", bucket) for name, value in given.items()})
        if "grant" in key:
            headers.pop("x-amz-acl", None)
        if "copy-source" in key:
            headers["x-amz-tagging-directive"] = "REPLACE"
        if "Attributes" in action:
            headers["x-amz-object-attributes"] = "ETag"
        if "Bypass" in action:
            headers["x-amz-bypass-governance-retention"] = "true"
        body = TAGGING if method == "PUT" and "/k?tagging" in target else b""
        target = target.replace("VERSION", version).replace("LOCKED", locked)
        return gateway.raw(method, f"/{bucket}{target}", headers, body, key=other_key).status

    accepted = []
    for action in REQUESTS:
        if deny(action, matching):
            accepted.append(action)
            assert status_of(action) in ((403, 501) if "encryption" in key else (403,)), action
    assert accepted_by in accepted
    assert deny(accepted_by if len(accepted) < len(REQUESTS) else "*", different)
    assert status_of(accepted_by) != 403


def set_policy(s3: Any, bucket: str, effect: str, action: str, condition: Any) -> None:
    statement = {"Effect": effect, "Principal": "*", "Action": action, "Resource": "*", "Condition": condition}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [statement]}))


def test_no_other_spelling_of_a_version_evades_a_denial(gateway: Gateway, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    kept, free = (s3.put_object(Bucket=bucket, Key=key)["VersionId"] for key in "kl")
    in_marker = s3.list_object_versions(Bucket=bucket, MaxKeys=2)["NextVersionIdMarker"][:32]
    assert s3.head_object(Bucket=bucket, Key="k", VersionId=in_marker)["VersionId"] == "null"
    set_policy(s3, bucket, "Deny", "s3:*ObjectVersion", {"StringEquals": {"s3:VersionId": ["null", kept]}})
    spellings = ["null", in_marker, "f" * 32, kept, kept.upper()]
    for version in spellings:
        for method in "GET", "DELETE":
            assert gateway.raw(method, f"/{bucket}/k?versionId={version}").status == 403, (method, version)
    rows = [{"Key": "k", "VersionId": version} for version in spellings] + [{"Key": "l", "VersionId": free}]
    assert s3.delete_objects(Bucket=bucket, Delete={"Objects": rows})["Deleted"] == rows[-1:]
    assert [row["VersionId"] for row in s3.list_object_versions(Bucket=bucket)["Versions"]] == [kept, "null"]


def test_a_principal_arn_names_keys(s3: Any, other: Any, anonymous: Any, bucket: str) -> None:
    set_policy(s3, bucket, "Allow", "s3:ListBucket", {"StringEquals": {"aws:PrincipalArn": "arn:aws:iam:::user/other"}})
    other.list_objects_v2(Bucket=bucket)
    assert error_of(anonymous.list_objects_v2, Bucket=bucket) == (403, "AccessDenied")
    assert not s3.get_bucket_policy_status(Bucket=bucket)["PolicyStatus"]["IsPublic"]
    for condition in [
        *({"ArnLike": {"aws:PrincipalArn": f"arn:aws:iam::{rest}"}} for rest in ["1:role/a", "1:*", "*:root", ":user/"]),
        {"StringEquals": {"aws:PrincipalArn": "other"}},
        {"Bool": {"aws:PrincipalArn": "true"}},
        {"ArnLike": {"aws:username": "other"}},
    ]:
        assert error_of(set_policy, s3, bucket, "Deny", "s3:*", condition) == (400, "MalformedPolicy"), condition


def test_the_tls_version_is_that_of_the_connection(tls_gateway: Gateway, bucket: str) -> None:
    set_policy(tls_gateway.client(), bucket, "Deny", "s3:ListBucket", {"NumericLessThan": {"s3:TlsVersion": 1.3}})
    for version, status in (ssl.TLSVersion.TLSv1_2, 403), (ssl.TLSVersion.TLSv1_3, 200):
        context = ssl.create_default_context(cafile=tls_gateway.certificate)
        context.maximum_version = version
        plain = socket.create_connection(("127.0.0.1", tls_gateway.port))
        with context.wrap_socket(plain, server_hostname="127.0.0.1") as connection:
            connection.sendall(tls_gateway.head("GET", f"/{bucket}"))
            assert read_response(connection).status == status


def test_only_a_trusted_proxy_describes_the_client(swarm: Swarm, gateway: Gateway, s3: Any, bucket: str) -> None:
    condition = {
        "IpAddress": {"aws:SourceIp": ["192.0.2.0/24", "2001:db8::/32"]},
        "Bool": {"aws:SecureTransport": "true"},
        "NumericGreaterThanEquals": {"s3:TlsVersion": "1.2"},
    }
    set_policy(s3, bucket, "Allow", "s3:ListBucket", condition)
    log = swarm.folder.with_suffix(".proxied")
    proxied = swarm.start_gateway("--trusted-proxy", "127.0.0.1", "--trusted-proxy", "10.0.0.0/8", "--access-log", log)

    def status(target: Gateway, clients: Any, scheme: Any = "https", version: Any = "TLSv1.2") -> int:
        headers = {"x-forwarded-for": clients, "x-forwarded-proto": scheme, "x-forwarded-tls-version": version}
        return target.raw("GET", f"/{bucket}", headers, key=None).status

    assert status(gateway, "192.0.2.7") == status(gateway, "unknown") == 403
    for clients in "192.0.2.7", "x, 192.0.2.7:80,10.1.1.1", "::ffff:192.0.2.7", "[2001:db8::1]:80", "2001:db8::1":
        assert status(proxied, clients) == 200, clients
    for clients in None, "10.1.1.1", "192.0.2.7, 198.51.100.1":
        assert status(proxied, clients) == 403, clients
    for clients in "", "unknown", "abc", "192.0.2.7/8", "192.0.2.7,", "192.0.2.7" + ",10.1.1.1" * 16:
        assert status(proxied, clients) == 400, clients
    for scheme, version in (None, "1.3"), ("http", "1.3"), ("https,http", "1.3"), ("https", None), ("https", "TLSv1"):
        assert status(proxied, "192.0.2.7", scheme, version) == 403, (scheme, version)
    proxied.stop()
    assert {line.split()[1] for line in log.read_text().splitlines() if " 200 " in line} == {"192.0.2.7", "2001:db8::1"}
    assert swarm.run("s3", "--trusted-proxy", "proxy.test").returncode == 2
