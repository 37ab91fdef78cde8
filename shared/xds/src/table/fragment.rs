//! The translation of one IR route: its encoded Envoy route and the resources it contributes. It depends only on the
//! route and its [`RouteContext`], so it can be cached.

use std::sync::Arc;

use bytes::Bytes;
use gateway_ir::destination::RouteDestination;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::traffic::compression::Compression;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;
use prost::{Message as _, Name as _};

use super::resources::{Contribution, ResourceCollector};
use crate::cluster::add_cluster;
use crate::cluster::destination::{EndpointType, needs_own_cluster};
use crate::cluster::dns::ip_family;
use crate::cluster::source::{ClusterSource, ClusterTraffic};
use crate::http_filters::extensions::{dynamic_module, ext_proc, extension_backend};
use crate::http_filters::security::{ext_auth, external_auth, jwt, oidc};
use crate::http_filters::{compression, filter_rule_violation, needs_http_filters, route_filter_errors};
use crate::message::encode::encode;
use crate::message::metadata::{MetadataOwner, with_metadata};
use crate::message::pb::core::HeaderValueOption;
use crate::message::pb::route::Route;
use crate::message::rules;
use crate::problem::{BuildError, XdsProblem};
use crate::route::action::SharedClusters;
use crate::route::timeout::max_stream_duration;
use crate::route::{backend_paths, envoy_route};
use crate::tls::secrets;

/// All a fragment depends on besides its route.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RouteContext<'a> {
    pub(crate) listener: &'a HttpListener,
    pub(crate) alt_svc: Option<&'a HeaderValueOption>,
    pub(crate) metrics: Option<&'a Metrics>,
    pub(crate) dynamic_resolver_protection: bool,
    pub(crate) health_check_log: Option<&'a ProxyHealthCheckLog>,
    pub(crate) shared: &'a SharedClusters,
    /// Internal geolocation headers, removed before requests reach a backend.
    pub(crate) location_headers: &'a [&'static str],
    /// The compressors of the filter chain that have plain names.
    pub(crate) compressors: &'a [Compression],
}

/// The translation of one route.
#[derive(Clone, Debug)]
pub(crate) struct XdsFragment {
    /// The encoded Envoy route; `None` if the IR route can't be translated. It shares its memory with its virtual host.
    pub(crate) route: Option<Bytes>,
    /// The encoded routes that come before `route`, if its backends rewrite the path differently.
    pub(crate) backend_routes: Box<[Bytes]>,
    /// Its clusters, endpoints and secrets.
    pub(crate) contributions: Box<[Contribution]>,
    /// Whether the connection manager depends on it.
    pub(crate) needs_http_filters: bool,
    pub(crate) problems: Box<[XdsProblem]>,
}

/// Makes the fragment of `source`.
pub(crate) fn fragment(source: &HttpRoute, context: &RouteContext<'_>) -> XdsFragment {
    let mut resources = ResourceCollector::default();
    let mut faults = route_filter_errors(source, context.listener);
    faults.extend(add_services(source, &mut resources).err());
    faults.extend(resources.take_errors());
    // All routes of a listener share its filters, so one invalid route must not break them for the others.
    if faults.is_empty() && needs_http_filters(source) {
        faults.extend(filter_rule_violation(source));
    }
    let mut route = encode_route(source, context, !faults.is_empty());
    if let Ok(made) = &route
        && let Some(violation) = made.rule_violation()
    {
        faults.push(violation);
        route = encode_closed_route(source, context);
    }
    let mut cluster_errors = Vec::new();
    // A route that can't be translated sends no traffic, so it needs no clusters.
    if route.is_ok() {
        let mut add = |result: Result<(), BuildError>| cluster_errors.extend(result.err());
        if let Some(destination) = source.destination.as_deref() {
            add_destination(source, destination, context, &mut resources, &mut add);
        }
        for mirror in &source.mirrors {
            let cluster = ClusterSource {
                metrics: context.metrics,
                is_route_destination: true,
                ..ClusterSource::of(&mirror.destination)
            };
            add(add_cluster(&cluster, &mut resources));
        }
    }
    if let Some(injection) = source.credential_injection.as_deref() {
        resources.secret(secrets::credential(injection));
    }
    let errors_before_clusters = faults.len();
    faults.extend(resources.take_errors());
    // A route must not refer to a cluster that can't be built.
    faults.extend(cluster_errors);
    if faults.len() > errors_before_clusters && route.is_ok() {
        route = encode_closed_route(source, context);
    }
    // A closed route needs no filters.
    let needs_filters = faults.is_empty() && needs_http_filters(source);
    let mut problems: Vec<XdsProblem> = faults
        .into_iter()
        .map(|fault| closed_problem(&source.name, fault))
        .collect();
    let encoded = route
        .map_err(|invalid| problems.push(invalid.into_problem(&source.name)))
        .ok();
    let (route, backend_routes) = encoded
        .map(|EncodedRoute { route, backend_routes }| (route, backend_routes))
        .unzip();
    XdsFragment {
        route,
        backend_routes: backend_routes.unwrap_or_default(),
        contributions: resources.into_contributions(),
        needs_http_filters: needs_filters,
        problems: problems.into_boxed_slice(),
    }
}

/// The Envoy routes of one IR route, as in [`XdsFragment`].
struct EncodedRoute {
    route: Bytes,
    backend_routes: Box<[Bytes]>,
}

impl EncodedRoute {
    /// Why Envoy would reject one of the routes, if it would.
    fn rule_violation(&self) -> Option<BuildError> {
        let mut routes = self.backend_routes.iter().chain([&self.route]);
        let wrong = routes.find_map(|route| rules::violation(&Route::full_name(), route))?;
        Some(BuildError::new(
            "value",
            format!("Envoy does not accept the route, whose {wrong}"),
        ))
    }
}

/// The encoded route; one that is `closed` answers 500.
fn encode_route(source: &HttpRoute, context: &RouteContext<'_>, closed: bool) -> Result<EncodedRoute, BuildError> {
    let mut route = envoy_route(source, context.listener, context.shared, context.alt_svc, closed)?;
    if !closed {
        compression::enable(&mut route, source, context.compressors);
        route.metadata = extension_backend::metadata(source);
    }
    route
        .request_headers_to_remove
        .extend(context.location_headers.iter().map(|name| (*name).to_owned()));
    let backend_routes = backend_paths::split(&mut route, source)
        .iter()
        .map(|it| with_source(it, source))
        .collect();
    Ok(EncodedRoute {
        route: with_source(&route, source),
        backend_routes,
    })
}

/// Encodes `route` with the metadata of `source`.
fn with_source(route: &Route, source: &HttpRoute) -> Bytes {
    let mut bytes = with_metadata(encode(route), MetadataOwner::Route, source.metadata.as_deref());
    // The metadata is now there twice. Decoding merges the two.
    if route.metadata.is_some()
        && let Ok(merged) = Route::decode(bytes.as_slice())
    {
        bytes = encode(&merged);
    }
    Bytes::from(bytes.into_boxed_slice())
}

/// The closed route, which has few fields; an error if Envoy would reject even that.
fn encode_closed_route(source: &HttpRoute, context: &RouteContext<'_>) -> Result<EncodedRoute, BuildError> {
    let route = encode_route(source, context, true)?;
    route.rule_violation().map_or(Ok(route), Err)
}

/// Adds the services and secrets that filters of `source` need.
fn add_services(source: &HttpRoute, resources: &mut ResourceCollector) -> Result<(), BuildError> {
    for service in ext_proc::services(source)
        .chain(dynamic_module::services(source))
        .chain(extension_backend::services(source))
        .chain(external_auth::services(source))
    {
        service.add_to(resources)?;
    }
    let Some(security) = source.security.as_deref() else {
        return Ok(());
    };
    // If several services share a server, the first one's settings apply to its cluster.
    if let Some(service) = security.ext_auth.as_deref().and_then(ext_auth::service) {
        service.add_to(resources)?;
    }
    for server in security.jwt.iter().flat_map(|tokens| jwt::services(tokens)) {
        server.add_to(resources)?;
    }
    if let Some(login) = security.oidc.as_deref() {
        oidc::service(login).add_to(resources)?;
        for secret in secrets::oidc_secrets(login) {
            resources.secret(secret);
        }
    }
    Ok(())
}

/// Adds the clusters that `source` sends requests to: one for the destination, or one for each of its settings.
fn add_destination(
    source: &HttpRoute,
    destination: &RouteDestination,
    context: &RouteContext<'_>,
    resources: &mut ResourceCollector,
    add: &mut impl FnMut(Result<(), BuildError>),
) {
    if !needs_own_cluster(destination) {
        return;
    }
    let cluster = ClusterSource {
        traffic: ClusterTraffic::of(source.traffic.as_ref().map(|traffic| &traffic.cluster)),
        hostname: &source.hostname,
        http1: context
            .listener
            .http1
            .as_ref()
            .filter(|_| !context.listener.http1_for_clients_only),
        metrics: context.metrics,
        health_check_log: context.health_check_log,
        use_client_protocol: source.follows_client_protocol(),
        ip_family: ip_family(&destination.settings),
        stat_name: destination.stat_name.as_deref(),
        is_route_destination: true,
        limits_streams: max_stream_duration(source).is_none(),
        dynamic_resolver_protection: context.dynamic_resolver_protection,
        ..ClusterSource::of(destination)
    };
    let splits = source.needs_cluster_per_setting() || !destination.backend_cluster_refs.is_empty();
    if !splits {
        add(add_cluster(&cluster, resources));
        return;
    }
    for setting in &destination.settings {
        let alone = ClusterSource::new(&setting.name, std::slice::from_ref(setting));
        // Another backend's IP family must not restrict the DNS lookups of this one.
        let family = if alone.endpoint_type == EndpointType::Dns {
            setting.ip_family
        } else {
            cluster.ip_family
        };
        add(add_cluster(
            &ClusterSource {
                ip_family: family,
                name: alone.name,
                settings: alone.settings,
                endpoint_type: alone.endpoint_type,
                ..cluster
            },
            resources,
        ));
    }
}

/// The problem reported for a route that is closed because of `fault`.
fn closed_problem(object: &Arc<str>, fault: BuildError) -> XdsProblem {
    let BuildError { feature, message } = fault;
    BuildError {
        feature,
        message: format!("{message}; the route returns 500 until this is fixed"),
    }
    .into_problem(object)
}

#[cfg(test)]
mod tests {
    use gateway_ir::destination::{DestinationEndpoint, DestinationSetting};

    use super::*;
    use crate::message::pb::route::route::Action;
    use crate::table::ResourceType;

    #[test]
    fn route_with_an_invalid_cluster_returns_500() {
        let setting = DestinationSetting {
            name: "r/backend/0".into(),
            endpoints: vec![DestinationEndpoint::at("", 80)],
            ..DestinationSetting::default()
        };
        let destination = RouteDestination {
            name: "r".into(),
            settings: vec![setting],
            ..RouteDestination::default()
        };
        let source = HttpRoute {
            name: "r".into(),
            destination: Some(Arc::new(destination)),
            ..HttpRoute::default()
        };
        let context = RouteContext {
            listener: &HttpListener::default(),
            alt_svc: None,
            metrics: None,
            dynamic_resolver_protection: true,
            health_check_log: None,
            shared: &SharedClusters::new(),
            location_headers: &[],
            compressors: &[],
        };
        let XdsFragment {
            route,
            contributions,
            problems,
            ..
        } = fragment(&source, &context);
        let Some(Action::DirectResponse(response)) = Route::decode(route.unwrap()).unwrap().action else {
            panic!("it is open")
        };
        assert_eq!((response.status, problems.len()), (500, 1));
        // Other references to the cluster resolve to one without endpoints.
        let there: Vec<_> = contributions
            .iter()
            .map(|(kind, resource)| (*kind, &*resource.name))
            .collect();
        assert_eq!(there, [(ResourceType::Cluster, "r")]);
    }
}
