//! `analyze` and `diff`: preview the effect of applying manifests.

use std::collections::BTreeMap;
use std::path::PathBuf;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::assumed;
use gateway_shared::preview::preview;
use gateway_shared::preview::report::{Change, FindingState, Judged, Migration, Preview};
use gateway_shared::reports::facts::nameable::Nameable;
use gateway_shared::reports::facts::sources::{Identity, Sources, remarks};
use gateway_shared::reports::findings::CATALOGUE;
use gateway_shared::reports::report::{Severity, Subject};
use gateway_shared::reports::words::list;
use gateway_shared::resources::{Resources, decode};

use crate::args::output::Document;
use crate::args::output::FailOn;
use crate::args::preview::{Analyze, CLUSTER, Diff, Manifests, Reported};
use crate::args::source::Agent;
use crate::client::{Live, tell_gaps};
use crate::cluster;
use crate::commands::explain::name_line;
use crate::exit::{Exit, Failure, Outcome};
use crate::input::Reader;
use crate::installation::checks::{self, Differences};
use crate::offline::{self, Objects, Read};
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
pub fn analyze(asked: &Analyze, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Outcome {
    let Analyze { against, manifests } = asked;
    let Manifests { files, agent, .. } = manifests;
    let is_compared = (against.is_some() || agent.from.is_some()) && !files.is_empty();
    let against = against.as_deref().or_else(|| (is_compared || files.is_empty()).then_some(CLUSTER));
    let draw = |preview: &Preview, style: &Style, wide| findings(preview, is_compared, style, wide);
    tell(manifests, against, true, draw, reader, printer)
}

/// Reports what would change.
///
/// # Errors
/// When no files are given, they contain no object, or the agent doesn't respond.
pub fn diff(asked: &Diff, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Outcome {
    let Diff { against, manifests } = asked;
    tell(manifests, Some(against), false, changes, reader, printer)
}

/// Prints the preview of `manifests`. `draw` renders the human-readable formats.
fn tell(
    manifests: &Manifests,
    against: Option<&str>,
    is_analysis: bool,
    draw: impl Fn(&Preview, &Style, bool) -> String,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Outcome {
    let Manifests { files, namespace, suppress, fail_on, agent, output } = manifests;
    let usage = |message: String| Failure::new(Exit::Usage, message);
    let no_manifests = || usage("no manifests given. Pass files, directories or `-`: -f manifests/".to_owned());
    if files.is_empty() && !(is_analysis && cluster::is_configured(&agent.connection)) {
        return Err(no_manifests());
    }
    let is_known = |code: &&String| CATALOGUE.iter().any(|it| it.code().eq_ignore_ascii_case(code));
    if let Some(code) = suppress.iter().find(|code| !is_known(code)) {
        return Err(usage(format!("unknown finding code {code}: see docs/findings.md")));
    }
    let read = (!files.is_empty()).then(|| offline::read(files, reader, printer)).transpose()?;
    let agent = against.map(|place| at(place, agent));
    let live = agent.as_ref().map(|agent| Live::new(agent)?.or_cluster(agent, namespace.namespace.as_deref(), printer));
    let live = live.transpose()?;
    let direct = live.as_ref().and_then(Live::direct);
    let Read { files, objects, configuration } = match read {
        Some(read) => read,
        None if direct.is_some() => Read::default(),
        None => return Err(no_manifests().hint("or list the problems of what is applied: kubectl gateway status -A")),
    };
    let namespace = namespace.namespace.as_deref().or_else(|| live.as_ref().map(Live::namespace));
    let Accepted { objects, origins, sources } = accepted(objects, namespace);
    let mut preview = match &live {
        Some(live) => live.preview(&objects)?,
        None => {
            let mut nothing = Resources::default();
            offline::now().into_iter().for_each(|now| nothing.set_now(now));
            assumed::cookie_key(&mut nothing, objects.iter(), &configuration.settings.controller_namespace);
            preview(&nothing, &objects, &configuration.settings, &Nameable::Everything)
        }
    };
    preview.migration = direct.filter(|_| is_analysis).and_then(|direct| direct.migration().transpose()).map(migration);
    name_places(&mut preview, &origins);
    preview.add(remarks(&sources));
    preview.findings.iter_mut().for_each(|judged| name_line(&mut judged.finding, &files));
    preview.suppress(suppress);

    let at_least = tell_gaps(preview.source.as_ref(), printer);
    preview.hidden.iter().for_each(|what| printer.note(&format!("not shown: {what}")));
    preview.assumed.iter().for_each(|what| printer.note(&format!("assumed: {what}")));
    let style = printer.style;
    match output {
        Reported::Table | Reported::Wide => printer.data(&draw(&preview, &style, *output == Reported::Wide))?,
        Reported::Json => printer.document(Document::Json, &preview)?,
        Reported::Yaml => printer.document(Document::Yaml, &preview)?,
        Reported::Name => {
            let changed = preview.objects.iter().filter(|it| against.is_some() && it.change != Change::Unchanged);
            let new = preview.findings.iter().filter(|it| it.state == FindingState::New && it.suppressed.is_none());
            printer.names(changed.map(|it| &it.object).chain(new.map(|it| &it.finding.object)))?;
        }
        Reported::Junit => printer.data(&as_tests(&preview))?,
        Reported::Sarif => printer.document(Document::Json, &sarif(&preview))?,
    }
    let is_new_warning = |it: &Judged| {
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
        (true, false) => Exit::Fine,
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
fn at(place: &str, agent: &Agent) -> Agent {
    let from = if place == CLUSTER { agent.from.clone() } else { Some(PathBuf::from(place)) };
    Agent { from, ..agent.clone() }
}

/// The objects in manifests that a cluster would accept.
struct Accepted {
    objects: Vec<AnyObject>,
    /// The file location of each object.
    origins: BTreeMap<Identity, String>,
    /// The errors for rejected objects, and the warnings for ignored fields.
    sources: Sources,
}

/// The objects of `read` as they would be applied, with `namespace` as the default namespace. Objects that would be
/// rejected are left out.
fn accepted(read: Objects, namespace: Option<&str>) -> Accepted {
    let Objects { found, mut sources } = read;
    let (mut objects, mut origins) = (Vec::new(), BTreeMap::new());
    for decoded in found {
        if !decoded.refused.is_empty() {
            let is_same = |warning: &decode::Finding| {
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
        let object =
            namespace.and_then(|namespace| offline::placed(&decoded.object, namespace)).unwrap_or(decoded.object);
        origins.extend(place.map(|place| (identity(&object), place)));
        objects.push(object);
    }
    Accepted { objects, origins, sources }
}

/// Adds file locations to the objects in `preview` that come from files.
fn name_places(preview: &mut Preview, origins: &BTreeMap<Identity, String>) {
    let name = |object: &mut Subject| {
        let identity = (object.kind.clone(), ObjectKey::new(&object.namespace, &object.name));
        object.origin = origins.get(&identity).cloned();
    };
    preview.objects.iter_mut().for_each(|applied| name(&mut applied.object));
    preview.findings.iter_mut().for_each(|judged| name(&mut judged.finding.object));
    preview.statuses.iter_mut().for_each(|change| name(&mut change.object));
}

/// A JUnit report with one test case per object, which fails for each new error.
fn as_tests(preview: &Preview) -> String {
    let mut results: BTreeMap<String, Vec<String>> =
        preview.objects.iter().map(|applied| (applied.object.to_string(), Vec::new())).collect();
    for Judged { state, suppressed, finding } in &preview.findings {
        if *state == FindingState::New && suppressed.is_none() && finding.severity == Severity::Error {
            let place = finding.object.origin.as_ref().map(|origin| format!("{origin}: ")).unwrap_or_default();
            let path = finding.path.as_ref().map(|path| format!("{path}: ")).unwrap_or_default();
            let text = format!("{place}{path}{} ({})", finding.cause, finding.code);
            results.entry(finding.object.to_string()).or_default().push(text);
        }
    }
    junit("manifests", results.iter().map(|(object, wrong)| (object.as_str(), wrong.as_slice())))
}
