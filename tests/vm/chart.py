"""Routine work on the Helm chart's pods, under load."""

import json

from checks import TOP, from_manual
from cluster import Cluster
from container import PAGE
from load import RETRYING
from release import Release

NAMESPACE = "storage"


def upgrade(r: Release) -> None:
    command = from_manual(PAGE, "helm upgrade shoal ./cli/packaging/helm --reset").replace("VERSION", "new")
    steps = {"an upgrade": command, "a rollback": "helm rollback shoal 1", "a second upgrade": command}
    assert "drain shoal-2" in r.refusal(r.helm_command("image.tag=new,replicas=2"))
    with r.under_load(RETRYING):  # 0.6.0 fails requests when it stops.
        r.cluster.sh(from_manual(PAGE, "kubectl exec shoal-0 -- shoal upgrade hold"))
        for what, step in steps.items():
            r.cluster.sh(f"cd {TOP}; {step}")
            r.verify(3, f"{what} of the chart and the image")


def finalize(r: Release) -> None:
    r.cluster.sh(from_manual(PAGE, "kubectl exec shoal-0 -- shoal upgrade finalize"))
    r.cluster.eventually("""kubectl exec shoal-0 -- shoal upgrade --json | grep '"state": *"current"'""")
    r.verify(3, "the finalization")


def delete_pod(r: Release) -> None:
    r.cluster.sh("kubectl delete pod shoal-0")
    r.verify(3, "a deleted pod returns")


def restart_all(r: Release) -> None:
    r.cluster.sh("kubectl rollout restart statefulset/shoal")
    r.verify(3, "a rolling restart")


def evict(pod: str) -> str:
    """Returns the command for the request that 'kubectl drain' sends."""
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
    return f"kubectl create --raw /api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction --filename - <<<'{eviction}'"


def replace_volume(r: Release) -> None:
    old_volume = r.cluster.get("pvc/data-shoal-1")["spec"]["volumeName"]
    r.cluster.sh(f"kubectl delete pvc data-shoal-1 --wait=false; {evict('shoal-1')}")
    r.cluster.refuses(evict("shoal-2"), "disruption budget")
    r.cluster.eventually("kubectl wait --for condition=Ready=false pod/shoal-1")
    r.verify(3, "an evicted pod replaces its deleted volume, and the disruption budget refuses a second eviction")
    assert r.cluster.get("pvc/data-shoal-1")["spec"]["volumeName"] != old_volume


def grow(r: Release) -> None:
    r.helm("replicas=4")
    r.verify(4, "from 3 to 4 pods")


def test_chart(cluster: Cluster) -> None:
    with cluster.namespace(NAMESPACE):
        r = Release(cluster)
        r.helm("image.tag=old", chart=cluster.guest.folder / "old-chart")
        r.verify(3, "three pods of the last release found a swarm, and serve S3 through the Service")
        upgrade(r)
        with r.under_load():
            finalize(r)
            delete_pod(r)
            restart_all(r)
            replace_volume(r)
            grow(r)
