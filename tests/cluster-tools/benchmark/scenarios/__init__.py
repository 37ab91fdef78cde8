"""What clusters do besides changing single routes. The scenarios run after the last size, and grow with it."""

from collections.abc import Callable

from .endpoints import endpoint_churn
from .gateways import many_gateways
from .proxy import requests
from .routes import deletion, foreign_routes, one_policy, restart
from .setup import Figures, Setup

# In the order in which they run. Those before `deletion` need the routes.
SCENARIOS: dict[str, Callable[[Setup], Figures]] = {
    "requests": requests,
    "policy": one_policy,
    "restart": restart,
    "deletion": deletion,
    "endpoints": endpoint_churn,
    "gateways": many_gateways,
    "foreign": foreign_routes,
}
