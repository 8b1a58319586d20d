"""The Helm chart under Kubernetes."""

import base64
import json
import os

from checks import TOP, from_manual, ok
from cluster import Cluster
from container import PAGE
from guest import LIMIT_S, Guest
from load import BUCKET, Load, read, s3_client

NAMESPACE = "storage"
SETTINGS = f"image.repository=shoal,antiAffinity=preferred,env.SHOAL_ARCS=8,s3.buckets={{{BUCKET}}}"


class Release:
    """The pods of one swarm, and the files that they have acknowledged."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.swarm = cluster, ""
        self.files: dict[str, bytes] = {}
        self.address = cluster.get("service/shoal")["spec"]["clusterIP"]
        secret = cluster.get("secret/shoal")["data"]
        self.key = tuple(base64.b64decode(secret[field]).decode() for field in ["access-key", "secret-key"])

    def await_pods(self, count: int) -> None:
        template = "{{eq .metadata.generation .status.observedGeneration}}"
        template += "".join(f" {{{{.status.{field}}}}}" for field in ["replicas", "updatedReplicas", "availableReplicas"])
        state = f"kubectl get statefulset shoal --output 'go-template={template}'"
        self.cluster.eventually(f"test \"$({state})\" = 'true {count} {count} {count}'")

    def verify(self, count: int) -> None:
        """All pods are ready members of the first swarm, and each serves all files and a new one."""
        self.await_pods(count)
        status = json.loads(self.cluster.eventually("kubectl exec shoal-0 -- shoal status --json --all"))
        members = sorted(member["name"] for member in status["members"] if member["state"] != "gone")
        self.swarm = self.swarm or status["swarm"]
        assert (status["swarm"], members) == (self.swarm, [f"shoal-{i}" for i in range(count)]), status

        name = f"file-{len(self.files)}"
        self.files[name] = os.urandom(70_000)
        s3_client(self.address, self.key).put_object(Bucket=BUCKET, Key=name, Body=self.files[name])
        for pod in self.cluster.get("pods --selector app.kubernetes.io/name=shoal")["items"]:
            self.check_files(pod["status"]["podIP"], self.files)

    def check_files(self, address: str, files: dict[str, bytes]) -> None:
        s3 = s3_client(address, self.key)
        assert all(read(s3, name) == body for name, body in files.items()), f"{address} returns other content"


def install(cluster: Cluster) -> Release:
    cluster.sh(f"""kubectl create namespace {NAMESPACE}
        kubectl label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted
        kubectl config set-context --current --namespace {NAMESPACE}
        helm install shoal ../old-chart --set 'image.tag=old,{SETTINGS}'""")
    r = Release(cluster)
    r.verify(3)
    ok("three pods of the last release found a swarm, and serve S3 through the Service")
    return r


def upgrade(r: Release) -> None:
    """The clients retry, because the last release fails requests when it stops."""
    command = from_manual(PAGE, "helm upgrade shoal ./cli/packaging/helm --reset").replace("VERSION", "new")
    with Load(r.address, r.key, attempts=10) as load:
        r.cluster.sh(f"cd {TOP}; {command} --timeout {LIMIT_S}s")
        r.verify(3)
    r.check_files(r.address, load.files)
    ok(f"an upgrade of the chart and the image; {load}")


def evict(pod: str) -> str:
    """Returns the command for the request that 'kubectl drain' sends."""
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})
    return f"kubectl create --raw /api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction --filename - <<<'{eviction}'"


def replace_volume(r: Release) -> None:
    old_volume = r.cluster.get("pvc/data-shoal-1")["spec"]["volumeName"]
    with Load(r.address, r.key) as load:
        r.cluster.sh(f"kubectl delete pvc data-shoal-1 --wait=false; {evict('shoal-1')}")
        r.cluster.refuses(evict("shoal-2"), "disruption budget")
        r.cluster.eventually("kubectl wait --for condition=Ready=false pod/shoal-1")
        r.verify(3)
    assert r.cluster.get("pvc/data-shoal-1")["spec"]["volumeName"] != old_volume
    r.check_files(r.address, load.files)
    ok(f"a deleted pod replaces its volume, and the disruption budget refuses a second eviction; {load}")


def grow(r: Release) -> None:
    with Load(r.address, r.key) as load:
        r.cluster.sh(f"helm upgrade shoal {TOP}/cli/packaging/helm --reuse-values --set replicas=4 --timeout {LIMIT_S}s")
        r.verify(4)
    r.check_files(r.address, load.files)
    ok(f"from 3 to 4 pods; {load}")


def test_chart(guest: Guest) -> None:
    guest.shut_down()
    guest.boot(slow_clock=True)
    with Cluster(guest) as cluster:
        cluster.start()
        r = install(cluster)
        upgrade(r)
        replace_volume(r)
        grow(r)
