"""Every condition key with every action: the gateway refuses the policy, or a real request obeys it."""

import json
import pathlib
import re
from typing import Any

import pytest

from harness import Gateway, Key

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
    "GetEncryptionConfiguration": "GET ?encryption=",
    "GetBucketPolicyStatus": "GET ?policyStatus=",
    "DeleteBucket": "DELETE ",
    **{
        f"{verb}{name}": f"{verb.upper()} ?{selector}="
        for name, selector in [
            ("BucketVersioning", "versioning"),
            ("BucketObjectLockConfiguration", "object-lock"),
            ("BucketAcl", "acl"),
            ("BucketCORS", "cors"),
            ("LifecycleConfiguration", "lifecycle"),
            ("BucketTagging", "tagging"),
            ("BucketPublicAccessBlock", "publicAccessBlock"),
            ("BucketOwnershipControls", "ownershipControls"),
            ("BucketPolicy", "policy"),
        ]
        for verb in ("Get", "Put")
    },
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
