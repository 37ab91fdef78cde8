//! The pods and addresses at both ends of a Gateway's connections, with their ports.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::{
    FLEET_COMPONENT, FLEET_LABELS, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, label_value,
};
use gateway_findings::query::ExplainKind;

use super::objects::{
    BackendReference, BackendSpec, ClusterObject, NetworkObjects, NumberOrName, ObjectMetadata, PodSpec, PortMapping,
    ServiceSpec, Transport,
};
use super::rules::{ConnectionEnd, KnownLabels};

/// The label that the API server sets on each namespace.
pub(super) const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// The Envoy proxies of a Gateway.
#[derive(Debug, Default)]
pub(super) struct ProxyPods<'o> {
    /// The pods. If they can't be read, a stand-in for each namespace that they may be in.
    pub(super) pods: Vec<ConnectionEnd>,
    pub(super) service: Option<&'o ServiceSpec>,
    /// The labels that select them.
    pub(super) selector: BTreeMap<String, String>,
}

/// The endpoints of a backend.
#[derive(Debug, Default)]
pub(super) struct BackendEndpoints {
    /// Each one, with its port if that is known.
    pub(super) endpoints: Vec<(ConnectionEnd, Option<i32>)>,
    /// The labels that select them; empty if they aren't the pods of a Service.
    pub(super) selector: BTreeMap<String, String>,
}

impl NetworkObjects {
    /// The running proxies of `gateway`. They are in the namespace of the control plane, or in its own.
    pub(super) fn proxies(&self, gateway: &ObjectKey) -> ProxyPods<'_> {
        let mut proxies = ProxyPods::default();
        for (name, value) in FLEET_LABELS {
            proxies.selector.insert(name.to_owned(), value.to_owned());
        }

        for namespace in [self.control_plane.as_str(), &*gateway.namespace] {
            let Some(pods) = self.proxy_pods.get(namespace) else {
                proxies.pods.push(self.unread_pod(namespace, &proxies.selector));
                continue;
            };
            let mut owned = Vec::new();
            for pod in pods {
                if pod.metadata.deletion_timestamp.is_none() && self.is_owned_by(&pod.metadata, gateway) {
                    owned.push(pod);
                }
            }
            let Some(first) = owned.first() else { continue };

            proxies.selector.clear();
            for name in [
                FLEET_COMPONENT.0,
                OWNING_GATEWAY_NAMESPACE,
                OWNING_GATEWAY_NAME,
                OWNING_GATEWAY_CLASS,
            ] {
                if let Some(value) = first.metadata.labels.get(name) {
                    proxies.selector.insert(name.to_owned(), value.clone());
                }
            }
            let mut services = self.proxy_services.get(namespace).into_iter().flatten();
            let service = services.find(|service| self.is_owned_by(&service.metadata, gateway));
            proxies.service = service.map(|service| &service.spec);
            proxies.pods = owned.into_iter().map(|pod| self.pod(pod)).collect();
            break;
        }
        proxies
    }

    /// Whether an object belongs to the proxies of `gateway`, or to the merged ones of its class.
    fn is_owned_by(&self, metadata: &ObjectMetadata, gateway: &ObjectKey) -> bool {
        let has_label = |name: &str, value: &str| metadata.labels.get(name) == Some(&label_value(value));
        if metadata.labels.contains_key(OWNING_GATEWAY_NAME) {
            return has_label(OWNING_GATEWAY_NAMESPACE, &gateway.namespace)
                && has_label(OWNING_GATEWAY_NAME, &gateway.name);
        }
        let stored = self.parents.get(&(ExplainKind::Gateway, gateway.clone()));
        stored.is_some_and(|stored| has_label(OWNING_GATEWAY_CLASS, &stored.spec.gateway_class_name))
    }

    /// The endpoints that `reference`, in a Route of `namespace`, leads to.
    pub(super) fn endpoints(
        &self,
        reference: &BackendReference,
        namespace: &str,
        transport: Transport,
    ) -> BackendEndpoints {
        if let Some((service, port)) = self.service_of(reference, namespace) {
            return self.service_endpoints(&service, port, transport);
        }
        match self.backends.get(&reference.key(namespace)) {
            Some(backend) if reference.kind() == "Backend" => static_endpoints(&backend.spec),
            _ => BackendEndpoints::default(),
        }
    }

    fn service_endpoints(&self, key: &ObjectKey, port: i32, transport: Transport) -> BackendEndpoints {
        let mut backend = BackendEndpoints::default();
        let Some(service) = self.services.get(key) else {
            return backend;
        };
        let selector = &service.spec.selector;
        if selector.is_empty() {
            backend.endpoints.push((ConnectionEnd::default(), None));
            return backend;
        }
        let Some(mapping) = service.spec.mapping(port, transport) else {
            return backend;
        };

        backend.selector.clone_from(selector);
        let Some(pods) = self.pods.get(&*key.namespace) else {
            let pod = self.unread_pod(&key.namespace, selector);
            let port = mapping.port_of(&pod);
            backend.endpoints.push((pod, port));
            return backend;
        };
        for pod in pods {
            let labels = &pod.metadata.labels;
            let is_selected = selector.iter().all(|(name, value)| labels.get(name) == Some(value));
            if !is_selected || pod.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let pod = self.pod(pod);
            // A pod that lacks a named target port is no endpoint.
            if let Some(port) = mapping.port_of(&pod) {
                backend.endpoints.push((pod, Some(port)));
            }
        }
        backend
    }

    fn pod(&self, pod: &ClusterObject<PodSpec>) -> ConnectionEnd {
        let containers = pod.spec.containers.iter().chain(&pod.spec.init_containers);
        let mut end = self.unread_pod(&pod.metadata.namespace, &pod.metadata.labels);
        end.labels.is_complete = true;
        end.addresses = pod.status.pod_ips.iter().map(|address| address.ip).collect();
        end.ports = Some(containers.flat_map(|container| container.ports.clone()).collect());
        end.node.clone_from(&pod.spec.node_name);
        end.host_network = pod.spec.host_network;
        end
    }

    /// A pod of which only the namespace and some `labels` are known.
    fn unread_pod(&self, namespace: &str, labels: &BTreeMap<String, String>) -> ConnectionEnd {
        let namespace_labels = match self.namespaces.get(namespace) {
            Some(labels) => KnownLabels {
                labels: labels.clone(),
                is_complete: true,
            },
            None => KnownLabels {
                labels: BTreeMap::from([(NAMESPACE_NAME.to_owned(), namespace.to_owned())]),
                is_complete: false,
            },
        };
        ConnectionEnd {
            namespace: Some(namespace.to_owned()),
            namespace_labels,
            labels: KnownLabels {
                labels: labels.clone(),
                is_complete: false,
            },
            ..ConnectionEnd::default()
        }
    }
}

/// The endpoints that a Backend lists, without those in the proxy's own pod.
fn static_endpoints(spec: &BackendSpec) -> BackendEndpoints {
    let mut backend = BackendEndpoints::default();
    for endpoint in &spec.endpoints {
        let Some(target) = endpoint.ip.as_ref().or(endpoint.fqdn.as_ref()) else {
            continue;
        };
        let mut end = ConnectionEnd::default();
        if let Ok(address) = target.host.parse::<IpAddr>() {
            end.addresses.push(address);
        }
        if target.host != "localhost" && !end.addresses.iter().any(IpAddr::is_loopback) {
            backend.endpoints.push((end, Some(target.port)));
        }
    }
    backend
}

impl ServiceSpec {
    pub(super) fn mapping(&self, port: i32, transport: Transport) -> Option<&PortMapping> {
        self.ports
            .iter()
            .find(|mapping| mapping.port == port && mapping.protocol == transport)
    }
}

impl PortMapping {
    /// The port of `pod` that it leads to.
    pub(super) fn port_of(&self, pod: &ConnectionEnd) -> Option<i32> {
        match &self.target_port {
            None => Some(self.port),
            Some(NumberOrName::Number(number)) => Some(*number),
            Some(NumberOrName::Name(name)) => pod.named_port(name, self.protocol),
        }
    }
}
