"""The forms in which files can hold the same objects."""

import json
from collections.abc import Callable
from pathlib import Path

import yaml

from gateway_testing.data import Json
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.catalog import SHAPES
from gateway_testing.shapes.model import Shape

# The text of each file, by its name.
Files = dict[str, str]
Form = Callable[[list[Json]], Files]

# Its items have much text and need no translation, so that a scan of the file for each one stands out.
LONG_TEXTS = Shape("long-texts", lambda name, _version: [build.manifest("ConfigMap", name, data={"page": "x" * 2048})])
SHAPES_IN_EACH_FORM = [
    LONG_TEXTS,
    SHAPES["plain-routes"],
    SHAPES["traffic-policies"],
    # Their findings name the line of a field: an error, a warning and a policy's.
    SHAPES["missing-services"],
    SHAPES["equal-routes"],
    SHAPES["missing-targets"],
]


class Dumper(yaml.CSafeDumper):
    """Writes an object again where PyYAML would write an alias."""

    def ignore_aliases(self, _data: object) -> bool:
        return True


def yaml_text(documents: list[Json], line_break: str = "\n") -> str:
    return yaml.dump_all(documents, Dumper=Dumper, sort_keys=False, line_break=line_break)


def yaml_line(document: Json) -> str:
    return yaml.dump(document, Dumper=Dumper, sort_keys=False, default_flow_style=True, width=2**30)


def as_list(objects: list[Json]) -> Json:
    return {"apiVersion": "v1", "kind": "List", "items": objects}


FORMS: dict[str, Form] = {
    "YAML documents": lambda objects: {"all.yaml": yaml_text(objects)},
    "YAML with CRLF": lambda objects: {"all.yaml": yaml_text(objects, "\r\n")},
    "YAML List": lambda objects: {"all.yaml": yaml_text([as_list(objects)])},
    "YAML List on one line": lambda objects: {"all.yaml": yaml_line(as_list(objects))},
    "indented JSON List": lambda objects: {"all.json": json.dumps(as_list(objects), indent=4)},
    "JSON List on one line": lambda objects: {"all.json": json.dumps(as_list(objects))},
    "JSON lines": lambda objects: {"all.json": "\n".join(map(json.dumps, objects))},
    "JSON stream on one line": lambda objects: {"all.json": "".join(map(json.dumps, objects))},
    "one file each": lambda objects: {f"{index:06}.yaml": yaml_text([item]) for index, item in enumerate(objects)},
}


def write_form(form: Form, objects: list[Json], folder: Path) -> None:
    for name, text in form(objects).items():
        (folder / name).write_bytes(text.encode())
