"""The Routes of a run, and what happens to them."""

from dataclasses import dataclass
from enum import Enum
from random import Random

from paging import arrivals

ROUTES = 300
SHARING_ROUTES = 40
HARMLESS_CHANGES = 20


class Behavior(Enum):
    HEALTHY = "responds"
    FAILING = "responds with 500"
    REFUSING = "refuses connections"
    SLOW = "responds slowly"


class Edit(Enum):
    HOSTNAME = "another hostname"
    HEADER = "a response header"
    TIMEOUT = "a generous timeout"
    BACKEND = "a new backend"
    CANARY = "a canary"
    WRONG_PATH = "a rewrite to a missing path"


@dataclass(frozen=True)
class Route:
    name: str
    service: str
    rate: float
    pattern: arrivals.Pattern


@dataclass(frozen=True)
class Outage:
    service: str
    behavior: Behavior
    # Shares of the run's length.
    start: float
    end: float


@dataclass(frozen=True)
class Change:
    route: Route
    edit: Edit
    # That of the Service which the edit may add.
    behavior: Behavior

    @property
    def new_service(self) -> str:
        return f"{self.route.service}-next"

    @property
    def is_harmful(self) -> bool:
        return self.edit is Edit.WRONG_PATH or self.behavior is not Behavior.HEALTHY


OUTAGES = [
    Outage("busy", Behavior.FAILING, 0.2, 0.45),
    Outage("quiet", Behavior.FAILING, 0.25, 0.75),
    Outage("ten-a-minute", Behavior.FAILING, 0.35, 0.6),
    Outage("db", Behavior.REFUSING, 0.5, 0.75),
]
HARMLESS_EDITS = [Edit.HOSTNAME, Edit.HEADER, Edit.TIMEOUT, Edit.BACKEND, Edit.CANARY]
HARMFUL_EDITS = [
    (Edit.BACKEND, Behavior.FAILING),
    (Edit.BACKEND, Behavior.REFUSING),
    (Edit.BACKEND, Behavior.SLOW),
    (Edit.CANARY, Behavior.FAILING),
    (Edit.WRONG_PATH, Behavior.HEALTHY),
]


@dataclass(frozen=True)
class Plan:
    routes: list[Route]
    changes: list[Change]


def _changes(random: Random) -> list[Change]:
    """Each has its own Route, with enough requests for a gate to decide."""
    edits = [(HARMLESS_EDITS[n % len(HARMLESS_EDITS)], Behavior.HEALTHY) for n in range(HARMLESS_CHANGES)]
    edits += HARMFUL_EDITS
    random.shuffle(edits)
    changes = []
    for number, (edit, behavior) in enumerate(edits):
        rate = random.uniform(3, 4) if edit is Edit.CANARY else random.uniform(1.5, 2)
        route = Route(f"gated-{number}", f"gated-{number}", rate, random.choice([arrivals.cyclic, arrivals.visits]))
        changes.append(Change(route, edit, behavior))
    return changes


def generate(random: Random, total_rate: float) -> Plan:
    changes = _changes(random)
    routes = [
        Route("busy", "busy", total_rate / 5, arrivals.cyclic),
        Route("ten-a-minute", "ten-a-minute", 10 / 60, arrivals.steady),
        Route("quiet", "quiet", 1 / 60, arrivals.steady),
        *(change.route for change in changes),
    ]
    ranks = range(1, ROUTES - len(routes) + 1)
    weights = {rank: rank**-1.3 for rank in ranks}
    scale = (total_rate - sum(route.rate for route in routes)) / sum(weights.values())
    sharing = random.sample(ranks, SHARING_ROUTES)
    for rank in ranks:
        pattern = arrivals.batches if rank % 10 == 0 else random.choice([arrivals.cyclic, arrivals.visits])
        routes.append(Route(f"app-{rank}", "db" if rank in sharing else f"app-{rank}", weights[rank] * scale, pattern))
    return Plan(routes, changes)
