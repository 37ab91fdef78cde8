//! `status`: every object in one line, worst first.

use std::collections::BTreeSet;

use gateway_shared::proto::v1::{self as proto, StatusRequest};
use gateway_shared::reports::extension_kind::{EXTENSION, as_typed, query_matches};
use gateway_shared::reports::filter::{Filter, LabelTerm};
use gateway_shared::reports::question::ExplainKind;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::status::{self, ObjectState, StatusList, StatusRow};

use super::watch::watch;
use crate::args::output::FailOn;
use crate::args::output::{DocumentFormat, Format};
use crate::args::selection::{ObjectArgument, ScopeFlags, targets_with_extension_kinds};
use crate::args::status::Status;
use crate::client::{QueryClient, report_gaps, target};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::render::printer::Printer;
use crate::render::status::{changed_rows, early_rows, remaining_rows, table};
use crate::tree::translation::{TranslatedCluster, TreeInput};

/// Lists the requested objects.
///
/// # Errors
/// When an argument is invalid, files can't be read, or the agent doesn't respond.
pub fn run(args: &Status, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Status {
        object,
        scope,
        watch: is_watching,
        files,
        fail_on,
        agent,
        output,
        tree,
    } = args;
    let Some(client) = QueryClient::or_cluster_unless_files(files, agent, scope.namespace.as_deref(), printer)? else {
        let filter = filter(object, scope, None)?;
        let input = TreeInput::new(files, tree, scope.namespace.as_deref(), reader, printer)?;
        let tree = input.read(reader)?.select(agent.connection.cluster.as_deref())?;
        let list = |cluster: &TranslatedCluster| {
            let filter = filter
                .clone()
                .resolve_extension_kinds(&cluster.outcome.config.extension_kinds());
            filter
                .map(|filter| (status::status(&cluster.context(), &filter), filter))
                .map_err(Failure::usage)
        };
        let has_rows = |cluster: &TranslatedCluster| list(cluster).is_ok_and(|(list, _)| !list.items.is_empty());
        return input.for_each(
            &tree,
            matches!(output, Format::Table | Format::Wide),
            has_rows,
            printer,
            |cluster, printer| {
                let (list, filter) = list(cluster)?;
                show(None, &list, &filter, *output, printer)?;
                Ok(exit_of_list(&list, &filter, false, *fail_on, printer))
            },
        );
    };
    let filter = filter(object, scope, Some(&client))?;
    let request = request(&filter, scope);
    let style = printer.style;
    let wide = *output == Format::Wide;
    // The rows already printed from the partial response.
    let mut shown: Option<Vec<StatusRow>> = None;
    let mut meanwhile = |early: StatusList| {
        if !early.items.is_empty() && printer.data(&early_rows(&early, &style, wide)).is_ok() {
            shown = Some(early.items.into_iter().filter(StatusRow::is_final).collect());
        }
    };
    let list = match output {
        Format::Table | Format::Wide => client.status_with_partial(request.clone(), &mut meanwhile)?,
        Format::Json | Format::Yaml | Format::Name => client.status(request.clone())?,
    };
    let at_least = report_gaps(list.source.as_ref(), printer);
    show(shown.as_deref(), &list, &filter, *output, printer)?;
    if *is_watching {
        let show = |before: &_, now: &_, printer: &mut Printer<'_>| print_changes(before, now, *output, printer);
        let ask = || {
            client.refresh();
            client.status(request.clone())
        };
        return watch(list, ask, show, printer);
    }
    Ok(exit_of_list(&list, &filter, true, *fail_on, printer).and(at_least))
}

/// Prints `list`, and says on stderr what it lacks.
fn show(
    shown: Option<&[StatusRow]>,
    list: &StatusList,
    filter: &Filter,
    format: Format,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    for what in &list.hidden {
        printer.note(&format!("not shown: {what}"));
    }
    if list.items.is_empty() && (list.source.is_none() || list.hidden.is_empty()) {
        let place = filter
            .namespace
            .as_ref()
            .map(|namespace| format!("in namespace {namespace}"));
        printer.note(&format!("nothing found {}", place.as_deref().unwrap_or("anywhere")));
    }
    print(shown, list, format, printer)
}

/// The exit code for `list`. Names on stderr the objects of `filter` that it lacks.
fn exit_of_list(list: &StatusList, filter: &Filter, live: bool, fail_on: FailOn, printer: &mut Printer<'_>) -> Exit {
    let missing = missing(filter, list.items.iter().map(|row| &row.object));
    for missing in &missing {
        printer.note(&not_found_message(
            missing,
            list.source.is_some() && !list.hidden.is_empty(),
        ));
    }
    let nothing = match (missing.is_empty(), list.hidden.is_empty()) {
        // Objects that are hidden from the user don't affect the exit code.
        (true, _) if !list.items.is_empty() => Exit::Success,
        (_, false) => Exit::Undetermined,
        (false, true) => Exit::Problem,
        (true, true) => Exit::Success,
    };
    list.items
        .iter()
        .map(|row| exit(row.state, live, fail_on))
        .fold(nothing, Exit::and)
}

/// Says that the object `what` isn't in an answer, which it may be missing from only because it `is_unread`.
pub(super) fn not_found_message(what: &str, is_unread: bool) -> String {
    if is_unread {
        format!("it is unknown whether there is a {what}")
    } else {
        format!("there is no {what}")
    }
}

/// The filter that the arguments and flags describe.
pub(super) fn filter(
    words: &[String],
    scope: &ScopeFlags,
    client: Option<&QueryClient<'_>>,
) -> Result<Filter, Failure> {
    let mut filter = Filter {
        namespace: scope.namespace_or(client.map(QueryClient::namespace)),
        labels: LabelTerm::parse_all(&scope.selector).map_err(Failure::usage)?,
        ..Filter::default()
    };
    for ObjectArgument { kind, name } in targets_with_extension_kinds(words).map_err(Failure::usage)? {
        filter.objects.push((kind, name));
    }
    Ok(filter)
}

/// The API request for `filter`.
fn request(filter: &Filter, scope: &ScopeFlags) -> StatusRequest {
    StatusRequest {
        targets: api_targets(filter),
        namespace: filter.namespace.clone(),
        selector: scope.selector.clone(),
        at_once: false,
    }
}

/// The agent's status rows that match the arguments and flags.
pub(super) fn objects(
    words: &[String],
    scope: &ScopeFlags,
    client: &QueryClient<'_>,
) -> Result<Vec<StatusRow>, Failure> {
    let filter = filter(words, scope, Some(client))?;
    let list = client.status(StatusRequest {
        at_once: true,
        ..request(&filter, scope)
    })?;
    let is_short = list.items.is_empty() || !missing(&filter, list.items.iter().map(|row| &row.object)).is_empty();
    match list.hidden.first().filter(|_| is_short && list.source.is_some()) {
        Some(what) => Err(
            Failure::new(Exit::Undetermined, not_found_message("matching object", true))
                .hint(format!("not read: {what}")),
        ),
        None => Ok(list.items),
    }
}

/// The rows of the objects that `words` and `scope` select, with their live verdict.
pub(super) fn verdicts(
    words: &[String],
    scope: &ScopeFlags,
    client: &QueryClient<'_>,
) -> Result<Vec<StatusRow>, Failure> {
    Ok(client
        .status(request(&filter(words, scope, Some(client))?, scope))?
        .items)
}

/// The objects that `filter` names, as API targets.
pub(super) fn api_targets(filter: &Filter) -> Vec<proto::Target> {
    filter
        .objects
        .iter()
        .map(|(kind, name)| target(*kind, "", name.as_deref()))
        .collect()
}

/// The objects that `filter` names and that aren't among `seen`, by kind and name.
pub(super) fn missing<'s>(filter: &Filter, seen: impl Iterator<Item = &'s ReportedObject> + Clone) -> Vec<String> {
    let is_there = |(kind, name): &&(ExplainKind, Option<String>)| {
        let Some(name) = name else { return true };
        seen.clone().any(|it| match *kind {
            EXTENSION => query_matches(name, &it.kind, &it.name),
            kind => it.kind == kind.kind() && it.name == *name,
        })
    };
    let missing = filter.objects.iter().filter(|object| !is_there(object));
    let named = missing.filter_map(|(kind, name)| match as_typed(*kind, name.as_deref()) {
        (kind, Some(name)) => Some(format!("{kind} {name}")),
        (_, None) => None,
    });
    named.collect()
}

/// The exit code for an object in this state, with `--fail-on`.
pub(super) const fn exit(state: ObjectState, live: bool, fail_on: FailOn) -> Exit {
    match (state, fail_on) {
        (ObjectState::Warning, FailOn::Warning) => Exit::Problem,
        _ => Exit::of(state, live),
    }
}

/// Prints the list; as a table, without the rows that were `shown` already.
fn print(
    shown: Option<&[StatusRow]>,
    list: &StatusList,
    format: Format,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let style = printer.style;
    let wide = format == Format::Wide;
    match (format, shown) {
        (Format::Table | Format::Wide, None) => printer.data(&table(list, &style, wide)),
        (Format::Table | Format::Wide, Some(shown)) => printer.data(&remaining_rows(shown, list, &style, wide)),
        (Format::Json, _) => printer.document(DocumentFormat::Json, list),
        (Format::Yaml, None) => printer.document(DocumentFormat::Yaml, list),
        (Format::Yaml, Some(_)) => printer
            .data("---\n")
            .and_then(|()| printer.document(DocumentFormat::Yaml, list)),
        (Format::Name, _) => printer.names(
            changed_rows(shown.unwrap_or_default(), list)
                .into_iter()
                .map(|row| &row.object),
        ),
    }
}

/// Prints what changed between `before` and `now`, if anything.
fn print_changes(
    before: &StatusList,
    now: &StatusList,
    format: Format,
    printer: &mut Printer<'_>,
) -> Result<(), Failure> {
    let objects = |list: &StatusList| {
        list.items
            .iter()
            .map(|row| row.object.to_string())
            .collect::<BTreeSet<_>>()
    };
    objects(before)
        .difference(&objects(now))
        .for_each(|object| printer.note(&format!("{object} was deleted")));
    if before.items.len() == now.items.len() && changed_rows(&before.items, now).is_empty() {
        return Ok(());
    }
    print(Some(&before.items), now, format, printer)
}
