"""The cases: which features meet, and where."""

import enum
import functools
import itertools
from collections.abc import Iterator
from dataclasses import dataclass, replace

from gateway_testing.agent import Profile
from gateway_testing.data import ConflictError, Json, merge
from gateway_testing.samples import features
from gateway_testing.samples.features import Feature


class Layout(enum.Enum):
    """Where the features of a case are."""

    ALONE = "alone"
    CONTROL = "without its fields"
    TOGETHER = "on one route"
    HTTP_PORT = "on two HTTP listeners"
    HTTPS_PORT = "on two HTTPS listeners"


@dataclass(frozen=True)
class Site:
    """One listener with one route, and the features on them."""

    letter: str
    features: list[Feature]
    sample: Json
    needs: Json


@dataclass(frozen=True)
class Case:
    """One Gateway on its own port. The second order has the reverse order of listeners, and another of objects."""

    names: tuple[str, ...]
    layout: Layout
    second_order: bool = False
    profile: Profile = Profile.COMPATIBLE

    def __str__(self) -> str:
        order = ", second order" if self.second_order else ""
        profile = {Profile.LEAN: ", lean", Profile.LEAN_STATISTICS: ", lean statistics"}.get(self.profile, "")
        return f"{'+'.join(self.names)} {self.layout.value}{order}{profile}"

    @property
    def has_two_listeners(self) -> bool:
        """Whether each feature has its own listener."""
        return self.layout in (Layout.HTTP_PORT, Layout.HTTPS_PORT)

    def reordered(self) -> Case:
        """The same case in the other order."""
        return replace(self, second_order=not self.second_order)

    def sites(self) -> list[Site]:
        """Raises ConflictError if the features set one field, or need different values in a request."""
        members = [features.load()[name] for name in self.names]
        if self.has_two_listeners:
            needs = {"tls": self.layout is Layout.HTTPS_PORT}
            return [Site(letter, [member], member.sample, needs) for letter, member in zip("ab", members, strict=True)]
        samples = [member.setup if self.layout is Layout.CONTROL else member.sample for member in members]
        all_needs: Json = functools.reduce(merge, (member.needs for member in members))
        return [Site("a", members, functools.reduce(merge, samples), {"tls": all_needs.get("tls", False)})]

    def conflicts(self) -> bool:
        """Whether the features can't both be set."""
        try:
            self.sites()
        except ConflictError:
            return True
        return False


def singles(names: list[str]) -> Iterator[Case]:
    """Each feature alone, and the control in which its probe must fail."""
    for name in names:
        yield Case((name,), Layout.ALONE)
        if not features.load()[name].invisible:
            yield Case((name,), Layout.CONTROL)


def pairs() -> Iterator[Case]:
    """All pairs, in the first order."""
    for first, second in itertools.combinations(features.load().values(), 2):
        names = (first.name, second.name)
        yield Case(names, Layout.TOGETHER)
        if first.listener and second.listener:
            yield Case(names, Layout.HTTPS_PORT)
            if not first.needs.get("tls") and not second.needs.get("tls"):
                yield Case(names, Layout.HTTP_PORT)
