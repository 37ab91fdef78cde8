//! The manifests in `examples/` do what the guides in `docs/guides/` promise.

use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;

use envoy_types::pb::envoy::service::auth::v3::CheckRequest;
use envoy_types::pb::envoy::service::auth::v3::authorization_client::AuthorizationClient;
use envoy_types::pb::envoy::service::ext_proc::v3::ProcessingRequest;
use envoy_types::pb::envoy::service::ext_proc::v3::external_processor_client::ExternalProcessorClient;
use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::grpc::GrpcServices;
use gateway_tests::oidc::{cookies, provider};
use gateway_tests::{ports, wait};
use kubectl_gateway::render::style::Environment;
use tonic::Code;
use tonic::transport::Endpoint;

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples").join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(path(name)).expect("the example exists")
}

/// The EndpointSlice that a cluster would create for a Service whose pod listens on `port`.
fn endpoints(namespace: &str, service: &str, port: u16) -> String {
    format!(
        "
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: {service}, namespace: {namespace}, labels: {{kubernetes.io/service-name: {service}}}}}
addressType: IPv4
ports: [{{name: http, port: {port}, protocol: TCP}}]
endpoints: [{{addresses: [127.0.0.1], conditions: {{ready: true}}}}]
"
    )
}

/// An agent that serves `examples/base`, its backend, and the Envoy of one Gateway.
struct Example {
    agent: Agent,
    envoy: Envoy,
    /// The port that replaces port 80 of the listeners.
    port: u16,
    echo: EchoBackend,
}

impl Example {
    async fn start(gateway: &str, documents: &[String]) -> Self {
        let echo = EchoBackend::start("echo").await;
        let port = ports::HTTP;
        let base = [
            read("base/gateway.yaml"),
            read("base/echo.yaml"),
            endpoints("default", "echo", echo.port),
        ];
        let listener = format!("port: {port}\n");
        let all: Vec<String> = base
            .iter()
            .chain(documents)
            .map(|document| document.replace("port: 80\n", &listener))
            .collect();
        let agent = Agent::start(&all.iter().map(String::as_str).collect::<Vec<_>>()).await;
        let envoy = Envoy::start(&envoy::binary(), gateway, agent.xds());
        Self {
            agent,
            envoy,
            port,
            echo,
        }
    }

    /// Repeats the request until the response has this status.
    async fn until(&self, request: &TestRequest, status: u16) -> TestResponse {
        request
            .send_until(self.port, |response| response.status == status, || self.envoy.log())
            .await
    }

    /// Sends the request once.
    async fn send(&self, request: &TestRequest) -> TestResponse {
        request.send(self.port).await.expect("Envoy responds")
    }
}

#[tokio::test]
async fn tls_is_terminated_and_http_is_redirected() {
    let port = ports::HTTPS;
    let ca = TestCa::new();
    let documents = [
        read("tls/gateway.yaml").replace("port: 443\n", &format!("port: {port}\n")),
        secret("default", "www-tls", &ca.certificate("www.example.com")),
    ];
    assert!(read("tls/cert-manager.yaml").contains("secretName: www-tls\n"));
    let example = Example::start("default/secure", &documents).await;
    let request = get("www.example.com/cart");
    assert_eq!(
        example.until(&request, 301).await.header("location"),
        Some("https://www.example.com/cart")
    );
    wait::until("HTTPS", async || {
        match request.over_tls(port, ca.client_config()).await {
            Ok(response) if response.backend() == "echo" => Ok(()),
            other => Err(other),
        }
    })
    .await;
}

#[tokio::test]
async fn a_canary_gets_its_share_and_all_requests_with_the_header() {
    let canary = EchoBackend::start("canary").await;
    let documents = [
        read("canary/backend.yaml"),
        read("canary/route.yaml"),
        endpoints("default", "echo-canary", canary.port),
    ];
    let example = Example::start("default/demo", &documents).await;
    let plain = get("canary.example.com/");
    let marked = get("canary.example.com/").header("x-canary", "always");
    example.until(&plain, 200).await;
    example.until(&marked, 200).await;
    for _ in 0..10 {
        assert_eq!(example.send(&marked).await.backend(), "canary");
    }
    let before = canary.request_count();
    for _ in 0..300 {
        assert_eq!(example.send(&plain).await.status, 200);
    }
    let share = canary.request_count() - before;
    assert!((5..=65).contains(&share), "the canary got {share} of 300 requests");
}

#[tokio::test]
async fn only_the_listed_grpc_service_is_exposed() {
    let server = GrpcServices::start().await;
    // The test's server has other services than the example's image.
    let route = read("grpc/route.yaml").replace(
        "gateway_api_conformance.echo_basic.grpcecho.GrpcEcho",
        "envoy.service.auth.v3.Authorization",
    );
    let documents = [
        read("grpc/backend.yaml"),
        route,
        endpoints("default", "grpc-echo", server.port),
    ];
    let example = Example::start("default/demo", &documents).await;
    let endpoint = Endpoint::from_shared(format!("http://127.0.0.1:{}", example.port)).unwrap();
    let channel = endpoint
        .origin("http://grpc.example.com".parse().unwrap())
        .connect_lazy();
    let mut listed = AuthorizationClient::new(channel.clone());
    wait::until("a call", async || listed.check(CheckRequest::default()).await).await;
    let mut unlisted = ExternalProcessorClient::new(channel);
    let result = unlisted
        .process(tokio_stream::iter([ProcessingRequest::default()]))
        .await;
    assert_eq!(result.err().map(|status| status.code()), Some(Code::Unimplemented));
}

/// Runs the JWT guide's script, and returns what it prints.
fn run_issuer_script(verb: &str, key: &Path, arguments: &[&str]) -> String {
    let output = Command::new(path("jwt-and-oidc/issuer.sh"))
        .arg(verb)
        .arg(key)
        .args(arguments)
        .output();
    let output = output.expect("the script starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[tokio::test]
async fn a_jwt_route_fails_closed_without_keys_and_then_admits_one_team() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("key.pem");
    let jwks = run_issuer_script("jwks", &key, &[]);
    let example = Example::start("default/demo", &[read("jwt-and-oidc/jwt.yaml")]).await;
    let anonymous = get("api.example.com/");
    example.until(&anonymous, 500).await;

    let keys = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: jwks, namespace: default}}\ndata: {{jwks: '{jwks}'}}\n"
    );
    example.agent.write("jwks.yaml", &[&keys]);
    let bearer = |user: &str, team: &str| {
        let token = run_issuer_script("token", &key, &[user, team]);
        get("api.example.com/").header("authorization", &format!("Bearer {token}"))
    };
    assert_eq!(
        example
            .until(&bearer("ann", "shop"), 200)
            .await
            .seen_header("x-user")
            .as_deref(),
        Some("ann")
    );
    assert_eq!(example.send(&bearer("bob", "sales")).await.status, 403);
    assert_eq!(example.send(&anonymous).await.status, 401);
}

#[tokio::test]
async fn an_oidc_route_requires_a_login() {
    let (port, _) = provider(Ipv4Addr::LOCALHOST.into()).await;
    let url = format!("http://127.0.0.1:{port}");
    let policy = read("jwt-and-oidc/oidc.yaml").replace("https://login.example.com", &url);
    assert!(policy.contains(&url), "the example must use the test's provider");
    // In a cluster, the installation creates the second Secret.
    let secrets = "apiVersion: v1
kind: Secret
metadata: {name: oidc-client, namespace: default}
stringData: {client-secret: example}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: a key that signs the test cookies}";
    let example = Example::start("default/demo", &[policy, secrets.to_owned()]).await;
    let redirect = example.until(&get("app.localhost/"), 302).await;
    let location = redirect.header("location").unwrap();
    assert!(location.starts_with(&format!("{url}/auth?")), "{location}");
    let state = location
        .split(['?', '&'])
        .find_map(|part| part.strip_prefix("state="))
        .unwrap();
    let callback = get(&format!("app.localhost/oauth2/callback?code=c&state={state}"));
    let session = cookies(
        &example
            .until(&callback.header("cookie", &cookies(&redirect)), 302)
            .await,
    );
    assert_eq!(
        example
            .until(&get("app.localhost/").header("cookie", &session), 200)
            .await
            .backend(),
        "echo"
    );
}

#[tokio::test]
async fn rate_limit_example_limits_each_user_separately() {
    let example = Example::start("default/demo", &[read("rate-limits/route.yaml")]).await;
    example.until(&get("limited.example.com/"), 200).await;
    for (user, status) in [("ann", 200), ("ann", 200), ("ann", 200), ("ann", 429), ("bob", 200)] {
        assert_eq!(
            example
                .send(&get("limited.example.com/").header("x-user", user))
                .await
                .status,
            status,
            "{user}"
        );
    }
}

#[tokio::test]
async fn a_slow_request_times_out_and_is_not_retried() {
    let example = Example::start("default/demo", &[read("timeouts-and-retries/route.yaml")]).await;
    example.until(&get("resilient.example.com/"), 200).await;
    let before = example.echo.request_count();
    assert_eq!(
        example.send(&get("resilient.example.com/delay/10000")).await.status,
        504
    );
    let tries = wait::until("the request at the backend", async || {
        match example.echo.request_count() - before {
            0 => Err("none"),
            tries => Ok(tries),
        }
    })
    .await;
    assert_eq!(tries, 1);
}

#[tokio::test]
async fn a_503_is_retried_twice_and_a_500_is_not() {
    // On a busy machine, three tries can take longer than the example's timeout.
    let route = read("timeouts-and-retries/route.yaml").replace("request: 2s", "request: 20s");
    let example = Example::start("default/demo", &[route]).await;
    example.until(&get("resilient.example.com/"), 200).await;
    for (status, tries) in [(503, 3), (500, 1)] {
        let before = example.echo.request_count();
        let response = example
            .send(&get(&format!("resilient.example.com/status/{status}")))
            .await;
        assert_eq!(
            (response.status, example.echo.request_count() - before),
            (status, tries)
        );
    }
}

#[tokio::test]
async fn multi_tenancy_example_limits_each_team_to_its_hostnames() {
    let a = EchoBackend::start("team-a").await;
    let b = EchoBackend::start("team-b").await;
    let documents = [
        read("multi-tenancy/platform.yaml"),
        read("multi-tenancy/teams.yaml"),
        read("multi-tenancy/wrong-hostname.yaml"),
        endpoints("team-a", "web", a.port),
        endpoints("team-b", "web", b.port),
    ];
    let example = Example::start("platform/shared", &documents).await;
    for team in ["team-a", "team-b"] {
        assert_eq!(
            example
                .until(&get(&format!("www.{team}.example.com/")), 200)
                .await
                .backend(),
            team
        );
    }
    assert_eq!(example.send(&get("shop.team-a.example.com/")).await.status, 404);
    let status = example.agent.status("HTTPRoute", "team-b/wrong-hostname").to_string();
    assert!(status.contains("NoMatchingListenerHostname"), "{status}");
}

/// Runs the plugin on `examples/base` and `manifest`. Returns its exit code and its output.
fn plugin(words: &[&str], manifest: &str) -> (Exit, String) {
    let mut words: Vec<OsString> = ["kubectl-gateway"].iter().chain(words).map(OsString::from).collect();
    words.extend([
        OsString::from("-f"),
        path("base").into_os_string(),
        OsString::from("-f"),
        OsString::from("-"),
    ]);
    let mut out = Vec::new();
    let mut err = Vec::new();
    let exit = kubectl_gateway::run(
        words,
        &Environment::default(),
        &mut manifest.as_bytes(),
        &mut out,
        &mut err,
    );
    (
        exit,
        format!("{}{}", String::from_utf8_lossy(&out), String::from_utf8_lossy(&err)),
    )
}

#[test]
fn ci_example_passes_analyze_and_trace_and_fails_after_a_mistake() {
    let route = read("checking-in-ci/route.yaml");
    let cases = path("checking-in-ci/requests.yaml");
    let analyze = ["analyze", "--fail-on", "warning"];
    let trace = ["trace", "--cases", cases.to_str().unwrap()];
    for (words, from, to) in [
        (analyze, "port: 3000", "port: 8080"),
        (trace, "value: /cart", "value: /"),
    ] {
        let (exit, output) = plugin(&words, &route);
        assert_eq!(exit, Exit::Success, "{output}");
        let (exit, output) = plugin(&words, &route.replace(from, to));
        assert_eq!(exit, Exit::Problem, "{output}");
    }
}
