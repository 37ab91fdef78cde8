//! The whole agent in this process, without Envoys: files are watched, translated and served over real gRPC, and its
//! API answers.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use clap::Parser as _;
use gateway_agent::program::args::Cli;
use gateway_agent::program::logging::LogLevel;
use gateway_agent::program::settings::{ProcessEnvironment, Settings};
use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_xds::cache::SnapshotCache;
use gateway_agent_xds::ledger::Ledger;
use gateway_api::config::Config;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_proto::v1::{ExplainRequest, Target};
use gateway_translate::status::object::{ObjectStatus, object_statuses};
use serde_json::Value;
use tempfile::TempDir;
use tonic::transport::{Channel, Endpoint};

use crate::contains::difference;
use crate::proxy_config::ProxyConfig;
use crate::wait;
use crate::xds_client::{ReceivedResources, XdsClient};

/// A running agent. It stops when it is dropped.
pub struct Agent {
    agent: gateway_agent::lifecycle::Agent,
    config: Config,
    directory: TempDir,
}

impl Agent {
    /// Starts one on a file `objects.yaml` with these documents.
    ///
    /// # Panics
    /// When it can't be started, or never translates.
    pub async fn start(documents: &[&str]) -> Self {
        Self::start_with_config("", documents).await
    }

    /// The same with `more` at the end of its configuration.
    ///
    /// # Panics
    /// When it can't be started, or never translates.
    pub async fn start_with_config(more: &str, documents: &[&str]) -> Self {
        Self::with_infrastructure("", more, documents).await
    }

    /// The same with the member `infrastructure` of `provider.custom`.
    ///
    /// # Panics
    /// When it can't be started, or never translates.
    pub async fn with_infrastructure(infrastructure: &str, more: &str, documents: &[&str]) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let objects = directory.path().join("objects");
        std::fs::create_dir(&objects).expect("a folder for the objects");
        write(&objects, "objects.yaml", documents);
        let config_file = directory.path().join("envoy-gateway.yaml");
        let text = configuration(&objects, infrastructure) + more;
        std::fs::write(&config_file, text).expect("the configuration can be written");

        let settings = read_settings(&config_file, &directory.path().join("state"));
        let config = settings.translation.clone();
        // It runs no Envoys, so it needs no guard program.
        let agent =
            gateway_agent::lifecycle::Agent::start(settings, "/nonexistent".into(), LogLevel::unconnected()).await;
        let started = Self {
            agent: agent.expect("the agent starts"),
            config,
            directory,
        };
        wait::until("a translation", async || {
            started.agent.latest.borrow().as_ref().map(|_| ()).ok_or("none")
        })
        .await;
        started
    }

    /// Puts a file into its folder, in one step.
    pub fn write(&self, name: &str, documents: &[&str]) {
        write(&self.directory.path().join("objects"), name, documents);
    }

    /// Takes a file out of its folder.
    ///
    /// # Panics
    /// When it isn't there.
    pub fn remove(&self, name: &str) {
        std::fs::remove_file(self.directory.path().join("objects").join(name)).expect("the file is there");
    }

    /// Where its xDS server listens.
    ///
    /// # Panics
    /// Never: it has been given an address.
    pub const fn xds(&self) -> SocketAddr {
        self.agent.addresses.xds.expect("an address")
    }

    /// Where it serves metrics.
    ///
    /// # Panics
    /// When its configuration disables them.
    pub const fn metrics(&self) -> SocketAddr {
        self.agent.addresses.metrics.expect("an address")
    }

    /// What it serves, to be published into by a test that wants a resource no translation gives.
    pub const fn snapshots(&self) -> &SnapshotCache {
        &self.agent.snapshots
    }

    /// What proxies were delivered.
    pub const fn ledger(&self) -> &Ledger {
        &self.agent.ledger
    }

    /// The last translation.
    ///
    /// # Panics
    /// Never: the first one has been waited for.
    pub fn translated(&self) -> Arc<PublishedTranslation> {
        self.agent
            .latest
            .borrow()
            .clone()
            .expect("the first translation has been waited for")
    }

    /// The status that object gets now; null where it gets none.
    pub fn status(&self, kind: &str, name: &str) -> Value {
        let PublishedTranslation { outcome, .. } = &*self.translated();
        let statuses = object_statuses(
            &outcome.resources,
            &self.config,
            &outcome.translation,
            None,
            &outcome.xds_build_report(),
        );
        for object in statuses {
            if object.kind == kind && qualified_name(&object).as_deref() == Some(name) {
                return object.status;
            }
        }
        Value::Null
    }

    /// What the agent's API explains about that object, over real gRPC.
    ///
    /// # Panics
    /// When it gives no explanation.
    pub async fn explain(&self, kind: &str, namespace: &str, name: &str) -> Value {
        explain(&self.api(), kind, namespace, name)
            .await
            .expect("an explanation")
    }

    /// Where its API answers.
    ///
    /// # Panics
    /// Never: it has been given an address.
    pub fn api(&self) -> String {
        format!("http://{}", self.agent.addresses.api.expect("an address"))
    }

    /// Waits until the status of that object contains this YAML.
    ///
    /// # Panics
    /// When it never does.
    pub async fn expect_status(&self, kind: &str, name: &str, expected: &str) {
        let expected: Value = serde_yaml::from_str(expected).expect("the expectation is YAML");
        wait::until(&format!("the status of {kind} {name}"), async || {
            let status = self.status(kind, name);
            match difference(&status, &expected) {
                None => Ok(()),
                Some(difference) => Err(format!("{difference}\nin {status:#}")),
            }
        })
        .await;
    }

    /// A client of the fleet `ir_key`.
    pub fn client(&self, ir_key: &str) -> XdsClient {
        XdsClient::connect(self.xds(), ir_key)
    }

    /// What a proxy of the fleet `ir_key` is sent over gRPC.
    pub async fn proxy(&self, ir_key: &str) -> ProxyConfig {
        let mut client = self.client(ir_key);
        let served = |received: &ReceivedResources| {
            self.snapshots()
                .get(ir_key)
                .is_some_and(|snapshot| received.equals(&snapshot.table))
        };
        ProxyConfig::new(client.until("all that is served", served).await)
    }
}

/// The settings of an agent whose servers listen on free ports of loopback.
fn read_settings(config_file: &Path, state_dir: &Path) -> Settings {
    let command_line = [
        "gateway-agent",
        "--xds-address=127.0.0.1:0",
        "--api-address=127.0.0.1:0",
        "--admin-address=127.0.0.1:0",
        "--metrics-address=127.0.0.1:0",
        "--wasm-address=127.0.0.1:0",
        &format!("--state-dir={}", state_dir.display()),
        &format!("--config={}", config_file.display()),
    ];
    let cli = Cli::try_parse_from(command_line).expect("the command line is right");
    let args = cli.agent.expect("the configuration is named");
    Settings::read(&args, &ProcessEnvironment::default()).expect("the configuration is right")
}

/// `NAMESPACE/NAME`, or `NAME` for an object without a namespace.
fn qualified_name(object: &ObjectStatus) -> Option<String> {
    let name = object.metadata.get("name")?;
    match object.metadata.get("namespace") {
        Some(namespace) => Some(format!("{namespace}/{name}")),
        None => Some(name.to_string()),
    }
}

/// A connection to the API at the URL `api`.
///
/// # Errors
/// When nothing listens there.
pub async fn channel(api: &str) -> anyhow::Result<Channel> {
    Ok(Endpoint::new(api.to_owned())?.connect().await?)
}

/// What the agent whose API is at the URL `api` explains about that object.
///
/// # Errors
/// When it gives no explanation.
pub async fn explain(api: &str, kind: &str, namespace: &str, name: &str) -> anyhow::Result<Value> {
    let target = Target {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: Some(name.to_owned()),
    };
    let request = ExplainRequest {
        targets: vec![target],
        all: true,
        check_freshness: false,
    };

    let mut client = AgentClient::new(channel(api).await?);
    let response = client.explain(request).await?.into_inner();
    let report = response.reports.first().context("no report for the target")?;
    Ok(serde_json::from_slice(report)?)
}

/// The configuration file of an agent that reads this folder; `infrastructure` is one more member of `custom`, if any.
pub fn configuration(folder: &Path, infrastructure: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
gateway: {{controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
provider:
  type: Custom
  custom:
    resource: {{type: File, file: {{paths: ['{}']}}}}
    {infrastructure}
extensionApis: {{enableBackend: true, enableLua: true, enableExtensionBackends: true, enableEnvoyPatchPolicy: true}}
",
        folder.display()
    )
}

/// Writes a file atomically, so that the agent never reads half of it.
///
/// # Panics
/// When it can't be written.
pub fn write(folder: &Path, name: &str, documents: &[&str]) {
    let part = folder.join(format!(".{name}.part"));
    std::fs::write(&part, crate::manifests::file(documents)).expect("the file can be written");
    std::fs::rename(&part, folder.join(name)).expect("the file can be moved into its place");
}
