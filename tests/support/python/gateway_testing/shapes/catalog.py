"""All shapes, by family."""

from gateway_testing.shapes import backends, gateways, listeners, patches, policies, routes, selection
from gateway_testing.shapes.model import Shape

FAMILIES: dict[str, list[Shape]] = {
    "routes": routes.SHAPES,
    "backends": backends.SHAPES,
    "listeners": listeners.SHAPES + gateways.SHAPES,
    "policies": policies.SHAPES + selection.SHAPES + patches.SHAPES,
}
SHAPES = {shape.name: shape for family in FAMILIES.values() for shape in family}
