//! Translates a ServiceImport backend: to its endpoints, or to its IPs with `routingType: Service`.

use std::net::IpAddr;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::Object;
use gateway_api::kubernetes::service_import::{ServiceImport, ServiceImportPort};
use gateway_ir::destination::DestinationSetting;
use gateway_ir::values::local_address;
use gateway_resources::ServiceOwner;

use crate::backends::endpoints::PortName;
use crate::backends::service::cluster_ip_endpoint;
use crate::backends::{Referrer, app_protocol, endpoints};
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;
use crate::metadata::resource_metadata;

/// The destination setting for one port of a ServiceImport. One without IPs always uses its endpoints.
///
/// # Errors
/// There are no endpoints, or they can't be used together.
pub fn setting(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    import: &Arc<ServiceImport>,
    port: &ServiceImportPort,
) -> Result<DestinationSetting, RouteFault> {
    let (protocol, force_http1_upstream) =
        app_protocol::upstream_protocol(referrer.speaks, port.app_protocol.as_deref());
    // The CRD doesn't validate these. In a pod, Envoy's admin interface is on loopback.
    let is_usable = |address: IpAddr| !view.config().protects_loopback || !local_address::is_loopback(address);
    let mut addresses = import
        .spec
        .ips
        .iter()
        .filter(|text| text.parse().is_ok_and(is_usable))
        .peekable();
    let (endpoints, address_type) = if referrer.routes_to_services() && addresses.peek().is_some() {
        (
            addresses
                .map(|address| cluster_ip_endpoint(address, port.port))
                .collect(),
            None,
        )
    } else {
        let name = port.name.as_deref().unwrap_or_default();
        let port = PortName {
            name,
            transport: referrer.speaks.transport(),
        };
        endpoints::endpoints(
            view,
            ServiceOwner::ServiceImport,
            ServiceImport::KIND,
            &import.key(),
            port,
        )?
    };
    Ok(DestinationSetting {
        protocol: Some(protocol),
        force_http1_upstream,
        endpoints,
        address_type,
        metadata: Some(Arc::new(resource_metadata(&**import, Some(port.port.to_string())))),
        ..DestinationSetting::default()
    })
}
