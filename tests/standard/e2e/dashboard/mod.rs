//! The agent's dashboard through `kubectl gateway dashboard`: the content of its pages, access control, and how a real
//! browser shows them.

mod browser_checks;
mod route_checks;

use gateway_tests::agent::Agent;
use gateway_tests::client::{TestResponse, get, raw};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::plugin::start_dashboard;

/// An agent with a Route that is refused, and one whose author means harm.
async fn start_agent() -> Agent {
    let returns = http_route(
        "returns",
        "  hostnames: [shop.example.org]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    )
    .replace("name: edge,", "name: edge, sectionName: https,");
    let hostile = http_route(
        "hostile",
        "  rules: [{matches: [{path: {type: RegularExpression, value: '/<script>alert(1)</script>'}}], backendRefs: [{name: gone, port: 80}]}]",
    );
    Agent::start(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &returns,
        &hostile,
    ])
    .await
}

struct Dashboard {
    agent: Agent,
    port: u16,
    path: String,
}

impl Dashboard {
    async fn open() -> Self {
        let agent = start_agent().await;
        let (port, path) = start_dashboard(&agent.api());
        Self { agent, port, path }
    }

    async fn get(&self, page: &str) -> TestResponse {
        get(&format!("127.0.0.1{}{page}", self.path))
            .send(self.port)
            .await
            .expect("an answer")
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dashboard_pages_show_objects_findings_and_proxies() {
    let pages = Dashboard::open().await;
    let objects = pages.get("objects").await;
    assert_eq!(objects.status, 200, "{}", objects.body);
    for expected in ["infra/edge", "shop/returns", "EGX-1201", "<th scope=\"col\""] {
        assert!(objects.body.contains(expected), "{expected}: {}", objects.body);
    }
    let broken = pages.get("objects?state=broken&text=returns").await.body;
    assert!(
        broken.contains("shop/returns") && !broken.contains("object?kind=Gateway"),
        "{broken}"
    );
    let object = pages
        .get("object?kind=HTTPRoute&namespace=shop&name=returns")
        .await
        .body;
    for expected in ["attachment", "not reached", "sectionName", "<svg"] {
        assert!(object.contains(expected), "{expected}: {object}");
    }
    let answer = object.find("This HTTPRoute is not attached").expect("the answer");
    assert!(Some(answer) < object.find("class=\"layers\""), "{object}");
    assert!(
        pages
            .get("finding?code=EGX-1103")
            .await
            .body
            .contains("The Gateway doesn't exist")
    );
    assert_eq!(pages.get("finding?code=EGX-0000").await.status, 404);
    assert!(pages.get("proxies").await.body.contains("infra/edge"));
    assert!(pages.get("picture?namespace=shop").await.body.contains("shop/returns"));
    assert!(pages.get("traffic?since=5m").await.body.contains("<h1>Routes</h1>"));
    assert_eq!(pages.get("?sort=4xx").await.status, 200);
    assert_eq!(pages.get("nothing").await.status, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_routes_are_paged_and_their_shared_problem_is_listed_once() {
    let mut documents = vec![GATEWAY.to_owned()];
    for number in 0..60 {
        let spec =
            format!("  hostnames: [r{number}.example.com]\n  rules: [{{backendRefs: [{{name: gone, port: 80}}]}}]");
        documents.push(http_route(&format!("r{number:02}"), &spec));
    }
    let agent = Agent::start(&Vec::from_iter(documents.iter().map(String::as_str))).await;
    let (port, path) = start_dashboard(&agent.api());
    let pages = Dashboard { agent, port, path };
    for (query, rows, range) in [
        ("", 50, "1 to 50 of 60"),
        ("?page=0", 50, "1 to 50 of 60"),
        ("?page=2", 10, "51 to 60 of 60"),
        ("?page=99", 10, "51 to 60 of 60"),
    ] {
        let body = pages.get(query).await.body;
        assert_eq!(body.matches("<th scope=\"row\"").count(), rows, "{query}: {body}");
        assert_eq!(body.matches(">EGX-2201<").count(), 1, "{query}: {body}");
        assert!(body.contains(range) && body.contains(" and 56 more"), "{query}: {body}");
    }
    assert_eq!(pages.get("?sort=size").await.status, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dashboard_escapes_user_content_and_sets_security_headers() {
    let pages = Dashboard::open().await;
    for page in [
        "",
        "objects",
        "picture",
        "object?kind=HTTPRoute&namespace=shop&name=hostile",
        "?text=%22%3E%3Cscript%3E",
    ] {
        let TestResponse { status, headers, body } = pages.get(page).await;
        assert_eq!(status, 200, "{page}: {body}");
        assert_eq!(body.matches("<script").count(), 1, "{page}: {body}");
        assert!(
            !body.contains(" style=") && !body.contains(" onclick="),
            "{page}: {body}"
        );
        let header = |name: &str| {
            headers
                .iter()
                .find(|(other, _)| other == name)
                .map(|(_, value)| value.as_str())
        };
        assert!(header("content-security-policy").is_some_and(|policy| policy.starts_with("default-src 'none'")));
        assert_eq!(
            (header("cache-control"), header("x-frame-options")),
            (Some("no-store"), Some("DENY"))
        );
    }
    assert!(pages.get("picture").await.body.contains("/&lt;script&gt;"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dashboard_rejects_requests_without_its_secret_path_or_from_other_sites() {
    let pages = Dashboard::open().await;
    let port = pages.port;
    let request_for = |host: &str, path: &str| get(&format!("{host}{path}"));
    let status = async |ask: gateway_tests::client::TestRequest| ask.send(port).await.expect("an answer").status;
    assert_eq!(status(request_for("127.0.0.1", "/")).await, 403);
    assert_eq!(status(request_for("127.0.0.1", "/dashboard/")).await, 403);
    assert_eq!(
        status(request_for("evil.example", &pages.path)).await,
        403,
        "a name that points here"
    );
    assert_eq!(
        status(request_for("127.0.0.1", &pages.path).header("sec-fetch-site", "cross-site")).await,
        403
    );
    assert_eq!(
        status(request_for("127.0.0.1", &pages.path).method("DELETE")).await,
        405
    );
    // A path with `..` must not reach the agent's gRPC API.
    let climbing = format!("{}../gateway.agent.v1.Agent/Dump", pages.path);
    let request =
        format!("POST {climbing} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
    let answer = raw(port, &request).await.expect("an answer");
    assert!(
        answer.starts_with("HTTP/1.1 404") || answer.starts_with("HTTP/1.1 400"),
        "{answer}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_api_serves_no_dashboard_page_over_http1() {
    let pages = Dashboard::open().await;
    let api = pages.agent.api();
    let port = api.rsplit(':').next().expect("a port").parse().expect("a port");
    let request = "GET /dashboard/ HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\n\r\n";
    // It speaks HTTP/2 alone, which browsers speak over TLS only.
    let answer = raw(port, request).await.unwrap_or_default();
    assert!(
        !answer.starts_with("HTTP/1.1 2") && !answer.contains("<html"),
        "{answer}"
    );
}
