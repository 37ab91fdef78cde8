"""The EnvoyGateway configuration of a case. Envoy Gateway's tests have these settings in their code."""

from dataclasses import dataclass

from ..documents import Object

ENVOY_GATEWAY_API = "gateway.envoyproxy.io/v1alpha1"
CONTROLLER = "gateway.envoyproxy.io/gatewayclass-controller"
CONTROLLER_NAMESPACE = "envoy-gateway-system"
PER_RESOURCE_CA = ("PerResourceSystemCASecret",)


@dataclass(frozen=True)
class Settings:
    patches: bool = True
    backends: bool = True
    lua: bool = True
    sds: bool = False
    gateway_namespace_mode: bool = False
    standalone: bool = False
    extension_server: bool = False
    runtime_flags: tuple[str, ...] = ()


def configuration(settings: Settings) -> Object:
    config: Object = {
        "apiVersion": ENVOY_GATEWAY_API,
        "kind": "EnvoyGateway",
        "gateway": {"controllerName": CONTROLLER},
        "provider": provider(settings),
        "extensionApis": {"enableEnvoyPatchPolicy": settings.patches, "enableBackend": settings.backends},
    }
    if settings.lua:
        config["extensionApis"]["enableLua"] = True
    if settings.sds:
        config["extensionApis"]["enableSDSSecretRef"] = True
    if settings.extension_server:
        config["extensionManager"] = extension_manager()
    else:
        config["rateLimit"] = {"backend": {"type": "Redis", "redis": {"url": "redis.redis-system.svc:6379"}}}
    if settings.runtime_flags:
        config["runtimeFlags"] = {"enabled": list(settings.runtime_flags)}
    return config


def provider(settings: Settings) -> Object:
    if settings.standalone:
        resource = {"type": "File", "file": {"paths": ["in.yaml"]}}
        return {"type": "Custom", "custom": {"resource": resource, "infrastructure": {"type": "Host", "host": {}}}}
    if settings.gateway_namespace_mode:
        return {"type": "Kubernetes", "kubernetes": {"deploy": {"type": "GatewayNamespace"}}}
    return {"type": "Kubernetes"}


def extension_manager() -> Object:
    def resource(group: str, kind: str) -> Object:
        return {"group": f"{group}.example.io", "version": "v1alpha1", "kind": kind}

    return {
        "resources": [resource("foo", "Foo"), resource("bar", "Bar")],
        "policyResources": [resource("foo", "Bar")],
        "backendResources": [resource("storage", "S3Backend"), resource("compute", "LambdaBackend")],
        "service": {"fqdn": {"hostname": "extension.example.com", "port": 5005}},
    }
