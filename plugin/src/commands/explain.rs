//! `explain`: why an object serves or doesn't, layer by layer.

use std::collections::BTreeSet;
use std::path::PathBuf;

use gateway_shared::reports;
use gateway_shared::reports::extension_kind::{as_typed, parse_type_and_name};
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::question::ExplainQuery;
use gateway_shared::reports::report::{Report, Verdict};
use gateway_shared::reports::shell::ShellCommand;
use gateway_shared::reports::status::{ObjectState, StatusRow, state_of};

use crate::args::explain::{Explain, FixMode};
use crate::args::output::{DocumentFormat, FailOn, Format};
use crate::args::selection::{ObjectArgument, targets_with_extension_kinds};
use crate::client::{QueryClient, local, report_gaps};
use crate::commands::fix::live::LiveCheck;
use crate::commands::{explain_xds, fix, status};
use crate::exit::{CommandResult, Exit, Failure};
use crate::fix_check::PlannedFix;
use crate::input::Reader;
use crate::render::printer::Printer;
use crate::render::report::report as as_text;
use crate::tree::fixes::TreeFixer;
use crate::tree::translation::{TranslatedCluster, TreeInput};

/// The word used instead of a type before the name of an Envoy resource.
const XDS: &str = "xds";

/// Explains each object.
///
/// # Errors
/// When an argument is invalid, files can't be read, or the agent doesn't respond.
pub fn run(args: &Explain, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Explain {
        object,
        scope,
        all,
        fix,
        yes,
        files,
        fail_on,
        agent,
        output,
        tree,
    } = args;
    if let [word, name] = object.as_slice()
        && word == XDS
    {
        return explain_xds::run(name, files, &tree.into(), agent, *output, reader, printer);
    }
    let targets = targets_with_extension_kinds(object).map_err(Failure::usage)?;
    let client = QueryClient::or_cluster_unless_files(files, agent, scope.namespace.as_deref(), printer)?;
    let default = client.as_ref().map_or("", QueryClient::namespace);
    // With -A or -l the objects have to be found first.
    let is_searched = scope.all_namespaces || !scope.selector.is_empty();
    let named = (!is_searched)
        .then(|| questions(targets, scope.namespace.as_deref().unwrap_or(default), *all))
        .transpose()?;
    if let Some(client) = client {
        let searched = || {
            questions_for_matches(
                &status::objects(object, scope, &client)?,
                &status::filter(object, scope, Some(&client))?,
                *all,
            )
        };
        let questions = named.map_or_else(searched, Ok)?;
        let mut reports = client.explain(&questions)?;
        client.add_pod_causes(&agent.connection, &mut reports);
        let at_least = report_gaps(reports.first().and_then(|report| report.source.as_ref()), printer);
        let files = files_of(&reports);
        match fix {
            Some(FixMode::Apply) if files.is_empty() => {
                let unfixed = reports
                    .iter()
                    .filter(|report| report.source.is_some() && report.fix().is_none());
                let at_least = unfixed
                    .map(|report| exit(report, true, *fail_on))
                    .fold(at_least, Exit::and);
                return Ok(fix::apply_to_cluster(&reports, &client, &agent.connection, *yes, printer)?.max(at_least));
            }
            Some(FixMode::Apply) => {
                let files = reader.all(&files).map_err(|failure| {
                    failure.hint(
                        "the file is on the agent's host: run the command there, or use --fix to print the change \
                         and make it by hand",
                    )
                })?;
                return fix::apply_to_files(&reports, &client, files, printer);
            }
            Some(FixMode::Print) => {
                let flags = (!files.is_empty()).then_some(agent);
                // For files, the printed command is `--fix=apply`, which makes the check.
                let check = |fix: &PlannedFix<'_>| match flags {
                    Some(_) => Ok(Vec::new()),
                    None => LiveCheck::new(&client)
                        .in_cluster(fix, &agent.connection)
                        .map(|it| it.reachable),
                };
                fix::print(&reports, *output, flags, check, printer)?;
            }
            None => print(&reports, *output, printer)?,
        }
        return Ok(reports
            .iter()
            .map(|report| exit(report, true, *fail_on))
            .fold(at_least, Exit::and));
    }
    let input = TreeInput::new(files, tree, scope.namespace.as_deref(), reader, printer)?;
    let tree = input.read(reader)?.select(agent.connection.cluster.as_deref())?;
    let questions = |cluster: &TranslatedCluster| {
        let searched = || {
            let filter = status::filter(object, scope, None)?;
            let filter = filter
                .resolve_extension_kinds(&cluster.outcome.config.extension_kinds())
                .map_err(Failure::usage)?;
            questions_for_matches(
                &reports::status::status(&cluster.context(), &filter).items,
                &filter,
                *all,
            )
        };
        local::questions(&named.clone().map_or_else(searched, Ok)?, &cluster.outcome.config)
    };
    let has_object = |cluster: &TranslatedCluster| {
        let exists = |it: &ExplainQuery| {
            cluster
                .outcome
                .resources
                .get(it.kind.kind(), &reports::resolve(&cluster.context(), it.kind, &it.key))
                .is_some()
        };
        questions(cluster).is_ok_and(|all| all.iter().any(exists))
    };
    let is_text = matches!(output, Format::Table | Format::Wide) && fix.is_none();
    let mut of_fixes = None;
    let exit = input.for_each(&tree, is_text, has_object, printer, |cluster, printer| {
        let context = cluster.context();
        let mut reports: Vec<Report> = questions(cluster)?
            .iter()
            .map(|question| reports::explain(question, &context))
            .collect();
        let findings = reports
            .iter_mut()
            .flat_map(|report| &mut report.layers)
            .flat_map(|layer| &mut layer.findings);
        findings.for_each(|finding| cluster.cluster.locate(finding));
        let mut fixer = TreeFixer::new(&input, &cluster.cluster, tree.piped.as_deref());
        match fix {
            Some(FixMode::Apply) => {
                let applied = fixer.apply(&fix::fixes(&reports, printer), printer)?;
                of_fixes = Some(applied.and(fix::exit_for_unfixed(&reports)));
            }
            Some(FixMode::Print) => fix::print(&reports, *output, None, |fix| fixer.check(fix), printer)?,
            None => print(&reports, *output, printer)?,
        }
        Ok(reports
            .iter()
            .map(|report| exit(report, false, *fail_on))
            .fold(Exit::Success, Exit::and))
    })?;
    Ok(of_fixes.unwrap_or(exit))
}

/// The questions for `targets`, each of which has to name one object. `namespace` is the default namespace.
pub(super) fn questions(
    targets: Vec<ObjectArgument>,
    namespace: &str,
    all: bool,
) -> Result<Vec<ExplainQuery>, Failure> {
    let question = |ObjectArgument { kind, name }: ObjectArgument| {
        let (word, typed) = as_typed(kind, name.as_deref());
        let (Some(name), Some(_)) = (&name, typed) else {
            let kind = word.to_lowercase();
            return Err(
                Failure::usage(format!("missing name for {kind}: use {kind}/NAME")).hint(format!(
                    "list every {kind}: {}",
                    ShellCommand::new("kubectl gateway status").argument(&kind)
                )),
            );
        };
        Ok(ExplainQuery {
            kind,
            key: kind.key(namespace, name),
            all,
        })
    };
    targets.into_iter().map(question).collect()
}

/// A question about each object of `rows`.
pub(super) fn questions_for_rows(rows: &[StatusRow], all: bool) -> Vec<ExplainQuery> {
    let objects: BTreeSet<_> = rows.iter().map(|row| &row.object).collect();
    let questions = objects.into_iter().map(|object| {
        let (kind, name) = parse_type_and_name(&object.kind, Some(&object.name));
        ExplainQuery {
            kind,
            key: kind.key(&object.namespace, &name.unwrap_or_default()),
            all,
        }
    });
    questions.collect()
}

/// A question about each object that a search found. Fails if a named object is missing, or nothing was found.
fn questions_for_matches(rows: &[StatusRow], filter: &Filter, all: bool) -> Result<Vec<ExplainQuery>, Failure> {
    let missing = status::missing(filter, rows.iter().map(|row| &row.object))
        .into_iter()
        .next();
    if let Some(what) = missing.or_else(|| rows.is_empty().then(|| "such object".to_owned())) {
        return Err(Failure::new(Exit::Problem, format!("there is no {what}"))
            .hint("list all objects: kubectl gateway status -A"));
    }
    Ok(questions_for_rows(rows, all))
}

/// The files that define the objects mentioned in `reports`, in the order in which they are applied.
fn files_of(reports: &[Report]) -> Vec<PathBuf> {
    let findings = reports
        .iter()
        .flat_map(|report| &report.layers)
        .flat_map(|layer| &layer.findings);
    let objects = reports
        .iter()
        .map(|report| &report.object)
        .chain(findings.map(|finding| &finding.object));
    let files = objects.filter_map(|object| Some(PathBuf::from(object.origin.as_ref()?.rsplit_once(':')?.0)));
    files.collect::<BTreeSet<_>>().into_iter().collect()
}

/// The exit code for a report: that of its row in `status`. An object of another controller, or a policy without a
/// target, doesn't fail a list, but here the user asked whether it serves.
fn exit(report: &Report, live: bool, fail_on: FailOn) -> Exit {
    match state_of(&report.layers, live).0 {
        ObjectState::Foreign => Exit::Problem,
        ObjectState::Warning if live && report.verdict == Verdict::Unknown && fail_on != FailOn::Warning => {
            Exit::Undetermined
        }
        state => status::exit(state, live, fail_on),
    }
}

/// Prints the reports.
pub(super) fn print(reports: &[Report], format: Format, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match format {
        Format::Table | Format::Wide => {
            let texts: Vec<String> = reports
                .iter()
                .map(|report| as_text(report, &style, format == Format::Wide))
                .collect();
            printer.data(&texts.join("\n"))
        }
        Format::Json => printer.documents(DocumentFormat::Json, reports),
        Format::Yaml => printer.documents(DocumentFormat::Yaml, reports),
        Format::Name => printer.names(reports.iter().map(|report| &report.object)),
    }
}
