//! `proxies`: what each Envoy runs, and what it should run.

use gateway_shared::proto::v1::ProxiesRequest;
use gateway_shared::reports::proxies::{Proxy, ProxyList, ProxyState};

use super::watch::watch;
use crate::args::output::{Document, Format};
use crate::args::proxies::Proxies;
use crate::client::Live;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::printer::Printer;
use crate::render::proxies::table;

/// Lists the proxies of one Gateway, or all.
///
/// # Errors
/// When an argument is invalid, or the agent doesn't respond.
pub fn run(asked: &Proxies, printer: &mut Printer<'_>) -> Outcome {
    let Proxies { gateway, scope, watch: goes_on, agent, output } = asked;
    let live = Live::new(agent)?;
    let request = ProxiesRequest {
        gateway: scope.gateways(gateway.as_deref(), live.namespace()),
        selector: scope.selector.clone(),
    };
    let list = live.proxies(request.clone())?;
    for what in &list.hidden {
        printer.note(&format!("not shown: {what}"));
    }
    if list.items.is_empty() {
        if gateway.is_some() && !goes_on {
            let gateway = request.gateway.trim_start_matches('/');
            let asked = gateway
                .split_once('/')
                .map_or_else(|| format!("{gateway} -A"), |(within, name)| format!("{name} -n {within}"));
            return Err(Failure::new(Exit::Undetermined, format!("no proxy is expected for Gateway {gateway}"))
                .hint(format!("find out why: kubectl gateway explain gateway/{asked}")));
        }
        printer.note("no Gateway was found, so there are no proxies");
    }
    print(&list, *output, printer)?;
    if !goes_on {
        return Ok(list.items.iter().map(exit).max().unwrap_or(Exit::Fine));
    }
    let gist = |list: &ProxyList| -> Vec<_> {
        let versions = |proxy: &Proxy| proxy.types.iter().map(|it| it.has.clone()).collect::<Vec<_>>();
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
    watch(list, || live.proxies(request.clone()), show, printer)
}

fn print(list: &ProxyList, output: Format, printer: &mut Printer<'_>) -> Result<(), Failure> {
    let style = printer.style;
    match output {
        Format::Table | Format::Wide => printer.data(&table(list, &style, output == Format::Wide)),
        Format::Json => printer.document(Document::Json, list),
        Format::Yaml => printer.document(Document::Yaml, list),
        Format::Name => {
            let names = list.items.iter().filter(|proxy| !proxy.name.is_empty());
            printer.data(&names.map(|proxy| format!("pod/{}\n", proxy.name)).collect::<String>())
        }
    }
}

const fn exit(proxy: &Proxy) -> Exit {
    match proxy.state {
        ProxyState::Missing | ProxyState::Rejecting => Exit::Problem,
        ProxyState::Unknown => Exit::Undetermined,
        ProxyState::Warming | ProxyState::Behind | ProxyState::Current => Exit::Fine,
    }
}
