//! The commands that a running agent answers, typed as for one on this host.

use std::ffi::OsString;
use std::time::Duration;

use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::{envoy, ports, wait};
use kubectl_gateway::render::style::Environment;

use super::{AGENT, base_manifests, base_manifests_with_services};

/// Runs the plugin against the agent at `api`, and returns its exit code and both output streams.
pub(crate) async fn run_plugin(api: String, args: &str) -> (Exit, String) {
    let args = format!("kubectl-gateway {args} --agent {api}")
        .split(' ')
        .map(OsString::from)
        .collect();
    let task = tokio::task::spawn_blocking(move || {
        let mut out = Vec::new();
        let mut err = Vec::new();
        let exit = kubectl_gateway::run(args, &Environment::default(), &mut std::io::empty(), &mut out, &mut err);
        out.append(&mut err);
        (exit, String::from_utf8_lossy(&out).into_owned())
    });
    task.await.expect("it ends")
}

/// Waits until an agent without proxies has stopped expecting them. Its verdicts change at that moment.
pub(super) async fn wait_for_end_of_startup(agent: &Agent) {
    wait::until("the end of the agent's startup", async || {
        let (_, text) = run_plugin(agent.api(), "status").await;
        if text.contains("try again then") {
            Err(text)
        } else {
            Ok(())
        }
    })
    .await;
}

/// The Route `n/home`, for `home.test` and for another host in each version.
fn home(version: usize, backend: &str) -> String {
    format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: home, namespace: n}}
spec:
  parentRefs: [{{name: edge}}]
  hostnames: [home.test, v{version}.test]
  rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]
"
    )
}

#[tokio::test]
async fn wait_proxies_and_trace_follow_work_against_a_standalone_agent() {
    let program = envoy::binary();
    let echo = EchoBackend::start("echo").await;
    let port = ports::HTTP;
    let host = StandaloneAgent::start(
        AGENT,
        &program,
        &[&base_manifests_with_services(
            port,
            [("echo", echo.port), ("other", echo.port)],
        )],
    );
    host.write("home.yaml", &[&home(0, "echo")]);
    get("home.test/")
        .send_until(port, |answer| answer.status == 200, || host.log())
        .await;

    let (exit, text) = run_plugin(host.api(), &format!("wait -f {}", host.objects().display())).await;
    assert_eq!(exit, Exit::Success, "{text}");
    let (exit, text) = run_plugin(host.api(), "proxies").await;
    assert_eq!(exit, Exit::Success, "{text}");
    assert!(
        text.contains("n/edge") && text.contains("+ current") && text.ends_with("1 proxy: 1 current\n"),
        "{text}"
    );

    let following = tokio::spawn(run_plugin(host.api(), "trace httproute/home -n n --follow -o wide"));
    let mut version = 0;
    // The test can't see when the command starts to watch, so it repeats the change.
    wait::until("the end of the command", async || {
        version += 1;
        host.write("home.yaml", &[&home(version, "echo")]);
        get(&format!("v{version}.test/"))
            .send_until(port, |answer| answer.status == 200, || host.log())
            .await;
        let has_ended = async || {
            if following.is_finished() {
                Ok(())
            } else {
                Err(host.log())
            }
        };
        wait::within(Duration::from_secs(1), "a reaction to this change", has_ended).await
    })
    .await;
    let (exit, text) = following.await.expect("it ends");
    assert_eq!(exit, Exit::Success, "{text}");
    let proxy = text
        .lines()
        .find(|line| line.contains(": sent +") && line.contains("acknowledged +"));
    assert!(text.contains("\n+ acknowledged") && proxy.is_some(), "{text}");
}

#[tokio::test]
async fn diff_analyze_and_trace_work_against_an_agent_and_its_support_bundle() {
    let agent = Agent::start(&[&base_manifests(8080, 1), &home(0, "echo")]).await;
    let folder = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| folder.path().join(name).display().to_string();
    std::fs::write(
        path("before.yaml"),
        format!("{}---\n{}", base_manifests(8080, 1), home(0, "echo")),
    )
    .expect("it can be written");
    std::fs::write(path("after.yaml"), home(0, "ecko")).expect("it can be written");
    wait_for_end_of_startup(&agent).await;
    let (exit, text) = run_plugin(
        agent.api(),
        &format!("bundle -f {} -o {}", path("before.yaml"), path("b.tar.gz")),
    )
    .await;
    assert_eq!(exit, Exit::Success, "{text}");

    // An approximate Route isn't sent to the agent, which would report its missing parent.
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: wiki, namespace: web}\n\
        spec: {chart: {spec: {chart: wiki}}, values: {route: {parentRefs: [{name: missing}]}}}\n";
    let with_release = format!("{}---\n{release}", home(0, "echo"));
    std::fs::write(path("release.yaml"), with_release).expect("it can be written");
    let (_, text) = run_plugin(agent.api(), &format!("diff -f {}", path("release.yaml"))).await;
    assert!(text.contains("HTTPRoute web/wiki: only approximate"), "{text}");
    assert!(!text.contains("EGX-1103"), "{text}");

    for against in ["cluster".to_owned(), path("b.tar.gz")] {
        let (exit, text) = run_plugin(
            agent.api(),
            &format!("diff -f {} --against {against}", path("after.yaml")),
        )
        .await;
        assert_eq!(exit, Exit::Problem, "{text}");
        for part in [
            "spec.rules[0].backendRefs[ecko]",
            "x new: HTTPRoute n/home",
            "(EGX-2201)",
            "x GET http://home.test:8080/ (Gateway n/edge)",
            "ResolvedRefs True (ResolvedRefs) -> False",
            "cluster httproute/n/home/rule/0 is removed",
        ] {
            assert!(text.contains(part), "no `{part}` against {against}:\n{text}");
        }
        let suppressed = format!(
            "analyze -f {} --against {against} --suppress EGX-2201 -o json",
            path("after.yaml")
        );
        let (_, text) = run_plugin(agent.api(), &suppressed).await;
        assert!(
            text.contains("\"suppressed\": \"flag\"") && text.contains("after.yaml:"),
            "{text}"
        );
    }

    // The agent knows that no proxy is connected. A bundle, like manifests, is traced by its configuration alone.
    let traced = "trace http://home.test:8080/";
    let (exit, text) = run_plugin(agent.api(), traced).await;
    assert!(
        exit == Exit::Problem && text.contains("+ HTTPRoute n/home") && text.contains("EGX-4101"),
        "{text}"
    );
    let (exit, text) = run_plugin(agent.api(), &format!("{traced} --from {}", path("b.tar.gz"))).await;
    assert!(
        exit == Exit::Success && text.contains("+ the response of Service n/echo:80"),
        "{text}"
    );

    let of_both = ["status", "explain httproute/home -n n --all", "proxies"];
    for args in of_both {
        let live = run_plugin(agent.api(), args).await;
        let recorded = run_plugin(agent.api(), &format!("{args} --from {}", path("b.tar.gz"))).await;
        // The agent is in no namespace, and counts seconds.
        assert_eq!(
            (live.0, live.1.lines().count()),
            (recorded.0, recorded.1.lines().count()),
            "{args}\n{}\n{}",
            live.1,
            recorded.1
        );
    }
    let (exit, text) = run_plugin(
        agent.api(),
        &format!("wait httproute/home -n n --from {}", path("b.tar.gz")),
    )
    .await;
    assert!(
        exit == Exit::Usage && text.contains("is a support bundle, so there is nothing to wait for"),
        "{text}"
    );
}

#[tokio::test]
async fn wait_ends_on_success_on_timeout_or_on_a_configuration_error() {
    let agent = Agent::start(&[&base_manifests(8080, 1), &home(0, "echo")]).await;
    for goal in ["accepted", "programmed"] {
        let (exit, text) = run_plugin(agent.api(), &format!("wait httproute/home -n n --for={goal}")).await;
        assert_eq!(exit, Exit::Success, "{goal}: {text}");
    }
    // No proxy is there that could have it.
    let (exit, text) = run_plugin(agent.api(), "wait httproute/home -n n --for=acked --timeout=1s").await;
    assert_eq!(exit, Exit::TimedOut, "{text}");
    assert!(
        text.contains("timed out after 1s") && text.contains(" delivery "),
        "{text}"
    );

    agent.write("objects.yaml", &[&base_manifests(8080, 1), &home(1, "ecko")]);
    let text = wait::until("the agent has read it", async || {
        match run_plugin(agent.api(), "wait httproute/home -n n --for=programmed").await {
            (Exit::Problem, text) => Ok(text),
            other => Err(other),
        }
    });
    let text = text.await;
    assert!(text.contains("Service n/ecko") && text.contains("EGX-2201"), "{text}");
}
