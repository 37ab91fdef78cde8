//! What a starting proxy, a warming listener or a warming cluster waits for.

use std::collections::BTreeSet;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::config_source::ConfigSourceSpecifier;
use envoy_types::pb::envoy::config::core::v3::{TransportSocket, transport_socket};
use envoy_types::pb::envoy::config::listener::v3::Listener;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::common_tls_context::ValidationContextType;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::{
    DownstreamTlsContext, SdsSecretConfig, UpstreamTlsContext,
};

use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{dns_names, plain_name};
use prost::Message as _;

use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{AdminFacts, MaybeKnown};
use crate::reports::facts::index::route_configurations;
use crate::reports::facts::localities::object_in_metadata;
use crate::reports::facts::provenance::GeneratedResources;
use crate::reports::findings::{self as catalogue, FindingType};
use crate::reports::report::{Finding, ReportedObject, Severity};
use crate::reports::words::list;

/// What Envoy waits for, and the fix.
type WaitReason = (String, &'static str);

const DNS_FIX: &str =
    "make the DNS server in the proxy's /etc/resolv.conf reachable, and check that it resolves the name";
const SECRET_FIX: &str = "create the secret, or start the SDS server that provides it";
const HEALTH_FIX: &str = "make the endpoints respond to the health check, or lower `healthCheck.active.timeout`";
const RETRY_FIX: &str = "retry in a moment; `kubectl gateway proxies` shows what the proxy has received";

/// The `findings` of the proxy `node`, where those about warming resources say what Envoy waits for.
pub(in crate::reports) fn with_causes(
    context: &ExplainContext<'_>,
    (ir_key, generated): (&str, &GeneratedResources),
    (node, admin): (&str, &AdminFacts),
    mut findings: Vec<Finding>,
) -> Vec<Finding> {
    let (Ok(table), Some(subject)) = (context.table(ir_key), findings.first().map(|it| it.object.clone())) else {
        return findings;
    };
    let found = |definition: FindingType, lead: &str, (what, fix): WaitReason| {
        definition
            .found(subject.clone(), format!("{lead} waits for {what}"))
            .fact("proxy", node)
            .fix(fix)
    };
    let own = || of_clusters(context, table, generated.clusters.intersection(&admin.warming_clusters));
    if is_starting(admin) {
        let wait = of_start(context, table, node, admin);
        let wait = own().filter(|(_, fix)| *fix == wait.1).unwrap_or(wait);
        let finding = found(
            catalogue::LISTENER_WARMING,
            "Envoy doesn't listen yet, because it",
            wait,
        );
        // A proxy without listeners isn't ready, so the others get all requests.
        let severity = if another_listens(context, ir_key) {
            Severity::Warning
        } else {
            finding.severity
        };
        return vec![Finding { severity, ..finding }];
    }
    let mut replace = |definition: FindingType, better: &dyn Fn() -> Option<Finding>| {
        if let Some(severity) = findings
            .iter()
            .find(|it| it.code == definition.code())
            .map(|it| it.severity)
            && let Some(better) = better()
        {
            findings.retain(|it| it.code != definition.code());
            findings.insert(0, Finding { severity, ..better });
        }
    };
    replace(catalogue::CLUSTER_WARMING, &|| {
        Some(found(
            catalogue::CLUSTER_WARMING,
            "a cluster is still warming: Envoy",
            own()?,
        ))
    });
    replace(catalogue::NO_HEALTHY_ENDPOINT, &|| {
        let down = generated
            .clusters
            .iter()
            .filter_map(|name| Some((name, admin.endpoints.get(name)?)));
        let unresolved = down
            .filter(|(_, count)| count.healthy == 0)
            .map(|(name, count)| cluster(table, name).filter(|it| count.total == 0 && dns_names(it).next().is_some()));
        let names = hostnames(context, unresolved.collect::<Option<Vec<Cluster>>>()?.iter());
        let wait = (format!("DNS to resolve {names}"), DNS_FIX);
        Some(found(catalogue::NO_HEALTHY_ENDPOINT, "Envoy has no endpoint: it", wait))
    });
    replace(catalogue::LISTENER_WARMING, &|| {
        let mut new = generated.listeners.intersection(&admin.warming_listeners);
        let name = new.find(|name| !admin.active_listeners.contains(name))?;
        let lead = format!("listener {name} is still warming: it");
        Some(found(
            catalogue::LISTENER_WARMING,
            &lead,
            of_listener(context, table, admin, name)?,
        ))
    });
    findings
}

/// A resource of `kind` that is warming at a proxy, and what it waits for.
pub(in crate::reports) fn first_warming<'a>(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    admin: &'a AdminFacts,
    kind: ResourceType,
) -> Option<(&'a str, String)> {
    let (name, wait) = match kind {
        ResourceType::Cluster => {
            let mut names = admin.warming_clusters.iter();
            let name = names
                .find(|name| !has_eds(table, name))
                .or(admin.warming_clusters.first())?;
            (name, of_clusters(context, table, std::iter::once(name)))
        }
        ResourceType::Listener => {
            let name = admin.warming_listeners.first()?;
            (name, of_listener(context, table, admin, name))
        }
        _ => return None,
    };
    Some((name, wait?.0))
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
        .any(|it| matches!(&it.admin, Some(MaybeKnown::Is(admin)) if !admin.active_listeners.is_empty()))
}

/// What blocks the start of the proxy `node`. It is the same for every Route, and takes a pass over all clusters.
fn of_start(context: &ExplainContext<'_>, table: &XdsResources, node: &str, admin: &AdminFacts) -> WaitReason {
    let find =
        || of_clusters(context, table, admin.warming_clusters.iter()).unwrap_or(("its clusters".into(), RETRY_FIX));
    context
        .blocked_starts
        .borrow_mut()
        .entry(node.to_owned())
        .or_insert_with(find)
        .clone()
}

fn has_eds(table: &XdsResources, cluster: &str) -> bool {
    table.of(ResourceType::Endpoints).get(cluster).is_some()
}

/// What warming clusters wait for. DNS comes first: a starting Envoy initializes the other clusters after it.
fn of_clusters<'n>(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    names: impl Iterator<Item = &'n String>,
) -> Option<WaitReason> {
    let clusters: Vec<Cluster> = names.filter_map(|name| cluster(table, name)).collect();
    let sockets = clusters.iter().flat_map(|cluster| {
        let each = cluster
            .transport_socket_matches
            .iter()
            .filter_map(|it| it.transport_socket.as_ref());
        cluster.transport_socket.iter().chain(each)
    });
    if let Some(wait) = of_secrets(table, sockets) {
        return Some(wait);
    }
    let with_dns: Vec<&Cluster> = clusters.iter().filter(|it| dns_names(it).next().is_some()).collect();
    if !with_dns.is_empty() {
        let names = hostnames(context, with_dns.iter().copied());
        // Envoy doesn't show which of the two is outstanding.
        let checked = with_dns.iter().any(|it| !it.health_checks.is_empty());
        let or_check = if checked { ", or for the first health check" } else { "" };
        return Some((format!("DNS to resolve {names}{or_check}"), DNS_FIX));
    }
    let names = |all: &mut dyn Iterator<Item = &Cluster>| list(all.map(|it| it.name.as_str()), "and");
    match names(&mut clusters.iter().filter(|it| !it.health_checks.is_empty())) {
        _ if clusters.is_empty() => None,
        checked if checked.is_empty() => Some((format!("the endpoints of {}", names(&mut clusters.iter())), RETRY_FIX)),
        checked => Some((format!("the first health check of {checked}"), HEALTH_FIX)),
    }
}

fn cluster(table: &XdsResources, name: &str) -> Option<Cluster> {
    Cluster::decode(table.of(ResourceType::Cluster).get(name)?.body.as_ref()).ok()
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

fn of_listener(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    admin: &AdminFacts,
    name: &str,
) -> Option<WaitReason> {
    let listener = Listener::decode(table.of(ResourceType::Listener).get(name)?.body.as_ref()).ok()?;
    let chains = || listener.filter_chains.iter().chain(&listener.default_filter_chain);
    if let Some(wait) = of_secrets(table, chains().filter_map(|chain| chain.transport_socket.as_ref())) {
        return Some(wait);
    }
    let Some(routes) = chains()
        .flat_map(route_configurations)
        .find(|name| !admin.routes.contains(name))
    else {
        let fix =
            "check that the proxy can reach the servers that the listener's policies name; its log has the errors";
        return Some((
            "a certificate, or the first download of a JWKS or Wasm module".to_owned(),
            fix,
        ));
    };
    let routes = format!("route configuration {}", plain_name(&routes));
    // The agent sends routes after the clusters that they use are warm.
    Some(match of_clusters(context, table, admin.warming_clusters.iter()) {
        Some((what, fix)) => (format!("{routes}, which waits for {what}"), fix),
        None => (routes, RETRY_FIX),
    })
}

/// Warnings for the active listeners among `generated` that refer to a secret that the agent doesn't serve. Envoy ends
/// their warming after 15 s.
pub(in crate::reports) fn without_secrets(
    table: &XdsResources,
    generated: &GeneratedResources,
    admin: &AdminFacts,
    subject: &ReportedObject,
) -> Vec<Finding> {
    let is_missing = |secret: &SdsSecretConfig| {
        let source = secret
            .sds_config
            .as_ref()
            .and_then(|it| it.config_source_specifier.as_ref());
        matches!(source, Some(ConfigSourceSpecifier::Ads(_)))
            && table.of(ResourceType::Secret).get(&secret.name).is_none()
    };
    let found = |name: &String| {
        let listener = Listener::decode(table.of(ResourceType::Listener).get(name)?.body.as_ref()).ok()?;
        let chains = listener.filter_chains.iter().chain(&listener.default_filter_chain);
        let secret = secrets_of(chains.filter_map(|chain| chain.transport_socket.as_ref()))
            .find(is_missing)?
            .name;
        let cause =
            format!("listener {name} closes the TLS connections that need secret {secret}, which doesn't exist");
        let fix = "correct the EnvoyPatchPolicy or extension server that refers to the secret or removes it";
        Some(Finding {
            severity: Severity::Warning,
            ..catalogue::NOT_LOADED.found(subject.clone(), cause).fix(fix)
        })
    };
    generated
        .listeners
        .iter()
        .filter(|name| admin.active_listeners.contains(name))
        .filter_map(found)
        .collect()
}

/// The certificates and CAs that `sockets` get through SDS.
fn secrets_of<'s>(sockets: impl Iterator<Item = &'s TransportSocket>) -> impl Iterator<Item = SdsSecretConfig> {
    let tls_context = |socket: &TransportSocket| {
        let transport_socket::ConfigType::TypedConfig(config) = socket.config_type.as_ref()?;
        match config.type_url.rsplit_once('.')?.1 {
            "DownstreamTlsContext" => {
                DownstreamTlsContext::decode(config.value.as_slice())
                    .ok()?
                    .common_tls_context
            }
            "UpstreamTlsContext" => {
                UpstreamTlsContext::decode(config.value.as_slice())
                    .ok()?
                    .common_tls_context
            }
            _ => None,
        }
    };
    sockets.filter_map(tls_context).flat_map(|tls| {
        let authority = match tls.validation_context_type {
            Some(ValidationContextType::ValidationContextSdsSecretConfig(secret)) => Some(secret),
            Some(ValidationContextType::CombinedValidationContext(both)) => both.validation_context_sds_secret_config,
            _ => None,
        };
        tls.tls_certificate_sds_secret_configs.into_iter().chain(authority)
    })
}

/// The wait for the secrets of `sockets` that the agent doesn't serve.
fn of_secrets<'s>(table: &XdsResources, sockets: impl Iterator<Item = &'s TransportSocket>) -> Option<WaitReason> {
    let missing = secrets_of(sockets).filter_map(|secret| match secret.sds_config?.config_source_specifier? {
        ConfigSourceSpecifier::Ads(_) if table.of(ResourceType::Secret).get(&secret.name).is_none() => {
            Some(format!("secret {}, which doesn't exist", secret.name))
        }
        ConfigSourceSpecifier::ApiConfigSource(_) => Some(format!("secret {} from its SDS server", secret.name)),
        _ => None,
    });
    let missing: BTreeSet<String> = missing.collect();
    (!missing.is_empty()).then(|| (list(missing, "and"), SECRET_FIX))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_xds::message::json::from_json;
    use serde_json::{Value, json};

    use super::*;
    use crate::reports::facts::sources::Sources;
    use gateway_pipeline::PipelineOutput;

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
                .map(|it| it.cause)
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
