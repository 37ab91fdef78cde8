//! `version`: the versions of this program, the agent, its Envoys and the cluster, and whether they are compatible.

use std::collections::{BTreeMap, BTreeSet};

use gateway_shared::api::kinds::{ENVOY_GATEWAY, GATEWAY_API};
use gateway_shared::names::ENVOY_VERSION;
use gateway_shared::proto::v1::{ProxiesRequest, VersionResponse};
use serde::Serialize;

use crate::args::output::Format;
use crate::args::source::AgentFlags;
use crate::args::version::Version;
use crate::client::{AgentLocation, QueryClient, local_agent_is_running};
use crate::cluster::{self, Cluster};
use crate::exit::{CommandResult, Exit, Failure};
use crate::installation::facts::{self, InstalledCrd};
use crate::installation::gateway_api;
use crate::installation::skew::{ComponentVersions, VersionSkew, problems};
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
    // If no agent or cluster is configured, their absence isn't an error.
    let is_meant = || {
        agent.agent.is_some()
            || agent.from.is_some()
            || cluster::is_configured(&agent.connection)
            || local_agent_is_running()
    };
    let is_complete = *client || !is_meant() || query_versions(agent, &mut found, printer);
    let problems = problems(env!("CARGO_PKG_VERSION"), &found);
    let exit = match (problems.iter().all(|problem| problem.works), is_complete) {
        (false, _) => Exit::Problem,
        (true, false) => Exit::Undetermined,
        (true, true) => Exit::Success,
    };
    let versions = Versions {
        client: env!("CARGO_PKG_VERSION"),
        gateway_api: gateway_api::VERSION.trim_start_matches('v'),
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

/// Queries the agent and its cluster, printing a note for each query that fails. Returns whether all succeeded.
fn query_versions(agent: &AgentFlags, found: &mut ComponentVersions, printer: &mut Printer<'_>) -> bool {
    let Some(client) = ok_or_note("agent", QueryClient::new(agent), printer) else {
        return false;
    };
    let mut is_complete = true;
    if matches!(client.location(), AgentLocation::Cluster { .. }) {
        // The agent is reached through the API server.
        let Some((kubernetes, definitions)) = ok_or_note("cluster", query_cluster(agent), printer) else {
            return false;
        };
        found.kubernetes = Some(kubernetes);
        match definitions {
            Some(definitions) => {
                found.installed_gateway_api =
                    Some(versions_of(&definitions, GATEWAY_API, |it| it.bundle_version.as_ref()));
                found.definitions = Some(versions_of(&definitions, ENVOY_GATEWAY, |it| it.version.as_ref()));
            }
            None => {
                printer.note("CRDs: unknown, because you may not list them");
                is_complete = false;
            }
        }
    }
    let Some(VersionResponse { version, api_version }) = ok_or_note("agent", client.version(), printer) else {
        return false;
    };
    (found.agent, found.agent_api) = (Some(version), Some(api_version));
    let proxies = ok_or_note("Envoy", client.proxies(ProxiesRequest::default()), printer);
    found.proxies = proxies.map(|list| list.items.into_iter().filter_map(|proxy| proxy.envoy).collect());
    is_complete && found.proxies.is_some()
}

/// The version of the API server, and the CRDs if the user may list them.
fn query_cluster(agent: &AgentFlags) -> Result<(String, Option<BTreeMap<String, InstalledCrd>>), Failure> {
    cluster::block_on(async {
        let cluster = Cluster::connect(&agent.connection).await?;
        let info = cluster
            .request("read the version of the API server", cluster.client.apiserver_version())
            .await?;
        Ok((
            info.git_version.trim_start_matches('v').to_owned(),
            facts::definitions(&cluster).await?,
        ))
    })
}

/// The versions that the CRDs of `group` declare.
fn versions_of(
    definitions: &BTreeMap<String, InstalledCrd>,
    group: &str,
    of: impl Fn(&InstalledCrd) -> Option<&String>,
) -> BTreeSet<String> {
    let of_group = definitions
        .iter()
        .filter(|(name, _)| name.split_once('.').is_some_and(|(_, rest)| rest == group));
    of_group
        .filter_map(|(_, definition)| Some(of(definition)?.trim_start_matches('v').to_owned()))
        .collect()
}

/// The value of `answer`, or `None` after printing why it failed.
fn ok_or_note<T>(what: &str, answer: Result<T, Failure>, printer: &mut Printer<'_>) -> Option<T> {
    answer
        .map_err(|failure| printer.note(&format!("{what}: unknown, because {failure}")))
        .ok()
}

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
        definitions,
    } = found;
    let one = |version: &Option<String>| version.iter().cloned().collect::<BTreeSet<_>>();
    let several = |versions: &Option<BTreeSet<String>>| versions.clone().unwrap_or_default();
    let mut lines = format_line!("client           v{client}");
    for (what, versions) in [
        ("agent", one(agent)),
        ("Envoy", several(proxies)),
        ("Kubernetes", one(kubernetes)),
        ("Gateway API", several(installed_gateway_api)),
        ("CRDs", several(definitions)),
    ] {
        if !versions.is_empty() {
            let versions: Vec<String> = versions.iter().map(|version| format!("v{version}")).collect();
            lines.push_str(&format_line!("{what:<16} {}", versions.join(", ")));
        }
    }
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
        let problems = problems("0.1.0", &found);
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
