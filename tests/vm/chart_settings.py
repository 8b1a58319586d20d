"""The settings of the Helm chart: the number of pods, keys, the Ingress and backups."""

import json
from collections.abc import Callable

from botocore.exceptions import ClientError

from checks import CURL, from_manual, ok
from cluster import Cluster
from container import PAGE
from load import BUCKET, read, s3_client
from release import Release


def install_one(r: Release) -> None:
    ingress = {"hosts": ["s3.test", "*.s3.test"], "dashboardHost": "web.test", "tlsSecret": "tls"}
    keys = {"wiki": {"buckets": ["wiki", f"{BUCKET}:read"]}, "Other_App": {"buckets": ["other"]}}
    values = {"s3": {"secretKey": 123456789012, "keys": keys}, "ingress": ingress}
    (r.cluster.folder / "values.json").write_text(json.dumps(values))
    r.helm("image.tag=new,replicas=1,env.SHOAL_REPLICAS=1,s3.accessKey=1234567", "--values values.json")
    r.verify(1, "one pod, with a key of digits")
    assert r.key() == ("1234567", "123456789012")


def check_ingress(cluster: Cluster) -> None:
    rules = cluster.get("ingress/shoal")["spec"]["rules"]
    for rule, path in zip(rules, ["/_shoal/health", "/_shoal/health", "/"], strict=True):
        backend = rule["http"]["paths"][0]["backend"]["service"]
        service = cluster.get(f"service/{backend['name']}")["spec"]
        (port,) = service["ports"]
        assert port["name"] == backend["port"]["name"]
        host = rule["host"].removeprefix("*.")
        cluster.sh(f"{CURL} --header 'Host: {host}' --output /dev/null http://{service['clusterIP']}:{port['port']}{path}")
    ok("each backend of the Ingress responds")


def grow_from_one(r: Release) -> None:
    assert "shoal set swarm replicas=3" in r.helm("replicas=3")
    r.await_pods(3)
    r.shoal("set swarm replicas=3")
    r.verify(3, "from 1 to 3 pods")


def grow_and_shrink(r: Release) -> None:
    containers = r.pods(".status.containerStatuses[0].containerID")
    r.helm("replicas=4")
    r.verify(4, "from 3 to 4 pods")

    assert "drain shoal-3" in r.refusal("helm rollback shoal")
    history = json.loads(r.cluster.sh("helm history shoal --output json"))
    (deployed,) = (entry["revision"] for entry in history if entry["status"] == "deployed")
    r.cluster.sh(f"helm rollback shoal {deployed}")
    reason = r.refusal(r.helm_command("replicas=2"))
    assert "drain shoal-2" in reason and "drain shoal-3" in reason
    r.verify(4, "the hook refuses a rollback and an upgrade to fewer pods")

    r.shoal("drain shoal-3")
    assert "delete pvc data-shoal-3" in r.helm("replicas=3")
    r.verify(3, "from 4 to 3 pods, after a drain")
    r.cluster.sh("kubectl delete pvc data-shoal-3")
    assert r.pods(".status.containerStatuses[0].containerID") == containers, "scaling has restarted a pod"


def is_denied(request: Callable[..., object], **arguments: object) -> bool:
    try:
        request(Bucket=BUCKET, Key="file-0", **arguments)
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"] == 403
    return False


def change_secret(r: Release, wiki_key: tuple[str, ...]) -> None:
    old_key = r.key()
    r.helm("s3.secretKey=rotated-secret")
    r.verify(3, "a rolling update with a new secret")
    for address in r.pods(".status.podIP"):
        wiki = s3_client(address, wiki_key)
        assert is_denied(s3_client(address, old_key).get_object)
        assert read(wiki, "file-0") == r.files["file-0"]
        assert is_denied(wiki.put_object, Body=b"changed")
    ok("the old secret is refused, and an application's key keeps its secret and its rights")


def create_login(r: Release) -> None:
    command = from_manual(PAGE, "kubectl exec shoal-0 -- shoal invite")
    r.cluster.sh(command.replace("shoal-", f"{r.name}-"))


def back_up(r: Release) -> None:
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    r.cluster.create("PersistentVolumeClaim", "backups", spec=claim)
    create_login(r)
    r.helm("backup.schedule=* * * * *,backup.claim=backups,backup.loginSecret=shoal-login")
    r.cluster.eventually("kubectl get cronjob shoal-backup --output 'jsonpath={.status.lastSuccessfulTime}' | grep .")


def stop(r: Release) -> None:
    r.helm("replicas=0,backup.schedule=")
    r.cluster.eventually("kubectl wait --for delete pod/shoal-0 pod/shoal-1 pod/shoal-2")
    assert "no ready pod confirms" in r.refusal(r.helm_command("replicas=2"))


def restore(cluster: Cluster, files: dict[str, bytes]) -> None:
    r = Release(cluster, "second")
    backup = "backup.restore=true,backup.claim=backups,backup.loginSecret=second-login"
    r.helm(f"image.tag=new,replicas=1,{backup}")
    r.await_pods(1)
    create_login(r)
    cluster.sh("kubectl create job restore --from=cronjob/second-restore")
    cluster.eventually("kubectl wait --for condition=Complete job/restore")
    r.helm("backup.restore=false,backup.directory=second")
    r.files = dict(files)
    r.verify(1, "a scheduled backup is restored into a new release")


def test_settings(cluster: Cluster) -> None:
    with cluster.namespace("settings"):
        r = Release(cluster)
        install_one(r)
        wiki_key = r.key("-key-wiki", ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"))
        check_ingress(cluster)
        grow_from_one(r)
        grow_and_shrink(r)
        change_secret(r, wiki_key)
        back_up(r)
        stop(r)
        restore(cluster, r.files)
        r.helm("replicas=3")
        r.verify(3, "from 0 pods back to 3")
