"""Makes the rounds of a seed: which mistakes, which edit of another team, and which disturbance."""

import enum
import random
from collections.abc import Sequence
from dataclasses import dataclass, replace

from common.installation import Disturbance
from common.mocks import SERVERS
from edits import model
from edits.model import Auth
from mistakes import catalogue
from mistakes.catalogue import Mistake

# The teams that edit correctly, and those that make mistakes. Each has a listener of its name.
INNOCENTS = ("shop", "blog")
AUTHORS = ("lab", "den")
PROTECTIONS = (Auth.JWT, Auth.API_KEY, Auth.BASIC, Auth.HTTP_SERVICE, Auth.GRPC_SERVICE)
# The longest wait for something that is to happen during the search for the culprit.
SEARCH_SECONDS = 0.6


@dataclass(frozen=True)
class Team:
    """What an innocent team has written. `label` and `edge` reach the backend in headers."""

    route: str = "web"
    label: str = "first"
    server: str = "main"
    protection: Auth | None = None
    edge: str = "first"


class Change(enum.Enum):
    """An edit of an innocent team."""

    PROTECTION = "adds or removes a policy"
    PROTECTED_BACKEND = "adds or removes a policy, and changes the backend"
    OTHER_PROTECTION = "requires other credentials"
    HEADER = "changes a header"
    RENAME = "renames its Route"
    LISTENER = "changes its ClientTrafficPolicy"


class Moment(enum.Enum):
    """When an edit or a disturbance happens."""

    WITH = "with the mistake"
    DURING = "just after the mistake"
    AFTER = "after the quarantine"


@dataclass(frozen=True)
class Round:
    """It goes from `before` to `after` with the mistakes, and then removes them. `mistakes` is by author."""

    number: int
    mistakes: dict[str, Mistake]
    before: dict[str, Team]
    after: dict[str, Team]
    edit: str
    edit_moment: Moment
    disturbance: Disturbance | None
    disturbance_moment: Moment
    delay_seconds: float
    pause_seconds: float

    def __str__(self) -> str:
        parts = [" + ".join(f"{mistake.name} of {author}" for author, mistake in self.mistakes.items())]
        if self.edit:
            parts.append(f"{self.edit} {self.edit_moment.value}")
        if self.disturbance:
            parts.append(f"{self.disturbance.value} {self.disturbance_moment.value}")
        return "; ".join(parts)


def _dealt[Card](deck: str, cards: Sequence[Card], number: int) -> Card:
    """Each card comes once before any comes again, so that a small sample has them all."""
    turn, place = divmod(number, len(cards))
    return random.Random(f"{deck} {turn}").sample(cards, len(cards))[place]


def _changed(chance: random.Random, team: Team, change: Change) -> Team:
    protection = chance.choice([each for each in PROTECTIONS if each is not team.protection])
    toggled = None if team.protection else protection
    name = model.new_name(chance)
    match change:
        case Change.PROTECTION:
            return replace(team, protection=toggled)
        case Change.PROTECTED_BACKEND:
            server = chance.choice([each for each in SERVERS if each != team.server])
            return replace(team, protection=toggled, server=server)
        case Change.OTHER_PROTECTION:
            return replace(team, protection=protection, label=name)
        case Change.HEADER:
            return replace(team, label=name)
        case Change.RENAME:
            return replace(team, route=name, label=name)
        case Change.LISTENER:
            return replace(team, edge=name)


def _round(seed: int, number: int, before: dict[str, Team], choices: list[Mistake]) -> Round:
    chance = random.Random(f"{seed} mistakes {number}")
    mistakes = [_dealt(f"{seed} mistake", choices, number)]
    others = [each for each in choices if each is not mistakes[0]]
    is_pair = _dealt(f"{seed} pair", [True, False, False], number)
    if is_pair and others:
        mistakes.append(chance.choice(others))
    after, edit = dict(before), ""
    if change := _dealt(f"{seed} change", [None, None, Change.PROTECTION, Change.PROTECTED_BACKEND, *Change], number):
        name = chance.choice(INNOCENTS)
        after[name] = _changed(chance, before[name], change)
        edit = f"{name} {change.value}"
    return Round(
        number=number,
        mistakes=dict(zip(chance.sample(AUTHORS, len(mistakes)), mistakes, strict=True)),
        before=before,
        after=after,
        edit=edit,
        edit_moment=chance.choice([Moment.WITH, *Moment]),
        disturbance=_dealt(f"{seed} disturbance", [*Disturbance, *[None] * 8], number),
        disturbance_moment=chance.choice(list(Moment)),
        delay_seconds=chance.uniform(0, SEARCH_SECONDS),
        pause_seconds=chance.uniform(0.5, 2),
    )


def generate(seed: int, count: int, names: list[str]) -> list[Round]:
    """Each round begins with the objects that the one before has left. `names` selects the mistakes."""
    choices = [catalogue.load()[name] for name in names]
    teams = {"shop": Team(protection=Auth.API_KEY), "blog": Team()}
    rounds = []
    for number in range(count):
        rounds.append(_round(seed, number, teams, choices))
        teams = rounds[-1].after
    return rounds
