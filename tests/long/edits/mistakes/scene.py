"""The objects of all teams, and the requests that they get."""

from dataclasses import dataclass

from edits import model, objects
from edits.edit import GATEWAY, HOST, Place, Probe
from edits.model import Auth, Backend, Policy, Reference, Route, Rule, Site
from edits.traffic import Exchange
from gateway_testing.client import CLOSED
from gateway_testing.data import Json, Variables, substitute
from gateway_testing.manifests import GATEWAY_API, ROUTE_POLICIES, complete
from gateway_testing.samples import sites
from mistakes import script
from mistakes.catalogue import Closes, Mistake
from mistakes.script import Team

AUTHOR_HOST = "b.example.com"
# The listener of each team: its port, counted from the first, and its hostname. All but the first use TLS.
LISTENERS = {"shop": (0, HOST), "blog": (1, HOST), "lab": (1, AUTHOR_HOST), "den": (2, AUTHOR_HOST)}
PLAIN_LISTENER = "shop"
PORTS = 3
# The listener of an innocent team that each author's Route also attaches to.
SHARED_LISTENER = {"lab": "shop", "den": "blog"}
# This author's Route requires an API key, and a mistake in a SecurityPolicy changes that policy.
PROTECTED_AUTHOR = "lab"
EDITED_PATH = "/edited"
STILL_PATH = "/still"

# The kind, namespace and name of an object.
Key = tuple[str, str, str]


@dataclass(frozen=True)
class Target:
    """A request to a team's Route on a listener."""

    team: str
    listener: str
    path: str
    credentials: bool

    def __str__(self) -> str:
        return f"GET {self.path} on listener {self.listener} {'with' if self.credentials else 'without'} credentials"

    def probe(self, variables: Variables) -> Probe:
        """The request. HTTP/2 needs more CPU time in the client, so only one listener gets it."""
        request = {
            "path": self.path,
            "version": "2" if self.listener == "den" else "1.1",
            "tls": self.listener != PLAIN_LISTENER,
            "headers": objects.CREDENTIALS if self.credentials else {},
        }
        return Probe(substitute(request, variables), {})

    def is_closed_by(self, mistakes: dict[str, Mistake]) -> bool:
        """Whether it must get 500."""
        if self.team not in mistakes:
            return False
        closes = mistakes[self.team].closes
        return closes is Closes.ROUTE or (closes is not Closes.NOTHING and self.listener == self.team)

    def shows_closed(self, exchange: Exchange, mistakes: dict[str, Mistake]) -> bool:
        """Whether the response is that of its author's quarantined mistake, and no backend got the request."""
        if not self.is_closed_by(mistakes) or exchange.received:
            return False
        status = exchange.reply.get(":status")
        return status == "500" or (status == CLOSED and mistakes[self.team].closes is Closes.HANDSHAKES)

    @property
    def is_always_refused(self) -> bool:
        """Whether it lacks its author's API key. Envoy may check the key before it responds with a rule's 500."""
        return self.team == PROTECTED_AUTHOR and not self.credentials

    def shows(self, exchange: Exchange, teams: dict[str, Team]) -> bool:
        """Whether the response is that of these objects. This ends a wait, and the oracle compares much more."""
        status = exchange.reply.get(":status")
        if not self.credentials and self._is_protected(teams):
            return status in ("401", "403")
        if status != "200" or not exchange.attempts:
            return False
        seen = exchange.attempts[-1]
        if self.listener in teams and seen["headers"].get("x-edge") != teams[self.listener].edge:
            return False
        if self.path != EDITED_PATH:
            return True
        return (seen["server"], seen["headers"].get("x-rule")) == (teams[self.team].server, teams[self.team].label)

    def _is_protected(self, teams: dict[str, Team]) -> bool:
        if self.path == EDITED_PATH:
            return teams[self.team].protection is not None
        return self.team in (PROTECTED_AUTHOR, PLAIN_LISTENER)


TARGETS = [
    *(Target(team, team, EDITED_PATH, credentials) for team in script.INNOCENTS for credentials in (False, True)),
    *(Target(team, team, STILL_PATH, False) for team in script.INNOCENTS),
    *(Target(team, SHARED_LISTENER[team], f"/{team}", False) for team in script.AUTHORS),
    *(Target(team, team, f"/{team}", True) for team in script.AUTHORS),
]


def key_of(item: Json) -> Key:
    """The key of a manifest."""
    return item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"]


def _within(namespace: str, short: Json) -> Json:
    item = complete(short)
    item["metadata"]["namespace"] = namespace
    return item


def _listener_policy(listener: str, spec: Json) -> Json:
    target = {"group": GATEWAY_API, "kind": "Gateway", "name": GATEWAY, "sectionName": listener}
    return complete({"kind": "ClientTrafficPolicy", "name": listener, "spec": spec | {"targetRefs": [target]}})


def _rule(name: str, path: str, label: str, server: str, protection: Auth | None) -> Rule:
    backend = Backend(f"{name}-{server}", server, credential="", is_service=server != "main", tls=False)
    security = Policy(name, protection, "helper") if protection else None
    return Rule(name, path, label, [Reference(backend)], security=security)


def _innocent(name: str, team: Team, variables: Variables) -> list[Json]:
    """The team has one Route that it edits, and one that never changes."""
    edited = _rule("edited", EDITED_PATH, team.label, team.server, team.protection)
    still = _rule("still", STILL_PATH, "still", model.SERVERS[1], Auth.BASIC if name == PLAIN_LISTENER else None)
    site = Site(tcp=False, tls=False, backends=[], routes=[Route(team.route, [edited]), Route("still", [still])])
    edge = {"headers": {"earlyRequestHeaders": {"set": [{"name": "x-edge", "value": team.edge}]}}}
    return [*objects.of_site(site, Place(name, 0, variables)), _listener_policy(name, edge)]


def _author_route(name: str, entry: Json) -> Json:
    parents = [{"name": GATEWAY, "namespace": "default", "sectionName": each} for each in (SHARED_LISTENER[name], name)]
    rule = {"matches": [{"path": {"value": f"/{name}"}}], "backendRefs": [{"name": "web", "port": 80}]}
    spec = {"parentRefs": parents, "rules": [rule | entry.get("rule", {})]}
    return {"kind": "HTTPRoute", "name": "web", "spec": spec}


def _author_policies(name: str, entry: Json) -> list[Json]:
    specs = {kind: entry[kind] for kind in (*ROUTE_POLICIES, "BackendTLSPolicy") if kind in entry}
    if name == PROTECTED_AUTHOR:
        keys = {"credentialRefs": [{"name": "keys"}], "extractFrom": [{"headers": ["x-key"]}]}
        specs["SecurityPolicy"] = {"apiKeyAuth": keys, **specs.get("SecurityPolicy", {})}
    policies = []
    for kind, spec in specs.items():
        target = {"group": GATEWAY_API, "kind": "HTTPRoute", "name": "web"}
        if kind == "BackendTLSPolicy":
            target = {"group": "", "kind": "Service", "name": "web"}
        policies.append({"kind": kind, "name": "web", "spec": spec | {"targetRefs": [target]}})
    return policies


def _author(name: str, entry: Json, variables: Variables) -> list[Json]:
    """The team's objects with the mistake `entry`, which may be empty."""
    endpoints = {
        "labels": {"kubernetes.io/service-name": "web"},
        "addressType": "IPv4",
        "ports": [{"name": "main", "port": variables["MAIN"], "protocol": "TCP"}],
        "endpoints": [{"addresses": ["127.0.0.1"], "conditions": {"ready": True}}],
    }
    own: list[Json] = [
        {"kind": "Service", "name": "web", "spec": {"clusterIP": "127.0.0.1", "ports": [{"name": "main", "port": 80}]}},
        {"kind": "EndpointSlice", "name": "web", **endpoints},
        {"kind": "Secret", "name": "keys", "stringData": {"ann": objects.CREDENTIALS["x-key"]}},
        _author_route(name, entry),
        *_author_policies(name, entry),
        *entry.get("objects", []),
    ]
    pair = {"tls.crt": variables["B_CERT"], "tls.key": variables["B_KEY"]}
    items = [
        complete({"kind": "Namespace", "name": name}),
        complete({"kind": "Secret", "name": name, "type": "kubernetes.io/tls", "stringData": pair}),
        *(_within(name, short) for short in own),
    ]
    if "ClientTrafficPolicy" in entry:
        items.append(_listener_policy(name, entry["ClientTrafficPolicy"]))
    if "patch" in entry:
        target = {"group": GATEWAY_API, "kind": "Gateway", "name": GATEWAY}
        spec = {"type": "JSONPatch", "targetRef": target, "jsonPatches": [entry["patch"]]}
        items.append(complete({"kind": "EnvoyPatchPolicy", "name": name, "spec": spec}))
    return items


@dataclass(frozen=True)
class Scene:
    """One Gateway. `variables` has the credentials and the ports of the mocks."""

    first_port: int
    variables: Variables

    def entry(self, author: str, mistake: Mistake, number: int) -> Json:
        """The mistake as that author makes it in that round."""
        return substitute(mistake.entry, {**self.variables, "TEAM": author, "TYPO": f"TYPO_{number}_{author.upper()}"})

    def culprits(self, author: str, entry: Json) -> set[Key]:
        """The objects that a mistake adds or changes."""
        correct = _author(author, {}, self.variables)
        return {key_of(item) for item in _author(author, entry, self.variables) if item not in correct}

    def all_objects(self, teams: dict[str, Team], entries: dict[str, Json]) -> list[Json]:
        """`entries` has the mistakes by author."""
        items = [*sites.shared_objects(self.variables), self._gateway()]
        for item in items:
            if item["kind"] == "EnvoyProxy":
                del item["spec"]["mergeGateways"]
        for name, team in teams.items():
            items += _innocent(name, team, self.variables)
        for name in script.AUTHORS:
            items += _author(name, entries.get(name, {}), self.variables)
        return items

    def _gateway(self) -> Json:
        listeners = []
        for name, (offset, hostname) in LISTENERS.items():
            listener = {"name": name, "port": self.first_port + offset, "hostname": hostname, "protocol": "HTTP"}
            if name != PLAIN_LISTENER:
                secret = name if name in script.AUTHORS else "a"
                listener |= {"protocol": "HTTPS", "tls": {"certificateRefs": [{"name": secret}]}}
            listeners.append(listener | {"allowedRoutes": {"namespaces": {"from": "All"}}})
        spec = {"gatewayClassName": "pairs", "listeners": listeners}
        return complete({"kind": "Gateway", "name": GATEWAY, "spec": spec})
