//! `kubectl gateway version` asks the agent that is meant.

use std::ffi::OsString;

use gateway_tests::agent::Agent;
use gateway_tests::manifests::GATEWAY;
use kubectl_gateway::exit::Exit;
use kubectl_gateway::render::style::Environment;

#[tokio::test]
async fn version_command_prints_client_and_agent_versions() {
    let agent = Agent::start(&[GATEWAY]).await;
    let words = ["kubectl-gateway", "version", "--agent", &agent.api()].map(OsString::from).to_vec();
    // The plugin waits for its answers itself.
    let command = tokio::task::spawn_blocking(move || {
        let (mut out, mut err) = (Vec::new(), Vec::new());
        let exit = kubectl_gateway::run(words, &Environment::default(), &mut std::io::empty(), &mut out, &mut err);
        (exit, [out, err].map(|text| String::from_utf8(text).expect("it writes text")))
    });
    let (exit, [out, err]) = command.await.expect("it ends");
    assert_eq!((exit, err.as_str()), (Exit::Success, ""));
    let version = env!("CARGO_PKG_VERSION");
    assert!(out.starts_with(&format!("client           v{version}\nagent            v{version}\n")), "{out}");
    assert!(out.ends_with("\n+ the versions are compatible\n"), "{out}");
}
