//! Endpoints that discovery calls ready and that take no connection: requests fail, and the explanation says so.

use gateway_tests::backend::Backend;
use gateway_tests::client::get;
use gateway_tests::envoy::{self, free_port};
use gateway_tests::host::Host;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::wait;
use serde_json::Value;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// The verdict of the last layer, and the evidence of its first finding.
fn warming(report: &Value) -> (String, String) {
    let layer = report.pointer("/layers/4").cloned().unwrap_or_default();
    let text = |pointer: &str| layer.pointer(pointer).map(ToString::to_string).unwrap_or_default();
    (text("/verdict").replace('"', ""), text("/findings/0"))
}

#[tokio::test]
async fn a_dead_endpoint_is_named_whether_it_never_lived_or_died() {
    let program = envoy::binary();
    let (port, dead) = (free_port(), free_port());
    // What runs by itself can die at once, with all its connections.
    let cart_alone = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let cart = cart_alone.spawn(Backend::start("cart")).await.unwrap();
    let stock = Backend::start("stock").await;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let cart_port = cart.port;
    let host = Host::start(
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
        get(path).until(port, |answer| answer.status == wanted, || host.log()).await;
    };
    let said = async |route: &str, wanted: &str, address: u16| {
        let report = host.explain("HTTPRoute", "shop", route).await.map_err(|error| format!("{error:#}"))?;
        let (verdict, finding) = warming(&report);
        let named = finding.contains("EGX-5105") && finding.contains(&format!("127.0.0.1:{address}"));
        if verdict == wanted && named == (address != 0) { Ok(()) } else { Err(format!("{verdict} {finding}")) }
    };
    let says = async |route: &str, wanted: &str, address: u16| {
        wait::until(route, async || said(route, wanted, address).await).await;
    };
    status("x/", 200).await;
    says("checkout", "yes", 0).await;

    status("x/returns", 503).await;
    // The other endpoint serves, so this is a warning.
    status("x/returns", 200).await;
    says("returns", "yes", dead).await;

    drop(cart);
    cart_alone.shutdown_background();
    // It may answer some more before it is gone, and Envoy's counters don't say what came last: the next request does.
    wait::until("checkout", async || {
        status("x/", 503).await;
        said("checkout", "no", cart_port).await
    })
    .await;
}
