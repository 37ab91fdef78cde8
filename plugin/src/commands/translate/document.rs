//! The parts of the output of `translate` that grow with the number of routes. Each route, virtual host and resource
//! becomes JSON only when it is printed.

use std::sync::Arc;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::xds::Xds;
use gateway_translate::translate::Translation;
use gateway_xds as xds;
use gateway_xds::message::json::{to_json, virtual_host_json};
use gateway_xds::table::route_configuration::{hosts, with_hosts};
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use serde_json::Value;

use crate::args::translate::XdsTypeFilter;
use crate::render::streamed::{StreamedResult, StreamedValue};

/// The fields `xdsIR` and `infraIR`.
pub(super) fn representation(translation: &Translation) -> Result<[(String, StreamedValue<'_>); 2], String> {
    let mut xds = Vec::new();
    for (key, ir) in &translation.xds {
        xds.push((key.to_string(), xds_ir(ir)?));
    }
    let mut infra = Vec::new();
    for (key, ir) in translation.infra() {
        infra.push((key.to_string(), StreamedValue::of(ir)?));
    }
    Ok([
        ("xdsIR".to_owned(), StreamedValue::Object(xds)),
        ("infraIR".to_owned(), StreamedValue::Object(infra)),
    ])
}

/// The IR of one fleet. A *skeleton* of it is serialized at once, and the routes replace those of the skeleton when they
/// are printed.
fn xds_ir(ir: &Xds) -> StreamedResult<'_> {
    if ir.http.is_empty() {
        return StreamedValue::of(ir);
    }
    let skeleton = Xds {
        http: ir.http.iter().map(listener_skeleton).collect(),
        ..ir.clone()
    };
    let skeleton = serde_json::to_value(skeleton).map_err(|error| error.to_string())?;
    StreamedValue::with_field(skeleton, "http", |skeletons| http_listeners(skeletons, &ir.http))
}

/// `listener` with only its first route. An empty list isn't serialized, so one item keeps the field in its place.
fn listener_skeleton(listener: &HttpListener) -> HttpListener {
    HttpListener {
        routes: listener.routes.iter().take(1).cloned().collect(),
        ..listener.clone()
    }
}

/// The serialized `skeletons` of `listeners`, with all their routes.
fn http_listeners(skeletons: Value, listeners: &[HttpListener]) -> StreamedResult<'_> {
    let Value::Array(skeletons) = skeletons else {
        return Err("the listeners are not a list".to_owned());
    };
    let pairs = skeletons.into_iter().zip(listeners);
    Ok(StreamedValue::list(
        pairs.map(|(skeleton, listener)| with_all_routes(skeleton, listener)),
    ))
}

fn with_all_routes(skeleton: Value, listener: &HttpListener) -> StreamedResult<'_> {
    if listener.routes.is_empty() {
        return Ok(StreamedValue::Value(skeleton));
    }
    let routes = StreamedValue::list(listener.routes.iter().map(StreamedValue::of));
    StreamedValue::with_field(skeleton, "routes", |_| Ok(routes))
}

/// The resources of a fleet, under the field names that scripts rely on.
pub(super) fn envoy_resources<'a>(table: &XdsResources, only: XdsTypeFilter) -> StreamedValue<'a> {
    let table = xds::with_plain_names(table);
    let mut fields = Vec::new();
    for (name, kind, selected_by) in [
        ("listeners", ResourceType::Listener, XdsTypeFilter::Listener),
        ("routes", ResourceType::Route, XdsTypeFilter::Route),
        ("clusters", ResourceType::Cluster, XdsTypeFilter::Cluster),
        ("endpoints", ResourceType::Endpoints, XdsTypeFilter::Endpoint),
        ("secrets", ResourceType::Secret, XdsTypeFilter::Secret),
        ("runtimes", ResourceType::Runtime, XdsTypeFilter::All),
    ] {
        if only != XdsTypeFilter::All && only != selected_by {
            continue;
        }
        let resources: Vec<Arc<Resource>> = table.of(kind).iter().cloned().collect();
        if kind == ResourceType::Runtime && resources.is_empty() {
            continue;
        }
        let items = resources
            .into_iter()
            .map(move |resource| resource_json(kind, &resource));
        fields.push((name.to_owned(), StreamedValue::list(items)));
    }
    StreamedValue::Object(fields)
}

/// One resource. The virtual hosts of a route configuration are decoded when they are printed.
fn resource_json<'a>(kind: ResourceType, resource: &Resource) -> StreamedResult<'a> {
    let json = |resource| to_json(kind, resource).map_err(|error| error.to_string());
    if kind != ResourceType::Route || hosts(&resource.body).next().is_none() {
        return json(resource).map(StreamedValue::Value);
    }

    // The skeleton has only the first virtual host, which keeps the field in its place.
    let mut is_first = true;
    let skeleton_body = with_hosts(&resource.body, |_| std::mem::take(&mut is_first));
    let skeleton = Resource::new(Arc::clone(&resource.name), skeleton_body);

    let encoded_hosts: Vec<_> = hosts(&resource.body)
        .map(|host| resource.body.slice_ref(host.bytes()))
        .collect();
    let items = encoded_hosts.into_iter().map(|host| {
        virtual_host_json(&host)
            .map(StreamedValue::Value)
            .map_err(|error| error.message)
    });
    StreamedValue::with_field(json(&skeleton)?, "virtualHosts", |_| Ok(StreamedValue::list(items)))
}
