"""The edits that teams make most often. Random mutations would rarely make one of them alone."""

import copy
import functools
import random
from collections.abc import Callable
from dataclasses import replace

from edits import model
from edits.model import Auth, Site


def _rotate_policy(features: list[Auth], chance: random.Random, site: Site) -> Site:
    policy = site.rules[0].security = model.new_policy(chance, chance.choice(features))
    changed = copy.deepcopy(site)
    changed.rules[0].security = replace(policy, rotated=True)
    return changed


def _rotate_credential(chance: random.Random, site: Site) -> Site:
    site.rules[0].credential = True
    changed = copy.deepcopy(site)
    changed.rules[0].references[0].backend.credential = model.new_name(chance)
    return changed


def _add_grpc_route(_: random.Random, site: Site) -> Site:
    return replace(site, grpc_route=True)


# Each adds what it needs to the first version, and returns the second.
EDITS: list[tuple[str, Callable[[random.Random, Site], Site]]] = [
    ("a rotated password", functools.partial(_rotate_policy, [Auth.BASIC])),
    ("a rotated API key", functools.partial(_rotate_policy, [Auth.API_KEY])),
    ("a rotated injected credential", _rotate_credential),
    ("another JWT audience", functools.partial(_rotate_policy, [Auth.JWT, Auth.REMOTE_JWT])),
    ("the first GRPCRoute", _add_grpc_route),
]
