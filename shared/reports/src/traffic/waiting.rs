//! What a starting proxy, a warming listener or a warming cluster waits for.

use std::collections::BTreeSet;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::config_source::ConfigSourceSpecifier;
use envoy_types::pb::envoy::config::core::v3::{TransportSocket, transport_socket};
use envoy_types::pb::envoy::config::listener::v3::{FilterChain, Listener};
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::common_tls_context::ValidationContextType;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::{
    CommonTlsContext, DownstreamTlsContext, SdsSecretConfig, UpstreamTlsContext,
};
use gateway_evidence::live::{AdminFacts, MaybeKnown};
use gateway_findings::catalogue::{self, FindingType};
use gateway_findings::problem::Problem;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{PlainName, dns_names};
use prost::Message as _;

use crate::facts::ExplainContext;
use crate::facts::index::route_configurations;
use crate::facts::localities::object_in_metadata;
use crate::facts::provenance::GeneratedResources;
use crate::indexes::values::{ProxyId, WaitReason};

const DNS_FIX: &str =
    "make the DNS server in the proxy's /etc/resolv.conf reachable, and check that it resolves the name";
const SECRET_FIX: &str = "create the secret, or start the SDS server that provides it";
const HEALTH_FIX: &str = "make the endpoints respond to the health check, or lower `healthCheck.active.timeout`";
const RETRY_FIX: &str = "retry in a moment; `kubectl gateway proxies` shows what the proxy has received";

/// The `problems` of the proxy `node`, where those about warming resources say what Envoy waits for.
pub(crate) fn with_causes(
    context: &ExplainContext<'_>,
    id: &ProxyId,
    generated: &GeneratedResources,
    node: &str,
    admin: &AdminFacts,
    mut problems: Vec<Problem>,
) -> Vec<Problem> {
    let ir_key = &id.ir_key;
    let Some(first) = problems.first() else { return problems };
    let Ok(table) = context.table(ir_key) else {
        return problems;
    };
    let proxy = WaitingProxy {
        context,
        table,
        generated,
        id,
        node,
        admin,
        subject: first.object.clone(),
    };

    if is_starting(admin) {
        let mut problem = proxy.blocked_start();
        // A proxy without listeners isn't ready, so the others get all requests.
        if another_listens(context, ir_key) {
            problem.severity = Severity::Warning;
        }
        return vec![problem];
    }

    replace_problems(&mut problems, catalogue::CLUSTER_WARMING, || proxy.warming_cluster());
    replace_problems(&mut problems, catalogue::NO_HEALTHY_ENDPOINT, || {
        proxy.unresolved_clusters()
    });
    replace_problems(&mut problems, catalogue::LISTENER_WARMING, || proxy.warming_listener());
    problems
}

/// Replaces all `problems` of one type with the one that `explain` gives, which comes first and keeps their severity.
fn replace_problems(problems: &mut Vec<Problem>, definition: FindingType, explain: impl FnOnce() -> Option<Problem>) {
    let Some(replaced) = problems.iter().find(|problem| problem.code == definition) else {
        return;
    };
    let severity = replaced.severity;
    if let Some(explained) = explain() {
        problems.retain(|problem| problem.code != definition);
        problems.insert(0, Problem { severity, ..explained });
    }
}

/// One proxy, and the resources of an object that it may wait for.
struct WaitingProxy<'a> {
    context: &'a ExplainContext<'a>,
    table: &'a XdsResources,
    generated: &'a GeneratedResources,
    id: &'a ProxyId,
    node: &'a str,
    admin: &'a AdminFacts,
    subject: ReportedObject,
}

impl WaitingProxy<'_> {
    /// The problem whose cause is `lead`, followed by what Envoy waits for.
    fn problem(&self, definition: FindingType, lead: &str, reason: WaitReason) -> Problem {
        definition
            .problem(self.subject.clone(), format!("{lead} waits for {}", reason.what))
            .fact("proxy", self.node)
            .fix(reason.fix)
    }

    /// What the object's own warming clusters wait for.
    fn own_clusters_wait(&self) -> Option<WaitReason> {
        let warming = self.generated.clusters.intersection(&self.admin.warming_clusters);
        clusters_wait(self.context, self.table, warming)
    }

    /// The problem for a proxy that still initializes its clusters.
    fn blocked_start(&self) -> Problem {
        let general = start_wait(self.context, self.table, self.node, self.admin);
        // Name only the object's own clusters if they wait for the same kind of thing.
        let reason = match self.own_clusters_wait() {
            Some(specific) if specific.fix == general.fix => specific,
            _ => general,
        };
        self.problem(
            catalogue::LISTENER_WARMING,
            "Envoy doesn't listen yet, because it",
            reason,
        )
    }

    fn warming_cluster(&self) -> Option<Problem> {
        let reason = self.own_clusters_wait()?;
        Some(self.problem(catalogue::CLUSTER_WARMING, "a cluster is still warming: Envoy", reason))
    }

    /// The problem for the clusters without a healthy endpoint, if all of them wait for DNS.
    fn unresolved_clusters(&self) -> Option<Problem> {
        let mut unresolved = Vec::new();
        for name in &self.generated.clusters {
            let Some(count) = self.admin.endpoints.get(name) else {
                continue;
            };
            if count.healthy > 0 {
                continue;
            }
            let cluster = decode_cluster(self.table, name)?;
            if count.total > 0 || !uses_dns(&cluster) {
                return None;
            }
            unresolved.push(cluster);
        }
        let reason = WaitReason {
            what: format!("DNS to resolve {}", hostnames(self.context, unresolved.iter())),
            fix: DNS_FIX,
        };
        Some(self.problem(catalogue::NO_HEALTHY_ENDPOINT, "Envoy has no endpoint: it", reason))
    }

    /// The problem for the first listener that is warming and has no active version.
    fn warming_listener(&self) -> Option<Problem> {
        let mut warming = self.generated.listeners.intersection(&self.admin.warming_listeners);
        let name = warming.find(|name| !self.admin.active_listeners.contains(name))?;
        // It is the same for every Route of the listener.
        let find_reason = || listener_wait(self.context, self.table, self.admin, name);
        let reason = self
            .context
            .indexes
            .listener_waits
            .get(&(self.id.clone(), name.clone()), find_reason);
        let reason = Option::clone(&reason)?;
        let lead = format!("listener {name} is still warming: it");
        Some(self.problem(catalogue::LISTENER_WARMING, &lead, reason))
    }
}

/// A resource of `kind` that is warming at a proxy, and what it waits for.
pub(crate) fn first_warming<'a>(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    admin: &'a AdminFacts,
    kind: ResourceType,
) -> Option<(&'a str, String)> {
    match kind {
        ResourceType::Cluster => {
            // Clusters with EDS may only be waiting for the others.
            let without_eds = admin.warming_clusters.iter().find(|name| !has_eds(table, name));
            let name = without_eds.or(admin.warming_clusters.first())?;
            let reason = clusters_wait(context, table, std::iter::once(name))?;
            Some((name, reason.what))
        }
        ResourceType::Listener => {
            let name = admin.warming_listeners.first()?;
            let reason = listener_wait(context, table, admin, name)?;
            Some((name, reason.what))
        }
        _ => None,
    }
}

/// Whether Envoy still initializes its clusters. It requests listeners only afterwards.
fn is_starting(admin: &AdminFacts) -> bool {
    admin.active_listeners.is_empty() && admin.warming_listeners.is_empty() && !admin.warming_clusters.is_empty()
}

fn another_listens(context: &ExplainContext<'_>, ir_key: &str) -> bool {
    let Ok(MaybeKnown::Is(proxies)) = context.fleet(ir_key).map(|fleet| &fleet.proxies) else {
        return false;
    };
    proxies
        .iter()
        .any(|proxy| matches!(&proxy.admin, Some(MaybeKnown::Is(admin)) if !admin.active_listeners.is_empty()))
}

/// What blocks the start of the proxy `node`. It is cached, since it is the same for every Route and takes a pass over
/// all clusters.
fn start_wait(context: &ExplainContext<'_>, table: &XdsResources, node: &str, admin: &AdminFacts) -> WaitReason {
    let mut cache = context.blocked_starts.borrow_mut();
    let (what, fix) = cache.entry(node.to_owned()).or_insert_with(|| {
        match clusters_wait(context, table, admin.warming_clusters.iter()) {
            Some(WaitReason { what, fix }) => (what, fix),
            None => ("its clusters".to_owned(), RETRY_FIX),
        }
    });
    WaitReason {
        what: what.clone(),
        fix,
    }
}

fn has_eds(table: &XdsResources, cluster: &str) -> bool {
    table.of(ResourceType::Endpoints).get(cluster).is_some()
}

/// What warming clusters wait for. DNS comes first: a starting Envoy initializes the other clusters after it.
fn clusters_wait<'n>(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    names: impl Iterator<Item = &'n String>,
) -> Option<WaitReason> {
    let clusters: Vec<Cluster> = names.filter_map(|name| decode_cluster(table, name)).collect();
    if clusters.is_empty() {
        return None;
    }
    if let Some(reason) = secrets_wait(table, clusters.iter().flat_map(cluster_sockets)) {
        return Some(reason);
    }

    let with_dns: Vec<&Cluster> = clusters.iter().filter(|cluster| uses_dns(cluster)).collect();
    if !with_dns.is_empty() {
        let mut what = format!("DNS to resolve {}", hostnames(context, with_dns.iter().copied()));
        // Envoy doesn't show which of the two is outstanding.
        if with_dns.iter().any(|cluster| !cluster.health_checks.is_empty()) {
            what.push_str(", or for the first health check");
        }
        return Some(WaitReason { what, fix: DNS_FIX });
    }

    let with_checks = clusters.iter().filter(|cluster| !cluster.health_checks.is_empty());
    let checked_names = list(with_checks.map(|cluster| &cluster.name), "and");
    if !checked_names.is_empty() {
        let what = format!("the first health check of {checked_names}");
        return Some(WaitReason { what, fix: HEALTH_FIX });
    }

    let what = format!(
        "the endpoints of {}",
        list(clusters.iter().map(|cluster| &cluster.name), "and")
    );
    Some(WaitReason { what, fix: RETRY_FIX })
}

fn uses_dns(cluster: &Cluster) -> bool {
    dns_names(cluster).next().is_some()
}

/// The transport sockets of a cluster: its default one, and those for single endpoints.
fn cluster_sockets(cluster: &Cluster) -> impl Iterator<Item = &TransportSocket> {
    let for_endpoints = cluster
        .transport_socket_matches
        .iter()
        .filter_map(|entry| entry.transport_socket.as_ref());
    cluster.transport_socket.iter().chain(for_endpoints)
}

/// All filter chains of a listener, including the default one.
fn filter_chains(listener: &Listener) -> impl Iterator<Item = &FilterChain> {
    listener.filter_chains.iter().chain(&listener.default_filter_chain)
}

fn listener_sockets(listener: &Listener) -> impl Iterator<Item = &TransportSocket> {
    filter_chains(listener).filter_map(|chain| chain.transport_socket.as_ref())
}

fn decode_cluster(table: &XdsResources, name: &str) -> Option<Cluster> {
    Cluster::decode(table.of(ResourceType::Cluster).get(name)?.body.as_ref()).ok()
}

fn decode_listener(table: &XdsResources, name: &str) -> Option<Listener> {
    Listener::decode(table.of(ResourceType::Listener).get(name)?.body.as_ref()).ok()
}

/// The DNS names of `clusters`, each with its backend.
fn hostnames<'c>(context: &ExplainContext<'_>, clusters: impl Iterator<Item = &'c Cluster>) -> String {
    let names = clusters
        .flat_map(dns_names)
        .map(|(name, metadata)| match metadata.and_then(object_in_metadata) {
            Some((object, _)) if context.may_name_object(&object) => format!("{name} ({object})"),
            Some(_) => "the name of a backend in another namespace".to_owned(),
            None => name.to_owned(),
        });
    list(names.collect::<BTreeSet<_>>(), "and")
}

/// What the warming listener `name` waits for.
fn listener_wait(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    admin: &AdminFacts,
    name: &str,
) -> Option<WaitReason> {
    let listener = decode_listener(table, name)?;
    if let Some(reason) = secrets_wait(table, listener_sockets(&listener)) {
        return Some(reason);
    }

    let mut configurations = filter_chains(&listener).flat_map(route_configurations);
    let loaded: BTreeSet<&String> = admin.routes.iter().collect();
    let Some(missing) = configurations.find(|name| !loaded.contains(name)) else {
        return Some(WaitReason {
            what: "a certificate, or the first download of a Wasm or dynamic module".to_owned(),
            fix: "check that the proxy can reach the servers that the listener's policies name; its log has the errors",
        });
    };

    // The agent sends routes after the clusters that they use are warm.
    let routes = format!("route configuration {}", PlainName::of(&missing));
    Some(match clusters_wait(context, table, admin.warming_clusters.iter()) {
        Some(WaitReason { what, fix }) => WaitReason {
            what: format!("{routes}, which waits for {what}"),
            fix,
        },
        None => WaitReason {
            what: routes,
            fix: RETRY_FIX,
        },
    })
}

/// Warnings for the active listeners among `generated` that refer to a secret that the agent doesn't serve. Envoy ends
/// their warming after 15 s.
pub(crate) fn without_secrets(
    table: &XdsResources,
    generated: &GeneratedResources,
    admin: &AdminFacts,
    subject: &ReportedObject,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    for name in &generated.listeners {
        if admin.active_listeners.contains(name)
            && let Some(secret) = first_missing_secret(table, name)
        {
            let cause =
                format!("listener {name} closes the TLS connections that need secret {secret}, which doesn't exist");
            let fix = "correct the EnvoyPatchPolicy or extension server that refers to the secret or removes it";
            let problem = catalogue::NOT_LOADED.problem(subject.clone(), cause).fix(fix);
            problems.push(Problem {
                severity: Severity::Warning,
                ..problem
            });
        }
    }
    problems
}

/// The name of the first secret of a `listener` that the agent should serve and doesn't.
fn first_missing_secret(table: &XdsResources, listener: &str) -> Option<String> {
    let listener = decode_listener(table, listener)?;
    let secret = secrets_of(listener_sockets(&listener)).find(|secret| is_missing_at_agent(table, secret))?;
    Some(secret.name)
}

/// Where Envoy requests `secret` from.
fn secret_source(secret: &SdsSecretConfig) -> Option<&ConfigSourceSpecifier> {
    secret.sds_config.as_ref()?.config_source_specifier.as_ref()
}

/// Whether Envoy requests `secret` from the agent, which doesn't have it.
fn is_missing_at_agent(table: &XdsResources, secret: &SdsSecretConfig) -> bool {
    matches!(secret_source(secret), Some(ConfigSourceSpecifier::Ads(_)))
        && table.of(ResourceType::Secret).get(&secret.name).is_none()
}

/// The certificates and CAs that `sockets` get through SDS.
fn secrets_of<'s>(sockets: impl Iterator<Item = &'s TransportSocket>) -> impl Iterator<Item = SdsSecretConfig> {
    sockets.filter_map(tls_context).flat_map(|tls| {
        let ca = match tls.validation_context_type {
            Some(ValidationContextType::ValidationContextSdsSecretConfig(secret)) => Some(secret),
            Some(ValidationContextType::CombinedValidationContext(both)) => both.validation_context_sds_secret_config,
            _ => None,
        };
        tls.tls_certificate_sds_secret_configs.into_iter().chain(ca)
    })
}

/// The TLS settings of `socket`; `None` if it is of another type.
fn tls_context(socket: &TransportSocket) -> Option<CommonTlsContext> {
    let transport_socket::ConfigType::TypedConfig(config) = socket.config_type.as_ref()?;
    let (_, type_name) = config.type_url.rsplit_once('.')?;
    let encoded = config.value.as_slice();
    match type_name {
        "DownstreamTlsContext" => DownstreamTlsContext::decode(encoded).ok()?.common_tls_context,
        "UpstreamTlsContext" => UpstreamTlsContext::decode(encoded).ok()?.common_tls_context,
        _ => None,
    }
}

/// The wait for the secrets of `sockets` that the agent doesn't serve.
fn secrets_wait<'s>(table: &XdsResources, sockets: impl Iterator<Item = &'s TransportSocket>) -> Option<WaitReason> {
    let mut awaited = BTreeSet::new();
    for secret in secrets_of(sockets) {
        if is_missing_at_agent(table, &secret) {
            awaited.insert(format!("secret {}, which doesn't exist", secret.name));
        } else if let Some(ConfigSourceSpecifier::ApiConfigSource(_)) = secret_source(&secret) {
            awaited.insert(format!("secret {} from its SDS server", secret.name));
        }
    }
    if awaited.is_empty() {
        return None;
    }
    Some(WaitReason {
        what: list(awaited, "and"),
        fix: SECRET_FIX,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_pipeline::PipelineOutput;
    use gateway_xds::message::json::from_json;
    use serde_json::{Value, json};

    use super::*;
    use crate::facts::sources::Sources;

    fn wait_reason_of(kind: ResourceType, resource: &Value) -> String {
        let mut table = XdsResources::default();
        table.of_mut(kind).insert(Arc::new(from_json(kind, resource).unwrap()));
        let names = || ["x".to_owned()].into();
        let admin = AdminFacts {
            warming_clusters: names(),
            warming_listeners: names(),
            ..AdminFacts::default()
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        first_warming(&ExplainContext::new(&outcome, &sources, None), &table, &admin, kind)
            .unwrap()
            .1
    }

    #[test]
    fn a_warming_cluster_names_its_health_check_or_its_endpoints() {
        let checked = json!({"name": "x", "health_checks": [{"tcp_health_check": {}}]});
        assert_eq!(
            wait_reason_of(ResourceType::Cluster, &checked),
            "the first health check of x"
        );
        assert_eq!(
            wait_reason_of(ResourceType::Cluster, &json!({"name": "x", "type": "EDS"})),
            "the endpoints of x"
        );
    }

    #[test]
    fn active_listener_is_reported_only_while_its_secret_is_missing() {
        let tls = json!({
            "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext",
            "common_tls_context": {"tls_certificate_sds_secret_configs": [{"name": "a", "sds_config": {"ads": {}}}]},
        });
        let listener =
            json!({"name": "x", "filter_chains": [{"transport_socket": {"name": "tls", "typed_config": tls}}]});
        let generated = GeneratedResources {
            listeners: ["x".to_owned()].into(),
            ..GeneratedResources::default()
        };
        let admin = AdminFacts {
            active_listeners: vec!["x".to_owned()],
            ..AdminFacts::default()
        };
        let kind = "Gateway".to_owned();
        let namespace = "n".to_owned();
        let name = "g".to_owned();
        let subject = ReportedObject {
            kind,
            namespace,
            name,
            generation: None,
            origin: None,
        };
        let mut table = XdsResources::default();
        let mut causes_with = |kind, resource: &Value| -> Vec<String> {
            table.of_mut(kind).insert(Arc::new(from_json(kind, resource).unwrap()));
            without_secrets(&table, &generated, &admin, &subject)
                .into_iter()
                .map(|problem| problem.cause)
                .collect()
        };
        let cause = "listener x closes the TLS connections that need secret a, which doesn't exist";
        assert_eq!(causes_with(ResourceType::Listener, &listener), [cause]);
        assert_eq!(
            causes_with(ResourceType::Secret, &json!({"name": "a"})),
            Vec::<String>::new()
        );
    }

    #[test]
    fn a_warming_listener_names_the_secret_that_the_agent_does_not_serve() {
        let wait = |source: Value| {
            let tls = json!({
                "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext",
                "common_tls_context": {"tls_certificate_sds_secret_configs": [{"name": "a", "sds_config": source}]},
            });
            let chain = json!({"transport_socket": {"name": "tls", "typed_config": tls}});
            wait_reason_of(ResourceType::Listener, &json!({"name": "x", "filter_chains": [chain]}))
        };
        assert_eq!(wait(json!({"ads": {}})), "secret a, which doesn't exist");
        assert_eq!(
            wait(json!({"api_config_source": {"api_type": "GRPC"}})),
            "secret a from its SDS server"
        );
    }
}
