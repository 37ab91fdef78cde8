//! The HTTPRoute kind: hostnames, rules, matches and backends.

use crate::api::duration::Duration;
use crate::api::gateway_api::gateway::GatewayDefaultScope;
use crate::api::gateway_api::http_route_rule_filter::HttpRouteRuleFilter;
use crate::api::gateway_api::references::ParentReference;
use crate::api::gateway_api::route_status::RouteStatus;
use crate::api::gateway_api::session_persistence::SessionPersistence;
use crate::api::kubernetes::metadata::{ObjectMeta, object};
use crate::api::schema::string_enum::string_enum;
use serde::Deserialize;
use serde::Serialize;

/// Rules for HTTP requests of some hostnames on some parents.
pub type HttpRoute = RequestRoute<HttpRouteMatch>;

/// A rule of an HTTPRoute.
pub type HttpRouteRule = RequestRouteRule<HttpRouteMatch>;

/// Rules for requests that are told apart by `M`: HTTPRoutes and GRPCRoutes are alike in everything else.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", bound(deserialize = "M: Default + Deserialize<'de>"))]
pub struct RequestRoute<M> {
    /// Name, namespace, labels and annotations.
    #[serde(default)]
    pub metadata: ObjectMeta,
    /// What the route asks for.
    pub spec: RequestRouteSpec<M>,
    /// What became of it, at each parent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<RouteStatus>,
}

/// What such a route asks for.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestRouteSpec<M> {
    /// Gateways or listeners that the route attaches to.
    pub parent_refs: Vec<ParentReference>,
    /// Attaches the route to default Gateways, too. Without effect here: name the parents.
    pub use_default_gateways: Option<GatewayDefaultScope>,
    /// Hosts whose requests the route takes, such as `shop.example.com` or `*.example.com`. When absent, those of the
    /// listener.
    pub hostnames: Vec<String>,
    /// What happens to the requests. The rule with the most specific match counts.
    pub rules: Vec<RequestRouteRule<M>>,
}

/// Matches, and what happens to the requests that match. Only an HTTPRoute may have time-outs and retries.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestRouteRule<M> {
    /// Name of the rule, by which policies can be attached to it.
    pub name: Option<String>,
    /// Requests the rule is for: one match is enough. When absent, all.
    pub matches: Vec<M>,
    /// Changes to requests and responses, and answers without a backend.
    pub filters: Vec<HttpRouteRuleFilter>,
    /// Backends that share the requests by their weights.
    pub backend_refs: Vec<HttpBackendRef>,
    /// How long requests may take.
    pub timeouts: Option<Box<HttpRouteTimeouts>>,
    /// When a request is sent to the backend again. When absent, it isn't, unless a BackendTrafficPolicy says so.
    pub retry: Option<Box<HttpRouteRetry>>,
    /// Keeps the requests of a client on one endpoint.
    pub session_persistence: Option<Box<SessionPersistence>>,
}

/// Conditions on a request that must all hold.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpRouteMatch {
    /// Condition on the path. When absent, any.
    pub path: Option<HttpPathMatch>,
    /// Conditions on headers.
    pub headers: Vec<HttpHeaderMatch>,
    /// Conditions on query parameters.
    pub query_params: Vec<HttpQueryParamMatch>,
    /// Method the request has. When absent, any.
    pub method: Option<HttpMethod>,
}

/// A condition on a header.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpHeaderMatch {
    /// `Exact` (the default) compares the value as it is, `RegularExpression` takes it for an expression (RE2).
    pub r#type: Option<HeaderMatchType>,
    /// Name of the header, in any case.
    pub name: String,
    /// Value the header has.
    pub value: String,
}

/// A condition on a query parameter.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpQueryParamMatch {
    /// `Exact` (the default) compares the value as it is, `RegularExpression` takes it for an expression (RE2).
    pub r#type: Option<QueryParamMatchType>,
    /// Name of the parameter.
    pub name: String,
    /// Value the parameter has.
    pub value: String,
}

/// A backend of a rule, with weight and filters of its own.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpBackendRef {
    /// Group of the backend. The core group when absent.
    pub group: Option<String>,
    /// Kind of the backend. `Service` when absent.
    pub kind: Option<String>,
    /// Name of the backend.
    pub name: String,
    /// Namespace of the backend. That of the route when absent; another one has to allow it by a ReferenceGrant.
    pub namespace: Option<String>,
    /// Port of the Service, not that of its pods.
    pub port: Option<i32>,
    /// Its share of the requests, in proportion to the other weights. 1 when absent; 0 for none.
    pub weight: Option<i32>,
    /// Changes to requests that go to this backend, and to its responses.
    pub filters: Vec<HttpRouteRuleFilter>,
}

/// Time-outs of a rule.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpRouteTimeouts {
    /// How long the client may have to wait for the whole response. `0s` for as long as it takes.
    pub request: Option<Duration>,
    /// How long a backend may take for the response. With `retry` this holds for each attempt, and without it instead
    /// of `request`.
    pub backend_request: Option<Duration>,
}

/// Retries of a rule.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpRouteRetry {
    /// Statuses of the backend after which the request is sent again. 503 when absent.
    pub codes: Vec<i64>,
    /// How many times the request is sent again at most. 2 when absent.
    pub attempts: Option<i64>,
    /// How long to wait before the first repetition; later ones wait longer.
    pub backoff: Option<Duration>,
}

/// A condition on the path.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HttpPathMatch {
    /// `PathPrefix` (the default) also takes all paths below, `Exact` this one alone, and `RegularExpression` those
    /// that fit the expression (RE2).
    pub r#type: Option<PathMatchType>,
    /// The path or expression. `/` when absent.
    pub value: Option<String>,
}

string_enum! {
    /// A request method.
    pub open enum HttpMethod {
        Get = "GET",
        Head = "HEAD",
        Post = "POST",
        Put = "PUT",
        Delete = "DELETE",
        Connect = "CONNECT",
        Options = "OPTIONS",
        Trace = "TRACE",
        Patch = "PATCH",
    }
}

string_enum! {
    /// How a header is compared.
    pub open enum HeaderMatchType {
        Exact = "Exact",
        RegularExpression = "RegularExpression",
    }
}

string_enum! {
    /// How a query parameter is compared.
    pub open enum QueryParamMatchType {
        Exact = "Exact",
        RegularExpression = "RegularExpression",
    }
}

string_enum! {
    /// How a path is compared.
    pub open enum PathMatchType {
        Exact = "Exact",
        PathPrefix = "PathPrefix",
        RegularExpression = "RegularExpression",
    }
}

object!(HttpRoute);
