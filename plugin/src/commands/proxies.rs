//! `proxies`: what each Envoy runs, and what it should run.

use gateway_shared::proto::v1::ProxiesRequest;
use gateway_shared::reports::proxies::{ProxyList, ProxyRow, ProxyState};
use gateway_shared::reports::shell::ShellCommand;

use super::watch::watch;
use crate::args::output::{DocumentFormat, Format};
use crate::args::proxies::Proxies;
use crate::client::QueryClient;
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::printer::Printer;
use crate::render::proxies::table;

/// Lists the proxies of one Gateway, or all.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond.
pub fn run(args: &Proxies, printer: &mut Printer<'_>) -> CommandResult {
    let Proxies {
        gateway,
        scope,
        watch: is_watching,
        agent,
        output,
    } = args;
    let client = QueryClient::new(agent)?;
    let request = ProxiesRequest {
        gateway: scope.gateways(gateway.as_deref(), client.namespace()),
        selector: scope.selector.clone(),
    };
    let list = client.proxies(request.clone())?;
    for what in &list.hidden {
        printer.note(&format!("not shown: {what}"));
    }
    if list.items.is_empty() {
        if gateway.is_some() && !is_watching {
            let gateway = request.gateway.trim_start_matches('/');
            let explain = match gateway.split_once('/') {
                Some((namespace, name)) => ShellCommand::explain("Gateway", namespace, name),
                None => ShellCommand::explain("Gateway", "", gateway).words("-A"),
            };
            return Err(Failure::new(
                Exit::Undetermined,
                format!("no proxy is expected for Gateway {gateway}"),
            )
            .hint(format!("find out why: {explain}")));
        }
        printer.note("no Gateway was found, so there are no proxies");
    }
    print(&list, *output, printer)?;
    if !is_watching {
        return Ok(list.items.iter().map(exit).max().unwrap_or(Exit::Success));
    }
    let gist = |list: &ProxyList| -> Vec<_> {
        let versions = |proxy: &ProxyRow| proxy.types.iter().map(|it| it.has.clone()).collect::<Vec<_>>();
        list.items
            .iter()
            .map(|proxy| (proxy.name.clone(), proxy.state, proxy.why.is_empty(), versions(proxy)))
            .collect()
    };
    let show = |before: &_, now: &_, printer: &mut Printer<'_>| {
        if gist(before) == gist(now) {
            return Ok(());
        }
        printer.data(if *output == Format::Yaml { "---\n" } else { "\n" })?;
        print(now, *output, printer)
    };
    watch(list, || client.proxies(request.clone()), show, printer)
}

fn print(list: &ProxyList, output: Format, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match output {
        Format::Table | Format::Wide => printer.data(&table(list, &style, output == Format::Wide)),
        Format::Json => printer.document(DocumentFormat::Json, list),
        Format::Yaml => printer.document(DocumentFormat::Yaml, list),
        Format::Name => {
            let names = list.items.iter().filter(|proxy| !proxy.name.is_empty());
            printer.data(
                &names
                    .map(|proxy| format_line!("pod/{}", proxy.name))
                    .collect::<String>(),
            )
        }
    }
}

const fn exit(proxy: &ProxyRow) -> Exit {
    match proxy.state {
        ProxyState::Missing | ProxyState::Rejecting => Exit::Problem,
        ProxyState::Unknown => Exit::Undetermined,
        ProxyState::Warming | ProxyState::Behind | ProxyState::Current => Exit::Success,
    }
}
