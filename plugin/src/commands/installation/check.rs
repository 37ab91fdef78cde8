//! `check`: whether an installation is healthy, or whether an install or upgrade would succeed.

use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_plugin_input::input::Reader;
use gateway_proto::v1::{ProxiesRequest, StatusRequest, VersionResponse};
use gateway_reports::proxies::ProxyList;

use super::prepared::{InstallMode, PreparedInstall};
use crate::args::installation::check::Check;
use crate::args::installation::install::{Channel, InstallFlags};
use crate::args::output::Format;
use crate::args::source::AgentFlags;
use crate::client::{AgentLocation, QueryClient};
use crate::cluster::{self, Cluster};
use crate::installation::checks::running::{check_objects, check_standalone};
use crate::installation::checks::{self, InstallCheck};
use crate::installation::facts::health::{InstallationHealth, ValueOrReason};
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::settings;
use crate::installation::skew::ComponentVersions;
use crate::installation::version::{build_order, build_version};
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
    if let Some(wanted) = upgrade_to {
        require_own_version(wanted)?;
    }
    let subject = if *pre {
        CheckSubject::Install
    } else if upgrade_to.is_some() {
        CheckSubject::Upgrade
    } else {
        CheckSubject::Running
    };
    if agent.from.is_some() && subject != CheckSubject::Running {
        return Err(Failure::usage("this check needs a cluster: remove --from"));
    }

    let no_differences = checks::Differences::default();
    if subject == CheckSubject::Running && !is_in_cluster(agent)? {
        return print_checks(&standalone_checks(agent, printer), &no_differences, *output, printer);
    }

    match inspect_cluster(agent, subject, reader, printer)? {
        Inspection::Done(mut prepared) => {
            let checks = match subject {
                CheckSubject::Running => health_checks(&mut prepared, agent, printer),
                CheckSubject::Install | CheckSubject::Upgrade => prepared.checks(),
            };
            let exit = print_checks(&checks, &prepared.facts.differences, *output, printer)?;
            if subject == CheckSubject::Running && !prepared.facts.forbidden.is_empty() && output.document().is_none() {
                printer.note("For the checks that you may not make, ask a cluster administrator to run this command.");
            }
            Ok(exit)
        }
        Inspection::ApiServerFailed(failure) => {
            let hint = "fix this first, because the other checks need the API server";
            let checks = [InstallCheck::failed(failure.to_string(), hint)];
            print_checks(&checks, &no_differences, *output, printer)
        }
    }
}

/// What is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CheckSubject {
    /// The health of the running installation.
    Running,
    /// Whether `install` would succeed.
    Install,
    /// Whether `upgrade` would succeed.
    Upgrade,
}

/// The result of looking at the cluster.
enum Inspection {
    Done(Box<PreparedInstall>),
    /// The first request failed, so nothing else can be checked.
    ApiServerFailed(Failure),
}

/// Fails unless `wanted` is the version of this plugin, the only one whose objects it can render.
fn require_own_version(wanted: &str) -> Result<(), Failure> {
    let own = build_version();
    if [own, env!("CARGO_PKG_VERSION")]
        .map(build_order)
        .contains(&build_order(wanted))
    {
        return Ok(());
    }
    let message = format!("only kubectl-gateway {wanted} can check an upgrade to that version");
    let hint = format!("this plugin is v{own}: install the other version and run the same command");
    Err(Failure::new(Exit::Undetermined, message).hint(hint))
}

fn is_in_cluster(agent: &AgentFlags) -> Result<bool, Failure> {
    let client = QueryClient::new(agent)?;
    Ok(matches!(client.location(), AgentLocation::Cluster { .. }))
}

/// Gathers from the API server what the checks of `subject` need.
fn inspect_cluster(
    agent: &AgentFlags,
    subject: CheckSubject,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<Inspection, Failure> {
    let is_running = subject == CheckSubject::Running;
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
    let crds = GatewayApiCrds::new(source, reader)?;
    let mode = InstallMode {
        take_over: false,
        upgrade: subject != CheckSubject::Install,
        compares: !is_running,
    };

    cluster::block_on(async {
        let cluster = Cluster::connect(&agent.connection).await?;
        let first_request = cluster.client.apiserver_version();
        if let Err(failure) = cluster.request("get the version", first_request).await {
            return Ok(Inspection::ApiServerFailed(failure));
        }

        let mut prepared = PreparedInstall::new(&cluster, &settings, input, crds, mode).await?;
        if is_running {
            let now = offline::now().map_or(0, |now| now.unix_seconds());
            prepared.facts.running = Some(InstallationHealth::gather(&cluster, &settings.namespace, now).await);
        }
        Ok(Inspection::Done(Box::new(prepared)))
    })
}

/// The checks of an agent outside a cluster, or of a support bundle.
fn standalone_checks(agent: &AgentFlags, printer: &mut Printer<'_>) -> Vec<InstallCheck> {
    let (version, proxies) = query_agent(agent);
    let mut checks = check_standalone(&version, &proxies);
    if version.is_ok() {
        checks.extend(object_checks(agent, printer));
    }
    checks
}

/// The checks of an installation in a cluster. The agent's responses are first added to the facts of `prepared`.
fn health_checks(prepared: &mut PreparedInstall, agent: &AgentFlags, printer: &mut Printer<'_>) -> Vec<InstallCheck> {
    let (version, proxies) = query_agent(agent);
    let agent_responds = version.is_ok();
    if let Some(running) = &mut prepared.facts.running {
        running.agent_version = version;
        running.proxies = proxies;
    }

    let mut checks = prepared.health();
    checks.extend(checks::reachability::check(&prepared.facts, agent));
    if agent_responds {
        checks.extend(object_checks(agent, printer));
    }
    checks
}

/// The checks for the objects that `status` finds a problem with.
fn object_checks(agent: &AgentFlags, printer: &mut Printer<'_>) -> Vec<InstallCheck> {
    let client = QueryClient::new(agent).and_then(|client| client.or_cluster_if_installed(agent, None, printer));
    let list = client.and_then(|client| client.status(StatusRequest::default()));
    check_objects(
        &list
            .map(|status| status.list.items)
            .map_err(|failure| failure.to_string()),
    )
}

/// Queries the agent for its version and its proxies.
fn query_agent(agent: &AgentFlags) -> (ValueOrReason<ComponentVersions>, ValueOrReason<ProxyList>) {
    let no_response = |failure: Failure| (Err(failure.to_string()), Err("the agent doesn't respond".to_owned()));
    let client = match QueryClient::new(agent) {
        Ok(client) => client,
        Err(failure) => return no_response(failure),
    };
    let VersionResponse { version, api_version } = match client.version() {
        Ok(response) => response,
        Err(failure) => return no_response(failure),
    };

    let proxies = client
        .proxies(ProxiesRequest::default())
        .map_err(|failure| failure.to_string());
    let envoys = match &proxies {
        Ok(list) if list.items.is_empty() && !list.hidden.is_empty() => None,
        Ok(list) => Some(list.items.iter().filter_map(|proxy| proxy.envoy.clone()).collect()),
        // The check of the proxies reports the failure.
        Err(_) => None,
    };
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

    let failures = checks.iter().filter(|check| check.mark == Mark::No).count();
    if failures > 1 && output.document().is_none() {
        printer.note("Fix the first failure first: it may cause the others.");
    }

    if failures > 0 {
        Ok(Exit::Problem)
    } else if checks.iter().any(|check| check.mark == Mark::Unknown) {
        Ok(Exit::Undetermined)
    } else {
        Ok(Exit::Success)
    }
}
