"""How policies find their targets: by name or by label, one or many."""

from gateway_testing.data import Json
from gateway_testing.manifests import GATEWAY_API
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape, each, item_name


def _policy_on(name: str, kind: str, target: str, version: int) -> Json:
    return build.policy("BackendTrafficPolicy", name, build.reference(kind, target), build.timeout(version))


def _labeled_route(name: str, app: str, version: int) -> Json:
    """An edit changes a label that no policy selects."""
    return build.with_metadata(build.web_route(name), labels={"app": app, "release": str(version)})


def _selecting_policy(name: str, selector: Json, version: int) -> Json:
    spec = {"targetSelectors": [{"group": GATEWAY_API, "kind": "HTTPRoute", **selector}], **build.timeout(version)}
    return build.manifest("BackendTrafficPolicy", name, spec=spec)


def _own_selector(name: str, version: int) -> list[Json]:
    return [_labeled_route(name, name, version), _selecting_policy(name, {"matchLabels": {"app": name}}, version)]


def _own_expression(name: str, version: int) -> list[Json]:
    selector = {"matchExpressions": [{"key": "app", "operator": "In", "values": [name]}]}
    return [_labeled_route(name, name, version), _selecting_policy(name, selector, version)]


def _routes_of_one_policy(size: int, version: int) -> list[Json]:
    names = [item_name(index) for index in range(size)]
    spec = {"targetRefs": [build.reference("HTTPRoute", name) for name in names], **build.timeout(version)}
    return [build.manifest("BackendTrafficPolicy", "all", spec=spec)]


SHAPES = [
    Shape("label-selectors", _own_selector),
    Shape("expression-selectors", _own_expression),
    Shape(
        "routes-of-one-selector",
        lambda name, version: [_labeled_route(name, "shop", version)],
        lambda _size, version: [_selecting_policy("all", {"matchLabels": {"app": "shop"}}, version)],
    ),
    Shape("targets-of-one-policy", lambda name, version: [build.web_route(name, version)], _routes_of_one_policy),
    Shape(
        "policies-of-one-gateway",
        lambda name, version: [build.web_route(name), _policy_on(name, "Gateway", build.GATEWAY, version)],
        problems=each("BackendTrafficPolicy EGX-2211", but=1),
    ),
    Shape(
        "policies-of-one-route",
        lambda name, version: [_policy_on(name, "HTTPRoute", "web", version)],
        lambda _size, version: [build.web_route("web", version)],
        problems=each("BackendTrafficPolicy EGX-2211", but=1),
    ),
    Shape(
        "missing-targets",
        lambda name, version: [build.web_route(f"{name}x"), _policy_on(name, "HTTPRoute", name, version)],
        problems=each("BackendTrafficPolicy EGX-1108"),
    ),
]
