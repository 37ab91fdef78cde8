"""Reads the texts in Envoy's gRPC messages. Their numbers are mostly times and ports, and are left out."""

from collections.abc import Iterator

from gateway_testing.data import Json
from gateway_testing.net.protobuf import fields


def _at(message: bytes, *path: int) -> list[bytes]:
    """The values at a path of field numbers."""
    if not path:
        return [message]
    return [found for number, value in fields(message) if number == path[0] for found in _at(value, *path[1:])]


def _text(value: bytes) -> str | None:
    text = value.decode("latin-1")
    return text if text.isascii() and text.isprintable() else None


def _leaves(value: bytes, path: str) -> Iterator[tuple[str, str]]:
    if (text := _text(value)) is not None:
        yield path, text
        return
    try:
        parts = list(fields(value))
    except IndexError:
        # It is no message, but a body or a text with line breaks.
        yield path, value.decode("latin-1")
        return
    # An entry of a map, or a header.
    if len(parts) == 2 and parts[0][0] == 1 and parts[1][0] in (2, 3) and (key := _text(parts[0][1])):
        yield from ((name, text) for name, text in _leaves(parts[1][1], f"{path}.{key}"))
        return
    for number, inner in parts:
        yield from _leaves(inner, f"{path}.{number}")


def texts(message: bytes) -> Json:
    """The texts of any message, by their field numbers and map keys."""
    found: dict[str, list[str]] = {}
    for number, value in fields(message):
        for path, text in _leaves(value, str(number)):
            found.setdefault(path, []).append(text)
    return {path: ", ".join(sorted(values)) for path, values in found.items()}


def _attributes(pairs: list[bytes]) -> Json:
    """The KeyValue messages of OpenTelemetry."""
    return {_at(pair, 1)[0].decode(): b"".join(_at(pair, 2, 1)).decode("latin-1") for pair in pairs}


def spans(export: bytes) -> Iterator[Json]:
    """The spans of an ExportTraceServiceRequest."""
    for span in _at(export, 1, 2, 2):
        yield {"name": b"".join(_at(span, 5)).decode(), "tag": _attributes(_at(span, 9))}


def log_records(export: bytes) -> Iterator[Json]:
    """The records of an ExportLogsServiceRequest."""
    for record in _at(export, 1, 2, 2):
        yield {"body": b"".join(_at(record, 5, 1)).decode("latin-1"), **_attributes(_at(record, 6))}


def access_log_entries(message: bytes) -> Iterator[Json]:
    """The HTTP and TCP entries of a StreamAccessLogsMessage."""
    return map(texts, _at(message, 2, 1) + _at(message, 3, 1))
