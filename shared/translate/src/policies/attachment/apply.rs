//! Translates a policy: merges it with its parent policy if it sets `mergeType`, then parses it by kind.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::{RawKind, RawObject};

use crate::budget::cost::Quantity;
use crate::budget::limits::{LimitScope, Limits, Setting};
use crate::engine::view::TrackedResources;
use crate::policies::attachment::applied::{AppliedPolicy, PolicySettings, has_cluster_settings, is_merged};
use crate::policies::attachment::source::{PolicyContext, PolicySource};
use crate::policies::attachment::spec::INVALID;
pub use crate::policies::attachment::spec::merge;
use crate::policies::backend_traffic::{self, TrafficEffect};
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
    let merged_spec = match parent_policy {
        Some(parent_policy) => match merge(&parent_policy.spec, &policy.spec) {
            Ok(merged) => Some(merged),
            Err(error) => return merge_failure(policy, parent_policy, &error),
        },
        None => None,
    };

    let source = PolicySource {
        policy,
        parent_policy,
        spec: merged_spec.as_ref().unwrap_or(&policy.spec),
        context,
    };
    let limits = context
        .gateway
        .map_or_else(|| Limits::of(None), |gateway| view.limits(gateway));
    let mut translated = view
        .with_data_limit(limits.policy_data(), || translate_by_kind(view, &source))
        .unwrap_or_else(|partial| with_too_much_data(&partial, policy, limits));
    if is_refused(policy) || parent_policy.is_some_and(is_refused) {
        translated.drop_settings(&source);
    }

    let closing = if translated.faults_close_targets
        && let Some(fault) = translated.faults.first()
    {
        Some(FailClosedCause::because_of(&policy.id, translated.scope, fault))
    } else {
        first_unknown_field_cause(policy).or_else(|| first_unknown_field_cause(parent_policy?))
    };

    AppliedPolicy {
        policy: policy.id.clone(),
        merged_with: parent_policy.map(|parent_policy| parent_policy.id.clone()),
        effect: translated.settings,
        faults: translated.faults,
        closing,
        shapes_clusters: !is_merged(policy) || has_cluster_settings(policy),
    }
}

/// What the translation of any policy kind yields.
struct TranslatedPolicy {
    settings: Option<PolicySettings>,
    faults: Vec<Diagnostic>,
    faults_close_targets: bool,
    /// The routes that the faults close. Non-HTTP routes are closed only by connection-level SecurityPolicy faults, or
    /// by a security or extension policy attached to the route itself.
    scope: FailClosedScope,
}

impl TranslatedPolicy {
    /// Leaves only the 500 of a policy that Envoy rejected, or that an API server would refuse: any of its settings may be
    /// harmful. It also closes the TCP, TLS and UDP routes that would lose a setting, and no others.
    fn drop_settings(&mut self, source: &PolicySource<'_>) {
        let concerns_connections = match source.policy.id.kind {
            RawKind::SecurityPolicy => source.spec.get("authorization").is_some(),
            RawKind::BackendTrafficPolicy => {
                has_cluster_settings(source.policy) || source.parent_policy.is_some_and(has_cluster_settings)
            }
            _ => false,
        };
        self.scope = route_scope(concerns_connections || source.context.is_layer4);
        self.settings = None;
        self.faults_close_targets = true;
    }
}

const fn is_refused(policy: &RawObject) -> bool {
    !policy.refusals.is_empty()
}

/// The refusal of a policy whose lists refer to too much data. Its `partial` translation has a fault at that reference.
fn with_too_much_data(partial: &TranslatedPolicy, policy: &RawObject, limits: Limits) -> TranslatedPolicy {
    let path = partial
        .faults
        .first()
        .map_or_else(|| FieldPath::field("spec"), |fault| fault.path.clone());
    let message = format!(
        "the policy refers to more than the limit of {} of Secrets and ConfigMaps, counted for each reference. Use \
         fewer or smaller ones, or ask an administrator to raise the annotation {} of the GatewayClass",
        Quantity::Bytes.show(limits.policy_data()),
        Setting::of(LimitScope::Route, Quantity::Bytes).annotation
    );
    let scope = match policy.id.kind {
        RawKind::SecurityPolicy => FailClosedScope::Routes,
        _ => partial.scope,
    };
    TranslatedPolicy {
        settings: None,
        faults: vec![Diagnostic::new(path, INVALID, message)],
        faults_close_targets: true,
        scope,
    }
}

fn translate_by_kind(view: &TrackedResources<'_>, source: &PolicySource<'_>) -> TranslatedPolicy {
    match source.policy.id.kind {
        RawKind::BackendTrafficPolicy => {
            let TrafficEffect {
                traffic,
                faults,
                closes,
            } = backend_traffic::translate(view, source);
            TranslatedPolicy {
                settings: Some(PolicySettings::Traffic(Box::new(traffic))),
                faults,
                faults_close_targets: closes,
                scope: FailClosedScope::HttpRoutes,
            }
        }
        RawKind::SecurityPolicy => {
            let SecurityEffect {
                features,
                faults,
                closes,
                concerns_connections,
            } = security::translate(view, source);
            TranslatedPolicy {
                settings: Some(PolicySettings::Security(Arc::new(features))),
                faults,
                faults_close_targets: closes,
                scope: route_scope(concerns_connections),
            }
        }
        RawKind::EnvoyExtensionPolicy => {
            let Extensions {
                features,
                faults,
                closes,
            } = extension::translate(view, source);
            TranslatedPolicy {
                settings: if closes {
                    None
                } else {
                    Some(PolicySettings::Extension(Arc::new(features)))
                },
                faults,
                faults_close_targets: closes,
                scope: route_scope(source.context.is_layer4),
            }
        }
        _ => TranslatedPolicy {
            settings: None,
            faults: Vec::new(),
            faults_close_targets: true,
            scope: FailClosedScope::HttpRoutes,
        },
    }
}

/// The scope of all routes, or of only the HTTP routes.
const fn route_scope(includes_layer4: bool) -> FailClosedScope {
    if includes_layer4 {
        FailClosedScope::Routes
    } else {
        FailClosedScope::HttpRoutes
    }
}

fn first_unknown_field_cause(policy: &RawObject) -> Option<FailClosedCause> {
    unknown_field_causes(policy).into_iter().next()
}

/// The result for a policy that can't be merged with its parent policy. Neither may be ignored, so its targets are
/// closed.
fn merge_failure(policy: &RawObject, parent_policy: &RawObject, error: &str) -> AppliedPolicy {
    let scope = route_scope(policy.id.kind == RawKind::SecurityPolicy);
    let path = FieldPath::field("mergeType").within("spec");
    let message = format!("can't be merged with {}: {error}", parent_policy.id);
    let fault = Diagnostic::new(path, INVALID, message);
    AppliedPolicy {
        policy: policy.id.clone(),
        merged_with: Some(parent_policy.id.clone()),
        effect: None,
        closing: Some(FailClosedCause::because_of(&policy.id, scope, &fault)),
        faults: vec![fault],
        shapes_clusters: true,
    }
}
