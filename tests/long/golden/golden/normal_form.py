"""Removes from a document what is not compared, and gives equal values one spelling."""

import json
import re

import yaml

from .documents import Loader

NUMBER = r"(\d+(?:\.\d+)?)"
DURATION = re.compile(rf"^(-?)(?:{NUMBER}h)?(?:{NUMBER}m)?(?:{NUMBER}s)?(?:{NUMBER}ms)?$")
UNORDERED_IN_STATUS = ("conditions", "parents", "ancestors", "listeners", "supportedKinds")


def scalar(value: object) -> object:
    """A duration becomes `("duration", SECONDS)`, and a whole number an integer."""
    if isinstance(value, str):
        match = DURATION.match(value)
        if not match or not any(match.groups()[1:]):
            return value
        hours, minutes, seconds, milliseconds = (float(part or 0) for part in match.groups()[1:])
        total = hours * 3600 + minutes * 60 + seconds + milliseconds / 1000
        return ("duration", round(-total if match.group(1) else total, 9))
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return value


def is_absent(value: object, *, keep_empty: bool) -> bool:
    if value is None or value is False or value == "":
        return True
    return not keep_empty and value in ([], {})


def plain(value: object, *, keep_empty: bool) -> object:
    """An IR or an xDS resource. In xDS, an empty message differs from none, so it needs `keep_empty`."""
    if isinstance(value, dict):
        fields = {key: plain(field, keep_empty=keep_empty) for key, field in value.items()}
        return {key: field for key, field in fields.items() if not is_absent(field, keep_empty=keep_empty)}
    if isinstance(value, list):
        return [plain(item, keep_empty=keep_empty) for item in value]
    return scalar(value)


def status(value: object, name: str = "") -> object:
    """A status without messages and times. `name` is the field that holds `value`."""
    if isinstance(value, dict):
        fields = {}
        for key, written in value.items():
            if key in ("message", "lastTransitionTime") or (key == "observedGeneration" and written == 0):
                continue
            field = status(written, key)
            if not is_absent(field, keep_empty=False):
                fields[key] = field
        return fields
    if isinstance(value, list):
        items = [status(item) for item in value]
        if name in UNORDERED_IN_STATUS:
            items.sort(key=status_order)
        return items
    return scalar(value)


def status_order(item: object) -> str:
    key = item
    if isinstance(item, dict):
        references = [item.get("parentRef"), item.get("ancestorRef"), item.get("controllerName"), item]
        key = item.get("type") or item.get("name") or references
    return json.dumps(key, sort_keys=True, default=str)


def kubernetes_object(value: object, name: str = "") -> object:
    """An object of a fleet, with the documents in its strings parsed. `name` is the field that holds `value`."""
    if isinstance(value, dict):
        ignored = ["status", "creationTimestamp"]
        if value.get("name") == "shutdown-manager" and "image" in value:
            ignored += ["command", "args", "lifecycle"]
        fields = {key: kubernetes_object(field, key) for key, field in value.items() if key not in ignored}
        return {key: field for key, field in fields.items() if not is_absent(field, keep_empty=key == "emptyDir")}
    if isinstance(value, list):
        items = [kubernetes_object(item) for item in value]
        for index in range(1, len(items)):
            if items[index - 1] == "--config-yaml":
                items[index] = embedded_document(str(items[index]))
        return items
    if isinstance(value, str):
        return embedded_document(value) if name.endswith((".json", ".yaml")) else value
    return scalar(value)


def embedded_document(text: str) -> object:
    try:
        return plain(yaml.load(text, Loader), keep_empty=True)
    except yaml.YAMLError:
        return text
