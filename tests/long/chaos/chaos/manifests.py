"""The objects that the test applies."""

from .api import Object

SYSTEM = "chaos-system"  # the agents and the proxies
APPS = "chaos"  # the Gateway, the backend and the routes
TENANT = "chaos-tenant"  # the namespace that is deleted
CLASS = "chaos"
CONTROLLER = "example.com/chaos"
GATEWAY_API = "gateway.networking.k8s.io/v1"
ENVOY_API = "gateway.envoyproxy.io/v1alpha1"
HTTP_PORT, HTTPS_PORT = 8080, 8443
BACKENDS = ("echo", "echo-too")
POISONED = "example.com/poisoned"  # the label of an object whose status must report an error
KEY = "first-key"


def host(name: str) -> str:
    return f"{name}.chaos.example.com"


def item(version: str, kind: str, name: str, namespace: str | None, **fields: object) -> Object:
    metadata = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def namespace(name: str) -> Object:
    return item("v1", "Namespace", name, None)


def values(address: str, port: int) -> Object:
    """Installs two agents that use this address as their API server, and ignore the Gateways of other tests."""
    env = {"KUBERNETES_SERVICE_HOST": address, "KUBERNETES_SERVICE_PORT": str(port)}
    config = {"gateway": {"controllerName": CONTROLLER}, "extensionApis": {"enableEnvoyPatchPolicy": True}}
    return {
        "replicas": 2,
        "extraEnv": [{"name": name, "value": value} for name, value in env.items()],
        "config": {"envoyGateway": config},
    }


def gateway_class() -> Object:
    return item(GATEWAY_API, "GatewayClass", CLASS, None, spec={"controllerName": CONTROLLER})


def gateway() -> list[Object]:
    proxies = {
        "provider": {"type": "Kubernetes", "kubernetes": {"envoyDeployment": {"replicas": 2}}},
        "shutdown": {"drainTimeout": "5s", "minDrainDuration": "1s"},
    }
    http = {"name": "http", "protocol": "HTTP", "port": HTTP_PORT, "allowedRoutes": {"namespaces": {"from": "All"}}}
    https = {"name": "https", "protocol": "HTTPS", "port": HTTPS_PORT, "tls": {"certificateRefs": [{"name": "edge"}]}}
    spec = {
        "gatewayClassName": CLASS,
        "infrastructure": {"parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "edge"}},
        "listeners": [http, https],
    }
    return [
        item(ENVOY_API, "EnvoyProxy", "edge", APPS, spec=proxies),
        item(GATEWAY_API, "Gateway", "edge", APPS, spec=spec),
    ]


def certificate(chain: str, key: str) -> Object:
    return item("v1", "Secret", "edge", APPS, type="kubernetes.io/tls", stringData={"tls.crt": chain, "tls.key": key})


def echo(name: str, services: list[str]) -> list[Object]:
    """A backend that responds with the request's headers, and with its own name as `pod`."""
    labels, env = {"app": name}, [{"name": "POD_NAME", "value": name}]
    container = {"name": "echo", "image": "registry.k8s.io/gateway-api/echo-basic:v1.5.1", "env": env}
    pod = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}
    service = {"selector": labels, "ports": [{"port": 80, "targetPort": 3000}]}
    return [
        item("apps/v1", "Deployment", name, APPS, spec={"selector": {"matchLabels": labels}, "template": pod}),
        *(item("v1", "Service", each, APPS, spec=service) for each in services),
    ]


def backend() -> list[Object]:
    grant = {
        "from": [{"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "namespace": TENANT}],
        "to": [{"group": "", "kind": "Service"}],
    }
    return [
        *echo("echo", list(BACKENDS)),
        item("gateway.networking.k8s.io/v1beta1", "ReferenceGrant", "tenant", APPS, spec=grant),
    ]


def route(name: str, version: int = 0, within: str = APPS, listener: str = "http") -> Object:
    """Each version sets its number as the response header `x-version`, and uses the other Service."""
    header = {"set": [{"name": "x-version", "value": str(version)}]}
    rule = {
        "filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}],
        "backendRefs": [{"name": BACKENDS[version % 2], "namespace": APPS, "port": 80}],
    }
    parent = {"name": "edge", "namespace": APPS, "sectionName": listener}
    spec = {"parentRefs": [parent], "hostnames": [host(name)], "rules": [rule]}
    return item(GATEWAY_API, "HTTPRoute", name, within, spec=spec)


def api_key(name: str, key: str = KEY, within: str = APPS) -> Object:
    return item("v1", "Secret", name, within, stringData={"client": key})


def policy(name: str, secret: str, within: str = APPS) -> Object:
    """Requires an API key on the route of the same name."""
    spec = {
        "targetRefs": [{"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "name": name}],
        "apiKeyAuth": {"credentialRefs": [{"name": secret}], "extractFrom": [{"headers": ["x-api-key"]}]},
    }
    return item(ENVOY_API, "SecurityPolicy", name, within, spec=spec)


def poisoned(victim: str) -> list[Object]:
    """A route that the agent rejects, and a patch that only Envoy rejects: it repeats the domain of route `victim`."""
    invalid = route("poisoned")
    invalid["spec"]["rules"][0]["matches"] = [{"path": {"type": "RegularExpression", "value": "/(unclosed"}}]
    twin = {"name": "twin", "domains": [host(victim)]}
    change = {
        "type": "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
        "name": f"{APPS}/edge/http",
        "operation": {"op": "add", "path": "/virtual_hosts/-", "value": twin},
    }
    target = {"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "edge"}
    spec = {"type": "JSONPatch", "targetRef": target, "jsonPatches": [change]}
    items = [invalid, item(ENVOY_API, "EnvoyPatchPolicy", "poisoned", APPS, spec=spec)]
    for each in items:
        each["metadata"]["labels"] = {POISONED: "true"}
    return items


def mistaken_policy(name: str, secret: str) -> Object:
    """`policy` with a rule that only Envoy rejects: Envoy's CEL has no optional values."""
    mistaken = policy(name, secret)
    rule = {"action": "Deny", "cel": "request.headers[?'x-typo'] == 'yes'"}
    mistaken["spec"]["authorization"] = {"defaultAction": "Allow", "rules": [rule]}
    mistaken["metadata"]["labels"] = {POISONED: "true"}
    return mistaken
