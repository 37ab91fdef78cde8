//! The infrastructure one fleet of proxies needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::envoy_proxy::profile::ProxyProfile;
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use serde::{Deserialize, Serialize};

use crate::destination::RouteDestination;
use crate::listener::client_settings::Http3Settings;
use crate::metadata::ResourceMetadata;
use crate::serialization::absence::is_default;
use crate::validation::{fault, within, within_item};

/// The infrastructure one fleet of proxies needs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Infra {
    /// The fleet.
    #[serde(default)]
    pub proxy: Option<ProxyInfra>,
}

/// One fleet of proxies.
#[apply(ir_struct!)]
pub struct ProxyInfra {
    /// Labels, annotations and owner of the generated objects.
    pub metadata: Option<InfraMetadata>,
    /// Its name: the IR key.
    pub name: String,
    /// The namespace it is deployed in.
    pub namespace: String,
    /// Its EnvoyProxy configuration.
    #[serde(with = "typed")]
    pub config: Option<Box<EnvoyProxy>>,
    /// Its profile: that of its EnvoyProxy, or else the installation's.
    #[serde(skip_serializing_if = "is_default")]
    pub profile: ProxyProfile,
    /// Ports it exposes.
    pub listeners: Vec<ProxyListener>,
    /// The addresses requested for it.
    pub addresses: Vec<String>,
    /// OpenTelemetry collectors that receive its metrics.
    pub resolved_metric_sinks: Vec<ResolvedMetricSink>,
}

/// An OpenTelemetry collector of statistics.
#[apply(ir_struct!)]
pub struct ResolvedMetricSink {
    /// The server.
    pub destination: RouteDestination,
    /// The authority header.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub authority: String,
    /// Headers sent to it.
    pub headers: Vec<HttpHeader>,
    /// OpenTelemetry resource attributes of the proxy.
    pub resource_attributes: BTreeMap<String, String>,
    /// The prefix of the metric names.
    pub prefix: Option<String>,
    /// Whether counters are reported as deltas.
    #[serde(skip_serializing_if = "is_default")]
    pub report_counters_as_deltas: bool,
    /// Whether histograms are reported as deltas.
    #[serde(skip_serializing_if = "is_default")]
    pub report_histograms_as_deltas: bool,
}

/// Labels, annotations and owner of the generated objects.
#[apply(ir_struct!)]
pub struct InfraMetadata {
    /// Annotations.
    pub annotations: BTreeMap<String, String>,
    /// Labels.
    pub labels: BTreeMap<String, String>,
    /// The owner.
    pub owner_reference: Option<Arc<ResourceMetadata>>,
}

/// A listener's ports.
#[apply(ir_struct!)]
pub struct ProxyListener {
    /// Its name.
    pub name: String,
    /// Its ports.
    pub ports: Vec<ListenerPort>,
    /// UDP is exposed too when set.
    pub http3: Option<Http3Settings>,
}

/// The TCP ports reserved by a proxy's own containers: admin interface, statistics, shutdown manager, readiness.
pub const PORTS_OF_THE_PROXY: [i32; 4] = [19_000, 19_001, 19_002, 19_003];

/// One port.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ListenerPort {
    /// Its name.
    #[serde(default)]
    pub name: String,
    /// Its protocol.
    pub protocol: ProtocolType,
    /// The port clients use.
    #[serde(default)]
    pub service_port: i32,
    /// The port of the container.
    #[serde(default)]
    pub container_port: i32,
}

/// Serde for the fleet's EnvoyProxy, which is serialized in the IR as a whole object, with `apiVersion` and `kind`.
mod typed {
    use gateway_api::envoy_proxy::EnvoyProxy;
    use gateway_api::kubernetes::metadata::Object;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    /// The serialized form of the object.
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct EnvoyProxyManifest<'a> {
        api_version: String,
        kind: &'static str,
        #[serde(flatten)]
        object: &'a EnvoyProxy,
    }

    pub(super) fn serialize<S: Serializer>(object: &Option<Box<EnvoyProxy>>, serializer: S) -> Result<S::Ok, S::Error> {
        let written = object.as_deref().map(|object| EnvoyProxyManifest {
            api_version: format!("{}/{}", EnvoyProxy::GROUP, EnvoyProxy::VERSION),
            kind: EnvoyProxy::KIND,
            object,
        });
        written.serialize(serializer)
    }

    /// Deserializes the object, ignoring its `kind`.
    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<EnvoyProxy>>, D::Error> {
        Option::deserialize(deserializer)
    }
}

/// The protocol of a port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum ProtocolType {
    /// HTTP without TLS.
    Http,
    /// HTTP with TLS.
    Https,
    /// TLS over TCP.
    Tls,
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

impl ProtocolType {
    /// Its serialized name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Http => "HTTP",
            Self::Https => "HTTPS",
            Self::Tls => "TLS",
            Self::Tcp => "TCP",
            Self::Udp => "UDP",
        }
    }
}

impl Infra {
    /// Faults that keep this from being rendered.
    pub fn validate(&self) -> Vec<Diagnostic> {
        let Self { proxy } = self;
        match proxy {
            Some(proxy) => within("proxy", proxy.validate()).collect(),
            None => Vec::new(),
        }
    }
}

impl ProxyInfra {
    /// Faults that keep this from being rendered.
    pub fn validate(&self) -> Vec<Diagnostic> {
        let mut faults = Vec::new();
        if self.name.is_empty() {
            faults.push(fault("name", "the proxy fleet has no name; set it to the IR key"));
        }
        for (index, listener) in self.listeners.iter().enumerate() {
            faults.extend(within_item("listeners", index, listener.validate()));
        }
        faults
    }
}

impl ProxyListener {
    /// Faults of the listener's ports.
    pub fn validate(&self) -> Vec<Diagnostic> {
        if self.ports.is_empty() {
            return vec![fault("ports", "the listener exposes no port; add at least one")];
        }
        let mut faults = Vec::new();
        for (index, port) in self.ports.iter().enumerate() {
            faults.extend(within_item("ports", index, port.validate()));
        }
        faults
    }
}

impl ListenerPort {
    /// Faults of the port.
    pub fn validate(&self) -> Vec<Diagnostic> {
        let mut faults = Vec::new();
        if self.name.is_empty() {
            faults.push(fault("name", "the port has no name"));
        }
        for (field, port) in [
            ("servicePort", self.service_port),
            ("containerPort", self.container_port),
        ] {
            if !(1..=65535).contains(&port) {
                faults.push(fault(field, format!("{port} is not a port; use 1 to 65535")));
            }
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn out_of_range_port_is_reported_with_its_field_path() {
        let port = |service_port| ListenerPort {
            name: "http-80".into(),
            protocol: ProtocolType::Http,
            service_port,
            container_port: 10080,
        };
        let listener = ProxyListener {
            name: "l".into(),
            ports: vec![port(80), port(0)],
            http3: None,
        };
        let proxy = ProxyInfra {
            name: "ns/gw".into(),
            listeners: vec![listener],
            ..ProxyInfra::default()
        };
        let faults = Infra { proxy: Some(proxy) }.validate();
        let paths: Vec<String> = faults.iter().map(|fault| fault.path.to_string()).collect();
        assert_eq!(paths, ["proxy.listeners[0].ports[1].servicePort"]);
    }
}
