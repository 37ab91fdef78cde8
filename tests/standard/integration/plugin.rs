//! Runs the plugin in this process.

use std::ffi::OsString;
use std::io::Read;

use gateway_plugin_input::exit::Exit;
use kubectl_gateway::render::style::Environment;

/// The plugin's exit code, stdout and stderr, in an empty environment.
pub(crate) fn run_plugin(arguments: &[&str], stdin: impl Read) -> (Exit, String, String) {
    run_in(&Environment::default(), arguments, stdin)
}

/// Like `run_plugin`, in a UTF-8 locale.
pub(crate) fn run_plugin_utf8(arguments: &[&str], stdin: impl Read) -> (Exit, String, String) {
    let variables = [("LANG".to_owned(), "C.UTF-8".to_owned())].into();
    run_in(
        &Environment {
            variables,
            ..Environment::default()
        },
        arguments,
        stdin,
    )
}

fn run_in(environment: &Environment, arguments: &[&str], mut stdin: impl Read) -> (Exit, String, String) {
    let arguments = ["kubectl-gateway"]
        .iter()
        .chain(arguments)
        .map(OsString::from)
        .collect();
    let mut out = Vec::new();
    let mut err = Vec::new();
    let exit = kubectl_gateway::run(arguments, environment, &mut stdin, &mut out, &mut err);
    let text = |bytes| String::from_utf8(bytes).expect("the plugin writes UTF-8");
    (exit, text(out), text(err))
}
