//! `analyze` and `diff`: preview the effect of applying manifests.

mod files;

use std::collections::BTreeMap;
use std::path::PathBuf;

use gateway_shared::preview::report::{ChangeKind, FindingState, Migration, Preview, PreviewFinding};
use gateway_shared::reports::findings::{CATALOGUE, FILE_BROKEN};
use gateway_shared::reports::report::Severity;
use gateway_shared::reports::words::list;

use crate::args::output::{DocumentFormat, FailOn};
use crate::args::preview::{Analyze, CLUSTER, Diff, PreviewFlags, PreviewFormat};
use crate::args::source::{AgentFlags, FileFlags};
use crate::client::{QueryClient, report_gaps};
use crate::cluster;
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::installation::checks::{self, Differences};
use crate::render::junit::junit;
use crate::render::preview::coverage::coverage;
use crate::render::preview::{changes, findings, full_cause};
use crate::render::printer::Printer;
use crate::render::sarif::sarif;
use crate::render::style::Style;
use crate::tree::cluster::TreeCluster;
use crate::tree::translation::TreeInput;

/// Reports what is wrong with manifests, or what they would break and fix. In a cluster without an agent it also
/// reports what a migration would change, and needs no manifests.
///
/// # Errors
/// When no files are given, they contain no object, or the agent doesn't respond.
pub fn analyze(args: &Analyze, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Analyze { against, manifests } = args;
    let PreviewFlags {
        paths, files, agent, ..
    } = manifests;
    let has_files = !files.is_empty() || !paths.is_empty();
    let is_compared = (against.is_some() || agent.from.is_some()) && has_files;
    let against = against
        .as_deref()
        .or_else(|| (is_compared || !has_files).then_some(CLUSTER));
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
    let PreviewFlags {
        paths,
        files,
        namespace,
        suppress,
        fail_on,
        agent,
        output,
        tree,
    } = manifests;
    let files = &FileFlags {
        filename: [&**paths, &files.filename].concat(),
        ..files.clone()
    };
    if files.is_empty() && !(is_analysis && cluster::is_configured(&agent.connection)) {
        return Err(no_manifests());
    }
    let is_known = |code: &&String| CATALOGUE.iter().any(|it| it.code().eq_ignore_ascii_case(code));
    if let Some(code) = suppress.iter().find(|code| !is_known(code)) {
        return Err(Failure::usage(format!(
            "unknown finding code {code}: see docs/findings.md"
        )));
    }
    let mut input = TreeInput::new(files, tree, namespace.namespace.as_deref(), reader, printer)?;
    let earlier = against
        .filter(|place| *place != CLUSTER)
        .map(|place| files::earlier_tree(place, &input, reader))
        .transpose()?
        .flatten();
    let mut preview = match against.filter(|_| earlier.is_none()) {
        Some(place) => {
            let agent = comparison_source(place, agent);
            let client = QueryClient::new(&agent)?.or_cluster(&agent, input.namespace, printer)?;
            input.namespace = input.namespace.or(Some(client.namespace()));
            against_agent(&input, &client, is_analysis, reader, printer)?
        }
        None => {
            let tree = input.read(reader)?;
            let name = agent.connection.cluster.as_deref();
            let tree = tree.select(name)?;
            let earlier = earlier.and_then(|it| it.select(name).ok());
            tree.clusters
                .iter()
                .for_each(|cluster| warn_of_configuration(cluster, printer));
            files::preview(&tree, earlier.as_ref(), files)
        }
    };
    preview.suppress(suppress);

    let at_least = report_gaps(preview.source.as_ref(), printer);
    preview
        .hidden
        .iter()
        .for_each(|what| printer.note(&format!("not shown: {what}")));
    let style = printer.style;
    let is_text = matches!(output, PreviewFormat::Table | PreviewFormat::Wide);
    // A result from files alone ends with what it covers.
    let mut ending = coverage(&preview);
    let mut notes = Vec::new();
    if !is_text || preview.checked.is_empty() {
        std::mem::swap(&mut ending, &mut notes);
    }
    notes.iter().for_each(|line| printer.note(line));
    match output {
        PreviewFormat::Table | PreviewFormat::Wide => {
            printer.data(&draw(&preview, &style, *output == PreviewFormat::Wide))?;
            ending
                .iter()
                .try_for_each(|line| printer.data(&format_line!("{line}")))?;
        }
        PreviewFormat::Json => printer.document(DocumentFormat::Json, &preview)?,
        PreviewFormat::Yaml => printer.document(DocumentFormat::Yaml, &preview)?,
        PreviewFormat::Name => {
            let changed = preview
                .objects
                .iter()
                .filter(|it| against.is_some() && it.change != ChangeKind::Unchanged);
            let new = preview
                .findings
                .iter()
                .filter(|it| it.state == FindingState::New && it.suppressed.is_none());
            printer.names(changed.map(|it| &it.object).chain(new.map(|it| &it.finding.object)))?;
        }
        PreviewFormat::Junit => printer.data(&junit_report(&preview))?,
        PreviewFormat::Sarif => printer.document(DocumentFormat::Json, &sarif(&preview))?,
    }
    let is_new_warning = |it: &PreviewFinding| {
        it.state == FindingState::New && it.suppressed.is_none() && it.finding.severity == Severity::Warning
    };
    let differs = preview
        .migration
        .as_ref()
        .is_some_and(|migration| !migration.differences.is_empty());
    let warns = *fail_on == FailOn::Warning && (differs || preview.findings.iter().any(is_new_warning));
    // Without manifests, the migration is what was asked for.
    let is_open = files.is_empty() && preview.migration.as_ref().is_some_and(|it| it.unknown.is_some());
    let at_least = if is_open { Exit::Undetermined } else { at_least };
    let is_invalid = |it: &PreviewFinding| {
        it.state == FindingState::New && it.suppressed.is_none() && it.finding.code == FILE_BROKEN.code()
    };
    Ok(at_least.max(
        match (preview.findings.iter().any(is_invalid), preview.is_worse() || warns) {
            (true, _) => Exit::BadInput,
            (false, true) => Exit::Problem,
            (false, false) => Exit::Success,
        },
    ))
}

fn no_manifests() -> Failure {
    Failure::usage("no manifests given. Pass files, directories or `-`: -f manifests/")
}

fn warn_of_configuration(cluster: &TreeCluster, printer: &mut Printer<'_>) {
    cluster
        .configuration_warnings
        .iter()
        .for_each(|warning| printer.warning(&warning.to_string()));
}

/// The preview of the files of `input` on top of the objects that `client` has.
fn against_agent(
    input: &TreeInput<'_>,
    client: &QueryClient<'_>,
    is_analysis: bool,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<Preview, Failure> {
    let (mut clusters, skipped) = match (input.files.is_empty(), client.direct()) {
        (false, _) => input.read(reader).map(|tree| (tree.clusters, tree.skipped))?,
        (true, Some(_)) => Default::default(),
        (true, None) => {
            return Err(no_manifests().hint("or list the problems of what is applied: kubectl gateway status -A"));
        }
    };
    if clusters.len() > 1 {
        let names = list(clusters.iter().map(|it| &it.name), "and");
        return Err(Failure::usage(format!("the files have several clusters: {names}"))
            .hint("pass the directory of one, or compare all with another revision: --against REVISION"));
    }
    let mut cluster = clusters.pop().unwrap_or_default();
    // The running cluster has what the files only lead one to expect, and its own configuration.
    cluster
        .findings
        .retain(|it| cluster.expected.findings.iter().all(|of_expected| of_expected != it));
    cluster.assumed.retain(|it| cluster.assumed_variables.contains(it));
    warn_of_configuration(&cluster, printer);
    let (objects, findings) = files::admit(&cluster);
    let mut preview = Preview {
        skipped,
        access: None,
        ..client.preview(&objects)?
    };
    preview.migration = client
        .direct()
        .filter(|_| is_analysis)
        .and_then(|direct| direct.migration().transpose())
        .map(migration);
    files::complete(&mut preview, &cluster, findings);
    Ok(preview)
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
    let behavior = found
        .notices
        .iter()
        .map(|it| format!("{}: {}", list(&it.objects, "and"), it.change))
        .collect();
    Migration {
        differences: checks::document(&[], &found).differences,
        behavior,
        unknown,
    }
}

/// The agent to compare against: the one that the flags select, or the archive at `place`.
fn comparison_source(place: &str, agent: &AgentFlags) -> AgentFlags {
    let from = if place == CLUSTER {
        agent.from.clone()
    } else {
        Some(PathBuf::from(place))
    };
    AgentFlags { from, ..agent.clone() }
}

/// A JUnit report with one test case per object, which fails for each new error.
fn junit_report(preview: &Preview) -> String {
    let mut results: BTreeMap<String, Vec<String>> = preview
        .objects
        .iter()
        .map(|applied| (applied.object.to_string(), Vec::new()))
        .collect();
    for PreviewFinding {
        state,
        suppressed,
        finding,
    } in &preview.findings
    {
        if *state == FindingState::New && suppressed.is_none() && finding.severity == Severity::Error {
            let place = finding
                .object
                .origin
                .as_ref()
                .map(|origin| format!("{origin}: "))
                .unwrap_or_default();
            let path = finding
                .path
                .as_ref()
                .map(|path| format!("{path}: "))
                .unwrap_or_default();
            let text = format!("{place}{path}{} ({})", full_cause(finding), finding.code);
            results.entry(finding.object.to_string()).or_default().push(text);
        }
    }
    junit(
        "manifests",
        results
            .iter()
            .map(|(object, wrong)| (object.as_str(), wrong.as_slice())),
    )
}
