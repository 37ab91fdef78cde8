//! Finds the pods of a fleet, and reads their admin interfaces through a port-forward. It only sends GET requests.

use std::time::Duration;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_shared::infra::rollout::pod_failure;
use gateway_shared::inspect::admin::clusters::ClusterStatuses;
use gateway_shared::inspect::admin::config_dump::{ALL_ROUTES, ConfigDump, LISTENERS, WARMING_CLUSTERS, admin_facts};
use gateway_shared::names::{
    FLEET_COMPONENT, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, label_value,
};
use gateway_shared::reports::direct::presence::with_our_resource_names;
use gateway_shared::reports::direct::translation::key_of;
use gateway_shared::reports::facts::evidence::{AdminFacts, DetachedProxy, InfraFacts, MaybeKnown, ProxyFacts};
use gateway_shared::reports::facts::requests::RuleId;
use gateway_shared::translate::fleets::fleet::Fleet;
use gateway_shared::xds::table::XdsResources;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::HOST;
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use serde_json::Value;

use super::translated_cluster::TranslatedCluster;
use crate::cluster::{Cluster, error_chain};
use crate::installation::live::list_typed;
use crate::tunnel::{Bidirectional, is_ready};

/// The port of Envoy's admin interface in its pod, as the default bootstrap says.
const ADMIN_PORT: u16 = 19000;

/// The maximum number of proxies queried per fleet. They are alike, and each sends all its routes.
const MAX_QUERIED_PROXIES: usize = 2;

/// The gauge that says whether Envoy has an xDS stream.
const CONNECTED_GAUGE: &str = "control_plane.connected_state";

/// The maximum size of a response, in bytes.
const MAX_RESPONSE_BYTES: usize = 128 << 20;

/// The proxies of `fleet` and their infrastructure, or why they are unknown. `table` is its local translation.
/// `has_agent` says that an agent is installed, and doesn't respond.
pub(super) async fn query_fleet(
    cluster: &Cluster,
    loaded: &TranslatedCluster,
    fleet: &Fleet,
    table: &XdsResources,
    has_agent: bool,
) -> Result<(Vec<ProxyFacts>, InfraFacts), String> {
    let gateway = fleet
        .gateways
        .first()
        .ok_or("no Gateway uses these proxies")?
        .gateway
        .key();
    let stored = loaded
        .stored
        .objects
        .iter()
        .find(|(kind, it)| *kind == ObjectKind::Gateway && key_of(it) == gateway);
    let entries = |list: &str| {
        stored
            .and_then(|(_, it)| it.get("status")?.get(list)?.as_array())
            .into_iter()
            .flatten()
    };
    let text = |entry: &Value, field: &str| entry.get(field).and_then(Value::as_str).unwrap_or_default().to_owned();
    let trouble = entries("conditions").find(|it| text(it, "type") == "Programmed" && text(it, "status") == "False");
    let trouble = trouble.map(|condition| text(condition, "message"));

    let mut pods = pods(cluster, loaded, fleet, &gateway)
        .await
        .map_err(|why| match &trouble {
            Some(trouble) => format!("{why}; the status of Gateway {gateway} is Programmed=False: {trouble}"),
            None => why,
        })?;
    pods.sort_by_key(|pod| !is_ready(pod));
    let ready = pods.iter().filter(|pod| is_ready(pod)).count();
    let now = std::time::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_secs()
        .cast_signed();
    let rollout = pods
        .iter()
        .filter_map(|pod| pod_failure(pod, &[], now))
        .min_by_key(|failure| failure.reason);
    let mut proxies = Vec::new();
    for (index, pod) in pods.iter().enumerate() {
        let key = ObjectKey::new(
            pod.metadata.namespace.as_deref().unwrap_or_default(),
            pod.metadata.name.as_deref().unwrap_or_default(),
        );
        // A pod that is starting has no configuration yet, and gets no traffic.
        let (admin, detached) = if index < ready.clamp(1, MAX_QUERIED_PROXIES) {
            match query_by_port_forward(cluster, &key, table, has_agent).await {
                Ok((admin, detached)) => (Some(MaybeKnown::Is(admin)), detached),
                Err(why) => (Some(MaybeKnown::Unknown(why)), None),
            }
        } else {
            (None, None)
        };
        proxies.push(ProxyFacts {
            node: key.name.to_string(),
            connected: true,
            admin,
            detached,
            ..ProxyFacts::default()
        });
    }
    let addresses = entries("addresses").map(|address| text(address, "value")).collect();
    Ok((
        proxies,
        InfraFacts {
            wanted: pods.len(),
            ready,
            behind_service: true,
            addresses,
            trouble,
            remedy: None,
            rollout,
        },
    ))
}

/// The pods of `fleet`. Unread objects decide where they run and how they are labelled, so each possibility is tried.
async fn pods(
    cluster: &Cluster,
    loaded: &TranslatedCluster,
    fleet: &Fleet,
    gateway: &ObjectKey,
) -> Result<Vec<Pod>, String> {
    let config = &loaded.outcome.config;
    let context = loaded.context(None);
    if let Some(why) = context.why_unread(ObjectKind::Gateway, gateway) {
        return Err(why);
    }
    if config.infra_remotely_managed {
        return Err("a remote infrastructure provider manages the proxies".to_owned());
    }
    let unread_mode = loaded.stored.unread.configuration.clone();
    let stand_ins = context
        .cluster_read()
        .into_iter()
        .flat_map(|reading| &reading.stand_ins);
    let mut of_classes = stand_ins.filter(|(kind, _)| *kind != ObjectKind::Gateway);
    let unread_merging = of_classes.find_map(|(kind, key)| context.why_unread(*kind, key));

    let mut namespaces = [&*config.controller_namespace, &*gateway.namespace];
    if config.gateway_namespace_mode {
        namespaces.reverse();
    }
    let mut owners = [
        format!(
            "{OWNING_GATEWAY_NAMESPACE}={},{OWNING_GATEWAY_NAME}={}",
            gateway.namespace,
            label_value(&gateway.name)
        ),
        format!("{OWNING_GATEWAY_CLASS}={}", label_value(&fleet.class)),
    ];
    if fleet.ir_key == fleet.class {
        owners.reverse();
    }
    let mut failed = None;
    for namespace in namespaces.iter().take(1 + usize::from(unread_mode.is_some())) {
        for owner in owners.iter().take(1 + usize::from(unread_merging.is_some())) {
            let labels = format!("{}={},{owner}", FLEET_COMPONENT.0, FLEET_COMPONENT.1);
            let what = format!("list pods in namespace {namespace}");
            match cluster
                .request(&what, list_typed::<Pod>(&cluster.client, namespace, &labels))
                .await
            {
                Ok(mut pods) => {
                    pods.retain(|pod| pod.metadata.deletion_timestamp.is_none() && !has_ended(pod));
                    if !pods.is_empty() {
                        return Ok(pods);
                    }
                }
                Err(failure) => failed = failed.or_else(|| Some(failure.short_reason())),
            }
        }
    }
    let elsewhere = unread_mode
        .or(unread_merging)
        .map(|why| format!("no proxy pod was found, and {why}"));
    failed.or(elsewhere).map_or(Ok(Vec::new()), Err)
}

fn has_ended(pod: &Pod) -> bool {
    matches!(
        pod.status.as_ref().and_then(|status| status.phase.as_deref()),
        Some("Failed" | "Succeeded")
    )
}

/// Queries the Envoy in `pod`, within `--request-timeout`.
async fn query_by_port_forward(
    cluster: &Cluster,
    pod: &ObjectKey,
    table: &XdsResources,
    has_agent: bool,
) -> Result<(AdminFacts, Option<DetachedProxy>), String> {
    let query = async {
        let pods: Api<Pod> = Api::namespaced(cluster.client.clone(), &pod.namespace);
        let mut forwarder =
            pods.portforward(&pod.name, &[ADMIN_PORT])
                .await
                .map_err(|error| match error_chain(&error) {
                    why if why.contains("403 Forbidden") => {
                        format!("you may not use pods/portforward in namespace {}", pod.namespace)
                    }
                    why => format!("can't port-forward to pod {pod}: {why}"),
                })?;
        let stream = forwarder.take_stream(ADMIN_PORT).ok_or("the port wasn't forwarded")?;
        let facts = query_admin(Box::new(stream), table, has_agent).await;
        forwarder.abort();
        facts.map_err(|why| format!("can't query Envoy's admin interface on port {ADMIN_PORT}: {why}"))
    };
    let limit = cluster.request_timeout.unwrap_or(Duration::MAX);
    tokio::time::timeout(limit, query)
        .await
        .unwrap_or_else(|_| Err(format!("Envoy did not respond within {limit:?}")))
}

/// Queries the Envoy at the other end of `stream`.
async fn query_admin(
    stream: Box<dyn Bidirectional>,
    table: &XdsResources,
    has_agent: bool,
) -> Result<(AdminFacts, Option<DetachedProxy>), String> {
    let (mut sender, connection) = handshake(TokioIo::new(stream))
        .await
        .map_err(|error| error_chain(&error))?;
    // It ends when the sender is dropped.
    tokio::spawn(connection);
    let dump =
        |text: String| serde_json::from_str::<ConfigDump>(&text).map_err(|error| format!("invalid JSON: {error}"));
    let listeners = dump(get(&mut sender, LISTENERS).await?)?;
    let warming = dump(get(&mut sender, WARMING_CLUSTERS).await?)?;
    let routes = dump(get(&mut sender, ALL_ROUTES).await?)?.routes();
    let rules = routes.map(|route| RuleId::prefix(&route).to_owned()).collect();
    let mut statuses = ClusterStatuses::default();
    get(&mut sender, "/clusters")
        .await?
        .lines()
        .for_each(|line| statuses.read(line));
    let ailing = statuses.failing_endpoints(|_, _, counts| counts.failure());
    let found = AdminFacts {
        rules,
        ailing,
        ..admin_facts(listeners, warming, &statuses)
    };
    let found = with_our_resource_names(found, &get(&mut sender, "/listeners").await?, table);
    // The stream to an agent that hangs stays open.
    let why = if has_agent {
        "the agent is stopped or doesn't respond"
    } else if get(&mut sender, &format!("/stats?filter={CONNECTED_GAUGE}"))
        .await?
        .contains(&format!("{CONNECTED_GAUGE}: 0"))
    {
        "the proxy isn't connected to a control plane"
    } else {
        return Ok((found, None));
    };
    let addresses =
        |(cluster, hosts): (String, Vec<(_, String, _)>)| (cluster, hosts.into_iter().map(|it| it.1).collect());
    let endpoints = statuses.endpoints().into_iter().map(addresses).collect();
    Ok((
        found,
        Some(DetachedProxy {
            why: why.to_owned(),
            endpoints,
        }),
    ))
}

async fn get(sender: &mut SendRequest<Empty<Bytes>>, path: &str) -> Result<String, String> {
    sender.ready().await.map_err(|error| error_chain(&error))?;
    let request = Request::get(path)
        .header(HOST, "localhost")
        .body(Empty::new())
        .map_err(|error| error.to_string())?;
    let response = sender
        .send_request(request)
        .await
        .map_err(|error| error_chain(&error))?;
    // Envoy doesn't know a kind of resource until it has created the first, such as routes while it starts.
    if response.status() == StatusCode::NOT_FOUND && path.starts_with("/config_dump?resource=") {
        return response
            .into_body()
            .collect()
            .await
            .map(|_| "{}".to_owned())
            .map_err(|error| error_chain(&error));
    }
    if response.status() != StatusCode::OK {
        return Err(format!("status {} for {path}", response.status()));
    }
    let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES)
        .collect()
        .await
        .map_err(|error| error.to_string())?;
    Ok(String::from_utf8_lossy(&body.to_bytes()).into_owned())
}

#[cfg(test)]
mod tests {
    use gateway_shared::reports::facts::evidence::{EndpointCount, EndpointFailure};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn admin_query_sends_only_get_requests_and_parses_responses() {
        let answers = [
            r#"{"configs": [{"name": "infra/edge/web", "active_state": {}}]}"#,
            "{}",
            r#"{"configs": [{"route_config": {"virtual_hosts": [{"routes": [{"name": "httproute/shop/a/rule/0/match/0/*"}]}]}}]}"#,
            "cart::observability_name::cart\ncart::10.0.0.1:80::cx_active::0\ncart::10.0.0.1:80::cx_connect_fail::3\n\
             cart::10.0.0.1:80::health_flags::healthy\n",
            "infra/edge/web::0.0.0.0:10080\n",
            "control_plane.connected_state: 0\n",
        ];
        let (ours, mut envoy) = tokio::io::duplex(4096);
        let methods = tokio::spawn(async move {
            let mut methods = Vec::new();
            let mut buffer = vec![0; 4096];
            for body in answers {
                let read = envoy.read(&mut buffer).await.unwrap();
                methods.extend(
                    String::from_utf8_lossy(&buffer[..read])
                        .split(' ')
                        .next()
                        .map(str::to_owned),
                );
                let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                envoy.write_all(response.as_bytes()).await.unwrap();
            }
            methods
        });
        let (facts, detached) = query_admin(Box::new(ours), &XdsResources::default(), false)
            .await
            .unwrap();
        assert_eq!(detached.unwrap().why, "the proxy isn't connected to a control plane");
        assert_eq!(methods.await.unwrap(), ["GET"; 6]);
        assert_eq!(facts.active_listeners, ["infra/edge/web"]);
        assert_eq!(facts.rules, ["httproute/shop/a/rule/0".to_owned()].into());
        assert_eq!(facts.endpoints["cart"], EndpointCount { healthy: 1, total: 1 });
        assert_eq!(
            facts.ailing[0].what,
            EndpointFailure::Refuses {
                attempts: 3,
                seconds: None
            }
        );
    }
}
