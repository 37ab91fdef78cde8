"""Chooses the scenes of a run."""

import itertools
import random
from collections.abc import Iterable

from gateway_testing import recipes
from gateway_testing.agent import Profile
from gateway_testing.samples import features
from gateway_testing.samples.cases import Case, Layout
from wire.changes import CASES, Edits, Renewals
from wire.recipes import Recipes
from wire.samples import Sample, Samples
from wire.side import Scene
from wire.telemetry import Telemetry

# A Gateway has at most 64 listeners.
SCENE_SIZE = 63
# The features whose clusters, or whose calls of other clusters, a rewrite can change.
CLUSTER_FEATURES = """
endpoint-override hash-by-header weighted-zones backend-utilization backend-fallback backend-priority session-cookie
credential-injection grpc-route-rules health-check-http health-check-tcp health-check-grpc mirror mirror-hostname
policy-retry backend-tls-policy backend-client-certificate backend-http3 backend-dns-name backend-ref-filters
ext-auth-http ext-auth-grpc external-auth-http ext-proc jwt-remote oidc lua-with-backend rate-limit authorization
""".split()
SAMPLED_FEATURES = """
endpoint-override credential-injection health-check-http mirror backend-tls-policy ext-auth-http ext-auth-grpc ext-proc
jwt-remote lua-with-backend
""".split()
# A listener with these has two route configurations, one for TCP and one for QUIC.
TWO_SOCKETS = ("client-http3", "client-proxy-protocol-optional")
# Envoy itself responds to a probe of each.
LOCAL_REPLIES = "basic-auth rate-limit direct-response redirect route-timeouts response-override ext-proc".split()


def _alone(names: Iterable[str]) -> list[Sample]:
    return [Sample((features.load()[name],)) for name in names]


def _own(file: str) -> list[Sample]:
    return [Sample((feature,)) for feature in features.of_file(CASES / f"{file}.yaml").values()]


def _pair(names: Iterable[str]) -> Sample:
    """Features on one route."""
    return Sample(tuple(features.load()[name] for name in names))


def _late_headers() -> list[Sample]:
    """Late response headers, alone and on each kind of local reply."""
    alone = _own("late-headers")
    return alone + [Sample(own.features + other.features) for own in alone for other in _alone(LOCAL_REPLIES)]


def _pairs(count: int, seed: int) -> list[Sample]:
    """Each has a feature of CLUSTER_FEATURES."""
    candidates = [each for each in itertools.combinations(features.load(), 2) if set(each) & set(CLUSTER_FEATURES)]
    random.Random(seed).shuffle(candidates)
    possible = (_pair(names) for names in candidates if not Case(names, Layout.TOGETHER).conflicts())
    return list(itertools.islice(possible, count))


def _split(name: str, samples: list[Sample], telemetry: Telemetry = Telemetry.LOGS) -> list[Scene]:
    """Only the last scene needs to merge Gateways."""
    ordered = sorted(samples, key=lambda sample: sample.needs_own_gateway)
    starts = enumerate(range(0, len(ordered), SCENE_SIZE), 1)
    return [Samples(f"{name}-{number}", ordered[start : start + SCENE_SIZE], telemetry) for number, start in starts]


def sample() -> list[Scene]:
    """The scenes of CI."""
    chosen = _alone(SAMPLED_FEATURES) + _own("patches") + _own("scripts")
    kept = _own("mentions") + _alone(["endpoint-override", "ext-auth-http"])
    return [
        Samples("sample", chosen, Telemetry.SPANS),
        Samples("sample-with-kept-names", kept, Telemetry.LOG_SERVICE, hashes=False),
        Renewals("renewals-at-once", Telemetry.SPANS, at_once=True),
    ]


def everything(pairs: int, seed: int) -> list[Scene]:
    """The scenes of a full run. Those that mostly wait come first."""
    clusters = _alone(CLUSTER_FEATURES)
    callers = clusters + _own("patches") + _own("scripts")
    return [
        Recipes("recipes", [recipe for recipe in recipes.read() if recipe.commands]),
        Renewals("renewals", Telemetry.SPANS),
        Renewals("renewals-log-service", Telemetry.LOG_SERVICE, at_once=True),
        Edits("edits"),
        *_split("features", _alone(features.load())),
        Samples("patches-and-scripts", _own("patches") + _own("scripts")),
        Samples("computed-names", _own("computed-names")),
        Samples("filter-patches", _own("filter-patches") + clusters, slots=False),
        Samples("mentions", _own("mentions") + clusters, hashes=False),
        Samples("spans", callers, Telemetry.SPANS),
        Samples("metadata", callers, Telemetry.METADATA),
        Samples("log-service", callers, Telemetry.LOG_SERVICE, hashes=False),
        Samples("raw-names", clusters, Telemetry.RAW_NAMES, hashes=False),
        Samples("lean", clusters, profile=Profile.LEAN),
        Samples("late-headers", _late_headers()),
        Samples("two-sockets", [_pair(TWO_SOCKETS)]),
        *_split("pairs", _pairs(pairs, seed)),
    ]
