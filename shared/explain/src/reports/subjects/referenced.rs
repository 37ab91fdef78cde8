//! Explains objects that serve no traffic by themselves, such as a Service, Backend, Secret or EnvoyProxy: which
//! objects use them, what is wrong with those references, and their state at the proxies.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_resources::references::referenced_by_value;
use gateway_translate::status::backend::backend_status;

use super::rule::warming_of;
use crate::reports::certificate::in_pem;
use crate::reports::checks::backends::without_endpoints;
use crate::reports::facts::provenance::{GeneratedResources, Provenance};
use crate::reports::facts::usage::{Usage, Users};
use crate::reports::facts::{ExplainContext, concern, provenance, reference_at};
use crate::reports::findings::BACKEND_INVALID;
use crate::reports::layers::{delivery, snapshot, warming};
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use crate::reports::words::{age, count, list};

/// The layers of the object `key` of `kind`; `None` if it doesn't exist.
pub(in crate::reports) fn layers(
    context: &ExplainContext<'_>,
    kind: ObjectKind,
    key: &ObjectKey,
) -> Option<Vec<Layer>> {
    let object = context.outcome.resources.get(kind.names().kind, key);
    let usages = context.usages(kind);
    let used = usages.get(key).filter(|usage| !usage.users.is_empty());
    let Some(Usage {
        users,
        clusters,
        is_shared,
        endpoints,
    }) = used
    else {
        let may_be_there = context.live.is_some() && kind.has(Capability::ReadByReference);
        return (object.is_some() || may_be_there)
            .then(|| unused_layers(object.and_then(|object| own_fault(context, &object))));
    };
    let object = object?;
    let subject = context.subject(kind.names().kind, key);
    // If the caller may not see a user's name, it may not see its faults either.
    let visible: Users = users
        .iter()
        .filter(|(kind, key)| context.may_name(*kind, key))
        .cloned()
        .collect();
    let attachment = Layer::yes(
        LayerName::Attachment,
        describe_users(context, &visible, users.len() - visible.len()),
    );
    let findings = reference_findings(context, &visible, kind, &subject);
    let fit = |summary: String| match findings.iter().find(|finding| finding.severity == Severity::Error) {
        Some(worst) => Layer::no(LayerName::Ir, worst.cause.clone(), findings.clone()),
        None => Layer {
            findings: findings.clone(),
            ..Layer::yes(LayerName::Ir, summary)
        },
    };
    if kind.has(Capability::Backend) {
        let generated = |clusters: &BTreeSet<String>| GeneratedResources {
            clusters: clusters.clone(),
            ..GeneratedResources::default()
        };
        let clusters: Provenance = clusters
            .iter()
            .map(|(ir_key, names)| (Arc::clone(ir_key), generated(names)))
            .collect();
        return Some(vec![
            attachment,
            fit(format!("requests are sent to {}", count(*endpoints, "endpoint"))),
            snapshot::layer(context, &subject, &clusters),
            delivery::layer(context, &subject, &clusters),
            warming_of(context, &subject, &clusters, !is_shared),
        ]);
    }
    let queried = users
        .iter()
        .filter_map(|(kind, key)| Some((ExplainKind::of(*kind)?, key.clone())));
    let fleets = concern::of_objects(context, queried);
    let entries = provenance::listeners_and_routes_of(context, fleets.keys());
    let certificate = describe_certificate(&object, context.outcome.resources.now());
    Some(vec![
        attachment,
        fit(certificate.unwrap_or_else(|| format!("used for {}", count(fleets.len(), "fleet")))),
        snapshot::layer(context, &subject, &entries),
        delivery::layer(context, &subject, &entries),
        warming::layer(context, &subject, &entries),
    ])
}

/// The layers of an object that nothing refers to.
fn unused_layers(fault: Option<Finding>) -> Vec<Layer> {
    let later = Layer::without_configuration();
    let unfit = fault.map(|fault| Layer::no(LayerName::Ir, fault.cause.clone(), vec![fault]));
    let later = later.skip(usize::from(unfit.is_some()));
    std::iter::once(Layer::unused()).chain(unfit).chain(later).collect()
}

/// The fault in an object's own status, whether or not it is used.
fn own_fault(context: &ExplainContext<'_>, object: &AnyObject) -> Option<Finding> {
    let AnyObject::Backend(backend) = object else {
        return None;
    };
    let status = backend_status(&context.outcome.resources, &context.outcome.config, backend);
    let Some(refusal) = status
        .conditions
        .into_iter()
        .find(|condition| condition.r#type != "Accepted")
    else {
        return without_endpoints(context, backend);
    };
    Some(BACKEND_INVALID.found(
        context.subject(object.row().names().kind, &object.key()),
        refusal.message,
    ))
}

fn describe_users(context: &ExplainContext<'_>, visible: &Users, hidden: usize) -> String {
    let named = visible
        .iter()
        .map(|(kind, key)| context.subject(kind.names().kind, key).to_string());
    let others = (hidden > 0).then(|| format!("{hidden} that you may not list"));
    format!("used by {}", list(named.chain(others), "and"))
}

/// The findings on `subject` itself and on the references to it from `users`.
fn reference_findings(
    context: &ExplainContext<'_>,
    users: &Users,
    wanted: ObjectKind,
    subject: &ReportedObject,
) -> Vec<Finding> {
    let key = subject.object_key();
    let mut found: Vec<Finding> = Vec::new();
    for (kind, user) in users {
        let Some(user_kind) = ExplainKind::of(*kind) else {
            continue;
        };
        let manifest = context.outcome.resources.get(kind.names().kind, user);
        let manifest = manifest.and_then(|object| object.manifest().ok()).unwrap_or_default();
        let is_about_subject = |finding: &Finding| {
            let reference = finding.path.as_deref().and_then(|path| reference_at(&manifest, path));
            finding.object == *subject
                || reference
                    .is_some_and(|(_, found)| referenced_by_value(found, &user.namespace, wanted).contains(&key))
        };
        let layers = super::layers(context, user_kind, user).unwrap_or_default();
        let about = layers
            .into_iter()
            .filter(|layer| matches!(layer.name, LayerName::Attachment | LayerName::Ir));
        found.extend(about.flat_map(|layer| layer.findings).filter(is_about_subject));
    }
    found.sort_by_key(|finding| finding.severity);
    let mut seen = BTreeSet::new();
    found.retain(|finding| seen.insert((finding.object.clone(), finding.path.clone(), finding.cause.clone())));
    found
}

/// Describes the object's certificate: its names and expiry.
fn describe_certificate(object: &AnyObject, now: Option<Timestamp>) -> Option<String> {
    let pem = match object {
        AnyObject::Secret(secret) => secret.value("tls.crt").or_else(|| secret.value("ca.crt"))?.to_vec(),
        AnyObject::ConfigMap(map) => map.data.get("ca.crt")?.clone().into_bytes(),
        _ => return None,
    };
    let certificate = in_pem(&pem).into_iter().next()?;
    let left = certificate.not_after.parse::<Timestamp>().ok().zip(now);
    let left = left.map(|(end, now)| end.unix_seconds().saturating_sub(now.unix_seconds()));
    let left = match left.map(u64::try_from) {
        Some(Ok(seconds)) => format!(", in {}", age(seconds)),
        Some(Err(_)) => ", expired".to_owned(),
        None => String::new(),
    };
    let names = if certificate.names.is_empty() {
        "no hostname".to_owned()
    } else {
        list(&certificate.names, "and")
    };
    Some(format!(
        "a certificate for {names}, valid until {}{left}",
        certificate.not_after
    ))
}

#[cfg(test)]
mod tests {
    use gateway_resources::decode;

    use super::*;
    use crate::fixtures::{translate, with_class};
    use crate::reports::explain;
    use crate::reports::facts::sources::Sources;
    use crate::reports::facts::visibility::VisibleObjects;
    use crate::reports::question::ExplainQuery;
    use crate::reports::report::Verdict;

    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  listeners:
  - {name: http, port: 80, protocol: HTTP}
  - {name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: broken}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{name: cart, port: 80}]}, {matches: [{path: {value: /pay}}], backendRefs: [{name: pay, port: 81}]}]
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {clusterIP: 10.96.0.1, ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.1.0.1], conditions: {ready: true}}, {addresses: [10.1.0.2], conditions: {ready: true}}]
---
apiVersion: v1
kind: Service
metadata: {name: pay, namespace: shop}
spec: {clusterIP: 10.96.0.2, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: alone, namespace: shop}
spec: {clusterIP: 10.96.0.3, ports: [{port: 80}]}
---
apiVersion: v1
kind: Secret
metadata: {name: broken, namespace: shop}
type: kubernetes.io/tls
stringData: {tls.crt: x, tls.key: y}
";

    /// The IR verdict of an object of `shop`, and the summaries of its attachment and IR layers.
    fn explain_object(kind: ObjectKind, name: &str, visible: VisibleObjects) -> (Verdict, String, String) {
        let outcome = translate(decode::applied("f", &with_class(MANIFESTS)));
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, None).with_visibility(visible);
        let question = ExplainQuery {
            kind: ExplainKind::Used(kind),
            key: ObjectKey::new("shop", name),
            all: true,
        };
        let report = explain(&question, &context);
        (
            report.layers[1].verdict,
            report.layers[0].summary.clone(),
            report.layers[1].summary.clone(),
        )
    }

    #[test]
    fn referenced_object_lists_its_users_and_the_faults_of_their_references() {
        let of = |kind, name| explain_object(kind, name, VisibleObjects::Everything);
        let used = |who: &str| format!("used by {who}");
        let checkout = used("HTTPRoute shop/checkout");
        let (verdict, by, what) = of(ObjectKind::Service, "cart");
        assert_eq!(
            (verdict, &by, what.as_str()),
            (Verdict::Yes, &checkout, "requests are sent to 2 endpoints")
        );
        let (verdict, by, what) = of(ObjectKind::Service, "pay");
        assert_eq!((verdict, &by), (Verdict::No, &checkout), "{what}");
        assert!(what.contains("81"), "{what}");
        let (verdict, by, what) = of(ObjectKind::Secret, "broken");
        assert_eq!((verdict, by), (Verdict::No, used("Gateway shop/edge")), "{what}");
        let (verdict, by, _) = of(ObjectKind::Service, "alone");
        assert_eq!(
            (verdict, by.as_str()),
            (Verdict::Unknown, "no served object refers to it")
        );
        assert_eq!(of(ObjectKind::Service, "gone").1, "there is no Service shop/gone");
    }

    #[test]
    fn caller_who_may_not_list_routes_sees_neither_their_names_nor_faults() {
        let (verdict, by, what) = explain_object(ObjectKind::Service, "pay", VisibleObjects::Only(BTreeSet::new()));
        assert_eq!(
            (verdict, by.as_str()),
            (Verdict::Yes, "used by 1 that you may not list"),
            "{what}"
        );
    }
}
