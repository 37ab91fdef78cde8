//! Decides whether a finding may only be the effect of something that couldn't be read.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_findings::catalogue::{self, FindingType, has_code};
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_resources::references::referenced_by_value;
use gateway_translate::decision::RouteKind;
use gateway_translate::fleets::fleet::GatewayContext;
use serde_json::Value;

use super::dependencies::{depends_on_configuration, depends_on_envoy_proxy};
use super::reading::UnreadObjects;
use crate::facts::{ExplainContext, reference_or_value_at};

/// The findings that depend on the listeners of a Gateway, or on its other Routes.
const DEPEND_ON_GATEWAY: [FindingType; 14] = [
    catalogue::NO_SUCH_SECTION,
    catalogue::NO_SUCH_PORT,
    catalogue::NO_COMMON_HOSTNAME,
    catalogue::NAMESPACE_NOT_ALLOWED,
    catalogue::KIND_NOT_ALLOWED,
    catalogue::LISTENER_CONFLICT,
    catalogue::NO_ROUTES,
    catalogue::SHADOWED,
    catalogue::USELESS_REDIRECT,
    catalogue::CALLBACK_NOT_ROUTED,
    catalogue::NO_EFFECT_ON_TARGET,
    catalogue::SETTING_OF_PORT,
    catalogue::PREFLIGHT_NOT_ROUTED,
    catalogue::CERTIFICATE_FOR_ANOTHER_NAME,
];

/// The findings that a Route in any namespace can make untrue.
const DEPEND_ON_ALL_ROUTES: [FindingType; 3] = [
    catalogue::USELESS_REDIRECT,
    catalogue::CALLBACK_NOT_ROUTED,
    catalogue::PREFLIGHT_NOT_ROUTED,
];

/// What is unknown about the Gateways that serve an object.
#[derive(Default)]
pub(super) struct UnreadAncestors {
    /// Why one of them is unknown.
    pub(super) gateway: Option<String>,
    /// Why the class or an EnvoyProxy of one is unknown.
    pub(super) settings: Option<String>,
}

impl UnreadAncestors {
    /// What is unknown about `gateways`. Each field gets the first reason that is found.
    pub(super) fn for_gateways(context: &ExplainContext<'_>, gateways: &[ObjectKey]) -> Self {
        let mut translated = gateways
            .iter()
            .filter_map(|key| context.outcome.translation.gateway(key));
        Self {
            gateway: gateways
                .iter()
                .find_map(|key| context.why_unread(ObjectKind::Gateway, key)),
            settings: translated.find_map(|gateway| why_settings_unread(context, gateway)),
        }
    }

    /// Why a Gateway is unknown, or else why its settings are.
    pub(super) fn any(&self) -> Option<String> {
        self.gateway.as_ref().or(self.settings.as_ref()).cloned()
    }
}

/// Why the class of `gateway`, the EnvoyProxy of that class, or its own EnvoyProxy is unknown.
fn why_settings_unread(context: &ExplainContext<'_>, gateway: &GatewayContext) -> Option<String> {
    let class_name = gateway.gateway.spec.gateway_class_name.as_str();
    if let Some(why) = context.why_unread(ObjectKind::GatewayClass, &ObjectKey::cluster(class_name)) {
        return Some(why);
    }
    if let Some(class) = context.outcome.translation.classes.get(class_name)
        && let Some(proxy) = &class.envoy_proxy
        && let Some(why) = context.why_unread(ObjectKind::EnvoyProxy, &proxy.key())
    {
        return Some(why);
    }
    context.why_unread(ObjectKind::EnvoyProxy, gateway.own_envoy_proxy.as_ref()?)
}

/// Whether `finding`, in the answer about `subject` below `gateway`, may be the effect of something unread.
pub(crate) fn is_uncertain(
    context: &ExplainContext<'_>,
    gateway: Option<&ObjectKey>,
    subject: &ReportedObject,
    finding: &Finding,
) -> bool {
    let Some(reading) = context.cluster_read() else {
        return false;
    };
    let ancestors = UnreadAncestors::for_gateways(context, gateway.cloned().as_slice());
    why_uncertain(context, &reading.unread, &ancestors, subject, finding).is_some()
}

/// Why `finding`, in the answer about `subject`, may be untrue. It is the first unread thing that the finding depends on.
pub(super) fn why_uncertain(
    context: &ExplainContext<'_>,
    unread: &UnreadObjects,
    ancestors: &UnreadAncestors,
    subject: &ReportedObject,
    finding: &Finding,
) -> Option<String> {
    let key = finding.object.object_key();
    if let Some(kind) = ObjectKind::named(&finding.object.kind)
        && let Some(why) = context.why_unread(kind, &key)
    {
        return Some(why);
    }
    if let Some(why) = unread_settings(context, unread, ancestors, finding) {
        return Some(why);
    }

    let object = context.outcome.resources.get(&finding.object.kind, &key);
    let manifest = object.and_then(|object| object.manifest().ok()).unwrap_or_default();
    if depends_on_namespace_labels(finding, &manifest)
        && let Some(why) = context.why_unread(ObjectKind::Namespace, &ObjectKey::cluster(&subject.namespace))
    {
        return Some(why);
    }
    if depends_on_other_routes(finding)
        && let Some(why) = unread.of_routing()
    {
        return Some(why);
    }

    unread_reference(context, unread, finding, &manifest).or_else(|| unread_object_in_cause(context, unread, finding))
}

/// Why a Gateway, an EnvoyProxy or the control plane's configuration is unknown, if `finding` depends on it.
fn unread_settings(
    context: &ExplainContext<'_>,
    unread: &UnreadObjects,
    ancestors: &UnreadAncestors,
    finding: &Finding,
) -> Option<String> {
    if let Some(why) = &ancestors.gateway
        && has_code(finding, &DEPEND_ON_GATEWAY)
    {
        return Some(why.clone());
    }
    if let Some(why) = ancestors.any()
        && depends_on_envoy_proxy(context, finding)
    {
        return Some(why);
    }
    if let Some(why) = &unread.configuration
        && depends_on_configuration(context, finding)
    {
        return Some(why.clone());
    }
    None
}

/// Whether `finding` rejects a namespace, and its object's `manifest` has a selector.
fn depends_on_namespace_labels(finding: &Finding, manifest: &Value) -> bool {
    has_code(finding, &[catalogue::NAMESPACE_NOT_ALLOWED]) && manifest.to_string().contains("Selector")
}

fn depends_on_other_routes(finding: &Finding) -> bool {
    let selects_nothing = has_code(finding, &[catalogue::ATTACHED_TO_NOTHING]) && finding.path.is_none();
    selects_nothing || has_code(finding, &DEPEND_ON_ALL_ROUTES)
}

/// Why an object that the cause of `finding` names is unknown. The reference to it may be in another object than the
/// finding's, and then only the cause names it.
fn unread_object_in_cause(context: &ExplainContext<'_>, unread: &UnreadObjects, finding: &Finding) -> Option<String> {
    if is_missing_grant(finding) {
        return None;
    }
    for ((kind, key), _) in unread.failed() {
        if finding.cause.contains(&format!("{} {key}", kind.names().kind))
            && let Some(why) = context.why_unread(*kind, key)
        {
            return Some(why);
        }
    }
    None
}

/// Whether the finding holds no matter whether the referenced object exists.
fn is_missing_grant(finding: &Finding) -> bool {
    has_code(
        finding,
        &[catalogue::REFERENCE_NOT_PERMITTED, catalogue::CERTIFICATE_NOT_PERMITTED],
    )
}

/// Why a reference at, around or below the finding's field of `manifest` may resolve after all.
fn unread_reference(
    context: &ExplainContext<'_>,
    unread: &UnreadObjects,
    finding: &Finding,
    manifest: &Value,
) -> Option<String> {
    let path = match finding.path.as_deref() {
        Some(path) if !path.starts_with("spec.kubernetesService") => path,
        _ => "spec",
    };
    let field = reference_or_value_at(manifest, path)?;

    if let Some(kind) = field.get("kind").and_then(Value::as_str)
        && ObjectKind::named(kind).is_none()
    {
        return unread_custom_kind(context, unread, kind);
    }
    for kind in ObjectKind::ALL.iter().copied() {
        for key in referenced_by_value(field, &finding.object.namespace, kind) {
            let key = if kind.names().namespaced {
                key
            } else {
                ObjectKey::cluster(&key.name)
            };
            if let Some(why) = unread_for_reference(context, unread, finding, kind, &key) {
                return Some(why);
            }
        }
    }
    None
}

/// Why the objects of an extension server's `kind` are unknown, or else why it is unknown whether a server has that kind.
fn unread_custom_kind(context: &ExplainContext<'_>, unread: &UnreadObjects, kind: &str) -> Option<String> {
    let extension_kinds = context.outcome.config.extension_kinds();
    if extension_kinds.iter().any(|registered| registered.kind == kind) {
        unread.list(ObjectKind::Extension, "")
    } else {
        unread.configuration.clone()
    }
}

/// Why something is unknown that the reference to one object needs: the object, a ReferenceGrant, or its endpoints.
fn unread_for_reference(
    context: &ExplainContext<'_>,
    unread: &UnreadObjects,
    finding: &Finding,
    kind: ObjectKind,
    key: &ObjectKey,
) -> Option<String> {
    if !is_missing_grant(finding)
        && let Some(why) = context.why_unread(kind, key)
    {
        return Some(why);
    }

    let is_parent = matches!(kind, ObjectKind::Gateway | ObjectKind::ListenerSet);
    let needs_grant = kind.names().namespaced && !is_parent && *key.namespace != *finding.object.namespace;
    if needs_grant && let Some(why) = unread.list(ObjectKind::ReferenceGrant, &key.namespace) {
        return Some(why);
    }

    let has_slices = matches!(kind, ObjectKind::Service | ObjectKind::ServiceImport);
    if has_slices && may_be_about_endpoints(context, finding, kind, key) {
        return unread.list(ObjectKind::EndpointSlice, &key.namespace);
    }
    None
}

/// Whether `finding` may be the effect of a Service or ServiceImport that has no endpoints.
fn may_be_about_endpoints(context: &ExplainContext<'_>, finding: &Finding, kind: ObjectKind, key: &ObjectKey) -> bool {
    if has_code(finding, &[catalogue::NO_READY_ENDPOINTS]) {
        return true;
    }
    // A Route has its own code for a Service without endpoints. Any other referrer is just invalid.
    let is_route = ObjectKind::named(&finding.object.kind)
        .and_then(RouteKind::of)
        .is_some();
    let is_at_backend = finding
        .path
        .as_ref()
        .is_some_and(|path| !path.starts_with("spec.target"));
    let exists = context.outcome.resources.metadata(kind.names().kind, key).is_some();
    !is_route && finding.severity == Severity::Error && is_at_backend && exists
}
