"""The logs and spans of a scene: how the EnvoyProxy asks for them, and how they become records."""

import enum
import json
from pathlib import Path

from gateway_testing.data import Json
from gateway_testing.manifests import ENVOY_GATEWAY
from gateway_testing.mocks import services
from gateway_testing.net import protobuf
from gateway_testing.net.message import Message, joined
from wire import messages
from wire.records import Recording

OPERATORS = """
REQ(x-probe) REQ(:METHOD) REQ(:AUTHORITY) REQ(:PATH) PROTOCOL RESPONSE_CODE RESPONSE_CODE_DETAILS RESPONSE_FLAGS
GRPC_STATUS ROUTE_NAME VIRTUAL_CLUSTER_NAME FILTER_CHAIN_NAME UPSTREAM_CLUSTER UPSTREAM_HOST UPSTREAM_HOST_NAME
UPSTREAM_PROTOCOL UPSTREAM_REQUEST_ATTEMPT_COUNT UPSTREAM_TLS_VERSION REQUESTED_SERVER_NAME DOWNSTREAM_LOCAL_ADDRESS
DOWNSTREAM_PEER_SUBJECT CEL(xds.route_name)
""".split()
METADATA_OPERATORS = """
METADATA(ROUTE:envoy-gateway) METADATA(VIRTUAL_HOST:envoy-gateway) METADATA(LISTENER:envoy-gateway)
CLUSTER_METADATA(envoy-gateway) UPSTREAM_METADATA(envoy-gateway) UPSTREAM_METADATA(envoy.lb) DYNAMIC_METADATA(envoy.lb)
DYNAMIC_METADATA(envoy.filters.http.jwt_authn) DYNAMIC_METADATA(envoy.filters.http.rbac)
""".split()
RAW_NAME_OPERATORS = ["UPSTREAM_CLUSTER_RAW", "CEL(xds.cluster_name)"]


class Telemetry(enum.Enum):
    """Each has the logs of the first. The last three make some or all clusters keep their names."""

    LOGS = "logs"
    METADATA = "metadata"
    SPANS = "spans"
    LOG_SERVICE = "log-service"
    RAW_NAMES = "raw-names"

    @property
    def channels(self) -> list[str]:
        """The channels that get each request from a collector."""
        spans = ["span"] if self in (Telemetry.SPANS, Telemetry.LOG_SERVICE) else []
        return ["otel-log", *spans, *(["log-service"] if self is Telemetry.LOG_SERVICE else [])]


def _file(path: Path) -> Json:
    return {"type": "File", "file": {"path": str(path)}}


def _json(operators: list[str]) -> Json:
    return {"type": "JSON", "json": {name: f"%{name}%" for name in operators}}


def file_logs(folder: Path, more: list[str]) -> list[Json]:
    """The settings of a text log, and of a JSON log with more operators."""
    text = {"type": "Text", "text": "\t".join(f"{name}=%{name}%" for name in OPERATORS) + "\n"}
    return [
        {"format": text, "sinks": [_file(folder / "text.log")]},
        {"format": _json(OPERATORS + more), "sinks": [_file(folder / "json.log")]},
    ]


def settings(telemetry: Telemetry, folder: Path, logs: str = "helper", spans: str = "helper") -> Json:
    """The `telemetry` of an EnvoyProxy. `logs` and `spans` name the Backends of the collectors."""
    to_logs, to_spans = (
        {"backendRefs": [{"group": ENVOY_GATEWAY, "kind": "Backend", "name": n}]} for n in (logs, spans)
    )
    more = {Telemetry.METADATA: METADATA_OPERATORS, Telemetry.RAW_NAMES: RAW_NAME_OPERATORS}.get(telemetry, [])
    entries = file_logs(folder, more)
    entries.append({"format": _json(OPERATORS), "sinks": [{"type": "OpenTelemetry", "openTelemetry": to_logs}]})
    result: Json = {"accessLog": {"settings": entries}}
    if "log-service" in telemetry.channels:
        service = to_logs | {"type": "HTTP", "http": {"requestHeaders": ["x-probe"]}}
        entries.append({"sinks": [{"type": "ALS", "als": service}]})
    if "span" in telemetry.channels:
        result["tracing"] = {"provider": to_spans | {"type": "OpenTelemetry"}, "tags": {"probe": "%REQ(x-probe)%"}}
        result["healthCheckLog"] = {"sinks": [_file(folder / "health.log")], "matches": ["Success", "Failure"]}
    return result


def record_call(recording: Recording, server: str, connection: Json, request: Message, body: bytes) -> None:
    """Records what an authorizer, a processor, a key server or a collector has received."""
    path = request.get(":path")
    is_grpc = request.get("content-type").startswith("application/grpc")
    if is_grpc and path not in services.STREAMING:
        body = b"".join(protobuf.unframe(body)[0])
    call = {key: value for key, value in connection.items() if key != "connection"}
    call |= {"server": server, "version": request.version, "headers": joined(request.headers)}
    collectors = {
        services.SPANS_PATH: ("span", messages.spans),
        services.LOGS_PATH: ("otel-log", messages.log_records),
        services.ACCESS_LOG_PATH: ("log-service", messages.access_log_entries),
    }
    if path in collectors:
        channel, read = collectors[path]
        for entry in read(body):
            recording.add(channel, entry)
        recording.add("service", call)
    else:
        recording.add("service", call | {"body": messages.texts(body) if is_grpc else body.decode("latin-1")})


def record_files(recording: Recording, folder: Path) -> None:
    """Envoy has written all lines when it has stopped."""
    for line in (folder / "text.log").read_text().splitlines():
        recording.add("text-log", dict(part.split("=", 1) for part in line.split("\t")))
    for line in (folder / "json.log").read_text().splitlines():
        recording.add("json-log", json.loads(line))
    if (health := folder / "health.log").exists():
        for line in health.read_text().splitlines():
            recording.add("health-log", json.loads(line))
