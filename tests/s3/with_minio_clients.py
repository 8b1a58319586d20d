"""mc, MinIO's SDKs and the JavaScript SDK v2 against a gateway. e2e/test_slow_minio.sh installs them."""

import io
import json
import os
import subprocess

import minio
import pytest
from minio.commonconfig import SnowballObject

from harness import LIMIT_S

PRESIGN = """
const s3 = new (require("aws-sdk/clients/s3"))({
    endpoint: `http://127.0.0.1:${port}`, accessKeyId: accessKey, secretAccessKey: secretKey, s3ForcePathStyle: true,
    signatureVersion: "%s"});
console.log(s3.getSignedUrl("putObject", {Bucket: bucket, Key: "k", ACL: "public-read", Metadata: {Name: "a  b"},
                                          Tagging: "t=1", ContentType: "text/plain"}));
"""
LISTEN = """
const client = new (require("minio").Client)({endPoint: "127.0.0.1", port, useSSL: false, accessKey, secretKey});
client.extensions.listObjectsV2WithMetadata(bucket, "", true).on("data", (object) => {
    const listener = client.listenBucketNotification(bucket, "", "", ["s3:ObjectCreated:*"]);
    listener.on("error", (error) => console.log(object.metadata["X-Amz-Meta-Name"], error.code));
});
"""


def node(gateway, bucket, script):
    values = json.dumps([gateway.port, gateway.key.access_key, gateway.key.secret_key, bucket])
    command = ["node", "--no-warnings", "-e", f"const [port, accessKey, secretKey, bucket] = {values};{script}"]
    return subprocess.check_output(command, text=True, timeout=LIMIT_S).strip()


@pytest.mark.parametrize("signature", ["v2", "v4"])
def test_a_presigned_put_of_the_javascript_sdk_v2(gateway, anonymous, bucket, signature):
    target = node(gateway, bucket, PRESIGN % signature).removeprefix(gateway.url)

    def put(target, headers):
        return gateway.raw("PUT", target, {"content-type": "text/plain", **headers}, b"x", key=None).status

    assert put(target, {"x-amz-acl": "public-read-write"}) == put(target.replace("public-read", "private"), {}) == 403
    assert put(target, {"x-amz-acl": "public-read"}) == put(target, {}) == 200
    assert anonymous.head_object(Bucket=bucket, Key="k")["Metadata"] == {"name": "a  b"}


def test_minio_js(gateway, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Metadata={"name": "value"})
    assert node(gateway, bucket, LISTEN) == "value NotImplemented"


def test_minio_py(gateway, s3, bucket):
    client = minio.Minio(gateway.host, gateway.key.access_key, gateway.key.secret_key, secure=False)
    s3.put_object(Bucket=bucket, Key="k", Metadata={"name": "value"}, Tagging="t=1")
    for call in (
        lambda: next(client.listen_bucket_notification(bucket)),
        lambda: client.upload_snowball_objects(bucket, [SnowballObject("a", data=io.BytesIO(b"a"), length=1)]),
        lambda: client.append_object(bucket, "k", io.BytesIO(b"a"), 1),
        lambda: client.prompt_object(bucket, "k", "text"),
        lambda: client.get_bucket_replication(bucket),
    ):
        with pytest.raises(minio.S3Error, match="NotImplemented"):
            call()
    [listed] = client.list_objects(bucket, include_user_meta=True)
    assert (listed.metadata["X-Amz-Meta-Name"], listed.tags) == ("value", {"t": "1"})


@pytest.fixture
def mc(gateway, tmp_path):
    def run(*arguments):
        command = ["mc", "--config-dir", tmp_path / "mc", *arguments]
        return subprocess.check_output(command, text=True, timeout=LIMIT_S, env=os.environ | {"MC_UPDATE": "off"})

    run("alias", "set", "--", "new", gateway.url, gateway.key.access_key, gateway.key.secret_key)
    return run


def test_mc_and_the_settings_of_a_bucket_agree(swarm, mc, bucket) -> None:
    target = f"new/{bucket}"

    def settings() -> tuple[bool, int]:
        found = json.loads(swarm.shoal("bucket", "stat", "--json", bucket))
        return found["all_public"], found["expire_days"]

    def rules() -> list[dict]:
        mc("tag", "set", target, "a=b")  # The gateway then has all earlier changes.
        return json.loads(mc("ilm", "rule", "export", target))["Rules"]

    swarm.shoal("bucket", "set", bucket, "public=yes", "expire=7d")
    assert [(rule["ID"], rule["Expiration"]) for rule in rules()] == [("shoal-expire", {"Days": 7})]
    assert json.loads(mc("anonymous", "get-json", target))["Statement"][0]["Action"] == ["s3:GetObject"]
    mc("ilm", "rule", "edit", "--id", "shoal-expire", "--expire-days", "9", target)
    mc("ilm", "rule", "add", "--expire-days", "30", target)
    mc("anonymous", "set", "upload", f"{target}/inbox")
    assert settings() == (True, 9)
    assert b"stays public" in swarm.run("bucket", "set", bucket, "public=no").stderr
    assert b"after 30d" in swarm.run("bucket", "set", bucket, "expire=never").stderr
    assert settings() == (False, 30) and len(rules()) == 1
    assert "upload" in mc("anonymous", "get", f"{target}/inbox")
    mc("anonymous", "set", "download", target)
    assert settings() == (True, 30)


def test_mc(mc, bucket, tmp_path):
    (tmp_path / "files").mkdir()
    (tmp_path / "files/a").write_text("a")
    assert "is ready" in mc("ready", "new")
    assert "is ready" in mc("ready", "--cluster-read", "new")
    with pytest.raises(subprocess.CalledProcessError) as refusal:
        mc("--json", "admin", "user", "list", "new")
    assert "use 'shoal key'" in refusal.value.output
    mc("mirror", "--preserve", tmp_path / "files", f"new/{bucket}")
    mc("cp", "--preserve", "--tags", "t=1", tmp_path / "files/a", f"new/{bucket}/b")
    mc("mv", "--preserve", f"new/{bucket}/a", f"new/{bucket}/c")
    assert mc("find", f"new/{bucket}", "--tags", "t=1").split() == [f"new/{bucket}/b"]
    mc("rm", "--recursive", "--force", f"new/{bucket}/b")
    mc("rb", "--force", f"new/{bucket}")
