//! The backends of an external service that proxies call while handling a request: ext_authz, ext_proc, JWKS, OIDC.

use std::sync::Arc;

use gateway_api::backend::cluster_settings::EnvoyBackendRef;
use gateway_api::diagnostic::FieldPath;
use gateway_ir::destination::{DestinationSetting, RouteDestination};
use gateway_ir::metadata::ResourceMetadata;

use crate::backends::{BackendTarget, Referrer, resolve};
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;
use crate::routes::reason;

/// Resolves a policy's `backendRefs` to the destination `name`; `owner` is the policy.
///
/// # Errors
/// There are no references, or one can't be used (the first is reported): a partial service would give wrong answers.
/// The path is relative to the parent of `backendRefs`.
pub fn destination(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    owner: ResourceMetadata,
    name: &str,
    references: &[EnvoyBackendRef],
) -> Result<RouteDestination, RouteFault> {
    if references.is_empty() {
        return Err(list_fault(
            reason::INVALID_BACKEND_REF,
            "at least one backend is required",
        ));
    }

    let mut settings = Vec::with_capacity(references.len());
    for (index, reference) in references.iter().enumerate() {
        let resolved = resolve(view, referrer, &BackendTarget::from(reference))
            .map_err(|fault| fault.within_item("backendRefs", index))?;
        // A reference with weight 0 has no setting.
        let Some(mut setting) = resolved else {
            continue;
        };
        setting.name = format!("{name}/backend/{index}").into();
        setting.weight = Some(reference.weight.unwrap_or(1));
        if reference.fallback == Some(true) {
            setting.priority = Some(1);
        }
        settings.push(setting);
    }

    let destination = RouteDestination {
        name: name.into(),
        settings,
        metadata: Some(Arc::new(owner)),
        ..RouteDestination::default()
    };
    check_single_cluster(&destination)?;
    Ok(destination)
}

/// Checks that the backends of a destination can share one cluster.
fn check_single_cluster(destination: &RouteDestination) -> Result<(), RouteFault> {
    if destination.has_mixed_endpoints() {
        let message = "the backends mix FQDNs and IP addresses: all must have the same address type";
        return Err(list_fault(reason::UNSUPPORTED_ADDRESS_TYPE, message));
    }
    if destination.has_mixed_request_sni() && destination.settings.iter().any(is_verified_by_request_host) {
        let message = "a backend has TLS without a server name, and shares a cluster with backends that differ, so Envoy \
                       can't check the name in its certificate: set tls.sni in that Backend";
        return Err(list_fault(reason::INVALID_BACKEND_TLS, message));
    }
    Ok(())
}

/// A fault of `backendRefs` as a whole.
fn list_fault(reason: &'static str, message: &'static str) -> RouteFault {
    RouteFault::reference(FieldPath::field("backendRefs"), reason, message)
}

/// Whether the backend's certificate must match the host of the request.
fn is_verified_by_request_host(setting: &DestinationSetting) -> bool {
    setting.takes_sni_from_request() && setting.tls.as_ref().is_some_and(|tls| !tls.insecure_skip_verify)
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::backend::Backend;
    use gateway_api::config::Config;
    use gateway_api::kubernetes::metadata::Object as _;
    use gateway_ir::destination::AppProtocol;
    use gateway_resources::Resources;

    use super::*;
    use crate::engine::view::Attachments;
    use crate::reference_grants::ReferenceFrom;
    use crate::test_json::read_json;

    fn destination_for_refs(references: &str) -> Result<RouteDestination, RouteFault> {
        let backend = |name: &str, namespace: &str, spec: &str| -> AnyObject {
            let json = format!(r#"{{"metadata":{{"name":"{name}","namespace":"{namespace}"}},"spec":{spec}}}"#);
            read_json::<Backend>(&json).unwrap().into()
        };
        let address =
            r#"{"endpoints":[{"ip":{"address":"10.0.0.1","port":80}}],"appProtocols":["gateway.envoyproxy.io/ws"]}"#;
        let resources: Resources = [
            backend("address", "shop", address),
            backend("socket", "shop", r#"{"endpoints":[{"unix":{"path":"/run/s"}}]}"#),
            backend(
                "name",
                "shop",
                r#"{"endpoints":[{"fqdn":{"hostname":"auth.example.com","port":80}}]}"#,
            ),
            backend("any", "shop", r#"{"type":"DynamicResolver"}"#),
            backend("far", "other", address),
        ]
        .into_iter()
        .collect();
        let attachments = Attachments::default();
        let config = Config {
            backend_enabled: true,
            ..Config::default()
        };
        let referrer = Referrer {
            from: ReferenceFrom {
                group: Backend::GROUP,
                kind: "SecurityPolicy",
                namespace: "shop",
            },
            name: "auth",
            speaks: AppProtocol::Grpc,
            gateway: None,
            envoy_proxy: None,
            routing_type: None,
        };
        let references = references.replace('}', r#","kind":"Backend","group":"gateway.envoyproxy.io"}"#);
        let references: Vec<EnvoyBackendRef> = read_json(&references).unwrap();
        let view = TrackedResources::new(&resources, &attachments, &config);
        destination(&view, &referrer, ResourceMetadata::default(), "policy/0", &references)
    }

    #[test]
    fn external_service_keeps_weights_and_fallback_and_drops_weight_0() {
        let translated = destination_for_refs(
            r#"[{"name":"address"},{"name":"name","weight":0},{"name":"socket","weight":3,"fallback":true}]"#,
        );
        let settings = translated.unwrap().settings;
        let shown: Vec<_> = settings
            .iter()
            .map(|setting| (&*setting.name, setting.weight, setting.priority, setting.protocol))
            .collect();
        let grpc = Some(AppProtocol::Grpc);
        assert_eq!(
            shown,
            [
                ("policy/0/backend/0", Some(1), None, grpc),
                ("policy/0/backend/2", Some(3), Some(1), grpc)
            ]
        );
    }

    #[test]
    fn one_invalid_backend_ref_rejects_the_external_service() {
        for (references, reason, path) in [
            ("[]", "InvalidBackendRef", "backendRefs"),
            (
                r#"[{"name":"address"},{"name":"gone"}]"#,
                "BackendNotFound",
                "backendRefs[1].name",
            ),
            (r#"[{"name":"any"}]"#, "UnsupportedValue", "backendRefs[0].name"),
            (
                r#"[{"name":"far","namespace":"other"}]"#,
                "RefNotPermitted",
                "backendRefs[0].namespace",
            ),
            (
                r#"[{"name":"address"},{"name":"name"}]"#,
                "UnsupportedAddressType",
                "backendRefs",
            ),
        ] {
            let fault = destination_for_refs(references).unwrap_err().diagnostic;
            assert_eq!(
                (fault.reason, fault.path.to_string().as_str()),
                (reason, path),
                "{references}"
            );
        }
    }
}
