//! Queries one Envoy's state over a single connection to its admin interface.
//!
//! Only names and counts are requested: with thousands of routes, those alone are many megabytes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use gateway_agent_history::journal::milliseconds;
use gateway_agent_infra::admin_client::AdminConnection;
use gateway_agent_support::program::clock::Clock;
use gateway_evidence::admin::clusters::ClusterStatuses;
use gateway_evidence::admin::config_dump::{
    CLUSTER_UPDATE_TIMES, ConfigDump, LISTENERS, LISTENERS_BY_NAME, ROUTE_VERSIONS, ROUTES, ROUTES_BY_NAME,
    WARMING_CLUSTERS, admin_facts, requests,
};
use gateway_evidence::admin::load::ClusterStats;
use gateway_evidence::counters::Counters;
use gateway_evidence::live::{AdminFacts, EndpointFailure, FailingEndpoint};
use gateway_evidence::requests::RuleId;
use gateway_ir::destination::BackendCluster;
use gateway_reports::facts::evidence_scope::ClusterSelection;
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{PlainName, UsualName, rate_limit_service};
use tokio::io::{AsyncRead, AsyncWrite};

use super::clusters::{self, StatsReading};
use super::counters::{self, CounterNeed, CounterTotals};
use super::endpoints::EndpointHistory;
use super::name_filter::{MAX_NAMES_PER_QUERY, by_name, by_usual_name};

/// The maximum number of Envoys queried at once, across all requests. It bounds the responses held in memory.
pub(super) const MAX_CONCURRENT_QUERIES: usize = 4;

/// How long to wait before sampling again when the counters are ambiguous.
const RESAMPLE_DELAY: Duration = Duration::from_millis(500);

/// The time for all admin requests to a proxy with few clusters.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(4);

/// Envoy visits all its resources for most of these requests. With 40,000 clusters, they take 5 to 10 s together.
const TIMEOUT_PER_CLUSTER: Duration = Duration::from_micros(500);

/// What to query a proxy for.
#[derive(Clone, Debug)]
pub(super) struct AdminQuery {
    pub(super) clusters: ClusterSelection,
    /// The resources as it is sent them.
    pub(super) wire: Arc<XdsResources>,
    /// The route configurations that it is served.
    pub(super) routes: Arc<[Arc<str>]>,
    /// The listeners that it is served, or is about to be.
    pub(super) listeners: BTreeSet<Arc<str>>,
    pub(super) counters: CounterNeed,
}

impl AdminQuery {
    /// The time for all its requests to one proxy.
    pub(super) fn timeout(&self) -> Duration {
        let clusters = u32::try_from(self.wire.of(ResourceType::Cluster).len()).unwrap_or(u32::MAX);
        TIMEOUT_PER_CLUSTER.saturating_mul(clusters).max(SHORTEST_TIMEOUT)
    }
}

/// Queries the Envoy `node` at the other end of `stream`.
///
/// # Errors
/// Why a request to the admin interface failed.
pub(super) async fn query_admin<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    stream: S,
    node: &str,
    query: &AdminQuery,
    history: &Mutex<EndpointHistory>,
    clock: &Clock,
) -> Result<AdminFacts, String> {
    let AdminQuery {
        clusters: selection,
        wire,
        routes: served,
        listeners: served_listeners,
        counters: counter_need,
    } = query;
    let proxy = SampledProxy { node, history, clock };
    let mut admin = AdminConnection::open(stream, None).await?;

    let listeners = loaded_listeners(&mut admin, served_listeners).await?;
    let kept = listeners.kept_names(wire);
    let listeners = listeners.with_listener_names_of_table(&kept);
    let served = served.iter().map(|name| kept.route_config_in_proxy(name));
    let served: Vec<Arc<str>> = served.cloned().collect();
    let warming = admin.json(WARMING_CLUSTERS).await?;
    let routes = loaded_route_configurations(&mut admin, &served).await?;
    let update_times = cluster_update_times(&mut admin, selection).await?;
    let update_times = update_times.with_usual_cluster_names(wire.of(ResourceType::Cluster));
    let statuses = match selection {
        ClusterSelection::Named(names) => clusters::fetch_named(&mut admin, wire, names).await?,
        ClusterSelection::All | ClusterSelection::Unasked => clusters::fetch_all(&mut admin, wire).await?,
    };

    let mut facts = admin_facts(listeners, warming, &statuses);
    let outdated = outdated_route_configurations(&routes, &served);
    if !outdated.is_empty() {
        let path = by_name(ROUTES_BY_NAME, outdated.into_iter());
        let dump: ConfigDump = admin.json(&path).await?;
        facts.older_routes = dump.routes().collect();
    }
    facts.routes = routes;
    let served_names: BTreeSet<&str> = served.iter().map(AsRef::as_ref).collect();
    for name in &mut facts.routes {
        if served_names.contains(name.as_str()) {
            name.truncate(UsualName::of(name).as_str().len());
        }
        kept.restore(ResourceType::Route, name);
    }
    facts.asked_at = milliseconds(SystemTime::now());
    facts.requests = requests(&statuses, update_times);
    facts.ailing = proxy.failing_endpoints(&statuses);
    let mut suspects = statuses.suspects();
    suspects.truncate(MAX_NAMES_PER_QUERY);
    let first = proxy.first_reading(&mut admin, &suspects, *counter_need).await?;
    let first_read = clock.now();
    facts.counters = proxy.counters(&first.totals, &statuses);
    suspects.retain(|(cluster, _)| first.clusters.get(cluster).is_some_and(ClusterStats::may_be_stuck));

    // Counters don't say whether successes or failures came last, or whether open requests end. A second sample does.
    let has_mixed_counters = counters::is_mixed(&facts.counters);
    let unsure_clusters = proxy.unsure_clusters(selection, &statuses, &facts.ailing);
    if has_mixed_counters || !unsure_clusters.is_empty() || !suspects.is_empty() {
        clock.sleep(RESAMPLE_DELAY).await;
    }
    let second = if has_mixed_counters || !suspects.is_empty() {
        proxy.new_reading(&mut admin, &suspects).await?
    } else {
        StatsReading::default()
    };
    let pause = clock.now().saturating_duration_since(first_read);
    for (cluster, earlier) in &first.clusters {
        let load = facts.loads.entry((*cluster).to_owned()).or_default();
        load.add_stats(earlier);
        if let Some(later) = second.clusters.get(cluster) {
            load.add_readings(earlier, later, u64::try_from(pause.as_millis()).unwrap_or(u64::MAX));
        }
    }
    if has_mixed_counters {
        facts.counters = proxy.counters(&second.totals, &statuses);
    }
    if !unsure_clusters.is_empty() {
        let resampled = clusters::fetch_named(&mut admin, wire, &unsure_clusters).await?;
        facts
            .ailing
            .retain(|endpoint| !unsure_clusters.contains(&endpoint.cluster));
        facts.ailing.extend(proxy.failing_endpoints(&resampled));
    }

    facts.ailing.sort_by(|a, b| a.cluster.cmp(&b.cluster));
    Ok(facts)
}

/// A proxy whose counters are compared with its earlier samples.
struct SampledProxy<'q> {
    node: &'q str,
    history: &'q Mutex<EndpointHistory>,
    clock: &'q Clock,
}

impl SampledProxy<'_> {
    fn failing_endpoints(&self, statuses: &ClusterStatuses) -> Vec<FailingEndpoint> {
        clusters::failing_endpoints(statuses, self.node, self.history, self.clock)
    }

    /// The counters and the statistics of `suspects`. Envoy isn't asked if there is no suspect, and `need` is met.
    async fn first_reading<'n>(
        &self,
        admin: &mut AdminConnection,
        suspects: &[(&'n str, &str)],
        need: CounterNeed,
    ) -> Result<StatsReading<'n>, String> {
        if suspects.is_empty() {
            let reusable = self.history().counters.reusable(self.node, need, self.clock.now());
            if let Some(totals) = reusable {
                let clusters = BTreeMap::new();
                return Ok(StatsReading { clusters, totals });
            }
        }
        self.new_reading(admin, suspects).await
    }

    /// Fetches the counters and the statistics of `suspects`.
    async fn new_reading<'n>(
        &self,
        admin: &mut AdminConnection,
        suspects: &[(&'n str, &str)],
    ) -> Result<StatsReading<'n>, String> {
        let reading = clusters::fetch_stats(admin, suspects).await?;
        self.history()
            .counters
            .keep(self.node, &reading.totals, self.clock.now());
        Ok(reading)
    }

    /// Compares `totals` with the previous sample.
    fn counters(&self, totals: &CounterTotals, statuses: &ClusterStatuses) -> Counters {
        self.history()
            .counters
            .compare(self.node, totals, statuses, self.clock.now())
    }

    fn history(&self) -> MutexGuard<'_, EndpointHistory> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The clusters for which one sample doesn't show whether an endpoint is failing.
    fn unsure_clusters(
        &self,
        selection: &ClusterSelection,
        statuses: &ClusterStatuses,
        failing: &[FailingEndpoint],
    ) -> BTreeSet<String> {
        let is_mixed = |cluster: &str| clusters::is_mixed(statuses, self.node, cluster, self.history);
        let mut unsure: Vec<&str> = Vec::new();

        // Requests that bypass a failing rate limit service succeed, so only its counters show the failure.
        if is_mixed(rate_limit_service::CLUSTER) {
            unsure.push(rate_limit_service::CLUSTER);
        }
        // Likewise, retries hide an endpoint that has begun to fail.
        if let ClusterSelection::Named(names) = selection {
            for name in names {
                let is_of_routes = RuleId::parse(name).is_some() || BackendCluster::is_name(name);
                if is_of_routes && statuses.addresses(name).count() > 1 && is_mixed(name) {
                    unsure.push(name);
                }
            }
        }
        for endpoint in failing {
            if matches!(endpoint.what, EndpointFailure::MayRefuse { .. }) {
                unsure.push(&endpoint.cluster);
            }
        }

        unsure
            .into_iter()
            .take(MAX_NAMES_PER_QUERY)
            .map(str::to_owned)
            .collect()
    }
}

/// The listeners that Envoy has. Returns just the `served` ones if all of those are active.
async fn loaded_listeners(admin: &mut AdminConnection, served: &BTreeSet<Arc<str>>) -> Result<ConfigDump, String> {
    if (1..=MAX_NAMES_PER_QUERY).contains(&served.len()) {
        let path = by_name(LISTENERS_BY_NAME, served.iter().map(AsRef::as_ref));
        // This is only a shortcut. If it fails, the full request below succeeds or reports the error.
        if let Ok(found) = admin.json::<ConfigDump>(&path).await
            && found.active_listeners() == served.len()
        {
            return Ok(found);
        }
    }
    admin.json(LISTENERS).await
}

/// The names of the route configurations that Envoy has loaded. Returns just `served` if it has all of those.
async fn loaded_route_configurations(admin: &mut AdminConnection, served: &[Arc<str>]) -> Result<Vec<String>, String> {
    if (1..=MAX_NAMES_PER_QUERY).contains(&served.len()) {
        let path = by_name(ROUTE_VERSIONS, served.iter().map(AsRef::as_ref));
        // This is only a shortcut. If it fails, the full request below succeeds or reports the error.
        if let Ok(found) = admin.json::<ConfigDump>(&path).await
            && found.count() == served.len()
        {
            return Ok(served.iter().map(ToString::to_string).collect());
        }
    }
    let dump: ConfigDump = admin.json(ROUTES).await?;
    Ok(dump.route_configurations())
}

/// The `loaded` route configurations that are earlier versions of `served` ones that Envoy doesn't have yet.
fn outdated_route_configurations<'l>(loaded: &'l [String], served: &[Arc<str>]) -> Vec<&'l str> {
    let loaded_names: BTreeSet<&str> = loaded.iter().map(String::as_str).collect();
    let mut missing: BTreeSet<PlainName<'_>> = BTreeSet::new();
    for name in served {
        if !loaded_names.contains(&**name) {
            missing.insert(PlainName::of(name));
        }
    }
    let loaded = loaded.iter().map(String::as_str);
    loaded.filter(|name| missing.contains(&PlainName::of(name))).collect()
}

/// When the selected clusters were last updated. The dump is empty unless a few clusters are selected by name.
async fn cluster_update_times(admin: &mut AdminConnection, selection: &ClusterSelection) -> Result<ConfigDump, String> {
    match selection {
        ClusterSelection::Named(names) if (1..=MAX_NAMES_PER_QUERY).contains(&names.len()) => {
            let path = by_usual_name(CLUSTER_UPDATE_TIMES, names.iter().map(String::as_str));
            admin.json(&path).await
        }
        _ => Ok(ConfigDump::default()),
    }
}

#[cfg(test)]
mod tests {
    use gateway_agent_support::program::clock::ManualClock;
    use gateway_agent_support::program::test_waiting::completed;
    use gateway_evidence::live::{ClusterRequestCount, EndpointCount};
    use serde_json::{Value, json};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[test]
    fn admin_name_filter_escapes_regex_characters() {
        let path = by_name("/clusters?filter=", ["httproute/shop/a.b/rule/0", "x"].into_iter());
        assert_eq!(path, "/clusters?filter=%5E(httproute/shop/a%5C%2Eb/rule/0|x)%24");
    }

    /// Serves `answers` on one connection. Returns the result of the query, and the requested paths.
    async fn query_mock_envoy(
        query: &AdminQuery,
        history: &Mutex<EndpointHistory>,
        answers: Vec<Value>,
    ) -> (Result<AdminFacts, String>, Vec<String>) {
        let (ours, mut envoy) = tokio::io::duplex(4096);
        let served = tokio::spawn(async move {
            let mut seen = Vec::new();
            let mut buffer = vec![0; 8192];
            for answer in answers {
                let read = envoy.read(&mut buffer).await.unwrap();
                let text = String::from_utf8_lossy(&buffer[..read]).into_owned();
                seen.push(text.split(' ').nth(1).unwrap_or_default().to_owned());
                let body = answer.as_str().map_or_else(|| answer.to_string(), str::to_owned);
                let head = "HTTP/1.1 200 OK\r\ncontent-length:";
                envoy
                    .write_all(format!("{head} {}\r\n\r\n{body}", body.len()).as_bytes())
                    .await
                    .unwrap();
            }
            seen
        });
        let time = ManualClock::default();
        let query = async { query_admin(ours, "proxy", query, history, &time.clock()).await };
        let facts = completed("the query", time.skip_sleeps_during(query)).await;
        (facts, served.await.unwrap())
    }

    /// A query for the cluster `cart`, to a proxy with the listener `http`.
    fn cart_query(counters: CounterNeed) -> AdminQuery {
        AdminQuery {
            clusters: ClusterSelection::Named(["cart".to_owned()].into()),
            wire: Arc::default(),
            routes: Arc::from([Arc::from("infra/edge/http~2")]),
            listeners: [Arc::from("http")].into(),
            counters,
        }
    }

    /// The responses of a proxy that is up to date and has `open` requests to `cart`, followed by `stats`.
    fn up_to_date_responses(open: u64, stats: &[&str]) -> Vec<Value> {
        let cart = format!(
            "cart::observability_name::cart\ncart::added_via_api::true\ncart::10.0.0.1:80::cx_active::9\n\
             cart::10.0.0.1:80::rq_active::{open}\n"
        );
        let mut responses = vec![
            json!({ "configs": [{ "name": "http", "active_state": {} }] }),
            json!({}),
            json!({ "configs": [{}] }),
            json!({}),
            json!(cart),
        ];
        responses.extend(stats.iter().map(|text| json!(text)));
        responses
    }

    #[tokio::test]
    async fn counters_and_the_statistics_of_a_busy_cluster_take_one_request_for_each_reading() {
        let stats = "cluster.cart.upstream_rq_active: 5\ncluster.cart.upstream_rq_total: 5\n\
                     http.http-80.lua.errors: 1\nhttp.http-80.lua.executions: 3\n";
        let responses = up_to_date_responses(5, &[stats, stats]);
        let (facts, asked) = query_mock_envoy(&cart_query(CounterNeed::Current), &Mutex::default(), responses).await;
        let facts = facts.unwrap();

        assert_eq!(facts.loads["cart"].lasting.unwrap().waiting_at_least, 5);
        assert_eq!(facts.counters.scripts["http-80"].errors, 1);
        let stats_requests: Vec<&String> = asked.iter().filter(|path| path.starts_with("/stats")).collect();
        assert_eq!(stats_requests.len(), 2, "{asked:?}");
        for path in stats_requests {
            assert!(path.contains("(cart)") && path.contains("lua"), "{path}");
        }
    }

    #[tokio::test]
    async fn idle_proxy_is_asked_for_no_statistics_if_no_counter_is_needed() {
        let responses = up_to_date_responses(0, &[]);
        let (facts, asked) = query_mock_envoy(&cart_query(CounterNeed::Nothing), &Mutex::default(), responses).await;
        assert_eq!(facts.unwrap().active_listeners, ["http"]);
        assert!(asked[0].ends_with("name_regex=%5E(http)%24"), "{asked:?}");
        assert!(!asked.iter().any(|path| path.starts_with("/stats")), "{asked:?}");
    }

    #[tokio::test]
    async fn repeated_query_reports_dropped_log_entries_without_another_reading() {
        let query = cart_query(CounterNeed::Within(Duration::from_hours(1)));
        let history = Mutex::default();
        for stats in [&["access_logs.gateway_agent.logs_dropped: 4\n"][..], &[]] {
            let (facts, _) = query_mock_envoy(&query, &history, up_to_date_responses(0, stats)).await;
            assert_eq!(facts.unwrap().counters.log_entries.errors, 4);
        }
    }

    #[tokio::test]
    async fn admin_query_gets_names_and_counters_over_one_connection() {
        let named = |field: &str, name: &str| json!({ "configs": [{ field: { "name": name } }] });
        let cart = |refused: &str| {
            let fields = [
                "cx_active::0",
                &format!("cx_connect_fail::{refused}"),
                "rq_success::7",
                "rq_total::7",
                "health_flags::healthy",
            ];
            // Long enough to arrive in several chunks.
            let head = format!("cart::observability_name::{}\n", "x".repeat(10_000));
            json!(head + &fields.map(|field| format!("cart::10.0.0.1:80::{field}\n")).concat())
        };
        let answers = vec![
            json!({}),
            json!({ "configs": [{ "name": "http", "active_state": {} }, { "name": "https", "warming_state": {} }] }),
            named("cluster", "slow"),
            json!({}),
            named("route_config", "infra/edge/http~1"),
            json!({ "configs": [{ "cluster": { "name": "cart" }, "last_updated": "2026-01-31T12:00:05.123Z" }] }),
            cart("2"),
            json!({ "configs": [{ "route_config": {
                "name": "infra/edge/http~1", "virtual_hosts": [{ "routes": [{ "name": "httproute/shop/old" }] }],
            } }] }),
            json!("http.http-80.lua.errors: 3\nhttp.http-80.lua.executions: 3\n"),
            cart("5"),
        ];
        let (facts, asked) = query_mock_envoy(&cart_query(CounterNeed::Current), &Mutex::default(), answers).await;
        let facts = facts.unwrap();
        assert_eq!(
            (facts.active_listeners, facts.warming_listeners),
            (vec!["http".into()], ["https".into()].into())
        );
        assert_eq!(
            (facts.warming_clusters, facts.routes),
            (["slow".into()].into(), vec!["infra/edge/http~1".into()])
        );
        assert_eq!(facts.older_routes, ["httproute/shop/old".to_owned()].into());
        assert_eq!(
            facts.endpoints.get("cart"),
            Some(&EndpointCount { healthy: 1, total: 1 })
        );
        assert_eq!(
            facts.counters.scripts.get("http-80").map(|period| period.errors),
            Some(3)
        );
        // A second sample shows that the failures came after the successes.
        let dead = facts.ailing.first().unwrap();
        assert!(
            matches!(
                dead.what,
                EndpointFailure::Refuses {
                    attempts: 3,
                    seconds: Some(_)
                }
            ),
            "{dead:?}"
        );
        assert_eq!(dead.address, "10.0.0.1:80");
        assert_eq!(
            facts.requests.get("cart"),
            Some(&ClusterRequestCount {
                since: 1_769_860_805_123,
                sent: 7
            })
        );
        assert_eq!(
            asked.iter().filter(|path| path.contains("mask=")).count(),
            7,
            "{asked:?}"
        );
        assert_eq!(
            asked
                .iter()
                .filter(|path| path.ends_with("?filter=%5E(cart)(~~%5Cw*)%3F%24"))
                .count(),
            2,
            "{asked:?}"
        );
    }
}
