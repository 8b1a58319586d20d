"""MinIO mode, and the requests of MinIO's clients. The files with_minio_*.py use the real programs."""

import json
import xml.etree.ElementTree as ElementTree

import pytest

from harness import error_of, wait_for

DENIED = (403, "AccessDenied")


def policy(bucket, *rows):
    statements = [
        {"Effect": effect, "Principal": {"AWS": name}, "Action": action, "Resource": f"arn:aws:s3:::{bucket}{keys}"}
        for effect, name, action, keys in rows
    ]
    return json.dumps({"Statement": statements})


def set_mode(gateway, bucket, *rows):
    document = policy(bucket, ("Allow", "main", "s3:*", ""), *rows).encode()
    assert gateway.raw("PUT", f"/{bucket}?minioMode", body=document).status == 204
    assert gateway.raw("GET", f"/{bucket}?minioMode").body == document


def test_acls_have_no_effect(gateway, s3, other, anonymous, bucket):
    s3.put_object(Bucket=bucket, Key="earlier", ACL="public-read")
    set_mode(gateway, bucket, ("Allow", "other", "s3:PutObject", "/*"))
    other.put_object(Bucket=bucket, Key="later", ACL="public-read", Tagging="a=1")
    assert error_of(anonymous.get_object, Bucket=bucket, Key="earlier") == DENIED
    assert error_of(s3.put_object_acl, Bucket=bucket, Key="later", ACL="public-read") == (501, "NotImplemented")
    assert gateway.raw("DELETE", f"/{bucket}?minioMode").status == 204
    for client in (other, anonymous):
        assert error_of(client.get_object, Bucket=bucket, Key="later") == DENIED


def test_keys_and_anonymous_callers_have_separate_policies(gateway, s3, other, other_key, anonymous, bucket):
    set_mode(gateway, bucket, ("Allow", "*", "s3:GetObject", "/signed*"), ("Allow", "other", "s3:*", ""))
    public = policy(bucket, ("Allow", "*", "s3:GetObject", "/public"), ("Deny", "*", "s3:PutObject", "/*"))
    s3.put_bucket_policy(Bucket=bucket, Policy=public)
    for key, allowed, refused in (("signed", other, anonymous), ("public", anonymous, other)):
        s3.put_object(Bucket=bucket, Key=key)
        allowed.get_object(Bucket=bucket, Key=key)
        assert error_of(refused.get_object, Bucket=bucket, Key=key) == DENIED
    s3.delete_object(Bucket=bucket, Key="public")
    assert error_of(anonymous.get_object, Bucket=bucket, Key="public") == (404, "NoSuchKey")
    assert bucket in [listed["Name"] for listed in other.list_buckets()["Buckets"]]
    assert gateway.raw("DELETE", f"/{bucket}?minioMode", key=other_key).error == DENIED
    assert gateway.raw("PUT", f"/{bucket}?minioMode", body=b"{}").error == (400, "MalformedPolicy")
    set_mode(gateway, bucket)
    assert bucket not in [listed["Name"] for listed in other.list_buckets()["Buckets"]]


def test_leading_slashes_are_dropped_before_authorization(gateway, s3, other, bucket):
    set_mode(gateway, bucket, ("Allow", "other", "s3:*", "/*"), ("Deny", "other", "s3:*", "/secret"))
    for key in ("/secret", "//a/b"):
        s3.put_object(Bucket=bucket, Key=key)
    other.copy_object(Bucket=bucket, Key="/c", CopySource=f"{bucket}//a/b")
    for call in (other.get_object, other.put_object, other.delete_object, other.create_multipart_upload):
        assert error_of(call, Bucket=bucket, Key="/secret") == DENIED
    assert error_of(other.copy_object, Bucket=bucket, Key="d", CopySource=f"{bucket}//secret") == DENIED
    other.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "/a/b"}, {"Key": "/secret"}]})
    assert [entry["Key"] for entry in s3.list_objects(Bucket=bucket)["Contents"]] == ["c", "secret"]


@pytest.mark.parametrize("layout", [[], ["layout=fs"]])
def test_a_listing_has_the_metadata_of_readable_objects(swarm, gateway, s3, bucket, layout):
    bucket += "-listed"
    swarm.shoal("bucket", "create", bucket, *layout)
    swarm.shoal("key", "allow", "main", bucket, "--owner")
    for key in "abc":
        s3.put_object(Bucket=bucket, Key=key, Metadata={"name": key, "not*xml": "1"}, Tagging="t=1")
    s3.put_object(Bucket=bucket, Key="d/")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, ("Deny", "*", "s3:Get*", "/b")))
    for api, element in (("list-type=2", "Contents"), ("versions", "Version")):
        entries = ElementTree.fromstring(gateway.raw("GET", f"/{bucket}?{api}&metadata=true").body).findall(
            "{*}" + element
        )
        found = [(entry.findtext(".//{*}X-Amz-Meta-Name"), entry.findtext("{*}UserTags")) for entry in entries]
        assert found == [("a", "t=1"), (None, None), ("c", "t=1"), (None, None)]


def test_a_lifecycle_rule_can_have_only_a_count(s3, bucket):
    def keep(count):
        rule = {"Status": "Enabled", "Filter": {}, "NoncurrentVersionExpiration": {"NewerNoncurrentVersions": count}}
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})

    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for size in range(5):
        s3.put_object(Bucket=bucket, Key="k", Body=bytes(size))
    assert error_of(keep, 0) == (400, "MalformedXML")
    keep(2)
    wait_for("the sweep", lambda: [v["Size"] for v in s3.list_object_versions(Bucket=bucket)["Versions"]] == [4, 3, 2])


def test_other_extensions_are_refused(gateway, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    excluding = b"<VersioningConfiguration><ExcludeFolders>true</ExcludeFolders></VersioningConfiguration>"
    field = b'--b\r\nContent-Disposition: form-data; name="%s"\r\n\r\nk\r\n'
    fan_out = b"".join(field % name for name in (b"key", b"x-minio-fanout-list", b"file")) + b"--b--\r\n"
    for request in (
        ("POST", f"/{bucket}", {"content-type": "multipart/form-data; boundary=b"}, fan_out),
        ("GET", "/?events=s3%3AObjectCreated%3APut"),
        ("GET", f"/{bucket}?events=s3%3AObjectCreated%3APut"),
        ("GET", f"/{bucket}?replication-metrics=2"),
        ("GET", f"/{bucket}/k?lambdaArn=a"),
        ("GET", f"/{bucket}?list-type=2", {"x-minio-extract": "true"}),
        ("PUT", f"/{bucket}/k", {"x-amz-meta-snowball-auto-extract": "true"}),
        ("PUT", f"/{bucket}/k", {"x-minio-source-mtime": "2020-01-01T00:00:00Z"}),
        ("DELETE", f"/{bucket}/k", {"x-minio-force-delete": "true"}),
        ("PUT", f"/{bucket}?versioning", {}, excluding),
        ("GET", "/minio/admin/v3/info"),
        ("POST", "/", {}, b"Action=AssumeRole"),
    ):
        assert gateway.raw(*request).error == (501, "NotImplemented"), request
    assert gateway.raw("GET", f"/{bucket}/k?events=1").body == b"kept"


def test_health_checks(gateway):
    for path in ("live", "ready", "cluster", "cluster/read"):
        wait_for(path, lambda path=path: gateway.raw("GET", f"/minio/health/{path}", key=None).status == 200)
    assert gateway.raw("GET", "/minio/health/cluster?maintenance=true", key=None).status == 501
