//! Backends for which a policy's `http3` doesn't apply as written.

use std::collections::BTreeSet;

use gateway_api::backend::http3::BackendHttp3Mode;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_translate::policies::attachment::decision::reason;
use gateway_translate::status::policies::decisions;

use crate::reports::facts::ExplainContext;
use crate::reports::findings::HTTP3_NOT_USED;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::traffic::rule::ServedRule;

/// A finding for each such backend of `policy`.
pub(super) fn not_used(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Vec<Finding> {
    let warnings = decisions(&context.outcome.translation, policy).flat_map(|decision| &decision.warnings);
    let causes: BTreeSet<&String> = warnings
        .filter(|warning| warning.reason == reason::HTTP3_NOT_USED)
        .map(|warning| &warning.message)
        .collect();
    let finding = |cause: &String| {
        HTTP3_NOT_USED
            .found(subject.clone(), cause.clone())
            .at("spec.http3")
            .fix("change the backend's TLS settings, for example with a BackendTLSPolicy")
            .fix(Fix::remove(subject, "spec.http3"))
    };
    causes.into_iter().map(finding).collect()
}

/// The finding for `http3` that another setting of the rule's merged policies turns off.
pub(super) fn excluded(rule: &ServedRule<'_>, _: &str) -> Vec<Finding> {
    let Some(destination) = rule.ir.destination.as_deref() else {
        return Vec::new();
    };
    let own = rule
        .ir
        .traffic
        .iter()
        .map(|it| (&it.cluster, rule.ir.use_client_protocol));
    let shared = rule.listener.clusters.iter();
    let shared = shared.filter(|cluster| {
        destination
            .backend_cluster_refs
            .iter()
            .any(|it| it.name == cluster.name)
    });
    let shared = shared.filter_map(|cluster| Some((cluster.traffic.as_ref()?, cluster.use_client_protocol)));
    let finding = own
        .chain(shared)
        .filter(|(cluster, _)| cluster.http3.is_none())
        .find_map(|(cluster, as_client)| {
            cluster.http3_obstacle(BackendHttp3Mode::Always, as_client)?;
            let setting = rule
                .setting(RawKind::BackendTrafficPolicy, "spec.http3")
                .filter(|it| it.value.is_object())?;
            let is_always = setting.value.get("mode").is_some_and(|mode| mode == "Always");
            let mode = if is_always {
                BackendHttp3Mode::Always
            } else {
                BackendHttp3Mode::Auto
            };
            let what = cluster.http3_obstacle(mode, as_client)?;
            let cause = format!("HTTP/3 is off and requests use TCP, because `http3` can't be used with {what}");
            let removed = Fix::remove(&setting.object, &setting.path);
            Some(
                HTTP3_NOT_USED
                    .found(setting.object, cause)
                    .at(setting.path)
                    .fix("change the other setting")
                    .fix(removed),
            )
        });
    finding.into_iter().collect()
}
