//! How clients reach a controller: its Services, as the EnvoyProxy of the new Gateway.

mod annotations;
mod names;
pub(super) mod ports;

use std::collections::BTreeMap;

use gateway_documents::pointer::{items_at, string_at};
use serde_json::{Value, json};

use self::annotations::AnnotationMapper;
use self::names::{AnnotationRole, role_of};
use self::ports::ControllerPorts;
use crate::manifests::gateway::{GatewayService, HttpsTraffic};
use crate::manifests::objects::without_empty;
use crate::summary::Notes;
use crate::syntax::texts_by_name;

const SUBJECT: &str = "Service";

/// A Service in front of a controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ControllerService {
    name: String,
    kind: String,
    annotations: BTreeMap<String, String>,
    ports: ControllerPorts,
    source_ranges: Vec<Value>,
    class: String,
    traffic_policy: String,
    has_fixed_address: bool,
}

impl ControllerService {
    /// `spec` is that of a Service, or the values for one in the chart, which have the same names.
    pub(super) fn new(
        name: String,
        kind: &str,
        mut annotations: BTreeMap<String, String>,
        ports: ControllerPorts,
        spec: &Value,
    ) -> Self {
        annotations.retain(|name, _| role_of(name) != Some(AnnotationRole::Bookkeeping));
        Self {
            name,
            kind: kind.to_owned(),
            annotations,
            ports,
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
        Some(Self::new(
            name,
            kind,
            annotations,
            ControllerPorts::from_service(object),
            object.get("spec")?,
        ))
    }

    /// How much it may keep clients out. Anything but a plain load balancer may.
    fn privacy(&self) -> (bool, bool, usize) {
        let says_internal = self.name.contains("internal")
            || self.annotations.iter().any(|(name, value)| {
                (name.contains("internal") && value != "false") || value.eq_ignore_ascii_case("internal")
            });
        (says_internal, !self.source_ranges.is_empty(), self.annotations.len())
    }

    fn is_load_balancer(&self) -> bool {
        self.kind == "LoadBalancer"
    }

    fn https_traffic(&self) -> HttpsTraffic {
        let is_certificate = |name: &String| role_of(name) == Some(AnnotationRole::Certificate);
        if self.ports.sends_https_as_http() {
            HttpsTraffic::Decrypted
        } else if self.annotations.keys().any(is_certificate) {
            HttpsTraffic::Reencrypted
        } else {
            HttpsTraffic::Unchanged
        }
    }

    /// `envoyService` of an EnvoyProxy.
    fn settings(&self, annotations: &BTreeMap<String, String>) -> Value {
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

    fn convert(&self, notes: &mut Notes) -> GatewayService {
        let name = &self.name;
        let mapped = AnnotationMapper::map(&self.annotations, &self.ports);
        let https = self.https_traffic();

        let mut decisions = self.ports.differences();
        if self.has_fixed_address {
            decisions.push("its fixed address isn't copied; choose another one in the same network".to_owned());
        }
        for decision in decisions.iter().chain(&mapped.decisions) {
            notes.not_converted(SUBJECT, &format!("{name}: {decision}"));
        }

        let mut changes = vec![format!("its type {} is copied to the EnvoyProxy", self.kind)];
        if !mapped.annotations.is_empty() || !self.source_ranges.is_empty() || !self.class.is_empty() {
            changes
                .push("its annotations, class and loadBalancerSourceRanges are copied, but not its labels".to_owned());
        }
        if https == HttpsTraffic::Decrypted {
            changes.push("its load balancer terminates TLS, so the Gateway takes plain HTTP on port 443".to_owned());
        }
        for change in changes.iter().chain(&mapped.changes) {
            notes.approximated(SUBJECT, &format!("{name}: {change}"));
        }
        GatewayService {
            settings: self.settings(&mapped.annotations),
            https,
        }
    }
}

/// The Service for a Gateway that is no easier to reach than the controller behind `services`; `None` if they are
/// unknown.
pub(super) fn envoy_service(
    services: &[ControllerService],
    listens_on_nodes: bool,
    notes: &mut Notes,
) -> Option<GatewayService> {
    if listens_on_nodes {
        let why = "the controller listens on the addresses of its nodes, and Envoy doesn't; choose a Service type or host \
                   ports in the EnvoyProxy";
        notes.not_converted(SUBJECT, why);
    }
    let Some(chosen) = services
        .iter()
        .max_by_key(|service| (service.is_load_balancer(), service.privacy()))
    else {
        return listens_on_nodes.then(|| GatewayService {
            settings: json!({"type": "ClusterIP"}),
            https: HttpsTraffic::Unchanged,
        });
    };

    let converted = chosen.convert(notes);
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
    Some(converted)
}
