"""Makes an `xds` case from an IR and the files with its resources."""

from pathlib import Path

from ..documents import Object, load, write
from ..layers import XDS_TYPES
from .configuration import PER_RESOURCE_CA, Settings, configuration

# The cases for which Envoy Gateway's tests expect an error.
FAILING = {
    "accesslog-invalid",
    "accesslog-without-format",
    "http-route-invalid",
    "jsonpatch-invalid",
    "jsonpatch-invalid-listener",
    "tcp-route-invalid",
    "tcp-route-invalid-endpoint",
    "tracing-invalid",
    "tracing-unknown-provider-type",
    "udp-route-invalid",
}


def import_xds_cases(testdata: Path, layer: Path) -> None:
    for path in sorted(testdata.glob("in/xds-ir/*.yaml")):
        name = path.stem
        want = wanted(testdata / "out/xds-ir", name)
        # The test data has no result for some inputs.
        if want:
            write(layer / name / "in.yaml", load(path))
            write(layer / name / "config.yaml", configuration_of(name))
            write(layer / name / "want.yaml", want)


def configuration_of(name: str) -> Object:
    flags: tuple[str, ...] = ()
    if name == "xds-name-scheme-v2":
        flags = ("XDSNameSchemeV2",)
    if name.endswith("-per-resource-secret"):
        flags = PER_RESOURCE_CA
    config = configuration(Settings(runtime_flags=flags))
    if name == "ratelimit-custom-domain":
        config["provider"]["kubernetes"] = {}
        config["x-dnsDomain"] = "example-cluster.local"
    return config


def wanted(results: Path, name: str) -> Object:
    want: Object = {}
    parts = [*XDS_TYPES, "envoypatchpolicies"]
    if name in FAILING:
        want["error"] = True
        parts = ["envoypatchpolicies"]
    for part in parts:
        path = results / f"{name}.{part}.yaml"
        if path.exists():
            want[part] = load(path) or []
    if name.endswith("partial-invalid"):
        want["partialError"] = True
    return want
