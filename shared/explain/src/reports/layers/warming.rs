//! Layer 5: whether Envoy has finished warming, whether it has healthy endpoints, and whether requests succeed.

use std::collections::BTreeSet;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::ClusterDiscoveryType;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_xds::plain_name;
use gateway_xds::table::ResourceType;
use prost::Message as _;

use super::delivery::proxies;
use super::{endpoints, rate_limits, requests, rollout};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::{AdminFacts, InfraFacts, MaybeKnown, ProxyFacts};
use crate::reports::facts::provenance::{GeneratedResources, Provenance};
use crate::reports::facts::requests::RuleId;
use crate::reports::findings as catalogue;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use crate::reports::traffic::waiting;
use crate::reports::words::list;

/// The warming layer for the resources generated from `subject`.
pub(in crate::reports) fn layer(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Layer {
    let mut findings = Vec::new();
    let mut silent = Vec::new();
    let mut answered = 0;
    let mut alike = 0;
    // Clusters and proxies share endpoints.
    let mut healthy: BTreeSet<&String> = BTreeSet::new();
    let mut addresses: Vec<String> = Vec::new();
    for (ir_key, generated) in provenance {
        let proxies = match proxies(context, ir_key) {
            Ok(proxies) => proxies,
            Err(reason) => return context.undecided_layer(LayerName::Warming, &reason),
        };
        let has_log = context.has_request_log(ir_key);
        let has_connection_log = context.outcome.envoy_version(ir_key) >= EnvoyVersion::OLDEST;
        let index = context.index(ir_key);
        let own_cluster = proxy_service_cluster(context, ir_key);
        let is_route = subject.kind.ends_with("Route");
        let health_source = |cluster: &str| {
            let is_of_http = is_route || RuleId::route(cluster).is_some() || cluster.contains("policy/");
            match (is_of_http && !index.is_proxied(cluster), has_log) {
                (true, true) => HealthSource::Requests,
                (false, true) if index.is_proxied(cluster) && has_connection_log => HealthSource::Connections,
                // It has no endpoints until requests name their hosts.
                _ if is_dynamic_resolver(context, ir_key, cluster) => HealthSource::Requests,
                _ => HealthSource::Counters,
            }
        };
        for ProxyFacts {
            node, connected, admin, ..
        } in proxies
        {
            match admin {
                _ if !connected => {}
                None => alike += 1,
                Some(MaybeKnown::Is(admin)) => {
                    answered += 1;
                    for name in generated
                        .clusters
                        .iter()
                        .filter(|name| Some(name.as_str()) != own_cluster)
                    {
                        let dead: BTreeSet<&String> = endpoints::refusing_endpoints(admin, name)
                            .filter(|_| health_source(name) == HealthSource::Counters)
                            .map(|it| &it.address)
                            .collect();
                        let addresses = admin.healthy_addresses.get(name).into_iter().flatten();
                        healthy.extend(addresses.filter(|address| !dead.contains(address)));
                    }
                    let found = of_proxy(node, admin, generated, subject, health_source);
                    findings.extend(waiting::with_causes(context, (ir_key, generated), (node, admin), found));
                    // Only patches and extension servers can make a listener refer to a missing secret.
                    if !is_of_one_route(subject)
                        && let Some(snapshot) = context.outcome.snapshots.get(&**ir_key)
                        && !(snapshot.patched.is_empty() && snapshot.questions.is_empty())
                    {
                        let mut missing = waiting::without_secrets(&snapshot.table, generated, admin, subject);
                        missing.retain(|finding| !findings.contains(finding));
                        findings.extend(missing);
                    }
                }
                Some(MaybeKnown::Unknown(reason)) => silent.push(format!("{node}: {reason}")),
            }
        }
        if let Some(infra) = context.infra(ir_key) {
            findings.extend(rollout::stuck(context, ir_key, subject));
            findings.extend(of_infra(context, ir_key, infra, subject));
            addresses.extend(infra.addresses.iter().cloned());
        }
    }
    match rate_limits::findings(context, provenance, subject, is_of_one_route(subject)) {
        Ok(found) => findings.extend(found),
        Err(reason) => silent.push(reason),
    }
    let of_requests = requests::findings(context, subject, provenance, !is_of_one_route(subject));
    // These name the cause, so they replace what counters show with the same code.
    findings.retain(|finding| of_requests.iter().all(|other| other.code != finding.code));
    findings.splice(0..0, of_requests);
    findings.sort_by_key(|finding| finding.severity);
    let stages = requests::distributions(context, subject, provenance);
    silent.extend(requests::log_gaps(context, provenance));
    let worst = findings.first().filter(|finding| finding.severity == Severity::Error);
    if let Some(worst) = worst {
        return Layer {
            stages,
            ..Layer::no(LayerName::Warming, worst.cause.clone(), findings)
        };
    }
    let layer = if !silent.is_empty() {
        Layer::unknown(LayerName::Warming, &list(&silent, "and"))
    } else if answered == 0 {
        Layer::unknown(LayerName::Warming, "no connected proxy can be queried")
    } else {
        let at = if addresses.is_empty() {
            String::new()
        } else {
            format!(", at {}", list(&addresses, "and"))
        };
        let proxies = match (answered, alike) {
            (1, 0) => "1 proxy serves".to_owned(),
            (_, 0) => format!("{answered} proxies serve"),
            (_, more) => format!("{answered} of {} proxies were queried and serve", answered + more),
        };
        let endpoints_note = match (
            healthy.len(),
            provenance.values().all(|generated| generated.clusters.is_empty()),
        ) {
            (_, true) => String::new(),
            (1, _) => ", 1 healthy endpoint".to_owned(),
            (number, _) => format!(", {number} healthy endpoints"),
        };
        let is_idle = stages.iter().all(|it| !it.listener.is_empty());
        let idle = requests::idle_note(context, subject, provenance).filter(|_| is_idle);
        let traffic = idle.map(|it| format!("; {it}")).unwrap_or_default();
        Layer::yes(LayerName::Warming, format!("{proxies}{at}{endpoints_note}{traffic}"))
    };
    Layer {
        findings,
        stages,
        ..layer
    }
}

fn is_dynamic_resolver(context: &ExplainContext<'_>, ir_key: &str, cluster: &str) -> bool {
    let resource = context
        .table(ir_key)
        .ok()
        .and_then(|table| table.of(ResourceType::Cluster).get(cluster));
    let kind = resource.and_then(|it| Cluster::decode(it.body.as_ref()).ok()?.cluster_discovery_type);
    matches!(kind, Some(ClusterDiscoveryType::ClusterType(custom)) if custom.name.ends_with("dynamic_forward_proxy"))
}

/// What decides whether a cluster's endpoints work.
#[derive(Clone, Copy, PartialEq)]
enum HealthSource {
    /// The request log.
    Requests,
    /// The log of TCP connections or the counters of datagrams. Envoy's health checks decide while there are none.
    Connections,
    /// Envoy's counters, which have no times.
    Counters,
}

/// Findings for the resources in `generated` that aren't ready at one proxy.
fn of_proxy(
    node: &str,
    admin: &AdminFacts,
    generated: &GeneratedResources,
    subject: &ReportedObject,
    health_source: impl Fn(&str) -> HealthSource,
) -> Vec<Finding> {
    let AdminFacts {
        asked_at: _,
        active_listeners,
        warming_listeners,
        routes,
        older_routes,
        rules: _,
        warming_clusters,
        endpoints,
        healthy_addresses: _,
        ailing: _,
        requests: _,
        counters: _,
    } = admin;
    let mut findings = Vec::new();
    let mut found = |definition: catalogue::FindingType, cause: String| {
        findings.push(
            definition
                .found(subject.clone(), cause)
                .fact("proxy", node)
                .fix(definition.fix),
        );
    };
    for name in &generated.listeners {
        if warming_listeners.contains(name) && !active_listeners.contains(name) {
            found(catalogue::LISTENER_WARMING, format!("listener {name} is still warming"));
        } else if !active_listeners.contains(name) {
            found(catalogue::NOT_LOADED, format!("listener {name} isn't loaded"));
        }
    }
    for name in generated
        .route_configurations
        .iter()
        .filter(|name| !routes.contains(name))
    {
        // The older routes keep serving, and the delivery layer reports what delays the new ones.
        let has_older = routes.iter().any(|older| plain_name(older) == plain_name(name));
        if !has_older || !generated.routes.is_subset(older_routes) {
            found(
                catalogue::NOT_LOADED,
                format!("route configuration {} isn't loaded", plain_name(name)),
            );
        }
    }
    for name in &generated.clusters {
        let active = endpoints.get(name);
        if warming_clusters.contains(name) && active.is_none() {
            found(catalogue::CLUSTER_WARMING, format!("cluster {name} is still warming"));
        } else if active.is_none() {
            found(catalogue::NOT_LOADED, format!("cluster {name} isn't loaded"));
        } else if let Some(count) = active.filter(|count| count.healthy == 0)
            && (health_source(name) == HealthSource::Connections
                || (health_source(name) == HealthSource::Counters
                    && endpoints::refusing_endpoints(admin, name).next().is_none()))
        {
            let cause = match count.total {
                0 => format!("cluster {name} has no endpoint"),
                total => format!("none of {total} endpoints of cluster {name} is healthy"),
            };
            found(catalogue::NO_HEALTHY_ENDPOINT, cause);
        }
    }
    for name in generated
        .clusters
        .iter()
        .filter(|name| health_source(name) == HealthSource::Counters)
    {
        findings.extend(
            endpoints::findings(admin, name, subject)
                .into_iter()
                .map(|it| it.fact("proxy", node)),
        );
    }
    if !is_of_one_route(subject) {
        // One backend being down doesn't affect the others.
        let of_backends = [
            catalogue::CLUSTER_WARMING,
            catalogue::NO_HEALTHY_ENDPOINT,
            catalogue::NO_CONNECTION,
        ];
        let of_backends = findings
            .iter_mut()
            .filter(|it| of_backends.iter().any(|of| of.code() == it.code));
        of_backends.for_each(|finding| finding.severity = Severity::Warning);
    }
    findings
}

/// The name of the cluster whose endpoints are the fleet's own proxies.
fn proxy_service_cluster<'f>(context: &ExplainContext<'f>, ir_key: &str) -> Option<&'f str> {
    let global = context.outcome.translation.xds.get(ir_key)?.global_resources.as_ref()?;
    global
        .proxy_service_cluster
        .as_ref()
        .map(|destination| &*destination.name)
}

/// Whether the object is a Route or a policy rather than a Gateway, GatewayClass or ListenerSet.
fn is_of_one_route(subject: &ReportedObject) -> bool {
    !["Gateway", "GatewayClass", "ListenerSet"].contains(&subject.kind.as_str())
}

/// Findings for the proxies' infrastructure.
fn of_infra(context: &ExplainContext<'_>, ir_key: &str, infra: &InfraFacts, subject: &ReportedObject) -> Vec<Finding> {
    let InfraFacts {
        wanted,
        ready,
        behind_service,
        addresses,
        trouble,
        remedy: _,
        rollout,
    } = infra;
    let mut findings = Vec::new();
    if ready < wanted {
        let (severity, cause) = match ready {
            0 if *behind_service => (
                Severity::Error,
                format!("no proxy of {ir_key} is ready, so clients can't connect"),
            ),
            _ => (
                Severity::Warning,
                format!("{} of {wanted} proxies of {ir_key} aren't ready", wanted - ready),
            ),
        };
        let finding = catalogue::NOT_ENOUGH_PROXIES.found(subject.clone(), cause);
        let finding = Finding { severity, ..finding };
        findings.push(match (rollout, trouble) {
            (Some(failure), _) => {
                let cause = format!("{}: {}", finding.cause, failure.cause);
                rollout::with_failure(context, ir_key, Finding { cause, ..finding }, failure)
            }
            (None, Some(trouble)) => finding
                .fix(catalogue::NOT_ENOUGH_PROXIES.fix)
                .fact("trouble", trouble.clone()),
            (None, None) => finding.fix(catalogue::NOT_ENOUGH_PROXIES.fix),
        });
    }
    if addresses.is_empty() {
        let cause = format!("{ir_key} has no address");
        findings.push(
            catalogue::NO_ADDRESS
                .found(subject.clone(), cause)
                .fix(catalogue::NO_ADDRESS.fix),
        );
    }
    findings
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::reports::facts::evidence::{
        EndpointCount, EndpointFailure, FailingEndpoint, FleetEvidence, LiveEvidence,
    };
    use crate::reports::facts::sources::Sources;
    use crate::reports::report::{Verdict, checkout_route as subject};
    use gateway_pipeline::PipelineOutput;

    fn pieces() -> GeneratedResources {
        let names = |name: &str| [name.to_owned()].into_iter().collect();
        GeneratedResources {
            listeners: names("tcp-80"),
            route_configurations: names("infra/edge/http"),
            clusters: names("cart"),
            ..GeneratedResources::default()
        }
    }

    fn loaded() -> AdminFacts {
        AdminFacts {
            active_listeners: vec!["tcp-80".to_owned()],
            routes: vec!["infra/edge/http".to_owned()],
            endpoints: BTreeMap::from([("cart".to_owned(), EndpointCount { healthy: 2, total: 3 })]),
            healthy_addresses: [("cart".to_owned(), vec!["10.1.0.4:8080".into(), "10.1.0.5:8080".into()])].into(),
            ..AdminFacts::default()
        }
    }

    fn traffic_layer(admin: MaybeKnown<AdminFacts>) -> Layer {
        layer_of_proxies(admin, 1, pieces())
    }

    fn layer_of_proxies(admin: MaybeKnown<AdminFacts>, proxies: usize, generated: GeneratedResources) -> Layer {
        let proxy = ProxyFacts {
            node: "envoy-a".to_owned(),
            connected: true,
            admin: Some(admin),
            ..ProxyFacts::default()
        };
        let addresses = vec!["10.0.0.1".to_owned()];
        let infra = InfraFacts {
            wanted: 1,
            ready: 1,
            addresses,
            ..InfraFacts::default()
        };
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::unknown("nobody asked"),
            proxies: MaybeKnown::Is(vec![proxy; proxies]),
            infra: MaybeKnown::Is(infra),
        };
        let fleets = BTreeMap::from([(Arc::from("infra/edge"), fleet)]);
        let live = LiveEvidence {
            fleets,
            ..LiveEvidence::default()
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, Some(&live));
        layer(
            &context,
            &subject(),
            &Provenance::from([(Arc::from("infra/edge"), generated)]),
        )
    }

    #[test]
    fn endpoint_of_several_clusters_and_proxies_is_counted_once() {
        let mut admin = loaded();
        let mut generated = pieces();
        admin
            .endpoints
            .insert("pay".to_owned(), EndpointCount { healthy: 2, total: 2 });
        admin
            .healthy_addresses
            .insert("pay".to_owned(), vec!["10.1.0.5:8080".into(), "10.1.0.6:8080".into()]);
        generated.clusters.insert("pay".to_owned());
        let layer = layer_of_proxies(MaybeKnown::Is(admin), 2, generated);
        assert_eq!(layer.summary, "2 proxies serve, at 10.0.0.1, 3 healthy endpoints");
    }

    #[test]
    fn traffic_layer_passes_if_resources_are_loaded_and_endpoints_healthy() {
        let layer = traffic_layer(MaybeKnown::Is(loaded()));
        assert_eq!(
            (layer.verdict, layer.summary.as_str()),
            (Verdict::Yes, "1 proxy serves, at 10.0.0.1, 2 healthy endpoints")
        );
    }

    #[test]
    fn warming_unhealthy_and_unloaded_resources_each_get_their_finding() {
        let code = |admin| {
            traffic_layer(MaybeKnown::Is(admin))
                .findings
                .first()
                .map(|finding| finding.code.clone())
        };
        let warming = AdminFacts {
            active_listeners: Vec::new(),
            warming_listeners: ["tcp-80".to_owned()].into(),
            ..loaded()
        };
        assert_eq!(code(warming).as_deref(), Some("EGX-5101"));
        let cold = AdminFacts {
            endpoints: [].into(),
            warming_clusters: ["cart".to_owned()].into(),
            ..loaded()
        };
        assert_eq!(code(cold).as_deref(), Some("EGX-5102"));
        let sick = BTreeMap::from([("cart".to_owned(), EndpointCount { healthy: 0, total: 3 })]);
        assert_eq!(
            code(AdminFacts {
                endpoints: sick,
                ..loaded()
            })
            .as_deref(),
            Some("EGX-5103")
        );
        assert_eq!(
            code(AdminFacts {
                routes: Vec::new(),
                ..loaded()
            })
            .as_deref(),
            Some("EGX-5104")
        );
    }

    #[test]
    fn endpoint_that_refuses_connections_is_an_error_and_other_failures_warn() {
        let ailing = |what| FailingEndpoint {
            cluster: "cart".to_owned(),
            address: "10.1.0.4:8080".to_owned(),
            used: true,
            what,
        };
        let say = |what| {
            traffic_layer(MaybeKnown::Is(AdminFacts {
                ailing: vec![ailing(what)],
                ..loaded()
            }))
        };
        let dead = say(EndpointFailure::Refuses {
            attempts: 12,
            seconds: Some(40),
        });
        assert_eq!(
            (dead.verdict, dead.summary.as_str()),
            (
                Verdict::No,
                "1 of 3 endpoints of cluster cart doesn't accept connections"
            )
        );
        let finding = dead.findings.first().unwrap();
        let evidence: Vec<&str> = finding.evidence.iter().map(|fact| fact.text.as_str()).collect();
        assert_eq!(
            (finding.code.as_str(), evidence),
            (
                "EGX-5105",
                vec![
                    "10.1.0.4:8080, for at least 40 s: 12 attempts failed, none succeeded",
                    "envoy-a"
                ]
            )
        );
        for warning in [
            EndpointFailure::MayRefuse { attempts: 2 },
            EndpointFailure::Fails { requests: 7 },
        ] {
            let layer = say(warning);
            assert!(layer.verdict == Verdict::Yes && layer.has_warning(), "{layer:?}");
        }
    }

    #[test]
    fn no_ready_proxy_is_an_error_only_behind_a_service() {
        let found = |behind_service, ready| {
            let addresses = vec!["a".to_owned()];
            let infra = InfraFacts {
                wanted: 2,
                ready,
                behind_service,
                addresses,
                ..InfraFacts::default()
            };
            let outcome = PipelineOutput::default();
            let sources = Sources::default();
            let context = ExplainContext::new(&outcome, &sources, None);
            let finding = of_infra(&context, "infra/edge", &infra, &subject()).into_iter().next();
            finding.map(|finding| finding.severity)
        };
        let error = Some(Severity::Error);
        let warning = Some(Severity::Warning);
        assert_eq!([found(true, 0), found(true, 1), found(true, 2)], [error, warning, None]);
        assert_eq!(
            found(false, 0),
            warning,
            "in standalone mode no Service selects ready proxies"
        );
    }

    #[test]
    fn traffic_layer_is_unknown_if_the_admin_interface_times_out() {
        let layer = traffic_layer(MaybeKnown::unknown("its admin interface gave no answer within 2 s"));
        assert_eq!(layer.verdict, Verdict::Unknown);
        assert_eq!(
            layer.summary,
            "unknown, because envoy-a: its admin interface gave no answer within 2 s"
        );
    }
}
