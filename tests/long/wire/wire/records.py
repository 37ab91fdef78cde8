"""What one side has observed, without the values that differ between any two runs."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from gateway_testing.data import Json

# Only the presence of these is compared.
VARYING_KEYS = re.compile(
    r"(^|[.:])(date|x-request-id|traceparent|x-envoy-upstream-service-time|[a-z-]+-ms|x-ratelimit-reset|retry-after"
    r"|timestamp|start_time|duration|x-session|x-grpc-session|x-ja3|x-envoy-ip-tags)$"
)
VARYING_TEXT = [
    (re.compile(pattern), replacement)
    for pattern, replacement in {
        r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}": "UUID",
        r"\b00-[0-9a-f]{32}-[0-9a-f]{16}-": "TRACE-",
        r"(127\.0\.0\.1:)(3[2-9]|[4-6]\d)\d{3}\b": r"\1CLIENT_PORT",
        r"\w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT": "DATE",
        # A probe repeats until an endpoint is ejected, which Envoy's timer delays by up to a second.
        r"(#\d+ try )\d+$": r"\1NUMBER",
        # The ID of a stream.
        r"^\d{12,20}$": "NUMBER",
        r"\b(state|code_challenge|code_verifier)=[^&]*": r"\1=RANDOM",
    }.items()
]
COOKIE_KEYS = re.compile(r"cookie$")
COOKIE_VALUES = re.compile(r"(?<==)[^;,]{10,}")
# An OIDC login names a cookie after its random flow.
COOKIE_SUFFIXES = re.compile(r"\.[0-9a-f]{16}(?==)")


@dataclass(frozen=True, order=True)
class Record:
    """One response, request, log line, span or series. `case` is empty if only its values say where it belongs."""

    channel: str
    case: str
    values: tuple[tuple[str, str], ...]

    def renamed(self, names: dict[str, str]) -> Record:
        """The record with another text for each value that is among the names."""
        return Record(self.channel, self.case, tuple((key, names.get(value, value)) for key, value in self.values))


def flattened(value: object, prefix: str = "") -> Iterator[tuple[str, str]]:
    """The leaves of a JSON value, by their dotted paths."""
    if isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from flattened(inner, f"{prefix}.{key}" if prefix else str(key))
    else:
        yield prefix, str(value)


@dataclass
class Recording:
    """`errors` has what is wrong with this side, whatever the other side does."""

    folder: Path
    records: set[Record] = field(default_factory=set)
    errors: list[str] = field(default_factory=list)

    def add(self, channel: str, values: Json, case: str = "") -> None:
        """Equal records count once."""
        steady = sorted((key, self._steady(key, value)) for key, value in flattened(values))
        self.records.add(Record(channel, case, tuple(steady)))

    def _steady(self, key: str, value: str) -> str:
        if VARYING_KEYS.search(key.lower()):
            return "PRESENT"
        if COOKIE_KEYS.search(key.lower()):
            value = COOKIE_VALUES.sub("RANDOM", COOKIE_SUFFIXES.sub("", value))
            # The OIDC filter forwards cookies in the order of a hash table.
            value = "; ".join(sorted(value.split("; "))) if key == "headers.cookie" else value
        for pattern, replacement in VARYING_TEXT:
            value = pattern.sub(replacement, value)
        return value.replace(str(self.folder), "FOLDER")
