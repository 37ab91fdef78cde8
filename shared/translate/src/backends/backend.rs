//! Translates a Backend resource: IP, FQDN or Unix socket endpoints, or a dynamic resolver.

use std::sync::Arc;

use gateway_api::backend::{AppProtocolType, Backend, BackendEndpoint, BackendSpec, BackendType};
use gateway_api::diagnostic::FieldPath;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_ir::destination::{DestinationAddressType, DestinationEndpoint, DestinationSetting};

use crate::backends::{Referrer, app_protocol, endpoints};
use crate::decision::RouteFault;
use crate::metadata::resource_metadata;
use crate::routes::reason;

/// The destination setting of a valid Backend ([`super::validity`]) for `referrer`.
///
/// # Errors
/// FQDNs are mixed with IP addresses or sockets.
pub fn setting(referrer: &Referrer<'_>, backend: &Arc<Backend>) -> Result<DestinationSetting, RouteFault> {
    let app_protocols = backend.spec.app_protocols.iter().map(AppProtocolType::as_str);
    let (protocol, force_http1_upstream) = app_protocol::upstream_protocol(referrer.speaks, app_protocols);
    let without_endpoints = DestinationSetting {
        protocol: Some(protocol),
        force_http1_upstream,
        ..DestinationSetting::default()
    };
    if backend.spec.r#type == Some(BackendType::DynamicResolver) {
        return Ok(DestinationSetting {
            is_dynamic_resolver: true,
            ..without_endpoints
        });
    }

    let (address_types, endpoints): (Vec<_>, Vec<_>) = backend.spec.endpoints.iter().filter_map(endpoint).unzip();
    let is_fallback = backend.spec.fallback == Some(true);
    Ok(DestinationSetting {
        endpoints,
        address_type: common_address_type(backend, address_types)?,
        priority: is_fallback.then_some(1),
        metadata: Some(Arc::new(resource_metadata(&**backend, None))),
        ..without_endpoints
    })
}

/// The address type of a whole Backend. IP addresses and Unix sockets can be mixed; FQDNs can't be mixed with either.
fn common_address_type(
    backend: &Backend,
    address_types: Vec<DestinationAddressType>,
) -> Result<Option<DestinationAddressType>, RouteFault> {
    let type_if_mixed = if address_types.contains(&DestinationAddressType::Fqdn) {
        DestinationAddressType::Mixed
    } else {
        DestinationAddressType::Static
    };
    let address_type = endpoints::common_address_type(address_types, type_if_mixed);

    if address_type == Some(DestinationAddressType::Mixed) {
        let message =
            "the Backend mixes FQDN endpoints with IP or Unix socket endpoints: use one Backend for each type";
        let fault = RouteFault::reference(FieldPath::field("name"), reason::UNSUPPORTED_ADDRESS_TYPE, message);
        let path = FieldPath::field("endpoints").within("spec");
        return Err(fault.with_origin(Backend::KIND, &backend.key(), path));
    }
    Ok(address_type)
}

/// The path below `spec` of a field that is set but has no effect. A test checks that all other fields have an effect.
pub fn without_effect(spec: &BackendSpec) -> Option<&'static str> {
    // TLS fingerprints apply only to downstream clients.
    let fingerprints = spec.tls.as_ref().is_some_and(|tls| !tls.fingerprints.is_empty());
    fingerprints.then_some("tls.fingerprints")
}

/// One endpoint and the kind of its address.
fn endpoint(endpoint: &BackendEndpoint) -> Option<(DestinationAddressType, DestinationEndpoint)> {
    let BackendEndpoint {
        hostname,
        fqdn,
        ip,
        unix,
        zone,
    } = endpoint;
    let mut translated = DestinationEndpoint {
        hostname: hostname.clone(),
        host: String::new(),
        port: 0,
        path: None,
        draining: false,
        zone: zone.clone(),
    };

    let address_type = match (ip, fqdn, unix) {
        (Some(ip), _, _) => {
            translated.host.clone_from(&ip.address);
            translated.port = u32::try_from(ip.port).unwrap_or(0);
            DestinationAddressType::Ip
        }
        (None, Some(fqdn), _) => {
            translated.host.clone_from(&fqdn.hostname);
            translated.port = u32::try_from(fqdn.port).unwrap_or(0);
            DestinationAddressType::Fqdn
        }
        (None, None, Some(unix)) => {
            translated.path = Some(unix.path.clone());
            DestinationAddressType::Uds
        }
        (None, None, None) => return None,
    };
    Some((address_type, translated))
}

#[cfg(test)]
mod tests {
    use gateway_ir::destination::AppProtocol;

    use super::*;
    use crate::reference_grants::ReferenceFrom;
    use crate::test_json::read_json;

    const REFERRER: Referrer<'static> = Referrer {
        from: ReferenceFrom {
            group: "gateway.networking.k8s.io",
            kind: "HTTPRoute",
            namespace: "default",
        },
        name: "cart",
        speaks: AppProtocol::Http,
        gateway: None,
        envoy_proxy: None,
        routing_type: None,
    };

    fn setting_for_spec(spec: &str) -> Result<DestinationSetting, RouteFault> {
        setting(
            &REFERRER,
            &Arc::new(read_json(&format!(r#"{{"metadata":{{"name":"b"}},"spec":{spec}}}"#)).unwrap()),
        )
    }

    #[test]
    fn backend_mixing_fqdn_and_ip_endpoints_is_rejected() {
        let ip = r#"{"ip":{"address":"10.0.0.1","port":80}}"#;
        let name = r#"{"fqdn":{"hostname":"a.com","port":80},"zone":"z"}"#;
        let socket = r#"{"unix":{"path":"/run/s"}}"#;
        let kind = |endpoints: &str| {
            setting_for_spec(&format!(r#"{{"endpoints":[{endpoints}]}}"#)).map(|setting| setting.address_type)
        };
        assert_eq!(kind(ip), Ok(Some(DestinationAddressType::Ip)));
        assert_eq!(kind(name), Ok(Some(DestinationAddressType::Fqdn)));
        assert_eq!(
            kind(&format!("{ip},{socket}")),
            Ok(Some(DestinationAddressType::Static))
        );
        assert_eq!(
            kind(&format!("{ip},{name}")).unwrap_err().diagnostic.reason,
            "UnsupportedAddressType"
        );
    }

    #[test]
    fn fallback_backend_has_priority_1_and_dynamic_resolver_is_flagged() {
        assert_eq!(setting_for_spec(r#"{"fallback":true}"#).unwrap().priority, Some(1));
        assert_eq!(setting_for_spec(r#"{"fallback":false}"#).unwrap().priority, None);
        assert!(
            setting_for_spec(r#"{"type":"DynamicResolver"}"#)
                .unwrap()
                .is_dynamic_resolver
        );
    }
}
