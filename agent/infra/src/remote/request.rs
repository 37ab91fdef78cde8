//! Converts the infrastructure IR of a fleet to the provider's request.

use bytes::Bytes;
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use gateway_ir::destination::{DestinationEndpoint, DestinationSetting};
use gateway_ir::infra::{InfraMetadata, ListenerPort, ProxyInfra, ProxyListener, ResolvedMetricSink};
use gateway_ir::metadata::{MapEntry, PolicyMetadata, ResourceMetadata};
use gateway_proto::remote_infra as wire;
use prost::Message as _;

/// The encoded request about `fleet`. The requests to update and to delete a fleet have the same fields.
pub(super) fn encode(fleet: &ProxyInfra) -> Bytes {
    let ProxyInfra {
        metadata,
        name,
        namespace,
        config,
        // The message has no field for it, and the provider writes the bootstrap.
        profile: _,
        listeners,
        addresses,
        resolved_metric_sinks,
    } = fleet;
    let config = match config {
        Some(_) => envoy_proxy_json(fleet),
        None => None,
    };
    let proxy = wire::ProxyInfra {
        metadata: metadata.as_ref().map(infra_metadata),
        name: name.clone(),
        namespace: namespace.clone(),
        config: config.unwrap_or_default().into(),
        listeners: listeners.iter().map(listener).collect(),
        addresses: addresses.clone(),
        resolved_metric_sinks: resolved_metric_sinks.iter().map(metric_sink).collect(),
    };
    wire::CreateOrUpdateProxyInfraRequest {
        infra: Some(wire::Infra { proxy: Some(proxy) }),
    }
    .encode_to_vec()
    .into()
}

/// The fleet's EnvoyProxy as JSON. It is taken from the IR's JSON form, because only that has `apiVersion` and `kind`.
fn envoy_proxy_json(fleet: &ProxyInfra) -> Option<String> {
    // The IR is plain data, so it always serializes.
    let fleet = serde_json::to_value(fleet).ok()?;
    Some(fleet.get("config")?.to_string())
}

fn infra_metadata(
    InfraMetadata {
        annotations,
        labels,
        owner_reference,
    }: &InfraMetadata,
) -> wire::InfraMetadata {
    wire::InfraMetadata {
        annotations: annotations.clone(),
        labels: labels.clone(),
        owner_reference: owner_reference.as_deref().cloned().map(owner),
    }
}

fn owner(owner: ResourceMetadata) -> wire::ResourceMetadata {
    let ResourceMetadata {
        kind,
        name,
        namespace,
        annotations,
        section_name,
        policies,
    } = owner;
    let annotation = |MapEntry { key, value }| wire::MapEntry { key, value };
    let policy = |PolicyMetadata { kind, name, namespace }| wire::PolicyMetadata { kind, name, namespace };
    wire::ResourceMetadata {
        kind,
        name,
        namespace,
        annotations: annotations.into_iter().map(annotation).collect(),
        section_name,
        policies: policies.into_iter().map(policy).collect(),
    }
}

fn listener(ProxyListener { name, ports, http3 }: &ProxyListener) -> wire::ProxyListener {
    wire::ProxyListener {
        name: name.clone(),
        ports: ports.iter().cloned().map(listener_port).collect(),
        http3: http3.as_ref().map(|_| wire::Http3Settings {}),
    }
}

fn listener_port(port: ListenerPort) -> wire::ListenerPort {
    let ListenerPort {
        name,
        protocol,
        service_port,
        container_port,
    } = port;
    wire::ListenerPort {
        name,
        protocol: protocol.as_str().to_owned(),
        service_port,
        container_port,
    }
}

fn metric_sink(sink: &ResolvedMetricSink) -> wire::ResolvedMetricSink {
    let ResolvedMetricSink {
        destination,
        authority,
        headers,
        resource_attributes,
        // The message has no field for it. The provider gets it with the EnvoyProxy.
        prefix: _,
        report_counters_as_deltas,
        report_histograms_as_deltas,
    } = sink;
    let header = |HttpHeader { name, value }| wire::HttpHeader { name, value };
    wire::ResolvedMetricSink {
        destination: Some(wire::RouteDestination {
            settings: destination.settings.iter().map(setting).collect(),
        }),
        authority: authority.clone(),
        headers: headers.iter().cloned().map(header).collect(),
        resource_attributes: resource_attributes.clone(),
        report_counters_as_deltas: *report_counters_as_deltas,
        report_histograms_as_deltas: *report_histograms_as_deltas,
    }
}

/// The API has only the endpoints of a destination, and how to verify its certificate. It never carries private keys.
fn setting(setting: &DestinationSetting) -> wire::DestinationSetting {
    let tls = setting.tls.as_deref().map(|upstream| wire::TlsUpstreamConfig {
        sni: upstream.sni.clone(),
        use_system_trust_store: upstream.use_system_trust_store,
        tls_config: upstream.tls.ca_certificate.as_ref().map(|ca| wire::TlsConfig {
            ca_certificate: Some(wire::TlscaCertificate {
                certificate: Bytes::copy_from_slice(ca.certificate.as_slice()),
            }),
        }),
    });
    wire::DestinationSetting {
        endpoints: setting.endpoints.iter().map(endpoint).collect(),
        tls,
    }
}

fn endpoint(endpoint: &DestinationEndpoint) -> wire::DestinationEndpoint {
    wire::DestinationEndpoint {
        host: endpoint.host.clone(),
        port: endpoint.port,
    }
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_request_has_the_envoy_proxy_as_json_and_the_metric_sinks() {
        let fleet = json!({
            "name": "infra/edge",
            "config": {"spec": {"concurrency": 3}},
            "resolvedMetricSinks": [{"authority": "otel", "destination": {"settings": [
                {"endpoints": [{"host": "collector.example", "port": 4317}]},
            ]}}],
        });
        let request = wire::DeleteProxyInfraRequest::decode(encode(&reading::read(&fleet).unwrap())).unwrap();
        let proxy = request.infra.unwrap().proxy.unwrap();
        let config: Value = serde_json::from_slice(&proxy.config).unwrap();
        assert_eq!(
            (&config["kind"], &config["spec"]["concurrency"]),
            (&json!("EnvoyProxy"), &json!(3))
        );
        let sink = &proxy.resolved_metric_sinks[0];
        let endpoint = &sink.destination.as_ref().unwrap().settings[0].endpoints[0];
        assert_eq!(
            (sink.authority.as_str(), endpoint.host.as_str(), endpoint.port),
            ("otel", "collector.example", 4317)
        );
    }
}
