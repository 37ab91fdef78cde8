"""What clusters do besides changing single routes. The scenarios run after the last size, and grow with it."""

from collections.abc import Callable

from .endpoints import endpoint_churn
from .gateways import many_gateways
from .in_use import in_use
from .proxy import first_requests, requests, scrape, startup
from .rollouts import backend_rollout, endpoint_delay, proxy_rollout
from .routes import deletion, foreign_routes, one_policy, restart
from .setup import Figures, Setup
from .tenants import tenants

# In the order in which they run. Those before `deletion` need the routes.
SCENARIOS: dict[str, Callable[[Setup], Figures]] = {
    "requests": requests,
    "scrape": scrape,
    "policy": one_policy,
    "restart": restart,
    "endpoint_delay": endpoint_delay,
    "backend_rollout": backend_rollout,
    "proxy_rollout": proxy_rollout,
    "first_requests": first_requests,
    "startup": startup,
    "in_use": in_use,
    "deletion": deletion,
    "endpoints": endpoint_churn,
    "gateways": many_gateways,
    "foreign": foreign_routes,
    "tenants": tenants,
}
