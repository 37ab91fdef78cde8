//! Backends for which a policy's `http3` doesn't apply as written.

use std::collections::BTreeSet;

use gateway_api::backend::http3::BackendHttp3Mode;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_findings::catalogue::HTTP3_NOT_USED;
use gateway_findings::fix::Fix;
use gateway_findings::report::{Finding, ReportedObject};
use gateway_ir::traffic::ClusterTrafficFeatures;
use gateway_translate::policies::attachment::decision::reason;
use gateway_translate::status::policies::decisions;

use crate::facts::ExplainContext;
use crate::traffic::rule::ServedRule;

/// A finding for each such backend of `policy`.
pub(super) fn not_used(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Vec<Finding> {
    let mut causes = BTreeSet::new();
    for decision in decisions(&context.outcome.translation, policy) {
        for warning in &decision.warnings {
            if warning.reason == reason::HTTP3_NOT_USED {
                causes.insert(&warning.message);
            }
        }
    }

    let mut findings = Vec::new();
    for cause in causes {
        let finding = HTTP3_NOT_USED
            .found(subject.clone(), cause.clone())
            .at("spec.http3")
            .fix("change the backend's TLS settings, for example with a BackendTLSPolicy")
            .fix(Fix::remove(subject, "spec.http3"));
        findings.push(finding);
    }
    findings
}

/// The finding for `http3` that another setting of the rule's merged policies turns off.
pub(super) fn excluded(rule: &ServedRule<'_>) -> Option<Finding> {
    let destination = rule.ir.destination.as_deref()?;
    if let Some(traffic) = &rule.ir.traffic
        && let Some(finding) = excluded_in_cluster(rule, &traffic.cluster, rule.ir.use_client_protocol)
    {
        return Some(finding);
    }

    // The clusters that the rule shares with other routes have their own settings.
    for cluster in &rule.listener.clusters {
        let is_used = destination
            .backend_cluster_refs
            .iter()
            .any(|reference| reference.name == cluster.name);
        if is_used
            && let Some(traffic) = &cluster.traffic
            && let Some(finding) = excluded_in_cluster(rule, traffic, cluster.use_client_protocol)
        {
            return Some(finding);
        }
    }
    None
}

/// The finding for one cluster of `rule`, if a policy asks for HTTP/3 and the cluster's settings exclude it.
fn excluded_in_cluster(
    rule: &ServedRule<'_>,
    cluster: &ClusterTrafficFeatures,
    use_client_protocol: Option<bool>,
) -> Option<Finding> {
    // Look up the policy only if HTTP/3 is off and something could have turned it off.
    let may_be_excluded = cluster.http3.is_none()
        && cluster
            .http3_obstacle(BackendHttp3Mode::Always, use_client_protocol)
            .is_some();
    if !may_be_excluded {
        return None;
    }
    let setting = rule.setting(RawKind::BackendTrafficPolicy, "spec.http3")?;
    let mode = match setting.value.as_object()?.get("mode") {
        Some(mode) if mode == "Always" => BackendHttp3Mode::Always,
        _ => BackendHttp3Mode::Auto,
    };
    let obstacle = cluster.http3_obstacle(mode, use_client_protocol)?;

    let cause = format!("HTTP/3 is off and requests use TCP, because `http3` can't be used with {obstacle}");
    let remove_http3 = Fix::remove(&setting.object, &setting.path);
    let finding = HTTP3_NOT_USED.found(setting.object, cause).at(setting.path);
    Some(finding.fix("change the other setting").fix(remove_http3))
}
