//! The standalone agent as people run it: its Envoys outlive it, and no request notices that it was killed.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::ports;
use gateway_tests::wait;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

fn route_to(backend: &str) -> String {
    http_route(
        "checkout",
        &format!("  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]"),
    )
}

/// Waits until `count` more requests of `load` have succeeded.
pub(crate) async fn wait_for_more_responses(load: &Load, count: usize) {
    let goal = load.succeeded() + count;
    wait::until(&format!("{goal} responses"), async || match load.succeeded() {
        now if now >= goal => Ok(()),
        now => Err(now),
    })
    .await;
}

/// Waits until the verdict of an HTTPRoute is yes: the agent's proxy is connected, current, and answers its queries.
pub(crate) async fn wait_until_explained_as_serving(host: &StandaloneAgent, namespace: &str, route: &str) {
    wait::until(&format!("the verdict yes for {route}"), async || {
        let report = host.explain("HTTPRoute", namespace, route).await?;
        anyhow::ensure!(
            report.get("verdict").is_some_and(|verdict| verdict == "yes"),
            "{report}"
        );
        Ok(())
    })
    .await;
}

/// Adds an unrelated object and removes it again. When that is gone, so is every object that went missing before.
pub(crate) async fn wait_past_the_removal_delay(host: &StandaloneAgent) {
    let wait_for_marker = async |exists: bool| {
        wait::until("the marker", async || {
            let report = host.explain("HTTPRoute", "shop", "marker").await?;
            anyhow::ensure!(report.pointer("/object/origin").is_some() == exists, "{report}");
            Ok(())
        })
        .await;
    };
    host.write(
        "marker.yaml",
        &[&http_route("marker", "").replace("name: edge", "name: nowhere")],
    );
    wait_for_marker(true).await;
    std::fs::remove_file(host.objects().join("marker.yaml")).expect("the file is there");
    wait_for_marker(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killing_and_restarting_the_agent_loses_no_request() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let stock = EchoBackend::start("stock").await;
    let port = ports::HTTP;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let services = [
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        service("shop", "stock", &[("127.0.0.1", stock.port)]),
    ];
    let mut host = StandaloneAgent::start(AGENT, &program, &[&gateway, &services[0], &services[1]]);
    host.write("checkout.yaml", &[&route_to("cart")]);
    let answered_by = async |host: &StandaloneAgent, backend: &str| {
        get("x/")
            .send_until(port, |response| response.backend() == backend, || host.log())
            .await;
    };
    answered_by(&host, "cart").await;

    let load = Load::start(4, port, &get("x/"));
    wait_for_more_responses(&load, 100).await;
    for backend in ["stock", "cart", "stock"] {
        host.kill_agent();
        wait_for_more_responses(&load, 200).await;
        // The restarted agent applies a change that was made while it was down.
        host.write("checkout.yaml", &[&route_to(backend)]);
        host.start_agent();
        answered_by(&host, backend).await;
        wait_for_more_responses(&load, 100).await;
    }
    let tally = load.stop().await;
    println!(
        "agent killed 3 times: {} of {} requests failed; {:?}",
        tally.failed.len(),
        tally.total(),
        tally.succeeded
    );
    assert!(
        tally.failed.is_empty(),
        "{} of {}: {:?}",
        tally.failed.len(),
        tally.total(),
        tally.failed.first()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn broken_checkpoint_of_the_history_is_reported_and_replaced() {
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {}", ports::HTTP));
    let mut host = StandaloneAgent::start(AGENT, &envoy::binary(), &[&gateway]);
    host.kill_agent();
    let folder = host.state().join("history");
    std::fs::create_dir_all(&folder).unwrap();
    std::fs::write(folder.join("checkpoint"), "broken").unwrap();
    host.start_agent();
    wait::until("a new checkpoint", async || {
        let saved = std::fs::read_to_string(folder.join("checkpoint"))?;
        anyhow::ensure!(saved.contains("edge"), "{saved}");
        Ok(())
    })
    .await;
    assert!(host.log().contains("can't read the saved history"), "{}", host.log());
}

/// Requests are answered all the time, so nothing is broken: until its proxies are back, the agent doesn't know.
#[tokio::test]
async fn restarted_agent_never_reports_a_serving_route_as_broken() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {}", ports::HTTP));
    let mut host = StandaloneAgent::start(
        AGENT,
        &program,
        &[
            &gateway,
            &service("shop", "cart", &[("127.0.0.1", cart.port)]),
            &route_to("cart"),
        ],
    );
    // The first round is the fleet's own beginning.
    for round in 0..4 {
        if round > 0 {
            host.kill_agent();
            host.start_agent();
        }
        let mut seen = Vec::new();
        wait::until("that it serves", async || {
            let report = host
                .explain("HTTPRoute", "shop", "checkout")
                .await
                .map_err(|error| format!("{error:#}"))?;
            let verdict = report
                .get("verdict")
                .and_then(serde_json::Value::as_str)
                .unwrap_or_default()
                .to_owned();
            seen.push((verdict.clone(), report.to_string()));
            if verdict == "yes" {
                Ok(())
            } else {
                Err(report.to_string())
            }
        })
        .await;
        let broken = seen.iter().find(|(verdict, _)| verdict == "no");
        assert!(round == 0 || broken.is_none(), "{broken:?}");
    }
}

/// The restarted agent keeps the last valid route and SecurityPolicy, although it has never read them from the files.
#[tokio::test]
async fn files_broken_while_the_agent_is_down_keep_their_last_valid_objects() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let mut host = StandaloneAgent::start(
        AGENT,
        &program,
        &[&gateway, &service("shop", "cart", &[("127.0.0.1", cart.port)])],
    );
    let guarded = http_route(
        "guarded",
        "  hostnames: [guarded.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let policy = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}]
  authorization: {defaultAction: Deny}
";
    host.write("checkout.yaml", &[&route_to("cart")]);
    host.write("guarded.yaml", &[&guarded]);
    host.write("policy.yaml", &[policy]);
    let open = get("x/");
    let closed = get("guarded.example.com/");
    open.send_until(port, |response| response.status == 200, || host.log())
        .await;
    closed
        .send_until(port, |response| response.status == 403, || host.log())
        .await;
    host.kill_agent();
    host.write("policy.yaml", &[&policy.replace("Deny}", "Deny")]);
    host.write("checkout.yaml", &[&route_to("cart").replace("]}]", "]")]);
    let open_load = Load::start(1, port, &open);
    let closed_load = Load::start(1, port, &closed);
    host.start_agent();
    wait::until("that the agent has read the files", async || {
        let report = host
            .explain("SecurityPolicy", "shop", "guard")
            .await
            .map_err(|error| format!("{error:#}"))?;
        if report.to_string().contains("not YAML") {
            Ok(())
        } else {
            Err(report.to_string())
        }
    })
    .await;
    wait_past_the_removal_delay(&host).await;
    // Once Envoy has this route, it has the configuration of the restarted agent.
    let redirect = "{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}";
    host.write(
        "new.yaml",
        &[&http_route(
            "new",
            &format!("  hostnames: [new.example.com]\n  rules: [{redirect}]"),
        )],
    );
    get("new.example.com/")
        .send_until(port, |response| response.status == 302, || host.log())
        .await;
    assert_eq!(closed.send(port).await.unwrap().status, 403);
    assert_eq!(open.send(port).await.unwrap().status, 200);
    let open = open_load.stop().await;
    let closed = closed_load.stop().await;
    assert!(open.total() > 0 && open.failed.is_empty(), "{open:?}");
    assert!(
        closed.succeeded.is_empty() && closed.failed.iter().all(|failure| failure.starts_with("403")),
        "{closed:?}"
    );
}

#[tokio::test]
async fn graceful_agent_shutdown_stops_its_envoys() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let host = StandaloneAgent::start(
        AGENT,
        &program,
        &[
            &gateway,
            &service("shop", "cart", &[("127.0.0.1", cart.port)]),
            &route_to("cart"),
        ],
    );
    get("x/")
        .send_until(port, |response| response.status == 200, || host.log())
        .await;
    drop(host);
    wait::until("a closed port", async || match get("x/").send(port).await {
        Err(_) => Ok(()),
        Ok(response) => Err(response),
    })
    .await;
}
