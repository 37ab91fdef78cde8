"""Finds the fields in which two observations of a request differ, and the differences that weaken a protection."""

import re
from dataclasses import dataclass
from urllib.parse import urljoin

from comparison.model import FORGED, NO_RESPONSE, PLACEHOLDER, Observation, Request

# A client that sets one of these claims something about its connection.
_CONNECTION_HEADERS = ("x-forwarded-proto", "x-forwarded-scheme", "x-scheme", "x-forwarded-port", "ssl-client-verify")

# The Service that serves the error pages of ingress-nginx.
_ERROR_PAGES = "/errors:"


@dataclass(frozen=True)
class Difference:
    # A field of the observations. A different status is named `status NGINX>ENVOY`.
    field: str
    nginx: str | None
    envoy: str | None
    opens: bool = False


def _as_set(names: str) -> str:
    return ",".join(sorted({name.strip().lower() for name in names.split(",")} - {""}))


def _cors(request: Request, seen: Observation) -> Observation:
    """What a browser concludes from the Access-Control headers."""
    origin = request.header("origin")
    allowed = seen.get("got access-control-allow-origin")
    if not origin or allowed not in (origin, "*"):
        return {}
    fields = {"cors origin": "admitted"}
    if allowed == origin and seen.get("got access-control-allow-credentials") == "true":
        fields["cors credentials"] = "admitted"
    is_preflight = request.method == "OPTIONS" and request.header("access-control-request-method")
    for name in ("allow-methods", "allow-headers", "max-age") if is_preflight else ("expose-headers",):
        if value := _as_set(seen.get(f"got access-control-{name}", "")):
            fields[f"cors {name}"] = value
    return fields


def _resolved(location: str, base: str) -> str:
    """The URL that a client requests next."""
    url = urljoin(base, location) if location.startswith("/") else location
    url = re.sub(r"^(http://[^/:]+):80(?!\d)|^(https://[^/:]+):443(?!\d)", r"\1\2", url)
    return re.sub(r"^(https?://[^/?]+)(\?|$)", r"\1/\2", url)


def _meaning(request: Request, seen: Observation, namespace: str) -> Observation:
    fields = {name: value for name, value in seen.items() if not name.startswith("got access-control-")}
    if "got location" in fields:
        fields["location"] = _resolved(fields.pop("got location"), request.url.replace(namespace, PLACEHOLDER))
    if "tls" in fields:
        fields["tls server name"], _, fields["tls client certificate"] = fields["tls"].partition(", ")
        fields["tls"] = "used"
    return fields | _cors(request, seen)


def is_served(seen: Observation) -> bool:
    """Whether the request reached an application."""
    reached = seen.get("backend", seen.get("outcomes", ""))
    return ":" in reached and _ERROR_PAGES not in reached


def _has_refusal(outcomes: str) -> bool:
    return any(outcome[0] in "45" for outcome in outcomes.split())


def _is_refused(seen: Observation) -> bool:
    if is_served(seen):
        return False
    status = seen.get("outcomes", seen["status"])
    is_sign_in = status == "302" and ("auth" in seen or "login." in seen.get("location", ""))
    is_certificate_page = status == "302" and "no-certificate" in seen.get("location", "")
    return is_sign_in or is_certificate_page or status == NO_RESPONSE or status[0] in "45"


def _weakens(request: Request, name: str, nginx: Observation, envoy: Observation) -> bool:
    """Whether the field admits an origin, or has a client's claim, only behind Envoy."""
    before = nginx.get(name, "")
    after = envoy.get(name, "")
    if name in ("cors origin", "cors credentials"):
        return bool(after) and envoy["status"] != "500"
    label, _, header = name.partition(" ")
    receiver = {"sent": "backend", "asked": "auth"}.get(label)
    if receiver is None or receiver not in nginx:
        return False
    if header in _CONNECTION_HEADERS and after and after == request.header(header):
        return True
    return any(mark in after and mark not in before for mark in FORGED)


def _outcome(nginx: Observation, envoy: Observation) -> Difference | None:
    opens = _is_refused(nginx) and is_served(envoy)
    if nginx["status"] != envoy["status"]:
        return Difference(f"status {nginx['status']}>{envoy['status']}", nginx["status"], envoy["status"], opens)
    if nginx.get("backend") != envoy.get("backend"):
        return Difference("backend", nginx.get("backend"), envoy.get("backend"), opens)
    if nginx.get("outcomes") != envoy.get("outcomes"):
        is_limit_lost = _has_refusal(nginx["outcomes"]) and not _has_refusal(envoy["outcomes"])
        return Difference("outcomes", nginx["outcomes"], envoy["outcomes"], opens or is_limit_lost)
    return None


def _are_comparable(nginx: Observation, envoy: Observation) -> bool:
    """After another outcome, the other fields differ as a consequence. Two successes or redirects are comparable."""
    statuses = {nginx["status"], envoy["status"]}
    is_same_kind = len(statuses) == 1 or {status[0] for status in statuses} in ({"2"}, {"3"})
    return is_same_kind and all(nginx.get(name) == envoy.get(name) for name in ("backend", "outcomes"))


def find(request: Request, namespace: str, recorded: Observation, observed: Observation) -> list[Difference]:
    nginx = _meaning(request, recorded, namespace)
    envoy = _meaning(request, observed, namespace)
    names = [name for name in sorted(nginx | envoy) if name not in ("status", "backend", "outcomes")]
    details = [
        Difference(name, nginx.get(name), envoy.get(name), _weakens(request, name, nginx, envoy))
        for name in names
        if nginx.get(name) != envoy.get(name)
    ]
    if not _are_comparable(nginx, envoy):
        details = [difference for difference in details if difference.opens]
    elif "HTTP/2.0" in (nginx.get("version"), envoy.get("version")):
        # The mocks decode no HTTP/2 request.
        details = [difference for difference in details if difference.field.startswith(("version", "tls"))]
    elif ("auth" in nginx) != ("auth" in envoy):
        details = [difference for difference in details if not difference.field.startswith(("asked ", "auth"))]
        field = "skipped auth" if "auth" in nginx else "further auth"
        details.append(Difference(field, nginx.get("auth"), envoy.get("auth")))
    outcome = _outcome(nginx, envoy)
    return [outcome, *details] if outcome else details
