//! `graph`: the dependencies between objects, as a tree, an SVG picture, Mermaid or DOT.

use gateway_shared::proto::v1::GraphRequest;
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::graph::{Graph as Drawn, Node, picture};
use gateway_shared::reports::report::LayerName;
use gateway_shared::reports::status::ObjectState;

use crate::args::output::DocumentFormat;
use crate::args::visual::graph::{Graph, GraphFormat};
use crate::client::{QueryClient, local, report_gaps};
use crate::commands::status::{api_targets, filter, missing, not_found_message};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::render::graph::{dot, mermaid, tree};
use crate::render::printer::Printer;
use crate::tree::translation::TreeInput;

/// How many objects per tier are shown individually without `--all`, so that the picture fits on a page.
const MAX_NODES_PER_TIER: u32 = 30;

/// Draws the requested objects, with their neighbours.
///
/// # Errors
/// When an argument is invalid, files can't be read, or the agent doesn't respond.
pub fn run(args: &Graph, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Graph {
        object,
        scope,
        all,
        files,
        agent,
        output,
        tree,
    } = args;
    let client = QueryClient::or_cluster_unless_files(files, agent, scope.namespace.as_deref(), printer)?;
    let filter = filter(object, scope, client.as_ref())?;
    let limit = if *all || matches!(output, GraphFormat::Json | GraphFormat::Yaml | GraphFormat::Name) {
        0
    } else {
        MAX_NODES_PER_TIER
    };
    let Some(client) = client else {
        let input = TreeInput::new(files, tree, scope.namespace.as_deref(), reader, printer)?;
        let tree = input.read(reader)?.select(agent.connection.cluster.as_deref())?;
        return input.for_each(
            &tree,
            *output == GraphFormat::Tree,
            |_| true,
            printer,
            |cluster, printer| {
                let filter = filter
                    .clone()
                    .resolve_extension_kinds(&cluster.outcome.config.extension_kinds())
                    .map_err(Failure::usage)?;
                show(
                    &local::graph(&cluster.context(), &filter, limit),
                    &filter,
                    false,
                    *output,
                    printer,
                )
            },
        );
    };
    let targets = api_targets(&filter);
    let namespace = filter.namespace.clone();
    let selector = scope.selector.clone();
    show(
        &client.graph(GraphRequest {
            targets,
            namespace,
            limit,
            selector,
        })?,
        &filter,
        true,
        *output,
        printer,
    )
}

/// Prints `drawn`, and says on stderr what it lacks.
fn show(drawn: &Drawn, filter: &Filter, live: bool, output: GraphFormat, printer: &mut Printer<'_>) -> CommandResult {
    let at_least = report_gaps(drawn.source.as_ref(), printer);
    let is_partial = drawn.source.is_some() && !drawn.hidden.is_empty();
    for what in &drawn.hidden {
        printer.note(&format!("not shown: {what}"));
    }
    if drawn.nodes.is_empty() && !is_partial {
        let place = filter
            .namespace
            .as_ref()
            .map(|namespace| format!(" in namespace {namespace}"));
        printer.note(&format!("nothing found{}", place.unwrap_or_default()));
    }
    print(drawn, output, printer)?;
    let missing = missing(filter, drawn.nodes.iter().filter_map(|node| node.object.as_ref()));
    missing
        .iter()
        .for_each(|missing| printer.note(&not_found_message(missing, is_partial)));
    let absent = match (missing.is_empty(), drawn.hidden.is_empty()) {
        (true, _) => Exit::Success,
        (false, true) => Exit::Problem,
        (false, false) => Exit::Undetermined,
    };
    // Objects that are hidden from the user, such as a GatewayClass they may not read, don't affect the exit code.
    // Without an agent they do, because nothing else vouches for the objects below them.
    let is_unread = |node: &&Node| {
        !drawn.hidden.is_empty()
            && !is_partial
            && node.state == ObjectState::Unknown
            && node.layer == Some(LayerName::Attachment)
    };
    let readable = drawn.nodes.iter().filter(|node| !is_unread(node));
    Ok(readable
        .map(|node| Exit::of(node.state, live))
        .fold(absent.and(at_least), Exit::and))
}

fn print(drawn: &Drawn, output: GraphFormat, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match output {
        GraphFormat::Tree => printer.data(&tree(drawn, &style)),
        GraphFormat::Svg => printer.data(&picture::file(drawn)),
        GraphFormat::Mermaid => printer.data(&mermaid(drawn)),
        GraphFormat::Dot => printer.data(&dot(drawn)),
        GraphFormat::Json => printer.document(DocumentFormat::Json, drawn),
        GraphFormat::Yaml => printer.document(DocumentFormat::Yaml, drawn),
        GraphFormat::Name => printer.names(drawn.nodes.iter().filter_map(|node| node.object.as_ref())),
    }
}
