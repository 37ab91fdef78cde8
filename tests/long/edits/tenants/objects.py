"""The manifests of a world."""

import enum
from dataclasses import dataclass

from cryptography import x509

from common import build
from gateway_testing.data import Json
from gateway_testing.manifests import GATEWAY_API, extension_ref
from gateway_testing.mocks import certificates
from mistakes.catalogue import unreadable
from tenants.world import TENANTS, Certificates, Claim, Patch, Pem, Policy, Rule, Tenant, World

PLATFORM = "platform"
CLASS = "tenants"
# They never edit anything. `blog` has its own certificate, and `wiki` has the platform's wildcard certificate.
BYSTANDERS = {"blog": Tenant(), "wiki": Tenant(certificates=Certificates.WILDCARD)}
NAMESPACES = (PLATFORM, *BYSTANDERS, *TENANTS)
PORTS = 4
TYPO = "%CEL(Typo{})%"
STRICT_BOOTSTRAP = "layered_runtime: {layers: [{name: strict, static_layer: {re2.max_program_size.error_level: 100}}]}"


class Gateway(enum.Enum):
    """The value is its HTTP port, counted from the first one. Its HTTPS port is the next."""

    PRODUCTION = 0
    STAGING = 2

    def __str__(self) -> str:
        return self.name.lower()

    @classmethod
    def of_port(cls, offset: int) -> Gateway:
        """The Gateway with that HTTP or HTTPS port."""
        return cls(offset - offset % 2)


@dataclass(frozen=True)
class Keys:
    """The certificates of all worlds, by their owner and version."""

    identities: dict[tuple[str, Pem], certificates.Identity]

    @classmethod
    def issue(cls) -> Keys:
        """New ones."""
        identities = {}
        for version in Pem:
            ca = certificates.issue(f"CA {version.value}")
            identities["ca", version] = ca
            for name in ("*", *BYSTANDERS, *TENANTS):
                names = [x509.DNSName(host(name))]
                identities[name, version] = certificates.issue(f"{name} {version.value}", ca, names)
        return cls(identities)

    def pem(self, owner: str, version: Pem) -> str:
        """The certificate alone."""
        pem = self.identities[owner, version].pem
        return unreadable(pem) if version is Pem.UNREADABLE else pem


def host(name: str) -> str:
    """The hostname of a team or a patch."""
    return f"{name}.example.com"


def _secret(namespace: str, name: str, keys: Keys, owner: str, version: Pem) -> Json:
    return build.tls_secret(name, keys.pem(owner, version), keys.identities[owner, version].key_pem, namespace)


def _policy(namespace: str, policy: Policy, kind: str, targets: list[str]) -> list[Json]:
    if policy is Policy.NONE:
        return []
    spec: Json = {}
    if policy is Policy.OWN_CA:
        validation = {"optional": True, "caCertificateRefs": [build.reference("ConfigMap", "ca")]}
        spec["tls"] = {"clientValidation": validation}
    else:
        header = {"name": "x-policy", "value": TYPO if policy is Policy.TYPO else namespace}
        spec["headers"] = {"lateResponseHeaders": {"set": [header]}}
    references = [build.reference(kind, name) for name in targets]
    return [build.policy("ClientTrafficPolicy", "clients", spec, references, namespace)]


def _rule(match: Json, version: str) -> Json:
    filters = [build.header_filter("response", "x-version", version), extension_ref("page")]
    return {"matches": [{"path": match}], "filters": filters}


def _routes(name: str, tenant: Tenant, gateways: list[Gateway]) -> list[Json]:
    everything = {"type": "PathPrefix", "value": "/"}
    orders = {"type": "PathPrefix", "value": "/orders"}
    if tenant.rule is Rule.LARGE_REGEX:
        orders = {"type": "RegularExpression", "value": "/orders/[a-z0-9]{1,64}"}
    rules = [_rule(orders, TYPO if tenant.rule is Rule.TYPO else "orders")]
    # A prefix would take the requests of the regular expression.
    rules.append(_rule(everything | {"type": "Exact"}, str(tenant.version)))
    if name in BYSTANDERS:
        rules = [_rule(everything, "0")]

    plain = [{"name": str(gateway), "namespace": PLATFORM} for gateway in gateways]
    secure = [{"kind": "ListenerSet", "name": str(gateway)} for gateway in gateways]
    web = {"parentRefs": plain + secure, "hostnames": [host(name)], "rules": rules}
    claimed = f"{name}-free" if tenant.claim is Claim.FREE else tenant.claim.value
    second_rule = _rule({"type": "Exact", "value": f"/{name}"}, "second")
    second = {"parentRefs": plain[:1], "hostnames": [host(claimed)], "rules": [second_rule]}
    return [
        build.manifest("HTTPRouteFilter", "page", name, spec={"directResponse": {"statusCode": 200}}),
        build.manifest("HTTPRoute", "web", name, spec=web),
        build.manifest("HTTPRoute", "second", name, spec=second),
    ]


def _team(name: str, tenant: Tenant, keys: Keys, first_port: int) -> list[Json]:
    own, wildcard = {"name": "own"}, {"name": "wildcard", "namespace": PLATFORM}
    references = {Certificates.OWN: [own], Certificates.WILDCARD: [wildcard], Certificates.BOTH: [wildcard, own]}
    gateways = list(Gateway) if tenant.is_on_staging else [Gateway.PRODUCTION]
    objects = [
        _secret(name, "own", keys, name, tenant.certificate),
        build.ca_bundle("ca", keys.pem("ca", tenant.ca), name),
    ]
    for gateway in gateways:
        listener = {"name": "https", "protocol": "HTTPS", "port": first_port + gateway.value + 1}
        listener |= {"hostname": host(name), "tls": {"certificateRefs": references[tenant.certificates]}}
        spec = {"parentRef": {"name": str(gateway), "namespace": PLATFORM}, "listeners": [listener]}
        objects.append(build.manifest("ListenerSet", str(gateway), name, spec=spec))
    policy = _policy(name, tenant.policy, "ListenerSet", list(map(str, gateways)))
    return objects + policy + _routes(name, tenant, gateways)


def _gateway(gateway: Gateway, world: World, first_port: int) -> Json:
    listener = {"name": "http", "protocol": "HTTP", "port": first_port + gateway.value}
    validation = {"caCertificateRefs": [build.reference("ConfigMap", str(gateway))], "mode": "AllowInsecureFallback"}
    spec: Json = {
        "gatewayClassName": CLASS,
        "listeners": [listener | {"allowedRoutes": {"namespaces": {"from": "All"}}}],
        "allowedListeners": {"namespaces": {"from": "All"}},
        "tls": {"frontend": {"default": {"validation": validation}}},
    }
    if gateway is Gateway.STAGING:
        spec["infrastructure"] = {"parametersRef": build.reference("EnvoyProxy", "strict")}
    elif world.evicted:
        others = {"matchExpressions": [{"key": "team", "operator": "NotIn", "values": [world.evicted]}]}
        spec["allowedListeners"] = {"namespaces": {"from": "Selector", "selector": others}}
    return build.manifest("Gateway", str(gateway), PLATFORM, spec=spec)


def _patch(name: str, operations: list[Json]) -> Json:
    routes = {
        "type": "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
        "name": f"{PLATFORM}/{Gateway.PRODUCTION}/http",
    }
    patches = [routes | {"operation": {"op": "add", **operation}} for operation in operations]
    return build.patch_policy(name, str(Gateway.PRODUCTION), patches, PLATFORM)


def _add_host(name: str, version: str) -> Json:
    route = {"match": {"prefix": "/"}, "direct_response": {"status": 204}}
    headers = [{"header": {"key": "x-version", "value": version}}]
    virtual_host = {"name": name, "domains": [host(name)], "routes": [route], "response_headers_to_add": headers}
    return {"path": "/virtual_hosts/-", "value": virtual_host}


def _patches(patch: Patch) -> list[Json]:
    deny_admin = {
        "jsonPath": f"$.virtual_hosts[?(@.domains[0]=='{host('blog')}')]",
        "path": "/routes/0",
        "value": {"match": {"prefix": "/admin"}, "direct_response": {"status": 403}},
    }
    patches = [_patch("edge", [_add_host("status", "patch"), deny_admin])]
    if patch is not Patch.NONE:
        patches.append(_patch("extra", [_add_host("extra", TYPO if patch is Patch.TYPO else "patch")]))
    return patches


def _platform(world: World, keys: Keys, first_port: int) -> list[Json]:
    sets = [{"group": GATEWAY_API, "kind": "ListenerSet", "namespace": name} for name in (*BYSTANDERS, *TENANTS)]
    grant = {"from": sets, "to": [{"group": "", "kind": "Secret", "name": "wildcard"}]}
    bootstrap = {"type": "Merge", "value": STRICT_BOOTSTRAP}
    return [
        *(build.manifest("Namespace", name, labels={"team": name}) for name in NAMESPACES),
        build.gateway_class(CLASS),
        _secret(PLATFORM, "wildcard", keys, "*", world.wildcard),
        build.manifest("ReferenceGrant", "wildcard", PLATFORM, spec=grant),
        build.ca_bundle("production", keys.pem("ca", world.production_ca), PLATFORM),
        build.ca_bundle("staging", keys.pem("ca", world.staging_ca), PLATFORM),
        build.manifest("EnvoyProxy", "strict", PLATFORM, spec={"bootstrap": bootstrap}),
        *_patches(world.patch),
        *_policy(PLATFORM, world.staging_policy, "Gateway", [str(Gateway.STAGING)]),
        *(_gateway(gateway, world, first_port) for gateway in Gateway),
    ]


def of_world(world: World, keys: Keys, first_port: int) -> list[Json]:
    """All objects, with Gateways on `PORTS` ports."""
    objects = _platform(world, keys, first_port)
    for name, tenant in (BYSTANDERS | world.present()).items():
        objects += _team(name, tenant, keys, first_port)
    return objects
