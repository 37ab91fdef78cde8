//! `Gateway.spec.tls` as a whole: client validation, the client certificate for backends, and the Gateway conditions
//! about their references.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::status;

use super::frontend_validation::{self, FrontendValidation};
use crate::engine::view::TrackedResources;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};

const INVALID_CLIENT_CERTIFICATE_REF: &str = "InvalidClientCertificateRef";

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
    let Some(tls) = &gateway.spec.tls else {
        return GatewayTls::default();
    };
    let generation = gateway.metadata.generation;
    let frontend = frontend_validation::read(view, gateway);
    let client = tls
        .backend
        .as_ref()
        .and_then(|backend| backend.client_certificate_ref.as_ref());
    let client = client.and_then(|reference| client_certificate_fault(view, gateway, reference));
    let mut conditions = Vec::new();
    if frontend.has_insecure_fallback() {
        let message = "clients without a valid certificate are allowed (mode AllowInsecureFallback)";
        let kind = "InsecureFrontendValidationMode";
        conditions.push(status::true_condition(
            kind,
            "ConfigurationChanged",
            message,
            generation,
        ));
    }
    let fault = match (&client, frontend.faults().last()) {
        (Some(fault), _) => Some((fault.reason, fault)),
        (None, Some(fault)) => Some(("InvalidParameters", fault)),
        (None, None) => None,
    };
    conditions.push(match fault {
        Some((reason, fault)) => status::false_condition("ResolvedRefs", reason, fault.to_string(), generation),
        None => status::true_condition(
            "ResolvedRefs",
            "ResolvedRefs",
            "all references in spec.tls are resolved",
            generation,
        ),
    });
    GatewayTls { frontend, conditions }
}

/// Why the client certificate for backends can't be used.
fn client_certificate_fault(
    view: &TrackedResources<'_>,
    gateway: &Gateway,
    reference: &SecretObjectReference,
) -> Option<Diagnostic> {
    let path = || {
        FieldPath::field("clientCertificateRef")
            .within("backend")
            .within("tls")
            .within("spec")
    };
    let SecretObjectReference {
        group,
        kind,
        name,
        namespace,
    } = reference;
    let group = group.as_deref().unwrap_or_default();
    let kind = kind.as_deref().unwrap_or("Secret");
    if kind != "Secret" || !group.is_empty() {
        let message =
            format!("{group}/{kind} is not supported as a certificate reference; refer to a Secret of the core group");
        return Some(Diagnostic::new(path(), INVALID_CLIENT_CERTIFICATE_REF, message));
    }
    let own = gateway.key().namespace;
    let namespace = namespace.as_deref().unwrap_or(&own);
    let from = ReferenceFrom {
        group: Gateway::GROUP,
        kind: Gateway::KIND,
        namespace: &own,
    };
    if !permitted(
        view,
        from,
        ReferenceTo {
            group,
            kind,
            namespace,
            name,
        },
    ) {
        let message = format!(
            "Secret {namespace}/{name} is in another namespace; a ReferenceGrant in {namespace} must allow Gateways \
             in {own} to refer to it"
        );
        return Some(Diagnostic::new(path(), "RefNotPermitted", message));
    }
    let key = ObjectKey::new(namespace, name);
    let message = match view.secret(&key) {
        None => format!("there is no Secret {key}; create it or correct the reference"),
        Some(secret) => {
            let missing = ["tls.crt", "tls.key"]
                .into_iter()
                .find(|name| secret.value(name).is_none())?;
            format!("Secret {key} has no {missing}")
        }
    };
    Some(Diagnostic::new(path(), INVALID_CLIENT_CERTIFICATE_REF, message))
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_resources::Resources;

    use super::*;
    use crate::engine::view::Attachments;

    fn resolved_refs(reference: &str) -> Option<String> {
        let gateway: Gateway = serde_json::from_str(&format!(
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
            Some(INVALID_CLIENT_CERTIFICATE_REF)
        );
        assert_eq!(
            resolved_refs(r#"{"name":"c","kind":"Service"}"#).as_deref(),
            Some(INVALID_CLIENT_CERTIFICATE_REF)
        );
        assert_eq!(
            resolved_refs(r#"{"name":"c","namespace":"other"}"#).as_deref(),
            Some("RefNotPermitted")
        );
    }
}
