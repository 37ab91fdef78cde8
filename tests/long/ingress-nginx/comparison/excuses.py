"""Decides which notes of `convert` are about a difference."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from fnmatch import fnmatchcase

from comparison.differences import Difference, is_served
from comparison.model import Observation, Request
from gateway_testing.data import Json

_REDIRECT = "status 30?>*, status *>30?, location"
_ADDRESS = "sent x-real-ip, sent x-forwarded-for, sent x-original-forwarded-for, asked x-real-ip, asked x-forwarded-for"
_CUSTOM_HEADERS = "got x-*, sent x-team, sent x-user, sent x-forwarded-proto"
_SCHEME = "sent x-forwarded-proto, sent x-forwarded-scheme, sent x-scheme, sent x-forwarded-port"
_CLIENT_CERTIFICATE = "* ssl-client-verify, * ssl-client-*-dn, * ssl-client-cert, status 4*>none, status 400>*"

# The subjects of notes, and the fields that they may explain. Both are shell patterns.
FIELDS = {
    "*auth-url": "auth, auth *, asked *, got set-cookie, got www-authenticate",
    "order?of?checks": "status 403>401, status 403>302, status 302>401, further auth",
    "*auth-method": "auth method, asked x-original-uri, asked x-scheme",
    "*auth-signin*": "location",
    "*auth-response-headers": "sent x-user, sent x-groups, sent x-email, sent x-blank, sent authorization",
    "*auth-snippet auth-proxy-set-headers": "asked *",
    "*auth-request-redirect": "asked x-auth-request-redirect",
    "*auth-always-set-cookie": "got set-cookie",
    "*auth-cache-*": "further auth",
    "block-cidrs": "status 200>403",
    "auth-realm auth-type": "got www-authenticate",
    "satisfy no-auth-locations": "status 200>401, status 200>403, status 401>403, status 403>401, * auth",
    "auth-tls-secret auth-tls-verify-client": _CLIENT_CERTIFICATE + ", status 200>308",
    "auth-tls-verify-depth": "status 200>none",
    "auth-tls-error-page": "status 302>none",
    "auth-tls-pass-certificate-to-upstream": "sent ssl-client-cert, asked ssl-client-cert",
    "enable-cors": "status 204>*, status 40[13]>200, backend, skipped auth, cors *",
    "cors-allow-origin": "status 204>*, cors *",
    "cors-allow-credentials": "cors credentials",
    "cors-allow-methods": "cors allow-methods",
    "cors-allow-headers": "cors allow-headers",
    "cors-expose-headers": "cors expose-headers",
    "cors-max-age": "cors max-age",
    "permanent-redirect* temporal-redirect* app-root from-to-www-redirect http-redirect-code": _REDIRECT,
    "ssl-redirect force-ssl-redirect no-tls-redirect-locations": _REDIRECT,
    "preserve-trailing-slash use-port-in-redirects relative-redirects proxy-redirect-*": "location",
    "rewrite-target": "path, location",
    "spec.rules[[]].http.paths": "status *>404, skipped auth",
    "use-regex server-alias": "status 200>404, backend",
    "server-alias": "certificate, status 200>308",
    "spec.rules[[]].host": "status 200>404",
    "backend spec.defaultBackend *default-backend*": "status 503>*, status 200>404, status 502>503, backend",
    "custom-http-errors": "backend, error page",
    "upstream-vhost": "sent host",
    "x-forwarded-prefix": "sent x-forwarded-prefix",
    "canary-*": "backend, outcomes, pods",
    "canary": "status 200>503",
    "affinity* session-cookie-*": "got set-cookie, pods",
    "upstream-hash-by* load-balance service-upstream": "pods",
    "proxy-cookie-*": "got set-cookie",
    "backend-protocol": "tls, tls server name, version",
    "proxy-http-version": "version",
    "proxy-ssl-*": "tls *, status 502>503",
    "proxy-read-timeout proxy-send-timeout": "status 504>*, status 200>504",
    "proxy-body-size": "status 413>*",
    "limit-rps limit-rpm limit-burst-multiplier limit-*list limit-req-status-code": "outcomes",
    "spec.tls ssl-passthrough": "certificate, status *>none",
    "ssl-protocols ssl-ciphers ssl-reject-handshake": "status none>handshake",
    "--enable-ssl-passthrough": _ADDRESS,
    "use-http2": "alpn",
    "hsts*": "got strict-transport-security",
    "custom-headers add-headers hide-headers": "got x-*",
    "proxy-set-headers": "sent x-team",
    "proxy-add-original-uri-header": "sent x-original-uri",
    "generate-request-id": "sent x-request-id",
    "configuration-snippet location-snippet server-snippet http-snippet": f"{_CUSTOM_HEADERS}, location, body",
    "use-forwarded-headers": f"{_ADDRESS}, {_SCHEME}, sent x-forwarded-host, sent host, location",
    "use-proxy-protocol": f"{_ADDRESS}, {_SCHEME}",
    "enable-real-ip proxy-real-ip-cidr forwarded-for-header compute-full-forwarded-for": _ADDRESS,
}


def _has_unnormalized_path(request: Request, _nginx: Observation) -> bool:
    return bool(re.search(r"%|//|/\.", request.target.partition("?")[0]))


def _gets_generated_certificate(_request: Request, nginx: Observation) -> bool:
    return nginx.get("certificate") == "self-signed"


def _has_other_upgrade(request: Request, _nginx: Observation) -> bool:
    return request.header("upgrade").lower() not in ("", "websocket")


def _has_forwarded_port(request: Request, _nginx: Observation) -> bool:
    return bool(re.search(r"\.\d+:\d", request.header("x-forwarded-for")))


def _is_trace(request: Request, _nginx: Observation) -> bool:
    return request.method == "TRACE"


def _has_other_server_name(request: Request, _nginx: Observation) -> bool:
    return request.scheme == "https" and request.server_name != request.host


def _gets_default_certificate(request: Request, nginx: Observation) -> bool:
    return request.server_name == request.host and nginx.get("certificate") in ("self-signed", "fallback")


def _is_redirected_without_slash(request: Request, nginx: Observation) -> bool:
    return request.scheme == "http" and request.target.endswith("/") and nginx["status"].startswith("3")


def _is_unusual(request: Request, nginx: Observation) -> bool:
    has_unusual_host = not re.fullmatch(r"[a-z0-9.-]+(:\d+)?", request.header("host") or request.host)
    is_status_page = request.target == "/nginx_status"
    return has_unusual_host or is_status_page or _is_trace(request, nginx) or _has_unnormalized_path(request, nginx)


def _has_no_backend(_request: Request, nginx: Observation) -> bool:
    return nginx["status"] in ("502", "503") and not is_served(nginx)


def _is_own_response(_request: Request, nginx: Observation) -> bool:
    return not is_served(nginx) and "got strict-transport-security" not in nginx


def _has_final_dot(request: Request, _nginx: Observation) -> bool:
    return request.authority.partition(":")[0].endswith(".")


def _gets_any_default_certificate(_request: Request, nginx: Observation) -> bool:
    return nginx.get("certificate") in ("self-signed", "fallback")


@dataclass(frozen=True)
class GeneralNote:
    """A note that concerns all hosts. It explains its fields only for the requests that it is about."""

    subject: str
    fields: str
    is_about: Callable[[Request, Observation], bool]


GENERAL = [
    GeneralNote("request path", "path, asked x-original-url, asked x-auth-request-redirect", _has_unnormalized_path),
    GeneralNote("request path", "status 200>403, status 400>200", _has_unnormalized_path),
    GeneralNote("SNI", "status *>404, status *>421", _has_other_server_name),
    GeneralNote("default certificate", "status *>none", _gets_generated_certificate),
    GeneralNote("TLS Secrets", "status *>none, status *>421", _gets_default_certificate),
    GeneralNote("Services", "status 503>500", _has_no_backend),
    GeneralNote("Upgrade", "status 101>403, status 200>403, sent upgrade, sent connection", _has_other_upgrade),
    GeneralNote("small differences", "location", _is_redirected_without_slash),
    GeneralNote("small differences", "status [34]??>4??, further auth", _is_unusual),
    GeneralNote("small differences", "status 502>503, status 503>401, further auth", _has_no_backend),
    GeneralNote("small differences", "got strict-transport-security", _is_own_response),
    GeneralNote("small differences", "sent host, sent x-forwarded-host", _has_final_dot),
    GeneralNote("small differences", "certificate", _gets_any_default_certificate),
    GeneralNote("use-forwarded-headers", "status 200>403", _has_forwarded_port),
    GeneralNote("enable-real-ip", "status 200>403", _has_forwarded_port),
]

# The notes that excuse a request that ingress-nginx refuses: limits on size and rate.
_LIMITS = re.compile(r"proxy-body-size|limit-rp[sm]")

# `convert` calls a subject that is not in COMPARED approximated, with this detail. Only its text tells it apart.
_NO_KNOWN_DIFFERENCE = "no difference is known"


@dataclass(frozen=True)
class Note:
    subject: str
    treatment: str
    details: tuple[str, ...]
    needs_decision: bool
    returns_500: bool

    @staticmethod
    def parse(note: Json) -> Note:
        return Note(
            note["subject"], note["treatment"], tuple(note["details"]), note["needsDecision"], note["returns500"]
        )

    @staticmethod
    def of_skipped_ingress(reason: str) -> Note:
        return Note("skipped", "skipped", (reason,), needs_decision=False, returns_500=False)

    @property
    def tells_a_difference(self) -> bool:
        if self.needs_decision:
            return True
        is_only_untested = all(detail.startswith(_NO_KNOWN_DIFFERENCE) for detail in self.details)
        return self.treatment not in ("converted", "notNeeded") and not is_only_untested

    @property
    def stops_the_switch(self) -> bool:
        """Whether it may explain a 500. Any host of a batch can cause the decision on the default certificate."""
        return self.returns_500 or (self.needs_decision and self.subject != "default certificate")

    def __str__(self) -> str:
        marks = [self.treatment] + ["needs a decision"] * self.needs_decision + ["returns 500"] * self.returns_500
        return f"{self.subject} ({', '.join(marks)}): {'; '.join(self.details)}"


def _matches(text: str, patterns: list[str]) -> bool:
    return any(fnmatchcase(text, pattern) for pattern in patterns)


def explains(note: Note, difference: Difference, request: Request, nginx: Observation) -> bool:
    if not note.tells_a_difference:
        return False
    is_over_limit = nginx["status"] == "413" or ("outcomes" in nginx and is_served(nginx))
    climbs_above_root = nginx["status"] == "400" and request.target.startswith("/../")
    is_excusable = (is_over_limit and _LIMITS.fullmatch(note.subject)) or climbs_above_root
    if difference.opens and not is_excusable:
        return False
    # Envoy refuses an upgrade on a route that responds itself.
    if difference.envoy == "403" and request.header("upgrade") and note.returns_500:
        return True
    if difference.envoy == "500" and note.subject != "Services":
        return note.stops_the_switch
    if note.treatment == "skipped":
        return _matches(difference.field, ["status *", "backend", "outcomes", "pods", "certificate"])
    for general in GENERAL:
        is_this_note = general.subject == note.subject
        if is_this_note and general.is_about(request, nginx) and _matches(difference.field, general.fields.split(", ")):
            return True
    return any(
        _matches(note.subject, subjects.split()) and _matches(difference.field, fields.split(", "))
        for subjects, fields in FIELDS.items()
    )
