//! Backends whose DNS server responds late, or not at all.

use std::sync::Arc;
use std::time::Duration;

use gateway_findings::report::{Report, Verdict};
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::host_admin::stat;
use gateway_tests::load::Load;
use gateway_tests::manifests::{http_route, service};
use gateway_tests::wait::{self, WAIT_TIMEOUT};
use gateway_tests::{envoy, ports};
use tokio::net::UdpSocket;

use crate::{gateway_with_envoy_proxy, l4_routes, policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// A Gateway whose Envoy has its own DNS server, with the Routes `named` to a DNS name and `other` to an IP address.
struct DnsFixture {
    host: StandaloneAgent,
    port: u16,
    /// The DNS server. Queries pile up until [`Self::respond`] is called.
    dns: Arc<UdpSocket>,
    _cart: EchoBackend,
}

impl DnsFixture {
    async fn start(more: &[&str]) -> Self {
        let cart = EchoBackend::start("cart").await;
        let port = ports::HTTP;
        let dns = Arc::new(UdpSocket::bind("127.0.0.1:0").await.expect("loopback has a free port"));
        let resolver = format!(
            "{{name: envoy.network.dns_resolver.cares, typed_config: {{
              '@type': type.googleapis.com/envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig,
              dns_resolver_options: {{no_default_search_domain: true}},
              resolvers: [{{socket_address: {{address: 127.0.0.1, port_value: {}}}}}]}}}}",
            dns.local_addr().expect("an address").port()
        );
        let patch = format!("{{op: add, path: /typed_dns_resolver_config, value: {resolver}}}");
        let route = |name: &str, to: &str| {
            http_route(
                name,
                &format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{to}]}}]"),
            )
        };
        let tcp = format!(
            "  listeners:\n  - {{name: tcp, protocol: TCP, port: {}, allowedRoutes: {{namespaces: {{from: All}}}}}}\n",
            ports::TCP
        );
        let documents = [
            gateway_with_envoy_proxy(&format!("bootstrap: {{type: JSONPatch, jsonPatches: [{patch}]}}"))
                .replace("PORT", &port.to_string())
                .replace("  listeners:\n", &tcp),
            service("shop", "cart", &[("127.0.0.1", cart.port)]),
            format!(
                "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: Backend, metadata: {{name: app, namespace: shop}}, \
                 spec: {{endpoints: [{{fqdn: {{hostname: cart.corp.test, port: {}}}}}]}}}}",
                cart.port
            ),
            route("named", "{group: gateway.envoyproxy.io, kind: Backend, name: app}"),
            route("other", "{name: cart, port: 80}"),
        ];
        let documents: Vec<&str> = documents
            .iter()
            .map(String::as_str)
            .chain(more.iter().copied())
            .collect();
        Self {
            host: StandaloneAgent::start(AGENT, &envoy::binary(), &documents),
            port,
            dns,
            _cart: cart,
        }
    }

    /// From now on, resolves every name to 127.0.0.1, after `delay`.
    fn respond(&self, delay: Duration) {
        let dns = Arc::clone(&self.dns);
        tokio::spawn(async move {
            let mut query = [0; 512];
            while let Ok((_, client)) = dns.recv_from(&mut query).await {
                let name_end = query.iter().skip(12).position(|byte| *byte == 0).unwrap_or_default();
                let question: Vec<u8> = query.iter().skip(12).take(name_end + 5).copied().collect();
                let is_ipv4 = question.ends_with(&[0, 1, 0, 1]);
                let header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, u8::from(is_ipv4), 0, 0, 0, 0];
                let record: &[u8] = if is_ipv4 {
                    b"\xc0\x0c\0\x01\0\x01\0\0\0\x3c\0\x04\x7f\0\0\x01"
                } else {
                    b""
                };
                tokio::time::sleep(delay).await;
                dns.send_to(&[&header, question.as_slice(), record].concat(), client)
                    .await
                    .expect("a response");
            }
        });
    }

    async fn wait_until_serving(&self, route: &str) {
        // After a lookup has failed, Envoy waits 30 s before the next.
        let serving = wait::within(Duration::from_secs(30) + WAIT_TIMEOUT, route, async || {
            match get(&format!("{route}.example.com/")).send(self.port).await {
                Ok(response) if response.status == 200 => Ok(()),
                other => Err(format!("{other:?}\n{}", self.host.log())),
            }
        });
        serving.await.expect("the route serves");
    }

    /// Waits until `explain` has this verdict for the Route, and its findings have all `words`.
    async fn wait_for_verdict(&self, route: &str, verdict: Verdict, words: &[&str]) {
        wait::until(&format!("{verdict:?} with {words:?} for {route}"), async || {
            let json = self
                .host
                .explain(if route == "tcp" { "TCPRoute" } else { "HTTPRoute" }, "shop", route)
                .await?;
            let report: Report = serde_json::from_value(json.clone())?;
            let causes: String = report
                .layers
                .iter()
                .flat_map(|layer| &layer.findings)
                .map(|finding| finding.cause.as_str())
                .collect();
            anyhow::ensure!(
                report.verdict == verdict && words.iter().all(|word| causes.contains(word)),
                "{json}"
            );
            Ok(())
        })
        .await;
    }
}

const CAUSE: [&str; 3] = ["DNS", "cart.corp.test", "Backend shop/app"];

#[tokio::test]
async fn a_silent_dns_server_breaks_only_the_route_that_needs_it() {
    let tcp = l4_routes::route(
        "TCPRoute",
        "tcp",
        "",
        "{group: gateway.envoyproxy.io, kind: Backend, name: app}",
    );
    let setup = DnsFixture::start(&[&tcp]).await;
    setup.wait_until_serving("other").await;
    setup.wait_for_verdict("other", Verdict::Yes, &[]).await;
    setup.wait_for_verdict("named", Verdict::No, &CAUSE).await;
    setup.wait_for_verdict("tcp", Verdict::No, &CAUSE).await;
    setup.respond(Duration::ZERO);
    setup.wait_until_serving("named").await;
}

#[tokio::test]
async fn explain_names_the_backend_on_every_route_while_envoy_init_waits_for_dns() {
    let wait = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: wait, namespace: infra}
spec:
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  type: JSONPatch
  jsonPatches:
  - type: type.googleapis.com/envoy.config.cluster.v3.Cluster
    name: httproute/shop/named/rule/0
    operation: {op: add, path: /wait_for_warm_on_init, value: true}
";
    let setup = DnsFixture::start(&[wait]).await;
    for route in ["named", "other"] {
        setup
            .wait_for_verdict(
                route,
                Verdict::No,
                &[["doesn't listen yet"].as_slice(), &CAUSE].concat(),
            )
            .await;
    }
    setup.respond(Duration::ZERO);
    setup.wait_until_serving("named").await;
    setup.wait_for_verdict("other", Verdict::Yes, &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slow_dns_server_fails_no_request_at_the_start_or_when_the_cluster_changes() {
    let setup = DnsFixture::start(&[]).await;
    setup.respond(Duration::from_millis(400));
    let request = get("named.example.com/");
    assert_eq!(
        request
            .send_until(setup.port, |_| true, || setup.host.log())
            .await
            .status,
        200
    );
    let load = Load::start(2, setup.port, &request);
    let limit = policy(
        "BackendTrafficPolicy",
        "named",
        "  circuitBreaker: {maxConnections: 77}",
    );
    setup.host.write("policy.yaml", &[&limit]);
    wait::until("the end of the replaced cluster", async || {
        let state = setup.host.state();
        let removed = stat(&state, "cluster_manager.cluster_removed").await?;
        anyhow::ensure!(removed > 0 && stat(&state, "cluster_manager.warming_clusters").await? == 0);
        Ok(())
    })
    .await;
    setup.wait_until_serving("named").await;
    let tally = load.stop().await;
    assert!(tally.failed.is_empty() && tally.total() > 0, "{tally:?}");
}
