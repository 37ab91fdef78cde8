//! `analyze` and `diff`: preview the effect of applying manifests.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::assumed;
use gateway_shared::preview::preview;
use gateway_shared::preview::report::{ChangeKind, FindingState, Migration, Preview, PreviewFinding};
use gateway_shared::reports::facts::sources::{KindAndKey, Sources, file_findings};
use gateway_shared::reports::facts::visibility::VisibleObjects;
use gateway_shared::reports::findings::CATALOGUE;
use gateway_shared::reports::report::{ReportedObject, Severity};
use gateway_shared::reports::words::list;
use gateway_shared::resources::{Resources, decode};

use crate::args::output::DocumentFormat;
use crate::args::output::FailOn;
use crate::args::preview::{Analyze, CLUSTER, Diff, PreviewFlags, PreviewFormat};
use crate::args::source::AgentFlags;
use crate::client::{QueryClient, report_gaps};
use crate::cluster;
use crate::commands::explain::locate_field_line;
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::installation::checks::{self, Differences};
use crate::offline::{self, ParsedInput, ParsedObjects};
use crate::render::junit::junit;
use crate::render::preview::{changes, findings};
use crate::render::printer::Printer;
use crate::render::sarif::sarif;
use crate::render::style::Style;

/// Reports what is wrong with manifests, or what they would break and fix. In a cluster without an agent it also
/// reports what a migration would change, and needs no manifests.
///
/// # Errors
/// When no files are given, they contain no object, or the agent doesn't respond.
pub fn analyze(args: &Analyze, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Analyze { against, manifests } = args;
    let PreviewFlags { files, agent, .. } = manifests;
    let is_compared = (against.is_some() || agent.from.is_some()) && !files.is_empty();
    let against = against.as_deref().or_else(|| (is_compared || files.is_empty()).then_some(CLUSTER));
    let draw = |preview: &Preview, style: &Style, wide| findings(preview, is_compared, style, wide);
    run_preview(manifests, against, true, draw, reader, printer)
}

/// Reports what would change.
///
/// # Errors
/// When no files are given, they contain no object, or the agent doesn't respond.
pub fn diff(args: &Diff, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Diff { against, manifests } = args;
    run_preview(manifests, Some(against), false, changes, reader, printer)
}

/// Prints the preview of `manifests`. `draw` renders the human-readable formats.
fn run_preview(
    manifests: &PreviewFlags,
    against: Option<&str>,
    is_analysis: bool,
    draw: impl Fn(&Preview, &Style, bool) -> String,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let PreviewFlags { files, namespace, suppress, fail_on, agent, output } = manifests;
    let no_manifests = || Failure::usage("no manifests given. Pass files, directories or `-`: -f manifests/");
    if files.is_empty() && !(is_analysis && cluster::is_configured(&agent.connection)) {
        return Err(no_manifests());
    }
    let is_known = |code: &&String| CATALOGUE.iter().any(|it| it.code().eq_ignore_ascii_case(code));
    if let Some(code) = suppress.iter().find(|code| !is_known(code)) {
        return Err(Failure::usage(format!("unknown finding code {code}: see docs/findings.md")));
    }
    let read = (!files.is_empty()).then(|| offline::read(files, reader, printer)).transpose()?;
    let agent = against.map(|place| comparison_source(place, agent));
    let client =
        agent.as_ref().map(|agent| QueryClient::new(agent)?.or_cluster(agent, namespace.namespace.as_deref(), printer));
    let client = client.transpose()?;
    let direct = client.as_ref().and_then(QueryClient::direct);
    let ParsedInput { files, objects, configuration } = match read {
        Some(read) => read,
        None if direct.is_some() => ParsedInput::default(),
        None => return Err(no_manifests().hint("or list the problems of what is applied: kubectl gateway status -A")),
    };
    let namespace = namespace.namespace.as_deref().or_else(|| client.as_ref().map(QueryClient::namespace));
    let AdmittedObjects { objects, origins, sources } = admit(objects, namespace);
    let mut preview = match &client {
        Some(client) => client.preview(&objects)?,
        None => {
            let mut nothing = Resources::default();
            offline::now().into_iter().for_each(|now| nothing.set_now(now));
            assumed::assume_oidc_hmac_secret(
                &mut nothing,
                objects.iter(),
                &configuration.settings.controller_namespace,
            );
            preview(&nothing, &objects, &configuration.settings, &VisibleObjects::Everything)
        }
    };
    preview.migration = direct.filter(|_| is_analysis).and_then(|direct| direct.migration().transpose()).map(migration);
    add_file_locations(&mut preview, &origins);
    preview.add(file_findings(&sources));
    preview.findings.iter_mut().for_each(|judged| locate_field_line(&mut judged.finding, &files));
    preview.suppress(suppress);

    let at_least = report_gaps(preview.source.as_ref(), printer);
    preview.hidden.iter().for_each(|what| printer.note(&format!("not shown: {what}")));
    preview.assumed.iter().for_each(|what| printer.note(&format!("assumed: {what}")));
    let style = printer.style;
    match output {
        PreviewFormat::Table | PreviewFormat::Wide => {
            printer.data(&draw(&preview, &style, *output == PreviewFormat::Wide))?
        }
        PreviewFormat::Json => printer.document(DocumentFormat::Json, &preview)?,
        PreviewFormat::Yaml => printer.document(DocumentFormat::Yaml, &preview)?,
        PreviewFormat::Name => {
            let changed = preview.objects.iter().filter(|it| against.is_some() && it.change != ChangeKind::Unchanged);
            let new = preview.findings.iter().filter(|it| it.state == FindingState::New && it.suppressed.is_none());
            printer.names(changed.map(|it| &it.object).chain(new.map(|it| &it.finding.object)))?;
        }
        PreviewFormat::Junit => printer.data(&junit_report(&preview))?,
        PreviewFormat::Sarif => printer.document(DocumentFormat::Json, &sarif(&preview))?,
    }
    let is_new_warning = |it: &PreviewFinding| {
        it.state == FindingState::New && it.suppressed.is_none() && it.finding.severity == Severity::Warning
    };
    let differs = preview.migration.as_ref().is_some_and(|migration| !migration.differences.is_empty());
    let warns = *fail_on == FailOn::Warning && (differs || preview.findings.iter().any(is_new_warning));
    // Without manifests, the migration is what was asked for.
    let is_open = objects.is_empty() && preview.migration.as_ref().is_some_and(|it| it.unknown.is_some());
    let at_least = if is_open { Exit::Undetermined } else { at_least };
    Ok(at_least.max(match (sources.faults.is_empty(), preview.is_worse() || warns) {
        (false, _) => Exit::BadInput,
        (true, true) => Exit::Problem,
        (true, false) => Exit::Success,
    }))
}

/// The result of the check that `install --take-over` runs, as a part of a preview.
fn migration(checked: Result<Differences, Failure>) -> Migration {
    let (found, unknown) = match checked {
        Ok(found) if found.unlisted.is_empty() => (found, None),
        Ok(found) => {
            let why = format!("you may not read {} in all namespaces", list(&found.unlisted, "and"));
            (found, Some(why))
        }
        Err(failure) => (Differences::default(), Some(failure.to_string())),
    };
    let behavior = found.notices.iter().map(|it| format!("{}: {}", list(&it.objects, "and"), it.change)).collect();
    Migration { differences: checks::document(&[], &found).differences, behavior, unknown }
}

/// The agent to compare against: the one that the flags select, or the archive at `place`.
fn comparison_source(place: &str, agent: &AgentFlags) -> AgentFlags {
    let from = if place == CLUSTER { agent.from.clone() } else { Some(PathBuf::from(place)) };
    AgentFlags { from, ..agent.clone() }
}

/// The objects in manifests that a cluster would accept.
struct AdmittedObjects {
    objects: Vec<AnyObject>,
    /// The file location of each object.
    origins: BTreeMap<KindAndKey, String>,
    /// The errors for rejected objects, and the warnings for ignored fields.
    sources: Sources,
}

/// The objects of `read` as they would be applied, with `namespace` as the default namespace. Objects that would be
/// rejected are left out.
fn admit(read: ParsedObjects, namespace: Option<&str>) -> AdmittedObjects {
    let ParsedObjects { found, mut sources } = read;
    let (mut objects, mut origins) = (Vec::new(), BTreeMap::new());
    for decoded in found {
        if !decoded.refused.is_empty() {
            let is_same = |warning: &decode::ManifestFinding| {
                decoded
                    .refused
                    .iter()
                    .any(|it| (it.line, &it.path, &it.file) == (warning.line, &warning.path, &warning.file))
            };
            sources.warnings.retain(|warning| !is_same(warning));
            sources.faults.extend(decoded.refused);
            continue;
        }
        let identity = |object: &AnyObject| (object.kind().to_owned(), object.key());
        let place = sources.origins.get(&identity(&decoded.object)).cloned();
        let object = namespace
            .and_then(|namespace| offline::with_default_namespace(&decoded.object, namespace))
            .unwrap_or(decoded.object);
        origins.extend(place.map(|place| (identity(&object), place)));
        objects.push(object);
    }
    AdmittedObjects { objects, origins, sources }
}

/// Adds file locations to the objects in `preview` that come from files.
fn add_file_locations(preview: &mut Preview, origins: &BTreeMap<KindAndKey, String>) {
    let name = |object: &mut ReportedObject| {
        let identity = (object.kind.clone(), ObjectKey::new(&object.namespace, &object.name));
        object.origin = origins.get(&identity).cloned();
    };
    preview.objects.iter_mut().for_each(|applied| name(&mut applied.object));
    preview.findings.iter_mut().for_each(|judged| name(&mut judged.finding.object));
    preview.statuses.iter_mut().for_each(|change| name(&mut change.object));
}

/// A JUnit report with one test case per object, which fails for each new error.
fn junit_report(preview: &Preview) -> String {
    let mut results: BTreeMap<String, Vec<String>> =
        preview.objects.iter().map(|applied| (applied.object.to_string(), Vec::new())).collect();
    for PreviewFinding { state, suppressed, finding } in &preview.findings {
        if *state == FindingState::New && suppressed.is_none() && finding.severity == Severity::Error {
            let place = finding.object.origin.as_ref().map(|origin| format!("{origin}: ")).unwrap_or_default();
            let path = finding.path.as_ref().map(|path| format!("{path}: ")).unwrap_or_default();
            let text = format!("{place}{path}{} ({})", finding.cause, finding.code);
            results.entry(finding.object.to_string()).or_default().push(text);
        }
    }
    junit("manifests", results.iter().map(|(object, wrong)| (object.as_str(), wrong.as_slice())))
}
