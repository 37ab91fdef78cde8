//! Answers queries from one cluster of a tree of files.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainQuery;
use gateway_findings::report::Report;
use gateway_graph::Graph;
use gateway_plugin_input::exit::Failure;
use gateway_proto::v1::{GraphRequest, StatusRequest};
use gateway_reports::explain;
use gateway_reports::facts::ExplainContext;
use gateway_reports::grouped_status::GroupedStatus;
use gateway_trace::gaps;
use gateway_trace::report::Trace;
use gateway_trace::request::Request;

use super::local;
use super::queries::Queries;
use crate::repository::translation::TranslatedCluster;

/// A translated cluster as a source.
pub(crate) struct FileQueries<'c> {
    translated: &'c TranslatedCluster,
    pub(crate) context: ExplainContext<'c>,
}

impl<'c> FileQueries<'c> {
    pub(crate) fn new(translated: &'c TranslatedCluster) -> Self {
        Self {
            translated,
            context: translated.context(),
        }
    }
}

impl Queries for FileQueries<'_> {
    /// Each finding has the file and line of its field.
    fn explain(&self, questions: &[ExplainQuery]) -> Result<Vec<Report>, Failure> {
        let mut reports = Vec::new();
        for question in local::questions(questions, &self.context.outcome.config)? {
            let mut report = explain(&question, &self.context);
            for finding in report.layers.iter_mut().flat_map(|layer| &mut layer.findings) {
                self.translated.cluster.locate(finding);
            }
            reports.push(report);
        }
        Ok(reports)
    }

    fn status(&self, request: StatusRequest) -> Result<GroupedStatus, Failure> {
        let config = &self.context.outcome.config;
        let filter = local::filter(&request.targets, request.namespace.as_ref(), &request.selector, config)?;
        Ok(GroupedStatus::new(&self.context, &filter))
    }

    fn graph(&self, request: GraphRequest) -> Result<Graph, Failure> {
        let config = &self.context.outcome.config;
        let filter = local::filter(&request.targets, request.namespace.as_ref(), &request.selector, config)?;
        Ok(local::graph(&self.context, &filter, request.limit))
    }

    fn trace(&self, request: &Request, gateway: Option<&ObjectKey>) -> Result<Trace, Failure> {
        let mut trace = local::trace(&self.context, request, gateway)?;
        gaps::end_at_approximate_route(&self.context, &mut trace);
        Ok(trace)
    }
}
