//! The settings of the EnvoyGateway configuration that are accepted but have no effect.

use gateway_api::envoy_gateway::{EnvoyGateway, RuntimeFlag};
use gateway_documents::field_pattern::set_fields;

const NO_CLIENT_LIMIT: &str = "the agent doesn't rate limit its requests to the API server";
const NO_RESYNC: &str = "the agent watches objects and needs no periodic resync";
const NO_PRE_HOOKS: &str = "the server is called only after a resource is generated; use post";
const NO_ZONE: &str = "the agent connects to the server regardless of its zone";

/// Each setting, and why it has no effect.
const IGNORED: &[(&str, &str)] = &[
    ("gatewayAPI.enabled", "the agent doesn't read experimental kinds"),
    (
        "admin.enableDumpConfig",
        "use `kubectl gateway translate` to see the generated configuration",
    ),
    ("admin.enablePprof", "the agent has no pprof endpoint"),
    ("provider.kubernetes.client", NO_CLIENT_LIMIT),
    ("provider.kubernetes.cacheSyncPeriod", NO_RESYNC),
    ("provider.custom.resource.kubernetes.client", NO_CLIENT_LIMIT),
    ("provider.custom.resource.kubernetes.cacheSyncPeriod", NO_RESYNC),
    (
        "provider.custom.infrastructure.host.configHome",
        "the agent needs no configuration directory",
    ),
    (
        "provider.custom.infrastructure.host.dataHome",
        "set the Envoy binary with --envoy-binary",
    ),
    (
        "provider.custom.infrastructure.host.runtimeDir",
        "runtime files are kept in stateHome",
    ),
    ("provider.custom.infrastructure.remote.service.zone", NO_ZONE),
    ("extensionManager.hooks.xdsTranslator.pre", NO_PRE_HOOKS),
    ("extensionManager.service.zone", NO_ZONE),
    ("extensionManagers.hooks.xdsTranslator.pre", NO_PRE_HOOKS),
    ("extensionManagers.service.zone", NO_ZONE),
    (
        "rateLimit.serviceSettings.connection.socketBufferLimit",
        "use bufferLimit",
    ),
    (
        "rateLimit.serviceSettings.loadBalancer.dynamicModule",
        "use another type of load balancer",
    ),
];

/// The path of each setting of `config` that has no effect, with a message.
pub(super) fn ignored_settings(config: &EnvoyGateway) -> Vec<(String, String)> {
    let document = serde_json::to_value(config).unwrap_or_default();
    let mut found = Vec::new();
    for (pattern, reason) in IGNORED {
        for path in set_fields(&document, pattern) {
            found.push((path, format!("has no effect: {reason}")));
        }
    }

    if let Some(flags) = &config.runtime_flags {
        for (index, flag) in flags.disabled.iter().enumerate() {
            if *flag == RuntimeFlag::EndpointSliceIndex {
                let message = "has no effect: the agent always indexes EndpointSlices by their Service";
                found.push((format!("runtimeFlags.disabled[{index}]"), message.to_owned()));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    #[test]
    fn every_ignored_setting_is_reported_at_its_path() {
        let kubernetes = json!({"client": {"rateLimit": {"qps": 5}}, "cacheSyncPeriod": "1h"});
        let server = json!({"hooks": {"xdsTranslator": {"pre": ["Route"]}}, "service": {"zone": "a"}});
        let config = json!({
            "gatewayAPI": {"enabled": ["XMesh"]},
            "admin": {"enableDumpConfig": true, "enablePprof": true},
            "provider": {"type": "Custom", "kubernetes": kubernetes, "custom": {
                "resource": {"type": "Kubernetes", "kubernetes": kubernetes},
                "infrastructure": {
                    "type": "Host",
                    "host": {"configHome": "/a", "dataHome": "/b", "runtimeDir": "/c"},
                    "remote": {"service": {"zone": "a"}},
                },
            }},
            "extensionManager": server,
            "extensionManagers": [server],
            "rateLimit": {"backend": {"type": "Redis"}, "serviceSettings": {
                "connection": {"socketBufferLimit": "1Ki"},
                "loadBalancer": {"type": "DynamicModule", "dynamicModule": {"name": "a", "lbPolicyName": "b"}},
            }},
            "runtimeFlags": {"disabled": ["FixedUser", "EndpointSliceIndex"]},
        });
        let found = ignored_settings(&reading::read(&config).unwrap());
        let paths: Vec<String> = found.iter().map(|(path, _)| path.replace("[0]", "")).collect();
        let expected: Vec<&str> = IGNORED
            .iter()
            .map(|(path, _)| *path)
            .chain(["runtimeFlags.disabled[1]"])
            .collect();
        assert_eq!(paths, expected);
    }

    #[test]
    fn ignored_setting_that_is_off_or_empty_is_not_reported() {
        let config = json!({"admin": {"enablePprof": false}, "gatewayAPI": {"enabled": []}});
        assert_eq!(ignored_settings(&reading::read(&config).unwrap()), []);
    }
}
