//! Credentials in objects and requests reach neither a support bundle nor the agent's log, and the bundle's answers stay
//! true.

use std::collections::BTreeMap;
use std::path::Path;

use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{envoy, ports, wait};
use kubectl_gateway::bundle::archive;

use super::commands::run_plugin;
use super::{AGENT, base_manifests_with_services};

/// Objects with `HUSH` in every place that may hold a credential. The Backend `web` is on `port`.
fn objects(port: u16) -> String {
    let route = |name: &str, rule: &str| {
        format!(
            "---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: n, annotations: {{ci/deploy: HUSH1, gateway.envoyproxy.io/note: HUSH2}}}}
spec:
  parentRefs: [{{name: edge}}]
  hostnames: [{name}.test]
  rules:
  - {rule}
  - backendRefs: [{{group: gateway.envoyproxy.io, kind: Backend, name: web}}]
"
        )
    };
    let matches = "{matches: [{headers: [{name: x-from, value: HUSH3}]}, {queryParams: [{name: s, value: HUSH4}]}],
     backendRefs: [{name: echo, port: 80}]}";
    let set = |value: &str| {
        format!(
            "{{filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: x-to, value: '{value}'}}]}}}}],
     backendRefs: [{{name: echo, port: 80}}]}}"
        )
    };
    let others = format!(
        "---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {{name: web, namespace: n}}
spec: {{endpoints: [{{ip: {{address: 127.0.0.1, port: {port}}}}}]}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {{name: scripts, namespace: n}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: sets}}]
  lua:
  - {{type: Inline, inline: 'function envoy_on_request(h) h:headers():add(\"k\", \"HUSH7\") end'}}
  - {{type: ValueRef, valueRef: {{group: '', kind: ConfigMap, name: script}}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {{name: script, namespace: n}}
data: {{lua: 'function envoy_on_request(h) local k = \"HUSH8\" end', other: HUSH9}}
---
apiVersion: v1
kind: ConfigMap
metadata: {{name: unrelated, namespace: n}}
data: {{DB: HUSH10}}
---
apiVersion: v1
kind: Secret
metadata: {{name: unrelated, namespace: n}}
stringData: {{a: HUSH11}}
"
    );
    [
        route("matches", matches),
        route("sets", &set("HUSH5")),
        route("invalid", &set("HUSH6 5%")),
        others,
    ]
    .concat()
}

/// Makes a bundle, checks that no file of it has a credential, and returns its files.
async fn create_redacted_bundle(host: &StandaloneAgent, path: &str, flags: &str) -> BTreeMap<String, String> {
    let (exit, text) = run_plugin(host.api(), &format!("bundle -o {path} {flags}")).await;
    assert!(exit == Exit::Success && !text.contains("redaction changes"), "{text}");
    let files = archive::read(Path::new(path)).expect("it is a bundle");
    let lines = files
        .iter()
        .flat_map(|(name, text)| text.lines().map(move |line| format!("{name}: {line}")));
    assert_eq!(lines.filter(|line| line.contains("HUSH")).collect::<Vec<_>>(), [""; 0]);
    files
}

#[tokio::test]
async fn credentials_stay_out_of_bundles_and_of_the_log() {
    let program = envoy::binary();
    let echo = EchoBackend::start("echo").await;
    let port = ports::HTTP;
    let manifests =
        base_manifests_with_services(port, [("echo", echo.port), ("other", echo.port)]) + &objects(echo.port);
    let host = StandaloneAgent::start(AGENT, &program, &[&manifests]);
    get("matches.test/")
        .send_until(port, |answer| answer.status == 200, || host.log())
        .await;

    // Envoy serves before the agent knows its admin address.
    wait::until("the level is set", async || {
        match run_plugin(host.api(), "log-level edge -n n debug --for 5m").await {
            (Exit::Success, _) => Ok(()),
            other => Err(other),
        }
    })
    .await;
    get("matches.test/?s=HUSH12")
        .header("x-from", "HUSH13")
        .send(port)
        .await
        .expect("Envoy answers");
    wait::until("Envoy has logged the header", async || {
        let (_, log) = run_plugin(host.api(), "logs gateway/edge -n n --tail 5000").await;
        if log.contains("'x-from', 'HUSH13'") {
            Ok(())
        } else {
            Err(log)
        }
    })
    .await;
    assert_eq!(
        run_plugin(host.api(), "log-level edge -n n --reset").await.0,
        Exit::Success
    );

    let [whole, bare] = ["whole.tgz", "bare.tgz"].map(|name| host.state().join(name).display().to_string());
    let with_files = format!("--with-proxies -f {}", host.objects().display());
    let files = create_redacted_bundle(&host, &whole, &with_files).await;
    create_redacted_bundle(&host, &bare, "--with-proxies").await;
    assert!(!host.log().contains("HUSH13"), "{}", host.log());
    let maps = files.get("objects/configmaps.json").expect("the script is referenced");
    assert!(maps.contains("\"script\"") && !maps.contains("unrelated") && !files.contains_key("objects/secrets.json"));

    // Backends are enabled only in the agent's configuration.
    for (request, exit, wanted) in [
        ("matches.test:PORT/", Exit::Success, "the response of Backend n/web"),
        ("sets.test:PORT/", Exit::Success, "redacted-"),
        ("invalid.test:PORT/", Exit::Problem, "500 from Envoy"),
        (
            "matches.test:PORT/ -H x-from:HUSH3",
            Exit::Undetermined,
            "the header x-from is redacted",
        ),
        (
            "matches.test:PORT/?s=HUSH4",
            Exit::Undetermined,
            "the query parameter s is redacted",
        ),
    ] {
        let words = format!(
            "trace http://{} --from {whole}",
            request.replace("PORT", &port.to_string())
        );
        let (got, text) = run_plugin(host.api(), &words).await;
        assert!(got == exit && text.contains(wanted), "{request}: {got:?}\n{text}");
    }
    let (exit, text) = run_plugin(host.api(), &format!("explain httproute/invalid -n n --from {whole}")).await;
    assert!(exit == Exit::Problem && text.contains("header x-to"), "{text}");
    let (_, text) = run_plugin(
        host.api(),
        &format!("diff -f {} --against {whole} -o wide", host.objects().display()),
    )
    .await;
    assert!(
        !text.contains("HTTPRoute") && text.contains("redacted values are unchanged"),
        "{text}"
    );
}
