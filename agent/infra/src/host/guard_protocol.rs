//! The protocol between agent and guard: one JSON value per line, over a Unix socket in the instance's directory.
//!
//! The open connection itself is the lease. When the last one closes, the guard's grace period starts.

use std::path::Path;

use gateway_agent_support::program::private_files;
use gateway_envoy_process::exit::ProxyExit;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

use crate::admin_client::AdminAddress;

/// From the agent to the guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum GuardCommand {
    /// Drain and stop Envoy, then exit.
    Stop,
}

/// An Envoy's lifecycle phase, as its guard sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Phase {
    /// Started, and its admin interface isn't there yet.
    #[default]
    Starting,
    /// It runs, and its admin interface answers.
    Running,
    /// It exited on its own and will be restarted.
    BackingOff,
    /// It is draining its connections.
    Draining,
    /// It has ended.
    Stopped,
}

/// From the guard to the agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "event")]
pub enum GuardEvent {
    /// The state, sent first on every connection and then on each change.
    State(EnvoyState),
    /// A line Envoy wrote.
    Log {
        /// Whether it came on standard error, where Envoy's own log goes.
        error: bool,
        /// The line.
        line: String,
        /// Whether it is the guard's notice that it skipped lines. Older guards don't send this field.
        #[serde(default)]
        skipped: bool,
    },
}

/// The state of one Envoy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EnvoyState {
    /// Its phase.
    pub phase: Phase,
    /// Its process id, while it runs.
    pub pid: Option<u32>,
    /// The address of its admin interface, once it is known.
    pub admin: Option<AdminAddress>,
    /// How often it was restarted.
    pub restarts: u32,
    /// A description of its last exit.
    pub last_exit: Option<String>,
    /// Its latest exits after a successful start, the oldest first. Older guards don't send this field.
    #[serde(default)]
    pub exits: Vec<ProxyExit>,
}

/// The agent's end of the connection to a guard.
#[derive(Debug)]
pub struct GuardConnection {
    events: Lines<BufReader<OwnedReadHalf>>,
    commands: OwnedWriteHalf,
}

impl GuardConnection {
    /// Takes a lease on the guard that listens on `socket`.
    ///
    /// # Errors
    /// When no guard listens there.
    pub async fn connect(socket: &Path) -> std::io::Result<Self> {
        let (read, commands) = private_files::connect(socket).await?.into_split();
        Ok(Self {
            events: BufReader::new(read).lines(),
            commands,
        })
    }

    /// The next event; `None` when the guard has gone.
    pub async fn next(&mut self) -> Option<GuardEvent> {
        receive(&mut self.events).await
    }

    /// Sends `command`.
    ///
    /// # Errors
    /// When the guard has gone.
    pub async fn send(&mut self, command: GuardCommand) -> std::io::Result<()> {
        send(&mut self.commands, &command).await
    }
}

/// The next value on the connection that parses; `None` when the connection is closed.
pub(super) async fn receive<T: serde::de::DeserializeOwned>(
    lines: &mut Lines<BufReader<impl AsyncRead + Unpin>>,
) -> Option<T> {
    // A read error ends the connection, like its end of file.
    while let Ok(Some(line)) = lines.next_line().await {
        // Skip unknown messages from other versions of this program instead of dropping the lease.
        if let Ok(value) = serde_json::from_str(&line) {
            return Some(value);
        }
    }
    None
}

/// Sends one value.
pub(super) async fn send<T: Serialize>(to: &mut (impl AsyncWrite + Unpin), value: &T) -> std::io::Result<()> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    to.write_all(&line).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_event_of_an_older_guard_is_read_without_the_skipped_field() {
        let event: GuardEvent = serde_json::from_str(r#"{"event":"log","error":true,"line":"x"}"#).unwrap();
        assert_eq!(
            event,
            GuardEvent::Log {
                error: true,
                line: "x".to_owned(),
                skipped: false
            }
        );
    }
}
