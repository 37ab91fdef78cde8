//! Converted forward authentication with the real oauth2-proxy, set up as its documentation says for ingress-nginx.

use std::path::Path;
use std::process::{Child, Command};

use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::conversion::CONTROLLER_CONFIG;
use gateway_tests::manifests::service;
use gateway_tests::oidc::cookies;
use gateway_tests::plugin::plugin;
use gateway_tests::{envoy, ports, tools, wait};
use tempfile::TempDir;

use super::{ConvertedGateway, with_test_ports};

const HOST: &str = "app.example.com";
const AUTH_URL: &str = "auth-url: http://oauth2-proxy.default.svc.cluster.local/oauth2/auth";
const USER_HEADER: &str = "x-auth-request-user";

/// A real oauth2-proxy with one user, `ann` of the group `staff`. It is killed when this is dropped.
struct Oauth2Proxy {
    port: u16,
    process: Child,
    _directory: TempDir,
}

impl Oauth2Proxy {
    async fn start(port: u16) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let users = directory.path().join("users");
        // The password is `secret`.
        std::fs::write(&users, "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n").expect("a file");

        // It needs a provider, which a user of the file never reaches.
        let provider = format!("http://127.0.0.1:{}", ports::CLOSED);
        let process = Command::new(tools::path_of("oauth2-proxy"))
            .env_clear()
            .arg(format!("--http-address=127.0.0.1:{port}"))
            .args(["--reverse-proxy", "--set-xauthrequest", "--upstream=file:///dev/null"])
            .args(["--email-domain=*", "--cookie-secret=0123456789abcdef0123456789abcdef"])
            .arg(format!("--whitelist-domain={HOST}"))
            .args(["--provider=keycloak", "--client-id=app", "--client-secret=unused"])
            .args(["login", "redeem", "validate"].map(|name| format!("--{name}-url={provider}/{name}")))
            .args(["--htpasswd-user-group=staff", "--htpasswd-file"])
            .arg(users)
            .spawn()
            .expect("oauth2-proxy can be started");
        let proxy = Self {
            port,
            process,
            _directory: directory,
        };
        wait::until("oauth2-proxy listens", async || get("localhost/ping").send(port).await).await;
        proxy
    }

    fn stop(&mut self) {
        // Both fail only if it has ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Drop for Oauth2Proxy {
    fn drop(&mut self) {
        self.stop();
    }
}

/// An application and its oauth2-proxy behind converted Ingresses.
struct ProtectedSite {
    gateway: ConvertedGateway,
    proxy: Oauth2Proxy,
    backend: EchoBackend,
    ca: TestCa,
    /// The Services and the Secret.
    others: String,
}

impl ProtectedSite {
    async fn start(envoy: &Path) -> Self {
        let ca = TestCa::new();
        let backend = EchoBackend::start("app").await;
        let proxy = Oauth2Proxy::start(ports::server(0)).await;
        let others = [
            service("default", "app", &[("127.0.0.1", backend.port)]),
            service("default", "oauth2-proxy", &[("127.0.0.1", proxy.port)]),
            secret("default", "tls", &ca.certificate(HOST)),
        ]
        .join("\n---\n");
        let gateway = ConvertedGateway::start_with_envoy(envoy, &ingresses(), &others);
        assert_eq!(gateway.exit, Exit::Success, "{}", gateway.summary);

        let site = Self {
            gateway,
            proxy,
            backend,
            ca,
            others,
        };
        site.wait_for_status(&request("/oauth2/sign_in"), 200).await;
        site
    }

    async fn send(&self, request: &TestRequest) -> TestResponse {
        let response = request.over_tls(self.gateway.https, self.ca.client_config()).await;
        response.expect("a response")
    }

    async fn wait_for_status(&self, request: &TestRequest, status: u16) {
        wait::until(&format!("status {status}"), async || {
            match request.over_tls(self.gateway.https, self.ca.client_config()).await {
                Ok(response) if response.status == status => Ok(()),
                other => Err(format!("{other:?}\n{}", self.gateway.agent.log())),
            }
        })
        .await;
    }

    /// Asserts that `request` gets `status`, and doesn't reach the backend.
    async fn assert_refused(&self, request: &TestRequest, status: u16) -> TestResponse {
        let count = self.backend.request_count();
        let response = self.send(request).await;
        assert_eq!(response.status, status, "{request:?}: {response:?}");
        assert_eq!(self.backend.request_count(), count, "{request:?} reached the backend");
        response
    }

    /// Submits the sign-in form as Ann. `query` has its other fields.
    async fn sign_in(&self, query: &str) -> TestResponse {
        let form = request(&format!("/oauth2/sign_in?username=ann&password=secret&{query}"));
        self.assert_refused(&form.method("POST"), 302).await
    }

    /// Replaces the manifests that the agent serves.
    fn serve(&self, manifests: &str) {
        self.gateway.agent.write("objects.yaml", &[manifests, &self.others]);
    }
}

fn request(target: &str) -> TestRequest {
    get(&format!("{HOST}{target}"))
}

/// `/` is for all users, and `/staff` and `/admins` for the group of that name. `/oauth2` leads to oauth2-proxy.
fn ingresses() -> String {
    let headers = "auth-response-headers: X-Auth-Request-User, X-Auth-Request-Email";
    let start = "auth-signin: https://$host/oauth2/start?rd=$escaped_request_uri";
    let form = "auth-signin: https://$host/oauth2/sign_in";
    let only_staff = format!("{AUTH_URL}?allowed_groups=staff");
    let only_admins = format!("{AUTH_URL}?allowed_groups=admins");
    [
        ingress("app", "/", "app", &[AUTH_URL, start, headers]),
        ingress("staff", "/staff", "app", &[&only_staff, form]),
        ingress("admins", "/admins", "app", &[&only_admins, form]),
        ingress("oauth2-proxy", "/oauth2", "oauth2-proxy", &[]),
    ]
    .concat()
}

/// Each line of `annotations` lacks the prefix.
fn ingress(name: &str, path: &str, service: &str, annotations: &[&str]) -> String {
    let annotations: String = annotations
        .iter()
        .map(|annotation| format!("\n    nginx.ingress.kubernetes.io/{annotation}"))
        .collect();
    format!(
        "---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {name}
  annotations:{annotations}
spec:
  ingressClassName: nginx
  tls: [{{hosts: [{HOST}], secretName: tls}}]
  rules:
  - host: {HOST}
    http: {{paths: [{{path: {path}, pathType: Prefix, backend: {{service: {{name: {service}, port: {{number: 80}}}}}}}}]}}
"
    )
}

test_on_both_envoys!(only_signed_in_users_of_the_allowed_group_pass_and_failures_give_500);
async fn only_signed_in_users_of_the_allowed_group_pass_and_failures_give_500(envoy: &Path) {
    let mut site = ProtectedSite::start(envoy).await;
    anonymous_requests_are_refused(&site).await;
    let session = signing_in_leads_back_to_the_original_url(&site).await;
    backend_gets_the_user_of_the_session(&site, &session).await;
    query_of_auth_url_selects_the_group(&site, &session).await;
    error_in_the_script_gives_500(&site, &session).await;

    site.proxy.stop();
    site.assert_refused(&request("/"), 500).await;
    site.assert_refused(&request("/").header("cookie", &session), 500).await;
}

async fn anonymous_requests_are_refused(site: &ProtectedSite) {
    let preflight = request("/")
        .method("OPTIONS")
        .header("origin", "https://other.example.com")
        .header("access-control-request-method", "POST");
    for anonymous in [
        request("/"),
        request("/").method("POST").body(10),
        request("/").method("OPTIONS"),
        preflight,
        request("/").header(USER_HEADER, "ann"),
        request("/").header("cookie", "_oauth2_proxy=invalid"),
    ] {
        site.assert_refused(&anonymous, 302).await;
    }
}

/// Returns the cookie of Ann's session.
async fn signing_in_leads_back_to_the_original_url(site: &ProtectedSite) -> String {
    let escaped = "rd=%2Freport%3Fa%3D1%26b%3Dx%2520y";
    let redirect = site.assert_refused(&request("/report?a=1&b=x%20y"), 302).await;
    let start = format!("/oauth2/start?{escaped}");
    assert_eq!(redirect.header("location"), Some(&*format!("https://{HOST}{start}")));

    let to_provider = site.assert_refused(&request(&start), 302).await;
    let login = to_provider.header("location").expect("a redirect");
    let callback = format!("redirect_uri=https%3A%2F%2F{HOST}%2Foauth2%2Fcallback");
    assert!(login.contains(&callback), "{login}");
    assert_eq!(
        site.sign_in(escaped).await.header("location"),
        Some("/report?a=1&b=x%20y")
    );

    // Without `rd` in auth-signin, the whole URL is added.
    let redirect = site.assert_refused(&request("/staff?a=1&b=2"), 302).await;
    let location = redirect.header("location").expect("a redirect");
    let (page, query) = location.split_once('?').expect("a query");
    assert_eq!(page, format!("https://{HOST}/oauth2/sign_in"));
    let signed_in = site.sign_in(query).await;
    let original = format!("https://{HOST}/staff?a=1&b=2");
    assert_eq!(signed_in.header("location"), Some(&*original));
    cookies(&signed_in)
}

async fn backend_gets_the_user_of_the_session(site: &ProtectedSite, session: &str) {
    let signed_in = request("/report?a=1&b=x%20y").header("cookie", session);
    for (method, bytes) in [("GET", 0), ("POST", 100_000)] {
        let response = site.send(&signed_in.clone().method(method).body(bytes)).await;
        assert_eq!(response.status, 200, "{response:?}");
        assert_eq!(response.echoed("method"), method);
        assert_eq!(response.echoed("path"), "/report?a=1&b=x%20y");
        assert_eq!(response.echoed("bytes"), bytes);
        assert_eq!(response.seen_header(USER_HEADER).as_deref(), Some("ann"));
    }

    // Ann has no email address, so oauth2-proxy sends no header that could replace the client's.
    let forged = signed_in
        .header(USER_HEADER, "bob")
        .header("x-auth-request-email", "bob@example.com");
    let response = site.send(&forged).await;
    assert_eq!(response.seen_header(USER_HEADER).as_deref(), Some("ann"));
    assert_eq!(response.seen_header("x-auth-request-email"), None);
}

async fn query_of_auth_url_selects_the_group(site: &ProtectedSite, session: &str) {
    let own_group = site.send(&request("/staff").header("cookie", session)).await;
    assert_eq!(own_group.backend(), "app", "{own_group:?}");
    for target in ["/admins", "/admins?allowed_groups=staff"] {
        site.assert_refused(&request(target).header("cookie", session), 403)
            .await;
    }
}

/// Envoy lets a request pass if its script fails, so the script has to catch its own errors.
async fn error_in_the_script_gives_500(site: &ProtectedSite, session: &str) {
    let manifests = &site.gateway.manifests;
    let without_path = manifests.replace("path: /oauth2/auth\n", "misspelled: /oauth2/auth\n");
    assert_ne!(*manifests, without_path);
    site.serve(&without_path);
    site.wait_for_status(&request("/"), 500).await;

    let signed_in = request("/").header("cookie", session);
    site.assert_refused(&signed_in, 500).await;
    // A policy that the agent rejects gives 500 too, but its script never runs.
    wait::until("the script's error in the log", async || {
        let log = site.gateway.agent.log();
        if log.contains("forward authentication failed") {
            return Ok(());
        }
        Err(log)
    })
    .await;

    site.serve(manifests);
    site.wait_for_status(&signed_in, 200).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_without_lua_gives_500_and_convert_asks_for_a_decision() {
    let site = ProtectedSite::start(&envoy::binary()).await;
    let signed_in = request("/").header("cookie", &cookies(&site.sign_in("rd=/").await));
    assert_eq!(site.send(&signed_in).await.status, 200);

    let config = site.gateway.agent.configuration();
    let with_lua = std::fs::read_to_string(&config).expect("the configuration");
    let draft = config.with_extension("part");
    std::fs::write(&draft, with_lua.replace("enableLua: true, ", "")).expect("a file");
    std::fs::rename(draft, &config).expect("the file can be moved");

    let input = [CONTROLLER_CONFIG, &ingresses(), &site.others].join("\n---\n");
    let (exit, manifests, summary) = plugin(&["convert", "-f", "-", "--config", &config.to_string_lossy()], &input);
    assert_eq!(exit, Exit::Problem, "{summary}");
    assert!(summary.contains("extensionApis.enableLua"), "{summary}");
    site.serve(&with_test_ports(&manifests));

    site.wait_for_status(&request("/"), 500).await;
    site.assert_refused(&signed_in, 500).await;
    site.assert_refused(&request("/staff"), 500).await;
    assert_eq!(site.send(&request("/oauth2/sign_in")).await.status, 200);
}
