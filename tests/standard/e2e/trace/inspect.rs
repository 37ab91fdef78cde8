//! The commands that look into proxies, typed as for an agent on this host: what these have, count and log.

use std::collections::BTreeMap;
use std::time::Duration;

use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{envoy, ports, wait};
use serde_json::Value;
use tokio_util::sync::CancellationToken;

use super::commands::run_plugin;
use super::live::route;
use super::{AGENT, base_manifests_with_services};
use crate::restart::wait_until_explained_as_serving;

/// The JSON document that the plugin prints for these arguments.
async fn run_plugin_json(host: &StandaloneAgent, args: &str) -> Value {
    let (exit, text) = run_plugin(host.api(), &format!("{args} -o json")).await;
    assert_eq!(exit, Exit::Success, "{args}: {text}");
    let first = serde_json::Deserializer::from_str(&text).into_iter().next();
    first
        .expect("a document")
        .unwrap_or_else(|error| panic!("{args}: {error}: {text}"))
}

fn items<'v>(document: &'v Value, list: &str) -> impl Iterator<Item = &'v Value> {
    document.get(list).and_then(Value::as_array).into_iter().flatten()
}

/// The traffic at an object, of a list of them.
fn flow<'v>(traffic: &'v Value, list: &str, kind: &str, name: &str) -> &'v Value {
    let is_it = |flow: &&Value| flow["object"]["kind"] == kind && flow["object"]["name"] == name;
    items(traffic, list)
        .find(is_it)
        .unwrap_or_else(|| panic!("no {kind} {name} in {traffic:#}"))
}

#[tokio::test]
async fn stats_config_logs_and_log_level_report_on_a_real_proxy() {
    let program = envoy::binary();
    let echo = EchoBackend::start("echo").await;
    let dead = ports::CLOSED;
    let authority = TestCa::new();
    let port = ports::HTTP;
    let secure = ports::HTTPS;
    let plain = format!("{{name: web, port: {port}, protocol: HTTP}}");
    let tls = format!("{{name: tls, port: {secure}, protocol: HTTPS, tls: {{certificateRefs: [{{name: any}}]}}}}");
    let manifests = base_manifests_with_services(port, [("echo", echo.port), ("other", dead)])
        .replace(&plain, &format!("{plain}, {tls}"))
        + &route("good", "echo")
        + &route("dead", "other")
        + &route("both", "echo").replace(
            "rules: [{backendRefs: [",
            "rules: [{backendRefs: [{name: other, port: 80}, ",
        )
        + "---"
        + &secret("n", "any", &authority.certificate("good.test"));
    let host = StandaloneAgent::start(AGENT, &program, &[&manifests]);
    get("good.test/")
        .send_until(port, |answer| answer.status == 200, || host.log())
        .await;
    wait_until_explained_as_serving(&host, "n", "good").await;

    // Traffic for `stats`: all requests to `dead` fail, and half of those to `both`.
    let stop_traffic = CancellationToken::new();
    let stopped = stop_traffic.clone();
    let traffic_task = tokio::spawn(async move {
        while !stopped.is_cancelled() {
            for name in ["good", "dead", "both"] {
                get(&format!("{name}.test/")).send(port).await.expect("Envoy answers");
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    });
    let traffic = wait::until("a measurement of more than 20 requests to each Route", async || {
        let traffic = run_plugin_json(&host, "stats --for 7s").await;
        let has_enough = |name| flow(&traffic, "routes", "HTTPRoute", name)["count"].as_u64() > Some(20);
        if has_enough("good") && has_enough("dead") {
            Ok(traffic)
        } else {
            Err(traffic)
        }
    })
    .await;
    // An aborted request would count as an error of its client.
    stop_traffic.cancel();
    traffic_task.await.expect("Envoy answers each request");
    let good = flow(&traffic, "routes", "HTTPRoute", "good");
    let count = good["count"].as_u64().expect("a number");
    assert!(good["errors"] == 0 && good["latency"]["p50"].is_u64(), "{good:#}");
    let dead = flow(&traffic, "routes", "HTTPRoute", "dead");
    // Envoy may be between two counters of the one request that is under way.
    let unfailed = dead["count"]
        .as_u64()
        .zip(dead["errors"].as_u64())
        .and_then(|(count, errors)| count.checked_sub(errors));
    assert!(matches!(unfailed, Some(0 | 1)), "{dead:#}");
    let backend = flow(&traffic, "backends", "Service", "echo");
    // It gets a part of the third Route's, too.
    assert!(
        backend["count"].as_u64() > Some(count) && backend["errors"] == 0,
        "{traffic:#}"
    );
    let gateway = flow(&traffic, "gateways", "Gateway", "edge");
    assert!(
        gateway["port"].as_str() == Some(port.to_string().as_str()) && gateway["count"].as_u64() > Some(2 * count),
        "{gateway:#}"
    );
    let (exit, text) = run_plugin(host.api(), "stats httproute/good -n n --for 1s").await;
    assert!(
        exit == Exit::Success && text.contains("HTTPRoute n/good") && !text.contains("dead"),
        "{text}"
    );

    // The history and the access log have the same requests.
    let past = run_plugin_json(&host, "stats --since 30m").await;
    let dead = flow(&past, "routes", "HTTPRoute", "dead");
    assert!(
        dead["count"].as_u64() > Some(20) && dead["errors"] == dead["count"] && past["from"].is_string(),
        "{past:#}"
    );
    let endpoints = run_plugin_json(&host, "stats httproute/good -n n --by endpoint").await;
    let endpoint = flow(&endpoints, "endpoints", "Service", "echo");
    assert_eq!(endpoint["endpoint"], format!("127.0.0.1:{}", echo.port));
    let paths = run_plugin_json(&host, "stats --by path").await;
    let worst = &paths["paths"][0];
    assert!(
        worst["host"] == "dead.test" && worst["failure"] == "503 no connection to the backend",
        "{paths:#}"
    );
    let (exit, text) = run_plugin(host.api(), "logs httproute/dead -n n --failed").await;
    assert!(
        exit == Exit::Success && text.contains("503 GET dead.test/  no connection to the backend"),
        "{text}"
    );
    assert!(!text.contains("both.test") && !text.contains("warning"), "{text}");
    let (_, last_failures) = run_plugin(host.api(), "logs gateway/edge -n n --failed --tail 5").await;
    assert_eq!(last_failures.matches(" GET ").count(), 5, "{last_failures}");

    let cluster = "httproute/n/good/rule/0";
    for (kind, wants) in [
        ("listener", vec![format!(":{secure} HTTPS"), "n/edge/web".to_owned()]),
        ("route", vec!["good.test PathPrefix /".to_owned(), cluster.to_owned()]),
        ("cluster", vec![cluster.to_owned(), "endpoints by EDS".to_owned()]),
        (
            "endpoint",
            vec![format!("127.0.0.1:{}", echo.port), "Service n/echo:80".to_owned()],
        ),
        ("secret", vec!["n/any".to_owned(), "good.test".to_owned()]),
    ] {
        let (exit, text) = run_plugin(host.api(), &format!("config {kind} edge -n n")).await;
        assert_eq!(exit, Exit::Success, "{kind}: {text}");
        assert!(
            wants.iter().all(|want| text.contains(want)) && text.contains("+ current"),
            "{kind}: {wants:?}\n{text}"
        );
        assert!(!text.contains("differs") && !text.contains("missing"), "{kind}: {text}");
        let (exit, text) = run_plugin(host.api(), &format!("config {kind} --diff")).await;
        assert_eq!(
            (exit, text.as_str()),
            (Exit::Success, "every proxy matches the snapshot\n"),
            "{kind}"
        );
    }
    let secrets = run_plugin_json(&host, "config secret").await;
    let certificate = &items(&secrets, "items")
        .find(|secret| secret["name"] == "n/any")
        .expect("it is there")["parts"][0];
    assert_eq!(
        certificate["certificate"]["fingerprint"].as_str().map(str::len),
        Some(95),
        "{secrets:#}"
    );
    assert!(!secrets.to_string().contains("PRIVATE"));
    let proxy = run_plugin_json(&host, "proxies").await["items"][0]["name"]
        .as_str()
        .expect("a name")
        .to_owned();
    let bootstrap = run_plugin_json(&host, &format!("config bootstrap {proxy}")).await;
    assert!(
        bootstrap[&proxy]["dynamic_resources"]["ads_config"].is_object(),
        "{bootstrap:#}"
    );

    // A version is a hash of the content, wherever it is made.
    let clusters = |list: &Value| -> BTreeMap<String, String> {
        let clusters = items(list, "items").filter(|item| item["type"] == "cluster");
        clusters
            .map(|cluster| (cluster["name"].to_string(), cluster["version"].to_string()))
            .collect()
    };
    let mut served = clusters(&run_plugin_json(&host, "snapshot edge -n n").await);
    assert!(
        served.remove("\"gateway_agent_log\"").is_some(),
        "only the agent adds the request log's cluster"
    );
    let files = clusters(&run_plugin_json(&host, &format!("snapshot -f {}", host.objects().display())).await);
    assert_eq!(served, files);
    assert_eq!(served.len(), 3);
    let representation = run_plugin_json(&host, "ir edge -n n").await;
    assert!(representation["xdsIR"]["n/edge"]["http"].is_array() && representation["infraIR"]["n/edge"].is_object());

    let log_with = async |part: &str| {
        wait::until(part, async || {
            match run_plugin(host.api(), "logs httproute/good -n n --since 5m").await {
                (Exit::Success, text) if text.contains(part) => Ok(text),
                other => Err(other),
            }
        })
        .await
    };
    let text = log_with("\"response_code\":200").await;
    assert!(!text.contains("httproute/n/dead"), "{text}");

    get("good.test/?key=hush").send(port).await.expect("Envoy answers");
    log_with("/?").await;
    let archive = host.state().join("b.tar.gz").display().to_string();
    assert_eq!(
        run_plugin(
            host.api(),
            &format!("bundle --with-proxies -o {archive} -f {}", host.objects().display())
        )
        .await
        .0,
        Exit::Success
    );
    for (args, want) in [
        ("logs httproute/good -n n --since 5m", "/?redacted"),
        ("logs httproute/dead -n n --failed", "503 GET"),
        ("config bootstrap edge -n n", "ads_config"),
        ("log-level edge -n n", &proxy),
    ] {
        let (exit, text) = run_plugin(host.api(), &format!("{args} --from {archive}")).await;
        assert!(
            exit == Exit::Success && text.contains(want) && !text.contains("hush"),
            "{args}: {text}"
        );
    }
    assert_eq!(
        run_plugin(host.api(), &format!("logs httproute/god -n n --from {archive}"))
            .await
            .0,
        Exit::Undetermined
    );
    assert_eq!(
        run_plugin(host.api(), &format!("log-level edge -n n debug --from {archive}"))
            .await
            .0,
        Exit::Usage
    );

    let (exit, text) = run_plugin(host.api(), "log-level edge -n n http=debug --for 5m").await;
    assert!(
        exit == Exit::Success && text.contains("http=debug") && text.contains("in "),
        "{text}"
    );
    let (exit, text) = run_plugin(host.api(), "log-level edge -n n htp=debug").await;
    assert!(exit == Exit::Undetermined && text.contains("unknown logger"), "{text}");
    assert_eq!(
        run_plugin(host.api(), "log-level edge -n n --reset").await.0,
        Exit::Success
    );
    assert_eq!(
        run_plugin(host.api(), "log-level edge -n n http=debug --for 1s")
            .await
            .0,
        Exit::Success
    );
    wait::until("it goes back by itself", async || {
        match run_plugin(host.api(), "log-level").await {
            (Exit::Success, text) if !text.contains("http=debug") => Ok(()),
            other => Err(other),
        }
    })
    .await;
}
