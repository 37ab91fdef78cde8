//! Decides whether a finding may only be the effect of something that couldn't be read.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_resources::references::referenced_by_value;
use gateway_translate::decision::RouteKind;
use serde_json::Value;

use super::dependencies::{depends_on_configuration, depends_on_envoy_proxy};
use super::reading::UnreadObjects;
use crate::reports::facts::{ExplainContext, reference_at, value_at};
use crate::reports::findings::{self as catalogue, FindingType, has_code};
use crate::reports::report::{Finding, ReportedObject, Severity};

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
    pub(super) fn of<'k>(context: &ExplainContext<'_>, gateways: impl Iterator<Item = &'k ObjectKey>) -> Self {
        let mut ancestors = Self::default();
        let translation = &context.outcome.translation;
        for key in gateways {
            ancestors.gateway = ancestors
                .gateway
                .or_else(|| context.why_unread(ObjectKind::Gateway, key));
            let Some(gateway_context) = translation.gateway(key) else {
                continue;
            };
            let class = gateway_context.gateway.spec.gateway_class_name.as_str();
            let of_class = translation
                .classes
                .get(class)
                .and_then(|it| it.envoy_proxy.as_ref())
                .map(|it| it.key());
            let mut proxies = of_class.iter().chain(&gateway_context.own_envoy_proxy);
            ancestors.settings = ancestors
                .settings
                .or_else(|| context.why_unread(ObjectKind::GatewayClass, &ObjectKey::cluster(class)))
                .or_else(|| proxies.find_map(|key| context.why_unread(ObjectKind::EnvoyProxy, key)));
        }
        ancestors
    }
}

/// Why `finding`, in the answer about `subject`, may be untrue.
pub(super) fn why_uncertain(
    context: &ExplainContext<'_>,
    unread: &UnreadObjects,
    ancestors: &UnreadAncestors,
    subject: &ReportedObject,
    finding: &Finding,
) -> Option<String> {
    let Finding {
        object, path, cause, ..
    } = finding;
    let key = object.object_key();
    let manifest = context
        .outcome
        .resources
        .get(&object.kind, &key)
        .and_then(|it| it.manifest().ok());
    let manifest = manifest.unwrap_or_default();
    let of_object = || context.why_unread(ObjectKind::named(&object.kind)?, &key);
    let of_gateway = || {
        ancestors
            .gateway
            .clone()
            .filter(|_| has_code(finding, &DEPEND_ON_GATEWAY))
    };
    let of_envoy_proxy = || {
        let why = ancestors.gateway.clone().or_else(|| ancestors.settings.clone());
        why.filter(|_| depends_on_envoy_proxy(context, finding))
    };
    let of_configuration = || {
        unread
            .configuration
            .clone()
            .filter(|_| depends_on_configuration(context, finding))
    };
    let of_labels = || {
        let selects =
            has_code(finding, &[catalogue::NAMESPACE_NOT_ALLOWED]) && manifest.to_string().contains("Selector");
        context
            .why_unread(ObjectKind::Namespace, &ObjectKey::cluster(&subject.namespace))
            .filter(|_| selects)
    };
    let of_other_routes = || {
        let selects_nothing = has_code(finding, &[catalogue::ATTACHED_TO_NOTHING]) && path.is_none();
        unread
            .of_routing()
            .filter(|_| selects_nothing || has_code(finding, &DEPEND_ON_ALL_ROUTES))
    };
    // The reference may be in an object between this one and the unread one. Only the cause then names the latter.
    let of_named = || {
        let mut named = unread
            .failed()
            .filter(|((kind, key), _)| cause.contains(&format!("{} {key}", kind.names().kind)));
        named
            .find_map(|((kind, key), _)| context.why_unread(*kind, key))
            .filter(|_| !is_missing_grant(finding))
    };
    of_object()
        .or_else(of_gateway)
        .or_else(of_envoy_proxy)
        .or_else(of_configuration)
        .or_else(of_labels)
        .or_else(of_other_routes)
        .or_else(|| unread_reference(context, unread, finding, &manifest))
        .or_else(of_named)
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
    let own = &finding.object.namespace;
    let path = finding.path.as_deref().unwrap_or("spec");
    let path = if path.starts_with("spec.kubernetesService") {
        "spec"
    } else {
        path
    };
    let field = reference_at(manifest, path)
        .map(|(_, reference)| reference)
        .or_else(|| value_at(manifest, path))?;
    let named_kind = field
        .get("kind")
        .and_then(Value::as_str)
        .filter(|kind| ObjectKind::named(kind).is_none());
    if let Some(kind) = named_kind {
        let is_of_a_server = context
            .outcome
            .config
            .extension_kinds()
            .iter()
            .any(|it| it.kind == kind);
        return if is_of_a_server {
            unread.list(ObjectKind::Extension, "")
        } else {
            unread.configuration.clone()
        };
    }
    // A Route has its own code for a Service without endpoints. Any other referrer is just invalid.
    let is_route = ObjectKind::named(&finding.object.kind)
        .and_then(RouteKind::of)
        .is_some();
    let needs_endpoints =
        !is_route && finding.severity == Severity::Error && finding.path.is_some() && !path.starts_with("spec.target");
    let may_lack_endpoints = |kind: ObjectKind, key: &ObjectKey| {
        let exists = context.outcome.resources.metadata(kind.names().kind, key).is_some();
        has_code(finding, &[catalogue::NO_READY_ENDPOINTS]) || (needs_endpoints && exists)
    };
    let doubt = |kind: ObjectKind, key: ObjectKey| {
        let key = if kind.names().namespaced {
            key
        } else {
            ObjectKey::cluster(&key.name)
        };
        let is_parent = matches!(kind, ObjectKind::Gateway | ObjectKind::ListenerSet);
        let needs_a_grant = kind.names().namespaced && !is_parent && *key.namespace != **own;
        let has_slices = matches!(kind, ObjectKind::Service | ObjectKind::ServiceImport);
        context
            .why_unread(kind, &key)
            .filter(|_| !is_missing_grant(finding))
            .or_else(|| {
                unread
                    .list(ObjectKind::ReferenceGrant, &key.namespace)
                    .filter(|_| needs_a_grant)
            })
            .or_else(|| {
                unread
                    .list(ObjectKind::EndpointSlice, &key.namespace)
                    .filter(|_| has_slices && may_lack_endpoints(kind, &key))
            })
    };
    ObjectKind::ALL.iter().find_map(|kind| {
        referenced_by_value(field, own, *kind)
            .into_iter()
            .find_map(|key| doubt(*kind, key))
    })
}
