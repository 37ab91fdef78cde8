//! The finding for Lua scripts that raise errors. Envoy lets the request continue, so only its counters show them.

use std::collections::BTreeSet;

use gateway_api::raw_object::RawKind::EnvoyExtensionPolicy;
use gateway_ir::route::http::HttpRoute;

use super::rule::ServedRule;
use crate::reports::facts::counters::ScriptError;
use crate::reports::facts::evidence::AdminFacts;
use crate::reports::facts::requests::{RuleRequests, WINDOW_SECONDS};
use crate::reports::findings::SCRIPT_FAILS;
use crate::reports::report::Finding;

/// How the messages of Lua's own errors begin. They name variables and types, and no value of a request.
const LUA_ERROR_PREFIXES: [&str; 3] = ["attempt to ", "bad argument ", "stack overflow"];

/// How long Envoy may take to apply a change.
const APPLIED_MILLISECONDS: u64 = 4_000;
/// How much later than the requests the ages of errors may be taken.
const QUERY_MILLISECONDS: u64 = 1_000;

fn scripts(route: &HttpRoute) -> impl Iterator<Item = &str> {
    route
        .envoy_extensions
        .iter()
        .flat_map(|it| &it.luas)
        .filter_map(|lua| lua.code.as_deref())
}

/// Whether errors with these `ages` are not recent, or are those of the script before it `changed`. Envoy runs that one
/// for a moment longer, so a few of the `requests` since the change may have met it.
fn errors_are_outdated(ages: &[u64], changed: Option<u64>, requests: u64) -> bool {
    let Some(&latest) = ages.first() else { return false };
    let since = |changed| ages.iter().filter(|age| **age <= changed).count() as u64;
    latest > WINDOW_SECONDS * 1000
        || changed.is_some_and(|it| latest + APPLIED_MILLISECONDS > it && since(it) * 2 < requests)
}

/// The finding for `rule`, which has these recent `requests`, if a script on its port fails.
pub(super) fn finding(
    rule: &ServedRule<'_>,
    ir_key: &str,
    requests: &RuleRequests,
    admins: &[&AdminFacts],
) -> Option<Finding> {
    scripts(rule.ir).next()?;
    let listeners = &rule.context.outcome.translation.xds.get(ir_key)?.http;
    let core = &listeners
        .iter()
        .find(|it| *it.core.name == *rule.listener.ir_name)?
        .core;
    let is_of_port = |prefix: &str| {
        [core.port, core.external_port]
            .iter()
            .any(|it| prefix.ends_with(&format!("-{it}")))
    };
    let periods = admins
        .iter()
        .flat_map(|admin| &admin.counters.scripts)
        .filter(|(prefix, _)| is_of_port(prefix));
    let errors: u64 = periods
        .filter(|(_, period)| period.is_recent)
        .map(|(_, period)| period.errors)
        .sum();
    let setting = rule.setting(EnvoyExtensionPolicy, "spec.lua").filter(|_| errors > 0)?;
    // The counters have no times, and the log has.
    let latest = admins.iter().find_map(|admin| admin.counters.script_error.as_ref());
    let changed = requests.restarted.map(|age| age + QUERY_MILLISECONDS);
    if latest.is_some_and(|error| errors_are_outdated(&error.ages, changed, requests.total())) {
        return None;
    }

    // Envoy counts the errors of all scripts on a port together, and its log doesn't name the script.
    let of_port = listeners
        .iter()
        .filter(|it| it.core.port == core.port)
        .flat_map(|it| it.routes.iter());
    let own: BTreeSet<&str> = scripts(rule.ir).collect();
    let is_only = of_port
        .flat_map(|route| scripts(route))
        .all(|script| own.contains(script));
    let which = match is_only {
        true => format!("the Lua script of {}", setting.object),
        false => format!(
            "a Lua script on port {}, maybe that of {},",
            core.external_port, setting.object
        ),
    };
    let times = if errors == 1 {
        "once".to_owned()
    } else {
        format!("{errors} times")
    };
    let cause = format!("{which} has failed {times} lately, and those requests passed unchecked");
    let mut finding = SCRIPT_FAILS.found(setting.object, cause).at(setting.path);
    let mut all = listeners
        .iter()
        .flat_map(|it| it.routes.iter())
        .flat_map(|route| scripts(route));
    // The log is that of all ports, and another policy's error is not for this caller.
    if let Some(ScriptError { line, message, ages: _ }) = latest
        && all.all(|script| own.contains(script))
    {
        let is_safe =
            LUA_ERROR_PREFIXES.iter().any(|it| message.starts_with(it)) || own.iter().any(|it| it.contains(message));
        let message = if is_safe { message } else { "the script's own error" };
        finding = finding.fact("error", format!("line {line}: {message}"));
    }
    Some(finding.fix("correct the script; `kubectl gateway logs` for the Gateway shows each error"))
}
