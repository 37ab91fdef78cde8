//! `check`: whether an installation is healthy, or whether an install or upgrade would succeed.

use gateway_shared::proto::v1::{ProxiesRequest, StatusRequest, VersionResponse};
use gateway_shared::reports::proxies::ProxyList;

use super::install::{InstallMode, PreparedInstall};
use crate::args::installation::check::Check;
use crate::args::installation::install::{Channel, InstallFlags};
use crate::args::output::Format;
use crate::args::source::AgentFlags;
use crate::client::{AgentLocation, QueryClient};
use crate::cluster::{self, Cluster};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::installation::checks::running::{check_objects, check_standalone};
use crate::installation::checks::{self, InstallCheck};
use crate::installation::facts::health::{InstallationHealth, ValueOrReason};
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::settings::{self, VERSION};
use crate::installation::skew::ComponentVersions;
use crate::installation::version::version;
use crate::offline;
use crate::render::printer::Printer;
use crate::render::style::Mark;

/// Runs the requested checks.
///
/// # Errors
/// When an argument is invalid, there is no kubeconfig, or the target version isn't this program's.
pub fn run(args: &Check, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Check {
        pre,
        upgrade_to,
        agent,
        output,
    } = args;
    if let Some(wanted) = upgrade_to.as_ref().filter(|wanted| version(wanted) != version(VERSION)) {
        return Err(Failure::new(
            Exit::Undetermined,
            format!("only kubectl-gateway {wanted} can check an upgrade to that version"),
        )
        .hint(format!(
            "this plugin is {VERSION}: install the other version and run the same command"
        )));
    }
    let is_running = !*pre && upgrade_to.is_none();
    if agent.from.is_some() && !is_running {
        return Err(Failure::usage("this check needs a cluster: remove --from"));
    }
    if is_running && !matches!(QueryClient::new(agent)?.location(), AgentLocation::Cluster { .. }) {
        let (version, proxies) = query_agent(agent);
        let mut checks = check_standalone(&version, &proxies);
        checks.extend(if version.is_ok() {
            object_checks(agent)
        } else {
            Default::default()
        });
        return print_checks(&checks, &checks::Differences::default(), *output, printer);
    }
    let settings = InstallFlags {
        namespace: agent.control_plane_namespace.clone(),
        ..InstallFlags::default()
    };
    let input = settings::read(&settings, reader, printer)?;
    // Checking a running installation needs no CRDs to be downloaded.
    let source = if is_running {
        CrdSource::None
    } else {
        CrdSource::Release(Channel::default())
    };
    let bundle = GatewayApiCrds::new(source, reader)?;
    let mode = InstallMode {
        take_over: false,
        upgrade: !*pre,
        compares: !is_running,
    };
    let prepared = cluster::block_on(async {
        let cluster = Cluster::connect(&agent.connection).await?;
        let version = cluster
            .request("get the version", cluster.client.apiserver_version())
            .await;
        if let Err(failure) = version {
            return Ok(Err(failure));
        }
        let mut prepared = PreparedInstall::new(&cluster, &settings, input, bundle, mode).await?;
        if is_running {
            let now = offline::now().map_or(0, |now| now.unix_seconds());
            prepared.facts.running = Some(InstallationHealth::gather(&cluster, &settings.namespace, now).await);
        }
        Ok(Ok(prepared))
    })?;
    let mut prepared = match prepared {
        Ok(prepared) => prepared,
        // Without the API server, nothing else can be checked.
        Err(failure) => {
            let bad = [InstallCheck::failed(
                failure.to_string(),
                "fix this first, because the other checks need the API server",
            )];
            return print_checks(&bad, &checks::Differences::default(), *output, printer);
        }
    };
    if let Some(running) = &mut prepared.facts.running {
        (running.agent_version, running.proxies) = query_agent(agent);
    }
    let mut checks = if is_running {
        prepared.health()
    } else {
        prepared.checks()
    };
    let responds = prepared
        .facts
        .running
        .as_ref()
        .is_some_and(|running| running.agent_version.is_ok());
    checks.extend(if responds {
        object_checks(agent)
    } else {
        Default::default()
    });
    print_checks(&checks, &prepared.facts.differences, *output, printer)
}

/// The checks for the objects that `status` finds a problem with.
fn object_checks(agent: &AgentFlags) -> Vec<InstallCheck> {
    let list = QueryClient::new(agent).and_then(|client| client.status(StatusRequest::default()));
    check_objects(&list.map(|list| list.items).map_err(|failure| failure.to_string()))
}

/// Queries the agent for its version and its proxies.
fn query_agent(agent: &AgentFlags) -> (ValueOrReason<ComponentVersions>, ValueOrReason<ProxyList>) {
    let why = |failure: Failure| failure.to_string();
    let client = QueryClient::new(agent).map_err(why);
    let version = client
        .as_ref()
        .map_err(Clone::clone)
        .and_then(|client| client.version().map_err(why));
    let VersionResponse { version, api_version } = match version {
        Ok(version) => version,
        Err(why) => return (Err(why), Err("the agent doesn't respond".to_owned())),
    };
    let proxies = client.and_then(|client| client.proxies(ProxiesRequest::default()).map_err(why));
    let envoys = proxies
        .as_ref()
        .ok()
        .map(|list| list.items.iter().filter_map(|proxy| proxy.envoy.clone()).collect());
    let found = ComponentVersions {
        agent: Some(version),
        agent_api: Some(api_version),
        proxies: envoys,
        ..ComponentVersions::default()
    };
    (Ok(found), proxies)
}

fn print_checks(
    checks: &[InstallCheck],
    differences: &checks::Differences,
    output: Format,
    printer: &mut Printer<'_>,
) -> CommandResult {
    match output.document() {
        Some(format) => printer.document(format, &checks::document(checks, differences))?,
        None if output == Format::Name => {
            let not_good = checks.iter().filter(|check| check.mark != Mark::Yes);
            printer.data(&not_good.map(|check| format_line!("{}", check.text)).collect::<String>())?;
        }
        None => printer.data(&checks::lines(checks, &printer.style))?,
    }
    let bad = checks.iter().filter(|check| check.mark == Mark::No).count();
    if bad > 1 && output.document().is_none() {
        printer.note("Fix the first failure first: it may cause the others.");
    }
    Ok(match (bad, checks.iter().any(|check| check.mark == Mark::Unknown)) {
        (1.., _) => Exit::Problem,
        (0, true) => Exit::Undetermined,
        (0, false) => Exit::Success,
    })
}
