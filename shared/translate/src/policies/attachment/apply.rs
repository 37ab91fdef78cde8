//! Translates a policy: merges it with its parent policy if it sets `mergeType`, then parses it by kind.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::kubernetes_infra::MergeType;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_ir::merge::{self, strategic};
use serde_json::Value;

use crate::engine::view::TrackedResources;
use crate::policies::attachment::applied::{AppliedPolicy, PolicySettings, has_cluster_settings, is_merged};
use crate::policies::attachment::source::{PolicyContext, PolicySource};
use crate::policies::attachment::spec::INVALID;
use crate::policies::backend_traffic;
use crate::policies::enforcement::{FailClosedCause, FailClosedScope, unknown_field_causes};
use crate::policies::extension::{self, Extensions};
use crate::policies::security::{self, SecurityEffect};

/// Translates a policy, merged with `parent_policy` if given.
pub(super) fn apply(
    view: &TrackedResources<'_>,
    context: PolicyContext<'_>,
    policy: &RawObject,
    parent_policy: Option<&RawObject>,
) -> AppliedPolicy {
    let merged = match parent_policy
        .map(|parent_policy| merge(&parent_policy.spec, &policy.spec))
        .transpose()
    {
        Ok(merged) => merged,
        Err(error) => return merge_failure(policy, parent_policy, &error),
    };
    let source = PolicySource {
        policy,
        parent_policy,
        spec: merged.as_ref().unwrap_or(&policy.spec),
        context,
    };
    // Non-HTTP routes are closed only by connection-level SecurityPolicy faults, or by a security or extension policy
    // attached to the route itself.
    let mut guards_connections = context.is_layer4 && policy.id.kind == RawKind::EnvoyExtensionPolicy;
    let (effect, faults, closes) = match policy.id.kind {
        RawKind::BackendTrafficPolicy => {
            let (effect, faults) = backend_traffic::translate(view, &source);
            (Some(PolicySettings::Traffic(Box::new(effect))), faults, true)
        }
        RawKind::SecurityPolicy => {
            let SecurityEffect {
                features,
                faults,
                closes,
                concerns_connections,
            } = security::translate(view, &source);
            guards_connections = concerns_connections;
            (Some(PolicySettings::Security(Arc::new(features))), faults, closes)
        }
        RawKind::EnvoyExtensionPolicy => {
            let Extensions {
                features,
                faults,
                closes,
            } = extension::translate(view, &source);
            (
                (!closes).then(|| PolicySettings::Extension(Arc::new(features))),
                faults,
                closes,
            )
        }
        _ => (None, Vec::new(), true),
    };
    let unknown_field = unknown_field_causes(policy)
        .into_iter()
        .chain(parent_policy.into_iter().flat_map(unknown_field_causes))
        .next();
    let covered = if guards_connections {
        FailClosedScope::Routes
    } else {
        FailClosedScope::HttpRoutes
    };
    let broken = faults
        .first()
        .filter(|_| closes)
        .map(|first| FailClosedCause::because_of(&policy.id, covered, first));
    AppliedPolicy {
        policy: policy.id.clone(),
        merged_with: parent_policy.map(|parent_policy| parent_policy.id.clone()),
        effect,
        faults,
        closing: broken.or(unknown_field),
        shapes_clusters: !is_merged(policy) || has_cluster_settings(policy),
    }
}

/// The result for a policy that can't be merged with its parent policy. Neither may be ignored, so its targets are
/// closed.
fn merge_failure(policy: &RawObject, parent_policy: Option<&RawObject>, error: &str) -> AppliedPolicy {
    let is_guard = policy.id.kind == RawKind::SecurityPolicy;
    let covered = if is_guard {
        FailClosedScope::Routes
    } else {
        FailClosedScope::HttpRoutes
    };
    let parent_policy = parent_policy.map(|parent_policy| parent_policy.id.clone());
    let with = parent_policy
        .as_ref()
        .map_or_else(String::new, |parent_policy| format!(" with {parent_policy}"));
    let path = FieldPath::field("mergeType").within("spec");
    let fault = Diagnostic::new(path, INVALID, format!("can't be merged{with}: {error}"));
    AppliedPolicy {
        policy: policy.id.clone(),
        merged_with: parent_policy,
        effect: None,
        closing: Some(FailClosedCause::because_of(&policy.id, covered, &fault)),
        faults: vec![fault],
        shapes_clusters: true,
    }
}

/// Merges a policy's spec over its parent policy's spec, according to its `mergeType`.
pub fn merge(parent_policy: &Value, own: &Value) -> Result<Value, String> {
    let mut merged = parent_policy.clone();
    let is_strategic = own.get("mergeType").and_then(Value::as_str) == Some(MergeType::StrategicMerge.as_str());
    let how = if is_strategic {
        MergeType::StrategicMerge
    } else {
        MergeType::JsonMerge
    };
    merge::merge(&mut merged, own, how, &strategic::POLICY)?;
    Ok(merged)
}
