//! The source of a query: files (`-f`, `--config`), a running agent (`--agent`), or a support bundle (`--from`).

use std::path::PathBuf;

use clap::Args;

use super::connection::ConnectionFlags;

/// A running agent.
#[derive(Clone, Debug, Default, Args)]
pub struct AgentFlags {
    /// Address of the agent's API: HOST:PORT, a Unix socket path, or `local` for a standalone agent on this machine
    /// [default: the agent in the cluster, or `local` if there is no kubeconfig]. With this flag, the plugin never reads
    /// the cluster's objects in the agent's place
    #[arg(long, value_name = "ADDRESS", env = "GATEWAY_AGENT", hide_env_values = true)]
    pub agent: Option<String>,

    /// Read from a support bundle instead of querying an agent
    #[arg(long, value_name = "BUNDLE")]
    pub from: Option<PathBuf>,

    /// Namespace of the agent, or of Envoy Gateway
    #[arg(long, value_name = "NAMESPACE", default_value = CONTROL_PLANE_NAMESPACE)]
    pub control_plane_namespace: String,

    /// The cluster it runs in.
    #[command(flatten)]
    pub connection: ConnectionFlags,
}

/// The value of `--agent` that selects the standalone agent on this machine.
pub const LOCAL_AGENT: &str = "local";

/// The default namespace of the agent.
pub const CONTROL_PLANE_NAMESPACE: &str = "envoy-gateway-system";
