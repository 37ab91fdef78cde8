"""The costs that grow faster than the rule allows, each with its reason."""

from dataclasses import dataclass

from gateway_testing.shapes.catalog import SHAPES
from gateway_testing.shapes.model import Change, Reach, Shape


@dataclass(frozen=True)
class Linear:
    """Changes that cost in proportion to the number of items, instead of the same."""

    reason: str
    # The changes up to this one are linear.
    reach: Reach
    shapes: tuple[str, ...]


@dataclass(frozen=True)
class Steep:
    """Costs that grow faster between 5 and 50 items than above that. Only the count of allocations allows for them."""

    reason: str
    costs: tuple[str, ...]
    shapes: tuple[str, ...]


LINEAR = [
    Linear(
        "The IR has a fleet's listeners by value, and they are translated in one pass.",
        Reach.NEIGHBOR_ENDPOINTS,
        (
            "tenants",
            "http-listener-sets",
            "listeners-of-one-certificate",
            "client-certificates",
            "listeners-of-one-client-ca",
            "granted-certificates",
            "selected-listener-sets",
            "https-redirects",
            "merged-gateways",
            "tcp-ports",
            "udp-ports",
            "tls-routes",
        ),
    ),
    Linear(
        "Listeners that don't serve are translated in that pass too.",
        Reach.ITEM,
        ("missing-certificates", "issued-certificates", "conflicting-listeners"),
    ),
    Linear(
        "Each translation lists the snapshots of all fleets, and a changed Gateway groups them again.",
        Reach.NEIGHBOR_ENDPOINTS,
        ("gateways", "gateway-classes", "gateways-of-one-proxy", "gateways-of-one-policy", "missing-gateways"),
    ),
    Linear(
        "Each item has a filter or a provider in the listener. A changed Route collects those again.",
        Reach.NEIGHBOR_ROUTE,
        (
            "injected-credentials",
            "password-files",
            "policies-of-one-secret",
            "jwt-providers",
            "policies-of-one-error-page",
            "policies-of-one-authorizer",
            "external-processors",
            "lua-scripts",
        ),
    ),
    Linear(
        "The items compete, and the status of each depends on the others.",
        Reach.ITEM,
        ("equal-routes", "tls-policies-of-one-service", "policies-of-one-gateway", "policies-of-one-route"),
    ),
    Linear(
        "One resource or one status has all items.",
        Reach.ITEM,
        ("slices-of-one-service", "secrets-of-one-policy", "targets-of-one-policy", "routes-of-one-selector"),
    ),
    Linear(
        "A patch is applied to the whole route configuration.",
        Reach.NEIGHBOR_ROUTE,
        ("routes-of-one-patch",),
    ),
    Linear(
        "Each change looks up the resource of each patch, and a changed one applies the patches again.",
        Reach.NEIGHBOR_ENDPOINTS,
        ("cluster-patches", "virtual-host-patches"),
    ),
]

STEEP = [
    Steep(
        "The first 32 searches for a similar name compare all names, and so does each search among up to 64 names.",
        ("status -A -f", "live status -A", "analyze", "diff"),
        ("missing-services", "missing-filters", "missing-targets", "missing-gateways", "missing-certificates"),
    ),
    Steep(
        "Up to 200 requests are traced, each through a list of all listeners.",
        ("diff",),
        (
            "tenants",
            "http-listener-sets",
            "listeners-of-one-certificate",
            "granted-certificates",
            "https-redirects",
            "merged-gateways",
        ),
    ),
    Steep("Up to 16 requests are traced to a Route that has all items.", ("analyze",), ("refused-route",)),
]

_EXCEPTIONS: list[Linear | Steep] = [*LINEAR, *STEEP]
if _unknown := {name for exception in _EXCEPTIONS for name in exception.shapes} - SHAPES.keys():
    raise LookupError(f"these are no shapes: {sorted(_unknown)}")


def is_constant(shape: Shape, change: Change) -> bool:
    """Whether the change must cost the same at each size."""
    if change.reach is Reach.SHARED:
        return False
    return not any(shape.name in linear.shapes and change.reach <= linear.reach for linear in LINEAR)


def steep_costs(shape: Shape) -> list[str]:
    return [cost for steep in STEEP if shape.name in steep.shapes for cost in steep.costs]
