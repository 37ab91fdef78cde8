//! Settings that another setting or a default keeps from taking effect.

use gateway_api::backend::retry::TriggerEnum;
use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use gateway_ir::listener::http::HttpListener;

use super::limits::{self, Reader};
use crate::reports::findings::UNREACHABLE_SETTING;
use crate::reports::fix::{self, Fix};
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;
use crate::reports::words::list;

/// When a setting conflicts with another. A Route may shorten what its Gateway allows, so that is no conflict.
#[derive(Clone, Copy)]
enum Condition {
    /// It is above the other.
    Above,
    /// It is at least the other.
    AtLeast,
    /// It is above the other, which isn't a default.
    AboveExplicit,
    /// It is for a Route, and above the other, which is for the Gateway. In one scope the pair suits streams.
    AboveInherited,
    /// It is below the other, in any scope.
    Below,
}

/// A setting, the condition, the other setting, the consequence, and the fix.
struct Conflict(Reader, Condition, Reader, &'static str, &'static str);

const ENDS_FIRST: &str = "Envoy ends the request first";
const NEVER_FORWARDED: &str = "delayed requests time out, and never reach the backend";
const SHORTEN_DELAY: &str = "shorten the delay, or raise the other timeout";
const RAISE_REQUEST_TIMEOUT: &str =
    "lower it, or raise `timeouts.request` of the rule or `timeout.http.requestTimeout` of the BackendTrafficPolicy";
const RAISE_STREAM_DURATION: &str =
    "lower it, or raise `timeout.http.maxStreamDuration` in the Route's BackendTrafficPolicy";
const BODY_REJECTED: &str = "requests with a body between the two sizes get 413";

/// For each setting, the first conflict that holds is reported.
const CONFLICTS: &[Conflict] = {
    use Condition::{Above, AboveExplicit, AboveInherited, AtLeast, Below};
    use limits::{
        attempts_per_priority, back_off, buffer_limit, connect_timeout, ext_auth_backend_timeout, ext_auth_body,
        ext_auth_timeout, external_auth_body, fault_delay, headers_timeout, idle_timeout, maximum_body,
        per_try_timeout, received_timeout, request_timeout, response_wait, retries, stream_duration,
        timeout_of_policy_retries,
    };
    &[
        Conflict(
            per_try_timeout,
            Above,
            request_timeout,
            ENDS_FIRST,
            RAISE_REQUEST_TIMEOUT,
        ),
        Conflict(
            back_off,
            AtLeast,
            request_timeout,
            "requests can time out before their first retry",
            RAISE_REQUEST_TIMEOUT,
        ),
        Conflict(
            connect_timeout,
            Above,
            request_timeout,
            ENDS_FIRST,
            RAISE_REQUEST_TIMEOUT,
        ),
        Conflict(
            timeout_of_policy_retries,
            Above,
            request_timeout,
            "with the retries of a policy, `backendRequest` limits all tries together",
            "set `retry` on the rule, or replace `backendRequest` with `retry.perRetry.timeout` in the policy",
        ),
        Conflict(
            attempts_per_priority,
            Above,
            retries,
            "no retry goes to the next priority",
            "lower it, or raise `retry.numRetries`",
        ),
        Conflict(
            request_timeout,
            Above,
            stream_duration,
            ENDS_FIRST,
            RAISE_STREAM_DURATION,
        ),
        Conflict(
            per_try_timeout,
            Above,
            stream_duration,
            ENDS_FIRST,
            RAISE_STREAM_DURATION,
        ),
        Conflict(
            response_wait,
            AboveInherited,
            idle_timeout,
            "Envoy ends the request first if the backend sends nothing",
            "set `timeout.http.streamIdleTimeout` in a BackendTrafficPolicy for the Route",
        ),
        Conflict(
            headers_timeout,
            Above,
            received_timeout,
            ENDS_FIRST,
            "lower it, or raise `requestReceivedTimeout`",
        ),
        Conflict(fault_delay, AtLeast, idle_timeout, NEVER_FORWARDED, SHORTEN_DELAY),
        Conflict(fault_delay, AtLeast, stream_duration, NEVER_FORWARDED, SHORTEN_DELAY),
        Conflict(fault_delay, AtLeast, received_timeout, NEVER_FORWARDED, SHORTEN_DELAY),
        Conflict(
            fault_delay,
            AboveExplicit,
            request_timeout,
            "that timeout starts after the delay, so delayed requests don't time out",
            "to test the timeout, delay the response in the backend; otherwise shorten the delay",
        ),
        Conflict(
            ext_auth_backend_timeout,
            Above,
            ext_auth_timeout,
            "Envoy ends the call to the authorization service first",
            "set `extAuth.timeout` instead",
        ),
        Conflict(
            buffer_limit,
            Above,
            ext_auth_body,
            BODY_REJECTED,
            "lower it, or raise `extAuth.bodyToExtAuth.maxRequestBytes` in the SecurityPolicy",
        ),
        Conflict(
            buffer_limit,
            Above,
            external_auth_body,
            BODY_REJECTED,
            "lower it, or raise `forwardBody.maxSize`",
        ),
        Conflict(
            maximum_body,
            Below,
            ext_auth_body,
            "Envoy reads the body for the authorization service first, and then forwards it whatever its size",
            "set `extAuth.bodyToExtAuth.maxRequestBytes` in the SecurityPolicy to the same size",
        ),
    ]
};

pub(super) fn findings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let mut listeners = rule
        .context
        .outcome
        .translation
        .xds
        .get(ir_key)
        .into_iter()
        .flat_map(|xds| &xds.http);
    let forwards = rule.ir.direct_response.is_none() && rule.ir.redirect.is_none();
    let Some(listener) = listeners.find(|it| forwards && *it.core.name == *rule.listener.ir_name) else {
        return Vec::new();
    };
    let mut findings: Vec<Finding> = status_codes_without_trigger(rule).into_iter().collect();
    for finding in CONFLICTS.iter().filter_map(|conflict| conflict.finding(rule, listener)) {
        if findings
            .iter()
            .all(|it| (&it.object, &it.path) != (&finding.object, &finding.path))
        {
            findings.push(finding);
        }
    }
    findings
}

impl Conflict {
    fn finding(&self, rule: &ServedRule<'_>, listener: &HttpListener) -> Option<Finding> {
        let Self(own, condition, other, consequence, fix) = *self;
        let own = own(rule, listener)?;
        let other = other(rule, listener)?;
        let (holds, relation) = match condition {
            Condition::Above | Condition::AboveExplicit | Condition::AboveInherited => {
                (own.amount > other.amount, "above")
            }
            Condition::AtLeast => (own.amount >= other.amount, "not below"),
            Condition::Below => (own.amount < other.amount, "below"),
        };
        let (setting, scope) = holds.then(|| own.source(rule))??;
        let source = other.source(rule);
        let other_scope = source.as_ref().map(|(_, scope)| *scope);
        let is_mistake = match condition {
            Condition::Above | Condition::AtLeast => other_scope.is_none_or(|other| other >= scope),
            Condition::AboveExplicit => other_scope.is_some_and(|other| other >= scope),
            Condition::AboveInherited => other_scope.is_some_and(|other| other > scope),
            Condition::Below => true,
        };
        if !is_mistake {
            return None;
        }
        let limit = match source {
            None => format!("{} (the default)", other.amount),
            Some((it, _)) if it.object == setting.object => format!("{} ({})", it.text(), it.path),
            Some((it, _)) if rule.context.may_name_object(&it.object) => {
                format!("{} ({} of {})", it.text(), it.path, it.object)
            }
            Some((it, _)) => it.text(),
        };
        let cause = format!(
            "the {} of {} is {relation} the {} of {limit}: {consequence}",
            own.name,
            setting.text(),
            other.name
        );
        Some(
            UNREACHABLE_SETTING
                .found(setting.object, cause)
                .at(setting.path)
                .fix(fix),
        )
    }
}

/// Envoy reads a policy's `httpStatusCodes` only for the trigger `retriable-status-codes`.
fn status_codes_without_trigger(rule: &ServedRule<'_>) -> Option<Finding> {
    let retry = rule.ir.effective_retry().filter(|retry| retry.retries() > 0)?;
    let codes = retry
        .retry_on
        .as_ref()?
        .http_status_codes
        .iter()
        .filter(|code| !retry.is_triggered_by_status(**code));
    let codes: Vec<String> = codes.map(u16::to_string).collect();
    if codes.is_empty() {
        return None;
    }
    let setting = rule.setting(BackendTrafficPolicy, "spec.retry.retryOn.triggers")?;
    let trigger = TriggerEnum::RetriableStatusCodes.as_str();
    let cause = format!(
        "Envoy doesn't retry status {}: `httpStatusCodes` needs the trigger {trigger}",
        list(codes, "or")
    );
    let add = Fix::patch(&setting.object, vec![fix::append(&setting.path, trigger)]);
    Some(
        UNREACHABLE_SETTING
            .found(setting.object, cause)
            .at(setting.path)
            .fix(add),
    )
}
