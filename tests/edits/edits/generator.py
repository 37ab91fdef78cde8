"""Makes the edit of a seed and a number."""

import copy
import enum
import random
from dataclasses import replace

from edits import model, mutations, objects, samples
from edits.edit import Edit, Place, Probe, Version
from edits.model import Auth, Site, Traffic
from edits.mutations import Mutation
from pairs.data import substitute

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


KINDS = [*Kind, Kind.SAMPLES, Kind.SINGLE, Kind.SEVERAL, Kind.SAMPLES]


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


def _history(chance: random.Random, kind: Kind, place: Place) -> History:
    site = model.new_site(chance, tcp=kind is Kind.TCP)
    history = [(site, "generated Routes")]
    if kind is Kind.UNDO:
        return history + _partial_undo(chance, site, place)
    choices = mutations.OF_TCP if site.tcp else mutations.ALL
    fewest, most = {Kind.SINGLE: (1, 1), Kind.SEVERAL: (2, 4)}.get(kind, (1, 2))
    for _ in range(2 if kind is Kind.THIRD else 1):
        history.append(_mutated(chance, history[-1][0], place, choices, chance.randint(fewest, most)))
    return history


def _probes(chance: random.Random, sites: list[Site], place: Place) -> list[Probe]:
    """One for each path that a version has, and one with credentials if a version protects the path."""
    if sites[0].tcp:
        return [Probe({"path": "/", "version": "1.1"}, {})]
    probes = []
    for path in sorted({rule.path for site in sites for rule in site.rules}):
        rules = [rule for site in sites if (rule := site.rule_for(path))]
        retried = any(rule.traffic and rule.traffic.feature is Traffic.RETRY for rule in rules)
        reply = {"status": objects.RETRIED_STATUS, "times": 1} if retried else {}
        for headers in [{}, objects.CREDENTIALS] if any(rule.security for rule in rules) else [{}]:
            request = {"path": path, "version": chance.choice(["1.1", "2"]), "tls": sites[0].tls, "headers": headers}
            probes.append(Probe(substitute(request, place.variables), reply))
    return probes


def _generated(chance: random.Random, kind: Kind, place: Place) -> tuple[list[Version], list[Probe]]:
    history = _history(chance, kind, place)
    probes = _probes(chance, [site for site, _ in history], place)
    versions = []
    for site, title in history:
        rules = [site.rule_for(probe.request["path"]) for probe in probes]
        spread = [len(rule.references) if rule else 1 for rule in rules]
        versions.append(Version(objects.listener(site, place), objects.of_site(site, place), spread, title=title))
    return versions, probes


def generate(seed: int, number: int, place: Place) -> Edit:
    """An edit of two versions pauses in one step, while its neighbors change."""
    chance, kind = random.Random(f"{seed} {number}"), kind_of(number)
    versions, probes = samples.generate(chance, place) if kind is Kind.SAMPLES else _generated(chance, kind, place)
    versions.append(replace(versions[0], title="back"))
    if len(versions) == 3:
        pause = chance.randrange(3)
        versions.insert(pause + 1, replace(versions[pause], title="unchanged"))
    return Edit(versions, probes)
