"""Generates the scenarios from the tables in scenarios/. scenarios/common.yaml describes their format."""

import base64
import json
import re
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml

from comparison import objects
from comparison.model import PLACEHOLDER, PREFIX, Request, Scenario, key_of, namespace_of
from gateway_testing.data import Json

FOLDER = Path(__file__).resolve().parent.parent / "scenarios"

PEERS = {"stranger": "198.51.100.50", "office": "192.0.2.10", "balancer": "10.0.0.5"}

_TYPOS: dict[str, Callable[[str], str]] = {
    "empty": lambda _: "",
    "case": str.swapcase,
    "spaces": lambda value: f" {value} ",
    "newline": lambda value: f"{value}\n",
    "comma": lambda value: f"{value},",
}

# The section of a table, and the field of a row that gets the values.
_VARIED = {"annotations": "set", "config": "config", "flags": "flags"}

_ROW_FIELDS = frozenset(
    "set hosts paths default tls tls-hosts class namespace name day older younger config flags with send "
    "valid typos invalid is-invalid shows select".split()
)
_REQUEST_FIELDS = frozenset("url method scheme from version body sni certificate proxy handshake times user".split())


def _read(path: Path) -> Json:
    """Every scalar is a string, as in annotations."""
    return dict(yaml.load(path.read_text(), getattr(yaml, "CBaseLoader", yaml.BaseLoader)))


def _merged(*rows: Json) -> Json:
    result: Json = {}
    for row in rows:
        for name, value in row.items():
            if isinstance(value, dict):
                result[name] = result.get(name, {}) | value
            elif name == "with":
                result[name] = f"{result.get(name, '')} {value}"
            else:
                result[name] = value
    return result


def _request(row: Json, default_host: str) -> Request:
    if unknown := {name for name in row if name[0].islower()} - _REQUEST_FIELDS:
        raise ValueError(f"unknown fields in a request: {sorted(unknown)}")
    url = row.get("url", "/")
    scheme, authority, target = re.findall(r"^(?:(https?):)?(?://([^/]*\.[^/]*))?(/.*)$", url)[0]
    authority = authority or default_host
    headers = [(name, value) for name, value in row.items() if name[0].isupper()]
    if "user" in row:
        headers.append(("Authorization", f"Basic {base64.b64encode(row['user'].encode()).decode()}"))
    return Request(
        method=row.get("method", "GET"),
        scheme=scheme or row.get("scheme", "http"),
        authority=authority,
        target=target,
        headers=tuple(headers),
        peer=PEERS[row.get("from", "stranger")],
        version=row.get("version", "1.1"),
        body_size=int(row.get("body", 0)),
        server_name=row.get("sni", authority.partition(":")[0].rstrip(".")),
        certificate=row.get("certificate", ""),
        proxy=row.get("proxy", ""),
        handshake=row.get("handshake", ""),
        times=int(row.get("times", 1)),
    )


def _request_rows(entries: list[Any], common: Json) -> Iterator[Json]:
    for entry in entries:
        if isinstance(entry, dict):
            yield entry
        elif "/" in entry:
            yield {"url": entry}
        else:
            yield from _request_rows(common["requests"][entry], common)


def _subjects(row: Json, ingresses: list[Json]) -> set[str]:
    """What the row sets, with the names that the notes of `convert` use."""
    subjects = {*row.get("config", {}), *(f"--{name}" for name in row.get("flags", {})), *row.get("shows", "").split()}
    for ingress in ingresses:
        subjects.update(name.removeprefix(PREFIX) for name in ingress["metadata"].get("annotations", {}))
        subjects.update(f"spec.{name}" for name in ingress["spec"])
    return subjects


def _has_rule_for_all_hosts(ingress: Json) -> bool:
    return any("host" not in rule for rule in ingress["spec"].get("rules", [{}]))


def _documents(row: Json, common: Json) -> list[Json]:
    documents = objects.controller(row.get("config", {}), row.get("flags", {}))
    for rank, ingress in enumerate([*row.get("older", []), row, *row.get("younger", [])]):
        documents += objects.ingress(ingress, rank)
    documents += objects.services_in_urls(json.dumps(row))
    for name in row.get("with", "").split():
        fields = dict(common["objects"][name])
        kind, _, key = fields.pop("is").partition(" ")
        namespace, _, own_name = key.rpartition("/")
        if kind == "Service":
            documents += objects.service(namespace, own_name)
        else:
            documents.append(objects.document(kind, namespace, own_name, **fields))
    namespaces = sorted({document["metadata"].get("namespace", "") for document in documents} - {""})
    documents = [objects.document("Namespace", "", name) for name in namespaces] + documents
    return list({(document["kind"], key_of(document)): document for document in documents}.values())


def _scenario(name: str, row: Json, common: Json) -> Scenario:
    if unknown := row.keys() - _ROW_FIELDS:
        raise ValueError(f"unknown fields in the scenario {name}: {sorted(unknown)}")
    namespace = namespace_of(name)
    requests = list(_request_rows(row.get("send", ["/"]), common))
    text = json.dumps([_documents(row, common), requests])
    documents, requests = json.loads(re.sub(rf"\b{PLACEHOLDER}\b", namespace, text))
    ingresses = [document for document in documents if document["kind"] == "Ingress"]
    return Scenario(
        name=name,
        objects=[document for document in documents if namespace in key_of(document)],
        shared=[document for document in documents if namespace not in key_of(document)],
        requests=[_request(request, f"app.{namespace}.test") for request in requests],
        valid_subjects=frozenset() if "is-invalid" in row else frozenset(_subjects(row, ingresses)),
        runs_alone=any(
            _has_rule_for_all_hosts(ingress) or ingress["spec"].get("ingressClassName") != "nginx"
            for ingress in ingresses
        ),
        selected_class=row.get("select", ""),
    )


def _variants(title: str, row: Json, field: str) -> Iterator[tuple[str, Json]]:
    """One row for each value of the subject, with which the title begins."""
    subject, comma, context = title.partition(", ")
    valid = row.get("valid", [])
    typos = [_TYPOS[typo](valid[0]) for typo in row.get("typos", "").split()]
    for value in [*valid, *typos, *row.get("invalid", [])]:
        variant = _merged(row, {field: {subject: value}}, {} if value in valid else {"is-invalid": "yes"})
        yield f"{'--' if field == 'flags' else ''}{subject}={json.dumps(value)}{comma}{context}", variant


def _below(path: str, *parts: Json) -> Json:
    """One request with the fields of all parts, for a URL below `path`."""
    request = _merged(*parts)
    if cookies := [part["Cookie"] for part in parts if "Cookie" in part]:
        request["Cookie"] = "; ".join(cookies)
    return request | {"url": path + request.get("url", "/x")}


def _pairs(features: Json) -> Iterator[tuple[str, Json]]:
    """Two features on one Ingress, and on two Ingresses of one host."""
    for name, feature in features.items():
        for partner_name in feature.get("and", "").split():
            partner = features[partner_name]
            passes = feature.get("pass", {})
            partner_passes = partner.get("pass", {})
            own = [_below("/a", partner_passes, attempt) for attempt in [passes, *feature["try"]]]
            together = own + [_below("/a", passes, attempt) for attempt in partner["try"]]
            yield (
                f"pair {name}+{partner_name}",
                _merged(feature["row"], partner["row"], {"paths": ["/a"], "send": together}),
            )

            apart = own + [_below("/b", passes, attempt) for attempt in [partner_passes, *partner["try"]]]
            apart += [_below("/B", passes), _below("/neither", passes)]
            younger = partner["row"] | {"paths": ["/b other"]}
            layout = {"paths": ["/a"], "younger": [younger], "send": apart, "with": younger.get("with", "")}
            yield f"neighbors {name}+{partner_name}", _merged(feature["row"], layout)


def _rows(table: Json, common: Json) -> Iterator[tuple[str, Json]]:
    def complete(row: Json) -> Json:
        own = dict(row)
        templates = [common["templates"][name] for name in own.pop("like", "").split()]
        return _merged(*templates, own)

    for section, rows in table.items():
        if section == "pairs":
            yield from _pairs(rows)
        elif section == "scenarios":
            yield from ((name, complete(row)) for name, row in rows.items())
        else:
            for title, row in rows.items():
                for name, variant in _variants(title, complete(row), _VARIED[section]):
                    yield f"ConfigMap {name}" if section == "config" else name, variant


def load() -> list[Scenario]:
    common = _read(FOLDER / "common.yaml")
    scenarios = []
    for path in sorted(FOLDER.glob("*.yaml")):
        if path.stem != "common":
            scenarios += [_scenario(f"{path.stem}: {name}", row, common) for name, row in _rows(_read(path), common)]
    for namespace, count in Counter(scenario.namespace for scenario in scenarios).items():
        if count > 1:
            raise ValueError(f"rename one of {[found.name for found in scenarios if found.namespace == namespace]}")
    return scenarios
