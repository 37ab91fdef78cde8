"""Merging, variables and patterns for objects, requests and responses that are written as JSON."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

Json = dict[str, Any]
Variables = Mapping[str, str | int]

# Lists to which each of two features can add its own items.
APPENDED = {"filters", "backendRefs", "HTTPRouteFilter", "objects", "lua", "replaces"}


class ConflictError(Exception):
    """Two values were given for one field. The argument is its name."""


def merge(first: Json, second: Json) -> Json:
    """The fields of both. Raises ConflictError if they give one field different values."""
    merged = dict(first)
    for name, value in second.items():
        present = merged.setdefault(name, value)
        if present == value:
            continue
        if isinstance(present, dict) and isinstance(value, dict):
            merged[name] = merge(present, value)
        elif name in APPENDED:
            merged[name] = present + [item for item in value if item not in present]
        elif name == "matches" and len(present) == len(value) == 1:
            merged[name] = [merge(present[0], value[0])]
        else:
            raise ConflictError(name)
    return merged


def substitute(data: Json, variables: Variables) -> Json:
    """Replaces each `$NAME`. A string that is only a variable gets the variable's type."""

    def value(match: re.Match[str]) -> str:
        return json.dumps(variables[match[1]]) if match[1] else json.dumps(str(variables[match[2]]))[1:-1]

    return dict(json.loads(re.sub(r'(?<!\\)"\$([A-Z_]+)"|\$([A-Z_]+)', value, json.dumps(data))))


def without(data: Json, path: str) -> Json:
    """A copy that lacks the field at a dotted path."""
    name, _, rest = path.partition(".")
    if rest and isinstance(data.get(name), dict):
        return data | {name: without(data[name], rest)}
    return {key: value for key, value in data.items() if key != path}


def differences(pattern: Json, seen: Json, prefix: str = "") -> Iterator[str]:
    """Where `seen` does not match. In a pattern, null is absence, `~` starts a regular expression and `>` a bound."""
    for name, wanted in pattern.items():
        value = seen.get(name)
        if isinstance(wanted, dict) and isinstance(value, dict):
            yield from differences(wanted, value, f"{prefix}{name}.")
            continue
        if isinstance(wanted, str) and wanted.startswith("~"):
            matches = value is not None and re.search(wanted[1:], str(value)) is not None
        elif isinstance(wanted, str) and wanted.startswith(">"):
            matches = value is not None and value > float(wanted[1:])
        else:
            matches = value == wanted
        if not matches:
            yield f"{prefix}{name} is {'absent' if value is None else repr(value)[:100]}, expected {wanted!r}"
