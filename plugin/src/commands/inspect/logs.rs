//! `logs`: the proxy logs for a Gateway or a Route.

use std::ops::ControlFlow;
use std::time::Duration;

use futures::stream::{BoxStream, select_all};
use futures::{AsyncBufReadExt as _, StreamExt as _};
use gateway_shared::api::kubernetes::metadata::Timestamp;
use gateway_shared::proto::v1::logs_response::What;
use gateway_shared::proto::v1::{LogLines, LogsRequest, Pods, Target};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::LogParams;

use super::target;
use crate::args::connection::ConnectionFlags;
use crate::args::inspect::logs::Logs;
use crate::client::{AgentLocation, QueryClient};
use crate::cluster::{self, Cluster, failure_from_kube_error};
use crate::exit::{CommandResult, Exit, Failure};
use crate::installation::live::list_typed;
use crate::offline::now;
use crate::render::printer::Printer;

/// The default for `--tail`: without a filter, and with one.
const DEFAULT_TAIL: [u32; 2] = [100, 10_000];

/// The name of the proxy container.
const ENVOY: &str = "envoy";

/// Which lines are wanted.
struct LineFilter {
    /// The text that identifies the Route in a line.
    route: Option<String>,
    /// The earliest time, in milliseconds since 1970.
    since: Option<i64>,
}

/// An event from reading logs.
pub(in crate::commands) enum LogEvent {
    /// The number of proxies that lines will come from.
    Sources(usize),
    Lines(LogLines),
    /// Why one of several logs can't be read, or was cut short.
    Unread(String),
}

/// Prints the proxy logs.
///
/// # Errors
/// When an argument is invalid, the agent doesn't respond, or reading the pods' logs is forbidden.
pub fn run(args: &Logs, printer: &mut Printer<'_>) -> CommandResult {
    let Logs {
        object,
        namespace,
        follow,
        since,
        tail,
        agent,
    } = args;
    let client = QueryClient::new(agent)?;
    let target = target(
        object,
        namespace.namespace.as_deref().unwrap_or_else(|| client.namespace()),
    )?;
    let route = target
        .as_ref()
        .filter(|target| target.kind.ends_with("Route"))
        .map(route_name_prefix);
    let [all, searched] = DEFAULT_TAIL;
    let tail = tail.unwrap_or(if route.is_some() || since.is_some() {
        searched
    } else {
        all
    });
    let now = client.bundle().map(|archive| archive.metadata.at).or_else(now);
    // In a cluster, the API server filters by time.
    let ours = since.filter(|_| !matches!(client.location(), AgentLocation::Cluster { .. }));
    let wanted = LineFilter {
        route,
        since: ours.and_then(|since| Some(now?.unix_milliseconds() - i64::try_from(since.as_millis()).ok()?)),
    };
    let mut shown = LogPrinter::default();
    let request = LogsRequest {
        target,
        tail: u64::from(tail),
        follow: *follow,
    };
    read(&client, &agent.connection, request, *since, |logged| {
        match logged {
            LogEvent::Sources(count) => shown.prefix_proxy_name = count > 1,
            LogEvent::Lines(LogLines { proxy, lines }) => shown.print(&proxy, &lines, &wanted, printer)?,
            LogEvent::Unread(why) => printer.warning(&why),
        }
        Ok(())
    })?;
    if shown.lines == 0 {
        printer.note(if wanted.route.is_some() {
            "no recent log line (--tail) mentions the Route: it had no recent requests, or the access log format \
             lacks %ROUTE_NAME%"
        } else {
            "nothing was logged"
        });
    }
    Ok(Exit::Success)
}

/// The name prefix of a Route's Envoy resources.
fn route_name_prefix(route: &Target) -> String {
    let Target { kind, namespace, name } = route;
    format!(
        "{}/{namespace}/{}/",
        kind.to_lowercase(),
        name.as_deref().unwrap_or_default()
    )
}

/// What was printed so far.
#[derive(Default)]
struct LogPrinter {
    lines: usize,
    /// Whether lines begin with the name of their proxy.
    prefix_proxy_name: bool,
}

impl LogPrinter {
    fn print(
        &mut self,
        proxy: &str,
        lines: &[String],
        wanted: &LineFilter,
        printer: &mut Printer<'_>,
    ) -> Result<(), Failure> {
        let mut text = String::new();
        // A multi-line Envoy message has its timestamp on the first line.
        let mut is_young = wanted.since.is_none();
        for line in lines {
            if let (Some(since), Some(at)) = (wanted.since, time_of(line)) {
                is_young = at >= since;
            }
            if is_young && wanted.route.as_ref().is_none_or(|route| line.contains(route)) {
                if self.prefix_proxy_name {
                    text.push_str(&format!("[{proxy}] "));
                }
                text.push_str(&format_line!("{line}"));
                self.lines += 1;
            }
        }
        if text.is_empty() { Ok(()) } else { printer.data(&text) }
    }
}

/// When a line was logged, in milliseconds since 1970: the `start_time` of an access log entry, or the timestamp that
/// starts Envoy's own lines.
fn time_of(line: &str) -> Option<i64> {
    let of_request = || {
        line.split_once("\"start_time\":\"")?
            .1
            .split('"')
            .next()?
            .parse::<Timestamp>()
            .ok()
    };
    let of_envoy = || {
        let (day, time) = line.strip_prefix('[')?.split_once(']')?.0.split_once(' ')?;
        format!("{day}T{time}Z").parse::<Timestamp>().ok()
    };
    of_request().or_else(of_envoy).map(|time| time.unix_milliseconds())
}

/// Passes the proxy logs to `each`. They come from an archive, from an agent on the proxies' host, or from the API
/// server.
pub(in crate::commands) fn read(
    client: &QueryClient<'_>,
    connection: &ConnectionFlags,
    request: LogsRequest,
    since: Option<Duration>,
    mut each: impl FnMut(LogEvent) -> Result<(), Failure>,
) -> Result<(), Failure> {
    if let Some(recorded) = client.bundle().filter(|_| !request.follow) {
        let logs = recorded.logs(&request)?;
        each(LogEvent::Sources(logs.len()))?;
        return logs.into_iter().map(LogEvent::Lines).try_for_each(each);
    }
    let params = LogParams {
        container: Some(ENVOY.to_owned()),
        follow: request.follow,
        tail_lines: i64::try_from(request.tail).ok(),
        since_seconds: since.and_then(|since| i64::try_from(since.as_secs().max(1)).ok()),
        ..LogParams::default()
    };
    let mut pods = Vec::new();
    client.agent()?.logs(request, |answer| {
        match answer {
            What::Pods(of_fleet) => pods.push(of_fleet),
            // A host rarely runs more than one proxy, so its lines need no name prefix.
            What::Lines(lines) => each(LogEvent::Lines(lines))?,
        }
        Ok(ControlFlow::Continue(()))
    })?;
    if pods.is_empty() {
        Ok(())
    } else {
        read_pod_logs(connection, &pods, &params, &mut each)
    }
}

/// Reads pod logs with the user's own permissions.
fn read_pod_logs(
    connection: &ConnectionFlags,
    fleets: &[Pods],
    params: &LogParams,
    each: &mut dyn FnMut(LogEvent) -> Result<(), Failure>,
) -> Result<(), Failure> {
    cluster::block_on(async {
        let cluster = Cluster::connect(connection).await?;
        let mut logs: Vec<BoxStream<'_, (String, std::io::Result<String>)>> = Vec::new();
        let mut failures = Vec::new();
        for Pods { namespace, selector } in fleets {
            let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);
            let list = list_typed::<Pod>(&cluster.client, namespace, selector);
            let found = cluster
                .request(&format!("list pods in namespace {namespace}"), list)
                .await?;
            for name in found.into_iter().filter_map(|pod| pod.metadata.name) {
                match api.log_stream(&name, params).await {
                    Ok(log) => logs.push(log.lines().map(move |line| (name.clone(), line)).boxed()),
                    Err(error) => failures.push(failure_from_kube_error(
                        &format!("read the log of pod {namespace}/{name}"),
                        &error,
                    )),
                }
            }
        }
        // An unreadable log is reported, but is only a failure if no other log can be read.
        if logs.is_empty()
            && let Some(first) = failures.pop()
        {
            return Err(first);
        }
        failures
            .iter()
            .try_for_each(|failure| each(LogEvent::Unread(failure.to_string())))?;
        each(LogEvent::Sources(logs.len()))?;
        let mut lines = select_all(logs);
        while let Some((proxy, line)) = lines.next().await {
            each(match line {
                Ok(line) => LogEvent::Lines(LogLines {
                    proxy,
                    lines: vec![line],
                }),
                Err(error) => LogEvent::Unread(format!("the log stream of pod {proxy} was interrupted: {error}")),
            })?;
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_is_parsed_from_access_log_and_envoy_log_lines() {
        let times = [
            r#"{"method":"GET","start_time":"2026-01-31T12:00:05.123Z"}"#,
            "[2026-01-31 12:00:05.123][77][warning][config] [source/a.cc:1] words",
            "guard: Envoy started, process 7",
        ];
        assert_eq!(
            times.map(time_of),
            [Some(1_769_860_805_123), Some(1_769_860_805_123), None]
        );
    }
}
