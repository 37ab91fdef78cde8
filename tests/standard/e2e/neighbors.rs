//! What one Route's change leaves alone: its neighbors' connections, keys and counts. `make edits` makes many more changes.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gateway_pipeline_tests::policies::JWKS;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{TestRequest, get};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::service;
use gateway_tests::oidc::ANN_TOKEN;
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, host_admin, ports, wait};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::gateway_with_envoy_proxy;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");
const SECURITY: &str = "SecurityPolicy";
const TRAFFIC: &str = "BackendTrafficPolicy";
const EXTENSION: &str = "EnvoyExtensionPolicy";
const WITH_SLOTS: &str = "runtimeFlags: {enabled: [FilterSlots]}";
const WITHOUT_SLOTS: &str = "runtimeFlags: {disabled: [FilterSlots]}";
const TWO_AN_HOUR: &str = "rateLimit: {local: {rules: [{limit: {requests: 2, unit: Hour}}]}}";

/// A Gateway with the Route `chat`, on which other Routes come and go.
struct SharedGateway {
    host: StandaloneAgent,
    backend: EchoBackend,
    version: usize,
}

impl SharedGateway {
    async fn start(program: &Path, flags: &str, documents: &[String]) -> Self {
        let backend = EchoBackend::start("web").await;
        let gateway = gateway_with_envoy_proxy("shutdown: {drainTimeout: 2s, minDrainDuration: 0s}");
        let base = [
            gateway.replace("PORT", &ports::HTTP.to_string()),
            service("shop", "web", &[("127.0.0.1", backend.port)]),
            route("chat", ""),
        ];
        let all: Vec<&str> = base.iter().chain(documents).map(String::as_str).collect();
        let config = format!("{flags}\n");
        let host = StandaloneAgent::start_without_field_search(AGENT, program, &config, &all);
        let mut shared = Self {
            host,
            backend,
            version: 0,
        };
        shared.apply(&[]).await;
        shared
    }

    /// Replaces the changing objects, and waits until a Route that was written with them serves.
    async fn apply(&mut self, documents: &[String]) {
        self.write(documents);
        self.expect(&to(&format!("version{}", self.version)), 200).await;
    }

    fn write(&mut self, documents: &[String]) {
        self.version += 1;
        let marker = route(&format!("version{}", self.version), "");
        self.host.write("changing.yaml", &[&marker, &documents.join("\n---\n")]);
    }

    async fn expect(&self, request: &TestRequest, status: u16) {
        request
            .send_until(ports::HTTP, |response| response.status == status, || self.host.log())
            .await;
    }

    async fn stat(&self, name: &str) -> u64 {
        host_admin::stat(&self.host.state(), name).await.expect(name)
    }

    async fn drains(&self) -> u64 {
        self.stat("listener_manager.listener_modified").await
    }

    async fn run(&self, command: &str, input: String) -> String {
        let line = format!("{command} --agent {}", self.host.api());
        let run = move || plugin(&line.split(' ').collect::<Vec<_>>(), &input);
        let (_, output, _) = tokio::task::spawn_blocking(run).await.expect("the plugin ends");
        output.split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

fn route(name: &str, rule: &str) -> String {
    format!(
        "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{parentRefs: [{{name: edge, namespace: infra}}], hostnames: [{name}.example.com], \
         rules: [{{backendRefs: [{{name: web, port: 80}}], {rule}}}]}}"
    )
}

/// The Route `name` with a policy.
fn with_policy(name: &str, kind: &str, spec: &str) -> String {
    format!(
        "{}\n---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}], {spec}}}",
        route(name, "")
    )
}

fn secret(key: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: secret, namespace: shop}}\nstringData: {{{key}: '{value}'}}"
    )
}

fn local_jwt(more: &str) -> String {
    format!("jwt: {{providers: [{{name: login, localJWKS: {{type: Inline, inline: '{JWKS}'}}, {more}}}]}}")
}

fn lua(statement: &str) -> String {
    format!("lua: [{{type: Inline, inline: 'function envoy_on_request(handle) {statement} end'}}]")
}

/// A listener has room for 12 filters, and scripts need three of them for the guard of recomputed routes and the body's length.
const SCRIPTS_THAT_FIT: u16 = 9;

/// Routes whose scripts each respond with their own status, from `first`.
fn scripted_routes(count: u16, first: u16) -> Vec<String> {
    let script = |index| lua(&format!(r#"handle:respond({{[":status"] = "{}"}}, "")"#, first + index));
    (0..count)
        .map(|index| with_policy(&format!("team{index}"), EXTENSION, &script(index)))
        .collect()
}

fn to(name: &str) -> TestRequest {
    get(&format!("{name}.example.com/"))
}

fn with_token(name: &str) -> TestRequest {
    to(name).header("authorization", &format!("Bearer {ANN_TOKEN}"))
}

async fn status(request: &TestRequest) -> u16 {
    request.send(ports::HTTP).await.expect("a response").status
}

/// A server that sends the keys after `delay`. Returns its port, and the count of its requests.
async fn key_server(delay: Duration) -> (u16, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let requests = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            counted.fetch_add(1, Ordering::SeqCst);
            tokio::spawn(async move {
                drop(stream.read(&mut [0; 4096]).await);
                tokio::time::sleep(delay).await;
                let response = format!(
                    "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{JWKS}",
                    JWKS.len()
                );
                drop(stream.write_all(response.as_bytes()).await);
            });
        }
    });
    (port, requests)
}

fn with_remote_jwt(name: &str, port: u16) -> String {
    let spec = format!(
        "jwt: {{providers: [{{name: login, remoteJWKS: {{uri: 'http://keys/jwks', backendRefs: [{{name: {name}, port: 80}}], \
         backendSettings: {{timeout: {{http: {{requestTimeout: 1h}}}}}}}}}}]}}"
    );
    format!(
        "{}\n---\n{}",
        with_policy(name, SECURITY, &spec),
        service("shop", name, &[("127.0.0.1", port)])
    )
}

async fn each_kind_of_policy_is_enforced_without_a_drain(program: &Path) {
    let mut shared = SharedGateway::start(program, WITH_SLOTS, &[]).await;
    let users = secret(".htpasswd", "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=");
    let api_key = "apiKeyAuth: {credentialRefs: [{name: secret}], extractFrom: [{headers: [key]}]}";
    let override_response = "responseOverride: [{match: {statusCodes: [{value: 200}]}, response: {statusCode: 202}}]";
    for (kind, spec, expected) in [
        (SECURITY, "basicAuth: {users: {name: secret}}", 401),
        (SECURITY, "authorization: {defaultAction: Deny}", 403),
        (SECURITY, &local_jwt(""), 401),
        (SECURITY, "extAuth: {grpc: {backendRefs: [{name: web, port: 80}]}}", 403),
        (SECURITY, api_key, 401),
        (TRAFFIC, "faultInjection: {abort: {httpStatus: 418}}", 418),
        (TRAFFIC, override_response, 202),
        (EXTENSION, &lua(r#"handle:respond({[":status"] = "409"}, "")"#), 409),
    ] {
        shared.apply(&[with_policy("team", kind, spec), users.clone()]).await;
        assert_eq!(
            (status(&to("team")).await, status(&to("chat")).await),
            (expected, 200),
            "{spec}"
        );
    }

    shared
        .apply(&[route("team", "").replace("HTTPRoute", "GRPCRoute")])
        .await;
    assert_eq!(shared.drains().await, 0);
    assert_eq!(shared.stat("cluster_manager.cluster_modified").await, 0);
}

test_on_both_envoys!(each_kind_of_policy_is_enforced_without_a_drain);

async fn injected_credential_is_rotated_without_a_drain(program: &Path) {
    let filter = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: HTTPRouteFilter\nmetadata: {name: inject, namespace: shop}\n\
                  spec: {credentialInjection: {credential: {valueRef: {name: secret}}}}";
    let reference = "filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: inject}}]";
    let objects = |credential| {
        [
            route("team", reference),
            filter.to_owned(),
            secret("credential", credential),
        ]
    };
    let mut shared = SharedGateway::start(program, WITH_SLOTS, &[]).await;
    shared.apply(&objects("first")).await;
    let drains = shared.drains().await;
    for credential in ["second", "third"] {
        shared.apply(&objects(credential)).await;
        let response = to("team").send(ports::HTTP).await.expect("a response");
        assert_eq!(response.seen_header("authorization").as_deref(), Some(credential));
    }
    assert_eq!(shared.drains().await, drains);
}

test_on_both_envoys!(injected_credential_is_rotated_without_a_drain);

async fn statistics_of_a_filter_keep_their_names_by_default(program: &Path) {
    let shared = SharedGateway::start(program, "", &[with_policy("team", SECURITY, &local_jwt(""))]).await;
    assert_eq!(status(&to("team")).await, 401);
    assert_eq!(
        shared
            .stat(&format!("http.http-{}.jwt_authn.denied", ports::HTTP))
            .await,
        1
    );
}

test_on_both_envoys!(statistics_of_a_filter_keep_their_names_by_default);

async fn local_limits_count_for_each_route_and_outlast_changes_and_a_restart_of_the_agent(program: &Path) {
    let by_user = "{clientSelectors: [{headers: [{name: user, type: Distinct}]}], limit: {requests: 2, unit: Hour}}";
    let specs = [
        TWO_AN_HOUR.to_owned(),
        format!("rateLimit: {{local: {{rules: [{by_user}]}}}}"),
        format!("rateLimit: {{local: {{rules: [{by_user}, {{limit: {{requests: 1, unit: Hour}}}}]}}}}"),
    ];
    let names = ["a", "b", "c", "d", "e", "f"];
    let limited = names
        .iter()
        .zip(specs.iter().cycle())
        .map(|(name, spec)| with_policy(name, TRAFFIC, spec));
    let mut shared = SharedGateway::start(program, WITH_SLOTS, &limited.collect::<Vec<_>>()).await;

    for (expected, change) in [
        (200, with_policy("team", SECURITY, &local_jwt(""))),
        (200, with_policy("team", EXTENSION, &lua("handle:headers()"))),
        (429, String::new()),
    ] {
        for name in names {
            assert_eq!(status(&to(name).header("user", "ann")).await, expected, "{name}");
        }
        shared.host.kill_agent();
        shared.host.start_agent();
        shared.apply(&[change]).await;
    }
    for (name, expected) in [("a", 429), ("b", 200), ("c", 200), ("c", 429), ("f", 200)] {
        assert_eq!(status(&to(name)).await, expected, "{name}");
    }
    assert_eq!(shared.drains().await, 0);
}

test_on_both_envoys!(local_limits_count_for_each_route_and_outlast_changes_and_a_restart_of_the_agent);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_that_a_script_moves_to_another_route_meets_the_authorization_and_limit_of_that_route() {
    let script = lua(r#"handle:headers():replace(":authority", handle:headers():get("to") or "a")"#);
    let documents = [
        with_policy("mover", EXTENSION, &script),
        with_policy("denied", SECURITY, "authorization: {defaultAction: Deny}"),
        with_policy("limited", TRAFFIC, TWO_AN_HOUR),
    ];
    let _shared = SharedGateway::start(&envoy::binary(), "", &documents).await;
    assert_eq!(status(&to("limited")).await, 200);
    for (name, expected) in [
        ("denied", 403),
        ("limited", 200),
        ("limited", 429),
        ("chat", 200),
        ("chat", 200),
        ("chat", 200),
    ] {
        assert_eq!(
            status(&to("mover").header("to", &format!("{name}.example.com"))).await,
            expected,
            "{name}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_set_of_filters_is_replaced_across_restarts_without_a_drain_and_no_route_gets_the_filter_of_another() {
    let mut shared = SharedGateway::start(&envoy::binary(), "", &[]).await;
    shared.apply(&scripted_routes(SCRIPTS_THAT_FIT, 400)).await;
    let client = tokio::spawn(async {
        for index in (0..SCRIPTS_THAT_FIT).cycle() {
            let status = status(&to(&format!("team{index}"))).await;
            assert!(status >= 400 && status % 20 == index, "team{index} got {status}");
            if status == 480 + SCRIPTS_THAT_FIT - 1 {
                break;
            }
        }
    });
    shared.apply(&scripted_routes(SCRIPTS_THAT_FIT, 420)).await;
    shared.apply(&scripted_routes(SCRIPTS_THAT_FIT, 440)).await;
    // Now each slot has a filter, and only the proxy knows which of them are in use.
    shared.host.kill_agent();
    shared.write(&scripted_routes(SCRIPTS_THAT_FIT, 460));
    shared.host.start_agent();
    shared.expect(&to("team0"), 460).await;
    shared.apply(&scripted_routes(SCRIPTS_THAT_FIT, 480)).await;
    client.await.expect("each response was its Route's own");
    assert_eq!(shared.drains().await, 0);

    wait::until("the old slots refuse", async || {
        let dump = host_admin::get(&shared.host.state(), "/config_dump?resource=ecds_filters").await?;
        anyhow::ensure!(dump.matches(r#""http_status": 500"#).count() == 12, "{dump}");
        Ok(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn diff_and_timeline_name_a_drain_exactly_when_envoy_has_one() {
    for (flags, policies, drains) in [
        ("", SCRIPTS_THAT_FIT, false),
        ("", SCRIPTS_THAT_FIT + 1, true),
        (WITHOUT_SLOTS, 1, true),
    ] {
        let mut shared = SharedGateway::start(&envoy::binary(), flags, &[]).await;
        let documents = scripted_routes(policies, 400);
        let diff = shared.run("diff -f -", documents.join("\n---\n")).await;
        assert_eq!(
            diff.contains("closes the open connections of HTTPRoute shop/chat"),
            drains,
            "{diff}"
        );

        shared.apply(&documents).await;
        shared.expect(&to("team0"), 400).await;
        assert_eq!(shared.drains().await, u64::from(drains));
        let timeline = shared
            .run("explain httproute/chat -n shop --since 5m", String::new())
            .await;
        assert_eq!(timeline.contains("began to drain listener http"), drains, "{timeline}");

        let explained = shared.run("explain gateway/edge -n infra", String::new()).await;
        let slots = match flags {
            WITHOUT_SLOTS => "no filter slots, because the runtime flag FilterSlots is disabled",
            _ => "in filter slots",
        };
        assert!(explained.contains(slots), "{explained}");
        wait::until("the log has the drain once, and no other", async || {
            let log = shared.host.log();
            anyhow::ensure!(
                log.matches("Envoy drains listener http").count() == usize::from(drains),
                "{log}"
            );
            Ok(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jwt_policies_come_and_go_without_a_drain_and_without_a_download_of_other_keys() {
    let (port, downloads) = key_server(Duration::ZERO).await;
    let mut shared = SharedGateway::start(&envoy::binary(), "", &[with_remote_jwt("login", port)]).await;
    assert_eq!(status(&with_token("login")).await, 200);
    let first_downloads = downloads.load(Ordering::SeqCst);

    let policies = |count| -> Vec<String> {
        let policy = |index| {
            with_policy(
                &format!("team{index}"),
                SECURITY,
                &local_jwt(&format!("audiences: [a{count}-{index}]")),
            )
        };
        (0..count).map(policy).collect()
    };
    for count in [1, 11, 3] {
        shared.apply(&policies(count)).await;
        assert_eq!(status(&with_token("login")).await, 200);
    }
    assert_eq!(downloads.load(Ordering::SeqCst), first_downloads);

    shared.apply(&policies(40)).await;
    assert_eq!(status(&with_token("login")).await, 200);
    let served = shared.backend.request_count();
    for index in 0..40 {
        assert_eq!(status(&with_token(&format!("team{index}"))).await, 403);
    }
    assert_eq!((shared.drains().await, shared.backend.request_count()), (0, served));
}

/// Envoy can crash if a slot loses a filter that downloads keys, so that must happen only with its listener.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn filters_that_download_keys_keep_their_slots_across_restarts_until_a_full_listener_drains_once() {
    let (port, _) = key_server(Duration::ZERO).await;
    // Four versions of these six policies fill the 24 slots.
    let edit = |number: usize| {
        let claim = format!("claimToHeaders: [{{claim: sub, header: edit-{number}}}], remoteJWKS");
        ["a", "b", "c", "d", "e", "f"].map(|name| with_remote_jwt(name, port).replace("remoteJWKS", &claim))
    };
    let downloading = async |shared: &SharedGateway| {
        let dump = host_admin::get(&shared.host.state(), "/config_dump?resource=ecds_filters").await;
        dump.expect("the slots").matches(r#""async_fetch""#).count()
    };
    let mut shared = SharedGateway::start(&envoy::binary(), "", &[]).await;
    for number in 1..=4 {
        if number == 3 {
            shared.host.kill_agent();
            shared.host.start_agent();
        }
        shared.apply(&edit(number)).await;
        assert_eq!(downloading(&shared).await, 6 * number);
    }
    shared.apply(&edit(1)).await;
    assert_eq!((downloading(&shared).await, shared.drains().await), (24, 0));

    shared.apply(&edit(5)).await;
    wait::until("the old listener has gone with its filters", async || {
        anyhow::ensure!(downloading(&shared).await == 6);
        Ok(())
    })
    .await;
    shared.host.kill_agent();
    shared.host.start_agent();
    shared.apply(&edit(6)).await;
    assert_eq!((downloading(&shared).await, shared.drains().await), (12, 1));
    assert_eq!(status(&to("a")).await, 401);
    let response = with_token("a").send(ports::HTTP).await.expect("a response");
    assert!(response.seen_header("edit-6").is_some());
}

async fn hanging_key_server_delays_no_start_or_change_and_slow_keys_refuse_no_token(program: &Path) {
    let (hanging, _) = key_server(Duration::from_hours(1)).await;
    let (slow, _) = key_server(Duration::from_secs(3)).await;
    let mut shared = SharedGateway::start(
        program,
        "",
        &[with_remote_jwt("hanging", hanging), with_remote_jwt("slow", slow)],
    )
    .await;
    assert_eq!(status(&with_token("slow")).await, 200);
    shared.apply(&[with_policy("team", SECURITY, &local_jwt(""))]).await;
    assert_eq!(status(&to("hanging")).await, 401);
    let report = shared.run("explain httproute/hanging -n shop", String::new()).await;
    assert!(
        report.contains("JWKS at http://keys/jwks") && report.contains("of SecurityPolicy shop/hanging"),
        "{report}"
    );
}

test_on_both_envoys!(hanging_key_server_delays_no_start_or_change_and_slow_keys_refuse_no_token);
