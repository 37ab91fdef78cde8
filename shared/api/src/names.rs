//! Every generated name: IR keys, xDS resource names, infrastructure names, labels and hashes.

use ring::digest::{SHA256, digest};

/// The name of the control plane's Deployment, Service, ServiceAccount and Secret.
pub const CONTROL_PLANE: &str = "envoy-gateway";
/// The label that selects the control plane's pods.
pub const CONTROL_PLANE_LABEL: (&str, &str) = ("control-plane", CONTROL_PLANE);
/// The ConfigMap with the configuration file.
pub const CONFIG_MAP: &str = "envoy-gateway-config";
/// The ConfigMap in which certgen publishes the CA certificate that clients verify the agent with.
pub const AUTHORITY_CONFIG_MAP: &str = "envoy-gateway-ca";
/// The ConfigMap in which agents keep the last good results of OIDC discovery.
pub const DISCOVERY_CONFIG_MAP: &str = "envoy-gateway-discovery";
/// The ConfigMap in which agents share which objects the proxies rejected.
pub const REFUSED_CONFIG_MAP: &str = "envoy-gateway-refused";
/// The Secret with the objects that a take-over replaced. It is a Secret because environment variables may be
/// sensitive.
pub const TAKE_OVER_BACKUP: &str = "envoy-gateway-before-take-over";
/// How the names of certgen's Job, ServiceAccount and roles end. They begin with the name of the Helm release.
pub const CERTGEN_SUFFIX: &str = "-certgen";

/// The name of the rate limit service's objects.
pub const RATE_LIMIT: &str = "envoy-ratelimit";
/// The Secret with the rate limit service's certificate.
pub const RATE_LIMIT_SECRET: &str = "envoy-rate-limit";
/// The ConfigMap with the rate limit service's metric mappings.
pub const RATE_LIMIT_CONFIG_MAP: &str = "statsd-exporter-config";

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

/// The default version of Envoy.
pub const ENVOY_VERSION: &str = "1.40.2";

/// The folder of a standalone agent's files, in its user's home directory.
pub const HOST_STATE: &str = ".local/state/envoy-gateway";
/// The socket in that folder on which it serves the API for `kubectl gateway`.
pub const HOST_API_SOCKET: &str = "sockets/api.sock";

/// The gRPC metadata that asks the agent to add the field `status` to each report of `Explain`.
pub const WITH_STATUS_METADATA: &str = "gateway-with-status";

/// The key of the gRPC metadata with which a query asks the agent to try the fixes in its answer.
pub const TRY_FIXES_METADATA: &str = "gateway-try-fixes";

/// The key of the gRPC metadata with which a response says that its answer has all links, so that no text needs to be read.
pub const HAS_LINKS_METADATA: &str = "gateway-has-links";

/// The socket in that folder on which it serves xDS.
pub const HOST_XDS_SOCKET: &str = "sockets/xds.sock";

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

/// The most characters in a label's value, and in the name of a Service.
pub const MAX_LABEL_LENGTH: usize = 63;

/// The name of a Gateway or GatewayClass as a label's value. A name that is too long is cut, and gets `_` and its hash.
/// No name contains `_`, so the result can't be another object's name.
pub fn label_value(name: &str) -> String {
    match name.get(..MAX_LABEL_LENGTH - 17) {
        Some(start) if name.len() > MAX_LABEL_LENGTH => format!("{start}_{}", hash(name.as_bytes(), 8)),
        _ => name.to_owned(),
    }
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
    digest(&SHA256, content)
        .as_ref()
        .iter()
        .take(bytes)
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

/// The annotation that suppresses findings on its object: a comma-separated list of codes.
pub const SUPPRESS: &str = "explain.kubectl-gateway.io/suppress";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fleet_object_name_has_a_hash_suffix_and_at_most_63_characters() {
        assert_eq!(fleet_object("default"), "envoy-default-37a8eec1");
        let long = fleet_object("a-namespace-with-a-rather-long-name-that-goes-on/and-a-gateway");
        assert!(
            long.starts_with("envoy-a-namespace-with-a-rather-long-name-that-goes-on-") && long.len() <= 63,
            "{long}"
        );
    }
}
