//! Runs the plugin in the test's process.

use std::ffi::OsString;
use std::io::Write;
use std::sync::mpsc::{Sender, channel};

use anyhow::{Context as _, ensure};
use gateway_api::names::HOST_API_SOCKET;
use gateway_plugin_input::exit::Exit;
use kubectl_gateway::render::style::Environment;

use crate::host::StandaloneAgent;
use crate::wait::{self, WAIT_TIMEOUT};

/// Runs the plugin in a UTF-8 locale, and returns its exit code, stdout and stderr.
///
/// # Panics
/// When its output is not UTF-8.
pub fn plugin(args: &[&str], stdin: &str) -> (Exit, String, String) {
    let arguments = ["kubectl-gateway"].iter().chain(args).map(OsString::from).collect();
    let environment = Environment {
        variables: [("LANG".to_owned(), "C.UTF-8".to_owned())].into(),
        terminal: false,
        columns: None,
    };
    let mut out = Vec::new();
    let mut err = Vec::new();
    let exit = kubectl_gateway::run(arguments, &environment, &mut stdin.as_bytes(), &mut out, &mut err);
    let text = |bytes| String::from_utf8(bytes).expect("the plugin writes UTF-8");
    (exit, text(out), text(err))
}

/// Waits until `wait ARGS` exits with 0. That command also waits until the agent has read the last edit of its files.
/// The agent may still be starting.
///
/// # Errors
/// When it doesn't within [`WAIT_TIMEOUT`].
pub fn wait_for(agent: &StandaloneAgent, args: &[&str]) -> anyhow::Result<()> {
    let socket = agent.state().join(HOST_API_SOCKET);
    wait::blocking(WAIT_TIMEOUT, "the agent's socket", || socket.metadata()).with_context(|| agent.log())?;
    let api = agent.api();
    let timeout = format!("--timeout={}s", WAIT_TIMEOUT.as_secs());
    let command = [&["wait", &timeout, "--agent", &api], args].concat();
    wait::blocking(WAIT_TIMEOUT, &format!("`wait {}`", args.join(" ")), || {
        let (exit, out, err) = plugin(&command, "");
        ensure!(exit == Exit::Success, "it exits with {exit:?}:\n{out}{err}");
        Ok(())
    })
}

/// Sends a command's output to a channel.
struct FirstLine(Sender<String>);

impl Write for FirstLine {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        // The receiver may be gone after the first line.
        let _ = self.0.send(String::from_utf8_lossy(bytes).trim().to_owned());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Runs `dashboard --no-open` for the agent at this address, until the test ends. Returns the port and the path that it
/// prints.
///
/// # Panics
/// When it prints no address.
pub fn start_dashboard(agent: &str) -> (u16, String) {
    let words = ["kubectl-gateway", "dashboard", "--no-open", "--agent", agent]
        .map(OsString::from)
        .to_vec();
    let (sender, printed) = channel();
    std::thread::spawn(move || {
        let mut out = FirstLine(sender.clone());
        let mut errors = Vec::new();
        let exit = kubectl_gateway::run(
            words,
            &Environment::default(),
            &mut std::io::empty(),
            &mut out,
            &mut errors,
        );
        let _ = sender.send(format!("it ended with {exit:?}: {}", String::from_utf8_lossy(&errors)));
    });
    let address = printed.recv_timeout(WAIT_TIMEOUT).expect("an address is printed");
    let Some(rest) = address.strip_prefix("http://127.0.0.1:") else {
        panic!("{address}")
    };
    let (port, path) = rest.split_once('/').expect("a port and a path");
    (port.parse().expect("a port"), format!("/{path}"))
}
