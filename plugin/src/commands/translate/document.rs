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
use crate::render::streamed::{StreamedResult, StreamedValue};

/// The fields `xdsIR` and `infraIR`.
pub(super) fn representation(translation: &Translation) -> Result<[(String, StreamedValue<'_>); 2], String> {
    let xds = translation
        .xds
        .iter()
        .map(|(key, ir)| Ok((key.to_string(), xds_ir(ir)?)));
    let infra = translation
        .infra()
        .map(|(key, ir)| Ok((key.to_string(), StreamedValue::of(ir)?)));
    Ok([
        (
            "xdsIR".to_owned(),
            StreamedValue::Object(xds.collect::<Result<_, String>>()?),
        ),
        (
            "infraIR".to_owned(),
            StreamedValue::Object(infra.collect::<Result<_, String>>()?),
        ),
    ])
}

fn xds_ir(ir: &Xds) -> StreamedResult<'_> {
    if ir.http.is_empty() {
        return StreamedValue::of(ir);
    }
    // An empty list is not serialized. One item keeps the field, and its place.
    let with_one_route = |it: &HttpListener| HttpListener {
        routes: it.routes.iter().take(1).cloned().collect(),
        ..it.clone()
    };
    let frame = Xds {
        http: ir.http.iter().map(with_one_route).collect(),
        ..ir.clone()
    };
    StreamedValue::with_field(
        serde_json::to_value(frame).map_err(|error| error.to_string())?,
        "http",
        |frames| {
            let Value::Array(frames) = frames else {
                return Err("the listeners are not a list".to_owned());
            };
            Ok(StreamedValue::list(frames.into_iter().zip(&ir.http).map(
                |(frame, listener)| {
                    if listener.routes.is_empty() {
                        return Ok(StreamedValue::Value(frame));
                    }
                    StreamedValue::with_field(frame, "routes", |_| {
                        Ok(StreamedValue::list(listener.routes.iter().map(StreamedValue::of)))
                    })
                },
            )))
        },
    )
}

/// The resources of a fleet, under the field names that scripts rely on.
pub(super) fn envoy_resources<'a>(table: &XdsResources, only: XdsTypeFilter) -> StreamedValue<'a> {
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
            fields.push((
                name.to_owned(),
                StreamedValue::list(resources.into_iter().map(move |it| resource(kind, &it))),
            ));
        }
    }
    StreamedValue::Object(fields)
}

fn resource<'a>(kind: ResourceType, resource: &Resource) -> StreamedResult<'a> {
    let json = |resource| to_json(kind, resource).map_err(|error| error.to_string());
    if kind != ResourceType::Route || hosts(&resource.body).next().is_none() {
        return json(resource).map(StreamedValue::Value);
    }
    let mut is_first = true;
    let frame = Resource::new(
        Arc::clone(&resource.name),
        with_hosts(&resource.body, |_| std::mem::take(&mut is_first)),
    );
    let encoded: Vec<_> = hosts(&resource.body)
        .map(|host| resource.body.slice_ref(host.bytes()))
        .collect();
    let items = encoded.into_iter().map(|host| {
        virtual_host_json(&host)
            .map(StreamedValue::Value)
            .map_err(|it| it.message)
    });
    StreamedValue::with_field(json(&frame)?, "virtualHosts", |_| Ok(StreamedValue::list(items)))
}
