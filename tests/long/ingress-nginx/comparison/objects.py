"""Builds the Kubernetes objects that a user of ingress-nginx has."""

import re

from comparison.model import PLACEHOLDER, PREFIX
from gateway_testing.data import Json

CONTROLLER_NAMESPACE = "ingress-nginx"
CONTROLLER_NAME = "ingress-nginx-controller"
EXTERNAL_NAME = "outside.example.test"

_VERSIONS = {"Ingress": "networking.k8s.io/v1", "IngressClass": "networking.k8s.io/v1", "Deployment": "apps/v1"}
_PATH_TYPES = {"Prefix": "Prefix", "Exact": "Exact", "Specific": "ImplementationSpecific"}
_LABELS = {
    "app.kubernetes.io/name": "ingress-nginx",
    "app.kubernetes.io/instance": "ingress-nginx",
    "app.kubernetes.io/component": "controller",
}
_FLAGS = {
    "publish-service": f"$(POD_NAMESPACE)/{CONTROLLER_NAME}",
    "election-id": "ingress-nginx-leader",
    "controller-class": "k8s.io/ingress-nginx",
    "ingress-class": "nginx",
    "configmap": f"$(POD_NAMESPACE)/{CONTROLLER_NAME}",
}


def document(kind: str, namespace: str, name: str, metadata: Json | None = None, **fields: object) -> Json:
    identity = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": _VERSIONS.get(kind, "v1"), "kind": kind, "metadata": identity | (metadata or {}), **fields}


def controller(config: Json, flags: Json) -> list[Json]:
    """The objects of the Helm chart that describe the controller's behavior."""
    labeled = {"labels": _LABELS}
    container = {
        "name": "controller",
        "image": "registry.k8s.io/ingress-nginx/controller:v1.15.1",
        "args": ["/nginx-ingress-controller", *(f"--{name}={value}" for name, value in (_FLAGS | flags).items())],
        "env": [{"name": "POD_NAMESPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}}],
        "ports": [{"name": "http", "containerPort": 80}, {"name": "https", "containerPort": 443}],
    }
    pods = {
        "selector": {"matchLabels": _LABELS},
        "template": {"metadata": labeled, "spec": {"containers": [container]}},
    }
    ports = [{"name": "http", "port": 80, "targetPort": "http"}, {"name": "https", "port": 443, "targetPort": "https"}]
    balancer = {"type": "LoadBalancer", "selector": _LABELS, "ports": ports}
    return [
        document("IngressClass", "", "nginx", labeled, spec={"controller": "k8s.io/ingress-nginx"}),
        document("ConfigMap", CONTROLLER_NAMESPACE, CONTROLLER_NAME, labeled, data=config),
        document("Deployment", CONTROLLER_NAMESPACE, CONTROLLER_NAME, labeled, spec=pods),
        document("Service", CONTROLLER_NAMESPACE, CONTROLLER_NAME, labeled, spec=balancer),
    ]


def service(namespace: str, name: str) -> list[Json]:
    """The Service of this name. `missing` does not exist, and `external` has the type ExternalName."""
    if name == "missing":
        return []
    if name == "external":
        spec = {"type": "ExternalName", "externalName": EXTERNAL_NAME, "ports": [{"port": 80, "targetPort": 80}]}
        return [document("Service", namespace, name, spec=spec)]
    ports = [{"name": "http", "port": 80, "targetPort": 8080}, {"name": "admin", "port": 81, "targetPort": 8081}]
    if name == "auth":
        ports += [{"name": "https", "port": 443, "targetPort": 8443}, {"name": "own", "port": 4180, "targetPort": 4181}]
    return [document("Service", namespace, name, spec={"selector": {"app": name}, "ports": ports})]


def services_in_urls(text: str) -> list[Json]:
    found = re.findall(r"//([a-z]+)\.([\w-]+)\.svc", text)
    return [made for name, namespace in found for made in service(namespace, name)]


def _tls_secret(namespace: str, name: str, hosts: list[str]) -> list[Json]:
    """`missing` does not exist, `opaque` has that type, and `unrelated` has a certificate for another name."""
    if name in ("missing", "default"):
        return []
    names = ["unrelated.example.test"] if name == "unrelated" else hosts
    data = {"tls.crt": f"<certificate {name} {' '.join(names)}>", "tls.key": "<key>"}
    return [document("Secret", namespace, name, type="Opaque" if name == "opaque" else "kubernetes.io/tls", data=data)]


def _backend(text: str) -> Json:
    name, _, port = text.partition(":")
    reference = {"name": port} if port.isalpha() else {"number": int(port or 80)}
    return {"service": {"name": name, "port": reference}}


def _path(text: str) -> Json:
    """From `[TYPE] PATH [SERVICE[:PORT]]`."""
    words = text.split()
    path_type = _PATH_TYPES[words.pop(0)] if words[0] in _PATH_TYPES else "Prefix"
    return {"path": words[0], "pathType": path_type, "backend": _backend(words[1] if len(words) > 1 else "app")}


def _hosts(labels: str) -> list[str]:
    return [f"{label}.{PLACEHOLDER}.test" for label in labels.split()]


def ingress(row: Json, age_rank: int) -> list[Json]:
    """An Ingress, with the Services and the TLS Secret that it names."""
    namespace = row.get("namespace", PLACEHOLDER)
    hosts = _hosts(row.get("hosts", "app"))
    paths = [_path(text) for text in row.get("paths", ["/"])]
    backends = [path["backend"] for path in paths]
    related: list[Json] = []

    spec: Json = {}
    if class_name := row.get("class", "nginx"):
        spec["ingressClassName"] = class_name
    http = {"http": {"paths": paths}} if paths else {}
    if hosts:
        spec["rules"] = [{"host": host, **http} for host in hosts]
    elif paths:
        spec["rules"] = [http]
    if "default" in row:
        spec["defaultBackend"] = _backend(row["default"])
        backends.append(spec["defaultBackend"])
    if secret := row.get("tls"):
        listed = _hosts(row["tls-hosts"]) if "tls-hosts" in row else hosts
        entry: Json = {"hosts": listed} if listed else {}
        if secret != "default":
            entry["secretName"] = secret
        spec["tls"] = [entry]
        related += _tls_secret(namespace, secret, listed or hosts or _hosts("app"))
    for backend in backends:
        related += service(namespace, backend["service"]["name"])

    metadata: Json = {"creationTimestamp": f"2025-01-{int(row.get('day', age_rank + 1)):02}T00:00:00Z"}
    if annotations := row.get("set"):
        metadata["annotations"] = {name if "/" in name else PREFIX + name: text for name, text in annotations.items()}
    return [document("Ingress", namespace, row.get("name", f"web-{age_rank}"), metadata, spec=spec), *related]
