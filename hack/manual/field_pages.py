"""Renders the field reference: a page for each kind, with a table for each object."""

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from .crds import Crd, Schema, required_fields

KUBERNETES_API = "https://kubernetes.io/docs/reference/generated/kubernetes-api/v1.35/"
# The CRDs have no type names, so the end of a path identifies these.
KUBERNETES_TYPES = {
    "container.env": "EnvVar v1 core",
    "container.resources": "ResourceRequirements v1 core",
    "container.securityContext": "SecurityContext v1 core",
    "container.volumeMounts": "VolumeMount v1 core",
    "envoyDaemonSet.strategy": "DaemonSetUpdateStrategy v1 apps",
    "envoyDeployment.initContainers": "Container v1 core",
    "envoyDeployment.strategy": "DeploymentStrategy v1 apps",
    "envoyHpa.behavior": "HorizontalPodAutoscalerBehavior v2 autoscaling",
    "envoyHpa.metrics": "MetricSpec v2 autoscaling",
    "pod.affinity": "Affinity v1 core",
    "pod.imagePullSecrets": "LocalObjectReference v1 core",
    "pod.securityContext": "PodSecurityContext v1 core",
    "pod.tolerations": "Toleration v1 core",
    "pod.topologySpreadConstraints": "TopologySpreadConstraint v1 core",
    "pod.volumes": "Volume v1 core",
}
DURATION_PATTERN = "^([0-9]{1,5}(h|m|s|ms)){1,4}$"
QUANTITY_SUFFIXES = "[KMGTPE]i"
BOUNDS = (("Value", "minimum", "maximum"), ("Items", "minItems", "maxItems"), ("Characters", "minLength", "maxLength"))
SUPPORT_LINK = "../../fields.md#fields-that-are-not-fully-supported"


@dataclass(frozen=True)
class Field:
    kind: str
    path: tuple[str, ...]
    """The names below `spec`."""
    schema: Schema

    def title(self) -> str:
        return ".".join(self.path) or "spec"

    def levels(self) -> list[Schema]:
        """The field's schema and, for a list or a map, those of its elements."""
        levels = [self.schema]
        while isinstance(inner := levels[-1].get("items", levels[-1].get("additionalProperties")), dict):
            levels.append(inner)
        return levels

    def element(self) -> Schema:
        return self.levels()[-1]

    def kubernetes_type(self) -> str | None:
        return KUBERNETES_TYPES.get(".".join(self.path[-2:]))

    def children(self) -> list[Field]:
        if self.kubernetes_type():
            return []
        fields = self.element().get("properties", {})
        return [Field(self.kind, (*self.path, name), schema) for name, schema in fields.items()]

    def objects(self) -> Iterator[Field]:
        """This field and those below it, if they have fields."""
        if children := self.children():
            yield self
            for child in children:
                yield from child.objects()

    def shape(self) -> str:
        """Equal for objects whose tables and rules are equal."""
        element = self.element()
        return json.dumps([element["properties"], required_fields(element), rules(element)])


def rules(schema: Schema) -> list[str]:
    return [rule["message"] for rule in schema.get("x-kubernetes-validations", [])]


def prose(text: str) -> str:
    """One line, in which only code spans are Markdown."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [re.sub(r"[\\<*\[]", r"\\\g<0>", part) for part in parts[::2]]
    return "`".join(parts)


def literal(value: object) -> str:
    return f"`{value if isinstance(value, str) and value else json.dumps(value)}`"


def constraints(schema: Schema) -> Iterator[str]:
    if "enum" in schema:
        yield f"One of: {', '.join(map(literal, schema['enum']))}."
    if "default" in schema:
        yield f"Default: {literal(schema['default'])}."
    for label, lower, upper in BOUNDS:
        if lower in schema and upper in schema:
            yield f"{label}: {schema[lower]} to {schema[upper]}."
        elif lower in schema:
            yield f"{label}: at least {schema[lower]}."
        elif upper in schema:
            yield f"{label}: at most {schema[upper]}."
    if "properties" not in schema:
        yield from (f"Rule: {prose(rule)}." for rule in rules(schema))


def scalar_type(schema: Schema) -> str:
    patterns = [part.get("pattern", "") for part in schema.get("allOf", [schema])]
    if DURATION_PATTERN in patterns:
        return "duration"
    if any(QUANTITY_SUFFIXES in pattern for pattern in patterns):
        return "quantity"
    if schema.get("x-kubernetes-int-or-string"):
        return "integer or string"
    if schema.get("format") == "byte":
        return "base64 string"
    return str(schema.get("type", "any"))


def spec_of(crd: Crd) -> Field:
    return Field(crd.kind, (), crd.schema["properties"]["spec"])


class Reference:
    def __init__(self, crds: list[Crd], support_page: str) -> None:
        self.not_fully_supported = set(re.findall(r"^\| (\w+) \| `([\w.]+)` \|", support_page, re.MULTILINE))
        self.uses: dict[str, list[Field]] = defaultdict(list)
        for crd in crds:
            for field in spec_of(crd).objects():
                self.uses[field.shape()].append(field)

    def described_at(self, field: Field) -> Field:
        """An object that several fields share has its table at the shortest path."""
        return min(self.uses[field.shape()], key=lambda use: len(use.path))

    def link(self, field: Field) -> str:
        target = self.described_at(field)
        page = "" if target.kind == field.kind else f"{target.kind.lower()}.md"
        return f"{page}#{target.title().replace('.', '').lower()}"

    def type_of(self, field: Field) -> str:
        containers = "".join("list of " if "items" in level else "map of " for level in field.levels()[:-1])
        if name := field.kubernetes_type():
            return f"{containers}[{name.split()[0]}]({KUBERNETES_API}#{name.lower().replace(' ', '-')})"
        if field.children():
            return f"{containers}[object]({self.link(field)})"
        return containers + scalar_type(field.element())

    def row(self, field: Field, parent: Field) -> str:
        name = field.path[-1]
        sentences = []
        if name in required_fields(parent.element()):
            sentences.append("**Required.**")
        sentences.append(prose(field.schema["description"]))
        for level in field.levels():
            sentences.extend(constraints(level))
        if (field.kind, field.title()) in self.not_fully_supported:
            sentences.append(f"See [support]({SUPPORT_LINK}).")
        description = " ".join(sentences).replace("|", r"\|")
        return f"| `{name}` | {self.type_of(field)} | {description} |"

    def section(self, field: Field) -> Iterator[str]:
        """The paragraphs about one object. One directly below `spec` always has a heading, for other pages to link."""
        is_top_level = len(field.path) <= 1
        heading = f"{'##' if is_top_level else '###'} {field.title()}"
        target = self.described_at(field)
        if target != field:
            if is_top_level:
                yield heading
                yield f"Has the fields of [`{target.title()}` in {target.kind}]({self.link(field)})."
            return
        yield heading
        if len({use.path[-1:] for use in self.uses[field.shape()]}) > 1:
            yield "Other fields also have this type."
        rows = [self.row(child, field) for child in field.children()]
        yield "\n".join(["| Field | Type | Description |", "|---|---|---|", *rows])
        if messages := rules(field.element()):
            yield "The API server rejects invalid combinations with these messages:"
            yield "\n".join(f"- {prose(message)}" for message in messages)

    def page(self, crd: Crd) -> str:
        paragraphs = [
            f"# {crd.kind}",
            "<!-- Generated from the CRD by `make generate`. -->",
            prose(crd.schema["description"]),
            f"`apiVersion: {crd.group}/{crd.version}`. Headings are paths below `spec`. "
            "[Fields](../../fields.md) explains the types, and lists what is not fully supported.",
        ]
        for field in spec_of(crd).objects():
            paragraphs.extend(self.section(field))
        return "\n\n".join(paragraphs) + "\n"


def field_pages(crds: list[Crd], support_page: str) -> dict[str, str]:
    """The text of each page by its file name. `support_page` is the text of docs/fields.md."""
    reference = Reference(crds, support_page)
    return {f"{crd.kind.lower()}.md": reference.page(crd) for crd in crds}
