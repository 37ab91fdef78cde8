//! Cross-field validation rules in CEL, which the API server evaluates.

use std::borrow::Cow;

use serde::Serialize;

/// A validation rule and its error message.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Rule {
    message: Cow<'static, str>,
    rule: Cow<'static, str>,
}

/// A rule that fails with `message` unless `rule` holds.
pub(crate) const fn rule(rule: &'static str, message: &'static str) -> Rule {
    Rule {
        message: Cow::Borrowed(message),
        rule: Cow::Borrowed(rule),
    }
}

/// `field` is set when `type` is `name`, and only then.
pub(crate) fn exactly_for(name: &str, field: &str) -> Rule {
    Rule {
        message: format!("set {field} when type is {name}, and only then").into(),
        rule: format!("self.type == '{name}' ? has(self.{field}) : !has(self.{field})").into(),
    }
}

/// The target validation rules common to all policies, followed by `more`.
///
/// The policy may target `kinds`. With `mergeType` it may target only `merged`, which is empty if the policy doesn't
/// support merging.
pub(crate) fn target_rules(kinds: &[&str], merged: &[&str], more: &[Rule]) -> Vec<Rule> {
    let takes_backends = kinds.contains(&"Backend");
    let mut rules = vec![SOME_TARGET];
    rules.extend(reference_rules(kinds, takes_backends));
    if !merged.is_empty() {
        rules.push(merge_rule(merged, takes_backends));
    }
    rules.extend_from_slice(more);
    rules
}

/// Requires a target.
const SOME_TARGET: Rule = rule(
    "(has(self.targetRef) && !has(self.targetRefs)) || (!has(self.targetRef) && has(self.targetRefs)) || \
     (has(self.targetSelectors) && self.targetSelectors.size() > 0)",
    "set targetRef or targetRefs, not both, or targetSelectors",
);

/// The rules for the group and the kind in `targetRef` and in `targetRefs`.
fn reference_rules(kinds: &[&str], takes_backends: bool) -> [Rule; 4] {
    let list = quoted(kinds);
    let kind_names = kinds.join(", ");
    let other_groups = if takes_backends {
        ", or the group of a backend's kind"
    } else {
        ""
    };
    let group_of_single = group_condition("self.targetRef", takes_backends);
    let group_of_each = group_condition("ref", takes_backends);
    [
        Rule {
            rule: format!("has(self.targetRef) ? {group_of_single} : true").into(),
            message: format!("targetRef.group must be gateway.networking.k8s.io{other_groups}").into(),
        },
        Rule {
            rule: format!("has(self.targetRef) ? self.targetRef.kind in [{list}] : true").into(),
            message: format!("targetRef.kind must be one of {kind_names}").into(),
        },
        Rule {
            rule: format!("has(self.targetRefs) ? self.targetRefs.all(ref, {group_of_each}) : true").into(),
            message: format!("the group of all targetRefs must be gateway.networking.k8s.io{other_groups}").into(),
        },
        Rule {
            rule: format!("has(self.targetRefs) ? self.targetRefs.all(ref, ref.kind in [{list}]) : true").into(),
            message: format!("the kind of each of targetRefs must be one of {kind_names}").into(),
        },
    ]
}

/// The CEL condition that the reference `target` has the group of its kind.
fn group_condition(target: &str, takes_backends: bool) -> String {
    if !takes_backends {
        return format!("{target}.group == 'gateway.networking.k8s.io'");
    }
    format!(
        "{target}.group == ({target}.kind == 'Service' ? '' : ({target}.kind == 'ServiceImport' ? \
         'multicluster.x-k8s.io' : ({target}.kind == 'Backend' ? 'gateway.envoyproxy.io' : \
         'gateway.networking.k8s.io')))"
    )
}

/// Allows `mergeType` only if every target has one of `kinds`.
fn merge_rule(kinds: &[&str], takes_backends: bool) -> Rule {
    let list = quoted(kinds);
    let targets = if takes_backends { "routes or backends" } else { "routes" };
    Rule {
        rule: format!(
            "!has(self.mergeType) || ((!has(self.targetRef) || self.targetRef.kind in [{list}]) && \
             (!has(self.targetRefs) || self.targetRefs.all(ref, ref.kind in [{list}])) && \
             (!has(self.targetSelectors) || self.targetSelectors.all(sel, sel.kind in [{list}])))"
        )
        .into(),
        message: format!("only a policy attached to {targets} can be merged: remove mergeType").into(),
    }
}

fn quoted(kinds: &[&str]) -> String {
    kinds
        .iter()
        .map(|kind| format!("'{kind}'"))
        .collect::<Vec<_>>()
        .join(", ")
}

/// A reference to a Service needs a port; other backends define their own.
pub(crate) const SERVICE_NEEDS_PORT: Rule = rule(
    "(size(self.group) == 0 && self.kind == 'Service') ? has(self.port) : true",
    "a Service needs a port",
);

/// Rejects `backendRef`, which predates `backendRefs`.
pub(crate) const ONLY_BACKEND_REFS: Rule =
    rule("!has(self.backendRef)", "backendRef doesn't work here: use backendRefs");

/// Requires a backend.
pub(crate) const SOME_BACKEND: Rule = rule("has(self.backendRef) || self.backendRefs.size() > 0", "set backendRefs");

/// Requires a backend, or the older `host` field.
pub(crate) const SOME_BACKEND_OR_HOST: Rule = rule("has(self.host) || self.backendRefs.size() > 0", "set backendRefs");

/// Kinds of backends requests are sent to.
pub(crate) const BACKEND_KINDS: Rule = rule(
    "has(self.backendRefs) ? self.backendRefs.all(f, f.kind == 'Service' || f.kind == 'ServiceImport' || \
     f.kind == 'Backend') : true",
    "backends must be of kind Service, ServiceImport or Backend",
);

/// API groups of backends requests are sent to.
pub(crate) const BACKEND_GROUPS: Rule = rule(
    r#"has(self.backendRefs) ? (self.backendRefs.all(f, f.group == "" || f.group == 'multicluster.x-k8s.io' || f.group == 'gateway.envoyproxy.io')) : true"#,
    "the group of backends must be the core group, multicluster.x-k8s.io or gateway.envoyproxy.io",
);

/// Kinds of backends telemetry is sent to.
pub(crate) const TELEMETRY_KINDS: Rule = rule(
    "has(self.backendRefs) ? self.backendRefs.all(f, f.kind == 'Service' || f.kind == 'Backend') : true",
    "backends must be of kind Service or Backend",
);

/// API groups of backends telemetry is sent to.
pub(crate) const TELEMETRY_GROUPS: Rule = rule(
    r#"has(self.backendRefs) ? (self.backendRefs.all(f, f.group == "" || f.group == 'gateway.envoyproxy.io')) : true"#,
    "the group of backends must be the core group or gateway.envoyproxy.io",
);

/// Predictive preconnect needs a load balancer whose next endpoint can be predicted.
pub(crate) const PRECONNECT_BALANCERS: Rule = rule(
    "!((has(self.connection) && has(self.connection.preconnect) && \
     has(self.connection.preconnect.predictivePercent)) && !(has(self.loadBalancer) && \
     has(self.loadBalancer.type) && self.loadBalancer.type in ['Random', 'RoundRobin']))",
    "predictivePercent needs a load balancer of type Random or RoundRobin",
);

/// gRPC services use HTTP/2.
pub(crate) const NO_HTTP1: Rule = rule(
    "!has(self.backendSettings) || !has(self.backendSettings.http1)",
    "gRPC services use HTTP/2: remove backendSettings.http1",
);

/// Fetches have a single timeout for all attempts.
pub(crate) const NO_RETRY_TIMEOUT: Rule = rule(
    "has(self.backendSettings)? (has(self.backendSettings.retry)?(has(self.backendSettings.retry.perRetry)? \
     !has(self.backendSettings.retry.perRetry.timeout):true):true):true",
    "retries have no time-out of their own here: remove perRetry.timeout",
);

/// Fetches are retried regardless of the HTTP status.
pub(crate) const NO_RETRY_STATUSES: Rule = rule(
    "has(self.backendSettings)? (has(self.backendSettings.retry)?(has(self.backendSettings.retry.retryOn)? \
     !has(self.backendSettings.retry.retryOn.httpStatusCodes):true):true):true",
    "retries don't depend on HTTP statuses here: remove retryOn.httpStatusCodes",
);

/// Requires exactly one of `inline` and `valueRef`, matching `type`.
pub(crate) const INLINE_OR_VALUE_REF: Rule = rule(
    "(self.type == 'Inline' && has(self.inline) && !has(self.valueRef)) || \
     (self.type == 'ValueRef' && !has(self.inline) && has(self.valueRef))",
    "set inline with type Inline, or valueRef with type ValueRef, and not the other one",
);

/// Rejects `Replace` as a policy's merge type: there is nothing for it to replace.
pub(crate) const MERGED_NOT_REPLACED: Rule = rule(
    "self != 'Replace'",
    "a policy can be merged by StrategicMerge or JSONMerge, not by Replace",
);

/// A fraction must not exceed 1.
pub(crate) const PROPER_FRACTION: Rule = rule(
    "self.numerator <= self.denominator",
    "numerator must not be above denominator",
);

/// Rejects `ciphers` when the minimum version is TLS 1.3, which has its own ciphers.
pub(crate) const CIPHERS_BELOW_TLS_1_3: Rule = rule(
    "has(self.minVersion) && self.minVersion == '1.3' ? !has(self.ciphers) : true",
    "ciphers have no effect on TLS 1.3, the lowest version allowed here: remove them",
);

/// The minimum TLS version must not be above the maximum.
pub(crate) const TLS_VERSIONS_IN_ORDER: Rule = rule(
    r#"has(self.minVersion) && has(self.maxVersion) ? {"Auto":0,"1.0":1,"1.1":2,"1.2":3,"1.3":4}[self.minVersion] <= {"1.0":1,"1.1":2,"1.2":3,"1.3":4,"Auto":5}[self.maxVersion] : !has(self.minVersion) && has(self.maxVersion) ? 3 <= {"1.0":1,"1.1":2,"1.2":3,"1.3":4,"Auto":5}[self.maxVersion] : true"#,
    "minVersion must not be above maxVersion",
);
