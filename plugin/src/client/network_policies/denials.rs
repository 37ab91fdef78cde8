//! The connections of one Gateway that NetworkPolicies deny, as problems with the policy to create.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::{FindingType, NETWORK_POLICY_BLOCKS_BACKEND, NETWORK_POLICY_BLOCKS_CLIENTS};
use gateway_findings::fix::{Fix, flow_yaml};
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::list;
use serde_json::{Value, json};

use super::objects::{NetworkObjects, PolicyType, Transport, reported};
use super::rules::{Connection, ConnectionEnd, NetworkPolicy, denying_policies};
use super::workloads::{BackendEndpoints, NAMESPACE_NAME, ProxyPods};

/// Connections that NetworkPolicies deny.
#[derive(Clone, Debug)]
pub(super) struct Denial {
    pub(super) problem: Problem,
    /// When one of the policies was last written, in Unix seconds.
    pub(super) changed: Option<i64>,
    /// Whether it affects all endpoints.
    pub(super) is_total: bool,
}

/// A Gateway, and the objects that decide about its connections.
pub(super) struct GatewayNetwork<'o> {
    objects: &'o NetworkObjects,
    gateway: ObjectKey,
    proxies: ProxyPods<'o>,
}

impl<'o> GatewayNetwork<'o> {
    pub(super) fn new(objects: &'o NetworkObjects, gateway: &ObjectKey) -> Self {
        Self {
            objects,
            gateway: gateway.clone(),
            proxies: objects.proxies(gateway),
        }
    }

    /// The denial if no client may connect to the listeners on `port`. A load balancer is for clients outside the cluster.
    pub(super) fn clients(&self, port: i32, transport: Transport) -> Option<Denial> {
        let mapping = self
            .proxies
            .service
            .and_then(|service| service.mapping(port, transport));
        let service_type = self.proxies.service.map(|service| service.r#type.as_str());
        let any_client = ConnectionEnd {
            is_external: matches!(service_type, Some("LoadBalancer" | "NodePort")),
            ..ConnectionEnd::default()
        };
        let mut connections = Vec::new();
        for proxy in &self.proxies.pods {
            connections.push(Connection {
                from: &any_client,
                to: proxy,
                transport,
                port: mapping.and_then(|mapping| mapping.port_of(proxy)),
            });
        }
        let policies = self.policies_that_deny_all(PolicyType::Ingress, &connections)?;

        let protocol = transport.name();
        let clients = if any_client.is_external {
            "all clients outside the cluster"
        } else {
            "all clients"
        };
        let mut what = format!("{clients} access to {protocol} port {port} of Gateway {}", self.gateway);
        if let Some(pod_port) = connections.first()?.port
            && pod_port != port
        {
            what.push_str(&format!(", which is port {pod_port} of its proxy pods"));
        }
        let spec = policy_spec(&self.proxies.selector, PolicyType::Ingress, Vec::new(), &connections);
        denial(
            NETWORK_POLICY_BLOCKS_CLIENTS,
            PolicyType::Ingress,
            &policies,
            &what,
            &spec,
        )
    }

    /// The denial if the proxies may connect to nothing at all.
    pub(super) fn all_backends(&self) -> Option<Denial> {
        let anything = ConnectionEnd::default();
        let mut connections = self.connections_to(&anything, None, Transport::Udp);
        connections.extend(self.connections_to(&anything, None, Transport::Tcp));
        let policies = self.policies_that_deny_all(PolicyType::Egress, &connections)?;

        let what = format!("the proxies of Gateway {} all outgoing connections", self.gateway);
        let spec = policy_spec(&self.proxies.selector, PolicyType::Egress, Vec::new(), &connections);
        denial(
            NETWORK_POLICY_BLOCKS_BACKEND,
            PolicyType::Egress,
            &policies,
            &what,
            &spec,
        )
    }

    /// The denial in this `direction` if no proxy may connect to some endpoints of `backend`, which is `object`.
    pub(super) fn backend(
        &self,
        object: &ReportedObject,
        backend: &BackendEndpoints,
        transport: Transport,
        direction: PolicyType,
    ) -> Option<Denial> {
        let mut policies = Vec::new();
        let mut denied = Vec::new();
        let mut denied_endpoints = 0;
        for (endpoint, port) in &backend.endpoints {
            let connections = self.connections_to(endpoint, *port, transport);
            if let Some(denying) = self.policies_that_deny_all(direction, &connections) {
                policies.extend(denying);
                denied.extend(connections);
                denied_endpoints += 1;
            }
        }
        if denied.is_empty() {
            return None;
        }

        let is_total = denied_endpoints == backend.endpoints.len();
        let mut what = format!("the proxies of Gateway {} access to {object}", self.gateway);
        if !is_total {
            what.push_str(&format!(
                " at {denied_endpoints} of its {} endpoints",
                backend.endpoints.len()
            ));
        }
        let ports: BTreeSet<i32> = denied.iter().filter_map(|connection| connection.port).collect();
        if !ports.is_empty() {
            let numbers = list(ports.iter().map(ToString::to_string), "and");
            what.push_str(&format!(", on {} port {numbers}", transport.name()));
        }

        let (selector, peer_selector) = match direction {
            PolicyType::Ingress => (&backend.selector, &self.proxies.selector),
            PolicyType::Egress => (&self.proxies.selector, &backend.selector),
        };
        let spec = policy_spec(selector, direction, peers(&denied, direction, peer_selector), &denied);
        let mut denial = denial(NETWORK_POLICY_BLOCKS_BACKEND, direction, &policies, &what, &spec)?;
        denial.is_total = is_total;
        Some(denial)
    }

    /// A connection from each proxy to `endpoint`.
    fn connections_to<'e>(
        &'e self,
        endpoint: &'e ConnectionEnd,
        port: Option<i32>,
        transport: Transport,
    ) -> Vec<Connection<'e>> {
        let mut connections = Vec::new();
        for proxy in &self.proxies.pods {
            connections.push(Connection {
                from: proxy,
                to: endpoint,
                transport,
                port,
            });
        }
        connections
    }

    /// The policies that deny the `connections`, if there are some and all are denied.
    fn policies_that_deny_all(
        &self,
        direction: PolicyType,
        connections: &[Connection<'_>],
    ) -> Option<Vec<&'o NetworkPolicy>> {
        let mut all = Vec::new();
        for connection in connections {
            let (pod, _) = connection.pod_and_peer(direction);
            let policies = self.objects.policies.get(pod.namespace.as_ref()?)?;
            let denying = denying_policies(policies, direction, connection);
            if denying.is_empty() {
                return None;
            }
            all.extend(denying);
        }
        if all.is_empty() { None } else { Some(all) }
    }
}

/// The denial of `what` by `policies`. `spec` is that of a policy which allows it.
fn denial(
    definition: FindingType,
    direction: PolicyType,
    policies: &[&NetworkPolicy],
    what: &str,
    spec: &Value,
) -> Option<Denial> {
    let keys: BTreeSet<ObjectKey> = policies.iter().map(|policy| policy.metadata.key()).collect();
    let first = keys.first()?;
    let cause = if keys.len() == 1 {
        format!("NetworkPolicy {first} denies {what}")
    } else {
        let names = list(keys.iter().map(ToString::to_string), "and");
        format!("NetworkPolicies {names} deny {what}")
    };
    let (path, _, _) = field_names(direction);

    // It opens the network, so `--fix` doesn't apply it.
    let fix = Fix::from(format!(
        "create a NetworkPolicy in namespace {} with `spec: {}`",
        first.namespace,
        flow_yaml(spec)
    ));
    let mut problem = definition
        .problem(reported("NetworkPolicy", first), cause)
        .at(format!("spec.{path}"))
        .fact("assumes", "that the cluster's network plugin enforces NetworkPolicies")
        .fix(fix);
    if policies
        .iter()
        .any(|policy| policy.metadata.suppresses(&definition.code()))
    {
        problem.acknowledge();
    }
    Some(Denial {
        problem,
        changed: policies.iter().filter_map(|policy| policy.metadata.last_write()).max(),
        is_total: true,
    })
}

/// The field with the rules of a direction, the field with their peers, and the policy type.
const fn field_names(direction: PolicyType) -> (&'static str, &'static str, &'static str) {
    match direction {
        PolicyType::Ingress => ("ingress", "from", "Ingress"),
        PolicyType::Egress => ("egress", "to", "Egress"),
    }
}

/// The peers of a rule that allows `connections`. Those that are pods have the labels `selector`.
fn peers(connections: &[Connection<'_>], direction: PolicyType, selector: &BTreeMap<String, String>) -> Vec<Value> {
    let mut peers = Vec::new();
    for connection in connections {
        let (_, end) = connection.pod_and_peer(direction);
        let peer = if let Some(namespace) = &end.namespace
            && !end.host_network
        {
            json!({
                "namespaceSelector": {"matchLabels": {NAMESPACE_NAME: namespace}},
                "podSelector": {"matchLabels": selector},
            })
        } else if let Some(address) = end.addresses.first() {
            let length = if address.is_ipv4() { 32 } else { 128 };
            json!({"ipBlock": {"cidr": format!("{address}/{length}")}})
        } else {
            // Only a rule for all peers covers an unknown address.
            return Vec::new();
        };
        if !peers.contains(&peer) {
            peers.push(peer);
        }
    }
    peers
}

/// The spec of a policy for the pods with the labels `selector`, which allows `peers` on the ports of `connections`.
fn policy_spec(
    selector: &BTreeMap<String, String>,
    direction: PolicyType,
    peers: Vec<Value>,
    connections: &[Connection<'_>],
) -> Value {
    let mut ports = Vec::new();
    for connection in connections {
        if let Some(number) = connection.port {
            let port = json!({"protocol": connection.transport.name(), "port": number});
            if !ports.contains(&port) {
                ports.push(port);
            }
        }
    }

    let (rules_field, peers_field, policy_type) = field_names(direction);
    let mut rule = serde_json::Map::new();
    for (field, entries) in [(peers_field, peers), ("ports", ports)] {
        if !entries.is_empty() {
            rule.insert(field.to_owned(), entries.into());
        }
    }
    json!({"podSelector": {"matchLabels": selector}, "policyTypes": [policy_type], rules_field: [rule]})
}
