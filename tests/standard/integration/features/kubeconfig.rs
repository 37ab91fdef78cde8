//! The credentials and certificates of a kubeconfig, compared with kubectl on a mock API server and OIDC issuer.

use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine as _};
use gateway_plugin_input::exit::Exit;
use gateway_tests::certificates::tls_terminator;
use gateway_tests::tools;
use hyper::{HeaderMap, StatusCode, Uri};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use serde_json::{Value, json};
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;

use crate::plugin::run_plugin;

/// The expiry of a token that is valid in every test.
const FAR_FUTURE: u64 = 99_999_999_999;

#[derive(Default)]
struct ServerState {
    /// How many refreshes succeeded. Only the refresh token `refresh-NUMBER` is valid.
    refreshes: usize,
    /// Whether the issuer wants the client's secret in the form, instead of in a header.
    wants_form: bool,
    /// Whether the next request to the API server gets 429.
    throttles: bool,
    /// The `Authorization` of the last request to the API server.
    authorization: String,
    /// Its impersonation headers, without their prefix.
    impersonated: Vec<String>,
    user_agents: Vec<String>,
}

/// An API server without objects that is also an OIDC issuer, and a folder for its kubeconfig.
struct MockServer {
    url: String,
    ca_data: String,
    state: Arc<Mutex<ServerState>>,
    folder: tempfile::TempDir,
    _runtime: tokio::runtime::Runtime,
}

fn id_token(expiry: u64) -> String {
    format!(
        "e30.{}.c2ln",
        BASE64_URL_SAFE_NO_PAD.encode(json!({"exp": expiry}).to_string())
    )
}

async fn respond(State(state): State<Arc<Mutex<ServerState>>>, uri: Uri, headers: HeaderMap, form: String) -> Response {
    let header = |name: &str| headers.get(name).map_or("", |value| value.to_str().unwrap()).to_owned();
    let mut state = state.lock().unwrap();
    state.user_agents.push(header("user-agent"));
    let is_client = if state.wants_form {
        form.contains("client_id=cli") && form.contains("client_secret=a%2Bb")
    } else {
        header("authorization") == format!("Basic {}", BASE64_STANDARD.encode("cli:a%2Bb"))
    };
    let (status, body) = match uri.path() {
        "/.well-known/openid-configuration" => {
            return (StatusCode::FOUND, [("location", "/discovery")]).into_response();
        }
        "/discovery" => (
            StatusCode::OK,
            json!({"token_endpoint": format!("https://{}/token", header("host"))}),
        ),
        "/token" if is_client && form.contains(&format!("refresh_token=refresh-{}", state.refreshes)) => {
            state.refreshes += 1;
            let rotated = format!("refresh-{}", state.refreshes);
            (
                StatusCode::OK,
                json!({"access_token": "a", "id_token": id_token(FAR_FUTURE), "refresh_token": rotated}),
            )
        }
        "/token" => (StatusCode::BAD_REQUEST, json!({"error": "invalid_grant"})),
        _ if std::mem::take(&mut state.throttles) => {
            return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "2")]).into_response();
        }
        _ => {
            state.authorization = header("authorization");
            state.impersonated.clear();
            for (name, value) in &headers {
                if let Some(setting) = name.as_str().strip_prefix("impersonate-") {
                    let value = String::from_utf8_lossy(value.as_bytes());
                    state.impersonated.push(format!("{setting}: {value}"));
                }
            }
            state.impersonated.sort();
            (
                StatusCode::NOT_FOUND,
                json!({"kind": "Status", "apiVersion": "v1", "reason": "NotFound", "code": 404}),
            )
        }
    };
    (status, [("content-type", "application/json")], body.to_string()).into_response()
}

impl MockServer {
    /// Serves with a self-signed certificate.
    fn start(is_ca: IsCa) -> Self {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        params.is_ca = is_ca;
        let certificate = params.self_signed(&key).unwrap();
        let tls = ServerConfig::builder_with_provider(Arc::new(gateway_tls_client::crypto_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivateKeyDer::Pkcs8(key.serialize_der().into()),
            )
            .unwrap();

        let state = Arc::<Mutex<ServerState>>::default();
        let router = axum::Router::new().fallback(respond).with_state(Arc::clone(&state));
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let address = runtime.block_on(async {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let (address, terminating) = tls_terminator(listener.local_addr().unwrap().port(), Arc::new(tls)).await;
            tokio::spawn(terminating);
            tokio::spawn(axum::serve(listener, router).into_future());
            address
        });
        Self {
            url: format!("https://{address}"),
            ca_data: BASE64_STANDARD.encode(certificate.pem()),
            state,
            folder: tempfile::tempdir().unwrap(),
            _runtime: runtime,
        }
    }

    fn kubeconfig(&self) -> PathBuf {
        self.folder.path().join("config")
    }

    fn set_user(&self, user: &Value) {
        let kubeconfig = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "no",
            "contexts": [{"name": "no", "context": {"cluster": "c", "user": "u"}}],
            "clusters": [{"name": "c", "cluster": {"server": self.url, "certificate-authority-data": self.ca_data, "tls-server-name": ""}}],
            "users": [{"name": "other", "user": {"tokenFile": "relative"}}, {"name": "u", "user": user}],
        });
        std::fs::write(self.kubeconfig(), kubeconfig.to_string()).unwrap();
    }

    fn set_expired_oidc_user(&self, refresh_token: &str) {
        self.set_user(&json!({"auth-provider": {"name": "oidc", "config": {
            "idp-issuer-url": self.url, "idp-certificate-authority-data": self.ca_data, "client-id": "cli",
            "client-secret": "a+b", "id-token": id_token(1), "refresh-token": refresh_token,
        }}}));
    }

    /// The exit code and stderr of a command that queries the API server.
    fn plugin(&self) -> (Exit, String) {
        let (exit, _, stderr) = run_plugin(
            &["proxies", "--kubeconfig", self.kubeconfig().to_str().unwrap()],
            std::io::empty(),
        );
        (exit, stderr)
    }

    /// What kubectl prints.
    fn kubectl(&self, words: &str) -> String {
        let mut command = Command::new(tools::path_of("kubectl"));
        let output = command
            .args(words.split(' '))
            .env("KUBECONFIG", self.kubeconfig())
            .env("HOME", self.folder.path())
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    fn take_authorization(&self) -> String {
        std::mem::take(&mut self.state.lock().unwrap().authorization)
    }
}

#[test]
fn expired_oidc_token_is_refreshed_once_and_kubectl_can_use_the_rotated_refresh_token() {
    for wants_form in [false, true] {
        let server = MockServer::start(IsCa::NoCa);
        server.state.lock().unwrap().wants_form = wants_form;
        server.set_expired_oidc_user("refresh-0");
        let before = server.kubectl("config view --raw");

        std::thread::scope(|scope| {
            for _ in 0..3 {
                scope.spawn(|| {
                    let (_, stderr) = server.plugin();
                    assert!(stderr.contains("no agent is installed"), "{stderr}");
                });
            }
        });
        let fresh = id_token(FAR_FUTURE);
        assert_eq!(server.take_authorization(), format!("Bearer {fresh}"));
        assert_eq!(server.state.lock().unwrap().refreshes, 1);
        let user_agents = server.state.lock().unwrap().user_agents.clone();
        assert!(
            user_agents.iter().all(|name| name.starts_with("kubectl-gateway/")),
            "{user_agents:?}"
        );
        let expected = before.replace(&id_token(1), &fresh).replace("refresh-0", "refresh-1");
        assert_eq!(server.kubectl("config view --raw"), expected);

        server.kubectl(&format!(
            "config set-credentials u --auth-provider-arg=id-token={}",
            id_token(1)
        ));
        let printed = server.kubectl("get --raw /version");
        assert_eq!(server.state.lock().unwrap().refreshes, 2, "{printed}");
    }
}

#[test]
fn failed_oidc_refresh_names_its_cause_and_loses_no_token() {
    let server = MockServer::start(IsCa::NoCa);
    for (refresh_token, is_locked, cause) in [
        ("revoked", false, "invalid_grant"),
        ("", false, "has no refresh-token"),
        ("refresh-0", true, "config.lock"),
    ] {
        server.set_expired_oidc_user(refresh_token);
        if is_locked {
            std::fs::write(server.folder.path().join("config.lock"), "").unwrap();
        }
        let before = std::fs::read(server.kubeconfig()).unwrap();
        let (exit, stderr) = server.plugin();
        assert!(exit == Exit::Undetermined && stderr.contains(cause), "{stderr}");
        assert_eq!(std::fs::read(server.kubeconfig()).unwrap(), before);
        assert_eq!(server.state.lock().unwrap().refreshes, 0);
    }
}

#[test]
fn impersonated_names_beyond_ascii_are_sent_as_kubectl_sends_them() {
    let server = MockServer::start(IsCa::NoCa);
    server.set_user(&json!({"token": "t", "as": "jürgen", "as-uid": "ü1", "as-groups": ["süd", "ops"], "as-user-extra": {"example.com/reason": ["Störung"]}}));
    let expected = [
        "extra-example.com%2freason: Störung",
        "group: ops",
        "group: süd",
        "uid: ü1",
        "user: jürgen",
    ];
    let take_impersonated = || std::mem::take(&mut server.state.lock().unwrap().impersonated);

    server.kubectl("get --raw /version");
    assert_eq!(take_impersonated(), expected);
    let (_, stderr) = server.plugin();
    assert_eq!(take_impersonated(), expected, "{stderr}");
}

/// `make kubeconfigs` runs more seeds.
#[test]
fn generated_kubeconfigs_give_the_server_namespace_and_credentials_that_kubectl_uses() {
    let output = Command::new("python3")
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/long/kubeconfigs/run_kubeconfigs.py"
        ))
        .args([
            "--plugin",
            env!("CARGO_BIN_EXE_plugin_under_test"),
            "--count",
            "10",
            "--kubectl",
        ])
        .arg(tools::path_of("kubectl"))
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{printed}");
}

#[test]
fn throttled_request_is_repeated_no_sooner_than_retry_after_allows() {
    let server = MockServer::start(IsCa::NoCa);
    server.set_user(&json!({"token": "t"}));
    server.state.lock().unwrap().throttles = true;
    let started = Instant::now();
    let (_, stderr) = server.plugin();
    assert!(stderr.contains("no agent is installed"), "{stderr}");
    assert!(started.elapsed() >= Duration::from_secs(2));
}

#[test]
fn ca_as_server_certificate_p521_key_and_malformed_token_are_named_in_the_error() {
    let server = MockServer::start(IsCa::Ca(BasicConstraints::Unconstrained));
    let generate = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-521 -nodes -subj /CN=u -keyout key -out crt";
    let generated = Command::new("openssl")
        .args(generate.split(' '))
        .current_dir(&server.folder)
        .output()
        .unwrap();
    assert!(generated.status.success(), "{generated:?}");
    for (user, cause) in [
        (json!({"token": "t"}), "CA:TRUE"),
        (json!({"client-certificate": "crt", "client-key": "key"}), "P-521"),
        (json!({"token": "a\nb"}), "line break"),
    ] {
        server.set_user(&user);
        let (_, stderr) = server.plugin();
        assert!(stderr.contains(cause), "{stderr}");
    }
}

#[test]
fn x509_v1_certificate_in_a_kubeconfig_is_named_in_the_error() {
    const VERSION_1: &str = "-----BEGIN CERTIFICATE-----
MIIBGzCBwwIUaDUw20vzpS6JHlRpRQBjHY7X4H4wCgYIKoZIzj0EAwIwEDEOMAwG
A1UEAwwFYWRtaW4wIBcNMjYxMjI2MTMyNzEzWhgPMjEyNjEyMDIxMzI3MTNaMBAx
DjAMBgNVBAMMBWFkbWluMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEVep6CH5b
h4IVKdpSZCLQfKE70jNp+BYnMp9Qi5ENjZ5+7Yy2+5m+EgQ7oVkqx7z2fbwb6KDS
n++odrnGZf1b3DAKBggqhkjOPQQDAgNHADBEAiB5kvb1MPZyILSv5OPRZirXOEmg
+72R2xyDkUchOn56NAIgATDhTWONrrGs8t1pjaHMnaeorHxtqLR+vFJJZvKJHeE=
-----END CERTIFICATE-----
";
    let folder = tempfile::tempdir().unwrap();
    let put = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    put("tls.crt", VERSION_1);
    put(
        "tls.key",
        &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .unwrap()
            .serialize_pem(),
    );
    put(
        "config",
        "{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], \
         clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1', certificate-authority: tls.crt}}], \
         users: [{name: u, user: {client-certificate: tls.crt, client-key: tls.key}}]}",
    );
    let kubeconfig = folder.path().join("config").display().to_string();
    let stderr_of = |more: &[&str]| {
        run_plugin(
            &[&["status", "--kubeconfig", kubeconfig.as_str()], more].concat(),
            std::io::empty(),
        )
        .2
    };
    let refused = stderr_of(&[]);
    assert!(
        refused.contains("X.509 version 1") && refused.contains("--token"),
        "{refused}"
    );
    let with_token = stderr_of(&["--token", "t"]);
    assert!(with_token.contains("can't be reached"), "{with_token}");
}

#[test]
fn errors_in_files_with_credentials_quote_no_credential() {
    const SECRET: &str = "77777777777777777777777777";
    let server = MockServer::start(IsCa::NoCa);
    let kubeconfig = |cluster: &str, user: &str| {
        format!(
            "current-context: a\ncontexts: [{{name: a, context: {{cluster: c, user: u}}}}]\n\
             clusters: [{{name: c, cluster: {{server: '{}', certificate-authority-data: {}, {cluster}}}}}]\n\
             users:\n- name: u\n  user:\n    {user}\n",
            server.url, server.ca_data
        )
    };
    let one_line = BASE64_STANDARD.encode(format!(
        "-----BEGIN PRIVATE KEY----- {SECRET} -----END PRIVATE KEY-----\n"
    ));
    let key = format!("client-certificate-data: {one_line}\n    client-key-data: {one_line}");
    let proxy = format!("proxy-url: 'ftp://ann:{SECRET}@127.0.0.1:1'");
    for (text, expected) in [
        (kubeconfig("", &format!("token: a{SECRET}\n   username: [")), "line 8"),
        (
            kubeconfig("", &format!("exec: a{SECRET}")),
            "the field `exec` of user `u`",
        ),
        (kubeconfig("", &format!("token: *{SECRET}")), "line 7"),
        (kubeconfig("", &key), "PEM block is malformed"),
        (kubeconfig(&proxy, "token: a"), "unsupported scheme `ftp`"),
    ] {
        std::fs::write(server.kubeconfig(), &text).unwrap();
        let (exit, stderr) = server.plugin();
        assert_eq!(exit, Exit::BadInput, "{stderr}");
        assert!(stderr.contains(expected), "{stderr}");
        // The PEM parser prints bytes as numbers.
        assert!(!stderr.contains("7777777") && !stderr.contains("55, 55"), "{stderr}");
    }

    for value in [SECRET.to_owned(), format!("!!bool {SECRET}"), format!("[{SECRET}]")] {
        let secret = format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: a}}\nstringData: {{pin: {value}}}");
        let (_, stdout, stderr) = run_plugin(&["analyze", "-f", "-"], secret.as_bytes());
        let output = stdout + &stderr;
        assert!(
            output.contains("stringData.pin") && !output.contains(SECRET),
            "{output}"
        );
    }
}
