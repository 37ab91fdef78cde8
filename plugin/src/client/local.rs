//! Answers from a translation that the plugin made itself: of files, of a support bundle or of a cluster's objects.

use std::cell::RefCell;

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::extension_kind::parse_type_and_name;
use gateway_findings::query::ExplainQuery;
use gateway_graph::{self as graph, Graph, ReadableObjects, Selection};
use gateway_ir::values::regular_expression::cache::ExpressionCache;
use gateway_plugin_input::exit::Failure;
use gateway_proto::v1::Target;
use gateway_reports::facts::ExplainContext;
use gateway_reports::filter::{Filter, parse_selector};
use gateway_trace::report::Trace;
use gateway_trace::request::Request;
use gateway_trace::{self as trace, AmbiguousGateway};

/// The filter of a list request, for a control plane with `config`.
pub(crate) fn filter(
    targets: &[Target],
    namespace: Option<&String>,
    selector: &str,
    config: &Config,
) -> Result<Filter, Failure> {
    let objects = targets
        .iter()
        .map(|target| parse_type_and_name(&target.kind, target.name.as_deref()))
        .collect();
    let labels = parse_selector(selector).map_err(Failure::usage)?;
    let filter = Filter {
        objects,
        namespace: namespace.cloned(),
        labels,
    };
    filter
        .resolve_extension_kinds(&config.extension_kinds())
        .map_err(Failure::absent)
}

/// `questions`, with their types resolved among those of the extension servers in `config`.
pub(crate) fn questions(questions: &[ExplainQuery], config: &Config) -> Result<Vec<ExplainQuery>, Failure> {
    let kinds = config.extension_kinds();
    questions
        .iter()
        .map(|question| question.clone().resolve_extension_kind(&kinds).map_err(Failure::absent))
        .collect()
}

/// The graph of the objects that match `filter`, with at most `limit` nodes in a tier unless that is 0.
pub(crate) fn graph(context: &ExplainContext<'_>, filter: &Filter, limit: u32) -> Graph {
    let limit = match limit {
        0 => usize::MAX,
        limit => usize::try_from(limit).unwrap_or(usize::MAX),
    };
    let selection = Selection::new(context, filter, ReadableObjects::Everything);
    graph::graph(context, &selection, limit)
}

/// Like [`trace`], for a client that makes a context for each request, and keeps the compiled `expressions` itself.
pub(crate) fn trace_with_expressions(
    context: &mut ExplainContext<'_>,
    expressions: &RefCell<ExpressionCache>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, Failure> {
    context.traces.expressions = expressions.take();
    let traced = trace(context, request, gateway);
    expressions.replace(std::mem::take(&mut context.traces.expressions));
    traced
}

/// Traces `request`.
pub(crate) fn trace(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, Failure> {
    trace::trace(context, request, gateway).map_err(|AmbiguousGateway(gateways)| {
        let names: Vec<String> = gateways.iter().map(ToString::to_string).collect();
        Failure::usage(format!("the request matches several Gateways: {}", names.join(", ")))
            .hint("choose one: --gateway NAMESPACE/NAME")
    })
}
