//! `version`: the versions of this program, the agent, its Envoys and the cluster, and whether they are compatible.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::{ENVOY_GATEWAY, GATEWAY_API};
use gateway_api::names::ENVOY_VERSION;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_proto::v1::{ProxiesRequest, VersionResponse};
use serde::Serialize;

use crate::args::output::Format;
use crate::args::source::AgentFlags;
use crate::args::version::Version;
use crate::client::{AgentLocation, QueryClient, local_agent_is_running};
use crate::cluster::{self, Cluster};
use crate::installation::facts::crd_owner::CrdOwner;
use crate::installation::facts::manager::AgentManager;
use crate::installation::facts::{self, InstalledCrd};
use crate::installation::gateway_api::VERSION as GATEWAY_API_VERSION;
use crate::installation::skew::{ComponentVersions, VersionSkew, problems};
use crate::installation::version::{build_order, build_version};
use crate::render::printer::Printer;
use crate::render::style::{Mark, Style};

/// The versions, as `-o json` prints them.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Versions {
    client: &'static str,
    /// The versions that this program is built for.
    gateway_api: &'static str,
    envoy_gateway: &'static str,
    envoy: &'static str,
    #[serde(flatten)]
    found: ComponentVersions,
    /// The incompatibilities.
    problems: Vec<VersionSkew>,
}

/// Prints the versions and any incompatibilities.
///
/// # Errors
/// When stdout can't be written.
pub fn run(args: &Version, printer: &mut Printer<'_>) -> CommandResult {
    let Version { client, agent, output } = args;
    let mut found = ComponentVersions::default();
    let mut manager = AgentManager::Standalone;
    let mut is_complete = true;
    // If no agent or cluster is configured, their absence isn't an error.
    if !*client && has_something_to_query(agent) {
        is_complete = query_versions(agent, &mut found, &mut manager, printer);
    }

    let problems = problems(env!("CARGO_PKG_VERSION"), &found, &manager);
    let exit = if problems.iter().any(|problem| !problem.works) {
        Exit::Problem
    } else if is_complete {
        Exit::Success
    } else {
        Exit::Undetermined
    };

    let versions = Versions {
        client: build_version(),
        gateway_api: GATEWAY_API_VERSION.trim_start_matches('v'),
        envoy_gateway: "1.10.0",
        envoy: ENVOY_VERSION,
        found,
        problems,
    };
    match output.document() {
        Some(format) => printer.document(format, &versions)?,
        None if *output == Format::Name => printer.data(&format_line!("v{}", versions.client))?,
        None => printer.data(&lines(&versions, &printer.style))?,
    }
    Ok(exit)
}

fn has_something_to_query(agent: &AgentFlags) -> bool {
    agent.agent.is_some()
        || agent.from.is_some()
        || cluster::is_configured(&agent.connection)
        || local_agent_is_running()
}

/// Queries the agent and its cluster, printing a note for each query that fails. Returns whether all succeeded.
fn query_versions(
    agent: &AgentFlags,
    found: &mut ComponentVersions,
    manager: &mut AgentManager,
    printer: &mut Printer<'_>,
) -> bool {
    let Some(client) = ok_or_note("agent", QueryClient::new(agent), printer) else {
        return false;
    };

    let mut has_unknown_crds = false;
    if let AgentLocation::Cluster { namespace } = client.location() {
        // The agent is reached through the API server, so it isn't queried if this fails.
        let Some(cluster) = ok_or_note("cluster", query_cluster(agent, namespace), printer) else {
            return false;
        };
        found.kubernetes = Some(cluster.kubernetes);
        *manager = cluster.manager;
        found.gateway_api_owner = cluster.gateway_api_owner;
        if let Some(definitions) = cluster.definitions {
            found.installed_gateway_api = Some(crd_versions(&definitions, GATEWAY_API, |crd| {
                crd.bundle_version.as_ref()
            }));
            found.definitions = Some(crd_versions(&definitions, ENVOY_GATEWAY, |crd| crd.version.as_ref()));
        } else {
            printer.note("CRDs: unknown, because you may not list them");
            has_unknown_crds = true;
        }
    }

    let Some(VersionResponse { version, api_version }) = ok_or_note("agent", client.version(), printer) else {
        return false;
    };
    found.agent = Some(version);
    found.agent_api = Some(api_version);

    let Some(proxies) = ok_or_note("Envoy", client.proxies(ProxiesRequest::default()), printer) else {
        return false;
    };
    if proxies.items.is_empty() && !proxies.hidden.is_empty() {
        printer.note("Envoy: unknown, because you may not list Gateways in all namespaces");
        return false;
    }
    found.proxies = Some(proxies.items.into_iter().filter_map(|proxy| proxy.envoy).collect());
    !has_unknown_crds
}

/// What the API server says about an installation.
struct ClusterVersions {
    kubernetes: String,
    /// `None` if the user may not list CRDs.
    definitions: Option<BTreeMap<String, InstalledCrd>>,
    gateway_api_owner: Option<CrdOwner>,
    manager: AgentManager,
}

fn query_cluster(agent: &AgentFlags, namespace: &str) -> Result<ClusterVersions, Failure> {
    cluster::block_on(async {
        let cluster = Cluster::connect(&agent.connection).await?;
        let info = cluster
            .request("read the version of the API server", cluster.client.apiserver_version())
            .await?;
        let definitions = facts::definitions(&cluster).await?;
        Ok(ClusterVersions {
            gateway_api_owner: facts::gateway_api_owner(&cluster, definitions.as_ref()).await?,
            kubernetes: info.git_version.trim_start_matches('v').to_owned(),
            definitions,
            manager: AgentManager::read(&cluster, namespace).await?,
        })
    })
}

/// The versions that the CRDs of `group` declare.
fn crd_versions(
    definitions: &BTreeMap<String, InstalledCrd>,
    group: &str,
    declared_version: impl Fn(&InstalledCrd) -> Option<&String>,
) -> BTreeSet<String> {
    let mut versions = BTreeSet::new();
    for (name, crd) in definitions {
        if let Some((_plural, crd_group)) = name.split_once('.')
            && crd_group == group
            && let Some(version) = declared_version(crd)
        {
            versions.insert(version.trim_start_matches('v').to_owned());
        }
    }
    versions
}

/// The value of `answer`, or `None` after printing why it failed.
fn ok_or_note<T>(what: &str, answer: Result<T, Failure>, printer: &mut Printer<'_>) -> Option<T> {
    match answer {
        Ok(value) => Some(value),
        Err(failure) => {
            printer.note(&format!("{what}: unknown, because {failure}"));
            None
        }
    }
}

/// The line for the `versions` of one component. Empty if none is known.
fn component_line<'v>(component: &str, versions: impl IntoIterator<Item = &'v String>) -> String {
    let versions: Vec<String> = versions.into_iter().map(|version| format!("v{version}")).collect();
    if versions.is_empty() {
        return String::new();
    }
    format_line!("{component:<16} {}", versions.join(", "))
}

/// The human-readable output.
fn lines(versions: &Versions, style: &Style) -> String {
    let Versions {
        client,
        gateway_api,
        envoy_gateway,
        envoy,
        found,
        problems,
    } = versions;
    let ComponentVersions {
        agent,
        agent_api: _,
        proxies,
        kubernetes,
        installed_gateway_api,
        gateway_api_owner: _,
        definitions,
    } = found;

    let is_development_build = build_order(client).is_some_and(|build| build.commit_time.is_some());
    let release = if is_development_build {
        concat!(" (after v", env!("CARGO_PKG_VERSION"), ")")
    } else {
        ""
    };
    let mut lines = format_line!("client           v{client}{release}");
    lines.push_str(&component_line("agent", agent));
    lines.push_str(&component_line("Envoy", proxies.iter().flatten()));
    lines.push_str(&component_line("Kubernetes", kubernetes));
    lines.push_str(&component_line("Gateway API", installed_gateway_api.iter().flatten()));
    lines.push_str(&component_line("CRDs", definitions.iter().flatten()));
    lines.push_str(&format_line!(
        "compatible with  Envoy Gateway v{envoy_gateway}, Envoy v{envoy}, Gateway API v{gateway_api}"
    ));

    for VersionSkew { works, message, .. } in problems {
        let mark = if *works { Mark::Warning } else { Mark::No };
        lines.push_str(&format_line!("{} {message}", style.painted_sign(mark)));
    }
    if problems.is_empty() && agent.is_some() {
        lines.push_str(&format_line!(
            "{} the versions are compatible",
            style.painted_sign(Mark::Yes)
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::snapshots::{check_wide, documents};

    #[test]
    fn version_output_with_skew_matches_snapshots() {
        let found = ComponentVersions {
            agent: Some("0.3.0".to_owned()),
            kubernetes: Some("1.35.0".to_owned()),
            ..ComponentVersions::default()
        };
        let problems = problems("0.1.0", &found, &AgentManager::Plugin);
        let versions = Versions {
            client: "0.1.0",
            gateway_api: "1.6.1",
            envoy_gateway: "1.9.0",
            envoy: "1.39.0",
            found,
            problems,
        };
        check_wide("version", |style| lines(&versions, style));
        documents("version", &versions);
    }
}
