//! What people do to the files of a standalone agent, beside running requests: nothing of it stops traffic.

use std::io::Write as _;
use std::time::Duration;

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_tests::ports;
use gateway_tests::wait;

use crate::restart::wait_past_the_removal_delay;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

fn route_to(backend: &str) -> String {
    http_route(
        "checkout",
        &format!("  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]"),
    )
}

async fn wait_for_backend(host: &StandaloneAgent, port: u16, backend: &str) {
    get("x/")
        .send_until(port, |response| response.backend() == backend, || host.log())
        .await;
}

async fn wait_for_log(host: &StandaloneAgent, text: &str, times: usize) {
    wait::until(text, async || match host.log().matches(text).count() {
        count if count >= times => Ok(()),
        count => Err(format!("{count} of {times} times\n{}", host.log())),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partial_or_broken_files_and_a_deleted_gateway_class_lose_no_request() {
    const TAKEN_OVER: &str = "adopting a running Envoy process";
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
    wait_for_backend(&host, port, "cart").await;
    let load = Load::start(2, port, &get("x/"));

    // `(sleep .5; cat gateway.yaml) > gateway.yaml`, and a writer that pauses for longer than the removal delay.
    let whole = file(&[&gateway, &services[0], &services[1]]);
    for pause in [Duration::from_millis(500), Duration::from_millis(1500)] {
        let mut file = std::fs::File::create(host.objects().join("objects.yaml")).unwrap();
        tokio::time::sleep(pause).await;
        file.write_all(whole.as_bytes()).unwrap();
    }
    host.write("checkout.yaml", &[&route_to("stock")]);
    wait_for_backend(&host, port, "stock").await;

    // The class goes; the Gateway is served on.
    let (class, rest) = gateway.split_once("---").unwrap();
    host.write("objects.yaml", &[rest, &services[0], &services[1]]);
    wait_for_log(&host, "the GatewayClass is deleted or invalid", 1).await;
    wait_past_the_removal_delay(&host).await;

    // So it is for an agent that never saw the class, and for one beside a broken file.
    host.kill_agent();
    host.start_agent();
    wait_for_log(&host, TAKEN_OVER, 1).await;
    wait_past_the_removal_delay(&host).await;
    host.kill_agent();
    host.write("objects.yaml", &["kind: ["]);
    host.start_agent();
    wait_for_log(&host, TAKEN_OVER, 2).await;
    wait_past_the_removal_delay(&host).await;
    host.write("objects.yaml", &[class, rest, &services[0], &services[1]]);
    host.write("checkout.yaml", &[&route_to("cart")]);
    wait_for_backend(&host, port, "cart").await;

    // Another configuration is another agent, with the same Envoy.
    let text = std::fs::read_to_string(host.configuration()).unwrap();
    let draft = host.configuration().with_extension("part");
    std::fs::write(&draft, text.replace("enableBackend: true", "enableBackend: false")).unwrap();
    std::fs::rename(draft, host.configuration()).unwrap();
    wait_for_log(&host, TAKEN_OVER, 3).await;
    host.write("checkout.yaml", &[&route_to("stock")]);
    wait_for_backend(&host, port, "stock").await;

    let tally = load.stop().await;
    println!(
        "{} of {} requests failed; {:?}",
        tally.failed.len(),
        tally.total(),
        tally.succeeded
    );
    let log = host.log();
    assert!(
        tally.failed.is_empty(),
        "{} of {}: {:?}\n{log}",
        tally.failed.len(),
        tally.total(),
        tally.failed.first()
    );
    assert_eq!(
        log.matches("Envoy process started").count(),
        1,
        "one Envoy served all the time\n{log}"
    );
}

#[test]
fn subcommands_run_with_the_agents_environment_variables_set() {
    let home = tempfile::tempdir().unwrap();
    let run = |words: &[&str]| {
        let variables = [("ENVOY_BINARY", "/envoy"), ("GATEWAY_LOG", "info")];
        std::process::Command::new(AGENT)
            .args(words)
            .envs(variables)
            .env("HOME", home.path())
            .output()
            .unwrap()
    };
    assert!(run(&["certgen", "--local"]).status.success());
    let stderr = String::from_utf8(run(&["server", "--config", "/absent.yaml"]).stderr).unwrap();
    assert!(
        stderr.contains("can't read the configuration file /absent.yaml"),
        "{stderr}"
    );
}

#[tokio::test]
async fn standalone_oidc_works_without_the_hmac_secret() {
    let port = ports::HTTP;
    let login = "  oidc:
    clientID: shop
    clientSecret: {name: client}
    provider: {issuer: 'https://[::1]:1', authorizationEndpoint: 'https://[::1]:1/auth', tokenEndpoint: 'https://[::1]:1/token'}";
    let documents = [
        GATEWAY.replace("port: 8080", &format!("port: {port}")),
        service("shop", "cart", &[("127.0.0.1", 1)]),
        "{apiVersion: v1, kind: Secret, metadata: {name: client, namespace: shop}, stringData: {client-secret: test}}"
            .to_owned(),
        crate::route_with_policy("SecurityPolicy", "page", login),
    ];
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &documents.each_ref().map(String::as_str));
    assert_eq!(
        get("page.example.com/")
            .send_until(port, |response| response.status != 404, || host.log())
            .await
            .status,
        302
    );
}

#[tokio::test]
async fn listener_socket_follows_a_change_of_ip_family() {
    let port = ports::HTTP;
    let with = |family: &str| {
        crate::gateway_with_envoy_proxy(&format!("ipFamily: {family}")).replace("PORT", &port.to_string())
    };
    let host = StandaloneAgent::start(AGENT, &envoy::binary(), &[&with("DualStack")]);
    for (family, takes_ipv4) in [("DualStack", true), ("IPv6", false), ("DualStack", true)] {
        host.write("objects.yaml", &[&with(family)]);
        wait::until(family, async || {
            let ipv6 = get("a/")
                .send_to((std::net::Ipv6Addr::LOCALHOST, port).into())
                .await
                .is_ok();
            let ipv4 = get("a/").send(port).await.is_ok();
            if ipv6 && ipv4 == takes_ipv4 {
                Ok(())
            } else {
                Err(format!("IPv4 {ipv4}, IPv6 {ipv6}\n{}", host.log()))
            }
        })
        .await;
    }
}
