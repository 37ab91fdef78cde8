//! The root of the intermediate representation: everything one proxy fleet serves.

use std::sync::Arc;

use gateway_api::envoy_proxy::filter_order::FilterPosition;

use crate::destination::{BackendCluster, DestinationEndpoint, RouteDestination};
use crate::listener::http::HttpListener;
use crate::listener::tcp::TcpListener;
use crate::listener::udp::UdpListener;
use crate::listener::{CoreListenerDetails, ReadyListener};
use crate::patch::EnvoyPatchPolicy;
use crate::protection::UnreadyListener;
use crate::route::extension_ref::UnstructuredRef;
use crate::telemetry::access_log::AccessLog;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::tracing::Tracing;
use crate::tls::TlsCertificate;
use crate::traffic::ClusterTrafficFeatures;
use crate::traffic::health_check::ProxyHealthCheckLog;

/// What one fleet of proxies serves; the xDS tables are made from this alone.
#[apply(ir_struct!)]
pub struct Xds {
    /// The listener that answers readiness probes.
    pub ready_listener: Option<ReadyListener>,
    /// Access logs of every listener.
    #[serde(alias = "accesslog")]
    pub access_log: Option<AccessLog>,
    /// Tracing of every HTTP listener.
    pub tracing: Option<Tracing>,
    /// Which statistics the proxies keep.
    pub metrics: Option<Metrics>,
    /// Where active health checks write their events, for the whole fleet.
    pub health_check_log: Option<ProxyHealthCheckLog>,
    /// HTTP and HTTPS listeners.
    pub http: Vec<HttpListener>,
    /// TCP and TLS listeners.
    pub tcp: Vec<TcpListener>,
    /// UDP listeners.
    pub udp: Vec<UdpListener>,
    /// JSON patches to apply to the finished xDS resources, in order.
    pub envoy_patch_policies: Vec<EnvoyPatchPolicy>,
    /// Changes to the order of HTTP filters, in order.
    pub filter_order: Vec<FilterPosition>,
    /// Resources that belong to no listener or route.
    pub global_resources: Option<GlobalResources>,
    /// Policies to hand to an extension server as they are.
    pub extension_server_policies: Vec<UnstructuredRef>,
    /// Clusters that several routes share; `backendClusterRefs` name them.
    pub backend_clusters: Vec<BackendCluster>,
    /// The listeners that aren't ready, and whose hostnames no other listener may serve if they are protected.
    #[serde(skip)]
    #[serde_with(skip_apply)]
    pub unready_listeners: Vec<UnreadyListener>,
}

/// Resources that belong to no listener or route.
#[apply(ir_struct!)]
pub struct GlobalResources {
    /// The client certificate that proxies present to the control plane.
    pub envoy_client_certificate: Option<TlsCertificate>,
    /// The cluster of the proxies themselves, for zone-aware routing.
    pub proxy_service_cluster: Option<Arc<RouteDestination>>,
    /// The pods of the rate limit service, once there are any.
    pub rate_limit_endpoints: Vec<DestinationEndpoint>,
    /// The settings of the rate limit service's cluster.
    pub rate_limit_traffic: Option<Arc<ClusterTrafficFeatures>>,
}

impl Xds {
    /// Name, address and port of every listener.
    pub fn listeners(&self) -> impl Iterator<Item = &CoreListenerDetails> {
        let http = self.http.iter().map(|listener| &listener.core);
        let tcp = self.tcp.iter().map(|listener| &listener.core);
        http.chain(tcp).chain(self.udp.iter().map(|listener| &listener.core))
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;

    use super::*;

    #[test]
    fn xds_ir_round_trips_through_json() {
        let text = r#"{"http":[{"name":"a","address":"::","port":80,"ipFamily":"DualStack","hostnames":["*"],"path":{"mergeSlashes":true,"escapedSlashesAction":"UnescapeAndRedirect"},"routes":[{"name":"r","hostname":"*","isHTTP2":false,"addRequestHeaders":[{"name":"x","value":["y"],"append":true,"addIfAbsent":false}],"timeout":"1m30s"}]}]}"#;
        let written: serde_json::Value = serde_json::from_str(text).unwrap();
        let xds: Xds = reading::read(&written).unwrap();
        assert_eq!(serde_json::to_value(&xds).unwrap(), written);
    }
}
