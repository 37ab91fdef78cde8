//! `bundle`: saves a control plane's objects and the agent's responses in one file, without secrets.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gateway_api::any_object::AnyObject;
use gateway_api::config::DEFAULT_CONTROLLER_NAMESPACE;
use gateway_api::kinds::{Capability, ObjectKind};
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_findings::extension_kind::EXTENSION;
use gateway_findings::query::ExplainQuery;
use gateway_findings::report::{API_VERSION, Recording, UnreadItem};
use gateway_findings::shell::ShellCommand;
use gateway_inspect::resources::ResourceList;
use gateway_inspect::traffic::{Sample, Traffic, UnresponsiveProxy};
use gateway_install::SECRETS;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use gateway_plugin_input::input::Reader;
use gateway_proto::v1::{
    BootstrapRequest, GraphRequest, LogLevelsRequest, LogLines, LogsRequest, ProxiesRequest, ResourcesRequest,
    StatusRequest, VersionResponse,
};
use gateway_redaction::REDACTED;
use gateway_redaction::objects::referenced;
use gateway_reports::status::StatusList;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::api::{Api, LogParams};
use serde_json::{Value, json};

use super::inspect::logs::{self, LogEvent};
use crate::args::bundle::Bundle;
use crate::args::connection::ConnectionFlags;
use crate::args::source::AgentFlags;
use crate::bundle::archive::{self, BundleFiles};
use crate::bundle::contents::{BundleContents, RedactedBundle, pretty_json};
use crate::bundle::{
    BOOTSTRAPS, BundleMetadata, GRAPH, LEVELS, LOADED_RESOURCES, METADATA, PROXIES, REPORTS, SERVED_RESOURCES, STATUS,
    TRAFFIC, VERSION,
};
use crate::client::{AgentLocation, QueryClient, RunningAgent};
use crate::cluster::{self, Cluster};
use crate::cluster_objects::{self, ClusterObjects, ReadScope};
use crate::installation::live;
use crate::installation::objects::CONTROL_PLANE_SELECTOR;
use crate::installation::version::build_version;
use crate::offline::{self, ParsedInput};
use crate::render::printer::Printer;
use crate::repository::renderer;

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
        build: _,
    } = args;
    if agent.from.is_some() {
        return Err(Failure::usage(
            "`bundle` creates a support bundle and can't read one: remove --from",
        ));
    }
    if let Some(path) = output
        && path.exists()
    {
        return Err(Failure::usage(format!("{} already exists", path.display())).hint("choose another file: -o FILE"));
    }
    let at = offline::now().ok_or_else(|| Failure::new(Exit::Undetermined, "can't read the system clock"))?;
    // The messages of applications' pods aren't on the allow-list of a bundle.
    let mut client = QueryClient::new(agent)?.without_user_evidence();
    if files.is_empty() {
        client = client.or_cluster(agent, None, printer)?;
    }

    let mut contents = BundleContents::default();
    if client.direct().is_none() {
        printer.note("querying the agent");
    }
    collect_from_agent(&client, &mut contents);
    if *with_proxies {
        collect_from_proxies(&client, &agent.connection, &mut contents, printer);
    }
    let control_plane_namespace = collect_objects(args, &client, &mut contents, reader, printer)?;

    let redacted = contents.redacted(&control_plane_namespace, at);
    if redacted.texts.is_empty() {
        return Err(nothing_collected_error(&redacted.missing));
    }
    warn_about_gaps(&redacted, printer);

    let path = output.clone().unwrap_or_else(|| default_path(at));
    let texts = with_metadata(redacted, at, client.namespace(), control_plane_namespace);
    let modified = u64::try_from(at.unix_seconds()).unwrap_or_default();
    archive::write(&path, &texts, modified)?;
    print_result(&path, printer)?;
    Ok(Exit::Success)
}

fn nothing_collected_error(missing: &[UnreadItem]) -> Failure {
    let mut failure = Failure::new(
        Exit::Undetermined,
        "no data could be collected, so no bundle was written",
    );
    for UnreadItem { what, why } in missing {
        failure = failure.hint(format!("{what}: {why}"));
    }
    failure
}

/// Warns about what the bundle lacks, and about the objects that it can't reproduce.
fn warn_about_gaps(bundle: &RedactedBundle, printer: &mut Printer<'_>) {
    for UnreadItem { what, why } in &bundle.missing {
        printer.warning(&format!("not in the bundle: {what}: {why}"));
    }
    for object in &bundle.altered {
        printer.warning(&format!(
            "redaction changes the status of {object}; only `status` and `explain` are exact for it"
        ));
    }
}

fn default_path(at: Timestamp) -> PathBuf {
    let time = at.to_string().replace(':', "-");
    PathBuf::from(format!("gateway-bundle-{time}.tar.gz"))
}

/// The files of `bundle`, and the one that describes them. `namespace` is the user's default namespace.
fn with_metadata(
    bundle: RedactedBundle,
    at: Timestamp,
    namespace: &str,
    control_plane_namespace: String,
) -> BundleFiles {
    let RedactedBundle {
        mut texts,
        missing,
        altered,
    } = bundle;
    let recording = Recording {
        api_version: API_VERSION.to_owned(),
        kind: "Recording".to_owned(),
        at,
        program: build_version().to_owned(),
        namespace: namespace.to_owned(),
        control_plane_namespace,
        files: texts.keys().cloned().collect(),
        missing,
        altered,
    };
    let metadata = BundleMetadata {
        recording,
        has_links: true,
    };
    texts.insert(METADATA.to_owned(), pretty_json(&metadata));
    texts
}

/// Prints the bundle's `path`, and what to do with it.
fn print_result(path: &Path, printer: &mut Printer<'_>) -> Result<(), Failure> {
    printer.data(&format_line!("{}", path.display()))?;
    printer.note(
        "Values were redacted. Names, labels, hostnames, paths and addresses are not redacted: review the bundle \
         before you share it.",
    );
    let query = ShellCommand::new("kubectl gateway status -A").option("--from", &path.to_string_lossy());
    printer.note(&format!("Query the bundle: {query}"));
    Ok(())
}

/// Records the objects and the configuration, from the cluster or from `-f`. Returns the control plane's namespace.
fn collect_objects(
    args: &Bundle,
    client: &QueryClient<'_>,
    contents: &mut BundleContents,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<String, Failure> {
    let Bundle {
        files, agent, build, ..
    } = args;
    if let AgentLocation::Cluster { namespace } = client.location()
        && files.is_empty()
    {
        printer.note("reading the cluster's objects");
        cluster::block_on(async {
            let cluster = Cluster::connect(&agent.connection).await?;
            collect_from_cluster(&cluster, namespace, contents).await;
            Ok(())
        })?;
        return Ok(agent.control_plane_namespace.clone());
    }

    collect_agent_configuration(client, contents);
    if files.is_empty() {
        contents.record_missing(
            "objects",
            "a standalone agent reads them from files; pass those with -f",
        );
        return Ok(control_plane_namespace(contents, agent));
    }

    let manifests = gateway_tree::manifests::read(files, build, renderer::render, reader)?;
    let input = offline::read(manifests, files, reader, printer)?;
    if contents.configuration.is_none() {
        let configuration = &input.configuration;
        contents.configuration = Some(configuration.settings.with_extras(&configuration.file));
    }
    let namespace = control_plane_namespace(contents, agent);
    collect_from_files(input, &namespace, contents);
    Ok(namespace)
}

/// Records the configuration that the agent runs with, if the agent has responded before.
fn collect_agent_configuration(client: &QueryClient<'_>, contents: &mut BundleContents) {
    if !contents.documents.contains_key(VERSION) {
        return;
    }
    match client.agent().and_then(RunningAgent::configuration) {
        Ok(configuration) => contents.configuration = Some(configuration),
        Err(failure) => contents.record_missing("the agent's configuration", failure.to_string()),
    }
}

/// The namespace that the recorded configuration sets, or else that of `--control-plane-namespace`.
fn control_plane_namespace(contents: &BundleContents, agent: &AgentFlags) -> String {
    if let Some(configuration) = &contents.configuration
        && let Some(namespace) = configuration.get("x-namespace").and_then(Value::as_str)
        && namespace != DEFAULT_CONTROLLER_NAMESPACE
    {
        return namespace.to_owned();
    }
    agent.control_plane_namespace.clone()
}

/// Records the objects in files, without the Secrets and ConfigMaps that nothing refers to.
fn collect_from_files(input: ParsedInput, namespace: &str, contents: &mut BundleContents) {
    let mut objects: Vec<AnyObject> = input.objects.found.into_iter().map(|found| found.object).collect();
    for object in &objects {
        if !object.row().has(Capability::ReadByReference) {
            add_manifest(object, contents);
        }
    }

    for kind in ObjectKind::with(Capability::ReadByReference) {
        let referenced = referenced_keys(kind, namespace, contents);
        objects.retain(|object| object.row() != kind || referenced.contains(&object.key()));
        for object in objects.iter().filter(|object| object.row() == kind) {
            add_manifest(object, contents);
        }
    }
    contents.from_files = Some(objects.into_iter().collect());
}

fn add_manifest(object: &AnyObject, contents: &mut BundleContents) {
    // A decoded object can always be encoded. If one were left out, the bundle would list it as altered.
    if let Ok(manifest) = object.manifest() {
        contents.objects.push((object.row(), manifest));
    }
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
            contents.add_document(VERSION, Ok(json!({"version": version, "apiVersion": api_version})));
        }
        Err(failure) => contents.record_missing("data from the agent", failure.to_string()),
    }
    // If even the version request fails, the others would too.
    if !contents.documents.contains_key(VERSION) && client.direct().is_none() {
        return;
    }

    let status = client.status(StatusRequest::default());
    if let Ok(grouped) = &status {
        collect_reports(client, &grouped.list, contents);
    }
    contents.add_document(STATUS, status);
    contents.add_document(GRAPH, client.graph(GraphRequest::default()));
    if client.direct().is_some() {
        return;
    }

    contents.add_document(PROXIES, client.proxies(ProxiesRequest::default()));
    for (file, held) in [(SERVED_RESOURCES, false), (LOADED_RESOURCES, true)] {
        let request = ResourcesRequest {
            held,
            ..ResourcesRequest::default()
        };
        contents.add_document(file, client.resources(request).map(without_values));
    }
    contents.add_document(LEVELS, client.log_levels(LogLevelsRequest::default()));
    contents.add_document(TRAFFIC, sample_traffic(client));
}

/// Records the `explain` report of each object in `list`.
fn collect_reports(client: &QueryClient<'_>, list: &StatusList, contents: &mut BundleContents) {
    for what in &list.hidden {
        contents.record_missing(what.clone(), "you may not read them");
    }

    // One unknown type fails the whole request, so extension resources are requested one by one.
    let questions = super::explain::questions_for_rows(&list.items, true);
    let (extensions, built_in): (Vec<ExplainQuery>, Vec<ExplainQuery>) =
        questions.into_iter().partition(|question| question.kind == EXTENSION);
    let batches = built_in.chunks(EXPLAIN_BATCH_SIZE).chain(extensions.chunks(1));

    let mut reports = Vec::new();
    for batch in batches {
        match client.explain(batch) {
            Ok(batch_reports) => reports.extend(batch_reports),
            Err(failure) => {
                contents.record_missing(format!("explanations of {} objects", batch.len()), failure.to_string());
            }
        }
    }
    contents.add_document(REPORTS, Ok(reports));
}

/// Records the bootstraps and logs of the proxies.
fn collect_from_proxies(
    client: &QueryClient<'_>,
    connection: &ConnectionFlags,
    contents: &mut BundleContents,
    printer: &mut Printer<'_>,
) {
    if client.direct().is_some() {
        contents.record_missing("the proxies' logs and bootstraps", "they need a running agent");
        return;
    }
    printer.note("reading the proxies' logs and bootstraps");
    collect_bootstraps(client, contents);
    collect_proxy_logs(client, connection, contents);
}

fn collect_bootstraps(client: &QueryClient<'_>, contents: &mut BundleContents) {
    match client.bootstraps(BootstrapRequest::default()) {
        Ok((by_proxy, unresponsive)) => {
            for UnresponsiveProxy { proxy, why } in unresponsive {
                contents.record_missing(format!("the bootstrap of {proxy}"), why);
            }
            contents.bootstraps = Some(by_proxy);
        }
        Err(failure) => contents.record_missing(BOOTSTRAPS, failure.to_string()),
    }
}

fn collect_proxy_logs(client: &QueryClient<'_>, connection: &ConnectionFlags, contents: &mut BundleContents) {
    let request = LogsRequest {
        target: None,
        tail: LOG_LINES.unsigned_abs(),
        follow: false,
    };
    let result = logs::read(client, connection, request, None, |event| {
        match event {
            LogEvent::Lines(LogLines { proxy, lines }) => {
                let log = contents.proxy_logs.entry(proxy).or_default();
                log.extend(lines.into_iter().map(|line| line + "\n"));
            }
            LogEvent::Unread(why) => contents.record_missing("a proxy's log", why),
            LogEvent::Sources(_) | LogEvent::Setup(_) => {}
        }
        Ok(())
    });
    if let Err(failure) = result {
        contents.record_missing("the proxies' logs", failure.to_string());
    }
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

/// The traffic between two consecutive samples.
fn sample_traffic(client: &QueryClient<'_>) -> Result<Traffic, Failure> {
    let mut first: Option<Sample> = None;
    let mut traffic = None;
    client.agent()?.traffic(None, TRAFFIC_SAMPLE_PERIOD, |sample| {
        let Some(first_sample) = &first else {
            first = Some(sample);
            return Ok(ControlFlow::Continue(()));
        };
        traffic = Some(Traffic::between(first_sample, &sample));
        Ok(ControlFlow::Break(()))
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
    let version = cluster.client.apiserver_version();
    match cluster.request("get the version", version).await {
        Ok(info) => contents.add_document("kubernetes.json", Ok(json!({"version": info.git_version}))),
        Err(failure) => return contents.record_missing("the cluster's objects", failure.to_string()),
    }

    let mut scope = ReadScope::default();
    match cluster_objects::configuration(cluster, namespace).await {
        Ok(Some(configuration)) => {
            contents.configuration = Some(configuration.settings.with_extras(&configuration.file));
            scope = ReadScope::by_configuration(&configuration);
        }
        Ok(None) => {}
        Err(failure) => contents.record_missing("the configuration", failure.to_string()),
    }

    let mut scope = scope.with_own_secrets(namespace);
    scope.namespaces.insert(cluster.namespace.clone());
    let ClusterObjects { objects, unread, .. } = ClusterObjects::read(cluster, scope).await;
    contents.objects = objects;
    contents.missing.extend(unread.missing());

    collect_events(cluster, namespace, contents).await;
    collect_agent_pods(cluster, namespace, contents).await;
}

/// Records the events in the control plane's namespace.
async fn collect_events(cluster: &Cluster, namespace: &str, contents: &mut BundleContents) {
    let events = live::list_typed::<Event>(&cluster.client, namespace, "");
    match cluster.request("list events", events).await {
        Ok(events) => {
            let summaries: Vec<Value> = events.iter().map(event_summary).collect();
            contents.add_document("control-plane/events.json", Ok(summaries));
        }
        Err(failure) => contents.record_missing("control plane events", failure.to_string()),
    }
}

fn event_summary(event: &Event) -> Value {
    json!({
        "object": event.involved_object.name,
        "kind": event.involved_object.kind,
        "type": event.type_,
        "reason": event.reason,
        "message": event.message,
        "last": event.last_timestamp,
        "count": event.count,
    })
}

/// Records the status and the logs of the agent's pods.
async fn collect_agent_pods(cluster: &Cluster, namespace: &str, contents: &mut BundleContents) {
    let pods = live::list_typed::<Pod>(&cluster.client, namespace, CONTROL_PLANE_SELECTOR);
    let pods = match cluster.request("list pods", pods).await {
        Ok(pods) => pods,
        Err(failure) => return contents.record_missing("control plane pods and their logs", failure.to_string()),
    };
    let summaries: Vec<Value> = pods
        .iter()
        .map(|pod| json!({"name": pod.metadata.name, "status": pod.status}))
        .collect();
    contents.add_document("control-plane/pods.json", Ok(summaries));

    let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);
    let params = LogParams {
        tail_lines: Some(LOG_LINES),
        timestamps: true,
        ..LogParams::default()
    };
    for name in pods.iter().filter_map(|pod| pod.metadata.name.as_deref()) {
        match cluster.request("read a log", api.logs(name, &params)).await {
            Ok(log) => {
                contents.agent_logs.insert(name.to_owned(), log);
            }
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
