//! Ready endpoints that refuse connections: requests fail, and `explain` names the endpoint.

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::ports;
use gateway_tests::wait;
use serde_json::Value;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// The verdict of the last layer, and its finding about refused connections, which need not be the first.
fn warming_verdict_and_finding(report: &Value) -> (String, String) {
    let layer = report.pointer("/layers/4").cloned().unwrap_or_default();
    let verdict = layer.get("verdict").and_then(Value::as_str).unwrap_or_default();
    let mut findings = layer.get("findings").and_then(Value::as_array).into_iter().flatten();
    let finding = findings.find(|finding| finding.get("code").is_some_and(|code| code == "EGX-5105"));
    (verdict.to_owned(), finding.map(ToString::to_string).unwrap_or_default())
}

#[tokio::test]
async fn explain_names_an_endpoint_that_refuses_connections_from_the_start_or_later() {
    let program = envoy::binary();
    let port = ports::HTTP;
    let dead = ports::CLOSED;
    // What runs by itself can die at once, with all its connections.
    let cart_alone = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let cart = cart_alone.spawn(EchoBackend::start("cart")).await.unwrap();
    let stock = EchoBackend::start("stock").await;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let cart_port = cart.port;
    let host = StandaloneAgent::start(
        AGENT,
        &program,
        &[
            &gateway,
            &service("shop", "cart", &[("127.0.0.1", cart.port)]),
            &service("shop", "stock", &[("127.0.0.1", stock.port), ("127.0.0.1", dead)]),
            &http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
            &http_route(
                "returns",
                "  rules: [{matches: [{path: {value: /returns}}], backendRefs: [{name: stock, port: 80}]}]",
            ),
        ],
    );
    let status = async |path: &str, wanted: u16| {
        get(path)
            .send_until(port, |response| response.status == wanted, || host.log())
            .await;
    };
    let check_verdict = async |route: &str, wanted: &str, address: u16| {
        let report = host
            .explain("HTTPRoute", "shop", route)
            .await
            .map_err(|error| format!("{error:#}"))?;
        let (verdict, finding) = warming_verdict_and_finding(&report);
        let named = finding.contains(&format!("127.0.0.1:{address}"));
        if verdict == wanted && named == (address != 0) {
            Ok(())
        } else {
            Err(report.to_string())
        }
    };
    let wait_for_verdict = async |route: &str, wanted: &str, address: u16| {
        wait::until(route, async || check_verdict(route, wanted, address).await).await;
    };
    status("x/", 200).await;
    wait_for_verdict("checkout", "yes", 0).await;

    // Three failures are more than stray errors. The other endpoint serves, so they are a warning.
    for _ in 0..3 {
        status("x/returns", 503).await;
        status("x/returns", 200).await;
    }
    wait_for_verdict("returns", "yes", dead).await;

    drop(cart);
    cart_alone.shutdown_background();
    // It may answer some more before it is gone, and Envoy's counters don't say what came last: the next request does.
    wait::until("checkout", async || {
        status("x/", 503).await;
        check_verdict("checkout", "no", cart_port).await
    })
    .await;
}
