//! The command line of `gateway-agent`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as ClapArgs, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use gateway_agent_infra::shutdown_manager::{ManagerArgs, ShutdownArgs};
use gateway_api::duration;

/// The program: the agent itself, or one of its smaller jobs.
#[derive(Clone, Debug, Parser)]
#[command(
    name = "gateway-agent",
    version = gateway_agent_support::program::version::build_version(),
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    about = "An Envoy control plane for the Gateway API",
    long_about = "Watches Gateway API objects, translates them to Envoy configuration, serves it over xDS, and manages \
                  the Envoy proxies.\n\nIn standalone mode (without Kubernetes), the agent reads the objects from files \
                  and runs one Envoy process for each Gateway. Envoy keeps running if the agent is killed. Restart the \
                  agent with the same state directory, and it adopts the running Envoy without dropping requests.",
    after_long_help = "\
Examples:
  Run the quick start (two routes, two small backends):
    gateway-agent --config examples/quickstart/envoy-gateway.yaml

  Use a specific Envoy binary and JSON logs:
    gateway-agent --config envoy-gateway.yaml --envoy-binary /usr/local/bin/envoy --log-format json

  Find out why a route is not serving:
    kubectl gateway explain httproute/checkout -n shop --agent local

  Change the log level without a restart:
    curl -X PUT 'http://127.0.0.1:19000/logging?level=debug'

Signals:
  SIGTERM, SIGINT   drain and stop every Envoy, then exit; a second signal exits immediately
  SIGHUP            reload the configuration file"
)]
pub struct Cli {
    /// Another job than the agent's.
    #[command(subcommand)]
    pub command: Option<Command>,

    /// How the agent runs.
    #[command(flatten)]
    pub agent: Option<Args>,
}

impl Cli {
    /// Parses the process's arguments, and exits if they are invalid.
    pub fn read() -> Self {
        let matches = Self::command().get_matches();
        // An environment variable of one of the agent's flags would make all its required flags required.
        let parsed = match matches.subcommand() {
            Some(_) => Command::from_arg_matches(&matches).map(|command| Self {
                command: Some(command),
                agent: None,
            }),
            None => Self::from_arg_matches(&matches),
        };
        parsed.unwrap_or_else(|error| error.exit())
    }
}

/// The jobs of the program.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Run the agent (the default command).
    Server(Box<Args>),
    /// Generate the control plane certificates, as Secrets in its namespace or as local files.
    Certgen(Certgen),
    /// Delay pod termination until Envoy is drained (runs as a sidecar in proxy pods).
    ShutdownManager(ManagerArgs),
    /// Drain the Envoy in this pod (runs as a preStop hook in proxy pods).
    Shutdown(ShutdownArgs),
}

/// How the agent runs.
#[derive(Clone, Debug, ClapArgs)]
pub struct Args {
    /// The EnvoyGateway configuration file.
    #[arg(long, short, value_name = "FILE", visible_alias = "config-path")]
    pub config: PathBuf,

    /// State directory for running Envoy processes. Only one agent can use it at a time [default: stateHome in the
    /// configuration, or ~/.local/state/envoy-gateway].
    #[arg(long, value_name = "DIR")]
    pub state_dir: Option<PathBuf>,

    /// Path to the Envoy binary [default: `envoy` on PATH].
    #[arg(long, value_name = "FILE", env = "ENVOY_BINARY")]
    pub envoy_binary: Option<PathBuf>,

    /// Listen address of the xDS server. Without certificates, it serves plain text, including private keys, to any
    /// client that can connect [default: a private Unix socket in the state directory; 127.0.0.1:18000 if you run Envoy
    /// yourself; port 18000 on all interfaces in a cluster].
    #[arg(long, value_name = "ADDRESS")]
    pub xds_address: Option<SocketAddr>,

    /// Listen address of the API for `kubectl gateway`. In a cluster, it uses TLS and authenticates users with the API
    /// server. Without certificates, any client that can connect can read everything except private keys [default: a
    /// private Unix socket in the state directory; 127.0.0.1:19010 if you run Envoy yourself; port 19010 on all
    /// interfaces in a cluster].
    #[arg(long, value_name = "ADDRESS")]
    pub api_address: Option<SocketAddr>,

    /// A second listen address for the API server's connections to the API and the topology webhook. It needs
    /// certificates. If it is in use, the agent starts without it [default: port 10250 on all interfaces in a cluster,
    /// unless --api-address names one interface].
    #[arg(long, value_name = "ADDRESS")]
    pub tunnel_address: Option<SocketAddr>,

    /// Path to the rate limit service binary. Used in standalone mode when the configuration has `rateLimit` [default:
    /// `ratelimit` on PATH].
    #[arg(long, value_name = "FILE", env = "RATELIMIT_BINARY")]
    pub rate_limit_binary: Option<PathBuf>,

    /// Listen address of the server that configures the rate limit service [default: 127.0.0.1:18001; port 18001 on all
    /// interfaces in a cluster].
    #[arg(long, value_name = "ADDRESS")]
    pub rate_limit_address: Option<SocketAddr>,

    /// Listen address of the server from which proxies download Wasm modules [default: 127.0.0.1:18002, or another port
    /// if that is in use; port 18002 on all interfaces with mutual TLS in a cluster].
    #[arg(long, value_name = "ADDRESS")]
    pub wasm_address: Option<SocketAddr>,

    /// Allow OIDC issuers and Wasm sources to redirect to private addresses and, in a cluster, to use loopback or cloud
    /// metadata addresses. Policy authors can then send requests to endpoints that only the agent can reach.
    #[arg(long)]
    pub allow_private_redirects: bool,

    /// Allow plain HTTP for this Wasm image registry, given as HOST or HOST:PORT. Can be repeated.
    #[arg(
        long,
        value_name = "REGISTRY",
        env = "GATEWAY_INSECURE_REGISTRIES",
        value_delimiter = ','
    )]
    pub insecure_registry: Vec<String>,

    /// Directory with tls.crt, tls.key and ca.crt. The files are reloaded when they change [default: /certs in a
    /// cluster, otherwise none].
    #[arg(long, value_name = "DIR")]
    pub certs_dir: Option<PathBuf>,

    /// Listen address of the admin interface, which serves health checks and the log level [default: admin.address in
    /// the configuration, or 127.0.0.1:19000].
    #[arg(long, value_name = "ADDRESS")]
    pub admin_address: Option<SocketAddr>,

    /// Listen address for Prometheus metrics [default: 127.0.0.1:19001; port 19001 on all interfaces in a cluster].
    #[arg(long, value_name = "ADDRESS")]
    pub metrics_address: Option<SocketAddr>,

    /// The most series of the metrics of Routes and backends. 0 turns those metrics off.
    #[arg(long, value_name = "COUNT", default_value_t = 250_000)]
    pub max_traffic_series: usize,

    /// Listen address for liveness and readiness probes [default: disabled; port 8081 on all interfaces in a cluster].
    #[arg(long, value_name = "ADDRESS")]
    pub health_address: Option<SocketAddr>,

    /// Log level: error, warn, info, debug or trace, or per module such as `info,gateway_agent::xds=debug` [default:
    /// logging.level in the configuration, or info].
    #[arg(long, value_name = "LEVEL", env = "GATEWAY_LOG")]
    pub log_level: Option<String>,

    /// Log format [default: logging.encoder in the configuration, or text].
    #[arg(long, value_name = "FORMAT", value_enum)]
    pub log_format: Option<LogFormat>,

    /// How long Envoy keeps serving without an agent before it is drained (standalone mode).
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = duration::from_flag)]
    pub orphan_grace: Duration,

    /// How long to wait for open connections when stopping Envoy. EnvoyProxy spec.shutdown.drainTimeout takes
    /// precedence [default: 60].
    #[arg(long, value_name = "SECONDS", value_parser = duration::from_flag)]
    pub drain_timeout: Option<Duration>,
}

/// The arguments of `certgen`.
#[derive(Clone, Debug, ClapArgs)]
pub struct Certgen {
    /// Write local files instead of Secrets.
    #[arg(long, short)]
    pub local: bool,

    /// Write the files to the `certs` subdirectory of this directory [default: ~/.config/envoy-gateway].
    #[arg(long, value_name = "DIR", requires = "local")]
    pub config_home: Option<PathBuf>,

    /// Rotate existing certificates in three steps, without dropping connections. The OIDC HMAC secret is kept.
    #[arg(long, short)]
    pub overwrite: bool,

    /// Do not update the CA bundle of the topology webhook.
    #[arg(long)]
    pub disable_topology_injector: bool,

    /// How long to wait between rotation steps for the change to propagate. The kubelet takes up to two minutes to
    /// update mounted Secrets.
    #[arg(long, value_name = "SECONDS", default_value = "150", value_parser = duration::from_flag)]
    pub settle: Duration,
}

/// How the log is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line.
    Json,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }
}
