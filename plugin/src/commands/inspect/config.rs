//! `config`: the resources that proxies have loaded, and how they differ from what is served.

use std::collections::BTreeMap;

use gateway_shared::inspect::resources::{ResourceList, ResourceState};
use gateway_shared::inspect::traffic::UnresponsiveProxy;
use gateway_shared::proto::v1::{BootstrapRequest, ResourcesRequest};
use gateway_shared::xds::table::ResourceType;
use serde_json::Value;

use super::query_gateway_or_proxy;
use crate::args::inspect::config::{Config, ConfigResourceType};
use crate::args::output::{DocumentFormat, Format};
use crate::client::QueryClient;
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::inspect::resources::{differences, fields, table};
use crate::render::printer::Printer;

/// The types that proxies are served.
const SERVED: [(ConfigResourceType, ResourceType); 5] = [
    (ConfigResourceType::Listener, ResourceType::Listener),
    (ConfigResourceType::Route, ResourceType::Route),
    (ConfigResourceType::Cluster, ResourceType::Cluster),
    (ConfigResourceType::Endpoint, ResourceType::Endpoints),
    (ConfigResourceType::Secret, ResourceType::Secret),
];

/// Lists the proxies' resources of one type.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond.
pub fn run(args: &Config, printer: &mut Printer<'_>) -> CommandResult {
    let Config {
        resource,
        gateway: named,
        scope,
        diff,
        agent,
        output,
    } = args;
    let client = QueryClient::new(agent)?;
    let named = named.as_deref();
    if *resource == ConfigResourceType::Bootstrap {
        if *diff {
            return Err(
                Failure::usage("--diff doesn't apply to the bootstrap, which is not served over xDS")
                    .hint("use --diff with another resource type"),
            );
        }
        let ask = |gateway, proxy| {
            client.bootstraps(BootstrapRequest {
                gateway,
                proxy,
                selector: scope.selector.clone(),
            })
        };
        let (by_proxy, unknown) = query_gateway_or_proxy(&client, named, scope, ask)?;
        return print_bootstraps(&by_proxy, &unknown, *output, printer);
    }
    let types = || {
        SERVED
            .into_iter()
            .filter(|(of, _)| [*of, ConfigResourceType::All].contains(resource))
    };
    let mut list = query_gateway_or_proxy(&client, named, scope, |gateway, proxy| {
        let types = types().map(|(_, kind)| kind.label().to_owned()).collect();
        client.resources(ResourcesRequest {
            gateway,
            proxy,
            types,
            held: true,
            selector: scope.selector.clone(),
        })
    })?;
    if *diff {
        list.items.retain(|item| item.state != Some(ResourceState::Current));
    }
    let style = printer.style;
    match output {
        Format::Table | Format::Wide if *diff => printer.data(&differences(&list, &style))?,
        Format::Table | Format::Wide => {
            let tables = types().map(|(of, kind)| {
                let items = list
                    .items
                    .iter()
                    .filter(|item| item.resource_type == kind.label())
                    .cloned()
                    .collect();
                table(
                    &ResourceList::new(items, list.unknown.clone()),
                    of,
                    &style,
                    *output == Format::Wide,
                )
            });
            printer.data(&tables.filter(|table| !table.is_empty()).collect::<Vec<_>>().join("\n"))?;
        }
        Format::Json => printer.document(DocumentFormat::Json, &list)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, &list)?,
        Format::Name => printer.data(&super::names(&list))?,
    }
    list.hidden
        .iter()
        .for_each(|what| printer.note(&format!("not shown: {what}")));
    if list.items.is_empty() && list.unknown.is_empty() {
        printer.note(if *diff {
            "every proxy matches the snapshot"
        } else {
            "the proxies have no resources of this type"
        });
    }
    Ok(exit(&list, *diff))
}

/// An unresponsive proxy isn't a failure if another one responds, except with `--diff`, where it might have
/// differences.
fn exit(list: &ResourceList, diff: bool) -> Exit {
    match (list.items.is_empty(), list.unknown.is_empty()) {
        (false, _) if diff => Exit::Problem,
        (true, false) => Exit::Undetermined,
        (_, false) if diff => Exit::Undetermined,
        _ => Exit::Success,
    }
}

fn print_bootstraps(
    by_proxy: &BTreeMap<String, Value>,
    unknown: &[UnresponsiveProxy],
    output: Format,
    printer: &mut Printer<'_>,
) -> CommandResult {
    let style = printer.style;
    match output {
        Format::Table | Format::Wide => {
            for (proxy, bootstrap) in by_proxy {
                printer.data(&fields(proxy, bootstrap, &style, output == Format::Wide))?;
            }
        }
        Format::Json => printer.document(DocumentFormat::Json, &by_proxy)?,
        Format::Yaml => printer.document(DocumentFormat::Yaml, &by_proxy)?,
        Format::Name => printer.data(
            &by_proxy
                .keys()
                .map(|proxy| format_line!("pod/{proxy}"))
                .collect::<String>(),
        )?,
    }
    unknown
        .iter()
        .for_each(|UnresponsiveProxy { proxy, why }| printer.note(&format!("unknown: {proxy}: {why}")));
    Ok(if by_proxy.is_empty() && !unknown.is_empty() {
        Exit::Undetermined
    } else {
        Exit::Success
    })
}
