//! The parts of the output of `translate` that grow with the number of routes. Each route, virtual host and resource
//! becomes JSON only when it is printed.

use std::sync::Arc;

use gateway_shared::ir::listener::http::HttpListener;
use gateway_shared::ir::xds::Xds;
use gateway_shared::translate::translate::Translation;
use gateway_shared::xds;
use gateway_shared::xds::message::json::{to_json, virtual_host_json};
use gateway_shared::xds::table::route_configuration::{hosts, with_hosts};
use gateway_shared::xds::table::{Resource, ResourceType, XdsResources};
use serde_json::Value;

use crate::args::translate::XdsTypeFilter;
use crate::render::streamed::{Item, Streamed};

/// The fields `xdsIR` and `infraIR`.
pub(super) fn representation(translation: &Translation) -> Result<[(String, Streamed<'_>); 2], String> {
    let xds = translation.xds.iter().map(|(key, ir)| Ok((key.to_string(), xds_ir(ir)?)));
    let infra = translation.infra().map(|(key, ir)| Ok((key.to_string(), Streamed::of(ir)?)));
    Ok([
        ("xdsIR".to_owned(), Streamed::Object(xds.collect::<Result<_, String>>()?)),
        ("infraIR".to_owned(), Streamed::Object(infra.collect::<Result<_, String>>()?)),
    ])
}

fn xds_ir(ir: &Xds) -> Item<'_> {
    if ir.http.is_empty() {
        return Streamed::of(ir);
    }
    // An empty list is not serialized. One item keeps the field, and its place.
    let with_one_route =
        |it: &HttpListener| HttpListener { routes: it.routes.iter().take(1).cloned().collect(), ..it.clone() };
    let frame = Xds { http: ir.http.iter().map(with_one_route).collect(), ..ir.clone() };
    Streamed::with_field(serde_json::to_value(frame).map_err(|error| error.to_string())?, "http", |frames| {
        let Value::Array(frames) = frames else { return Err("the listeners are not a list".to_owned()) };
        Ok(Streamed::list(frames.into_iter().zip(&ir.http).map(|(frame, listener)| {
            if listener.routes.is_empty() {
                return Ok(Streamed::Value(frame));
            }
            Streamed::with_field(frame, "routes", |_| Ok(Streamed::list(listener.routes.iter().map(Streamed::of))))
        })))
    })
}

/// The resources of a fleet, under the field names that scripts rely on.
pub(super) fn envoy_resources<'a>(table: &XdsResources, only: XdsTypeFilter) -> Streamed<'a> {
    let table = xds::with_plain_names(table);
    let mut fields = Vec::new();
    for (name, kind, of) in [
        ("listeners", ResourceType::Listener, XdsTypeFilter::Listener),
        ("routes", ResourceType::Route, XdsTypeFilter::Route),
        ("clusters", ResourceType::Cluster, XdsTypeFilter::Cluster),
        ("endpoints", ResourceType::Endpoints, XdsTypeFilter::Endpoint),
        ("secrets", ResourceType::Secret, XdsTypeFilter::Secret),
        ("runtimes", ResourceType::Runtime, XdsTypeFilter::All),
    ] {
        if only != XdsTypeFilter::All && only != of {
            continue;
        }
        let resources: Vec<Arc<Resource>> = table.of(kind).iter().cloned().collect();
        if kind != ResourceType::Runtime || !resources.is_empty() {
            fields.push((name.to_owned(), Streamed::list(resources.into_iter().map(move |it| resource(kind, &it)))));
        }
    }
    Streamed::Object(fields)
}

fn resource<'a>(kind: ResourceType, resource: &Resource) -> Item<'a> {
    let json = |resource| to_json(kind, resource).map_err(|error| error.to_string());
    if kind != ResourceType::Route || hosts(&resource.body).next().is_none() {
        return json(resource).map(Streamed::Value);
    }
    let mut is_first = true;
    let frame =
        Resource::new(Arc::clone(&resource.name), with_hosts(&resource.body, |_| std::mem::take(&mut is_first)));
    let encoded: Vec<_> = hosts(&resource.body).map(|host| resource.body.slice_ref(host.bytes())).collect();
    let items = encoded.into_iter().map(|host| virtual_host_json(&host).map(Streamed::Value).map_err(|it| it.message));
    Streamed::with_field(json(&frame)?, "virtualHosts", |_| Ok(Streamed::list(items)))
}
