//! `install`: installs the agent in a cluster and waits until it is ready.

use gateway_findings::shell::ShellCommand;
use gateway_install::{self as install, InstallOptions};
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_plugin_input::input::Reader;

use super::prepared::{InstallMode, PreparedInstall, without_disabled_crds};
use crate::args::installation::install::{ApplyFlags, Install};
use crate::args::output::DocumentFormat;
use crate::cluster::{self, Cluster};
use crate::installation::checks;
use crate::installation::gateway_api::{CrdSource, GatewayApiCrds};
use crate::installation::settings::{self, PreviousInstall};
use crate::installation::{documents, prompt};
use crate::render::printer::Printer;

/// Installs the agent, or prints what would be installed.
///
/// # Errors
/// When the arguments are invalid, the cluster can't be queried, or a step fails.
pub fn run(args: &Install, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Install {
        settings,
        take_over,
        output,
        doing,
    } = args;
    let input = settings::read(settings, reader, printer)?;
    let settings = &settings::in_namespace(settings, &input)?;
    let crd_source = CrdSource::from_flag(settings.gateway_api_crds.as_deref(), settings.channel);
    let crds = GatewayApiCrds::new(crd_source, reader)?;

    if let Some(format) = output
        && doing.dry_run.is_none()
    {
        let options = settings::options(&settings.namespace, input, PreviousInstall::default())?;
        print_manifests(&options, crds, *format, printer)?;
        return Ok(Exit::Success);
    }

    let mode = InstallMode {
        take_over: *take_over,
        upgrade: false,
        compares: true,
    };
    cluster::block_on(async {
        let cluster = Cluster::connect(&doing.connection).await?;
        let prepared = PreparedInstall::new(&cluster, settings, input, crds, mode).await?;
        match output {
            Some(format) => print_preflight_document(&prepared, *format, printer),
            None => check_and_install(&cluster, &prepared, doing, printer).await,
        }
    })
}

/// Prints the objects of an installation, without contacting a cluster.
fn print_manifests(
    options: &InstallOptions,
    crds: GatewayApiCrds,
    format: DocumentFormat,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let crds = without_disabled_crds(crds, options);
    let mut objects = crds.objects.clone();
    objects.extend(install::render(options));
    documents::print(&objects, format, printer)?;

    if crds.objects.is_empty()
        && let Some(url) = crds.url()
    {
        let apply = ShellCommand::new("kubectl apply --server-side").option("-f", &url);
        printer.note(&format!("Install the Gateway API CRDs first: {apply}"));
    }
    Ok(())
}

/// Prints the preflight checks for `--dry-run` with `-o`.
fn print_preflight_document(
    prepared: &PreparedInstall,
    format: DocumentFormat,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let checks = prepared.checks();
    printer.document(format, &checks::document(&checks, &prepared.facts.differences))?;
    Ok(if checks::none_failed(&checks) {
        Exit::Success
    } else {
        Exit::Problem
    })
}

/// Runs the preflight checks, asks for confirmation, and applies the objects.
async fn check_and_install(
    cluster: &Cluster,
    prepared: &PreparedInstall,
    doing: &ApplyFlags,
    printer: &mut Printer<'_>,
) -> CommandResult {
    if !prepared.print_preflight(printer) {
        return Err(Failure::new(
            Exit::Problem,
            "nothing was installed: a preflight check failed (see above)",
        ));
    }
    if let Some(how) = doing.dry_run {
        prepared.list(cluster, how, printer).await?;
        return Ok(Exit::Success);
    }

    printer.note(&format!(
        "Will apply in namespace {}: {} (--dry-run shows them)",
        prepared.options.namespace,
        install::summary(&prepared.objects)
    ));
    for stale in prepared.stale() {
        printer.note(&format!("Will remove (no longer needed): {stale}"));
    }
    if !prompt::confirm("Continue?", doing.yes, true)? {
        printer.note("Nothing was done.");
        return Ok(Exit::Problem);
    }

    let counts = prepared.apply(cluster, doing, printer).await?;
    prepared.print_next_steps(counts, printer);
    Ok(Exit::Success)
}
