//! Changes under traffic: each reaches Envoy, and no request is lost.

use gateway_tests::client::get;
use gateway_tests::load::Load;
use gateway_tests::manifests::http_route;

use crate::GatewayFixture;

fn route_to(name: &str, backend: &str) -> String {
    http_route(
        name,
        &format!("  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]"),
    )
}

#[tokio::test]
async fn each_route_edit_reaches_envoy() {
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write("checkout.yaml", &[&route_to("checkout", "cart")]);
    fixture.wait_for_success(&get("x/")).await;
    for backend in ["stock", "cart", "stock", "cart", "stock"] {
        fixture.agent.write("checkout.yaml", &[&route_to("checkout", backend)]);
        fixture
            .wait_for_response(&get("x/"), |response| response.backend() == backend)
            .await;
    }
}

#[tokio::test]
async fn deleted_route_returns_404() {
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write("checkout.yaml", &[&route_to("checkout", "cart")]);
    assert_eq!(fixture.wait_for_success(&get("x/")).await.backend(), "cart");
    fixture.agent.remove("checkout.yaml");
    fixture
        .wait_for_response(&get("x/"), |response| response.status == 404)
        .await;
}

/// Each switch is a Route of another name with another backend, so that clusters come and go, and the next one waits
/// until this one has reached Envoy.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_hundred_switches_of_the_backend_lose_no_request() {
    const SWITCHES: usize = 200;
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write("checkout.yaml", &[&route_to("checkout-0", "cart")]);
    fixture.wait_for_success(&get("x/")).await;
    let load = Load::start(4, fixture.port, &get("x/"));
    let mut expected = "cart";
    for switch in 1..=SWITCHES {
        expected = if expected == "cart" { "stock" } else { "cart" };
        let attached = route_to(&format!("checkout-{}", switch % 2), expected);
        // The previous Route moves to another Gateway. If it left the file, the agent would keep it for a second.
        let detached = route_to(&format!("checkout-{}", 1 - switch % 2), expected).replace("name: edge", "name: other");
        fixture.agent.write("checkout.yaml", &[&attached, &detached]);
        fixture
            .wait_for_response(&get("x/"), |response| response.backend() == expected)
            .await;
    }
    let tally = load.stop().await;
    println!(
        "{SWITCHES} switches: {} of {} requests failed; {:?}",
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
    assert!(
        tally.succeeded.values().all(|count| *count > 0) && tally.succeeded.len() == 2,
        "{:?}",
        tally.succeeded
    );
}

/// The same without waiting for anything: changes come faster than they can be delivered.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backend_switches_faster_than_xds_delivery_lose_no_request() {
    let fixture = GatewayFixture::start(&[]).await;
    fixture.agent.write("checkout.yaml", &[&route_to("checkout-0", "cart")]);
    fixture.wait_for_success(&get("x/")).await;
    let load = Load::start(4, fixture.port, &get("x/"));
    for switch in 1..=100 {
        let backend = if switch % 2 == 0 { "cart" } else { "stock" };
        fixture
            .agent
            .write("checkout.yaml", &[&route_to(&format!("checkout-{switch}"), backend)]);
        let answered = load.succeeded() + 5;
        gateway_tests::wait::until("five requests", async || match load.succeeded() {
            now if now >= answered => Ok(()),
            now => Err(now),
        })
        .await;
    }
    fixture
        .agent
        .write("checkout.yaml", &[&route_to("checkout-last", "stock")]);
    fixture
        .wait_for_response(&get("x/"), |response| response.backend() == "stock")
        .await;
    let tally = load.stop().await;
    println!(
        "100 switches at once: {} of {} requests failed",
        tally.failed.len(),
        tally.total()
    );
    assert!(
        tally.failed.is_empty(),
        "{} of {}: {:?}",
        tally.failed.len(),
        tally.total(),
        tally.failed.first()
    );
}
