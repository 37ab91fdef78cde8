//! The queries that a running agent answers, and in its place a support bundle, the cluster's objects or files.

use std::collections::BTreeMap;

use gateway_api::any_object::AnyObject;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainQuery;
use gateway_findings::report::Report;
use gateway_graph::Graph;
use gateway_inspect::levels::LogLevelList;
use gateway_inspect::resources::ResourceList;
use gateway_inspect::traffic::UnresponsiveProxy;
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_preview::report::Preview;
use gateway_proto::v1::{
    BootstrapRequest, GraphRequest, LogLevelsRequest, ProxiesRequest, RepresentationRequest, ResourcesRequest,
    StatusRequest, VersionResponse,
};
use gateway_reports::grouped_status::GroupedStatus;
use gateway_reports::proxies::ProxyList;
use gateway_trace::report::Trace;
use gateway_trace::request::Request as Traced;
use serde_json::Value;

/// A source of reports. A query fails when the agent is unreachable, times out, refuses or responds in an unknown
/// version, or when the bundle is damaged or lacks the data.
pub trait Queries {
    /// Explains objects.
    fn explain(&self, questions: &[ExplainQuery]) -> Result<Vec<Report>, Failure>;

    /// Gets the status rows for `request`.
    fn status(&self, request: StatusRequest) -> Result<GroupedStatus, Failure>;

    /// Gets the status rows. If slow proxies delay the response, `meanwhile` first receives the rows without their
    /// data.
    fn status_with_partial(
        &self,
        request: StatusRequest,
        _meanwhile: &mut dyn FnMut(GroupedStatus),
    ) -> Result<GroupedStatus, Failure> {
        self.status(request)
    }

    /// Gets the dependency graph.
    fn graph(&self, request: GraphRequest) -> Result<Graph, Failure>;

    /// Traces `request`.
    fn trace(&self, request: &Traced, gateway: Option<&ObjectKey>) -> Result<Trace, Failure>;

    /// Traces each of `requests`.
    fn traces(&self, requests: &[Traced], gateway: Option<&ObjectKey>) -> Result<Vec<Trace>, Failure> {
        requests.iter().map(|request| self.trace(request, gateway)).collect()
    }

    /// Previews the effect of applying `objects`.
    fn preview(&self, _objects: &[AnyObject]) -> Result<Preview, Failure> {
        Err(unsupported_query())
    }

    /// Lists the proxies of the Gateways of `request`.
    fn proxies(&self, _request: ProxiesRequest) -> Result<ProxyList, Failure> {
        Err(unsupported_query())
    }

    /// Gets the agent's version and API version.
    fn version(&self) -> Result<VersionResponse, Failure> {
        Err(unsupported_query())
    }

    /// Gets the resources that proxies have loaded or are served.
    fn resources(&self, _request: ResourcesRequest) -> Result<ResourceList, Failure> {
        Err(unsupported_query())
    }

    /// Gets the bootstraps by proxy, and the proxies that didn't respond.
    fn bootstraps(
        &self,
        _request: BootstrapRequest,
    ) -> Result<(BTreeMap<String, Value>, Vec<UnresponsiveProxy>), Failure> {
        Err(unsupported_query())
    }

    /// Gets the IR of a Gateway's fleet, or of all fleets.
    fn representation(&self, _request: RepresentationRequest) -> Result<Value, Failure> {
        Err(unsupported_query())
    }

    /// Gets the proxies' log levels, after changing them if the request says so.
    fn log_levels(&self, _request: LogLevelsRequest) -> Result<LogLevelList, Failure> {
        Err(unsupported_query())
    }
}

/// The manifest of an object that is previewed.
pub(super) fn manifest(object: &AnyObject) -> Result<Value, Failure> {
    object.manifest().map_err(|error| {
        let message = format!("{} {} can't be encoded: {error}", object.kind(), object.key());
        Failure::new(Exit::BadInput, message)
    })
}

/// The failure of a query that the bundle `name` can't answer.
pub(crate) fn needs_agent(name: impl std::fmt::Display) -> Failure {
    Failure::usage(format!(
        "{name} is a support bundle, and this query needs a running agent"
    ))
    .hint("remove --from")
}

fn unsupported_query() -> Failure {
    Failure::usage("this query needs a running agent")
}
