//! The commands that inspect the fleet, one per file. They query the agent, which queries the proxies.

pub mod config;
pub mod ir;
pub mod log_level;
pub mod logs;
pub mod snapshot;
pub mod stats;

use std::sync::Arc;

use gateway_shared::inspect::resources::ResourceList;
use gateway_shared::proto::v1::{ProxiesRequest, Target};
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::proxies::GatewaySelector;

use crate::args::selection::{ScopeFlags, targets};
use crate::client::QueryClient;
use crate::exit::{Exit, Failure};

/// The one object that `words` name, in `namespace`; `None` where there are no words.
fn target(words: &[String], namespace: &str) -> Result<Option<Target>, Failure> {
    let targets = targets(words).map_err(Failure::usage)?;
    match targets.as_slice() {
        [] => Ok(None),
        [one] => {
            let Some(name) = &one.name else {
                return Err(Failure::usage(format!(
                    "missing name for {}: use TYPE/NAME",
                    one.kind.kind()
                )));
            };
            let namespace = if one.kind.is_namespaced() { namespace } else { "" };
            let kind = one.kind.kind().to_owned();
            Ok(Some(Target {
                kind,
                namespace: namespace.to_owned(),
                name: Some(name.clone()),
            }))
        }
        _ => Err(Failure::usage("this command accepts only one object")),
    }
}

/// The fleets translated from files: that of the Gateway `named`, or all in `scope`.
fn fleets_of(context: &ExplainContext<'_>, named: Option<&str>, scope: &ScopeFlags) -> Result<Vec<Arc<str>>, Failure> {
    let gateways = GatewaySelector::read(&scope.gateways(named, ""), &scope.selector).map_err(Failure::usage)?;
    let found: Vec<Arc<str>> = gateways.fleets(context).into_iter().map(|(ir_key, _)| ir_key).collect();
    match gateways.named() {
        Some(key) if found.is_empty() => Err(Failure::new(
            Exit::Undetermined,
            format!("the files have no Gateway {key} that would be served"),
        )),
        _ => Ok(found),
    }
}

/// Calls `ask` for the Gateway `named` or, failing that, for the proxy of that name. `ask` takes a Gateway and a proxy,
/// and the unused one is empty.
fn query_gateway_or_proxy<T>(
    client: &QueryClient<'_>,
    named: Option<&str>,
    scope: &ScopeFlags,
    ask: impl Fn(String, String) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let is_proxy = |name: &str| {
        client
            .proxies(ProxiesRequest::default())
            .is_ok_and(|all| all.items.iter().any(|proxy| proxy.name == name))
    };
    match (
        ask(scope.gateways(named, client.namespace()), String::new()),
        named.map(|name| name.trim_start_matches("pod/")),
    ) {
        (
            Err(Failure::Message {
                exit: Exit::Undetermined,
                ..
            }),
            Some(name),
        ) if is_proxy(name) => ask(String::new(), name.to_owned()),
        (answer, _) => answer,
    }
}

/// The names of resources, one a line.
fn names(list: &ResourceList) -> String {
    let mut names: Vec<String> = list.items.iter().map(|item| format_line!("{}", item.name)).collect();
    names.dedup();
    names.concat()
}
