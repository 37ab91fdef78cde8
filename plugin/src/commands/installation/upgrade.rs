//! `upgrade`: shows the changes per object, then runs the same steps as `install`.

use gateway_shared::install::changes::changes;
use gateway_shared::install::{InstallKind, NAME};

use super::install::{InstallMode, PreparedInstall};
use crate::args::installation::install::{DryRun, Upgrade};
use crate::cluster::{self, Cluster};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::{documents, live, objects, prompt, settings};
use crate::render::printer::Printer;

/// Upgrades the agent.
///
/// # Errors
/// When no agent is installed, or a step fails.
pub fn run(args: &Upgrade, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Upgrade { settings, doing } = args;
    let input = settings::read(settings, reader, printer)?;
    let settings = &settings::in_namespace(settings, &input)?;
    let bundle = GatewayApiCrds::new(
        CrdSource::of(settings.gateway_api_crds.as_deref(), settings.channel),
        reader,
    )?;
    cluster::block_on(async {
        let cluster = Cluster::connect(&doing.connection).await?;
        let namespace = &settings.namespace;
        if live::get(&cluster, InstallKind::Deployment, Some(namespace), NAME)
            .await?
            .is_none()
        {
            return Err(
                Failure::new(Exit::Problem, format!("there is no agent in namespace {namespace}"))
                    .hint("install one: kubectl gateway install")
                    .hint("or pass its namespace: -n NAMESPACE"),
            );
        }
        let mode = InstallMode {
            take_over: false,
            upgrade: true,
            compares: true,
        };
        let prepared = PreparedInstall::new(&cluster, settings, input, bundle, mode).await?;
        if !prepared.print_preflight(printer) {
            return Err(Failure::new(
                Exit::Problem,
                "nothing was changed: a preflight check failed (see above)",
            ));
        }
        if doing.dry_run == Some(DryRun::Client) {
            prepared.list(&cluster, DryRun::Client, printer).await?;
            return Ok(Exit::Success);
        }
        let differs = print_changes(&cluster, &prepared, printer).await?;
        if doing.dry_run.is_some() {
            return Ok(Exit::Success);
        }
        if differs && !prompt::confirm("Continue?", doing.yes, true)? {
            printer.note("Nothing was done.");
            return Ok(Exit::Problem);
        }
        prepared.apply(&cluster, doing, printer).await?;
        printer.note(if differs {
            "The agent is up to date and ready."
        } else {
            "The agent was up to date, and is ready."
        });
        Ok(Exit::Success)
    })
}

/// Prints the changes found by a server-side dry run. Returns whether there are any.
async fn print_changes(
    cluster: &Cluster,
    prepared: &PreparedInstall,
    printer: &mut Printer<'_>,
) -> Result<bool, Failure> {
    let mut differs = false;
    for object in prepared.objects.iter().filter(|object| object.kind != InstallKind::Job) {
        let before = prepared.facts.existing.get(&objects::key(object));
        let Some(before) = before else {
            print_heading_once(&mut differs, printer);
            printer.note(&format!("  {} is new", object.qualified_name()));
            continue;
        };
        let (_, after) = live::apply(cluster, object, Some(before), true).await?;
        let found = changes(before, &after);
        if !found.is_empty() {
            print_heading_once(&mut differs, printer);
            documents::changes(&object.qualified_name(), &found, printer);
        }
    }
    for stale in prepared.stale() {
        print_heading_once(&mut differs, printer);
        printer.note(&format!("  {stale} will be removed (no longer needed)"));
    }
    if !differs {
        printer.note("Nothing would change.");
    }
    Ok(differs)
}

fn print_heading_once(differs: &mut bool, printer: &mut Printer<'_>) {
    if !std::mem::replace(differs, true) {
        printer.note("Will change");
    }
}
