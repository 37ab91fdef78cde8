//! Explains objects that serve no traffic by themselves, such as a Service, Backend, Secret or EnvoyProxy: which
//! objects use them, what is wrong with those references, and their state at the proxies.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_resources::references::named_at;
use gateway_translate::status::backend::backend_status;

use super::rule::warming_of;
use crate::reports::certificate::in_pem;
use crate::reports::checks::backends::without_endpoints;
use crate::reports::facts::provenance::{Pieces, Provenance};
use crate::reports::facts::usage::{Usage, Users};
use crate::reports::facts::{Facts, concern, provenance, reference_at};
use crate::reports::findings::BACKEND_INVALID;
use crate::reports::layers::{delivery, snapshot, warming};
use crate::reports::question::Kind;
use crate::reports::report::{Finding, Layer, LayerName, Severity, Subject, UNUSED};
use crate::reports::words::{age, count, list};

/// The layers of the object `key` of `kind`; `None` if it doesn't exist.
pub(in crate::reports) fn layers(facts: &Facts<'_>, kind: ObjectKind, key: &ObjectKey) -> Option<Vec<Layer>> {
    let object = facts.outcome.resources.get(kind.names().kind, key);
    let usages = facts.usages(kind);
    let used = usages.get(key).filter(|usage| !usage.users.is_empty());
    let Some(Usage { users, clusters, is_shared, endpoints }) = used else {
        let may_be_there = facts.live.is_some() && kind.has(Capability::ReadByReference);
        return (object.is_some() || may_be_there).then(|| idle(object.and_then(|object| own_fault(facts, &object))));
    };
    let object = object?;
    let subject = facts.subject(kind.names().kind, key);
    // If the caller may not see a user's name, it may not see its faults either.
    let told: Users = users.iter().filter(|(kind, key)| facts.may_name(*kind, key)).cloned().collect();
    let attachment = Layer::yes(LayerName::Attachment, in_words(facts, &told, users.len() - told.len()));
    let findings = complaints(facts, &told, kind, &subject);
    let fit = |summary: String| match findings.iter().find(|finding| finding.severity == Severity::Error) {
        Some(worst) => Layer::no(LayerName::Ir, worst.cause.clone(), findings.clone()),
        None => Layer { findings: findings.clone(), ..Layer::yes(LayerName::Ir, summary) },
    };
    if kind.has(Capability::Backend) {
        let pieces = |clusters: &BTreeSet<String>| Pieces { clusters: clusters.clone(), ..Pieces::default() };
        let clusters: Provenance = clusters.iter().map(|(ir_key, names)| (Arc::clone(ir_key), pieces(names))).collect();
        return Some(vec![
            attachment,
            fit(format!("requests are sent to {}", count(*endpoints, "endpoint"))),
            snapshot::layer(facts, &subject, &clusters),
            delivery::layer(facts, &subject, &clusters),
            warming_of(facts, &subject, &clusters, !is_shared),
        ]);
    }
    let asked = users.iter().filter_map(|(kind, key)| Some((Kind::of(*kind)?, key.clone())));
    let fleets = concern::of_objects(facts, asked);
    let entries = provenance::entries_of(facts, fleets.keys());
    let certificate = certificate(&object, facts.outcome.resources.now());
    Some(vec![
        attachment,
        fit(certificate.unwrap_or_else(|| format!("used for {}", count(fleets.len(), "fleet")))),
        snapshot::layer(facts, &subject, &entries),
        delivery::layer(facts, &subject, &entries),
        warming::layer(facts, &subject, &entries),
    ])
}

/// The layers of an object that nothing refers to.
fn idle(fault: Option<Finding>) -> Vec<Layer> {
    let behind = Layer::without_configuration();
    let unfit = fault.map(|fault| Layer::no(LayerName::Ir, fault.cause.clone(), vec![fault]));
    let behind = behind.skip(usize::from(unfit.is_some()));
    std::iter::once(Layer::yes(LayerName::Attachment, UNUSED)).chain(unfit).chain(behind).collect()
}

/// The fault in an object's own status, whether or not it is used.
fn own_fault(facts: &Facts<'_>, object: &AnyObject) -> Option<Finding> {
    let AnyObject::Backend(backend) = object else { return None };
    let status = backend_status(&facts.outcome.resources, &facts.outcome.config, backend);
    let Some(refusal) = status.conditions.into_iter().find(|condition| condition.r#type != "Accepted") else {
        return without_endpoints(facts, backend);
    };
    Some(BACKEND_INVALID.found(facts.subject(object.row().names().kind, &object.key()), refusal.message))
}

fn in_words(facts: &Facts<'_>, told: &Users, untold: usize) -> String {
    let named = told.iter().map(|(kind, key)| facts.subject(kind.names().kind, key).to_string());
    let others = (untold > 0).then(|| format!("{untold} that you may not list"));
    format!("used by {}", list(named.chain(others), "and"))
}

/// The findings on `subject` itself and on the references to it from `users`.
fn complaints(facts: &Facts<'_>, users: &Users, wanted: ObjectKind, subject: &Subject) -> Vec<Finding> {
    let key = ObjectKey::new(&subject.namespace, &subject.name);
    let mut found: Vec<Finding> = Vec::new();
    for (kind, user) in users {
        let Some(asked) = Kind::of(*kind) else { continue };
        let manifest = facts.outcome.resources.get(kind.names().kind, user);
        let manifest = manifest.and_then(|object| object.manifest().ok()).unwrap_or_default();
        let speaks_of_it = |finding: &Finding| {
            let reference = finding.path.as_deref().and_then(|path| reference_at(&manifest, path));
            finding.object == *subject
                || reference.is_some_and(|(_, found)| named_at(found, &user.namespace, wanted).contains(&key))
        };
        let layers = super::layers(facts, asked, user).unwrap_or_default();
        let about = layers.into_iter().filter(|layer| matches!(layer.name, LayerName::Attachment | LayerName::Ir));
        found.extend(about.flat_map(|layer| layer.findings).filter(speaks_of_it));
    }
    found.sort_by_key(|finding| finding.severity);
    let mut seen = BTreeSet::new();
    found.retain(|finding| seen.insert((finding.object.clone(), finding.path.clone(), finding.cause.clone())));
    found
}

/// Describes the object's certificate: its names and expiry.
fn certificate(object: &AnyObject, now: Option<Timestamp>) -> Option<String> {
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
    let names = if certificate.names.is_empty() { "no hostname".to_owned() } else { list(&certificate.names, "and") };
    Some(format!("a certificate for {names}, valid until {}{left}", certificate.not_after))
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_resources::decode;

    use super::*;
    use crate::reports::explain;
    use crate::reports::facts::nameable::Nameable;
    use crate::reports::facts::sources::Sources;
    use crate::reports::question::Question;
    use crate::reports::report::Verdict;
    use gateway_pipeline as pipeline;

    const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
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

    /// What is said of an object of `shop`: attachment and IR.
    fn told(kind: ObjectKind, name: &str, nameable: Nameable) -> (Verdict, String, String) {
        let resources = decode::applied("f", MANIFESTS).objects.into_iter().map(|found| found.object).collect();
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let sources = Sources::default();
        let facts = Facts::new(&outcome, &sources, None).naming(nameable);
        let question = Question { kind: Kind::Used(kind), key: ObjectKey::new("shop", name), all: true };
        let report = explain(&question, &facts);
        (report.layers[1].verdict, report.layers[0].summary.clone(), report.layers[1].summary.clone())
    }

    #[test]
    fn who_uses_it_is_told_and_what_is_wrong_with_that() {
        let of = |kind, name| told(kind, name, Nameable::Everything);
        let used = |who: &str| format!("used by {who}");
        let checkout = used("HTTPRoute shop/checkout");
        let (verdict, by, what) = of(ObjectKind::Service, "cart");
        assert_eq!((verdict, &by, what.as_str()), (Verdict::Yes, &checkout, "requests are sent to 2 endpoints"));
        let (verdict, by, what) = of(ObjectKind::Service, "pay");
        assert_eq!((verdict, &by), (Verdict::No, &checkout), "{what}");
        assert!(what.contains("81"), "{what}");
        let (verdict, by, what) = of(ObjectKind::Secret, "broken");
        assert_eq!((verdict, by), (Verdict::No, used("Gateway shop/edge")), "{what}");
        let (verdict, by, _) = of(ObjectKind::Service, "alone");
        assert_eq!((verdict, by.as_str()), (Verdict::Unknown, "no served object refers to it"));
        assert_eq!(of(ObjectKind::Service, "gone").1, "there is no Service shop/gone");
    }

    #[test]
    fn who_may_not_list_routes_is_told_neither_their_names_nor_their_faults() {
        let (verdict, by, what) = told(ObjectKind::Service, "pay", Nameable::Only(BTreeSet::new()));
        assert_eq!((verdict, by.as_str()), (Verdict::Yes, "used by 1 that you may not list"), "{what}");
    }
}
