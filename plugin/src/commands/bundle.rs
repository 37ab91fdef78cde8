//! `bundle`: saves a control plane's objects and the agent's responses in one file, without secrets.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::Duration;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::config::DEFAULT_CONTROLLER_NAMESPACE;
use gateway_shared::inspect::resources::ResourceList;
use gateway_shared::inspect::traffic::{Sample, Traffic};
use gateway_shared::install::SECRETS;
use gateway_shared::proto::v1::{
    BootstrapRequest, GraphRequest, LogLevelsRequest, LogLines, LogsRequest, ProxiesRequest, ResourcesRequest,
    StatusRequest, VersionResponse,
};
use gateway_shared::redaction::REDACTED;
use gateway_shared::redaction::objects::referenced;
use gateway_shared::reports::extension_kind::EXTENSION;
use gateway_shared::reports::question::ExplainQuery;
use gateway_shared::reports::report::{API_VERSION, Recording, UnreadItem};
use gateway_shared::reports::shell::ShellCommand;
use gateway_shared::reports::status::StatusList;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::api::{Api, LogParams};
use serde_json::{Value, json};

use super::inspect::logs::{self, LogEvent};
use crate::args::bundle::Bundle;
use crate::args::connection::ConnectionFlags;
use crate::bundle::archive::{self, BundleFiles};
use crate::bundle::contents::{BundleContents, RedactedBundle, pretty_json};
use crate::bundle::{
    BOOTSTRAPS, GRAPH, LEVELS, LOADED_RESOURCES, METADATA, PROXIES, REPORTS, SERVED_RESOURCES, STATUS, TRAFFIC, VERSION,
};
use crate::client::{AgentLocation, QueryClient, RunningAgent};
use crate::cluster::{self, Cluster};
use crate::cluster_objects::{self, ClusterObjects, ReadScope};
use crate::exit::{CommandResult, Exit, Failure};
use crate::input::Reader;
use crate::installation::live;
use crate::installation::objects::CONTROL_PLANE_SELECTOR;
use crate::offline::{self, ParsedInput};
use crate::render::printer::Printer;
use crate::tree;

/// How long traffic is sampled. Envoy merges its latency histograms every five seconds.
const TRAFFIC_SAMPLE_PERIOD: Duration = Duration::from_secs(6);

/// How many objects are explained per request.
const EXPLAIN_BATCH_SIZE: usize = 100;

/// How many lines of each log are kept.
const LOG_LINES: i64 = 5_000;

/// Writes the archive, and prints its name.
///
/// # Errors
/// When nothing could be read at all, or the file can't be written.
pub fn run(args: &Bundle, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> CommandResult {
    let Bundle {
        output,
        with_proxies,
        files,
        agent,
        build,
    } = args;
    if agent.from.is_some() {
        return Err(Failure::usage(
            "`bundle` creates a support bundle and can't read one: remove --from",
        ));
    }
    if let Some(path) = output.as_ref().filter(|path| path.exists()) {
        return Err(Failure::usage(format!("{} already exists", path.display())).hint("choose another file: -o FILE"));
    }
    let at = offline::now().ok_or_else(|| Failure::new(Exit::Undetermined, "can't read the system clock"))?;
    let client = QueryClient::new(agent)?;
    let client = if files.is_empty() {
        client.or_cluster(agent, None, printer)?
    } else {
        client
    };
    let mut contents = BundleContents::default();
    if client.direct().is_none() {
        printer.note("querying the agent");
    }
    collect_from_agent(&client, &mut contents);
    if *with_proxies && client.direct().is_some() {
        contents.record_missing("the proxies' logs and bootstraps", "they need a running agent");
    } else if *with_proxies {
        printer.note("reading the proxies' logs and bootstraps");
        collect_from_proxies(&client, &agent.connection, &mut contents);
    }
    let mut namespace = agent.control_plane_namespace.clone();
    match client.location() {
        AgentLocation::Cluster { namespace } if files.is_empty() => {
            printer.note("reading the cluster's objects");
            cluster::block_on(async {
                collect_from_cluster(&Cluster::connect(&agent.connection).await?, namespace, &mut contents).await;
                Ok(())
            })?;
        }
        _ => {
            if contents.documents.contains_key(VERSION) {
                let configuration = client.agent().and_then(RunningAgent::configuration);
                contents.configuration = configuration
                    .map_err(|why| contents.record_missing("the agent's configuration", why.to_string()))
                    .ok();
            }
            let read = if files.is_empty() {
                None
            } else {
                let manifests = tree::manifests::read(files, build, reader)?;
                Some(offline::read(manifests, files, reader, printer)?)
            };
            let of_files = read.as_ref().map(|read| &read.configuration);
            contents.configuration = contents
                .configuration
                .take()
                .or_else(|| of_files.map(|it| it.settings.with_extras(&it.file)));
            let stated = contents
                .configuration
                .as_ref()
                .and_then(|it| it.get("x-namespace")?.as_str());
            if let Some(stated) = stated.filter(|stated| *stated != DEFAULT_CONTROLLER_NAMESPACE) {
                stated.clone_into(&mut namespace);
            }
            match read {
                Some(read) => collect_from_files(read, &namespace, &mut contents),
                None => contents.record_missing(
                    "objects",
                    "a standalone agent reads them from files; pass those with -f",
                ),
            }
        }
    }
    let RedactedBundle {
        mut texts,
        missing,
        altered,
    } = contents.redacted(&namespace, at);
    if texts.is_empty() {
        let failure = Failure::new(
            Exit::Undetermined,
            "no data could be collected, so no bundle was written",
        );
        return Err(missing
            .iter()
            .fold(failure, |failure, it| failure.hint(format!("{}: {}", it.what, it.why))));
    }
    let path = output
        .clone()
        .unwrap_or_else(|| PathBuf::from(format!("gateway-bundle-{}.tar.gz", at.to_string().replace(':', "-"))));
    missing
        .iter()
        .for_each(|UnreadItem { what, why }| printer.warning(&format!("not in the bundle: {what}: {why}")));
    for object in &altered {
        printer.warning(&format!(
            "redaction changes the status of {object}; only `status` and `explain` are exact for it"
        ));
    }
    let about = Recording {
        api_version: API_VERSION.to_owned(),
        kind: "Recording".to_owned(),
        at,
        program: env!("CARGO_PKG_VERSION").to_owned(),
        namespace: client.namespace().to_owned(),
        control_plane_namespace: namespace,
        files: texts.keys().cloned().collect(),
        missing,
        altered,
    };
    texts.insert(METADATA.to_owned(), pretty_json(&about));
    archive::write(&path, &texts, u64::try_from(at.unix_seconds()).unwrap_or_default())?;
    printer.data(&format_line!("{}", path.display()))?;
    printer.note(
        "Values were redacted. Names, labels, hostnames, paths and addresses are not redacted: review the bundle \
         before you share it.",
    );
    let query = ShellCommand::new("kubectl gateway status -A").option("--from", &path.to_string_lossy());
    printer.note(&format!("Query the bundle: {query}"));
    Ok(Exit::Success)
}

/// Records the objects in files, without the Secrets and ConfigMaps that nothing refers to.
fn collect_from_files(read: ParsedInput, namespace: &str, contents: &mut BundleContents) {
    let mut found: Vec<AnyObject> = read.objects.found.into_iter().map(|found| found.object).collect();
    let manifest = |object: &AnyObject| Some((object.row(), object.manifest().ok()?));
    contents.objects = found
        .iter()
        .filter(|it| !it.row().has(Capability::ReadByReference))
        .filter_map(manifest)
        .collect();
    for kind in ObjectKind::with(Capability::ReadByReference) {
        let wanted = referenced_keys(kind, namespace, contents);
        found.retain(|object| object.row() != kind || wanted.contains(&object.key()));
        contents
            .objects
            .extend(found.iter().filter(|object| object.row() == kind).filter_map(manifest));
    }
    contents.from_files = Some(found.into_iter().collect());
}

/// The Secrets or ConfigMaps that belong in the bundle of a control plane in `namespace`.
fn referenced_keys(kind: ObjectKind, namespace: &str, contents: &BundleContents) -> BTreeSet<ObjectKey> {
    let mut keys = referenced(
        kind,
        &contents.objects,
        contents.configuration.as_ref().unwrap_or(&Value::Null),
        namespace,
    );
    if kind == ObjectKind::Secret {
        keys.extend(SECRETS.iter().map(|name| ObjectKey::new(namespace, name)));
    }
    keys
}

/// Records the agent's responses, such as its version, the status and report of every object, and the proxies. Without
/// an agent, it records the statuses, reports and graph from the cluster's objects.
fn collect_from_agent(client: &QueryClient<'_>, contents: &mut BundleContents) {
    match client.version() {
        Ok(VersionResponse { version, api_version }) => {
            contents.add_document(VERSION, Ok(&json!({"version": version, "apiVersion": api_version})));
        }
        Err(failure) => contents.record_missing("data from the agent", failure.to_string()),
    }
    // If even the version request fails, the others would too.
    if !contents.documents.contains_key(VERSION) && client.direct().is_none() {
        return;
    }
    let status = client.status(StatusRequest::default());
    if let Ok(StatusList { items, hidden, .. }) = &status {
        hidden
            .iter()
            .for_each(|what| contents.record_missing(what.clone(), "you may not read them"));
        let questions = super::explain::questions_for_rows(items, true).into_iter();
        // One unknown type fails the whole request, so extension resources are requested one by one.
        let (others, ours): (Vec<ExplainQuery>, Vec<_>) = questions.partition(|question| question.kind == EXTENSION);
        let mut reports = Vec::new();
        for some in ours.chunks(EXPLAIN_BATCH_SIZE).chain(others.chunks(1)) {
            match client.explain(some) {
                Ok(more) => reports.extend(more),
                Err(failure) => {
                    contents.record_missing(format!("explanations of {} objects", some.len()), failure.to_string())
                }
            }
        }
        contents.add_document(REPORTS, Ok(&reports));
    }
    contents.add_document(STATUS, status.as_ref().map_err(Failure::clone));
    let graph = client.graph(GraphRequest::default());
    contents.add_document(GRAPH, graph.as_ref().map_err(Failure::clone));
    if client.direct().is_some() {
        return;
    }
    let proxies = client.proxies(ProxiesRequest::default());
    contents.add_document(PROXIES, proxies.as_ref().map_err(Failure::clone));
    for (file, held) in [(SERVED_RESOURCES, false), (LOADED_RESOURCES, true)] {
        let list = client
            .resources(ResourcesRequest {
                held,
                ..ResourcesRequest::default()
            })
            .map(without_values);
        contents.add_document(file, list.as_ref().map_err(Failure::clone));
    }
    let levels = client.log_levels(LogLevelsRequest::default());
    contents.add_document(LEVELS, levels.as_ref().map_err(Failure::clone));
    let traffic = sample_traffic(client);
    contents.add_document(TRAFFIC, traffic.as_ref().map_err(Failure::clone));
}

/// Records the bootstraps and logs of the proxies.
fn collect_from_proxies(client: &QueryClient<'_>, connection: &ConnectionFlags, contents: &mut BundleContents) {
    let bootstraps = client
        .bootstraps(BootstrapRequest::default())
        .map(|(by_proxy, silent)| {
            silent
                .into_iter()
                .for_each(|it| contents.record_missing(format!("the bootstrap of {}", it.proxy), it.why));
            by_proxy
        });
    contents.bootstraps = bootstraps
        .map_err(|failure| contents.record_missing(BOOTSTRAPS, failure.to_string()))
        .ok();
    let mut logs: BundleFiles = BundleFiles::new();
    let request = LogsRequest {
        target: None,
        tail: LOG_LINES.unsigned_abs(),
        follow: false,
    };
    let read = logs::read(client, connection, request, None, |logged| {
        match logged {
            LogEvent::Lines(LogLines { proxy, lines }) => logs
                .entry(proxy)
                .or_default()
                .extend(lines.into_iter().map(|line| line + "\n")),
            LogEvent::Unread(why) => contents.record_missing("a proxy's log", why),
            LogEvent::Sources(_) => {}
        }
        Ok(())
    });
    if let Err(failure) = read {
        contents.record_missing("the proxies' logs", failure.to_string());
    }
    contents.proxy_logs = logs;
}

/// Redacts the values of fields that differ, since some hold credentials.
fn without_values(mut list: ResourceList) -> ResourceList {
    for difference in list.items.iter_mut().flat_map(|item| &mut item.differences) {
        for value in [&mut difference.intended, &mut difference.actual] {
            if !value.is_empty() {
                REDACTED.clone_into(value);
            }
        }
    }
    list
}

/// Samples the current traffic.
fn sample_traffic(client: &QueryClient<'_>) -> Result<Traffic, Failure> {
    let mut first: Option<Sample> = None;
    let mut traffic = None;
    client
        .agent()?
        .traffic(None, TRAFFIC_SAMPLE_PERIOD, |sample| match &first {
            Some(first) => {
                traffic = Some(Traffic::between(first, &sample));
                Ok(ControlFlow::Break(()))
            }
            None => {
                first = Some(sample);
                Ok(ControlFlow::Continue(()))
            }
        })?;
    traffic.ok_or_else(|| {
        Failure::new(
            Exit::Undetermined,
            "the agent closed the stream before it sent traffic statistics",
        )
    })
}

/// Records data from the API server: objects, the configuration, and the state of the control plane.
async fn collect_from_cluster(cluster: &Cluster, namespace: &str, contents: &mut BundleContents) {
    // Stop early if the API server is unreachable, or every request would wait for its timeout.
    match cluster
        .request("get the version", cluster.client.apiserver_version())
        .await
    {
        Ok(info) => contents.add_document("kubernetes.json", Ok(&json!({"version": info.git_version}))),
        Err(failure) => return contents.record_missing("the cluster's objects", failure.to_string()),
    }
    let configuration = cluster_objects::configuration(cluster, namespace).await;
    let configuration = configuration
        .map_err(|why| contents.record_missing("the configuration", why.to_string()))
        .ok()
        .flatten();
    contents.configuration = configuration.as_ref().map(|it| it.settings.with_extras(&it.file));
    let mut wanted = configuration
        .as_ref()
        .map(ReadScope::by_configuration)
        .unwrap_or_default()
        .with_own_secrets(namespace);
    wanted.namespaces.insert(cluster.namespace.clone());
    let ClusterObjects { objects, unread, .. } = ClusterObjects::read(cluster, wanted).await;
    contents.objects = objects;
    contents.missing.extend(unread.missing());
    collect_from_control_plane(cluster, namespace, contents).await;
}

/// Records the status and logs of the agent pods, and the events in their namespace.
async fn collect_from_control_plane(cluster: &Cluster, namespace: &str, contents: &mut BundleContents) {
    let events = live::list_typed::<Event>(&cluster.client, namespace, "");
    match cluster.request("list events", events).await {
        Ok(events) => {
            let summaries = events.iter().map(|event| {
                json!({"object": event.involved_object.name, "kind": event.involved_object.kind, "type": event.type_,
                       "reason": event.reason, "message": event.message, "last": event.last_timestamp, "count": event.count})
            });
            contents.add_document("control-plane/events.json", Ok(&summaries.collect::<Vec<_>>()));
        }
        Err(failure) => contents.record_missing("control plane events", failure.to_string()),
    }
    let pods = live::list_typed::<Pod>(&cluster.client, namespace, CONTROL_PLANE_SELECTOR);
    let pods = match cluster.request("list pods", pods).await {
        Ok(pods) => pods,
        Err(failure) => return contents.record_missing("control plane pods and their logs", failure.to_string()),
    };
    let summaries: Vec<Value> = pods
        .iter()
        .map(|pod| json!({"name": pod.metadata.name, "status": pod.status}))
        .collect();
    contents.add_document("control-plane/pods.json", Ok(&summaries));
    let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);
    for name in pods.iter().filter_map(|pod| pod.metadata.name.as_deref()) {
        let params = LogParams {
            tail_lines: Some(LOG_LINES),
            timestamps: true,
            ..LogParams::default()
        };
        match cluster.request("read a log", api.logs(name, &params)).await {
            Ok(log) => drop(contents.agent_logs.insert(name.to_owned(), log)),
            Err(failure) => contents.record_missing(format!("the log of {name}"), failure.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    #[tokio::test]
    async fn bundle_lists_forbidden_reads_and_redacts_secret_values() {
        let of = |name: &str, spec: Value| json!({"metadata": {"name": name, "namespace": "default"}, "spec": spec});
        let listener =
            json!({"name": "s", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "tls"}]}});
        let gateway = of("edge", json!({"gatewayClassName": "eg", "listeners": [listener]}));
        let route = of("home", json!({"parentRefs": [{"name": "edge"}]}));
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tls", "namespace": "default"}, "data": {"a": "aHVzaA=="}});
        let cluster = with_handler(move |request| {
            let list = |item: &Value| {
                let list = json!({"apiVersion": "v1", "kind": "List", "metadata": {}, "items": [item]});
                response(200, list.to_string())
            };
            let refused = |code: u16, reason: &str| {
                let status = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "reason": reason,
                                    "message": "no", "code": code});
                response(code, status.to_string())
            };
            match request.uri().path() {
                "/version" => response(
                    200,
                    r#"{"major":"1","minor":"34","gitVersion":"v1.34.0","gitCommit":"","gitTreeState":"","buildDate":"","goVersion":"","compiler":"","platform":""}"#,
                ),
                "/apis/gateway.networking.k8s.io/v1/gateways" => list(&gateway),
                "/apis/gateway.networking.k8s.io/v1/httproutes" => refused(403, "Forbidden"),
                "/apis/gateway.networking.k8s.io/v1/namespaces/default/httproutes" => list(&route),
                "/api/v1/namespaces/default/secrets/tls" => response(200, secret.to_string()),
                _ => refused(404, "NotFound"),
            }
        });
        let mut contents = BundleContents::default();
        collect_from_cluster(&cluster, "gw", &mut contents).await;
        let contents = contents.redacted("gw", offline::now().unwrap());
        let text = |name: &str| contents.texts.get(name).cloned().unwrap_or_default();
        assert!(
            text("objects/gateways.json").contains("\"kind\": \"Gateway\""),
            "{:?}",
            contents.texts.keys()
        );
        assert!(text("objects/httproutes.json").contains("home"));
        let secrets = text("objects/secrets.json");
        assert!(secrets.contains("\"tls\"") && !secrets.contains("aHVzaA"), "{secrets}");
        let missing: Vec<&str> = contents.missing.iter().map(|missing| missing.what.as_str()).collect();
        assert!(
            missing.contains(&"httproutes outside of namespace default"),
            "{missing:?}"
        );
    }
}
