"""Temporary credentials: how they are issued, sent and ended. test_sts_rights.py covers their rights."""

import base64
import dataclasses
import hashlib
import urllib.parse
import xml.etree.ElementTree as ElementTree

import botocore.exceptions
import pytest
import urllib3

import signing
from harness import ROLE, Key, error_of, read_response, wait_for
from policies import hashed_table_policy, policy, statement, table_policy

FORM = {"content-type": "application/x-www-form-urlencoded"}
DENIED, UNKNOWN_KEY = (403, "AccessDenied"), (403, "InvalidAccessKeyId")


def post(gateway, body, target="/", headers=FORM, service="sts", **options):
    """The status and the error code of a request to STS."""
    signer = signing.Signer(gateway.key, service=service)
    response = gateway.raw("POST", target, headers, body.encode(), signer=signer, **options)
    return response.status, ElementTree.fromstring(response.body).findtext("{*}Error/{*}Code")


def test_a_token_has_the_identity_of_its_key_and_cannot_get_another(gateway):
    temporary = gateway.assume_role()
    for key in gateway.key, temporary:
        sts = gateway.client(key, service="sts")
        assert sts.get_caller_identity()["Arn"] == "arn:aws:iam::000000000000:user/main"
        url = sts.generate_presigned_url("get_caller_identity", HttpMethod="GET")
        assert b"<UserId>main<" in gateway.raw("GET", url.removeprefix(gateway.url), key=None).body
    assert error_of(gateway.assume_role, temporary) == DENIED


@pytest.mark.parametrize("signature", ["s3", "s3v4"])
def test_the_largest_token_works_at_another_gateway_and_is_not_logged(swarm, gateway, bucket, tmp_path, signature):
    key = gateway.assume_role(Policy=table_policy(bucket, "t").ljust(4096))
    second = swarm.start_gateway("--access-log", tmp_path / "log")
    client = second.client(key, signature_version=signature)

    def by_url(name):
        url = client.generate_presigned_url("put_object", {"Bucket": bucket, "Key": name})
        assert len(url) < 7000
        return second.raw("PUT", url.removeprefix(second.url), body=b"x", key=None).status

    def by_form(name):
        fields = client.generate_presigned_post(bucket, name)["fields"]
        body, kind = urllib3.encode_multipart_formdata({**fields, "file": ("f", b"x")})
        return second.raw("POST", f"/{bucket}", {"content-type": kind}, body, key=None).status

    client.put_object(Bucket=bucket, Key="t/header", Body=b"x")
    assert error_of(client.put_object, Bucket=bucket, Key="header") == DENIED
    assert [by_url("t/url"), by_url("url"), by_form("t/form"), by_form("form")] == [200, 403, 204, 403]
    assert len(client.list_objects(Bucket=bucket, Prefix="t/")["Contents"]) == 3
    assert error_of(client.get_object, Bucket=bucket, Key="t/missing") == (404, "NoSuchKey")
    mismatch = second.raw("GET", "/", key=dataclasses.replace(key, secret_key="wrong"))
    assert mismatch.error == (403, "SignatureDoesNotMatch")

    second.stop()
    log = (tmp_path / "log").read_text()
    assert f"PostObject {bucket} {gateway.key.access_key}" in log
    stored = swarm.shoal("stat", f"{bucket}/t/form", "--json")
    assert key.token[:40] not in log + second.log_end() + mismatch.body.decode() + stored


def test_a_token_expires_with_its_urls_and_forms(gateway, bucket):
    sts = gateway.client(service="sts", parameter_validation=False)
    found = sts.assume_role(DurationSeconds=2)["Credentials"]
    client = gateway.client(Key("main", found["AccessKeyId"], found["SecretAccessKey"], found["SessionToken"]))
    target = client.generate_presigned_url("list_buckets").removeprefix(gateway.url)
    fields = client.generate_presigned_post(bucket, "k")["fields"]
    body, kind = urllib3.encode_multipart_formdata({**fields, "file": ("f", b"x")})
    with gateway.connect() as form:
        form.sendall(gateway.head("POST", f"/{bucket}", {"content-type": kind}, body, key=None))
        wait_for("the expiry", lambda: gateway.raw("GET", target, key=None).error == (400, "ExpiredToken"))
        form.sendall(body)
        assert read_response(form).error == (400, "ExpiredToken")
    assert error_of(client.list_buckets) == (400, "ExpiredToken")


def test_a_token_follows_its_key(swarm, gateway, bucket):
    def import_key():
        swarm.shoal("key", "import", "followed", stdin=b"first secret")
        return gateway.assume_role(Key("followed", "followed", "first secret"))

    def listing(key):
        return gateway.raw("GET", f"/{bucket}", key=key).error

    first = import_key()
    assert listing(first) == DENIED
    swarm.shoal("key", "allow", "followed", bucket, "--read")
    assert listing(first) == (200, None)
    swarm.shoal("key", "deny", "followed", bucket)
    wait_for("the denial", lambda: listing(first) == DENIED)
    swarm.shoal("key", "rm", "followed")
    wait_for("the removal", lambda: listing(first) == UNKNOWN_KEY)
    second = import_key()
    assert (listing(first), listing(second)) == (UNKNOWN_KEY, DENIED)

    swarm.shoal("key", "allow", "followed", bucket, "--write")
    with gateway.connect() as upload:
        upload.sendall(gateway.head("PUT", f"/{bucket}/k", {"expect": "100-continue"}, b"x", key=second))
        assert b" 100 " in upload.recv(4096)
        swarm.shoal("key", "rotate", "followed")
        wait_for("the rotation", lambda: listing(second) == UNKNOWN_KEY)
        upload.sendall(b"x")
        assert b" 403 " in upload.recv(4096)


def test_the_three_parts_work_only_together(gateway):
    narrow, wide = gateway.assume_role(Policy=policy(statement("s3:GetObject"))), gateway.assume_role()

    def listing(key, **changes):
        return gateway.raw("GET", "/", key=dataclasses.replace(key, **changes)).error

    assert (listing(narrow), listing(wide)) == (DENIED, (200, None))
    for token in None, "x", narrow.token[:-4], wide.token:
        assert listing(narrow, token=token) == UNKNOWN_KEY
    for key in wide, gateway.key:
        assert listing(key, secret_key=narrow.secret_key) == (403, "SignatureDoesNotMatch")

    def access_key_of(token):
        return "ST" + hashlib.sha256(token.encode()).hexdigest()[:18].upper()

    content = base64.urlsafe_b64decode(narrow.token + "==").replace(b"GetObject", b"*")
    edited = base64.urlsafe_b64encode(content).decode().rstrip("=")
    assert access_key_of(narrow.token) == narrow.access_key
    assert listing(narrow, token=edited, access_key=access_key_of(edited)) == UNKNOWN_KEY


def test_an_access_key_ignores_a_token_of_another_service(gateway):
    assert gateway.raw("GET", "/", key=dataclasses.replace(gateway.key, token="left over")).status == 200


def test_the_signature_covers_the_service_and_the_body(gateway):
    body = "Action=AssumeRole"
    assert post(gateway, body) == post(gateway, "", "/?" + body, {}) == (200, None)
    assert post(gateway, body, key=None) == DENIED
    assert post(gateway, body, service="s3") == (400, "AuthorizationHeaderMalformed")
    assert gateway.raw("GET", "/", signer=signing.Signer(gateway.key, service="sts")).status == 400
    for digest in "UNSIGNED-PAYLOAD", signing.sha256(b"Action=GetCallerIdentity"):
        assert post(gateway, body, headers={**FORM, "x-amz-content-sha256": digest}) == (403, "SignatureDoesNotMatch")


def test_a_restriction_is_applied_or_refused(gateway):
    def with_policy(*statements):
        return urllib.parse.urlencode({"Policy": policy(*statements)})

    for parameters, code in [
        ("PolicyArns=&Tags.member.1.Key=a&ExternalId=b&DurationSeconds=604800", None),
        (with_policy(statement("s3:GetObject", "b")), None),
        (with_policy(statement("s3:GetObject", "b", "Deny")), "MalformedPolicyDocument"),
        (with_policy(statement("s3:GetObjekt")), "MalformedPolicyDocument"),
        (with_policy(statement("s3:*", Principal="*")), "MalformedPolicyDocument"),
        (with_policy(statement("s3:*", Condition={"Bool": {"aws:Unknown": "true"}})), "MalformedPolicyDocument"),
        (with_policy(), "MalformedPolicyDocument"),
        ("policy=", "MalformedPolicyDocument"),
        ("Policy=" + "x" * 4097, "PackedPolicyTooLarge"),
        ("Policy=" + "x" * 65536, "MaxMessageLengthExceeded"),
        ("Policy=a&Policy=b", "ValidationError"),
        ("\0&Policy=a", "ValidationError"),
        ("DurationSeconds=0", "ValidationError"),
        ("DurationSeconds=604801", "ValidationError"),
        ("PolicyArns.member.1.arn=a", "NotImplemented"),
    ]:
        assert post(gateway, "Action=AssumeRole&" + parameters)[1] == code, parameters[:200]


def test_the_work_for_a_session_policy_is_limited(gateway, s3, bucket):
    def refusals(text, folder="t"):
        objects = [{"Key": f"{folder}/".ljust(1020, "0") + f"{number:04}"} for number in range(1000)]
        client = gateway.client(gateway.assume_role(Policy=text))
        return client.delete_objects(Bucket=bucket, Delete={"Objects": objects}).get("Errors", [])

    table = "warehouse/" + "n" * 200
    assert refusals(hashed_table_policy(bucket, table), f"0110/1011/0001/10010110/{table}") == []
    assert refusals(policy(statement("s3:*"), statement("s3:*", "other/*" + "0" * 3000))) == []

    # The Deny is slow to match, and applies only to the last key, which the limit must not expose.
    last = "t/".ljust(1020, "0") + "0999"
    s3.put_object(Bucket=bucket, Key=last)
    refused = refusals(policy(statement("s3:*"), statement("s3:*", f"{bucket}/*{last[500:]}", "Deny")))
    assert 1 < len(refused) < 1000
    assert all(error["Code"] == "AccessDenied" and "134,217,728 steps" in error["Message"] for error in refused)
    s3.head_object(Bucket=bucket, Key=last)


def test_the_limit_of_work_holds_within_one_match(gateway, bucket):
    slow = {"StringNotLike": {"aws:Referer": "*" + "0" * 3500 + "1"}}
    key = gateway.assume_role(Policy=policy(statement("s3:*", Condition=slow)))
    assert gateway.raw("GET", f"/{bucket}", {"referer": "1" * 24000}, key=key).status == 200
    response = gateway.raw("GET", f"/{bucket}", {"referer": "0" * 24000}, key=key)
    assert response.error == DENIED and "134,217,728 steps" in response.text_of("Message")


def test_other_services_name_their_alternative(gateway):
    sts, iam = gateway.client(service="sts"), gateway.client(service="iam")
    for call, alternative in [
        (lambda: sts.assume_role_with_web_identity(**ROLE, WebIdentityToken="t" * 20000), "no OIDC.*shoal key new"),
        (sts.get_session_token, "only AssumeRole"),
        (iam.list_users, "no IAM.*shoal key"),
    ]:
        with pytest.raises(botocore.exceptions.ClientError, match=rf"\(NotImplemented\).*{alternative}"):
            call()
    for method in "GET", "PUT", "POST", "DELETE":
        for query in "", "?accessKey=a", "?policy=a":
            assert "'shoal key'" in gateway.raw(method, "/minio/admin/v3/any" + query).text_of("Message")
