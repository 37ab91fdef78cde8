//! Every generated name: IR keys, xDS resource names, infrastructure names, labels and hashes.

use ring::digest::{SHA256, digest};

/// The Secret in the agent's namespace whose key signs OIDC cookies.
pub const OIDC_HMAC_SECRET: &str = "envoy-oidc-hmac";

/// The Secret in the agent's namespace with the client certificate that proxies present to the control plane.
pub const PROXY_SECRET: &str = "envoy";

/// The SDS name of the system's trust store, which all clusters share.
pub const SYSTEM_TRUST_STORE: &str = "system_ca_certificates";

/// The label with the name of the Gateway a fleet is for.
pub const OWNING_GATEWAY_NAME: &str = "gateway.envoyproxy.io/owning-gateway-name";
/// The label with the namespace of the Gateway a fleet is for.
pub const OWNING_GATEWAY_NAMESPACE: &str = "gateway.envoyproxy.io/owning-gateway-namespace";
/// The label with the class whose merged Gateways a fleet is for.
pub const OWNING_GATEWAY_CLASS: &str = "gateway.envoyproxy.io/owning-gatewayclass";

/// The version of Envoy that configuration is made for.
pub const ENVOY_VERSION: &str = "1.39.0";

/// The folder of a standalone agent's files, in its user's home directory.
pub const HOST_STATE: &str = ".local/state/envoy-gateway";
/// The socket in that folder on which it serves the API for `kubectl gateway`.
pub const HOST_API_SOCKET: &str = "sockets/api.sock";

/// The component label of a fleet's objects.
pub const FLEET_COMPONENT: (&str, &str) = ("app.kubernetes.io/component", "proxy");
/// The managed-by label of a fleet's objects.
pub const FLEET_MANAGED_BY: (&str, &str) = ("app.kubernetes.io/managed-by", "envoy-gateway");
/// The application name label of a fleet's objects.
pub const FLEET_APP: (&str, &str) = ("app.kubernetes.io/name", "envoy");
/// The labels on the objects of every fleet; our other objects have different ones.
pub const FLEET_LABELS: [(&str, &str); 3] = [FLEET_COMPONENT, FLEET_MANAGED_BY, FLEET_APP];

/// The name of the objects of the fleet `name` in the control plane's namespace, as in Envoy Gateway: at most 48
/// characters of the name, and eight digits of its hash.
pub fn fleet_object(name: &str) -> String {
    format!("envoy-{}", hashed(name, 48))
}

/// At most `length` characters of `name`, with `-` for `/`, and eight digits of the whole name's hash.
fn hashed(name: &str, length: usize) -> String {
    let hash = hash(name.as_bytes(), 4);
    let readable = name.replace('/', "-");
    match readable.get(..length) {
        Some(cut) if readable.len() > length => format!("{}-{hash}", cut.strip_suffix('-').unwrap_or(cut)),
        _ => format!("{readable}-{hash}"),
    }
}

/// The first bytes of the hash of `content`, in hexadecimal.
pub fn hash(content: &[u8], bytes: usize) -> String {
    digest(&SHA256, content).as_ref().iter().take(bytes).map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fleet_is_called_by_its_name_and_hash() {
        assert_eq!(fleet_object("default"), "envoy-default-37a8eec1");
        let long = fleet_object("a-namespace-with-a-rather-long-name-that-goes-on/and-a-gateway");
        assert!(
            long.starts_with("envoy-a-namespace-with-a-rather-long-name-that-goes-on-") && long.len() <= 63,
            "{long}"
        );
    }
}
