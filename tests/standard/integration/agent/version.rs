//! `kubectl gateway version` queries the selected agent.

use gateway_plugin_input::exit::Exit;
use gateway_tests::agent::Agent;
use gateway_tests::manifests::GATEWAY;

use crate::plugin::run_plugin;

#[tokio::test]
async fn version_command_prints_client_and_agent_versions() {
    let agent = Agent::start(&[GATEWAY]).await;
    let address = agent.api();
    // The plugin blocks on its own runtime.
    let command = tokio::task::spawn_blocking(move || run_plugin(&["version", "--agent", &address], std::io::empty()));
    let (exit, out, err) = command.await.expect("it ends");
    assert_eq!((exit, err.as_str()), (Exit::Success, ""));
    let version = env!("CARGO_PKG_VERSION");
    assert!(
        out.starts_with(&format!("client           v{version}\nagent            v{version}\n")),
        "{out}"
    );
    assert!(out.ends_with("\n+ the versions are compatible\n"), "{out}");
}
