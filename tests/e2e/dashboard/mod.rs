//! The agent's pages, through the way that `kubectl gateway dashboard` opens: what they say, who gets them, and how a real
//! browser shows them.

#![expect(clippy::expect_used, reason = "a test that can't go on has failed")]

mod shown;

use std::ffi::OsString;
use std::io::Write;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use gateway_tests::agent::Agent;
use gateway_tests::client::{Answer, get, raw};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use kubectl_gateway::render::style::Environment;

/// What a command prints first is told to whoever waits for it.
struct FirstLine(Sender<String>);

impl Write for FirstLine {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        // Later lines may find nobody.
        let _ = self.0.send(String::from_utf8_lossy(bytes).trim().to_owned());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Runs `dashboard --no-open` against the agent at this address, until the test ends; the port and the path it prints.
pub(crate) fn dashboard(agent: &str) -> (u16, String) {
    let words = ["kubectl-gateway", "dashboard", "--no-open", "--agent", agent].map(OsString::from).to_vec();
    let (told, printed) = channel();
    std::thread::spawn(move || {
        let mut errors = Vec::new();
        let environment = Environment::default();
        let exit =
            kubectl_gateway::run(words, &environment, &mut std::io::empty(), &mut FirstLine(told.clone()), &mut errors);
        let _ = told.send(format!("it ended with {exit:?}: {}", String::from_utf8_lossy(&errors)));
    });
    let address = printed.recv_timeout(Duration::from_secs(20)).expect("an address is printed");
    let rest = address.strip_prefix("http://127.0.0.1:").unwrap_or_default();
    assert!(!rest.is_empty(), "{address}");
    let (port, path) = rest.split_once('/').expect("a port and a path");
    (port.parse().expect("a port"), format!("/{path}"))
}

/// An agent with a Route that is refused, and one whose author means harm.
async fn agent() -> Agent {
    let returns =
        http_route("returns", "  hostnames: [shop.example.org]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]")
            .replace("name: edge,", "name: edge, sectionName: https,");
    let hostile = http_route(
        "hostile",
        "  rules: [{matches: [{path: {type: RegularExpression, value: '/<script>alert(1)</script>'}}], backendRefs: [{name: gone, port: 80}]}]",
    );
    Agent::start(&[GATEWAY, &service("shop", "cart", &[("10.0.0.1", 8080)]), &returns, &hostile]).await
}

struct Pages {
    agent: Agent,
    port: u16,
    path: String,
}

impl Pages {
    async fn open() -> Self {
        let agent = agent().await;
        let (port, path) = dashboard(&agent.api());
        Self { agent, port, path }
    }

    async fn get(&self, page: &str) -> Answer {
        get(&format!("127.0.0.1{}{page}", self.path)).of(self.port).await.expect("an answer")
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_say_what_the_commands_say() {
    let pages = Pages::open().await;
    let objects = pages.get("").await;
    assert_eq!(objects.status, 200, "{}", objects.body);
    for said in ["infra/edge", "shop/returns", "EGX-1201", "<th scope=\"col\""] {
        assert!(objects.body.contains(said), "{said}: {}", objects.body);
    }
    let broken = pages.get("?state=broken&text=returns").await.body;
    assert!(broken.contains("shop/returns") && !broken.contains("object?kind=Gateway"), "{broken}");
    let object = pages.get("object?kind=HTTPRoute&namespace=shop&name=returns").await.body;
    for said in ["attachment", "not reached", "sectionName", "<svg"] {
        assert!(object.contains(said), "{said}: {object}");
    }
    assert!(pages.get("finding?code=EGX-1103").await.body.contains("The Gateway doesn't exist"));
    assert_eq!(pages.get("finding?code=EGX-0000").await.status, 404);
    assert!(pages.get("proxies").await.body.contains("infra/edge"));
    assert!(pages.get("picture?namespace=shop").await.body.contains("shop/returns"));
    assert_eq!(pages.get("nothing").await.status, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_others_write_stays_text_and_nothing_runs_but_our_script() {
    let pages = Pages::open().await;
    for page in ["", "picture", "object?kind=HTTPRoute&namespace=shop&name=hostile", "?text=%22%3E%3Cscript%3E"] {
        let Answer { status, headers, body } = pages.get(page).await;
        assert_eq!(status, 200, "{page}: {body}");
        assert_eq!(body.matches("<script").count(), 1, "{page}: {body}");
        assert!(!body.contains(" style=") && !body.contains(" onclick="), "{page}: {body}");
        let header = |name: &str| headers.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str());
        assert!(header("content-security-policy").is_some_and(|policy| policy.starts_with("default-src 'none'")));
        assert_eq!((header("cache-control"), header("x-frame-options")), (Some("no-store"), Some("DENY")));
    }
    assert!(pages.get("picture").await.body.contains("/&lt;script&gt;"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_is_let_in_who_does_not_know_the_secret_or_comes_from_elsewhere() {
    let pages = Pages::open().await;
    let port = pages.port;
    let asked = |host: &str, path: &str| get(&format!("{host}{path}"));
    let status = async |ask: gateway_tests::client::Ask| ask.of(port).await.expect("an answer").status;
    assert_eq!(status(asked("127.0.0.1", "/")).await, 403);
    assert_eq!(status(asked("127.0.0.1", "/dashboard/")).await, 403);
    assert_eq!(status(asked("evil.example", &pages.path)).await, 403, "a name that points here");
    assert_eq!(status(asked("127.0.0.1", &pages.path).header("sec-fetch-site", "cross-site")).await, 403);
    assert_eq!(status(asked("127.0.0.1", &pages.path).method("DELETE")).await, 405);
    // Whatever the path says, it leads to a page and to no question of the API.
    let climbing = format!("{}../gateway.agent.v1.Agent/Dump", pages.path);
    let request =
        format!("POST {climbing} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
    let answer = raw(port, &request).await.expect("an answer");
    assert!(answer.starts_with("HTTP/1.1 404") || answer.starts_with("HTTP/1.1 400"), "{answer}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_browser_can_be_led_to_the_agent_itself() {
    let pages = Pages::open().await;
    let api = pages.agent.api();
    let port = api.rsplit(':').next().expect("a port").parse().expect("a port");
    let request = "GET /dashboard/ HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\n\r\n";
    // It speaks HTTP/2 alone, which browsers speak over TLS only.
    let answer = raw(port, request).await.unwrap_or_default();
    assert!(!answer.starts_with("HTTP/1.1 2") && !answer.contains("<html"), "{answer}");
}
