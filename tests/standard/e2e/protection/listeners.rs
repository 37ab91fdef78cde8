//! Which requests get 421 for the Host of a more specific listener, and which keep working.

use gateway_tests::backend::EchoBackend;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::service;
use gateway_tests::ports;
use gateway_tests::wait;

use super::client::{Probe, Version};
use super::{ADMIN, BASIC_AUTH, CLIENT_CERTIFICATES, PASSWORD, PUBLIC, Site, wait_for_status};
use crate::trace::commands::run_plugin;

/// A site with a listener without hostname and a listener for [`ADMIN`], and their port.
fn two_listeners() -> (Site, u16) {
    let mut site = Site::new();
    let port = site.two_listeners(("*", Some("www")), (ADMIN, Some("wildcard")));
    (site, port)
}

/// What a load balancer sends: one server name for every host.
fn through_load_balancer(site: &Site) -> Probe {
    Probe {
        tls: Some(site.tls(Some(PUBLIC))),
        ..Probe::new(ADMIN)
    }
}

#[tokio::test]
async fn host_of_a_protected_listener_gets_421_in_every_version_with_any_other_server_name() {
    let (mut site, port) = two_listeners();
    site.security_policy(&format!("admin-{port}"), BASIC_AUTH);
    let fixture = site.start().await;
    for server_name in [Some(PUBLIC), None] {
        for version in [Version::Http11, Version::Http2] {
            wait_for_status(
                &Probe {
                    tls: Some(site.tls(server_name)),
                    version,
                    ..Probe::new(ADMIN)
                },
                port,
                421,
            )
            .await;
        }
    }
    let arguments = format!("trace https://{ADMIN}:{port}/ --tls-sni {PUBLIC}");
    let (_, trace) = run_plugin(fixture.agent.api(), &arguments).await;
    assert!(trace.contains("421") && trace.contains("--tls-sni"), "{trace}");
}

#[tokio::test]
async fn load_balancer_that_gets_421_is_reported_at_the_gateway() {
    let (mut site, port) = two_listeners();
    site.security_policy(&format!("admin-{port}"), BASIC_AUTH);
    let backend = EchoBackend::start("cart").await;
    let gateway = site.gateway().replace("PORT", &ports::HTTP.to_string());
    let cart = service("shop", "cart", &[("127.0.0.1", backend.port)]);
    let documents = [gateway, cart, site.other_manifests()];
    let program = env!("CARGO_BIN_EXE_agent_under_test");
    let agent = StandaloneAgent::start(program, &envoy::binary(), &documents.each_ref().map(String::as_str));
    wait::until("the finding", async || {
        wait_for_status(&through_load_balancer(&site), port, 421).await;
        let report = agent
            .explain("Gateway", "infra", "edge")
            .await
            .map_err(|error| error.to_string())?
            .to_string();
        if report.contains("EGX-5122") && report.contains("got 421") {
            Ok(())
        } else {
            Err(report)
        }
    })
    .await;
}

#[tokio::test]
async fn one_server_name_serves_two_listeners_without_protection() {
    let (site, port) = two_listeners();
    let _fixture = site.start().await;
    wait_for_status(&through_load_balancer(&site), port, 200).await;
}

#[tokio::test]
async fn one_server_name_serves_two_listeners_with_equal_policies() {
    let (mut site, port) = two_listeners();
    for name in ["wide", "admin"] {
        site.security_policy(&format!("{name}-{port}"), BASIC_AUTH);
        site.client_policy(&format!("{name}-{port}"), CLIENT_CERTIFICATES);
    }
    let _fixture = site.start().await;
    let probe = Probe {
        tls: Some(site.tls_with_client_certificate(PUBLIC)),
        ..Probe::new(ADMIN)
    };
    wait_for_status(&probe, port, 401).await;
    wait_for_status(
        &Probe {
            headers: vec![PASSWORD],
            ..probe
        },
        port,
        200,
    )
    .await;
}

#[tokio::test]
async fn one_server_name_stops_serving_a_listener_when_it_gets_a_policy() {
    let (mut site, port) = two_listeners();
    let fixture = site.start().await;
    let probe = through_load_balancer(&site);
    wait_for_status(&probe, port, 200).await;
    site.security_policy(&format!("admin-{port}"), BASIC_AUTH);
    fixture
        .agent
        .write("policy.yaml", &[site.documents.last().expect("the policy was added")]);
    wait_for_status(&probe, port, 421).await;
    fixture.agent.remove("policy.yaml");
    wait_for_status(&probe, port, 200).await;
}

#[tokio::test]
async fn host_of_a_listener_whose_policy_fails_closed_gets_421() {
    let (mut site, port) = two_listeners();
    site.security_policy(&format!("admin-{port}"), "basicAuth: {users: {name: missing}}");
    let _fixture = site.start().await;
    wait_for_status(&through_load_balancer(&site), port, 421).await;
}

#[tokio::test]
async fn host_of_a_listener_with_a_policy_and_no_route_gets_421() {
    let mut site = Site::new();
    let https = ports::listener(0);
    let http = ports::listener(1);
    for (port, certificate) in [(https, Some("wildcard")), (http, None)] {
        let wide = format!("wide-{port}");
        let admin = format!("admin-{port}");
        site.listener(&wide, port, "*.example.com", certificate);
        site.route(&wide, &wide, "", "/");
        site.listener(&admin, port, ADMIN, certificate);
        site.policy(
            "SecurityPolicy",
            &admin,
            &format!("kind: Gateway, name: edge, sectionName: {admin}"),
            BASIC_AUTH,
        );
    }
    let _fixture = site.start().await;
    wait_for_status(&through_load_balancer(&site), https, 421).await;
    wait_for_status(&Probe::new(ADMIN), http, 421).await;
}

#[tokio::test]
async fn unprotected_listener_without_its_certificate_leaves_its_host_to_the_wider_listener() {
    let mut site = Site::new();
    let port = site.two_listeners(("*", Some("wildcard")), (ADMIN, Some("missing")));
    let _fixture = site.start().await;
    wait_for_status(
        &Probe {
            tls: Some(site.tls(Some(ADMIN))),
            ..Probe::new(ADMIN)
        },
        port,
        200,
    )
    .await;
}

#[tokio::test]
async fn host_of_a_passthrough_listener_gets_421_at_the_https_listener() {
    let (mut site, port) = two_listeners();
    site.listeners.push(format!(
        "  - {{name: vault, port: {port}, hostname: vault.example.org, protocol: TLS, tls: {{mode: Passthrough}}, \
         allowedRoutes: {{namespaces: {{from: All}}}}}}\n"
    ));
    site.documents.push(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: vault, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: vault}]
  hostnames: [vault.example.org]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
"
        .to_owned(),
    );
    let _fixture = site.start().await;
    wait_for_status(
        &Probe {
            host: "vault.example.org".to_owned(),
            ..through_load_balancer(&site)
        },
        port,
        421,
    )
    .await;
}
