#!/usr/bin/env python3
"""Writes the first inputs of each fuzz target into FOLDER/TARGET. Usage: seeds.py FOLDER"""

import gzip
import io
import sys
import tarfile
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
MODULE = b"\0asm\x01\0\0\0module"

SHORT_LINES = [
    "200 - 3 httproute/shop/web/rule/0/match/0/* httproute/shop/web/rule/0 10.0.0.1:80 via_upstream -",
    "503 UF,URX 250 route cluster [fd00::1]:443 upstream_reset_before_response_started{timeout} TLS_error: 1",
    "401 - 0 route - - jwt_authn_access_denied{Jwt_is_missing} -",
]
LOG_LINES = [
    *SHORT_LINES,
    *(f"10080 shop/web/http 10.0.0.9 2 512 14- G * w {line}" for line in SHORT_LINES),
    *(f"9 2 14 30 31 64 a.example 10080 shop/web/http 10.0.0.9 2 512 -- - - - {line}" for line in SHORT_LINES),
    "10443 tlsroute/shop/db 10.0.0.9 UF 12 100 0 cluster 10.0.0.1:5432 TLSv1.3 2 idle rbac refused TLS_error a.example",
]
FORMATS = [
    '[%START_TIME(%Y-%m-%d)%] "%REQ(:method)% %REQ(x-a?:path):20%" %RESPONSE_CODE% 100%%\n',
    "%FILTER_STATE(a:FIELD:b)% %PATH(NQ:ORIG)% %COMMON_DURATION(a:b:ms)% %METADATA(ROUTE:a)% %XFCC_VALUE(uri)%",
    "%REQ_WITHOUT_QUERY(a)% %GRPC_STATUS(NUMBER)% %REQUESTED_SERVER_NAME(SNI_ONLY:HOST)%",
    "%PER_REQUEST_STATE(a)%",
    "%REQ(a):b)",
    "%CEL(size(request.path) > 1u && {'a': [1.5, b'\\x00']}.a[?0] in [-1] ? re.capture(a, r'b') : T{f: null})%",
    '%COALESCE({"operators": ["PROTOCOL", {"command": "CEL", "param": "a.b", "max_length": 5}]})%',
]
# The target replaces § with deeply nested brackets.
YAML_TEXTS = [
    "a: &a [1, {b: c}]\nb: &b [*a, *a]\nc: {<<: *b}\n",
    "%YAML 1.1\n---\n? !t a\n: !!str b\n...\n--- |+\n text\n",
    '{"a": [1.5e3, null, "\\u00e4"], "b": "§"}',
    "a: 'b''§'\nc: >-\n  d\n",
    "- a # §\n- [b, c: d]\n",
    "a:\n  - b\n  - §",
    "#\x85§",
    '[-, ?"a, ", "b"#c\n, §"]',
]


def tar(files: dict[str, bytes], tar_format: int = tarfile.GNU_FORMAT) -> bytes:
    """An archive without the zeros that fill its last record."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tar_format) as archive:
        for name, content in files.items():
            header = tarfile.TarInfo(name)
            header.size = len(content)
            archive.addfile(header, io.BytesIO(content))
        return stream.getvalue() + bytes(512)


def tars(files: dict[str, bytes]) -> list[bytes]:
    """Archives of `files` with short names, and with long names in each format."""
    long_names = {f"{'a' * 110}/{name}": content for name, content in files.items()}
    formats = [tarfile.USTAR_FORMAT, tarfile.GNU_FORMAT, tarfile.PAX_FORMAT]
    return [tar(files), *(tar(long_names, tar_format) for tar_format in formats)]


def frame(content: bytes) -> bytes:
    """A gRPC message with one field of bytes."""
    message = b"\x0a" + bytes([len(content)]) + content
    return b"\0" + len(message).to_bytes(4, "big") + message


def seeds() -> dict[str, list[bytes]]:
    """The inputs by target."""
    examples = [path.read_text()[:1000] for path in sorted(EXAMPLES.glob("quickstart/*.yaml"))]
    images = tars({"other": b"text", "plugin.wasm": MODULE})
    nested = [tar({"plugin.wasm": inner}) for inner in (gzip.compress(MODULE), images[0])]
    return {
        "bundle": tars({"b/bundle.json": b'{"at": 1}', "b/proxies/logs/a": "ä\n".encode()}),
        "grpc_framing": [b"\x02" + frame(b"first") + frame(b"") + frame(b"x" * 100)],
        "log_format": [text.encode() for text in FORMATS],
        "request_log": [line.encode() for line in LOG_LINES],
        "wasm_archive": [MODULE, gzip.compress(images[0]), *images, *nested],
        "yaml_limits": [text.encode() for text in YAML_TEXTS + examples],
    }


if __name__ == "__main__":
    for target, inputs in seeds().items():
        folder = Path(sys.argv[1], target)
        folder.mkdir(parents=True, exist_ok=True)
        for number, content in enumerate(inputs):
            (folder / f"seed-{number}").write_bytes(content)
