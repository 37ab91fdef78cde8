"""Compares two documents, and describes each difference in one line that starts with its path."""

import json
from collections.abc import Iterator

# Stands for any value.
REDACTED = "[redacted]"


def show(value: object) -> str:
    return json.dumps(value, default=str, sort_keys=True)


def differences(want: object, got: object, path: str = "") -> Iterator[str]:
    if want == got or REDACTED in (want, got):
        return
    if isinstance(want, dict) and isinstance(got, dict):
        yield from of_fields(want, got, path)
    elif isinstance(want, list) and isinstance(got, list):
        if path.endswith(".httpFilters"):
            yield from of_http_filters(want, got, path)
        else:
            yield from of_items(want, got, path)
    else:
        yield f"{path}: want {show(want)}, got {show(got)}"


def of_fields(want: dict[object, object], got: dict[object, object], path: str) -> Iterator[str]:
    for key in sorted(want.keys() | got.keys(), key=str):
        field = f"{path}.{key}" if path else str(key)
        if key not in want:
            yield f"{field}: not wanted, got {show(got[key])}"
        elif key in got:
            yield from differences(want[key], got[key], field)
        elif want[key] != REDACTED:
            yield f"{field}: missing, want {show(want[key])}"


def of_items(want: list[object], got: list[object], path: str) -> Iterator[str]:
    if len(want) != len(got):
        yield f"{path}: {len(want)} items wanted, got {len(got)}"
    for index, (wanted, found) in enumerate(zip(want, got, strict=False)):
        yield from differences(wanted, found, f"{path}[{index}]")


def of_http_filters(want: list[object], got: list[object], path: str) -> Iterator[str]:
    """Pairs the filters by name. The line of an added filter names the wanted filter that follows it."""
    wanted = by_name(want)
    found = by_name(got)
    wanted_order = [name for name in wanted if name in found]
    found_order = [name for name in found if name in wanted]
    if wanted_order != found_order:
        yield f"{path}: want the order {show(wanted_order)}, got {show(found_order)}"
    for name, http_filter in wanted.items():
        if name in found:
            yield from differences(http_filter, found[name], f"{path}[{name}]")
        else:
            yield f"{path}[{name}]: missing, want {show(http_filter)}"
    names = list(found)
    for index, name in enumerate(names):
        if name not in wanted:
            following = next((later for later in names[index:] if later in wanted), "the end")
            yield f"{path}[{name}]: not wanted before {following}, got {show(found[name])}"


def by_name(http_filters: list[object]) -> dict[str, object]:
    """The second filter with a name is `NAME#2`."""
    named: dict[str, object] = {}
    counts: dict[str, int] = {}
    for http_filter in http_filters:
        name = str(http_filter.get("name", "")) if isinstance(http_filter, dict) else ""
        counts[name] = counts.get(name, 0) + 1
        named[name if counts[name] == 1 else f"{name}#{counts[name]}"] = http_filter
    return named
