//! The commands that a running agent answers, typed as for one on this host.

use std::ffi::OsString;
use std::time::Duration;

use gateway_tests::agent::Agent;
use gateway_tests::backend::Backend;
use gateway_tests::client::get;
use gateway_tests::envoy::{self, free_port};
use gateway_tests::host::Host;
use gateway_tests::wait;
use kubectl_gateway::exit::Exit;
use kubectl_gateway::render::style::Environment;

use super::{AGENT, frame, frame_of};

/// What the plugin says to these words when it asks the agent at `api`, on both of its streams.
pub(super) async fn told(api: String, words: &str) -> (Exit, String) {
    let words = format!("kubectl-gateway {words} --agent {api}").split(' ').map(OsString::from).collect();
    let said = tokio::task::spawn_blocking(move || {
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let exit = kubectl_gateway::run(words, &Environment::default(), &mut std::io::empty(), &mut out, &mut err);
        out.append(&mut err);
        (exit, String::from_utf8_lossy(&out).into_owned())
    });
    said.await.expect("it ends")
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
async fn what_runs_here_is_listed_waited_for_and_followed() {
    let program = envoy::binary();
    let (echo, port) = (Backend::start("echo").await, free_port());
    let host = Host::start(AGENT, &program, &[&frame_of(port, [("echo", echo.port), ("other", echo.port)])]);
    host.write("home.yaml", &[&home(0, "echo")]);
    get("home.test/").until(port, |answer| answer.status == 200, || host.log()).await;

    let (exit, text) = told(host.api(), &format!("wait -f {}", host.objects().display())).await;
    assert_eq!(exit, Exit::Fine, "{text}");
    let (exit, text) = told(host.api(), "proxies").await;
    assert_eq!(exit, Exit::Fine, "{text}");
    assert!(text.contains("n/edge") && text.contains("+ current") && text.ends_with("1 proxy: 1 current\n"), "{text}");

    let following = tokio::spawn(told(host.api(), "trace httproute/home -n n --follow -o wide"));
    let mut version = 0;
    // Nobody can tell when it has begun to look.
    while !following.is_finished() {
        version += 1;
        host.write("home.yaml", &[&home(version, "echo")]);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(version < 30, "the change never arrived:\n{}", host.log());
    }
    let (exit, text) = following.await.expect("it ends");
    assert_eq!(exit, Exit::Fine, "{text}");
    let proxy = text.lines().find(|line| line.contains(": sent +") && line.contains("acknowledged +"));
    assert!(text.contains("\n+ acknowledged") && proxy.is_some(), "{text}");
}

#[tokio::test]
async fn what_manifests_would_change_is_told_by_an_agent_and_by_what_was_recorded_of_it() {
    let agent = Agent::start(&[&frame(8080, 1), &home(0, "echo")]).await;
    let folder = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| folder.path().join(name).display().to_string();
    std::fs::write(path("before.yaml"), format!("{}---\n{}", frame(8080, 1), home(0, "echo")))
        .expect("it can be written");
    std::fs::write(path("after.yaml"), home(0, "ecko")).expect("it can be written");
    // An agent that has just started waits for its proxies, and says so.
    while told(agent.api(), "status").await.1.contains("try again then") {
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    let (exit, text) = told(agent.api(), &format!("bundle -f {} -o {}", path("before.yaml"), path("b.tar.gz"))).await;
    assert_eq!(exit, Exit::Fine, "{text}");

    for against in ["cluster".to_owned(), path("b.tar.gz")] {
        let (exit, text) = told(agent.api(), &format!("diff -f {} --against {against}", path("after.yaml"))).await;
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
        let suppressed = format!("analyze -f {} --against {against} --suppress EGX-2201 -o json", path("after.yaml"));
        let (_, text) = told(agent.api(), &suppressed).await;
        assert!(text.contains("\"suppressed\": \"flag\"") && text.contains("after.yaml:"), "{text}");
    }

    // The agent knows that no proxy is connected. A bundle, like manifests, is traced by its configuration alone.
    let traced = "trace http://home.test:8080/";
    let (exit, text) = told(agent.api(), traced).await;
    assert!(exit == Exit::Problem && text.contains("+ HTTPRoute n/home") && text.contains("EGX-4101"), "{text}");
    let (exit, text) = told(agent.api(), &format!("{traced} --from {}", path("b.tar.gz"))).await;
    assert!(exit == Exit::Fine && text.contains("+ the response of Service n/echo:80"), "{text}");

    let of_both = ["status", "explain httproute/home -n n --all", "proxies"];
    for words in of_both {
        let (live, recorded) =
            (told(agent.api(), words).await, told(agent.api(), &format!("{words} --from {}", path("b.tar.gz"))).await);
        // The agent is in no namespace, and counts seconds.
        assert_eq!(
            (live.0, live.1.lines().count()),
            (recorded.0, recorded.1.lines().count()),
            "{words}\n{}\n{}",
            live.1,
            recorded.1
        );
    }
    let (exit, text) = told(agent.api(), &format!("wait httproute/home -n n --from {}", path("b.tar.gz"))).await;
    assert!(exit == Exit::Usage && text.contains("is a support bundle, so there is nothing to wait for"), "{text}");
}

#[tokio::test]
async fn waiting_ends_when_the_time_is_over_or_something_has_to_be_changed() {
    let agent = Agent::start(&[&frame(8080, 1), &home(0, "echo")]).await;
    for goal in ["accepted", "programmed"] {
        let (exit, text) = told(agent.api(), &format!("wait httproute/home -n n --for={goal}")).await;
        assert_eq!(exit, Exit::Fine, "{goal}: {text}");
    }
    // No proxy is there that could have it.
    let (exit, text) = told(agent.api(), "wait httproute/home -n n --for=acked --timeout=1s").await;
    assert_eq!(exit, Exit::TimedOut, "{text}");
    assert!(text.contains("timed out after 1s") && text.contains(" delivery "), "{text}");

    agent.write("objects.yaml", &[&frame(8080, 1), &home(1, "ecko")]);
    let text = wait::until("the agent has read it", async || {
        match told(agent.api(), "wait httproute/home -n n --for=programmed").await {
            (Exit::Problem, text) => Ok(text),
            other => Err(other),
        }
    });
    let text = text.await;
    assert!(text.contains("Service n/ecko") && text.contains("EGX-2201"), "{text}");
}
