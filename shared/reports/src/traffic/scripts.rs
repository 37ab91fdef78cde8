//! The problem for Lua scripts that raise errors. Envoy lets the request continue, so only its counters show them.

use std::collections::BTreeSet;

use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_api::raw_object::RawKind::EnvoyExtensionPolicy;
use gateway_evidence::counters::ScriptError;
use gateway_evidence::live::AdminFacts;
use gateway_evidence::requests::{RuleRequests, WINDOW_SECONDS};
use gateway_findings::catalogue::SCRIPT_FAILS;
use gateway_findings::problem::Problem;
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_xds::HASH_MARK;
use gateway_xds::table::ResourceType;

use super::rule::ServedRule;

/// How the messages of Lua's own errors begin. They name variables and types, and no value of a request.
const LUA_ERROR_PREFIXES: [&str; 3] = ["attempt to ", "bad argument ", "stack overflow"];

/// The error of `httpCall` for a cluster that the proxy doesn't have.
const UNKNOWN_CLUSTER: &str = "http call cluster invalid. Must be configured";

/// How long Envoy may take to apply a change.
const APPLIED_MILLISECONDS: u64 = 4_000;
/// How much later than the requests the ages of errors may be taken.
const QUERY_MILLISECONDS: u64 = 1_000;

fn scripts(route: &HttpRoute) -> impl Iterator<Item = &str> {
    route
        .envoy_extensions
        .iter()
        .flat_map(|extensions| &extensions.luas)
        .filter_map(|lua| lua.code.as_deref())
}

/// Whether errors with these `ages` are not recent, or are those of the script before it `changed`. Envoy runs the old
/// script for a moment after a change, so a few of the `requests` since then may have met it.
fn errors_are_outdated(ages: &[u64], changed: Option<u64>, requests: u64) -> bool {
    let Some(&latest) = ages.first() else { return false };
    if latest > WINDOW_SECONDS * 1000 {
        return true;
    }
    let Some(changed) = changed else { return false };
    let ended_with_the_change = latest + APPLIED_MILLISECONDS > changed;
    let errors_since_change = ages.iter().filter(|age| **age <= changed).count() as u64;
    ended_with_the_change && errors_since_change * 2 < requests
}

/// The problem for `rule`, which has these recent `requests`, if a script on its port fails.
pub(super) fn problem(
    rule: &ServedRule<'_>,
    ir_key: &str,
    requests: &RuleRequests,
    admins: &[&AdminFacts],
) -> Option<Problem> {
    let rule_scripts: BTreeSet<&str> = scripts(rule.ir).collect();
    if rule_scripts.is_empty() {
        return None;
    }
    let listeners = &rule.context.outcome.translation.xds.get(ir_key)?.http;
    let listener = &listeners
        .iter()
        .find(|listener| *listener.core.name == *rule.listener.ir_name)?
        .core;
    let errors = recent_errors(admins, listener);
    if errors == 0 {
        return None;
    }
    let setting = rule.setting(EnvoyExtensionPolicy, "spec.lua")?;

    // Only Envoy's own log shows when the errors happened.
    let latest_error = admins.iter().find_map(|admin| admin.counters.script_error.as_ref());
    let changed = requests.restarted.map(|age| age + QUERY_MILLISECONDS);
    if latest_error.is_some_and(|error| errors_are_outdated(&error.ages, changed, requests.total())) {
        return None;
    }

    // Envoy counts the errors of all scripts on a port together, and its log doesn't name the script.
    let mut on_port = listeners.iter().filter(|other| other.core.port == listener.port);
    let script = if on_port.all(|other| runs_only(other, &rule_scripts)) {
        format!("the Lua script of {}", setting.object)
    } else {
        format!(
            "a Lua script on port {}, maybe that of {},",
            listener.external_port, setting.object
        )
    };
    let times = if errors == 1 {
        "once".to_owned()
    } else {
        format!("{errors} times")
    };
    let cause = format!("{script} has failed {times} lately, and those requests passed unchecked");
    let mut problem = SCRIPT_FAILS.problem(setting.object, cause).at(setting.path);

    // The log covers all ports, and the caller must not see the error of another policy's script.
    let has_only_own_scripts = listeners.iter().all(|other| runs_only(other, &rule_scripts));
    let own_error = if has_only_own_scripts { latest_error } else { None };
    if let Some(error) = own_error {
        problem = problem.fact("error", describe_error(error, &rule_scripts));
    }

    let mut fix = "correct the script; `kubectl gateway logs` for the Gateway shows each error".to_owned();
    if let Some(cause) = unknown_cluster_cause(own_error, &rule_scripts)
        && has_hashed_clusters(rule, ir_key)
    {
        problem = problem.fact("httpCall", cause);
        fix = format!(
            "{fix}. If it computes the name of a cluster, list the backend in the policy's `backends`, write the name as \
             a literal, or set `runtimeFlags: {{disabled: [{}]}}` in the agent's configuration",
            RuntimeFlags::HASHED_NAMES
        );
    }
    Some(problem.fix(fix))
}

/// What hashed names may have to do with the failure of `scripts`. `None` if they call no cluster, or have another `error`.
fn unknown_cluster_cause(error: Option<&ScriptError>, scripts: &BTreeSet<&str>) -> Option<&'static str> {
    match error {
        Some(error) if error.message == UNKNOWN_CLUSTER => {
            Some("the proxy has no cluster of that name, maybe because its names have a hash")
        }
        None if scripts.iter().any(|script| script.contains("httpCall")) => {
            Some("the cluster may be unknown to the proxy, because its names have a hash")
        }
        Some(_) | None => None,
    }
}

fn has_hashed_clusters(rule: &ServedRule<'_>, ir_key: &str) -> bool {
    let Some(snapshot) = rule.context.outcome.snapshots.get(ir_key) else {
        return false;
    };
    let mut clusters = snapshot.wire.of(ResourceType::Cluster).iter();
    clusters.any(|cluster| cluster.name.contains(HASH_MARK))
}

/// How many errors the scripts on the port of `listener` have raised lately, at all proxies.
fn recent_errors(admins: &[&AdminFacts], listener: &CoreListenerDetails) -> u64 {
    let port_suffixes = [listener.port, listener.external_port].map(|port| format!("-{port}"));
    let mut errors = 0;
    for (stat_prefix, period) in admins.iter().flat_map(|admin| &admin.counters.scripts) {
        if period.is_recent && port_suffixes.iter().any(|suffix| stat_prefix.ends_with(suffix)) {
            errors += period.errors;
        }
    }
    errors
}

/// Whether the routes of `listener` have no script other than the `known` ones.
fn runs_only(listener: &HttpListener, known: &BTreeSet<&str>) -> bool {
    listener
        .routes
        .iter()
        .flat_map(|route| scripts(route))
        .all(|script| known.contains(script))
}

/// The line and message of an `error` of one of `scripts`. A message that may contain a request's data is left out.
fn describe_error(error: &ScriptError, scripts: &BTreeSet<&str>) -> String {
    let ScriptError { line, message, ages: _ } = error;
    let is_from_lua = LUA_ERROR_PREFIXES.iter().any(|prefix| message.starts_with(prefix));
    let is_literal = scripts.iter().any(|script| script.contains(message));
    if is_from_lua || is_literal || message == UNKNOWN_CLUSTER {
        format!("line {line}: {message}")
    } else {
        format!("line {line}: the script's own error")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cause(message: Option<&str>, script: &str) -> Option<&'static str> {
        let error = message.map(|message| ScriptError {
            line: 3,
            message: message.to_owned(),
            ages: Vec::new(),
        });
        unknown_cluster_cause(error.as_ref(), &BTreeSet::from([script]))
    }

    #[test]
    fn cluster_of_a_script_is_called_unknown_only_with_envoys_message() {
        let call = "handle:httpCall(name, headers, nil, 1000)";
        assert!(cause(Some(UNKNOWN_CLUSTER), call).unwrap().contains("has no cluster"));
        assert!(cause(None, call).unwrap().contains("may be unknown"));
        assert_eq!(cause(Some("attempt to index a nil value"), call), None);
        assert_eq!(cause(None, "error('no')"), None);
    }
}
