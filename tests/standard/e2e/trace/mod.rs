//! What `trace` foretells against what the real Envoy does: generated route tables, and requests to each of them.

mod address;
mod bundle;
mod client_flow;
mod clients;
pub(crate) mod commands;
mod connections;
mod exchange;
mod fixture;
mod generated;
mod inspect;
mod listing;
mod live;
mod policies;
mod repetition;
mod tls;
mod verdicts;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::{FleetEvidence, InfraFacts, LiveEvidence, MaybeKnown, SnapshotFacts};
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_resources::decode;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{Connection, TestResponse, get, loopback};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::host_admin::stat;
use gateway_tests::{envoy, ports, wait};
use gateway_trace::report::Trace;
use gateway_trace::request::Request;
use gateway_trace::{AmbiguousGateway, possible_routes, predict, predict_probe, trace};
use serde_json::Value;

use generated::{GeneratedRequest, SeededRng, TABLE_HEADER, random_request, random_route_table};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// How many requests are sent to each generated route table.
const REQUESTS: usize = 100;

/// The manifests around the routes: a listener on `port`, and a backend on `backend_port` that has two Services.
fn base_manifests(port: u16, backend_port: u16) -> String {
    base_manifests_with_services(port, [("echo", backend_port), ("other", backend_port)])
}

/// The same with these Services, each with the port of its endpoint.
fn base_manifests_with_services(port: u16, services: [(&str, u16); 2]) -> String {
    let services = services.map(|(name, backend_port)| {
        format!(
            "---
apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: n}}
spec: {{clusterIP: 10.96.0.1, ports: [{{name: http, port: 80, protocol: TCP}}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: {name}-1, namespace: n, labels: {{kubernetes.io/service-name: {name}}}}}
addressType: IPv4
ports: [{{name: http, port: {backend_port}, protocol: TCP}}]
endpoints: [{{addresses: [127.0.0.1], conditions: {{ready: true}}}}]
"
        )
    });
    format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{name: eg}}
spec: {{controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: n}}
spec: {{gatewayClassName: eg, listeners: [{{name: web, port: {port}, protocol: HTTP}}]}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {{name: beta, namespace: n}}
spec: {{matches: [{{cookies: [{{name: beta, value: \"1\"}}]}}]}}
"
    ) + &services.concat()
}

/// How what was foretold differs from what came.
fn difference(predicted: &Trace, answer: &TestResponse) -> Option<String> {
    let got = |what: &str, want: String, got: String| {
        (want != got).then(|| format!("{what}: {want} was foretold, and it is {got}"))
    };
    if let Some(status) = predicted.answer.status {
        let location = predicted.answer.location.clone().unwrap_or_default();
        return got("status", status.to_string(), answer.status.to_string()).or_else(|| {
            got(
                "location",
                location,
                answer.header("location").unwrap_or_default().to_owned(),
            )
        });
    }
    // The response to an upgrade that the backend ignores has no body.
    if answer.status == 200
        && answer.body.is_empty()
        && predicted.request.headers.iter().any(|(name, _)| name == "upgrade")
    {
        return None;
    }
    let body: Value = serde_json::from_str(&answer.body).unwrap_or_default();
    let text = |pointer: &str| {
        body.pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or("nothing")
            .to_owned()
    };
    let winner = predicted
        .winner()
        .and_then(|winner| Some(format!("{}/{}", winner.object.as_ref()?.name, winner.rule?)));
    let sent = predicted.sent.clone()?;
    let answered = answer.backend();
    let goes_to = predicted
        .backends
        .iter()
        .filter(|backend| backend.percent > 0)
        .map(|backend| backend.name.as_str())
        .collect::<Vec<_>>();
    if !goes_to.iter().any(|name| name.contains(&format!("n/{answered}:"))) {
        let came = if answered.is_empty() {
            format!("{} {}", answer.status, answer.body)
        } else {
            answered
        };
        return Some(format!("backend: {goes_to:?} was foretold, and it is {came}"));
    }
    got("rule", winner.unwrap_or_default(), text("/headers/x-rule/0"))
        .or_else(|| got("path", sent.path, text("/path")))
        .or_else(|| got("host", sent.host.unwrap_or_default(), text("/host")))
}

fn run_pipeline(manifests: &str) -> PipelineOutput {
    let decoded = decode::applied("routes", manifests);
    assert!(decoded.errors.is_empty(), "{:#?}\n{manifests}", decoded.errors);
    let resources = decoded.objects.into_iter().map(|found| found.object).collect();
    // As the agent does that serves them.
    let config = Config::default();
    pipeline::run(&resources, &config, &mut pipeline::Cache::default())
}

/// The listeners that requests come to: one for HTTP, and two for HTTPS on one port.
struct Ports {
    plain: u16,
    secure: u16,
}

impl Ports {
    /// The manifests around the routes, with these listeners.
    fn base_manifests(&self, services: [(&str, u16); 2], certificate: &str) -> String {
        let Self { plain, secure } = self;
        let web = format!("{{name: web, port: {plain}, protocol: HTTP}}");
        let tls = |name: &str, hostname: &str| {
            format!(
                "{{name: {name}, port: {secure}, protocol: HTTPS, hostname: \"{hostname}\", tls: {{certificateRefs: [{{name: any}}]}}}}"
            )
        };
        let listeners = [web.clone(), tls("one", "a.example.com"), tls("any", "*.example.com")].join(", ");
        base_manifests_with_services(*plain, services).replace(&web, &listeners) + "---" + certificate
    }
}

/// A generated route table with its policies, and the requests to it.
struct GeneratedTable {
    manifests: String,
    client: IpAddr,
    /// Each with its server name, which is empty without TLS.
    requests: Vec<(&'static str, GeneratedRequest)>,
}

/// The first `count` tables. A third of the requests use TLS, with one of two server names.
fn generated_tables(count: usize, ports: &Ports) -> Vec<GeneratedTable> {
    let mut rng = SeededRng::new();
    let mut tables = Vec::new();
    for number in 0..count {
        let manifests = random_route_table(&mut rng, number);
        // Envoy takes 127.0.0.1 alone for its own machine.
        let client = rng.pick(&["127.0.0.2", "127.0.0.3"]).parse().expect("an address");
        let mut requests = Vec::new();
        for _ in 0..REQUESTS {
            let name = rng.pick(&["", "", "", "", "a.example.com", "b.example.com"]);
            let mut request = random_request(&mut rng, if name.is_empty() { ports.plain } else { ports.secure });
            if !name.is_empty() {
                // Over TLS, the host equals the server name in half of the requests.
                request.host = rng.pick(&[name, &request.host]).to_owned();
            }
            requests.push((name, request));
        }
        tables.push(GeneratedTable {
            manifests,
            client,
            requests,
        });
    }
    tables
}

#[tokio::test]
async fn trace_predicts_what_envoy_does_for_generated_tables_0_to_14() {
    assert_predictions_for_tables(0..15).await;
}

#[tokio::test]
async fn trace_predicts_what_envoy_does_for_generated_tables_15_to_29() {
    assert_predictions_for_tables(15..30).await;
}

#[tokio::test]
async fn trace_predicts_what_envoy_does_for_generated_tables_30_to_44() {
    assert_predictions_for_tables(30..45).await;
}

#[tokio::test]
async fn trace_predicts_what_envoy_does_for_generated_tables_45_to_59() {
    assert_predictions_for_tables(45..60).await;
}

/// Serves the generated tables of these `numbers` one after the other, and compares each response with its trace.
async fn assert_predictions_for_tables(numbers: Range<usize>) {
    let program = envoy::binary();
    let echo = EchoBackend::start("echo").await;
    let other = EchoBackend::start("other").await;
    let ports = Ports {
        plain: ports::HTTP,
        secure: ports::HTTPS,
    };
    let authority = TestCa::new();
    let certificate = secret("n", "any", &authority.certificate("*.example.com"));
    let frame = ports.base_manifests([("echo", echo.port), ("other", other.port)], &certificate);
    let host = StandaloneAgent::start(AGENT, &program, &[]);
    let mut wrong = Vec::new();
    let mut status_counts = BTreeMap::new();
    for (number, table) in generated_tables(numbers.end, &ports)
        .into_iter()
        .enumerate()
        .skip(numbers.start)
    {
        let manifests = frame.clone() + &table.manifests;
        host.write("objects.yaml", &[&manifests]);
        let outcome = run_pipeline(&manifests);
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, None);
        let here = format!("t{number}");
        let is_here = |answer: &TestResponse| {
            let location = answer.header("location").unwrap_or_default();
            location.contains(&format!("{here}.test")) && answer.header(TABLE_HEADER) == Some(&*here)
        };
        get("which.test/")
            .header("x-client", "9.9.9.9")
            .send_until(ports.plain, is_here, || host.log())
            .await;
        for name in ["a.example.com", "b.example.com"] {
            wait::until(&format!("table {number} over TLS"), async || {
                let probe = get("nobody.test/").header("x-client", "9.9.9.9");
                let answer = probe
                    .over_tls_with_sni(name, ports.secure, authority.client_config())
                    .await;
                match answer {
                    Ok(answer) if answer.header(TABLE_HEADER) == Some(&*here) => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            })
            .await;
        }
        // Envoy's main thread answers only after it has applied the rest of the change, such as the routes for TLS.
        wait::until("the end of warming", async || {
            match stat(&host.state(), "listener_manager.total_listeners_warming").await {
                Ok(0) => Ok(()),
                other => Err(other),
            }
        })
        .await;
        let from = table.client;
        let mut connections: BTreeMap<&str, Connection> = BTreeMap::new();
        for (
            name,
            GeneratedRequest {
                method,
                host: authority_of,
                path,
                mut headers,
            },
        ) in table.requests
        {
            // Without this header, the trace takes the request over TLS for one in HTTP/2.
            if !name.is_empty() && headers.iter().all(|(header, _)| header != "connection") {
                headers.push(("connection".to_owned(), "keep-alive".to_owned()));
            }
            let (scheme, port) = if name.is_empty() {
                ("http", ports.plain)
            } else {
                ("https", ports.secure)
            };
            let lines: Vec<String> = headers.iter().map(|(name, value)| format!("{name}: {value}")).collect();
            let lines = [vec![format!("Host: {authority_of}")], lines].concat();
            let request = Request::parse(&method, &format!("{scheme}://h:{port}{path}"), &lines, Some(name));
            let request = request.expect("it is a request").from(Some(from));
            let predicted = trace(&context, &request, None).expect("there is one Gateway");
            let mut ask = get(&format!("{authority_of}{path}")).method(&method);
            for (name, value) in &headers {
                ask = ask.header(name, value);
            }
            let connection = match connections.remove(name).filter(|connection| !connection.is_closed()) {
                Some(connection) => Ok(connection),
                None if name.is_empty() => Connection::open_from(from, loopback(port)).await,
                None => Connection::open_tls(from, loopback(port), name, authority.client_config()).await,
            };
            let mut connection = connection.expect("Envoy listens");
            let answer = connection
                .send(&ask)
                .await
                .map_err(|error| format!("{ask:?}: {error}"))
                .expect("Envoy answers");
            // Envoy closes the connection after a request for an upgrade.
            if headers.iter().all(|(name, _)| name != "upgrade") {
                connections.insert(name, connection);
            }
            if let Some(difference) = difference(&predicted, &answer) {
                wrong.push(format!(
                    "table {number}: {method} {scheme} {name} {authority_of}{path} {headers:?}: {difference}"
                ));
            }
            *status_counts.entry((scheme, answer.status)).or_insert(0) += 1;
        }
    }
    let few: Vec<&String> = wrong.iter().step_by(1 + wrong.len() / 40).collect();
    assert!(
        wrong.is_empty(),
        "{} of {} requests:\n{few:#?}",
        wrong.len(),
        numbers.len() * REQUESTS
    );
    // Not all of them may have come to nothing; chance is the same in every run, and so are these numbers.
    for (scheme, least) in [("http", 100), ("https", 50)] {
        assert!(
            status_counts.get(&(scheme, 200)).is_some_and(|count| *count > least),
            "{status_counts:?}"
        );
    }
}

/// As many of a thousand requests go to each backend as is foretold, give or take five in a hundred.
#[tokio::test]
async fn trace_predicts_the_traffic_share_of_weighted_backends() {
    let program = envoy::binary();
    let echo = EchoBackend::start("echo").await;
    let other = EchoBackend::start("other").await;
    let port = ports::HTTP;
    let manifests = base_manifests_with_services(port, [("echo", echo.port), ("other", other.port)])
        + "---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shared, namespace: n}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{name: echo, port: 80, weight: 7}, {name: other, port: 80, weight: 3}]}]
";
    let host = StandaloneAgent::start(AGENT, &program, &[&manifests]);
    let outcome = run_pipeline(&manifests);
    let sources = Sources::default();
    let request = Request::parse("GET", &format!("http://h:{port}/"), &[], None).expect("it is a request");
    let predicted =
        trace(&ExplainContext::new(&outcome, &sources, None), &request, None).expect("there is one Gateway");
    get("h/")
        .send_until(port, |answer| answer.status == 200, || host.log())
        .await;
    let before = [echo.request_count(), other.request_count()];
    let mut connection = Connection::open(loopback(port)).await.expect("Envoy listens");
    for _ in 0..1000 {
        connection.send(&get("h/")).await.expect("Envoy answers");
    }
    for (name, served) in [
        ("echo", echo.request_count() - before[0]),
        ("other", other.request_count() - before[1]),
    ] {
        let named = predicted
            .backends
            .iter()
            .find(|backend| backend.name.contains(&format!("n/{name}:")));
        let percent = named.expect("it is foretold").percent as usize;
        assert!(
            (served / 10).abs_diff(percent) <= 5,
            "{name}: {percent} % were foretold, and {served} of 1000 came"
        );
    }
}

/// With two Gateways on one port, the address or an explicit name selects one. If both have a Route for the
/// host, the error lists both.
#[test]
fn trace_selects_a_gateway_by_address_port_or_name_or_reports_ambiguity() {
    let manifests = base_manifests(8080, 1)
        + "---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: second, namespace: n}
spec:
  gatewayClassName: eg
  addresses: [{value: 10.0.0.9}]
  listeners: [{name: web, port: 8080, protocol: HTTP}, {name: own, port: 8081, protocol: HTTP}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: both, namespace: n}
spec: {parentRefs: [{name: edge}, {name: second}], hostnames: [a.test], rules: [{backendRefs: [{name: echo, port: 80}]}]}
";
    let outcome = run_pipeline(&manifests);
    let sources = Sources::default();
    let context = ExplainContext::new(&outcome, &sources, None);
    let selected = |url: &str, gateway: Option<&ObjectKey>| {
        let request = Request::parse("GET", url, &[], None).expect("it is a request");
        trace(&context, &request, gateway).map(|found| found.gateway.map(|gateway| gateway.name))
    };
    let edge = ObjectKey::new("n", "edge");
    let second = ObjectKey::new("n", "second");
    let is = |name: &str| Ok(Some(name.to_owned()));
    assert_eq!(selected("http://10.0.0.9:8080/", None), is("second"));
    assert_eq!(selected("http://a.test:8081/", None), is("second"));
    assert_eq!(selected("http://a.test:8080/", Some(&edge)), is("edge"));
    assert_eq!(
        selected("http://a.test:8080/", None),
        Err(AmbiguousGateway(vec![edge, second]))
    );
}

/// The route matches, but no proxy is ready. The trace has the cause and a fix.
#[test]
fn trace_predicts_no_connection_without_a_ready_proxy() {
    let manifests = base_manifests(8080, 1) + &live::route("a", "echo");
    let outcome = run_pipeline(&manifests);
    let sources = Sources::default();
    let request = Request::parse("GET", "http://a.test:8080/", &[], None).expect("it is a request");
    let answer = |ready, remedy: Option<&str>| {
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::Is(SnapshotFacts {
                table: (*outcome.snapshots["n/edge"].table).clone(),
                held_back: None,
            }),
            proxies: MaybeKnown::Is(Vec::new()),
            infra: MaybeKnown::Is(InfraFacts {
                ready,
                behind_service: true,
                trouble: remedy.map(|_| "its Deployment is scaled to 0".to_owned()),
                remedy: remedy.map(str::to_owned),
                ..InfraFacts::default()
            }),
        };
        let live = LiveEvidence {
            fleets: [("n/edge".into(), fleet)].into(),
            ..LiveEvidence::default()
        };
        let found = predict(&ExplainContext::new(&outcome, &sources, Some(&live)), &request, None)
            .expect("there is one Gateway");
        assert!(found.winner().is_some(), "{found:#?}");
        (
            found.answer.text,
            found.cause,
            found.fix.into_iter().next().map(|fix| fix.text),
        )
    };
    assert_eq!(
        answer(1, None),
        ("the response of Service n/echo:80".to_owned(), None, None)
    );
    let scaled = "no proxy of the Gateway is ready: its Deployment is scaled to 0";
    let none = |cause: &str, fix: &str| ("no connection".to_owned(), Some(cause.to_owned()), Some(fix.to_owned()));
    assert_eq!(answer(0, Some("kubectl scale")), none(scaled, "kubectl scale"));
    assert_eq!(
        answer(0, None),
        none("no proxy of the Gateway is ready", "kubectl gateway proxies")
    );
}

/// The agent checks the permissions for these Routes before it sends a live request.
#[test]
fn probe_may_match_a_route_for_a_user_agent_unless_the_request_has_one() {
    let matches = "matches: [{headers: [{name: user-agent, type: RegularExpression, value: 'gateway-trace/.*'}]}]";
    let for_probes = live::route("probes", "echo")
        .replace("probes.test", "a.test")
        .replace("rules: [{", &format!("rules: [{{{matches}, "));
    let outcome = run_pipeline(&(base_manifests(8080, 1) + &live::route("a", "echo") + &for_probes));
    let sources = Sources::default();
    let context = ExplainContext::new(&outcome, &sources, None);
    for (headers, expected) in [
        (vec![], vec!["a", "probes"]),
        (vec!["User-Agent: curl".to_owned()], vec!["a"]),
    ] {
        let request = Request::parse("GET", "http://a.test:8080/", &headers, None).expect("it is a request");
        let prediction = predict_probe(&context, &request, None).expect("there is one Gateway");
        let routes = possible_routes(&context, &prediction);
        assert_eq!(Vec::from_iter(routes.iter().map(|route| route.name.as_str())), expected);
    }
}

#[test]
fn traced_local_reply_depends_on_external_auth_and_has_no_cors_headers() {
    let cors = "{type: CORS, cors: {allowOrigins: ['*']}}";
    let auth = "{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, backendRef: {name: echo, port: 80}}}";
    let redirect = "{type: RequestRedirect, requestRedirect: {hostname: b.test}}";
    let page = gateway_tests::manifests::filter_ref("page");
    let manifests = base_manifests(8080, 1)
        + &format!(
            "---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {{name: page, namespace: n}}
spec: {{directResponse: {{statusCode: 200}}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: a, namespace: n}}
spec:
  parentRefs: [{{name: edge}}]
  rules:
  - {{matches: [{{path: {{value: /moved}}}}], filters: [{auth}, {redirect}]}}
  - {{matches: [{{path: {{value: /page}}}}], filters: [{auth}, {page}]}}
  - {{matches: [{{path: {{value: /open}}}}], filters: [{cors}, {page}]}}
"
        );
    let outcome = run_pipeline(&manifests);
    let sources = Sources::default();
    for (path, status, is_unsure) in [("moved", 302, true), ("page", 200, true), ("open", 200, false)] {
        let request = Request::parse("GET", &format!("http://a.test:8080/{path}"), &[], None).expect("it is a request");
        let answer = trace(&ExplainContext::new(&outcome, &sources, None), &request, None)
            .expect("there is one Gateway")
            .answer;
        let has_caveat = answer.text.ends_with("unless a filter responds first");
        assert_eq!(
            (answer.status, has_caveat),
            (Some(status), is_unsure),
            "{path}: {}",
            answer.text
        );
    }
    let headers = ["Origin: https://b.test", "Access-Control-Request-Method: GET"].map(str::to_owned);
    let preflight = Request::parse("OPTIONS", "http://a.test:8080/open", &headers, None).expect("it is a request");
    let found = trace(&ExplainContext::new(&outcome, &sources, None), &preflight, None).expect("there is one Gateway");
    assert!(
        found
            .filters
            .iter()
            .any(|filter| filter.does.starts_with("adds no CORS headers")),
        "{found:#?}"
    );
    assert_eq!(found.answer.text, "200 from Envoy: the route responds directly");
}

/// Advice that can be followed: a Route can't be for an address, nor for a host that its listener doesn't take.
#[test]
fn trace_suggests_a_fix_for_a_host_without_routes() {
    let manifests = base_manifests(8080, 1)
        .replace("protocol: HTTP}]", "protocol: HTTP, hostname: \"*.example.com\"}]")
        + "---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: a, namespace: n}
spec: {parentRefs: [{name: edge}], hostnames: [a.example.com], rules: [{backendRefs: [{name: echo, port: 80}]}]}
";
    let outcome = run_pipeline(&manifests);
    let sources = Sources::default();
    for (host, fix) in [
        ("b.example.com", "add b.example.com to `spec.hostnames` of a Route"),
        ("a.example.org", "add a listener for a.example.org"),
        ("10.0.0.1", "-H 'Host: NAME'"),
    ] {
        let request = Request::parse("GET", &format!("http://{host}:8080/"), &[], None).expect("it is a request");
        let found =
            trace(&ExplainContext::new(&outcome, &sources, None), &request, None).expect("there is one Gateway");
        let suggestion: Vec<&str> = found.fix.iter().map(|fix| fix.text.as_str()).collect();
        assert!(
            found.answer.status == Some(404) && suggestion.iter().any(|suggestion| suggestion.contains(fix)),
            "{host}: {found:#?}"
        );
    }
}

/// The server name selects the listener, and the Host header selects the route.
#[tokio::test]
async fn trace_predicts_the_listener_that_sni_selects() {
    let program = envoy::binary();
    let authority = TestCa::new();
    let backend = EchoBackend::start("echo").await;
    let port = ports::HTTPS;
    let listener = |name: &str, hostname: &str| {
        format!(
            "{{name: {name}, port: {port}, protocol: HTTPS, hostname: \"{hostname}\", tls: {{certificateRefs: [{{name: any}}]}}}}"
        )
    };
    let one = listener("one", "a.example.com");
    let any = listener("any", "*.example.com");
    let route = |section: &str, hostname: &str| {
        format!(
            "---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {section}, namespace: n}}\nspec:\n  \
             parentRefs: [{{name: edge, sectionName: {section}}}]\n  hostnames: [{hostname}]\n  rules:\n  - filters: [{{type: \
             RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: x-rule, value: {section}/0}}]}}}}]\n    \
             backendRefs: [{{name: echo, port: 80}}]\n"
        )
    };
    let plain = format!("{{name: web, port: {port}, protocol: HTTP}}");
    let host = StandaloneAgent::start(AGENT, &program, &[]);
    let mut compared = 0;
    for listeners in [format!("{one}, {any}"), one.clone(), any.clone()] {
        let manifests = base_manifests(port, backend.port).replace(&plain, &listeners)
            + &route("one", "a.example.com")
            + &route("any", "b.example.com")
            + "---"
            + &secret("n", "any", &authority.certificate("*.example.com"));
        host.write("objects.yaml", &[&manifests]);
        let outcome = run_pipeline(&manifests);
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, None);
        for name in ["a.example.com", "b.example.com"] {
            for host_header in ["a.example.com", "b.example.com", "c.example.com"] {
                // The test's client uses HTTP/1.1, which the second header tells the trace.
                let lines = [format!("Host: {host_header}"), "Connection: keep-alive".to_owned()];
                let request = Request::parse("GET", &format!("https://h:{port}/"), &lines, Some(name));
                let predicted =
                    trace(&context, &request.expect("it is a request"), None).expect("there is one Gateway");
                // The listeners of the round before serve until the new ones are there.
                wait::until(
                    &format!("{name}, {host_header}: {}", predicted.answer.text),
                    async || {
                        let answer = get(&format!("{host_header}/"))
                            .over_tls_with_sni(name, port, authority.client_config())
                            .await;
                        match answer {
                            Ok(answer) => difference(&predicted, &answer).map_or(Ok(()), Err),
                            Err(_) if predicted.answer.text == "the connection is closed" => Ok(()),
                            Err(error) => Err(format!("{error:#}")),
                        }
                    },
                )
                .await;
                compared += 1;
            }
        }
    }
    assert_eq!(compared, 18);
}
