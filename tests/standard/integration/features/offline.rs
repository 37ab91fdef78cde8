//! Runs the plugin on manifests, without an agent.

pub(crate) use gateway_pipeline_tests::translated::TranslatedManifests;
use gateway_plugin_input::exit::Exit;

use crate::plugin::run_plugin;

/// The plugin's exit code, stdout and stderr for these arguments, with `manifests` on stdin.
fn run(arguments: &[&str], manifests: &str) -> (Exit, String, String) {
    run_plugin(&[arguments, &["-f", "-"]].concat(), manifests.as_bytes())
}

/// The plugin's exit code, and its stdout followed by its stderr.
pub(crate) fn plugin_output(arguments: &[&str], manifests: &str) -> (Exit, String) {
    let (exit, out, err) = run(arguments, manifests);
    (exit, out + &err)
}

/// Translates `manifests` to statuses, IR, xDS and Kubernetes objects.
pub(crate) fn translated(flags: &[&str], manifests: &str) -> TranslatedManifests {
    let (_, out, errors) = run(
        &[&["translate", "--to", "status,ir,xds,infra", "-o", "json"], flags].concat(),
        manifests,
    );
    TranslatedManifests {
        document: serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{errors}")),
        errors,
    }
}
