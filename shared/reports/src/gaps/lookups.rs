//! What a problem rests on: what was recorded with it, the columns of its code, and the references at its field.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::RawKind;
use gateway_findings::catalogue::{
    ATTACHED_TO_NOTHING, BACKEND_INVALID, NO_READY_ENDPOINTS, POLICY_UNFIT, SETTING_LEFT_OUT,
};
use gateway_findings::columns::{ProblemBasis, RequestEffect};
use gateway_findings::problem::{Problem, ProblemLookup};
use gateway_findings::report::ReportedObject;
use gateway_resources::reference_finder::{Reference, ReferenceMatching};
use gateway_translate::decision::RouteKind;

use super::settings::{FieldValue, depends_on_configuration, depends_on_envoy_proxy, field_of_object, field_values};
use crate::direct::reading::ObjectId;
use crate::facts::ExplainContext;
use crate::facts::sources::{direct_references, policies_by_named_target};

/// The look-ups of `problem`, in the answer about `subject` below `gateways`. The nearest come first.
pub(super) fn of(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    gateways: &[ObjectKey],
    problem: &Problem,
) -> Vec<ProblemLookup> {
    let columns = problem.columns();
    let mut lookups = vec![ProblemLookup::OwnField];
    let needs_envoy_proxy = depends_on_envoy_proxy(context, problem);
    for gateway in gateways {
        if needs_envoy_proxy || columns.rests_on(ProblemBasis::Listeners) {
            lookups.push(ProblemLookup::Referent(ObjectKind::Gateway, gateway.clone()));
        }
        if needs_envoy_proxy {
            lookups.extend(
                settings_of(context, gateway)
                    .into_iter()
                    .map(|(kind, key)| ProblemLookup::Referent(kind, key)),
            );
        }
    }
    lookups.extend_from_slice(&problem.lookups);
    if depends_on_configuration(context, problem) {
        lookups.push(ProblemLookup::Configuration);
    }

    let mut fields = field_values(context, problem);
    if columns.rests_on(ProblemBasis::AllowedRoutes) {
        lookups.extend(ObjectKind::named(&subject.kind).map(|kind| ProblemLookup::Object(kind, subject.object_key())));
        if let Some(namespace) = &problem.refers_to
            && fields
                .iter()
                .any(|allowed| allowed.value.get("from").is_some_and(|from| from == "Selector"))
        {
            lookups.push(ProblemLookup::Referent(ObjectKind::Namespace, namespace.key.clone()));
        }
    }
    if columns.rests_on(ProblemBasis::AllRoutes) {
        lookups.push(ProblemLookup::AllRoutes);
    }
    if problem.path.is_none() {
        if problem.code == ATTACHED_TO_NOTHING {
            lookups.push(ProblemLookup::AllTargets);
        }
        let object = &problem.object;
        fields.extend(field_of_object(
            &context.outcome.resources,
            &object.kind,
            &object.object_key(),
            "spec",
        ));
    }

    // A reference that doesn't resolve breaks its rule, so it can't cause such a problem.
    if columns.means(RequestEffect::RuleStillServes) || problem.code == SETTING_LEFT_OUT {
        return lookups;
    }
    for FieldValue { namespace, path, value } in &fields {
        for reference in Reference::all_in(value, path, ReferenceMatching::ByField) {
            add_reference(context, problem, &reference, namespace, &mut lookups);
        }
    }
    lookups
}

/// The class of `gateway`, the EnvoyProxy of that class, and its own.
pub(crate) fn settings_of(context: &ExplainContext<'_>, gateway: &ObjectKey) -> Vec<ObjectId> {
    let translation = &context.outcome.translation;
    let Some(gateway) = context.gateway(gateway) else {
        return Vec::new();
    };
    let class = gateway.gateway.spec.gateway_class_name.as_str();
    let of_class = translation
        .classes
        .get(class)
        .and_then(|class| Some(class.envoy_proxy.as_ref()?.key()));
    let mut objects = vec![(ObjectKind::GatewayClass, ObjectKey::cluster(class))];
    for proxy in of_class.into_iter().chain(gateway.own_envoy_proxy.clone()) {
        objects.push((ObjectKind::EnvoyProxy, proxy));
    }
    objects
}

/// Adds what it takes to resolve `reference` from `namespace`: the object, a ReferenceGrant, endpoints and certificates.
fn add_reference(
    context: &ExplainContext<'_>,
    problem: &Problem,
    reference: &Reference<'_>,
    namespace: &str,
    lookups: &mut Vec<ProblemLookup>,
) {
    let Some(kind) = ObjectKind::named(reference.kind) else {
        let is_registered = context
            .outcome
            .config
            .extension_kinds()
            .iter()
            .any(|known| known.kind == reference.kind);
        lookups.push(if is_registered {
            ProblemLookup::List(ObjectKind::Extension, String::new())
        } else {
            ProblemLookup::Configuration
        });
        return;
    };
    // These fields are wrong before anything is looked up.
    let field = problem
        .path
        .as_ref()
        .and_then(|path| path.strip_prefix(&reference.path));
    if matches!(field, Some(".group" | ".kind" | ".weight")) {
        return;
    }

    let key = reference.key(namespace);
    let lacks_grant = problem.lacks_grant || problem.columns().rests_on(ProblemBasis::Grant);
    if !lacks_grant {
        lookups.push(ProblemLookup::Referent(kind, key.clone()));
    }
    let is_parent = matches!(kind, ObjectKind::Gateway | ObjectKind::ListenerSet);
    if kind.names().namespaced && !is_parent && *key.namespace != *namespace {
        lookups.push(ProblemLookup::List(
            ObjectKind::ReferenceGrant,
            key.namespace.to_string(),
        ));
    }

    let is_used = !lacks_grant
        && !reference.path.starts_with("spec.target")
        && context.outcome.resources.metadata(reference.kind, &key).is_some();
    // A Route has its own code for a Service without endpoints. Any other referrer is just invalid.
    let is_route = ObjectKind::named(&problem.object.kind)
        .and_then(RouteKind::of)
        .is_some();
    let needs_endpoints = problem.code == NO_READY_ENDPOINTS || (is_used && !is_route && problem.is_error());
    if needs_endpoints && matches!(kind, ObjectKind::Service | ObjectKind::ServiceImport) {
        lookups.push(ProblemLookup::List(
            ObjectKind::EndpointSlice,
            key.namespace.to_string(),
        ));
    }
    if is_used && !is_parent && problem.columns().rests_on(ProblemBasis::Secret) {
        add_data_behind(context, problem, kind, key, lookups);
    }
}

/// Adds the Secrets and ConfigMaps that an object names, or that a BackendTLSPolicy on it does.
fn add_data_behind(
    context: &ExplainContext<'_>,
    problem: &Problem,
    kind: ObjectKind,
    key: ObjectKey,
    lookups: &mut Vec<ProblemLookup>,
) {
    let mut named = direct_references(context, kind.names().kind, &key);
    if [BACKEND_INVALID, POLICY_UNFIT].contains(&problem.code) {
        let by_backend = context
            .indexes
            .backend_tls_policies
            .once(|| policies_by_named_target(context, |policy| policy.id.kind == RawKind::BackendTlsPolicy));
        for (policy_kind, policy) in by_backend
            .get(&(kind.names().kind.to_owned(), key))
            .into_iter()
            .flatten()
        {
            named.extend(direct_references(context, policy_kind, policy));
        }
    }
    for (kind, key) in named {
        if let Some(kind @ (ObjectKind::Secret | ObjectKind::ConfigMap | ObjectKind::ClusterTrustBundle)) =
            ObjectKind::named(&kind)
        {
            lookups.push(ProblemLookup::Referent(kind, key));
        }
    }
}
