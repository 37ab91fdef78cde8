"""Makes a `translate` case from a pair of files NAME.in.yaml and NAME.out.yaml."""

import copy
from pathlib import Path

from ..documents import GoldenError, Object, load, object_key, write
from .configuration import CONTROLLER, CONTROLLER_NAMESPACE, ENVOY_GATEWAY_API, PER_RESOURCE_CA, Settings, configuration
from .externals import externals
from .fixtures import CLASS_NAME, fixtures

GATEWAY_API = "gateway.networking.k8s.io/v1"
CLASS_PROXY = "envoyproxyforgatewayclass"
DEFAULT_PROXY = "envoyproxydefaultspec"

# The default kind and apiVersion of the objects in each field of the files. The objects of extensions have their own.
TYPES: dict[str, tuple[str, str] | None] = {
    "backends": ("Backend", ENVOY_GATEWAY_API),
    "backendtlspolicies": ("BackendTLSPolicy", GATEWAY_API),
    "backendtrafficpolicies": ("BackendTrafficPolicy", ENVOY_GATEWAY_API),
    "clienttrafficpolicies": ("ClientTrafficPolicy", ENVOY_GATEWAY_API),
    "clustertrustbundles": ("ClusterTrustBundle", "certificates.k8s.io/v1beta1"),
    "configmaps": ("ConfigMap", "v1"),
    "endpointslices": ("EndpointSlice", "discovery.k8s.io/v1"),
    "envoyextensionpolicies": ("EnvoyExtensionPolicy", ENVOY_GATEWAY_API),
    "envoypatchpolicies": ("EnvoyPatchPolicy", ENVOY_GATEWAY_API),
    "envoyproxiesforgateways": ("EnvoyProxy", ENVOY_GATEWAY_API),
    CLASS_PROXY: ("EnvoyProxy", ENVOY_GATEWAY_API),
    "extensionreffilters": None,
    "extensionserverpolicies": None,
    "gatewayclass": ("GatewayClass", GATEWAY_API),
    "gateways": ("Gateway", GATEWAY_API),
    "grpcroutes": ("GRPCRoute", GATEWAY_API),
    "httpfilters": ("HTTPRouteFilter", ENVOY_GATEWAY_API),
    "httproutes": ("HTTPRoute", GATEWAY_API),
    "listenersets": ("ListenerSet", GATEWAY_API),
    "namespaces": ("Namespace", "v1"),
    "referencegrants": ("ReferenceGrant", "gateway.networking.k8s.io/v1beta1"),
    "secrets": ("Secret", "v1"),
    "securitypolicies": ("SecurityPolicy", ENVOY_GATEWAY_API),
    "serviceimports": ("ServiceImport", "multicluster.x-k8s.io/v1alpha1"),
    "services": ("Service", "v1"),
    "tcproutes": ("TCPRoute", GATEWAY_API),
    "tlsroutes": ("TLSRoute", GATEWAY_API),
    "udproutes": ("UDPRoute", GATEWAY_API),
}
ORDERED_BY_AGE = ("Gateway", "ListenerSet", "HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute")
FIXTURE_KINDS = ("Service", "EndpointSlice", "Namespace", "Secret")

NO_EXTENSION_APIS = Settings(patches=False, backends=False)
WITH_SDS = Settings(patches=False, sds=True)
WITH_PER_RESOURCE_CA = Settings(patches=False, runtime_flags=PER_RESOURCE_CA)
WITH_EXTENSION_SERVER = Settings(patches=False, backends=False, extension_server=True)
# The cases for which Envoy Gateway's tests change the settings.
SETTINGS = {
    "backend-invalid-feature-disabled": NO_EXTENSION_APIS,
    "backend-system-truststore-btlsp-override-per-resource-secret": WITH_PER_RESOURCE_CA,
    "backend-system-truststore-btlsp-override-shared-secret": Settings(patches=False),
    "backend-system-truststore-per-resource-secret": WITH_PER_RESOURCE_CA,
    "backend-system-truststore-shared-secret": Settings(patches=False),
    "backend-with-localhost-host-infra": Settings(patches=False, standalone=True),
    "envoyextensionpolicy-lua-feature-disabled": Settings(patches=False, backends=False, lua=False),
    "envoyextensionpolicy-with-extproc-with-backendtlspolicy-per-resource-secret": Settings(
        patches=False, backends=False, runtime_flags=PER_RESOURCE_CA
    ),
    "envoyextensionpolicy-with-extproc-with-backendtlspolicy-shared-secret": NO_EXTENSION_APIS,
    "envoypatchpolicy-invalid-feature-disabled": NO_EXTENSION_APIS,
    "envoyproxy-otel-backend-tls-per-resource-secret": WITH_PER_RESOURCE_CA,
    "gateway-namespace-mode-infra-httproute": Settings(patches=False, backends=False, gateway_namespace_mode=True),
    "httproute-attaching-to-listener-with-backend-backendref-host-infra": Settings(patches=False, standalone=True),
    "sds": WITH_SDS,
    "sds-invalid": WITH_SDS,
    "sds-listener": WITH_SDS,
    "sds-listener-invalid": WITH_SDS,
}


def import_translate_cases(testdata: Path, layer: Path) -> None:
    secrets = load(testdata / "base/base.yaml")["secrets"]
    for path in sorted(testdata.glob("*.in.yaml")):
        name = path.name.removesuffix(".in.yaml")
        import_case(path, SETTINGS.get(name, Settings()), secrets, layer / name)
    for path in sorted(testdata.glob("extensions/*.in.yaml")):
        name = path.name.removesuffix(".in.yaml")
        import_case(path, WITH_EXTENSION_SERVER, [], layer / f"ext-{name}")


def import_case(path: Path, settings: Settings, secrets: list[Object], folder: Path) -> None:
    source = {field.lower(): value for field, value in load(path).items()}
    default_proxy = source.pop(DEFAULT_PROXY, None)
    by_field = read_objects(source)
    class_proxy = next(iter(by_field.get(CLASS_PROXY, [])), None)
    gateway_class = complete_class(next(iter(by_field.pop("gatewayclass", [])), None), class_proxy)
    objects = [manifest for of_field in by_field.values() for manifest in of_field]
    state_order_as_age(objects)
    merged = is_merged(class_proxy, default_proxy)
    added = secrets + fixtures(folder.name, settings, by_field.get("gateways", []), merged=merged)
    objects = without_replaced_fixtures([gateway_class, *objects, *added])
    write(folder / "in.yaml", *objects)

    config = configuration(settings)
    if default_proxy:
        config["envoyProxy"] = default_proxy
    write(folder / "config.yaml", config)

    fetched = externals(objects)
    if fetched:
        write(folder / "externals.yaml", fetched)

    want = wanted(load(path.with_name(path.name.replace(".in.yaml", ".out.yaml"))))
    if settings.extension_server:
        add_controller_namespace(want)
    write(folder / "want.yaml", want)


def members(field: str, value: Object | list[Object | None] | None) -> list[Object]:
    """The objects in one field of a file, with their kind and apiVersion."""
    if field not in TYPES:
        raise GoldenError(f"the test data has the unknown field {field}")
    defaults = TYPES[field]
    objects = []
    for written in value if isinstance(value, list) else [value]:
        if written is None:
            continue
        manifest = copy.deepcopy(written)
        if defaults:
            kind, api_version = defaults
            manifest = {"apiVersion": api_version, "kind": kind, **manifest}
        objects.append(manifest)
    return objects


def read_objects(source: Object) -> dict[str, list[Object]]:
    by_field = {}
    count = 0
    for field, value in source.items():
        by_field[field] = members(field, value)
        for manifest in by_field[field]:
            manifest.setdefault("metadata", {}).setdefault("name", f"unnamed-{count}")
            if field != "gatewayclass":
                count += 1
    return by_field


def complete_class(gateway_class: Object | None, class_proxy: Object | None) -> Object:
    """The tests pass the class's EnvoyProxy directly. In a cluster, the class refers to it."""
    if gateway_class is None:
        gateway_class = {"apiVersion": GATEWAY_API, "kind": "GatewayClass", "metadata": {"name": CLASS_NAME}}
    spec = gateway_class.setdefault("spec", {})
    spec.setdefault("controllerName", CONTROLLER)
    if class_proxy is not None and "parametersRef" not in spec:
        metadata = class_proxy["metadata"]
        metadata.setdefault("namespace", CONTROLLER_NAMESPACE)
        spec["parametersRef"] = {
            "group": "gateway.envoyproxy.io",
            "kind": "EnvoyProxy",
            "name": metadata["name"],
            "namespace": metadata["namespace"],
        }
    return gateway_class


def is_merged(class_proxy: Object | None, default_proxy: Object | None) -> bool:
    of_class = (class_proxy or {}).get("spec") or {}
    return bool(of_class.get("mergeGateways", (default_proxy or {}).get("mergeGateways")))


def state_order_as_age(objects: list[Object]) -> None:
    """The tests take the order in the file as precedence. In a cluster, `creationTimestamp` decides it."""
    for kind in ORDERED_BY_AGE:
        of_kind = [manifest["metadata"] for manifest in objects if manifest["kind"] == kind]
        names = [(metadata.get("namespace", ""), metadata["name"]) for metadata in of_kind]
        if names == sorted(names) or any("creationTimestamp" in metadata for metadata in of_kind):
            continue
        for index, metadata in enumerate(of_kind):
            metadata["creationTimestamp"] = f"2024-01-01T00:{index // 60:02}:{index % 60:02}Z"


def without_replaced_fixtures(objects: list[Object]) -> list[Object]:
    """An object of the case replaces the fixture with its name, which comes later."""
    seen = set()
    kept = []
    for manifest in objects:
        key = object_key(manifest)
        if key not in seen or manifest["kind"] not in FIXTURE_KINDS:
            kept.append(manifest)
        seen.add(key)
    return kept


def wanted(result: Object) -> Object:
    want: Object = {
        "status": {},
        "xdsIR": result.pop("xdsIR", None) or {},
        "infraIR": result.pop("infraIR", None) or {},
    }
    for field, value in result.items():
        for manifest in members(field.lower(), value):
            if manifest.get("status"):
                want["status"][object_key(manifest)] = manifest["status"]
    return want


def add_controller_namespace(want: Object) -> None:
    """The tests of extensions run without a controller namespace, which every installation has."""
    for infra in want["infraIR"].values():
        infra["proxy"]["namespace"] = CONTROLLER_NAMESPACE
    for xds in want["xdsIR"].values():
        cluster = (xds.get("globalResources") or {}).get("proxyServiceCluster")
        if cluster:
            for part in [cluster, *cluster["settings"]]:
                part["metadata"]["namespace"] = CONTROLLER_NAMESPACE
