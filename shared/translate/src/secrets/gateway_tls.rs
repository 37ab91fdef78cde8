//! `Gateway.spec.tls` as a whole: client validation, the client certificate for backends, and the Gateway conditions
//! about their references.

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::status;

use super::frontend_validation::{self, FrontendValidation};
use crate::backends::client_certificate::{self, UnusableCertificate};
use crate::engine::view::TrackedResources;

/// The translated `spec.tls` of a Gateway.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct GatewayTls {
    /// How its HTTPS listeners validate clients.
    pub(crate) frontend: FrontendValidation,
    /// The `ResolvedRefs` and `InsecureFrontendValidationMode` conditions, where they apply.
    pub(crate) conditions: Vec<Condition>,
}

/// Reads `spec.tls` of a Gateway.
pub(crate) fn read(view: &TrackedResources<'_>, gateway: &Gateway) -> GatewayTls {
    if gateway.spec.tls.is_none() {
        return GatewayTls::default();
    }
    let frontend = frontend_validation::read(view, gateway);
    let client_certificate = client_certificate::of_gateway(view, gateway);

    let generation = gateway.metadata.generation;
    let mut conditions = Vec::new();
    if frontend.has_insecure_fallback() {
        conditions.push(status::true_condition(
            "InsecureFrontendValidationMode",
            "ConfigurationChanged",
            "clients without a valid certificate are allowed (mode AllowInsecureFallback)",
            generation,
        ));
    }

    let resolved_refs = if let Some(Err(UnusableCertificate { secret: _, fault })) = client_certificate {
        status::false_condition("ResolvedRefs", fault.reason, fault.to_string(), generation)
    } else if let Some(fault) = frontend.faults().last() {
        status::false_condition("ResolvedRefs", "InvalidParameters", fault.to_string(), generation)
    } else {
        let message = "all references in spec.tls are resolved";
        status::true_condition("ResolvedRefs", "ResolvedRefs", message, generation)
    };
    conditions.push(resolved_refs);
    GatewayTls { frontend, conditions }
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_resources::Resources;

    use super::*;
    use crate::engine::view::Attachments;
    use crate::test_json::read_json;

    fn resolved_refs(reference: &str) -> Option<String> {
        let gateway: Gateway = read_json(&format!(
            r#"{{"metadata":{{"name":"edge","namespace":"infra"}},
                "spec":{{"gatewayClassName":"eg","tls":{{"backend":{{"clientCertificateRef":{reference}}}}}}}}}"#
        ))
        .unwrap();
        let resources = Resources::default();
        let attachments = Attachments::default();
        let config = Config::default();
        let tls = read(&TrackedResources::new(&resources, &attachments, &config), &gateway);
        tls.conditions.first().map(|condition| condition.reason.clone())
    }

    #[test]
    fn invalid_backend_client_certificate_ref_sets_resolved_refs_reason() {
        assert_eq!(
            resolved_refs(r#"{"name":"c"}"#).as_deref(),
            Some("InvalidClientCertificateRef")
        );
        assert_eq!(
            resolved_refs(r#"{"name":"c","kind":"Service"}"#).as_deref(),
            Some("InvalidClientCertificateRef")
        );
        assert_eq!(
            resolved_refs(r#"{"name":"c","namespace":"other"}"#).as_deref(),
            Some("RefNotPermitted")
        );
    }
}
