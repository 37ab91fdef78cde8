"""The outcome of a request: its response, and what the backends and mirrors received."""

import re
from dataclasses import dataclass
from itertools import product

from common.mocks import MIRRORS
from common.traffic import Exchange
from gateway_testing.data import Json
from gateway_testing.net.message import joined

# These differ between two requests to one version, or between a draining connection and another.
IGNORED_HEADERS = {"date", "connection", "x-probe", "x-request-id"}
# A bandwidth limit adds these only if it has delayed the response.
IGNORED_PREFIX = "x-slow-bandwidth-"
# Only the presence of these is compared.
VARYING = re.compile(r"set-cookie|x-envoy-upstream-service-time|.*-ms")
LOGIN_STATE = re.compile(r"\b(state|code_challenge)=[^&]*")
# Envoy adds this header when it fetches the page of a response override. It has the duration of the request.
PAGE_MARK = "x-envoy-ip-tags"
ARRIVAL_TIME = re.compile(r"(?<=^replaced,)\d+")
# The facts that the redirect to such a page sets.
OF_REDIRECT = re.compile(rf"(:status|attempts|backend\.(:authority|host|{PAGE_MARK}|x-replaced-response-[a-z-]+))=")
BACKEND_FIELDS = ("server", "version", "proxy", "tls", "sni", "certificate", "body", "trailers")

Facts = frozenset[str]


@dataclass(frozen=True)
class Outcome:
    """`facts` has the response, and what the last backend and the mirrors received."""

    facts: Facts
    attempts: tuple[Facts, ...]

    def is_among(self, known: set[Outcome]) -> bool:
        """A retry picks its backend anew, so an earlier attempt may equal that of any known outcome."""
        attempts = {attempt for each in known for attempt in each.attempts}
        return any(each.facts == self.facts for each in known) and attempts.issuperset(self.attempts)

    @property
    def is_fetched_page(self) -> bool:
        """Whether a response override has redirected the request."""
        return any(fact.startswith(f"backend.{PAGE_MARK}=replaced,") for fact in self.facts)

    def is_redirected_between(self, old: set[Outcome], new: set[Outcome]) -> bool:
        """Whether the `old` version handled the request, and the `new` one its redirect, which Envoy routes again."""
        if not self.is_fetched_page:
            return any(self._is_redirect_answered_by_envoy(first, last) for first, last in product(old, new))
        firsts = [each for each in old if each.is_fetched_page and each.attempts[:-1] == self.attempts[:-1]]
        for first, last in product(firsts, new):
            # Without an override in the new version, the page keeps its own status.
            from_redirect = first.facts if last.is_fetched_page else first.facts | {":status=200"}
            facts = self._without_first_request(first, last)
            added = set(map(_at_backend, facts - last.facts))
            changed = map(_at_backend, facts ^ last.facts)
            if added <= from_redirect and all(map(OF_REDIRECT.match, changed)):
                return True
        return False

    def _is_redirect_answered_by_envoy(self, first: Outcome, last: Outcome) -> bool:
        """Whether only the request of the `first` version reached a backend, because the `last` one forwards none."""
        if not first.is_fetched_page or last.attempts or not self.attempts or self.attempts != first.attempts[:-1]:
            return False
        mirrored = {fact for fact in self.facts & first.facts if fact.startswith("mirror.")}
        response = self.facts - self.attempts[-1] - mirrored - {f"attempts={len(self.attempts)}"}
        return response == last.facts - {"attempts=0"}

    def _without_first_request(self, first: Outcome, last: Outcome) -> Facts:
        """Its facts without what the `first` version mirrored, and without the headers that it left in the redirect."""
        later = dict(fact.partition("=")[::2] for fact in last.facts)
        facts = set()
        for fact in self.facts:
            name, _, value = fact.partition("=")
            if name in later:
                # A header that both versions add has the values of both.
                earlier = _at_backend(f"{name}={value.removesuffix(f',{later[name]}')}")
                is_added_twice = value.endswith(f",{later[name]}") and earlier in self.attempts[0]
                facts.add(f"{name}={later[name]}" if is_added_twice else fact)
                continue
            is_mirrored = fact.startswith("mirror.") and fact in first.facts
            is_kept_header = _at_backend(fact) in self.attempts[0] and name.partition(".")[2] not in BACKEND_FIELDS
            if not is_mirrored and not is_kept_header:
                facts.add(fact)
        return frozenset(facts)

    def before_rotations(self, rotations: dict[str, str]) -> Outcome:
        """The outcome with the first value of each credential that is replaced in place."""

        def restored(facts: Facts) -> Facts:
            pairs = (fact.partition("=") for fact in facts)
            return frozenset(name + sign + rotations.get(value, value) for name, sign, value in pairs)

        return Outcome(restored(self.facts), tuple(map(restored, self.attempts)))


def _at_backend(fact: str) -> str:
    """A mirror gets the same request as the backend."""
    return re.sub(r"^mirror\.", "backend.", fact)


def _headers(prefix: str, headers: dict[str, str]) -> set[str]:
    facts = set()
    for name in headers.keys() - IGNORED_HEADERS:
        if name.startswith(IGNORED_PREFIX):
            continue
        value = headers[name]
        if name == "location":
            value = LOGIN_STATE.sub("", value)
        elif name == PAGE_MARK:
            value = ARRIVAL_TIME.sub("0", value)
        facts.add(f"{prefix}{name}" if VARYING.fullmatch(name) else f"{prefix}{name}={value}")
    return facts


def _received(role: str, seen: Json) -> Facts:
    fields = {f"{role}.{name}={seen[name]}" for name in BACKEND_FIELDS if seen.get(name)}
    return frozenset(fields | _headers(f"{role}.", seen["headers"]))


def outcome_of(exchange: Exchange) -> Outcome:
    """The parts of an exchange that are compared."""
    reply, attempts = exchange.reply, tuple(_received("backend", each) for each in exchange.attempts)
    mirrors = [_received("mirror", each) for each in exchange.received if each["server"] in MIRRORS]
    facts = _headers("", joined(reply.headers + reply.trailers)) | {f"body={reply.body!r}", f"attempts={len(attempts)}"}
    return Outcome(frozenset(facts.union(*attempts[-1:], *mirrors)), attempts)


def _printable(fact: str) -> str:
    return (fact if fact.isprintable() else repr(fact))[:90]


def differences(rows: list[tuple[str, Outcome]]) -> str:
    """One line for each outcome, with its status, its servers, and the facts in which the outcomes differ."""
    forwarded = [each.facts for _, each in rows if each.attempts]
    common = frozenset.intersection(*(forwarded or [each.facts for _, each in rows]))
    lines = []
    for label, each in rows:
        shown = {fact for fact in each.facts if fact not in common or fact.startswith(":status") or ".server=" in fact}
        shown |= {f"earlier {fact}" for attempt in each.attempts[:-1] for fact in attempt - each.facts}
        lines.append(f"\n    {label}: {', '.join(_printable(fact) for fact in sorted(shown))}")
    return "".join(dict.fromkeys(lines))
