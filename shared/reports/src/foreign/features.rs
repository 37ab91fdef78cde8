//! The optional features of Gateway API that an HTTPRoute uses, and that its GatewayClass doesn't list.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::FEATURE_NOT_SUPPORTED;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_translate::decision::RouteKind;

use super::published::PublishedList;
use crate::facts::{ExplainContext, items_at, value_at};

/// The fields of a rule, each with the feature that it needs. Newer features are left out, since a controller may have
/// implemented one before it had a name.
const FEATURES: [(&str, &str); 12] = [
    ("matches[].method", "HTTPRouteMethodMatching"),
    ("matches[].queryParams[0]", "HTTPRouteQueryParamMatching"),
    ("filters[].cors", "HTTPRouteCORS"),
    ("filters[].requestMirror", "HTTPRouteRequestMirror"),
    ("filters[].requestRedirect.path", "HTTPRoutePathRedirect"),
    ("filters[].requestRedirect.port", "HTTPRoutePortRedirect"),
    ("filters[].requestRedirect.scheme", "HTTPRouteSchemeRedirect"),
    (
        "filters[].responseHeaderModifier",
        "HTTPRouteResponseHeaderModification",
    ),
    ("filters[].urlRewrite.hostname", "HTTPRouteHostRewrite"),
    ("filters[].urlRewrite.path", "HTTPRoutePathRewrite"),
    ("timeouts.backendRequest", "HTTPRouteBackendTimeout"),
    ("timeouts.request", "HTTPRouteRequestTimeout"),
];

/// A warning for each such field of `route` at `gateway`; `None` if the class lists no features, or it is no HTTPRoute.
pub(super) fn unsupported(
    context: &ExplainContext<'_>,
    route: &ReportedObject,
    gateway: &ObjectKey,
) -> Option<Vec<Problem>> {
    let copy = &context.adopted()?.outcome.resources;
    let class = &copy.gateways().get(gateway)?.spec.gateway_class_name;
    let supported = PublishedList::Features.of(&copy.gateway_classes().get(&ObjectKey::cluster(class))?.metadata)?;
    if supported.is_empty() || route.kind != RouteKind::Http.kind() {
        return None;
    }

    let manifest = context.route_manifest(RouteKind::Http, &route.object_key());
    let mut problems = Vec::new();
    for (index, rule) in items_at(&manifest, "spec.rules").iter().enumerate() {
        for (pattern, feature) in FEATURES.into_iter().filter(|(_, feature)| !supported.contains(feature)) {
            let fields = match pattern.split_once("[]") {
                Some((list, rest)) => (0..items_at(rule, list).len())
                    .map(|item| format!("{list}[{item}]{rest}"))
                    .collect(),
                None => vec![pattern.to_owned()],
            };
            if let Some(field) = fields.iter().find(|field| value_at(rule, field).is_some()) {
                let path = format!("spec.rules[{index}].{field}");
                let cause = format!(
                    "`status.supportedFeatures` of GatewayClass {class} lacks {feature}, so its controller may ignore \
                     the field or fail the rule's requests"
                );
                let fix = format!("remove `{path}`, or use a controller version that supports it");
                problems.push(FEATURE_NOT_SUPPORTED.problem(route.clone(), cause).at(path).fix(fix));
            }
        }
    }
    Some(problems)
}
