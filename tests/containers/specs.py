"""Turns the pods of the chart into container specifications."""

import base64
import json
import pathlib

import yaml

from engine import Image, Spec, run

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "cli/packaging"
ACCESS_KEY, SECRET_KEY, BUCKET = "minioadmin", "a secret/of+mine", "photos"
NAMESPACE = "storage"


def from_image(image: Image) -> Spec:
    """The image's own command and user, without the chart."""
    return Spec(
        hostname="shoal",
        dns_names=["shoal"],
        env={"SHOAL_ACCESS_KEY": ACCESS_KEY, "SHOAL_SECRET_KEY": SECRET_KEY, "SHOAL_BUCKETS": BUCKET},
        volume_path="/data",
        user=image.config["User"],
        fs_group=0,
        probes={"readiness": "3903/readyz"},
    )


def files_of(volume: dict, objects: dict[tuple[str, str], dict]) -> dict[str, bytes]:
    if "secret" in volume:
        data = objects["Secret", volume["secret"]["secretName"]]["data"]
        return {name: base64.b64decode(text) for name, text in data.items()}
    return {name: text.encode() for name, text in objects["ConfigMap", volume["configMap"]["name"]]["data"].items()}


def from_pod(name: str, stateful_set: dict, objects: dict[tuple[str, str], dict]) -> Spec:
    pod = stateful_set["template"]["spec"]
    (container,) = pod["containers"]
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    paths = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    mounts = {paths[volume["name"]]: volume for volume in pod["volumes"]}
    probes = {key.removesuffix("Probe"): value["httpGet"] for key, value in container.items() if key.endswith("Probe")}
    security = pod["securityContext"]
    return Spec(
        hostname=name,
        dns_names=[f"{name}.{stateful_set['serviceName']}.{NAMESPACE}.svc.cluster.local"],
        env={e["name"]: f"machine-of-{name}" if "valueFrom" in e else e.get("value", "") for e in container["env"]},
        command=container["command"],
        volume_path=paths["data"],
        user=f"{security['runAsUser']}:{security['runAsGroup']}",
        fs_group=security["fsGroup"],
        files={f"{path}/{key}": data for path in mounts for key, data in files_of(mounts[path], objects).items()},
        resolver=f"search {NAMESPACE}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5",
        probes={kind: f"{ports[get['port']]}{get['path']}" for kind, get in probes.items()},
    )


def from_chart(*secrets: dict, **settings: dict) -> list[Spec]:
    values = {
        "image": {"repository": "shoal"},
        "s3": {"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY, "buckets": [BUCKET]},
        "podSecurityContext": {"runAsUser": 1234, "runAsGroup": 2345, "fsGroup": 3456},
        **settings,
    }
    text = run("helm", "template", "shoal", PACKAGING / "helm", "-n", NAMESPACE, "-f", "-", input=json.dumps(values))
    objects = {(item["kind"], item["metadata"]["name"]): item for item in [*yaml.safe_load_all(text), *secrets]}
    stateful_set = objects["StatefulSet", "shoal"]["spec"]
    return [from_pod(f"shoal-{i}", stateful_set, objects) for i in range(stateful_set["replicas"])]
