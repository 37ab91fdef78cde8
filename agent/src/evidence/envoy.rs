//! Queries one Envoy's state over a single connection to its admin interface.
//!
//! Only names and counts are requested: with thousands of routes, those alone are many megabytes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use gateway_shared::inspect::admin::config_dump::{
    CLUSTER_UPDATE_TIMES, ConfigDump, LISTENERS, ROUTE_VERSIONS, ROUTES, ROUTES_BY_NAME, WARMING_CLUSTERS, admin_facts,
    requests,
};
use gateway_shared::reports::facts::concern::ClusterSelection;
use gateway_shared::reports::facts::evidence::{AdminFacts, EndpointFailure};
use gateway_shared::reports::facts::requests::RuleId;
use gateway_shared::xds::{plain_name, rate_limit_service};
use tokio::io::{AsyncRead, AsyncWrite};

use super::admin::{AdminConnection, MAX_NAMES_PER_QUERY, by_name};
use super::clusters;
use super::counters::{self, CounterTotals};
use super::endpoints::EndpointHistory;
use crate::program::clock::Clock;
use crate::translation::journal::milliseconds;

/// The maximum number of Envoys queried at once, across all requests. It bounds the responses held in memory.
pub(super) const MAX_CONCURRENT_QUERIES: usize = 4;

/// How long to wait before sampling again when the counters are ambiguous.
const RESAMPLE_DELAY: Duration = Duration::from_millis(500);

/// What to query a proxy for.
#[derive(Clone, Debug)]
pub(super) struct AdminQuery {
    pub(super) clusters: ClusterSelection,
    /// The route configurations that it is served.
    pub(super) routes: Arc<[Arc<str>]>,
}

/// Queries the Envoy `node` at the other end of `stream`.
///
/// # Errors
/// Why a request to the admin interface failed.
pub(super) async fn query_admin<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    stream: S,
    node: &str,
    question: &AdminQuery,
    memory: &Mutex<EndpointHistory>,
    clock: &Clock,
) -> Result<AdminFacts, String> {
    let AdminQuery {
        clusters,
        routes: served,
    } = question;
    let mut admin = AdminConnection::open(stream, None).await?;
    let (listeners, warming): (ConfigDump, ConfigDump) =
        (admin.json(LISTENERS).await?, admin.json(WARMING_CLUSTERS).await?);
    let routes = loaded_routes(&mut admin, served).await?;
    let mut made = ConfigDump::default();
    let statuses = match clusters {
        ClusterSelection::Named(names) => {
            if (1..=MAX_NAMES_PER_QUERY).contains(&names.len()) {
                let path = by_name(CLUSTER_UPDATE_TIMES, names.iter().map(String::as_str));
                made = admin.json(&path).await?;
            }
            clusters::named(&mut admin, names).await?
        }
        ClusterSelection::All | ClusterSelection::Unasked => clusters::all(&mut admin).await?,
    };
    let mut facts = AdminFacts {
        routes,
        ..admin_facts(listeners, warming, &statuses)
    };
    let outdated: Vec<&str> = served
        .iter()
        .filter(|name| !facts.routes.iter().any(|it| *it == ***name))
        .map(|it| plain_name(it))
        .collect();
    let older: Vec<&str> = facts
        .routes
        .iter()
        .map(String::as_str)
        .filter(|name| outdated.contains(&plain_name(name)))
        .collect();
    if !older.is_empty() {
        let older: ConfigDump = admin.json(&by_name(ROUTES_BY_NAME, older.into_iter())).await?;
        facts.older_routes = older.routes().collect();
    }
    facts.asked_at = milliseconds(SystemTime::now());
    facts.requests = requests(&statuses, made);
    facts.ailing = clusters::failing_endpoints(&statuses, node, memory, clock);
    let compare = |totals: CounterTotals| {
        let mut memory = memory.lock().unwrap_or_else(PoisonError::into_inner);
        memory.counters.compare(node, &totals, &statuses, clock.now())
    };
    facts.counters = compare(CounterTotals::fetch(&mut admin).await?);
    let unsure = facts
        .ailing
        .iter()
        .filter(|it| matches!(it.what, EndpointFailure::MayRefuse { .. }));
    // Requests that bypass a failing rate limit service succeed, so only its counters show the failure.
    let limiter = Some(rate_limit_service::CLUSTER).filter(|name| clusters::is_mixed(&statuses, node, name, memory));
    // Likewise, retries hide an endpoint that has begun to fail.
    let asked = if let ClusterSelection::Named(names) = clusters {
        Some(names)
    } else {
        None
    };
    let retried = asked.into_iter().flatten().map(String::as_str).filter(|name| {
        RuleId::parse(name).is_some()
            && statuses.addresses(name).count() > 1
            && clusters::is_mixed(&statuses, node, name, memory)
    });
    let unsure = limiter
        .into_iter()
        .chain(retried)
        .chain(unsure.map(|it| it.cluster.as_str()));
    let unsure: BTreeSet<String> = unsure.map(str::to_owned).take(MAX_NAMES_PER_QUERY).collect();
    let is_mixed = counters::is_mixed(&facts.counters);
    if is_mixed || !unsure.is_empty() {
        // If there is traffic, a second sample shortly after settles it.
        clock.sleep(RESAMPLE_DELAY).await;
    }
    if is_mixed {
        facts.counters = compare(CounterTotals::fetch(&mut admin).await?);
    }
    if !unsure.is_empty() {
        let again = clusters::failing_endpoints(&clusters::named(&mut admin, &unsure).await?, node, memory, clock);
        facts.ailing.retain(|it| !unsure.contains(&it.cluster));
        facts.ailing.extend(again);
    }
    facts.ailing.sort_by(|a, b| a.cluster.cmp(&b.cluster));
    Ok(facts)
}

/// The names of the route configurations that Envoy has loaded. Returns just `served` if it has all of those.
async fn loaded_routes(admin: &mut AdminConnection, served: &[Arc<str>]) -> Result<Vec<String>, String> {
    if (1..=MAX_NAMES_PER_QUERY).contains(&served.len()) {
        let path = by_name(ROUTE_VERSIONS, served.iter().map(AsRef::as_ref));
        if admin
            .json::<ConfigDump>(&path)
            .await
            .is_ok_and(|found| found.count() == served.len())
        {
            return Ok(served.iter().map(ToString::to_string).collect());
        }
    }
    let all: ConfigDump = admin.json(ROUTES).await?;
    Ok(all.route_configurations())
}

#[cfg(test)]
mod tests {
    use gateway_shared::reports::facts::evidence::{ClusterRequestCount, EndpointCount};
    use serde_json::{Value, json};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;
    use crate::program::clock::ManualClock;
    use crate::program::test_waiting::completed;

    #[test]
    fn admin_name_filter_escapes_regex_characters() {
        let path = by_name("/clusters?filter=", ["httproute/shop/a.b/rule/0", "x"].into_iter());
        assert_eq!(path, "/clusters?filter=%5E(httproute/shop/a%5C%2Eb/rule/0|x)%24");
    }

    /// Serves `answers` on one connection. Returns the result of the query, and the requested paths.
    async fn query_mock_envoy(
        clusters: &ClusterSelection,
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
        let question = AdminQuery {
            clusters: clusters.clone(),
            routes: Arc::from([Arc::from("infra/edge/http~2")]),
        };
        let time = ManualClock::new();
        let query = async { query_admin(ours, "proxy", &question, &Mutex::default(), &time.clock()).await };
        let facts = completed("the query", time.skip_sleeps_during(query)).await;
        (facts, served.await.unwrap())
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
        let clusters = ClusterSelection::Named(["cart".to_owned()].into());
        let (facts, asked) = query_mock_envoy(&clusters, answers).await;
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
        assert_eq!(facts.counters.scripts.get("http-80").map(|it| it.errors), Some(3));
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
            6,
            "{asked:?}"
        );
        assert_eq!(
            asked
                .iter()
                .filter(|path| path.ends_with("?filter=%5E(cart)%24"))
                .count(),
            2,
            "{asked:?}"
        );
    }
}
