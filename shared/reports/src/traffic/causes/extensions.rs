//! The problem for requests that a Lua script, a Wasm module or an external processor refuses.

use gateway_api::raw_object::RawKind::{EnvoyExtensionPolicy, SecurityPolicy};
use gateway_evidence::cause::Cause;
use gateway_evidence::login_failure::LoginFailure;
use gateway_evidence::requests::{OutcomeGroup, RequestOutcome};
use gateway_findings::catalogue::{ALL_DENIED, ENVOY_ERROR};
use gateway_findings::problem::Problem;
use gateway_findings::words::list;

use crate::traffic::causes::details::Detail;
use crate::traffic::rule::{ServedRule, Setting};
use crate::traffic::stages;

/// The extensions that choose their own response code details, each with its field.
const WITH_OWN_DETAILS: [(&str, &str); 3] = [
    ("spec.extProc", "an external processor"),
    ("spec.wasm", "a Wasm module"),
    ("spec.dynamicModule", "a dynamic module"),
];

/// The extensions of `rule` that may have sent a response with this `outcome`.
fn senders(rule: &ServedRule<'_>, outcome: &RequestOutcome) -> Vec<(Setting, &'static str)> {
    let configured = |(path, name): (&str, &'static str)| Some((rule.setting(EnvoyExtensionPolicy, path)?, name));
    if Detail::LuaResponse.is_in(outcome) {
        return configured(("spec.lua", "a Lua script")).into_iter().collect();
    }
    let is_login = LoginFailure::of(&outcome.details).is_some() && rule.setting(SecurityPolicy, "spec.oidc").is_some();
    if is_login || Detail::BuiltInFilter.is_in(outcome) {
        return Vec::new();
    }
    WITH_OWN_DETAILS.into_iter().filter_map(configured).collect()
}

/// The problem for `responses`, if an extension of `rule` sent them in place of the backend.
pub(super) fn refusal(rule: &ServedRule<'_>, responses: &OutcomeGroup) -> Option<Problem> {
    let outcome = &responses.outcome;
    let definition = match responses.cause() {
        Cause::Denied | Cause::Rejected => ALL_DENIED,
        Cause::Envoy if outcome.status >= 500 => ENVOY_ERROR,
        _ => return None,
    };
    let senders = senders(rule, outcome);
    let (Setting { object, path, value: _ }, _) = senders.first()?;

    let names = list(senders.iter().map(|(_, name)| *name), "or");
    let cause = format!("{names} of {object} refuses requests with {}", stages::status(outcome));
    let fix = format!("if that isn't intended, correct the code or the settings in `{path}` of {object}");
    Some(definition.problem(object.clone(), cause).at(path).fix(fix))
}
