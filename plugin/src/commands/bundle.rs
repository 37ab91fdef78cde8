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
use gateway_shared::reports::question::Question;
use gateway_shared::reports::report::{API_VERSION, Missing, Recording};
use gateway_shared::reports::status::StatusList;
use k8s_openapi::api::core::v1::{Event, Pod};
use kube::api::{Api, LogParams};
use serde_json::{Value, json};

use super::inspect::logs::{self, Logged};
use crate::args::bundle::Bundle;
use crate::args::connection::Connection;
use crate::bundle::archive::{self, Texts};
use crate::bundle::contents::{Contents, Redacted, written};
use crate::bundle::{ABOUT, BOOTSTRAPS, GRAPH, HELD, LEVELS, PROXIES, REPORTS, SERVED, STATUS, TRAFFIC, VERSION};
use crate::client::{AgentLocation, Live, RunningAgent};
use crate::cluster::{self, Cluster};
use crate::exit::{Exit, Failure, Outcome};
use crate::input::Reader;
use crate::installation::live;
use crate::offline::{self, Read};
use crate::render::printer::Printer;
use crate::stored::{self, Stored, Wanted};

/// How long traffic is sampled. Envoy merges its latency histograms every five seconds.
const COUNTED: Duration = Duration::from_secs(6);

/// How many objects are explained per request.
const AT_ONCE: usize = 100;

/// How many lines of each log are kept.
const LOG_LINES: i64 = 5_000;

/// Writes the archive, and prints its name.
///
/// # Errors
/// When nothing could be read at all, or the file can't be written.
pub fn run(asked: &Bundle, reader: &mut Reader<'_>, printer: &mut Printer<'_>) -> Outcome {
    let Bundle { output, with_proxies, files, agent } = asked;
    if agent.from.is_some() {
        return Err(Failure::new(Exit::Usage, "`bundle` creates a support bundle and can't read one: remove --from"));
    }
    if let Some(path) = output.as_ref().filter(|path| path.exists()) {
        return Err(Failure::new(Exit::Usage, format!("{} already exists", path.display()))
            .hint("choose another file: -o FILE"));
    }
    let at = offline::now().ok_or_else(|| Failure::new(Exit::Undetermined, "can't read the system clock"))?;
    let live = Live::new(agent)?;
    let live = if files.is_empty() { live.or_cluster(agent, None, printer)? } else { live };
    let mut made = Contents::default();
    if live.direct().is_none() {
        printer.note("querying the agent");
    }
    of_agent(&live, &mut made);
    if *with_proxies && live.direct().is_some() {
        made.misses("the proxies' logs and bootstraps", "they need a running agent");
    } else if *with_proxies {
        printer.note("reading the proxies' logs and bootstraps");
        of_proxies(&live, &agent.connection, &mut made);
    }
    let mut namespace = agent.control_plane_namespace.clone();
    match live.way() {
        AgentLocation::Cluster { namespace } if files.is_empty() => {
            printer.note("reading the cluster's objects");
            cluster::block_on(async {
                of_cluster(&Cluster::connect(&agent.connection).await?, namespace, &mut made).await;
                Ok(())
            })?;
        }
        _ => {
            if made.documents.contains_key(VERSION) {
                let configuration = live.agent().and_then(RunningAgent::configuration);
                made.configuration =
                    configuration.map_err(|why| made.misses("the agent's configuration", why.to_string())).ok();
            }
            let read = (!files.is_empty()).then(|| offline::read(files, reader, printer)).transpose()?;
            let of_files = read.as_ref().map(|read| &read.configuration);
            made.configuration =
                made.configuration.take().or_else(|| of_files.map(|it| it.settings.with_extras(&it.file)));
            let stated = made.configuration.as_ref().and_then(|it| it.get("x-namespace")?.as_str());
            if let Some(stated) = stated.filter(|stated| *stated != DEFAULT_CONTROLLER_NAMESPACE) {
                stated.clone_into(&mut namespace);
            }
            match read {
                Some(read) => from_files(read, &namespace, &mut made),
                None => made.misses("objects", "a standalone agent reads them from files; pass those with -f"),
            }
        }
    }
    let Redacted { mut texts, missing, altered } = made.redacted(&namespace, at);
    if texts.is_empty() {
        let failure = Failure::new(Exit::Undetermined, "no data could be collected, so no bundle was written");
        return Err(missing.iter().fold(failure, |failure, it| failure.hint(format!("{}: {}", it.what, it.why))));
    }
    let path = output
        .clone()
        .unwrap_or_else(|| PathBuf::from(format!("gateway-bundle-{}.tar.gz", at.to_string().replace(':', "-"))));
    missing.iter().for_each(|Missing { what, why }| printer.warning(&format!("not in the bundle: {what}: {why}")));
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
        namespace: live.namespace().to_owned(),
        control_plane_namespace: namespace,
        files: texts.keys().cloned().collect(),
        missing,
        altered,
    };
    texts.insert(ABOUT.to_owned(), written(&about));
    archive::write(&path, &texts, u64::try_from(at.unix_seconds()).unwrap_or_default())?;
    printer.data(&format!("{}\n", path.display()))?;
    printer.note(
        "Values were redacted. Names, labels, hostnames, paths and addresses are not redacted: review the bundle \
         before you share it.",
    );
    printer.note(&format!("Query the bundle: kubectl gateway status -A --from {}", path.display()));
    Ok(Exit::Fine)
}

/// Records the objects in files, without the Secrets and ConfigMaps that nothing refers to.
fn from_files(read: Read, namespace: &str, made: &mut Contents) {
    let mut found: Vec<AnyObject> = read.objects.found.into_iter().map(|found| found.object).collect();
    let manifest = |object: &AnyObject| Some((object.row(), object.manifest().ok()?));
    made.objects = found.iter().filter(|it| !it.row().has(Capability::ReadByReference)).filter_map(manifest).collect();
    for kind in ObjectKind::with(Capability::ReadByReference) {
        let wanted = wanted(kind, namespace, made);
        found.retain(|object| object.row() != kind || wanted.contains(&object.key()));
        made.objects.extend(found.iter().filter(|object| object.row() == kind).filter_map(manifest));
    }
    made.from_files = Some(found.into_iter().collect());
}

/// The Secrets or ConfigMaps that belong in the bundle of a control plane in `namespace`.
fn wanted(kind: ObjectKind, namespace: &str, made: &Contents) -> BTreeSet<ObjectKey> {
    let mut keys = referenced(kind, &made.objects, made.configuration.as_ref().unwrap_or(&Value::Null), namespace);
    if kind == ObjectKind::Secret {
        keys.extend(SECRETS.iter().map(|name| ObjectKey::new(namespace, name)));
    }
    keys
}

/// Records the agent's responses, such as its version, the status and report of every object, and the proxies. Without
/// an agent, it records the statuses, reports and graph from the cluster's objects.
fn of_agent(live: &Live<'_>, made: &mut Contents) {
    match live.version() {
        Ok(VersionResponse { version, api_version }) => {
            made.document(VERSION, Ok(&json!({"version": version, "apiVersion": api_version})));
        }
        Err(failure) => made.misses("data from the agent", failure.to_string()),
    }
    // If even the version request fails, the others would too.
    if !made.documents.contains_key(VERSION) && live.direct().is_none() {
        return;
    }
    let status = live.status(StatusRequest::default());
    if let Ok(StatusList { items, hidden, .. }) = &status {
        hidden.iter().for_each(|what| made.misses(what.clone(), "you may not read them"));
        let questions = super::explain::about_each(items, true).into_iter();
        // One unknown type fails the whole request, so extension resources are requested one by one.
        let (others, ours): (Vec<Question>, Vec<_>) = questions.partition(|question| question.kind == EXTENSION);
        let mut reports = Vec::new();
        for some in ours.chunks(AT_ONCE).chain(others.chunks(1)) {
            match live.explain(some) {
                Ok(more) => reports.extend(more),
                Err(failure) => made.misses(format!("explanations of {} objects", some.len()), failure.to_string()),
            }
        }
        made.document(REPORTS, Ok(&reports));
    }
    made.document(STATUS, status.as_ref().map_err(again));
    let graph = live.graph(GraphRequest::default());
    made.document(GRAPH, graph.as_ref().map_err(again));
    if live.direct().is_some() {
        return;
    }
    let proxies = live.proxies(ProxiesRequest::default());
    made.document(PROXIES, proxies.as_ref().map_err(again));
    for (file, held) in [(SERVED, false), (HELD, true)] {
        let list = live.resources(ResourcesRequest { held, ..ResourcesRequest::default() }).map(without_values);
        made.document(file, list.as_ref().map_err(again));
    }
    let levels = live.log_levels(LogLevelsRequest::default());
    made.document(LEVELS, levels.as_ref().map_err(again));
    let traffic = counted(live);
    made.document(TRAFFIC, traffic.as_ref().map_err(again));
}

/// Records the bootstraps and logs of the proxies.
fn of_proxies(live: &Live<'_>, connection: &Connection, made: &mut Contents) {
    let bootstraps = live.bootstraps(BootstrapRequest::default()).map(|(told, silent)| {
        silent.into_iter().for_each(|it| made.misses(format!("the bootstrap of {}", it.proxy), it.why));
        told
    });
    made.bootstraps = bootstraps.map_err(|failure| made.misses(BOOTSTRAPS, failure.to_string())).ok();
    let mut logs: Texts = Texts::new();
    let request = LogsRequest { target: None, tail: LOG_LINES.unsigned_abs(), follow: false };
    let read = logs::read(live, connection, request, None, |logged| {
        match logged {
            Logged::Lines(LogLines { proxy, lines }) => {
                logs.entry(proxy).or_default().extend(lines.into_iter().map(|line| line + "\n"))
            }
            Logged::Unread(why) => made.misses("a proxy's log", why),
            Logged::Sources(_) => {}
        }
        Ok(())
    });
    if let Err(failure) = read {
        made.misses("the proxies' logs", failure.to_string());
    }
    made.proxy_logs = logs;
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
fn counted(live: &Live<'_>) -> Result<Traffic, Failure> {
    let mut first: Option<Sample> = None;
    let mut traffic = None;
    live.agent()?.traffic(None, COUNTED, |sample| match &first {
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
        Failure::new(Exit::Undetermined, "the agent closed the stream before it sent traffic statistics")
    })
}

/// Copies a failure's message, so that it can be recorded.
fn again(failure: &Failure) -> Failure {
    Failure::new(Exit::Undetermined, failure.to_string())
}

/// Records data from the API server: objects, the configuration, and the state of the control plane.
async fn of_cluster(cluster: &Cluster, namespace: &str, made: &mut Contents) {
    // Stop early if the API server is unreachable, or every request would wait for its timeout.
    match cluster.ask("get the version", cluster.client.apiserver_version()).await {
        Ok(info) => made.document("kubernetes.json", Ok(&json!({"version": info.git_version}))),
        Err(failure) => return made.misses("the cluster's objects", failure.to_string()),
    }
    let configuration = stored::configuration(cluster, namespace).await;
    let configuration = configuration.map_err(|why| made.misses("the configuration", why.to_string())).ok().flatten();
    made.configuration = configuration.as_ref().map(|it| it.settings.with_extras(&it.file));
    let mut wanted =
        configuration.as_ref().map(Wanted::by_configuration).unwrap_or_default().with_own_secrets(namespace);
    wanted.namespaces.insert(cluster.namespace.clone());
    let Stored { objects, unread, .. } = Stored::read(cluster, wanted).await;
    made.objects = objects;
    made.missing.extend(unread.missing());
    of_control_plane(cluster, namespace, made).await;
}

/// Records the status and logs of the agent pods, and the events in their namespace.
async fn of_control_plane(cluster: &Cluster, namespace: &str, made: &mut Contents) {
    let events = live::labelled::<Event>(&cluster.client, namespace, "");
    match cluster.ask("list events", events).await {
        Ok(events) => {
            let told = events.iter().map(|event| {
                json!({"object": event.involved_object.name, "kind": event.involved_object.kind, "type": event.type_,
                       "reason": event.reason, "message": event.message, "last": event.last_timestamp, "count": event.count})
            });
            made.document("control-plane/events.json", Ok(&told.collect::<Vec<_>>()));
        }
        Err(failure) => made.misses("control plane events", failure.to_string()),
    }
    let pods = live::labelled::<Pod>(&cluster.client, namespace, "control-plane=envoy-gateway");
    let pods = match cluster.ask("list pods", pods).await {
        Ok(pods) => pods,
        Err(failure) => return made.misses("control plane pods and their logs", failure.to_string()),
    };
    let told: Vec<Value> = pods.iter().map(|pod| json!({"name": pod.metadata.name, "status": pod.status})).collect();
    made.document("control-plane/pods.json", Ok(&told));
    let api: Api<Pod> = Api::namespaced(cluster.client.clone(), namespace);
    for name in pods.iter().filter_map(|pod| pod.metadata.name.as_deref()) {
        let params = LogParams { tail_lines: Some(LOG_LINES), timestamps: true, ..LogParams::default() };
        match cluster.ask("read a log", api.logs(name, &params)).await {
            Ok(log) => drop(made.agent_logs.insert(name.to_owned(), log)),
            Err(failure) => made.misses(format!("the log of {name}"), failure.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::installation::fake_cluster::{answering, response};

    #[tokio::test]
    async fn what_may_not_be_read_is_listed_and_what_is_secret_is_gone() {
        let of = |name: &str, spec: Value| json!({"metadata": {"name": name, "namespace": "default"}, "spec": spec});
        let listener =
            json!({"name": "s", "port": 443, "protocol": "HTTPS", "tls": {"certificateRefs": [{"name": "tls"}]}});
        let gateway = of("edge", json!({"gatewayClassName": "eg", "listeners": [listener]}));
        let route = of("home", json!({"parentRefs": [{"name": "edge"}]}));
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "tls", "namespace": "default"}, "data": {"a": "aHVzaA=="}});
        let cluster = answering(move |request| {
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
        let mut made = Contents::default();
        of_cluster(&cluster, "gw", &mut made).await;
        let made = made.redacted("gw", offline::now().unwrap());
        let text = |name: &str| made.texts.get(name).cloned().unwrap_or_default();
        assert!(text("objects/gateways.json").contains("\"kind\": \"Gateway\""), "{:?}", made.texts.keys());
        assert!(text("objects/httproutes.json").contains("home"));
        let secrets = text("objects/secrets.json");
        assert!(secrets.contains("\"tls\"") && !secrets.contains("aHVzaA"), "{secrets}");
        let missing: Vec<&str> = made.missing.iter().map(|missing| missing.what.as_str()).collect();
        assert!(missing.contains(&"httproutes outside of namespace default"), "{missing:?}");
    }
}
