//! Live traces: the agent sends a request through its Envoy, and reports the result.

use anyhow::Context as _;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_proto::v1::{SendRequest, TraceRequest};
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{envoy, ports, wait};
use gateway_trace::report::{LiveResult, Trace};
use gateway_trace::request::Request;

use super::{AGENT, base_manifests_with_services};

/// The agent's trace of `request` after it has sent it.
async fn live_trace(host: &StandaloneAgent, request: &Request) -> anyhow::Result<Trace> {
    let trace = Some(TraceRequest {
        request: serde_json::to_vec(request)?,
        gateway: String::new(),
    });
    let mut client = AgentClient::new(gateway_tests::agent::channel(&host.api()).await?);
    let answer = client
        .send(SendRequest {
            trace,
            all_proxies: true,
            milliseconds: 10_000,
            tls: None,
        })
        .await?;
    Ok(serde_json::from_slice(&answer.into_inner().trace)?)
}

/// What the only proxy made of it. The agent must know the proxy, and find the request in its access log.
async fn live_result(host: &StandaloneAgent, request: &Request) -> LiveResult {
    wait::until("a live result with its log entry", async || {
        let mut trace = live_trace(host, request).await?;
        let result = trace
            .live
            .pop()
            .with_context(|| format!("it wasn't sent: {:?}", trace.unsent))?;
        anyhow::ensure!(result.log.is_some(), "{result:#?}");
        Ok(result)
    })
    .await
}

/// A Route for `NAME.test`, as a further document.
pub(super) fn route(name: &str, backend: &str) -> String {
    format!(
        "---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: n}}
spec:
  parentRefs: [{{name: edge}}]
  hostnames: [{name}.test]
  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]
"
    )
}

#[tokio::test]
async fn live_trace_reports_status_response_flags_endpoint_and_certificate() {
    let program = envoy::binary();
    let echo = EchoBackend::start("echo").await;
    let dead = ports::CLOSED;
    let authority = TestCa::new();
    let port = ports::HTTP;
    let secure = ports::HTTPS;
    let plain = format!("{{name: web, port: {port}, protocol: HTTP}}");
    let tls = format!("{{name: tls, port: {secure}, protocol: HTTPS, tls: {{certificateRefs: [{{name: any}}]}}}}");
    let forwarding = ports::TCP;
    let listeners = format!("{plain}, {tls}, {{name: tcp, port: {forwarding}, protocol: TCP}}");
    let manifests = base_manifests_with_services(port, [("echo", echo.port), ("other", dead)])
        .replace(&plain, &listeners)
        + &route("good", "echo")
        + &route("dead", "other")
        + "---"
        + &secret("n", "any", &authority.certificate("good.test"));
    let host = StandaloneAgent::start(AGENT, &program, &[&manifests]);
    get("good.test/")
        .send_until(port, |answer| answer.status == 200, || host.log())
        .await;
    let get_request = |url: &str, headers: &[&str]| {
        let headers: Vec<String> = headers.iter().map(|&header| header.to_owned()).collect();
        Request::parse("GET", url, &headers, None).expect("it is a request")
    };

    let at = |host: &str| format!("http://{host}:{port}/a");
    // With a user agent of its own, it is known by its connection.
    for headers in [&[][..], &["User-Agent: mine"]] {
        let good = live_result(&host, &get_request(&at("good.test"), headers)).await;
        assert!(good.is_as_predicted(), "{good:#?}\n{}", host.log());
        let log = good.log.as_ref().unwrap_or_else(|| panic!("{good:#?}"));
        assert_eq!(log.object.as_ref().map(|route| route.key()).as_deref(), Some("n/good"));
        assert_eq!(log.endpoint, Some(format!("127.0.0.1:{}", echo.port)));
        assert_eq!((log.details.as_deref(), log.flags.len()), (Some("via_upstream"), 0));
    }

    let refused = live_result(&host, &get_request(&at("dead.test"), &[])).await;
    assert_eq!(refused.response.as_ref().map(|response| response.status), Some(503));
    let flags = &refused.log.as_ref().expect("a line").flags;
    let failed = flags
        .iter()
        .find(|flag| flag.flag == "UF")
        .unwrap_or_else(|| panic!("{flags:?}"));
    assert!(
        failed
            .object
            .as_ref()
            .is_some_and(|object| object.contains("Service n/other:80")),
        "{failed:?}"
    );

    let lost = live_result(&host, &get_request(&at("nobody.test"), &[])).await;
    assert_eq!(lost.response.as_ref().map(|response| response.status), Some(404));
    assert_eq!(lost.differences, Vec::<String>::new());
    assert_eq!(
        lost.log
            .as_ref()
            .expect("a line")
            .flags
            .first()
            .map(|flag| flag.flag.as_str()),
        Some("NR")
    );

    let shown = live_result(&host, &get_request(&format!("https://good.test:{secure}/"), &[])).await;
    let certificate = shown
        .response
        .as_ref()
        .and_then(|response| response.certificate.as_deref());
    assert!(
        certificate.is_some_and(|certificate| certificate.contains("good.test")),
        "{shown:#?}"
    );

    let tunnel = Request::parse("CONNECT", &at("good.test"), &[], None).expect("it is a request");
    let trace = live_trace(&host, &tunnel).await.expect("an answer");
    assert!(trace.live.is_empty() && trace.unsent.is_some());

    // A plugin that sends no TLS settings can't show the result of a TCP probe.
    let trace = live_trace(&host, &get_request(&format!("http://h:{forwarding}/"), &[]))
        .await
        .expect("an answer");
    assert!(trace.unsent.is_some_and(|why| why.contains("upgrade the plugin")));
}
