//! Persists the quarantine: in the state directory, or in a ConfigMap shared by all agents of a control plane. An agent
//! that starts or takes over then doesn't resend what proxies rejected.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use gateway_agent_support::cluster::watching;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::private_files::replace;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::program::waiting::changed;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_errors::error_text;
use gateway_install::{MANAGED_BY, MANAGER, REFUSED_CONFIG_MAP};
use gateway_resources::decode;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ObjectMeta, Patch, PatchParams, PostParams};
use kube::runtime::watcher::{self, Event};
use kube::{Api, Client};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::watch;
use tracing::{debug, warn};
use xxhash_rust::xxh3::xxh3_64;

use super::accepted_patches::AcceptedPatches;
use super::entry::{QuarantinedObject, hashed_if_secret, is_setting};

/// The file in the state directory.
const FILE: &str = "refused.json";
/// When a write that failed is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Where the quarantine is persisted.
#[derive(Default)]
pub enum QuarantineStore {
    /// Nowhere: a new agent has to find the rejected objects again.
    #[default]
    Nowhere,
    /// In this folder, which one agent uses at a time.
    Folder(PathBuf),
    /// In a ConfigMap of this namespace, which all agents there watch.
    Cluster(Client, String),
}

/// The channels for loading and saving the quarantine.
#[derive(Debug)]
pub struct QuarantineChannels {
    /// The objects quarantined by an earlier agent or another replica.
    pub known: watch::Receiver<Arc<[QuarantinedObject]>>,
    /// The objects quarantined by this agent.
    pub held: watch::Sender<Arc<[QuarantinedObject]>>,
    /// The patches that proxies accepted from an earlier agent.
    pub accepted_patches: AcceptedPatches,
}

/// The persisted form of a quarantined object.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct QuarantineRecord {
    fleet: Arc<str>,
    kind: String,
    namespace: String,
    name: String,
    /// The field, if it is known.
    field: String,
    message: String,
    /// The rejected content of the object.
    spec: Value,
    /// The object's last accepted version.
    #[serde(skip_serializing_if = "Option::is_none")]
    served_as: Option<Value>,
}

impl QuarantineStore {
    /// Starts persisting the quarantine, as one of `tasks`.
    pub fn start(self, tasks: &Tasks) -> QuarantineChannels {
        let (held, held_receiver) = watch::channel(Arc::default());
        let (known_sender, known) = watch::channel(Arc::default());
        let mut accepted_patches = AcceptedPatches::default();
        match self {
            Self::Nowhere => {}
            Self::Folder(folder) => {
                accepted_patches = AcceptedPatches::read(folder.clone());
                known_sender.send_replace(read_file(&folder));
                tasks.spawn_endless("quarantine store", save_to_file(folder, held_receiver));
            }
            Self::Cluster(client, namespace) => {
                let maps = Api::namespaced(client, &namespace);
                tasks.spawn_endless("quarantine store", sync_config_map(maps, held_receiver, known_sender));
            }
        }
        QuarantineChannels {
            known,
            held,
            accepted_patches,
        }
    }
}

/// Loads the quarantine that an earlier agent saved in the folder.
fn read_file(folder: &Path) -> Arc<[QuarantinedObject]> {
    let path = folder.join(FILE);
    match read_records(&path) {
        Ok(records) => usable_entries(records),
        Err(error) => {
            warn!(%error, "can't read {}: starting with an empty quarantine", path.display());
            Arc::default()
        }
    }
}

/// The records in the file at `path`; none if there is no such file.
fn read_records(path: &Path) -> anyhow::Result<Vec<QuarantineRecord>> {
    match std::fs::read(path) {
        Ok(text) => Ok(serde_json::from_slice(&text)?),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}

/// The quarantine entries of `records`. Each record that this agent can't use is logged.
fn usable_entries(records: Vec<QuarantineRecord>) -> Arc<[QuarantinedObject]> {
    let mut culprits = Vec::new();
    for record in records {
        let kind = record.kind.clone();
        let key = ObjectKey::new(&record.namespace, &record.name);
        match record.into_entry() {
            Ok(culprit) => culprits.push(culprit),
            Err(why) => warn!(kind, %key, why, "can't restore the quarantine of this object; Envoy gets it again"),
        }
    }
    culprits.into()
}

/// Writes the quarantine to the file whenever it changes.
async fn save_to_file(folder: PathBuf, mut held: watch::Receiver<Arc<[QuarantinedObject]>>) {
    loop {
        changed(&mut held).await;
        let records: Vec<QuarantineRecord> = held
            .borrow_and_update()
            .iter()
            .map(QuarantineRecord::from_entry)
            .collect();
        let text = serde_json::to_vec(&records).map_err(anyhow::Error::from);
        if let Err(error) = text.and_then(|text| replace(&folder, FILE, &text)) {
            warn!(%error, "can't save the quarantine; a restarted agent has to detect rejected objects again");
        }
    }
}

/// Syncs the quarantine with other agents through the ConfigMap.
async fn sync_config_map(
    maps: Api<ConfigMap>,
    mut held: watch::Receiver<Arc<[QuarantinedObject]>>,
    sender: watch::Sender<Arc<[QuarantinedObject]>>,
) {
    let named = watching::config().fields(&format!("metadata.name={REFUSED_CONFIG_MAP}"));
    let mut events = pin!(watching::follow(maps.clone(), named, Clock::System));
    // This agent's entries, as it last wrote them.
    let mut written_entries = BTreeMap::new();
    // The ConfigMap's entries, as far as this agent knows.
    let mut stored_entries = BTreeMap::new();
    let mut must_retry = false;
    let mut has_logged_forbidden = false;
    loop {
        tokio::select! {
            Some(event) = events.next() => {
                match event {
                    Ok(Event::Apply(map) | Event::InitApply(map)) => {
                        stored_entries = map.data.unwrap_or_default();
                        sender.send_replace(read_entries(&stored_entries));
                    }
                    Ok(Event::Init | Event::InitDone | Event::Delete(_)) => {}
                    Err(error) if is_forbidden(&error) && !has_logged_forbidden => {
                        warn!(error = error_text(&error), "can't read ConfigMap {REFUSED_CONFIG_MAP}: check the agent's RBAC permissions");
                        has_logged_forbidden = true;
                    }
                    // The watch is retried, and the provider reports an API server that is unreachable.
                    Err(error) => debug!(error = error_text(&error), "can't watch the quarantine shared by the agent replicas"),
                }
                continue;
            }
            () = changed(&mut held) => {}
            () = tokio::time::sleep(RETRY_INTERVAL), if must_retry => {}
        }

        let current_entries = entries(&held.borrow_and_update());
        let patch = changes(&written_entries, &current_entries, &stored_entries);
        let result = write(&maps, &patch).await;
        must_retry = result.is_err();
        match result {
            Ok(()) => {
                written_entries = current_entries;
                stored_entries.retain(|name, _| !patch.contains_key(name));
                stored_entries.extend(patch.into_iter().filter_map(|(name, text)| Some((name, text?))));
            }
            Err(error) => warn!(
                error = error_text(&error),
                "can't share the quarantine with the other agent replicas yet"
            ),
        }
    }
}

/// Whether the watch failed because the agent lacks an RBAC permission.
fn is_forbidden(error: &watcher::Error) -> bool {
    match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status)) => status.code == 403,
        _ => false,
    }
}

/// The quarantined objects in the ConfigMap.
fn read_entries(entries: &BTreeMap<String, String>) -> Arc<[QuarantinedObject]> {
    let mut records = Vec::new();
    for (entry, text) in entries {
        match serde_json::from_str(text) {
            Ok(record) => records.push(record),
            Err(error) => warn!(entry, %error, "ignoring an invalid entry of ConfigMap {REFUSED_CONFIG_MAP}"),
        }
    }
    usable_entries(records)
}

/// The ConfigMap entries for the quarantined objects.
fn entries(held: &[QuarantinedObject]) -> BTreeMap<String, String> {
    let mut entries = BTreeMap::new();
    for culprit in held {
        let kind = culprit.kind.names().kind;
        let [object, fleet] = [&culprit.key.to_string(), &*culprit.ir_key].map(|name| xxh3_64(name.as_bytes()));
        let name = format!("{kind}.{object:016x}.{fleet:016x}");
        // A record has only strings and JSON values, so writing it can't fail.
        if let Ok(text) = serde_json::to_string_pretty(&QuarantineRecord::from_entry(culprit)) {
            entries.insert(name, text);
        }
    }
    entries
}

/// The merge patch from `before` to `now`. It leaves other agents' entries alone, and doesn't repeat what is `stored`: an
/// agent that only follows another one must not undo that one's next change.
fn changes(
    before: &BTreeMap<String, String>,
    now: &BTreeMap<String, String>,
    stored: &BTreeMap<String, String>,
) -> BTreeMap<String, Option<String>> {
    let mut patch = BTreeMap::new();
    for name in before.keys() {
        if !now.contains_key(name) {
            patch.insert(name.clone(), None);
        }
    }
    for (name, text) in now {
        if before.get(name) != Some(text) {
            patch.insert(name.clone(), Some(text.clone()));
        }
    }
    // Agents that quarantined an object in all fleets named its entry without the fleet.
    let without_fleet = patch
        .keys()
        .filter_map(|name| Some(name.rsplit_once('.')?.0.to_owned()));
    for name in without_fleet.collect::<Vec<_>>() {
        patch.insert(name, None);
    }
    patch.retain(|name, text| stored.get(name) != text.as_ref());
    patch
}

/// Applies `changes` to the ConfigMap, which is created if it doesn't exist.
async fn write(maps: &Api<ConfigMap>, changes: &BTreeMap<String, Option<String>>) -> kube::Result<()> {
    if changes.is_empty() {
        return Ok(());
    }
    let patch = Patch::Merge(json!({ "data": changes }));
    match maps.patch(REFUSED_CONFIG_MAP, &PatchParams::default(), &patch).await {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(status)) if status.code == 404 => create(maps, changes).await,
        Err(error) => Err(error),
    }
}

/// Creates the ConfigMap with the entries that `changes` sets.
async fn create(maps: &Api<ConfigMap>, changes: &BTreeMap<String, Option<String>>) -> kube::Result<()> {
    let data = changes
        .iter()
        .filter_map(|(name, text)| Some((name.clone(), text.clone()?)))
        .collect();
    let map = ConfigMap {
        metadata: ObjectMeta {
            name: Some(REFUSED_CONFIG_MAP.to_owned()),
            labels: Some([(MANAGED_BY.to_owned(), MANAGER.to_owned())].into()),
            ..ObjectMeta::default()
        },
        data: Some(data),
        ..ConfigMap::default()
    };
    maps.create(&PostParams::default(), &map).await.map(drop)
}

impl QuarantineRecord {
    fn from_entry(culprit: &QuarantinedObject) -> Self {
        let QuarantinedObject {
            ir_key,
            kind,
            key,
            spec,
            last_acked,
            refusal: AdmissionError { path, message },
        } = culprit;
        Self {
            fleet: Arc::clone(ir_key),
            kind: kind.names().kind.to_owned(),
            namespace: key.namespace.to_string(),
            name: key.name.to_string(),
            field: path.clone(),
            message: message.clone(),
            spec: spec.clone(),
            // An object that was decoded from JSON can always be written as JSON.
            served_as: last_acked.as_ref().and_then(|object| object.manifest().ok()),
        }
    }

    /// The quarantine entry, or why this agent can't decode the object or hold it back.
    fn into_entry(self) -> Result<QuarantinedObject, String> {
        let Self {
            fleet,
            kind,
            namespace,
            name,
            field,
            message,
            spec,
            served_as,
        } = self;
        let kind = ObjectKind::named(&kind).ok_or("this agent doesn't know its kind")?;
        let last_acked = match served_as.map(|manifest| decode::object(kind, &manifest)) {
            Some(Ok(object)) => Some(object),
            Some(Err(error)) => return Err(format!("its previous version is invalid at {:?}", error.path)),
            None => None,
        };
        let culprit = QuarantinedObject {
            ir_key: fleet,
            kind,
            key: ObjectKey::new(&namespace, &name),
            spec: hashed_if_secret(kind, spec),
            last_acked,
            refusal: AdmissionError { path: field, message },
        };
        if is_setting(kind) && culprit.last_acked.is_none() {
            return Err("it has no previous version to serve".to_owned());
        }
        Ok(culprit)
    }
}

#[cfg(test)]
mod tests {
    use axum::Router;
    use axum::extract::Request;
    use axum::http::{Method, StatusCode};
    use gateway_agent_support::program::test_waiting::{completed, until};
    use gateway_api::any_object::AnyObject;
    use tokio_util::sync::CancellationToken;

    use super::*;

    /// The only ConfigMap of an API server.
    type Stored = watch::Sender<Option<Value>>;

    async fn answer(stored: Stored, request: Request) -> (StatusCode, String) {
        let (parts, body) = request.into_parts();
        if parts.uri.query().is_some_and(|query| query.contains("watch=")) {
            // The watch delivers no events.
            std::future::pending().await
        }
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        let given: Value = serde_json::from_slice(&body).unwrap_or_default();
        let mut current = stored.borrow().clone();
        let answer = match (parts.method, &mut current) {
            (Method::GET, stored) => {
                let items: Vec<_> = stored.iter().collect();
                json!({"apiVersion": "v1", "kind": "ConfigMapList", "metadata": {"resourceVersion": "1"}, "items": items})
            }
            (Method::PATCH, None) => {
                let status =
                    json!({"kind": "Status", "status": "Failure", "code": 404, "reason": "NotFound", "message": ""});
                return (StatusCode::NOT_FOUND, status.to_string());
            }
            (Method::PATCH, Some(map)) => {
                let data = map.get_mut("data").and_then(Value::as_object_mut).unwrap();
                data.extend(given.get("data").and_then(Value::as_object).unwrap().clone());
                data.retain(|_, text| !text.is_null());
                map.clone()
            }
            (_, map) => map.insert(given).clone(),
        };
        stored.send_replace(current);
        (StatusCode::OK, answer.to_string())
    }

    fn proxy_entry(name: &str) -> QuarantinedObject {
        let object = |path: &str| {
            let sink = json!({"sinks": [{"type": "File", "file": {"path": path}}]});
            let spec = json!({"telemetry": {"accessLog": {"settings": [sink]}}});
            let manifest = json!({"metadata": {"name": name, "namespace": "infra"}, "spec": spec});
            decode::object(ObjectKind::EnvoyProxy, &manifest).unwrap()
        };
        let now: AnyObject = object("/no/such");
        let taken = object("/dev/stdout");
        QuarantinedObject {
            ir_key: "infra/edge".into(),
            kind: ObjectKind::EnvoyProxy,
            key: now.key(),
            spec: super::super::entry::spec_of(&now),
            last_acked: Some(taken),
            refusal: AdmissionError {
                path: "spec".to_owned(),
                message: "rejected by Envoy: no".to_owned(),
            },
        }
    }

    #[tokio::test]
    async fn new_agent_loads_the_quarantine_from_the_config_map() {
        let stored = Stored::default();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let of_server = stored.clone();
        let app = Router::new().fallback(move |request: Request| answer(of_server.clone(), request));
        tokio::spawn(axum::serve(listener, app).into_future());
        let client = Client::try_from(kube::Config::new(url)).unwrap();
        let tasks = Tasks::new(CancellationToken::new());
        let start = || QuarantineStore::Cluster(client.clone(), "gw".to_owned()).start(&tasks);
        let written = async |count: usize| {
            let has_count = |map: &Value| map["data"].as_object().is_some_and(|data| data.len() == count);
            let mut versions = stored.subscribe();
            let wanted = versions.wait_for(|map| map.as_ref().is_some_and(has_count));
            completed(&format!("a ConfigMap with {count} entries"), wanted)
                .await
                .unwrap();
        };

        let first = start();
        first.held.send_replace([proxy_entry("a"), proxy_entry("b")].into());
        written(2).await;
        first.held.send_replace([proxy_entry("b")].into());
        written(1).await;
        let mut second = start();
        second.known.changed().await.unwrap();
        assert_eq!(**second.known.borrow(), [proxy_entry("b")]);
        // A second agent adds its entry to those of the first.
        second.held.send_replace([proxy_entry("b"), proxy_entry("c")].into());
        written(2).await;
    }

    #[test]
    fn missing_quarantine_file_is_empty_and_an_unreadable_one_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(FILE);
        assert!(read_records(&path).unwrap().is_empty());
        std::fs::create_dir(&path).unwrap();
        assert!(read_records(&path).is_err());
    }

    #[test]
    fn unusable_record_has_a_reason_and_does_not_affect_the_others() {
        let record = || QuarantineRecord::from_entry(&proxy_entry("a"));
        let unknown_kind = || QuarantineRecord {
            kind: "Unknown".to_owned(),
            ..record()
        };
        assert_eq!(
            unknown_kind().into_entry(),
            Err("this agent doesn't know its kind".to_owned())
        );
        assert_eq!(*usable_entries(vec![unknown_kind(), record()]), [proxy_entry("a")]);
    }

    #[test]
    fn record_of_an_earlier_agent_is_restored_with_and_without_its_hash_of_references() {
        let mut stored = json!({
            "fleet": "infra/edge", "kind": "SecurityPolicy", "namespace": "shop", "name": "login",
            "field": "", "message": "rejected by Envoy: no", "spec": {"spec": {}},
        });
        let entry = |stored: &Value| QuarantineRecord::deserialize(stored).unwrap().into_entry().unwrap();
        let without_hash = entry(&stored);
        assert_eq!(without_hash.key, ObjectKey::new("shop", "login"));
        stored["references"] = json!("0123456789abcdef");
        assert_eq!(entry(&stored), without_hash);
    }

    #[test]
    fn entry_of_an_earlier_agent_is_renamed_and_one_that_is_stored_is_not_written_again() {
        let none = BTreeMap::new();
        let held = entries(&[proxy_entry("a")]);
        let (name, text) = held.first_key_value().unwrap();
        let earlier_name = format!("EnvoyProxy.{:016x}", xxh3_64(b"infra/a"));
        let stored = BTreeMap::from([(earlier_name.clone(), text.clone())]);
        assert_eq!(
            changes(&none, &held, &stored),
            BTreeMap::from([(earlier_name, None), (name.clone(), Some(text.clone()))])
        );
        assert_eq!(changes(&none, &held, &held), BTreeMap::new());
        assert_eq!(changes(&held, &none, &none), BTreeMap::new());
    }

    #[test]
    fn object_has_one_entry_for_each_fleet_that_rejects_it() {
        let at_staging = QuarantinedObject {
            ir_key: "infra/staging".into(),
            ..proxy_entry("a")
        };
        assert_eq!(entries(&[proxy_entry("a"), at_staging]).len(), 2);
    }

    #[test]
    fn quarantined_secret_is_stored_as_a_hash_which_a_record_with_its_content_gives_too() {
        let manifest =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}, "data": {"tls.key": "aHVzaA=="}});
        let object = decode::object(ObjectKind::Secret, &manifest).unwrap();
        let secret = [QuarantinedObject {
            kind: ObjectKind::Secret,
            spec: super::super::entry::spec_of(&object),
            last_acked: None,
            ..proxy_entry("a")
        }];
        let text = entries(&secret).into_values().next().unwrap();
        assert!(!text.contains("aHVzaA") && !text.contains("tls.key"), "{text}");

        let mut with_content: QuarantineRecord = serde_json::from_str(&text).unwrap();
        with_content.spec = object.manifest().unwrap();
        with_content
            .spec
            .as_object_mut()
            .unwrap()
            .retain(|name, _| name != "metadata");
        for record in [serde_json::from_str(&text).unwrap(), with_content] {
            assert_eq!(*usable_entries(vec![record]), secret);
        }
    }

    #[tokio::test]
    async fn restarted_standalone_agent_loads_the_quarantine_from_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let tasks = Tasks::new(CancellationToken::new());
        let start = || QuarantineStore::Folder(folder.path().to_owned()).start(&tasks);
        let first = start();
        assert_eq!(**first.known.borrow(), []);
        first.held.send_replace([proxy_entry("a")].into());
        until("the file has the entry", async || {
            **start().known.borrow() == [proxy_entry("a")]
        })
        .await;
    }
}
