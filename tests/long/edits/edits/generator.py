"""Makes the edit of a seed and a number."""

import copy
import enum
import random
from dataclasses import replace
from pathlib import Path

from common.traffic import Probe
from edits import model, mutations, objects, routine, samples
from edits.edit import Edit, Place, Version
from edits.model import Auth, Rule, Site, Traffic
from edits.mutations import Mutation
from gateway_testing.data import substitute

# Sites, each with the description of how it came about.
History = list[tuple[Site, str]]


class Kind(enum.Enum):
    """Where the versions of an edit come from."""

    SAMPLES = "feature samples"
    SINGLE = "one change"
    SEVERAL = "several changes"
    THIRD = "three versions"
    UNDO = "partial undo"
    TCP = "TCP"
    ROUTINE = "routine edit"


KINDS = [
    *(Kind.SAMPLES, Kind.SINGLE, Kind.SEVERAL, Kind.THIRD, Kind.UNDO),
    *(Kind.TCP, Kind.SAMPLES, Kind.ROUTINE, Kind.SEVERAL, Kind.SAMPLES),
]


def kind_of(number: int) -> Kind:
    """The kinds take turns, so that a small sample has them all."""
    return KINDS[number % len(KINDS)]


def _mutated(chance: random.Random, site: Site, place: Place, choices: list[Mutation], count: int) -> tuple[Site, str]:
    """Each of the mutations leads to new manifests."""
    names: list[str] = []
    seen = [objects.of_site(site, place)]
    while len(names) < count:
        mutation, changed = chance.choice(choices), copy.deepcopy(site)
        mutations.apply(mutation, chance, changed)
        if (manifests := objects.of_site(changed, place)) not in seen:
            site = changed
            seen.append(manifests)
            names.append(mutation.__name__)
    return site, " + ".join(names)


def _partial_undo(chance: random.Random, site: Site, place: Place) -> History:
    """The routes and the filters change together, and then only the filters change back."""
    third, title = _mutated(chance, site, place, mutations.OF_ROUTES, 2)
    second = copy.deepcopy(third)
    used = [rule.security.feature for rule in site.rules if rule.security]
    feature = chance.choice([each for each in Auth if each not in used])
    chance.choice(second.rules).security = model.new_policy(chance, feature)
    return [(second, f"{title} + a policy with {feature.name}"), (third, "the policy undone")]


def _history(chance: random.Random, number: int, place: Place) -> History:
    kind = kind_of(number)
    site = model.new_site(chance, tcp=kind is Kind.TCP)
    history = [(site, "generated Routes")]
    if kind is Kind.ROUTINE:
        title, change = routine.EDITS[number // len(KINDS) % len(routine.EDITS)]
        return [*history, (change(chance, site), title)]
    if kind is Kind.UNDO:
        return history + _partial_undo(chance, site, place)
    choices = mutations.OF_TCP if site.tcp else mutations.ALL
    fewest, most = {Kind.SINGLE: (1, 1), Kind.SEVERAL: (2, 4)}.get(kind, (1, 2))
    for _ in range(2 if kind is Kind.THIRD else 1):
        history.append(_mutated(chance, history[-1][0], place, choices, chance.randint(fewest, most)))
    return history


def _credentials(rules: list[Rule]) -> list[dict[str, str]]:
    rotations = sorted({rule.security.rotated for rule in rules if rule.security})
    return [objects.ROTATED_CREDENTIALS if rotated else objects.CREDENTIALS for rotated in rotations]


def _probes(chance: random.Random, sites: list[Site], place: Place) -> list[Probe]:
    """One for each path that a version has, and one with the credentials of each version that protects the path."""
    if sites[0].tcp:
        return [Probe({"path": "/", "version": "1.1"}, {})]
    probes = []
    for path in sorted({rule.path for site in sites for rule in site.rules}):
        rules = [rule for site in sites if (rule := site.rule_for(path))]
        retried = any(rule.traffic and rule.traffic.feature is Traffic.RETRY for rule in rules)
        reply = {"status": objects.RETRIED_STATUS, "times": 1} if retried else {}
        for headers in [{}, *_credentials(rules)]:
            request = {"path": path, "version": chance.choice(["1.1", "2"]), "tls": sites[0].tls, "headers": headers}
            probes.append(Probe(substitute(request, place.variables), reply))
    if any(site.grpc_route for site in sites):
        call = {"method": "POST", "path": f"/{objects.GRPC_SERVICE}/Say", "version": "2", "grpc": True}
        probes.append(Probe(call | {"tls": sites[0].tls}, {}))
    return probes


def _spread(site: Site, probe: Probe) -> int:
    if site.grpc_route and probe.request.get("grpc"):
        return 1
    rule = site.rule_for(probe.request["path"])
    return len(rule.references) if rule else 1


def _generated(chance: random.Random, number: int, place: Place) -> tuple[list[Version], list[Probe]]:
    history = _history(chance, number, place)
    probes = _probes(chance, [site for site, _ in history], place)
    versions = []
    for site, title in history:
        spread = [_spread(site, probe) for probe in probes]
        versions.append(Version(objects.listener(site, place), objects.of_site(site, place), spread, title=title))
    return versions, probes


def generate(seed: int, number: int, place: Place, plugin: Path) -> Edit:
    """An edit of two versions pauses in one step, while its neighbors change."""
    chance, kind = random.Random(f"{seed} {number}"), kind_of(number)
    if kind is Kind.SAMPLES:
        versions, probes = samples.generate(chance, place, plugin)
    else:
        versions, probes = _generated(chance, number, place)
    versions.append(replace(versions[0], title="back"))
    if len(versions) == 3:
        pause = chance.randrange(3)
        versions.insert(pause + 1, replace(versions[pause], title="unchanged"))
    return Edit(versions, probes)
