"""What Envoy and the agent call: authorizers, a processor, collectors, an OIDC provider and a Wasm download."""

import base64
import functools
import hashlib
import json
from collections.abc import Callable

import wasmtime

from gateway_testing.mocks import credentials
from gateway_testing.net.message import Message, response
from gateway_testing.net.protobuf import field, fields, frame, integer

PROCESSOR_PATH = "/envoy.service.ext_proc.v3.ExternalProcessor/Process"
ACCESS_LOG_PATH = "/envoy.service.accesslog.v3.AccessLogService/StreamAccessLogs"
LOGS_PATH = "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
SPANS_PATH = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
# Each message of a WebSocket or a gRPC stream with this path comes back.
ECHO_PATH = "/echo.Echo/Stream"


@functools.cache
def wasm_module(value: str = "ran") -> bytes:
    """A proxy-wasm filter that adds the request header `x-wasm`."""
    source = f"""(module
  (import "env" "proxy_add_header_map_value" (func $add (param i32 i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "x-wasm{value}")
  (func (export "proxy_abi_version_0_2_1"))
  (func (export "proxy_on_memory_allocate") (param i32) (result i32) (i32.const 1024))
  (func (export "proxy_on_context_create") (param i32 i32))
  (func (export "proxy_on_request_headers") (param i32 i32 i32) (result i32)
    (drop (call $add (i32.const 0) (i32.const 0) (i32.const 6) (i32.const 6) (i32.const {len(value)})))
    (i32.const 0)))"""
    return bytes(wasmtime.wat2wasm(source))


def _descriptor_set() -> bytes:
    """`pairs.Echo/Say`, which takes and returns `Text {string text = 1}`, and is bound to POST /pairs.Echo/json."""
    text = field(2, field(1, "text"), integer(3, 1), integer(4, 1), integer(5, 9), field(10, "text"))
    binding = field(72295728, field(4, "/pairs.Echo/json"), field(7, "*"))
    method = field(2, field(1, "Say"), field(2, ".pairs.Text"), field(3, ".pairs.Text"), field(4, binding))
    contents = field(4, field(1, "Text"), text) + field(6, field(1, "Echo"), method)
    return field(1, field(1, "pairs.proto"), field(2, "pairs"), contents, field(12, "proto3"))


def variables() -> dict[str, str]:
    """Variables for the samples."""
    return {
        "WASM_HASH": hashlib.sha256(wasm_module()).hexdigest(),
        "DESCRIPTORS": base64.b64encode(_descriptor_set()).decode(),
    }


def grpc_response(message: bytes) -> Message:
    """A successful gRPC response."""
    return Message([(":status", "200"), ("content-type", "application/grpc")], frame(message), [("grpc-status", "0")])


def _process(message: bytes) -> bytes:
    """Adds `x-processed: yes` to the headers of requests and responses, and leaves the rest unchanged."""
    phase = next(number for number, _ in fields(message) if 2 <= number <= 7)
    mutation = field(1, field(2, field(1, field(1, field(1, "x-processed"), field(3, "yes")))))
    if phase == 2 and b"x-recompute" in message:
        # A second part of the same message, which sets `clear_route_cache`.
        mutation += field(1, integer(5, 1))
    return field(phase - 1, mutation if phase <= 3 else b"")


STREAMING: dict[str, Callable[[bytes], bytes]] = {
    PROCESSOR_PATH: _process,
    ACCESS_LOG_PATH: lambda _: b"",
    ECHO_PATH: lambda message: message,
}


def respond(server: str, request: Message) -> Message:
    """An authorizer allows requests that have the header value `pass-SERVER`, and then sets `x-SERVER-user`."""
    path, password, user = request.get(":path"), f"pass-{server}", f"x-{server}-user"
    if path == "/envoy.service.auth.v3.Authorization/Check":
        if password.encode() in request.body:
            return grpc_response(field(1) + field(3, field(2, field(1, field(1, user), field(2, "ann")))))
        return grpc_response(field(1, integer(1, 7)) + field(2, field(1, integer(1, 403))))
    if path.startswith("/check"):
        allowed = any(value == password for _, value in request.headers)
        return response(200, {} if request.get("x-anonymous") else {user: "ann"}) if allowed else response(403)
    if path in (LOGS_PATH, SPANS_PATH):
        return grpc_response(b"")
    if path == "/token":
        tokens = {"access_token": "access", "id_token": credentials.token(), "expires_in": 3600}
        return response(200, {"content-type": "application/json"}, json.dumps(tokens).encode())
    if path == "/keys":
        return response(200, body=credentials.key_set().encode())
    return response(200, body=wasm_module()) if path == "/filter.wasm" else response(404)
