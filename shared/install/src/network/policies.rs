//! The optional NetworkPolicies, with which an installation works in namespaces that deny all traffic by default.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::names::{FLEET_LABELS, FLEET_MANAGED_BY, RATE_LIMIT};
use gateway_documents::pointer::string_at;
use serde_json::{Value, json};

use crate::chart::{ResolvedValues, put, put_unless_empty};
use crate::object::{InstallKind, InstallObject, InstallStep};
use crate::options::InstallOptions;
use crate::{agent, certificates, labels};

/// The annotation of a NetworkPolicy with the namespace of its control plane.
pub const CONTROL_PLANE_ANNOTATION: &str = "kubectl-gateway/control-plane-namespace";

/// The agent's ports that only our own pods use. No selector describes the API server or a scraper, which use the others.
const INTERNAL_PORTS: [&str; 3] = ["grpc", "ratelimit", "wasm"];

const PROXIES_SUFFIX: &str = "-proxies";
const RATE_LIMIT_SUFFIX: &str = "-ratelimit";

/// Whether the NetworkPolicy with this name is for pods that keep running after the agent is uninstalled.
pub fn is_data_plane_policy(name: &str) -> bool {
    name.ends_with(PROXIES_SUFFIX) || name.ends_with(RATE_LIMIT_SUFFIX)
}

/// The policies, if they are enabled.
pub(crate) fn objects(options: &InstallOptions) -> Vec<InstallObject> {
    if options.values.chart.flag("networkPolicy.enabled") != Some(true) {
        return Vec::new();
    }
    let writer = PolicyWriter {
        options,
        values: options.values.resolved(),
    };
    let mut policies = vec![writer.agent(), writer.certgen(), writer.rate_limit()];
    for namespace in writer.proxy_namespaces() {
        policies.push(writer.proxies(&namespace));
    }
    policies
}

/// What one policy allows.
struct AllowedTraffic {
    pod_labels: Value,
    ingress: Vec<Value>,
    /// The key of the values with further egress rules.
    egress_key: &'static str,
}

struct PolicyWriter<'a> {
    options: &'a InstallOptions,
    values: ResolvedValues,
}

impl PolicyWriter<'_> {
    fn agent(&self) -> InstallObject {
        let mut open_ports = Vec::new();
        for port in agent::container_ports(self.options, &self.values) {
            if !INTERNAL_PORTS.contains(&string_at(&port, "/name")) {
                open_ports.push(json!({ "port": port.get("containerPort"), "protocol": port.get("protocol") }));
            }
        }
        let traffic = AllowedTraffic {
            pod_labels: labels::selector(self.options),
            ingress: vec![json!({ "from": self.own_pods() }), json!({ "ports": open_ports })],
            egress_key: "networkPolicy.agentEgress",
        };
        self.policy("-agent", &self.options.namespace, traffic)
    }

    fn certgen(&self) -> InstallObject {
        let traffic = AllowedTraffic {
            pod_labels: certificates::pod_labels(&self.values),
            ingress: Vec::new(),
            egress_key: "networkPolicy.agentEgress",
        };
        self.policy("-certgen", &self.options.namespace, traffic)
    }

    fn rate_limit(&self) -> InstallObject {
        let metrics = json!({ "ports": [{ "port": 19001, "protocol": "TCP" }] });
        let traffic = AllowedTraffic {
            pod_labels: json!({ "app.kubernetes.io/name": RATE_LIMIT }),
            ingress: vec![json!({ "from": self.own_pods() }), metrics],
            egress_key: "networkPolicy.rateLimitEgress",
        };
        self.policy(RATE_LIMIT_SUFFIX, &self.options.namespace, traffic)
    }

    fn proxies(&self, namespace: &str) -> InstallObject {
        let mut ingress = vec![json!({ "from": [self.in_own_namespace(labels::selector(self.options))] })];
        ingress.extend(self.values.list("networkPolicy.proxyIngress"));
        let traffic = AllowedTraffic {
            pod_labels: json!(BTreeMap::from(FLEET_LABELS)),
            ingress,
            egress_key: "networkPolicy.proxyEgress",
        };
        self.policy(PROXIES_SUFFIX, namespace, traffic)
    }

    /// The agent's namespace and, if proxies run beside their Gateways, the listed ones or else the watched ones.
    fn proxy_namespaces(&self) -> BTreeSet<String> {
        let file = &self.options.config.file;
        let mut namespaces = BTreeSet::from([self.options.namespace.clone()]);
        if file.gateway_namespace_mode() {
            let listed = self.values.list("networkPolicy.proxyNamespaces");
            namespaces.extend(listed.iter().filter_map(Value::as_str).map(str::to_owned));
            if listed.is_empty() {
                namespaces.extend(file.watched_namespaces().iter().cloned());
            }
        }
        namespaces
    }

    /// The peers that select the agents, the proxies and the rate limit service.
    fn own_pods(&self) -> Value {
        let mut managed = self.in_own_namespace(json!(BTreeMap::from([FLEET_MANAGED_BY])));
        if self.options.config.file.gateway_namespace_mode() {
            put(&mut managed, "namespaceSelector.matchLabels", Value::Null);
        }
        json!([self.in_own_namespace(labels::selector(self.options)), managed])
    }

    fn in_own_namespace(&self, pod_labels: Value) -> Value {
        json!({
            "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": self.options.namespace } },
            "podSelector": { "matchLabels": pod_labels },
        })
    }

    fn policy(&self, suffix: &str, namespace: &str, traffic: AllowedTraffic) -> InstallObject {
        let AllowedTraffic {
            pod_labels,
            ingress,
            egress_key,
        } = traffic;
        let mut dns_ports = Vec::new();
        // OpenShift's DNS pods listen on 5353.
        for port in [53, 5353] {
            for protocol in ["UDP", "TCP"] {
                dns_ports.push(json!({ "port": port, "protocol": protocol }));
            }
        }
        let mut egress = vec![json!({ "ports": dns_ports }), json!({ "to": self.own_pods() })];
        egress.extend(self.values.list(egress_key));

        let mut content = json!({
            "metadata": {
                "name": labels::full_name(self.options) + suffix,
                "namespace": namespace,
                "labels": labels::common(self.options),
                "annotations": { CONTROL_PLANE_ANNOTATION: self.options.namespace },
            },
            "spec": {
                "podSelector": { "matchLabels": pod_labels },
                "policyTypes": ["Ingress", "Egress"],
                "egress": egress,
            },
        });
        put_unless_empty(&mut content, "spec.ingress", json!(ingress));
        InstallObject::new(InstallStep::Permissions, InstallKind::NetworkPolicy, content)
    }
}
