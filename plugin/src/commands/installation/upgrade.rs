//! `upgrade`: shows the changes per object, then runs the same steps as `install`.

use gateway_install::changes::changes;
use gateway_install::{InstallKind, NAME};
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_plugin_input::input::Reader;

use super::prepared::{InstallMode, PreparedInstall};
use crate::args::installation::install::{ApplyFlags, DryRun, Upgrade};
use crate::cluster::{self, Cluster};
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::{documents, live, objects, prompt, settings, waiting};
use crate::render::printer::Printer;

/// Upgrades the agent.
///
/// # Errors
/// When no agent is installed, or a step fails.
pub fn run(args: &Upgrade, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Upgrade { settings, doing } = args;
    let input = settings::read(settings, reader, printer)?;
    let settings = &settings::in_namespace(settings, &input)?;
    let crd_source = CrdSource::from_flag(settings.gateway_api_crds.as_deref(), settings.channel);
    let crds = GatewayApiCrds::new(crd_source, reader)?;
    let mode = InstallMode {
        take_over: false,
        upgrade: true,
        compares: true,
    };

    cluster::block_on(async {
        let cluster = Cluster::connect(&doing.connection).await?;
        require_agent(&cluster, &settings.namespace).await?;
        let prepared = PreparedInstall::new(&cluster, settings, input, crds, mode).await?;
        check_and_upgrade(&cluster, &prepared, doing, printer).await
    })
}

async fn require_agent(cluster: &Cluster, namespace: &str) -> Result<(), Failure> {
    let deployment = live::get(cluster, InstallKind::Deployment, Some(namespace), NAME).await?;
    if deployment.is_some() {
        return Ok(());
    }
    Err(
        Failure::new(Exit::Problem, format!("there is no agent in namespace {namespace}"))
            .hint("install one: kubectl gateway install")
            .hint("or pass its namespace: -n NAMESPACE"),
    )
}

/// Runs the preflight checks, shows the changes, asks for confirmation, and applies the objects.
async fn check_and_upgrade(
    cluster: &Cluster,
    prepared: &PreparedInstall,
    doing: &ApplyFlags,
    printer: &mut Printer<'_>,
) -> CommandResult {
    if !prepared.print_preflight(printer) {
        return Err(Failure::new(
            Exit::Problem,
            "nothing was changed: a preflight check failed (see above)",
        ));
    }
    if doing.dry_run == Some(DryRun::Client) {
        prepared.list(cluster, DryRun::Client, printer).await?;
        return Ok(Exit::Success);
    }

    let has_changes = print_changes(cluster, prepared, printer).await?;
    if doing.dry_run == Some(DryRun::Server) {
        return Ok(Exit::Success);
    }
    if has_changes && !prompt::confirm("Continue?", doing.yes, true)? {
        printer.note("Nothing was done.");
        return Ok(Exit::Problem);
    }

    prepared.apply(cluster, doing, printer).await?;
    // An agent that stays as it is changes no proxy.
    if has_changes && let Some(forecast) = &prepared.environment.rollout {
        waiting::proxies::follow(cluster, &forecast.replaced, doing.timeout, printer).await?;
    }
    printer.note(if has_changes {
        "The agent is up to date and ready."
    } else {
        "The agent was up to date, and is ready."
    });
    Ok(Exit::Success)
}

/// Prints the changes found by a server-side dry run. Returns whether there are any.
async fn print_changes(
    cluster: &Cluster,
    prepared: &PreparedInstall,
    printer: &mut Printer<'_>,
) -> Result<bool, Failure> {
    let mut heading = ChangesHeading::default();
    for object in prepared.objects.iter().filter(|object| object.kind != InstallKind::Job) {
        let Some(before) = prepared.facts.existing.get(&objects::key(object)) else {
            heading.print_once(printer);
            printer.note(&format!("  {} is new", object.qualified_name()));
            continue;
        };
        let (_, after) = live::apply(cluster, object, Some(before), true).await?;
        let changed_fields = changes(before, &after);
        if !changed_fields.is_empty() {
            heading.print_once(printer);
            documents::changes(&object.qualified_name(), &changed_fields, printer);
        }
    }

    for stale in prepared.stale() {
        heading.print_once(printer);
        printer.note(&format!("  {stale} will be removed (no longer needed)"));
    }

    let has_changes = heading.is_printed;
    if !has_changes {
        printer.note("Nothing would change.");
    }
    Ok(has_changes)
}

/// The line before the first change.
#[derive(Default)]
struct ChangesHeading {
    is_printed: bool,
}

impl ChangesHeading {
    fn print_once(&mut self, printer: &mut Printer<'_>) {
        if !self.is_printed {
            printer.note("Will change");
            self.is_printed = true;
        }
    }
}
