//! `graph`: the dependencies between objects, as a tree, an SVG picture, Mermaid or DOT.

use gateway_shared::proto::v1::GraphRequest;
use gateway_shared::reports::facts::Facts;
use gateway_shared::reports::graph::{Graph as Drawn, Node, picture};
use gateway_shared::reports::report::LayerName;
use gateway_shared::reports::status::State;

use crate::args::output::Document;
use crate::args::visual::graph::{Drawing, Graph};
use crate::client::{Live, local, tell_gaps};
use crate::commands::status::{absent, asked_for, filter, missing, usage};
use crate::exit::{Exit, Failure, Outcome};
use crate::input::Reader;
use crate::offline;
use crate::render::graph::{dot, mermaid, tree};
use crate::render::printer::Printer;

/// How many objects per tier are shown individually without `--all`, so that the picture fits on a page.
const SHOWN: u32 = 30;

/// Draws the requested objects, with their neighbours.
///
/// # Errors
/// When an argument is invalid, files can't be read, or the agent doesn't respond.
pub fn run(asked: &Graph, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Outcome {
    let Graph { object, scope, all, files, agent, output } = asked;
    let running = Live::or_cluster_unless(files, agent, scope.namespace.as_deref(), printer)?;
    let live = running.is_some();
    let mut filter = filter(object, scope, running.as_ref())?;
    let limit = if *all || matches!(output, Drawing::Json | Drawing::Yaml | Drawing::Name) { 0 } else { SHOWN };
    let (drawn, offline) = if let Some(running) = running {
        let request = GraphRequest {
            targets: asked_for(&filter),
            namespace: filter.namespace.clone(),
            limit,
            selector: scope.selector.clone(),
        };
        (running.graph(request)?, None)
    } else {
        let offline = offline::as_applied(files, scope.namespace.as_deref(), reader, printer)?;
        let facts = Facts::new(&offline.outcome, &offline.sources, None);
        filter = filter.among(&offline.configuration.settings.extension_kinds()).map_err(usage)?;
        (local::graph(&facts, &filter, limit), Some(offline))
    };
    let at_least = tell_gaps(drawn.source.as_ref(), printer);
    let is_partial = drawn.source.is_some() && !drawn.hidden.is_empty();
    for what in &drawn.hidden {
        printer.note(&format!("not shown: {what}"));
    }
    if drawn.nodes.is_empty() && !is_partial {
        let place = filter.namespace.as_ref().map(|namespace| format!(" in namespace {namespace}"));
        printer.note(&format!("nothing found{}", place.unwrap_or_default()));
    }
    print(&drawn, *output, printer)?;
    let missing = missing(&filter, drawn.nodes.iter().filter_map(|node| node.object.as_ref()));
    missing.iter().for_each(|missing| printer.note(&absent(missing, is_partial)));
    let absent = match (missing.is_empty(), drawn.hidden.is_empty()) {
        (true, _) => Exit::Fine,
        (false, true) => Exit::Problem,
        (false, false) => Exit::Undetermined,
    };
    // Objects that are hidden from the user, such as a GatewayClass they may not read, don't affect the exit code.
    // Without an agent they do, because nothing else vouches for the objects below them.
    let is_unread = |node: &&Node| {
        !drawn.hidden.is_empty()
            && !is_partial
            && node.state == State::Unknown
            && node.layer == Some(LayerName::Attachment)
    };
    let told = drawn.nodes.iter().filter(|node| !is_unread(node));
    let worst = told.map(|node| Exit::of(node.state, live)).fold(absent.and(at_least), Exit::and);
    Ok(offline.map_or(worst, |offline| offline.exit(worst)))
}

fn print(drawn: &Drawn, output: Drawing, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match output {
        Drawing::Tree => printer.data(&tree(drawn, &style)),
        Drawing::Svg => printer.data(&picture::file(drawn)),
        Drawing::Mermaid => printer.data(&mermaid(drawn)),
        Drawing::Dot => printer.data(&dot(drawn)),
        Drawing::Json => printer.document(Document::Json, drawn),
        Drawing::Yaml => printer.document(Document::Yaml, drawn),
        Drawing::Name => printer.names(drawn.nodes.iter().filter_map(|node| node.object.as_ref())),
    }
}
