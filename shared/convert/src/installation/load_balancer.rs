//! How clients reach a controller: its Services, as the EnvoyProxy of the new Gateway.

use std::collections::BTreeMap;

use gateway_documents::pointer::{items_at, string_at};
use serde_json::{Value, json};

use crate::manifests::objects::without_empty;
use crate::summary::Notes;
use crate::syntax::{contains_any, starts_with_any, texts_by_name};

const SUBJECT: &str = "Service";

/// The beginnings of annotations that don't configure a load balancer.
const BOOKKEEPING: &str = "meta.helm.sh/ helm.sh/ kubectl.kubernetes.io/ argocd.argoproj.io/ kustomize.toolkit.fluxcd.io/ \
    config.kubernetes.io/ prometheus.io/ field.cattle.io/";

/// Parts of the names of annotations that claim an address or a name, which two load balancers can't share.
const CLAIMS: &str = "external-dns. loadbalancerips /ips -ipv4 -ipv6 -ip-addresses /ip-allocated eip-allocations pip-name \
    dns-label load-balancer-name loadbalancer-name /name /hostname -id /id";

/// A Service in front of a controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ControllerService {
    name: String,
    kind: String,
    annotations: BTreeMap<String, String>,
    source_ranges: Vec<Value>,
    class: String,
    traffic_policy: String,
    has_fixed_address: bool,
}

impl ControllerService {
    /// `spec` is that of a Service, or the values for one in the chart, which have the same names.
    pub(super) fn new(name: String, kind: &str, mut annotations: BTreeMap<String, String>, spec: &Value) -> Self {
        annotations.retain(|name, _| !starts_with_any(name, BOOKKEEPING));
        Self {
            name,
            kind: kind.to_owned(),
            annotations,
            source_ranges: items_at(spec, "/loadBalancerSourceRanges").to_vec(),
            class: string_at(spec, "/loadBalancerClass").to_owned(),
            traffic_policy: string_at(spec, "/externalTrafficPolicy").to_owned(),
            has_fixed_address: !string_at(spec, "/loadBalancerIP").is_empty()
                || !items_at(spec, "/externalIPs").is_empty(),
        }
    }

    /// `None` unless the Service `object` takes the requests of clients.
    pub(super) fn from_object(object: &Value) -> Option<Self> {
        let is_for_clients = |port: &Value| {
            let is_named_so = ["http", "https"].contains(&string_at(port, "/name"));
            let has_number = matches!(port.get("port").and_then(Value::as_u64), Some(80 | 443));
            let is_webhook =
                string_at(port, "/targetPort") == "webhook" || string_at(port, "/name").contains("webhook");
            (is_named_so || has_number) && !is_webhook
        };
        if !items_at(object, "/spec/ports").iter().any(is_for_clients) {
            return None;
        }
        let kind = match string_at(object, "/spec/type") {
            "" => "ClusterIP",
            kind => kind,
        };
        let name = format!("Service {}", string_at(object, "/metadata/name"));
        let annotations = texts_by_name(object, "/metadata/annotations");
        Some(Self::new(name, kind, annotations, object.get("spec")?))
    }

    /// How much it may keep clients out. Anything but a plain load balancer may.
    fn privacy(&self) -> (bool, bool, usize) {
        let says_internal = self.name.contains("internal")
            || self
                .annotations
                .iter()
                .any(|(name, value)| name.contains("internal") || value.eq_ignore_ascii_case("internal"));
        (says_internal, !self.source_ranges.is_empty(), self.annotations.len())
    }

    fn is_load_balancer(&self) -> bool {
        self.kind == "LoadBalancer"
    }

    /// `envoyService` of an EnvoyProxy, without the annotations that claim an address.
    fn settings(&self) -> Value {
        let mut annotations = self.annotations.clone();
        annotations.retain(|name, _| !is_claim(name));
        let traffic_policy = match self.traffic_policy.as_str() {
            _ if self.kind == "ClusterIP" => None,
            "" => Some("Cluster"),
            policy => Some(policy),
        };
        without_empty(json!({
            "type": self.kind,
            "annotations": (!annotations.is_empty()).then_some(annotations),
            "externalTrafficPolicy": traffic_policy,
            "loadBalancerClass": (self.is_load_balancer() && !self.class.is_empty()).then_some(&self.class),
            "loadBalancerSourceRanges": self.is_load_balancer().then_some(&self.source_ranges),
        }))
    }

    fn note(&self, notes: &mut Notes) {
        let name = &self.name;
        let claims: Vec<&str> = self
            .annotations
            .keys()
            .map(String::as_str)
            .filter(|name| is_claim(name))
            .collect();
        if !claims.is_empty() {
            let why = format!(
                "{name}: {} isn't copied, because two load balancers can't share it; choose another value",
                claims.join(", ")
            );
            notes.not_converted(SUBJECT, &why);
        }
        if self.has_fixed_address {
            let why = format!("{name}: its fixed address isn't copied; choose another one in the same network");
            notes.not_converted(SUBJECT, &why);
        }

        if self.annotations.len() > claims.len() || !self.source_ranges.is_empty() || !self.class.is_empty() {
            let why = format!(
                "{name}: its type, annotations, class and loadBalancerSourceRanges are copied to the EnvoyProxy; check \
                 that the new load balancer is as internal as the old one, and has the same ports"
            );
            notes.not_converted(SUBJECT, &why);
        } else {
            let copied = format!("{name}: its type {} is copied to the EnvoyProxy", self.kind);
            notes.approximated(SUBJECT, &copied);
        }
    }
}

fn is_claim(annotation: &str) -> bool {
    let name = annotation.to_ascii_lowercase();
    // These choose a network, and not an address in it.
    contains_any(&name, CLAIMS) && !contains_any(&name, "subnet network vswitch internal acl-")
}

/// `envoyService` for a Gateway that is no easier to reach than the controller behind `services`; `None` if they are
/// unknown.
pub(super) fn envoy_service(
    services: &[ControllerService],
    listens_on_nodes: bool,
    notes: &mut Notes,
) -> Option<Value> {
    if listens_on_nodes {
        let why = "the controller listens on the addresses of its nodes, and Envoy doesn't; choose a Service type or host \
                   ports in the EnvoyProxy";
        notes.not_converted(SUBJECT, why);
    }
    let Some(chosen) = services
        .iter()
        .max_by_key(|service| (service.is_load_balancer(), service.privacy()))
    else {
        return listens_on_nodes.then(|| json!({"type": "ClusterIP"}));
    };

    chosen.note(notes);
    for other in services
        .iter()
        .filter(|other| *other != chosen && other.kind != "ClusterIP")
    {
        let why = format!(
            "{} isn't converted, because a Gateway has one Service; add one that selects its pods",
            other.name
        );
        notes.not_converted(SUBJECT, &why);
    }
    Some(chosen.settings())
}
