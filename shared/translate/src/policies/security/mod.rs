//! SecurityPolicy: authentication and authorization. A setting that can't be enforced closes the policy's rules.

mod api_key_auth;
mod authorization;
mod basic_auth;
mod cors;
mod csrf;
mod ext_auth;
pub(super) mod external_service;
pub mod geo_ip;
mod jwt;
mod oidc;

use std::collections::BTreeMap;

use gateway_api::backend::cluster_settings::EnvoyBackendRef;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::gateway_api::control_headers;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawObject;
use gateway_api::security_policy::SecurityPolicySpec;
use gateway_ir::destination::{AppProtocol, RouteDestination};
use gateway_ir::security::SecurityFeatures;
use http::HeaderName;

use crate::backends::external_service::destination;
use crate::engine::view::TrackedResources;
use crate::policies::attachment::source::{
    PolicyInput, PolicySource, backend_fault, destination_metadata, reference_from,
};
use crate::policies::attachment::spec::{INVALID, ParsedSpec};
use crate::secrets::policy_refs;

/// The fields that apply only to HTTP routes.
const HTTP_ONLY_FIELDS: [&str; 7] = ["apiKeyAuth", "basicAuth", "cors", "csrf", "extAuth", "jwt", "oidc"];

/// A translated policy.
#[derive(Debug)]
pub(super) struct SecurityEffect {
    /// The features that could be translated.
    pub(super) features: SecurityFeatures,
    /// Its faults.
    pub(super) faults: Vec<Diagnostic>,
    /// Whether the faults close the policy's targets.
    pub(super) closes: bool,
    /// Whether the faults also concern the TCP, TLS and UDP routes that inherit the policy.
    pub(super) concerns_connections: bool,
}

/// Translates a policy.
pub(super) fn translate(view: &TrackedResources<'_>, source: &PolicySource<'_>) -> SecurityEffect {
    let ParsedSpec { value: spec, faults } = source.read::<SecurityPolicySpec>();
    let input = PolicyInput { view, source };
    if source.context.is_layer4 {
        translate_for_connections(&input, &spec, faults)
    } else {
        translate_for_requests(&input, &spec, faults)
    }
}

/// Translates a policy for a TLS, TCP or UDP route, where only `authorization` applies. `faults` are those of parsing.
fn translate_for_connections(
    input: &PolicyInput<'_, '_, '_>,
    spec: &SecurityPolicySpec,
    mut faults: Vec<Diagnostic>,
) -> SecurityEffect {
    let SecurityPolicySpec {
        target_ref: _,
        target_refs: _,
        target_selectors: _,
        merge_type: _,
        api_key_auth,
        cors,
        csrf,
        basic_auth,
        jwt,
        oidc,
        ext_auth,
        authorization,
    } = spec;

    // In the order of `HTTP_ONLY_FIELDS`.
    let are_set = [
        api_key_auth.is_some(),
        basic_auth.is_some(),
        cors.is_some(),
        csrf.is_some(),
        ext_auth.is_some(),
        jwt.is_some(),
        oidc.is_some(),
    ];
    for (field, is_set) in HTTP_ONLY_FIELDS.into_iter().zip(are_set) {
        if is_set {
            let fault = invalid("applies only to HTTP requests, but the route forwards connections");
            faults.push(fault.within(field).within("spec"));
        }
    }

    let mut features = SecurityFeatures::default();
    if let Some(spec) = authorization {
        let rules = authorization::layer4_authorization(input, spec);
        features.authorization = keep_valid("authorization", rules, &mut faults);
    }

    // Leaving out CORS grants no extra access.
    let closes = faults.iter().any(|fault| fault.path.to_string() != "spec.cors");
    SecurityEffect {
        features,
        faults,
        closes,
        concerns_connections: true,
    }
}

/// Translates a policy for HTTP routes. `faults` are those of parsing; the others follow in the order of the steps.
fn translate_for_requests(
    input: &PolicyInput<'_, '_, '_>,
    spec: &SecurityPolicySpec,
    mut faults: Vec<Diagnostic>,
) -> SecurityEffect {
    let SecurityPolicySpec {
        target_ref: _,
        target_refs: _,
        target_selectors: _,
        merge_type: _,
        api_key_auth,
        cors,
        csrf,
        basic_auth,
        jwt,
        oidc,
        ext_auth,
        authorization,
    } = spec;
    if let Err(fault) = oidc::check_pass_through(spec) {
        faults.push(fault.within("spec"));
    }

    let mut features = SecurityFeatures::default();
    if let Some(spec) = cors {
        features.cors = keep_valid("cors", cors::cors(spec), &mut faults);
    }
    if let Some(spec) = csrf {
        features.csrf = Some(Box::new(csrf::csrf(spec)));
    }
    if let Some(spec) = jwt {
        features.jwt = keep_valid("jwt", jwt::jwt(input, spec), &mut faults);
    }
    if let Some(spec) = oidc {
        features.oidc = keep_valid("oidc", oidc::oidc(input, spec), &mut faults);
    }
    if let Some(spec) = api_key_auth {
        features.api_key_auth = keep_valid("apiKeyAuth", api_key_auth::api_key_auth(input, spec), &mut faults);
    }
    if let Some(spec) = basic_auth {
        features.basic_auth = keep_valid("basicAuth", basic_auth::basic_auth(input, spec), &mut faults);
    }
    if let Some(spec) = authorization {
        let rules = authorization::http_authorization(input, spec, jwt.as_ref());
        features.authorization = keep_valid("authorization", rules, &mut faults);
    }

    // Without the JWT filter no claim matches, and clients would get 403 instead of the closed route's 500.
    let is_jwt_invalid = jwt.is_some() && features.jwt.is_none();
    if is_jwt_invalid && features.authorization.as_deref().is_some_and(authorization::uses_jwt) {
        features.authorization = None;
    }

    // `failOpen` also lets requests pass when `extAuth` itself can't be translated, but doesn't excuse other faults.
    let mut closes = !faults.is_empty();
    if let Some(spec) = ext_auth {
        features.ext_auth = keep_valid("extAuth", ext_auth::ext_auth(input, spec), &mut faults);
        if features.ext_auth.is_none() && spec.fail_open != Some(true) {
            closes = true;
        }
    }

    let lacks_rules = authorization.is_some() && features.authorization.is_none();
    let concerns_connections = lacks_rules || !faults.iter().all(is_http_only_fault);
    SecurityEffect {
        features,
        faults,
        closes,
        concerns_connections,
    }
}

/// Whether a fault is about a field that applies only to HTTP routes.
fn is_http_only_fault(fault: &Diagnostic) -> bool {
    let path = fault.path.to_string();
    let part = path
        .strip_prefix("spec.")
        .and_then(|rest| rest.split(['.', '[']).next());
    part.is_some_and(|part| HTTP_ONLY_FIELDS.contains(&part))
}

/// The translation of the part `field` of a policy, if it is valid. Otherwise its fault is added to `faults`, and
/// doesn't affect the other parts.
fn keep_valid<T>(field: &str, translated: Result<T, Diagnostic>, faults: &mut Vec<Diagnostic>) -> Option<Box<T>> {
    match translated {
        Ok(feature) => Some(Box::new(feature)),
        Err(fault) => {
            faults.push(fault.within(field).within("spec"));
            None
        }
    }
}

fn invalid(message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(FieldPath::root(), INVALID, message)
}

/// Validates a header name: an invalid one makes Envoy reject the whole shared listener.
fn check_header(name: &str) -> Result<(), Diagnostic> {
    match HeaderName::from_bytes(name.as_bytes()) {
        Ok(_) => Ok(()),
        Err(_) => Err(invalid(format!("{name:?} is not a valid header name"))),
    }
}

/// Validates the name of a header that the policy writes into requests.
fn check_written_header(name: &str) -> Result<(), Diagnostic> {
    match control_headers::write_fault(name) {
        Some(message) => Err(invalid(message)),
        None => check_header(name),
    }
}

/// A policy's IR name.
fn name(policy: &RawObject) -> String {
    format!("securitypolicy/{}", policy.id.key)
}

impl PolicyInput<'_, '_, '_> {
    /// The conventions of the Gateway's fleet.
    fn conventions(&self) -> Conventions {
        self.view
            .conventions(self.source.context.gateway, self.source.context.envoy_proxy)
    }

    /// The value under `key` of the object that `owner` refers to.
    fn secret(&self, owner: &RawObject, reference: &SecretObjectReference, key: &str) -> Result<Vec<u8>, Diagnostic> {
        policy_refs::entry(self.view, reference_from(owner), reference, key)
    }

    /// Like `secret`, falling back to the object's only value.
    fn secret_or_only(
        &self,
        owner: &RawObject,
        reference: &SecretObjectReference,
        key: &str,
    ) -> Result<Vec<u8>, Diagnostic> {
        policy_refs::value(self.view, reference_from(owner), reference, key)
    }

    /// All values of the object that `owner` refers to.
    fn entries(
        &self,
        owner: &RawObject,
        reference: &SecretObjectReference,
    ) -> Result<BTreeMap<String, Vec<u8>>, Diagnostic> {
        policy_refs::entries(self.view, reference_from(owner), reference)
    }

    /// The value under `key` of the Secret `name` in the controller namespace.
    fn control_plane_secret(&self, name: &str, key: &str) -> Result<Vec<u8>, Diagnostic> {
        let object = ObjectKey::new(&self.view.config().controller_namespace, name);
        match self.view.secret(&object).and_then(|secret| secret.value(key)) {
            Some(value) if !value.is_empty() => Ok(value.to_vec()),
            _ => Err(invalid(format!(
                "Secret {object} has no {key}, which signs cookies; run `gateway-agent certgen` in a cluster, or add \
                 the Secret to the files"
            ))),
        }
    }

    /// The endpoints behind the `backendRefs` of `owner`; none where there are no references.
    fn service(
        &self,
        owner: &RawObject,
        app_protocol: AppProtocol,
        references: &[EnvoyBackendRef],
        suffix: &str,
    ) -> Result<Option<RouteDestination>, Diagnostic> {
        if references.is_empty() {
            return Ok(None);
        }
        let referrer = self.source.context.referrer(owner, app_protocol);
        let name = format!("{}/{suffix}", name(owner));
        let destination =
            destination(self.view, &referrer, destination_metadata(owner), &name, references).map_err(backend_fault)?;
        Ok(Some(destination))
    }
}
