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
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_api::security_policy::SecurityPolicySpec;
use gateway_ir::destination::{AppProtocol, RouteDestination};
use gateway_ir::security::SecurityFeatures;
use http::HeaderName;

use crate::backends::external_service::destination;
use crate::engine::view::TrackedResources;
use crate::policies::attachment::source::{PolicyInput, PolicySource, destination_metadata, reference_from};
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
    let ParsedSpec {
        value: spec,
        mut faults,
    } = source.read::<SecurityPolicySpec>();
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
    } = &spec;
    let input = PolicyInput { view, source };
    if source.context.is_layer4 {
        let are_set = [
            api_key_auth.is_some(),
            basic_auth.is_some(),
            cors.is_some(),
            csrf.is_some(),
            ext_auth.is_some(),
            jwt.is_some(),
            oidc.is_some(),
        ];
        faults.extend(
            HTTP_ONLY_FIELDS
                .iter()
                .zip(are_set)
                .filter(|(_, is_set)| *is_set)
                .map(|(field, _)| {
                    invalid("applies only to HTTP requests, but the route forwards connections".to_owned())
                        .within(*field)
                        .within("spec")
                }),
        );
        let authorization = translate_section(
            "authorization",
            authorization.as_ref(),
            |spec| authorization::layer4_authorization(&input, spec),
            &mut faults,
        );
        let features = SecurityFeatures {
            authorization,
            ..SecurityFeatures::default()
        };
        // Leaving out CORS grants no extra access.
        let closes = faults.iter().any(|fault| fault.path.to_string() != "spec.cors");
        return SecurityEffect {
            features,
            faults,
            closes,
            concerns_connections: true,
        };
    }
    faults.extend(oidc::check_pass_through(&spec).err().map(|fault| fault.within("spec")));
    let mut features = SecurityFeatures {
        cors: translate_section("cors", cors.as_ref(), cors::cors, &mut faults),
        csrf: csrf.as_ref().map(|spec| Box::new(csrf::csrf(spec))),
        jwt: translate_section("jwt", jwt.as_ref(), |spec| jwt::jwt(&input, spec), &mut faults),
        oidc: translate_section("oidc", oidc.as_ref(), |spec| oidc::oidc(&input, spec), &mut faults),
        api_key_auth: translate_section(
            "apiKeyAuth",
            api_key_auth.as_ref(),
            |spec| api_key_auth::api_key_auth(&input, spec),
            &mut faults,
        ),
        basic_auth: translate_section(
            "basicAuth",
            basic_auth.as_ref(),
            |spec| basic_auth::basic_auth(&input, spec),
            &mut faults,
        ),
        ext_auth: None,
        authorization: translate_section(
            "authorization",
            authorization.as_ref(),
            |spec| {
                authorization::check_providers(&input, spec, jwt.as_ref())?;
                authorization::authorization(&input, spec)
            },
            &mut faults,
        ),
    };
    // Without the JWT filter no claim matches, and clients would get 403 instead of the closed route's 500.
    if jwt.is_some() && features.jwt.is_none() {
        features
            .authorization
            .take_if(|it| it.rules.iter().any(|rule| rule.principal.jwt.is_some()));
    }
    // `failOpen` also lets requests pass when `extAuth` itself can't be translated, but doesn't excuse other faults.
    let mut closes = !faults.is_empty();
    let known = faults.len();
    features.ext_auth = translate_section(
        "extAuth",
        ext_auth.as_ref(),
        |spec| ext_auth::ext_auth(&input, spec),
        &mut faults,
    );
    let fails_open = ext_auth.as_ref().is_some_and(|spec| spec.fail_open == Some(true));
    closes |= faults.len() > known && !fails_open;
    let lacks_rules = authorization.is_some() && features.authorization.is_none();
    let concerns_connections = lacks_rules || !faults.iter().all(is_http_only_fault);
    SecurityEffect {
        features,
        faults,
        closes,
        concerns_connections,
    }
}

/// Whether `policy` is a SecurityPolicy that restricts clients in a way that needs HTTP requests.
pub(super) fn protects_requests(policy: &RawObject) -> bool {
    let is_set = |field: &&str| *field != "cors" && policy.spec.get(field).is_some_and(|value| !value.is_null());
    policy.id.kind == RawKind::SecurityPolicy && HTTP_ONLY_FIELDS.iter().any(is_set)
}

/// Whether a fault is about a field that applies only to HTTP routes.
fn is_http_only_fault(fault: &Diagnostic) -> bool {
    let path = fault.path.to_string();
    let part = path
        .strip_prefix("spec.")
        .and_then(|rest| rest.split(['.', '[']).next());
    part.is_some_and(|part| HTTP_ONLY_FIELDS.contains(&part))
}

/// Translates one part of a policy; a fault in it doesn't affect the other parts.
fn translate_section<S, T>(
    field: &str,
    spec: Option<&S>,
    translate_spec: impl FnOnce(&S) -> Result<T, Diagnostic>,
    faults: &mut Vec<Diagnostic>,
) -> Option<Box<T>> {
    match translate_spec(spec?) {
        Ok(translate_spec) => Some(Box::new(translate_spec)),
        Err(fault) => {
            faults.push(fault.within(field).within("spec"));
            None
        }
    }
}

fn invalid(message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::root(), INVALID, message)
}

/// Validates a header name: an invalid one makes Envoy reject the whole shared listener.
fn check_header(name: &str) -> Result<(), Diagnostic> {
    let checked = HeaderName::from_bytes(name.as_bytes());
    checked
        .map(drop)
        .map_err(|_| invalid(format!("{name:?} is not a valid header name")))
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
        let value = self
            .view
            .secret(&object)
            .and_then(|secret| secret.value(key).map(<[u8]>::to_vec));
        value.filter(|value| !value.is_empty()).ok_or_else(|| {
            invalid(format!("Secret {object} has no {key}, which signs cookies; run `gateway-agent certgen` in a cluster, or add the Secret to the files"))
        })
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
        destination(
            self.view,
            &referrer,
            destination_metadata(owner),
            &format!("{}/{suffix}", name(owner)),
            references,
        )
        .map(Some)
        .map_err(|fault| Diagnostic {
            reason: INVALID,
            ..fault.diagnostic
        })
    }
}
