//! Node addresses and the nodes that run proxies, from which NodePort Services get their addresses.

use gateway_documents::pointer::items_at;
use kube::core::DynamicObject;
use serde_json::Value;

/// The addresses of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeAddresses {
    /// IPv4 addresses.
    pub(super) v4: Vec<String>,
    /// IPv6 addresses.
    pub(super) v6: Vec<String>,
}

impl NodeAddresses {
    /// The external addresses of a node, or its internal ones when it has none.
    pub(super) fn read(object: DynamicObject) -> Option<(String, Self)> {
        let DynamicObject {
            types: _,
            metadata,
            data,
        } = object;
        let mut addresses = Self::with_type(&data, "ExternalIP");
        if addresses.v4.is_empty() && addresses.v6.is_empty() {
            addresses = Self::with_type(&data, "InternalIP");
        }
        Some((metadata.name?, addresses))
    }

    /// The addresses of `node` that have this type.
    fn with_type(node: &Value, address_type: &str) -> Self {
        let mut found = Self::default();
        for entry in items_at(node, "/status/addresses") {
            if entry.get("type").and_then(Value::as_str) != Some(address_type) {
                continue;
            }
            match entry.get("address").and_then(Value::as_str) {
                Some(address) if address.contains(':') => found.v6.push(address.to_owned()),
                Some(address) if !address.is_empty() => found.v4.push(address.to_owned()),
                _ => {}
            }
        }
        found
    }
}

/// Where the pods of one EndpointSlice are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ServiceNodes {
    /// The Service.
    pub(super) service: String,
    /// The nodes with a ready pod.
    pub(super) nodes: Vec<String>,
}

impl ServiceNodes {
    /// Reads an EndpointSlice, keyed by namespace and name.
    pub(super) fn read(object: DynamicObject) -> Option<((String, String), Self)> {
        let DynamicObject {
            types: _,
            metadata,
            data,
        } = object;
        let service = metadata.labels?.remove("kubernetes.io/service-name")?;
        let key = (metadata.namespace?, metadata.name?);

        let mut nodes = Vec::new();
        for endpoint in items_at(&data, "/endpoints") {
            // An endpoint without the condition counts as ready.
            let is_ready = endpoint.pointer("/conditions/ready").and_then(Value::as_bool) != Some(false);
            if is_ready && let Some(node) = endpoint.get("nodeName").and_then(Value::as_str) {
                nodes.push(node.to_owned());
            }
        }
        Some((key, Self { service, nodes }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn node_internal_ips_are_used_only_without_external_ips() {
        let node = |addresses: Value| {
            let object = json!({"metadata": {"name": "a"}, "status": {"addresses": addresses}});
            NodeAddresses::read(serde_json::from_value(object).unwrap()).unwrap().1
        };
        let internal = json!({"type": "InternalIP", "address": "10.0.0.1"});
        assert_eq!(
            node(json!([internal, {"type": "Hostname", "address": "a"}])).v4,
            ["10.0.0.1"]
        );
        let both = node(json!([internal, {"type": "ExternalIP", "address": "2001:db8::1"}]));
        assert!(both.v4.is_empty());
        assert_eq!(both.v6, ["2001:db8::1"]);
    }

    #[test]
    fn endpoint_without_ready_condition_counts_as_ready() {
        let slice = json!({
            "metadata": {"name": "s-1", "namespace": "n", "labels": {"kubernetes.io/service-name": "s"}},
            "endpoints": [
                {"nodeName": "a"}, {"nodeName": "b", "conditions": {"ready": false}},
                {"nodeName": "c", "conditions": {"ready": true}},
            ],
        });
        let (_, endpoints) = ServiceNodes::read(serde_json::from_value(slice).unwrap()).unwrap();
        assert_eq!(
            (endpoints.service.as_str(), endpoints.nodes),
            ("s", vec!["a".to_owned(), "c".to_owned()])
        );
    }
}
