//! Certificates in use that expire soon: those of listeners, the CAs for clients and backends, and client certificates.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::certificate::{ExpiringCertificate, expiring_in_bundle, expiring_in_chain, in_pem};
use gateway_findings::catalogue::CERTIFICATE_EXPIRES;
use gateway_findings::problem::Problem;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::{age, list};
use gateway_ir::destination::{DestinationSetting, RouteDestination};
use gateway_ir::tls::TlsConfig;
use gateway_translate::decision::{ListenerDecision, ParentDecision, ParentOutcome};
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};

use crate::facts::ExplainContext;
use crate::traffic::services;

/// What a certificate is used for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Listener,
    ClientCa,
    BackendCa,
    Client,
}

impl Role {
    const fn name(self) -> &'static str {
        match self {
            Self::Listener => "certificate",
            Self::ClientCa | Self::BackendCa => "CA certificate",
            Self::Client => "client certificate",
        }
    }

    /// What happens after the certificate has expired.
    const fn consequence(self) -> &'static str {
        match self {
            Self::Listener => "the listeners that use it stop serving",
            Self::ClientCa => "Envoy rejects the client certificates that it signed",
            Self::BackendCa => "Envoy rejects the backends whose certificates it signed",
            Self::Client => "backends reject Envoy's connections",
        }
    }
}

/// The time of the query, in seconds since 1970.
fn now(context: &ExplainContext<'_>) -> Option<i64> {
    let translated_at = context.outcome.resources.now().map(|time| time.unix_seconds());
    context.live.and_then(|live| live.now).or(translated_at)
}

/// The problems for the certificates and the client CAs of `listener`.
pub(crate) fn listener_problems(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Vec<Problem> {
    if !listener.ready || listener.listener.tls.is_none() {
        return Vec::new();
    }
    let Some(tls) = context.terminated_tls(&gateway.ir_key, &listener.ir_name) else {
        return Vec::new();
    };
    // Each Route of the listener reports them.
    let problems = context.indexes.expiry_of_listeners.get(&listener.ir_name, || {
        let owner = context.subject(listener.parent.kind.kind(), &listener.parent.key);
        tls_problems(context, tls, Role::ClientCa, &owner)
    });
    problems.to_vec()
}

/// The problems for the certificates that a Route uses under `parent`, at its listeners and towards its backends.
pub(in crate::checks) fn route_problems(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    parent: &ParentDecision,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (decision, _, routes) in parent.attachments() {
        if let Some(listener) = context.listener(gateway, &decision.ir_name) {
            problems.extend(listener_problems(context, gateway, listener));
        }
        let mut destinations: Vec<&RouteDestination> = Vec::new();
        for route in routes {
            destinations.extend(route.destination.as_deref());
            destinations.extend(
                services::for_route(route)
                    .iter()
                    .filter_map(|service| service.destination),
            );
        }
        problems.extend(backend_problems(context, decision, &destinations));
    }
    for (decision, route) in parent.layer4_routes() {
        problems.extend(backend_problems(context, decision, route.destination().as_slice()));
    }
    without_duplicates(problems)
}

/// The problems on `subject`, which is `object`, if it holds a certificate in use.
pub(crate) fn holder_problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    object: &AnyObject,
) -> Vec<Problem> {
    let Some(now) = now(context) else { return Vec::new() };
    if !values(object).iter().any(|pem| expiring_in_chain(pem, now).is_some()) {
        return Vec::new();
    }

    // Only its use shows whether it is served, and whether another CA replaces it.
    let by_holder = context.indexes.expiry_of_holders.once(|| problems_by_holder(context));
    by_holder.get(subject).cloned().unwrap_or_default()
}

/// The problems for all certificates in use, by the object that holds them.
fn problems_by_holder(context: &ExplainContext<'_>) -> BTreeMap<ReportedObject, Vec<Problem>> {
    let translation = &context.outcome.translation;
    let mut problems = Vec::new();
    for gateway in translation.fleets.values().flat_map(|fleet| &fleet.gateways) {
        for listener in &gateway.listeners {
            problems.extend(listener_problems(context, gateway, listener));
        }
    }
    for parent in translation.routes.values().flat_map(|route| &route.parents) {
        if let ParentOutcome::Ours { gateway, .. } = &parent.outcome
            && let Some(gateway) = context.gateway(gateway)
        {
            problems.extend(route_problems(context, gateway, parent));
        }
    }

    let mut by_holder: BTreeMap<ReportedObject, Vec<Problem>> = BTreeMap::new();
    for problem in problems {
        let known = by_holder.entry(problem.object.clone()).or_default();
        if !known.contains(&problem) {
            known.push(problem);
        }
    }
    by_holder
}

fn without_duplicates(problems: Vec<Problem>) -> Vec<Problem> {
    let mut distinct = Vec::new();
    for problem in problems {
        if !distinct.contains(&problem) {
            distinct.push(problem);
        }
    }
    distinct
}

/// The problems for the backends of `destinations`, and for those in the shared clusters of `listener`.
fn backend_problems(
    context: &ExplainContext<'_>,
    listener: &ListenerDecision,
    destinations: &[&RouteDestination],
) -> Vec<Problem> {
    let mut settings: Vec<&DestinationSetting> = Vec::new();
    for destination in destinations {
        settings.extend(&destination.settings);
    }
    settings.extend(listener.clusters.iter().filter_map(|cluster| cluster.setting.as_ref()));

    let mut problems = Vec::new();
    for setting in settings {
        if let Some(upstream) = &setting.tls
            && let Some(backend) = &setting.metadata
        {
            let owner = context.subject(&backend.kind, &ObjectKey::new(&backend.namespace, &backend.name));
            problems.extend(tls_problems(context, &upstream.tls, Role::BackendCa, &owner));
        }
    }
    problems
}

/// The problems for the certificates of `tls`, which are the settings of `owner`. Its CAs have the role `ca_role`.
fn tls_problems(context: &ExplainContext<'_>, tls: &TlsConfig, ca_role: Role, owner: &ReportedObject) -> Vec<Problem> {
    let Some(now) = now(context) else { return Vec::new() };
    let mut problems = Vec::new();
    for (role, chains) in [
        (Role::Listener, &tls.certificates),
        (Role::Client, &tls.client_certificates),
    ] {
        for chain in chains {
            if let Some(expiring) = expiring_in_chain(chain.certificate.as_slice(), now) {
                // A certificate has the name of its Secret.
                let secret = match chain.name.split_once('/') {
                    Some((namespace, name)) => context.subject("Secret", &ObjectKey::new(namespace, name)),
                    None => owner.clone(),
                };
                problems.push(problem(context, secret, role, &expiring));
            }
        }
    }

    if let Some(bundle) = &tls.ca_certificate
        && !tls.allow_expired_certificate
        && let Some(expiring) = expiring_in_bundle(bundle.certificate.as_slice(), now)
    {
        let holder = ca_holder(context, &expiring, &owner.namespace).unwrap_or_else(|| owner.clone());
        problems.push(problem(context, holder, ca_role, &expiring));
    }
    problems
}

/// The values of `object` that may be PEM files.
fn values(object: &AnyObject) -> Vec<&[u8]> {
    match object {
        AnyObject::Secret(secret) => {
            let keys = secret.data.keys().chain(secret.string_data.keys());
            keys.filter_map(|key| secret.value(key)).collect()
        }
        AnyObject::ConfigMap(map) => map.data.values().map(String::as_bytes).collect(),
        AnyObject::ClusterTrustBundle(bundle) => vec![bundle.spec.trust_bundle.as_bytes()],
        _ => Vec::new(),
    }
}

/// The object in use that has the `expiring` CA, if the caller may see it. A bundle doesn't record its sources, so one
/// in `namespace` is preferred.
fn ca_holder(context: &ExplainContext<'_>, expiring: &ExpiringCertificate, namespace: &str) -> Option<ReportedObject> {
    let holders = context
        .indexes
        .certificate_holders
        .once(|| certificate_holders(context));
    let fingerprint = &expiring.certificate.fingerprint;
    let in_namespace = holders.get(&(fingerprint.clone(), Some(Arc::from(namespace))));
    let (kind, key) = in_namespace.or_else(|| holders.get(&(fingerprint.clone(), None)))?;
    Some(context.subject(kind.names().kind, key))
}

/// The fingerprint of a certificate, and a namespace; `None` for any.
type CertificatePlace = (String, Option<Arc<str>>);

/// The first object in use that has each certificate, of those that the caller may see.
fn certificate_holders(context: &ExplainContext<'_>) -> BTreeMap<CertificatePlace, (ObjectKind, ObjectKey)> {
    let mut holders = BTreeMap::new();
    for kind in [
        ObjectKind::ConfigMap,
        ObjectKind::ClusterTrustBundle,
        ObjectKind::Secret,
    ] {
        for key in context.usages(kind).keys().filter(|key| context.may_name(kind, key)) {
            let Some(object) = context.outcome.resources.get(kind.names().kind, key) else {
                continue;
            };
            for certificate in values(&object).into_iter().flat_map(in_pem) {
                for namespace in [Some(Arc::clone(&key.namespace)), None] {
                    let place = (certificate.fingerprint.clone(), namespace);
                    holders.entry(place).or_insert_with(|| (kind, key.clone()));
                }
            }
        }
    }
    holders
}

fn problem(
    context: &ExplainContext<'_>,
    holder: ReportedObject,
    role: Role,
    expiring: &ExpiringCertificate,
) -> Problem {
    let ExpiringCertificate {
        certificate,
        seconds_left,
        is_first,
    } = expiring;
    let is_ca = matches!(role, Role::ClientCa | Role::BackendCa);
    let what = if *is_first || is_ca {
        format!("the {}", role.name())
    } else {
        format!("a CA in the chain of the {}", role.name())
    };
    let end = &certificate.not_after;
    let when = match u64::try_from(*seconds_left) {
        Ok(seconds) => format!("expires in {}, at {end}; then", age(seconds)),
        Err(_) => format!("expired at {end}, so"),
    };
    let fix = if is_ca {
        "add the CA that replaces it to the bundle, and reissue the certificates that it signed"
    } else {
        "renew the certificate; if cert-manager or another issuer manages it, find out why that hasn't renewed it"
    };

    let cause = format!("{what} of {holder} {when} {}", role.consequence());
    let description = format!(
        "for {}, issued by {}",
        list(&certificate.names, "and"),
        certificate.issuer
    );
    let mut problem = CERTIFICATE_EXPIRES
        .problem(holder, cause)
        .fact("certificate", description)
        .fix(fix);
    // The cluster may have a renewed certificate, and unchanged files must keep passing a pipeline.
    if context.live.is_none() && context.cluster_read().is_none() {
        problem.severity = Severity::Info;
    }
    problem
}
