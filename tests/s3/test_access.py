"""Access keys, ACLs and bucket policies through gateways. tests/unit/s3/test_cli_s3_access.c has the decision tables."""

import json
import re
from typing import Any

import pytest

from harness import Gateway, Swarm, error_of, read_response, wait_for

DENIED = (403, "AccessDenied")


def policy(bucket, *statements):
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    full = [{"Effect": "Allow", "Principal": "*", "Resource": resources, **statement} for statement in statements]
    return json.dumps({"Version": "2012-10-17", "Statement": full})


def test_mistake_33_secrets_have_only_letters_and_digits(swarm):
    for n in range(5):
        key = swarm.new_key(f"plain{n}")
        assert re.fullmatch("[A-Z0-9]{20}", key.access_key) and re.fullmatch("[A-Za-z0-9]{40}", key.secret_key)


def test_rights_apply_by_prefix(swarm, gateway, s3, bucket):
    app = gateway.client(swarm.new_key("prefixed"))
    for key in ["app/a", "app/secret/b", "apple"]:
        s3.put_object(Bucket=bucket, Key=key)
    swarm.shoal("key", "allow", "prefixed", f"{bucket}/app/")
    swarm.shoal("key", "deny", "prefixed", f"{bucket}/app/secret/")
    wait_for("the denial applies", lambda: app.list_objects_v2(Bucket=bucket, Prefix="app/")["KeyCount"] == 1)
    app.put_object(Bucket=bucket, Key="app/c")
    assert s3.get_object_acl(Bucket=bucket, Key="app/c")["Owner"]["ID"] == "main"
    assert error_of(app.get_object, Bucket=bucket, Key="app/missing") == (404, "NoSuchKey")
    for key in ["apple", "missing", "app/secret/b"]:
        assert error_of(app.get_object, Bucket=bucket, Key=key) == DENIED
        assert error_of(app.put_object, Bucket=bucket, Key=key) == DENIED
        assert error_of(app.copy_object, Bucket=bucket, Key="app/d", CopySource=f"{bucket}/{key}") == DENIED
    assert error_of(app.list_objects_v2, Bucket=bucket) == DENIED
    assert error_of(app.put_bucket_acl, Bucket=bucket, ACL="public-read") == DENIED


def test_a_new_key_and_bucket_work_at_once_and_a_removed_key_stops(swarm, gateway, tls_gateway):
    key = swarm.new_key("short-lived", "--create-buckets")
    assert tls_gateway.raw("HEAD", "/at-once", key=key).status == 404
    assert gateway.raw("PUT", "/at-once", key=key).status == 200
    assert tls_gateway.raw("PUT", "/at-once/k", key=key).status == 200
    swarm.shoal("key", "rm", key.name)
    for each in gateway, tls_gateway:
        wait_for("the key stops", lambda g=each: g.raw("GET", "/at-once", key=key).error == (403, "InvalidAccessKeyId"))
    assert gateway.raw("GET", "/at-once/k", key=swarm.new_key(key.name)).error == DENIED


def test_a_key_that_may_only_write_cannot_grant_itself_reading(swarm, gateway, s3, bucket):
    writer = gateway.client(swarm.new_key("writer"))
    swarm.shoal("key", "allow", "writer", bucket, "--write")
    writer.put_object(Bucket=bucket, Key="own")
    s3.put_object(Bucket=bucket, Key="k")
    assert error_of(writer.put_object_acl, Bucket=bucket, Key="k", GrantRead="id=writer") == DENIED
    assert error_of(writer.get_object, Bucket=bucket, Key="k") == DENIED


@pytest.mark.parametrize("size", [10, 300000])
def test_a_key_that_is_removed_during_an_upload_stores_nothing(swarm, gateway, s3, bucket, size):
    key = swarm.new_key(f"leaving{size}")
    swarm.shoal("key", "allow", key.name, bucket)
    with gateway.connect() as connection:
        connection.sendall(gateway.head("PUT", f"/{bucket}/k", {"expect": "100-continue"}, b"x" * size, key))
        assert connection.recv(100).startswith(b"HTTP/1.1 100")
        swarm.shoal("key", "rm", key.name)
        wait_for("the key stops", lambda: gateway.raw("HEAD", f"/{bucket}", key=key).status == 403)
        connection.sendall(b"x" * size)
        assert read_response(connection).error == (403, "InvalidAccessKeyId")
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_a_slow_request_does_not_reach_a_later_bucket_of_the_same_name(gateway, s3, other, bucket):
    body = b"<Delete><Object><Key>k</Key></Object></Delete>"
    with gateway.connect() as connection:
        connection.sendall(gateway.head("POST", f"/{bucket}?delete", {"expect": "100-continue"}, body))
        assert connection.recv(100).startswith(b"HTTP/1.1 100")
        s3.delete_bucket(Bucket=bucket)
        other.create_bucket(Bucket=bucket)
        other.put_object(Bucket=bucket, Key="k")
        connection.sendall(body)
        assert read_response(connection).error == (404, "NoSuchBucket")
    assert other.list_objects_v2(Bucket=bucket)["KeyCount"] == 1


@pytest.mark.parametrize("name", ["default", "jobs"])
def test_a_key_cannot_take_a_bucket_of_the_commands(other, name):
    assert error_of(other.create_bucket, Bucket=name) == (409, "BucketAlreadyExists")


def test_a_put_cannot_evade_a_denial_of_acls_or_tags(s3, bucket):
    denial = {"Effect": "Deny", "Action": ["s3:PutObjectAcl", "s3:PutObjectTagging"]}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, denial))
    s3.put_object(Bucket=bucket, Key="k", ACL="private")
    for call in s3.put_object, s3.create_multipart_upload:
        assert error_of(call, Bucket=bucket, Key="k", ACL="public-read") == DENIED
        assert error_of(call, Bucket=bucket, Key="k", Tagging="a=b") == DENIED


def post_anonymously(gateway: Gateway, bucket: str, **given: str) -> int:
    fields = {"key": "k", **given, "file": "x"}
    body = "".join(f'--B\r\nContent-Disposition: form-data; name="{n}"\r\n\r\n{v}\r\n' for n, v in fields.items())
    headers = {"content-type": "multipart/form-data; boundary=B"}
    return gateway.raw("POST", f"/{bucket}", headers, f"{body}--B--".encode(), key=None).status


def tagging(value: str) -> str:
    return f"<Tagging><TagSet><Tag><Key>a</Key><Value>{value}</Value></Tag></TagSet></Tagging>"


@pytest.mark.parametrize("operator, value", [("StringEquals", "bad"), ("StringNotEquals", "good")])
def test_a_policy_sees_the_tags_that_a_request_stores(
    gateway: Gateway, s3: Any, bucket: str, operator: str, value: str
) -> None:
    s3.put_object(Bucket=bucket, Key="source", Tagging="a=bad")
    denial = {"Effect": "Deny", "Action": "s3:Put*", "Condition": {operator: {"s3:RequestObjectTag/a": value}}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, {"Action": "s3:PutObject*"}, denial))
    assert post_anonymously(gateway, bucket, tagging=tagging("good")) == 204
    assert post_anonymously(gateway, bucket, tagging=tagging("bad")) == 403
    copy = {"Bucket": bucket, "Key": "k", "CopySource": f"{bucket}/source", "Tagging": "a=good"}
    assert error_of(s3.copy_object, **copy) == DENIED
    s3.copy_object(**copy, TaggingDirective="REPLACE")


def test_a_policy_must_allow_everything_that_a_put_sets(gateway: Gateway, s3: Any, anonymous: Any, bucket: str) -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    s3.put_object(Bucket=bucket, Key="plain")
    s3.put_object(Bucket=bucket, Key="tagged", Tagging="a=b")
    put = {"Bucket": bucket, "Key": "k"}

    def allow(*actions: str) -> None:
        statement = {"Action": [f"s3:{action}" for action in ("PutObject", "GetObject*", *actions)]}
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, statement))

    for action, options in [
        ("PutObjectAcl", {"ACL": "public-read"}),
        ("PutObjectAcl", {"GrantRead": "uri=http://acs.amazonaws.com/groups/global/AllUsers"}),
        ("PutObjectTagging", {"Tagging": "a=b"}),
        ("PutObjectRetention", {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": "2099-01-01"}),
        ("PutObjectLegalHold", {"ObjectLockLegalHoldStatus": "ON"}),
    ]:
        copy = {"CopySource": f"{bucket}/plain", "TaggingDirective": "REPLACE"}
        calls = [(anonymous.put_object, {}), (anonymous.create_multipart_upload, {}), (anonymous.copy_object, copy)]
        allow()
        assert [error_of(call, **put, **options, **more) for call, more in calls] == [DENIED] * 3
        allow(action)
        for call, more in calls:
            call(**put, **options, **more)

    allow()
    assert post_anonymously(gateway, bucket, acl="public-read") == 403
    assert post_anonymously(gateway, bucket, tagging=tagging("b")) == 403
    assert error_of(anonymous.copy_object, **put, CopySource=f"{bucket}/tagged") == DENIED
    assert post_anonymously(gateway, bucket, acl="private") == 204


def test_a_key_that_may_write_sets_an_acl_and_tags(
    swarm: Swarm, gateway: Gateway, s3: Any, other: Any, anonymous: Any, bucket: str
) -> None:
    publisher = gateway.client(swarm.new_key("publisher"))
    swarm.shoal("key", "allow", "publisher", bucket, "--write")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, {"Action": "s3:PutObject"}))
    publisher.put_object(Bucket=bucket, Key="k", ACL="public-read", Tagging="a=b")
    anonymous.head_object(Bucket=bucket, Key="k")
    other.put_object(Bucket=bucket, Key="k", ACL="bucket-owner-full-control")


def test_conditions_test_the_body_of_a_request(gateway: Gateway, s3: Any, bucket: str) -> None:
    etag = s3.put_object(Bucket=bucket, Key="k", Tagging="a=good")["ETag"]
    conditional = {"Effect": "Deny", "Action": "s3:DeleteObject", "Condition": {"Null": {"s3:if-match": "true"}}}
    tagged = {"Effect": "Deny", "Action": "s3:Put*", "Condition": {"Null": {"s3:RequestObjectTag/a": "true"}}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, conditional, tagged))
    no_tags = b"<Tagging><TagSet/></Tagging>"
    assert gateway.raw("PUT", f"/{bucket}/k?tagging=", {"x-amz-tagging": "a=good"}, no_tags).error == DENIED
    batch = b"<Delete><Object><Key>k</Key></Object></Delete>"
    assert b"AccessDenied" in gateway.raw("POST", f"/{bucket}?delete=", body=batch).body
    assert s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "k", "ETag": etag}]})["Deleted"]


def test_a_stored_policy_that_cannot_be_enforced_fails_safe(
    swarm: Swarm, gateway: Gateway, s3: Any, bucket: str
) -> None:
    s3.put_object(Bucket=bucket, Key="k", Tagging="keep=yes")
    kept = {
        "Effect": "Deny",
        "Action": "s3:Delete*",
        "Condition": {"StringEquals": {"s3:ExistingObjectTag/keep": "yes"}},
    }
    text = policy(bucket, {"Action": "s3:GetObject"}, kept)
    assert error_of(s3.put_bucket_policy, Bucket=bucket, Policy=text) == (400, "MalformedPolicy")

    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, {"Action": "s3:GetObject"}))
    rows = swarm.shoal("kv", "ls", "s3-system/config", f"bucket/{bucket}/")
    swarm.shoal("kv", "put", "s3-system/config", re.findall(r"bucket/\S+/policy", rows)[0], text)  # as 0.3.0 stored it
    wait_for("the policy arrives", lambda: s3.get_bucket_policy(Bucket=bucket)["Policy"] == text)
    assert error_of(s3.delete_object, Bucket=bucket, Key="k") == DENIED
    assert gateway.raw("GET", f"/{bucket}/k", key=None).status == 200
    assert gateway.log.read_text().count(f"bucket {bucket}: replace its policy") == 1
    s3.delete_bucket_policy(Bucket=bucket)
    s3.delete_object(Bucket=bucket, Key="k")


def test_a_policy_may_be_saved_by_any_editor(gateway, s3, bucket):
    text = policy(bucket, {"Action": "s3:GetObject"}) + "\r\n"
    for encoding in "utf-8-sig", "utf-16":
        assert gateway.raw("PUT", f"/{bucket}?policy", {}, text.encode(encoding)).status == 204
        assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text


def test_acls_and_the_public_access_block(s3, other, anonymous, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"x", Metadata={"a": "b"})
    before = s3.head_object(Bucket=bucket, Key="k")
    assert error_of(anonymous.get_object, Bucket=bucket, Key="k") == DENIED
    s3.put_object_acl(Bucket=bucket, Key="k", GrantRead="id=other")
    after = other.head_object(Bucket=bucket, Key="k")
    assert all(after[name] == before[name] for name in ["ETag", "LastModified", "Metadata"])
    assert error_of(other.get_object_acl, Bucket=bucket, Key="k") == DENIED
    assert error_of(s3.put_object_acl, Bucket=bucket, Key="k", GrantRead="id=nobody") == (400, "InvalidArgument")
    s3.put_object_acl(Bucket=bucket, Key="k", ACL="public-read")
    assert anonymous.get_object(Bucket=bucket, Key="k")["Body"].read() == b"x"

    block = {"BlockPublicAcls": True, "IgnorePublicAcls": True, "BlockPublicPolicy": True}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    assert error_of(anonymous.get_object, Bucket=bucket, Key="k") == DENIED
    assert error_of(s3.put_object, Bucket=bucket, Key="k", ACL="public-read") == DENIED
    assert error_of(s3.put_bucket_policy, Bucket=bucket, Policy=policy(bucket, {"Action": "s3:GetObject"})) == DENIED


def test_a_policy_applies_on_every_gateway_and_a_refused_one_changes_nothing(gateway, tls_gateway, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k")
    assert tls_gateway.raw("GET", f"/{bucket}/k", key=None).error == DENIED
    plain = {"Effect": "Deny", "Action": "s3:*", "Condition": {"Bool": {"aws:SecureTransport": "false"}}}
    text = policy(bucket, {"Action": "s3:GetObject"}, plain)
    s3.put_bucket_policy(Bucket=bucket, Policy=text)
    assert gateway.raw("GET", f"/{bucket}/k").error == DENIED
    wait_for("the policy applies", lambda: tls_gateway.raw("GET", f"/{bucket}/k", key=None).status == 200)
    unknown = policy(bucket, {"Action": "s3:*", "Condition": {"StringEquals": {"aws:SourceVpc": "x"}}})
    assert error_of(s3.put_bucket_policy, Bucket=bucket, Policy=unknown) == (400, "MalformedPolicy")
    assert s3.get_bucket_policy(Bucket=bucket)["Policy"] == text
    s3.delete_bucket_policy(Bucket=bucket)
    assert gateway.raw("GET", f"/{bucket}/k").status == 200


@pytest.mark.slow
def test_a_gateway_that_is_cut_off_stops_trusting_its_keys(own_swarm):
    gateway = own_swarm.start_gateway()
    assert gateway.raw("PUT", "/cut-off").status == 200
    own_swarm.pause(1)
    wait_for("the key is removed", lambda: own_swarm.run("key", "rm", "main", node=2).returncode in (0, 3))
    wait_for("the cache expires", lambda: gateway.raw("GET", "/_shoal/health", key=None).status == 503)
    with gateway.connect() as connection:
        connection.sendall(gateway.head("GET", "/cut-off?location="))
        own_swarm.resume(1)
        assert read_response(connection).status in (403, 503)
    wait_for("the removal arrives", lambda: gateway.raw("HEAD", "/cut-off").status == 403)

    key = own_swarm.new_key("later")
    own_swarm.kill(1)
    assert gateway.raw("GET", "/", key=key).error == (503, "ServiceUnavailable")
    own_swarm.start(1)
    wait_for("the gateway recovers", lambda: gateway.raw("GET", "/", key=key).status == 200)
