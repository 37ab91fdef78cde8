//! The frozen `Trace`, and the functions that make one or add live results to it.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::fix::Fix;
use gateway_findings::report::{ReportSource, ReportedObject};
use gateway_legacy::AddLinks as _;
use gateway_reports::facts::ExplainContext;
use gateway_trace::AmbiguousGateway;
use gateway_trace::live::{self, AddressFailure, ProbeResult, ProxyResult};
use gateway_trace::report::{
    self as current, ExpectedResponse, FilterStep, HostResolution, LiveResult, Rating, Requirement, RouteCandidate,
    TracedBackend, UpstreamRequest,
};
use gateway_trace::request::Request;

use super::findings::Finding;
use super::frozen::{Frozen, counterpart, frozen, json_of_current};

json_of_current!(Trace);

frozen! {
    /// Where one request goes, and what answers it.
    #[derive(Clone, Debug, PartialEq, Eq)]
    struct Trace of current::Trace {
        /// [`API_VERSION`].
        api_version: String,
        /// `Trace`.
        kind: String,
        /// The request that was traced.
        request: Request,
        /// The key of the fleet it arrives at; empty if no Gateway listens on its port.
        fleet: String,
        /// The known addresses of that fleet.
        addresses: Vec<String>,
        /// The Gateway it arrives at.
        gateway: Option<ReportedObject>,
        /// The port that clients use instead of the listener's, if the Gateway's Service has the type NodePort.
        node_port: Option<i64>,
        /// The only client addresses that the Gateway's load balancer admits; empty for all.
        source_ranges: Vec<String>,
        /// The controller of that Gateway, if it is another one. The trace then follows Gateway API alone.
        controller: Option<String>,
        /// The Gateway's listener, by name.
        listener: String,
        /// What the listener requires of a connection.
        requires: Vec<Requirement>,
        /// The domain of the virtual host that matches.
        host: Option<String>,
        /// How many routes that host has.
        routes: usize,
        /// The routes in Envoy's order: the one that takes the request, the ones before it, and later ones that also match.
        considered: Vec<RouteCandidate>,
        /// The client address that policies use, if a header can determine it.
        client: Option<String>,
        /// What the HTTP filters do with it, in filter chain order.
        filters: Vec<FilterStep>,
        /// The changes to headers, path and host, one line each.
        changes: Vec<String>,
        /// The backends it may go to.
        backends: Vec<TracedBackend>,
        /// The request as a backend sees it; absent if it reaches none.
        sent: Option<UpstreamRequest>,
        /// The expected response.
        answer: ExpectedResponse,
        /// Why the request fails.
        cause: Option<String>,
        /// Suggested fixes, the likeliest first.
        fix: Vec<Fix>,
        /// The errors and warnings that `explain` has for the rule that takes the request.
        findings: Vec<Finding> as frozen,
        /// Its further errors and warnings for the listener.
        listener_findings: Vec<Finding> as frozen,
        /// Why it is unknown which rule takes the request, or whether the proxies serve that rule.
        unknown: Option<String>,
        /// The results of really sending it, one per proxy.
        live: Vec<LiveResult>,
        /// Whether it was sent straight to a proxy's pod, so that the load balancer and the Service weren't tested.
        bypassed_service: bool,
        /// The Gateway's address and port, if the plugin sent it there.
        sent_to: Option<String>,
        /// What its hostname resolves to on the plugin's machine, if it was sent to the Gateway's address.
        dns: Option<HostResolution>,
        /// Why it wasn't sent, although a live trace was requested.
        unsent: Option<String>,
        /// Why the result may be wrong: the redacted values of a support bundle that it depends on, one sentence each.
        redacted: Vec<String>,
        /// Set if no agent answered, and the plugin read the cluster itself.
        source: Option<ReportSource>,
    }
    added { ..current::Trace::new(request) }
}

impl Trace {
    /// An empty trace of `request`.
    pub fn new(request: &Request) -> Self {
        Self::freeze(current::Trace::new(request))
    }

    /// The route that takes the request.
    pub fn winner(&self) -> Option<&RouteCandidate> {
        let thawed = self.thaw();
        counterpart(&self.considered, &thawed.considered, thawed.winner()?)
    }

    /// Whether only Envoy can tell which of the `unsure` routes takes the request.
    pub fn has_undetermined_route(&self) -> bool {
        self.thaw().has_undetermined_route()
    }

    /// Whether a filter authenticates the request.
    pub fn has_authentication(&self) -> bool {
        self.thaw().has_authentication()
    }

    /// Whether an external service authorizes the request.
    pub fn has_forward_auth(&self) -> bool {
        self.thaw().has_forward_auth()
    }

    #[doc(hidden)]
    pub fn routes_of_host(&self) -> &[RouteCandidate] {
        let count = self.thaw().routes_of_host().len();
        self.considered.get(..count).unwrap_or_default()
    }

    #[doc(hidden)]
    pub fn routes_of_wider_hosts(&self) -> &[RouteCandidate] {
        self.considered.get(self.routes_of_host().len()..).unwrap_or_default()
    }

    /// Whether the client gets the intended response: a backend's, or one from Envoy that isn't an error.
    pub fn succeeds(&self) -> bool {
        self.thaw().succeeds()
    }

    /// The error that keeps all clients from the listener, although the proxies may serve it.
    pub fn unreachable_listener(&self) -> Option<&Finding> {
        let thawed = self.thaw();
        self.own_finding(&thawed, thawed.unreachable_listener()?)
    }

    /// The findings that neither the cause nor a backend's notes repeat.
    pub fn other_findings(&self) -> impl Iterator<Item = &Finding> {
        let thawed = self.thaw().with_links();
        let others = thawed
            .other_findings()
            .filter_map(|found| self.own_finding(&thawed, found));
        others.collect::<Vec<_>>().into_iter()
    }

    fn own_finding(&self, thawed: &current::Trace, found: &gateway_findings::report::Finding) -> Option<&Finding> {
        let own = self.findings.iter().chain(&self.listener_findings);
        counterpart(own, thawed.findings.iter().chain(&thawed.listener_findings), found)
    }

    /// The mark for the predicted answer.
    pub fn rating(&self) -> Rating {
        self.thaw().rating()
    }

    /// The answer, with the condition that the client meets the listener's requirements.
    pub fn conditional_answer(&self) -> String {
        self.thaw().conditional_answer()
    }

    #[deprecated]
    #[doc(hidden)]
    pub fn is_well(&self) -> bool {
        self.succeeds()
    }
}

/// Traces `request`, with what recent traffic shows.
///
/// # Errors
/// If several Gateways may take the request, and `gateway` names none.
pub fn trace(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    gateway_trace::trace(context, request, gateway).map(Frozen::freeze)
}

/// Traces `request` through the configuration alone.
///
/// # Errors
/// If several Gateways may take the request, and `gateway` names none.
pub fn predict(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<Trace, AmbiguousGateway> {
    gateway_trace::predict(context, request, gateway).map(Frozen::freeze)
}

/// `trace`, as far as it describes the proxies of a cluster without an agent, and why it may not.
pub fn with_uncertainty(context: &ExplainContext<'_>, trace: Trace) -> (Trace, Option<String>) {
    let (trace, doubt) = gateway_offline::cluster::trace::with_uncertainty(context, trace.thaw());
    (Frozen::freeze(trace), doubt)
}

/// Adds that `address`, which is the Gateway's, accepts no connection.
pub fn with_address_failure(trace: Trace, address: &str, failure: &AddressFailure) -> Trace {
    Frozen::freeze(live::with_address_failure(trace.thaw(), address, failure))
}

/// Adds the `result` of a request that reached the Gateway's address.
pub fn with_address_result(trace: Trace, result: ProbeResult) -> Trace {
    Frozen::freeze(live::with_address_result(trace.thaw(), result))
}

/// Adds the `results` of probing the proxies to the `recent` trace.
pub fn with_probe_results(
    context: &ExplainContext<'_>,
    gateway: Option<&ObjectKey>,
    recent: Trace,
    results: &[ProbeResult],
) -> Trace {
    Frozen::freeze(live::with_probe_results(context, gateway, recent.thaw(), results))
}

/// Like [`with_probe_results`], for the responses to HTTP requests.
pub fn with_results(
    context: &ExplainContext<'_>,
    gateway: Option<&ObjectKey>,
    recent: Trace,
    results: &[ProxyResult],
) -> Trace {
    Frozen::freeze(live::with_results(context, gateway, recent.thaw(), results))
}

#[cfg(test)]
mod tests {
    use gateway_findings::catalogue::NO_SUCH_BACKEND;
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn other_findings_leave_out_the_one_whose_code_ends_the_cause() {
        let route: ReportedObject = from_value(json!({"kind": "HTTPRoute", "name": "cart"})).unwrap();
        let mut trace = Trace::new(&Request::parse("GET", "http://shop.example.com/", &[], None).unwrap());
        trace.findings = ["no port 80", "no port 8080"]
            .map(|cause| NO_SUCH_BACKEND.found(route.clone(), cause))
            .into();
        trace.cause = Some(format!("no port 8080 ({})", NO_SUCH_BACKEND.code()));
        assert_eq!(Vec::from_iter(trace.other_findings()), [&trace.findings[0]]);
    }
}
