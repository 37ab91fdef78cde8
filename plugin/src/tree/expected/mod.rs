//! The objects that aren't in the files, but that something in them will create.
//!
//! A Secret, ConfigMap, Service or GatewayClass gets a stand-in, so that what uses it is still checked. For other kinds,
//! the reference is marked as unknown.

mod references;
pub(super) mod releases;
mod secrets;

use std::collections::{BTreeMap, BTreeSet};

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::assumed::placeholder_endpoint_slice;
use gateway_shared::config::Config;
use gateway_shared::reports::facts::sources::{KindAndKey, Unknowns};
use gateway_shared::reports::findings::BACKEND_NOT_IN_FILES;
use gateway_shared::reports::report::{Finding, ReportedObject};
use gateway_shared::reports::words::list;
use gateway_shared::resources::decode::{self, DecodedObject, ManifestFinding};
use serde_json::{Value, json};

use self::references::{Reference, references_in};
use self::releases::{is_misspelling, is_named_after};
pub(super) use self::secrets::is_replica;
use super::content::{Content, Release, merge_values};
use super::document::Document;

/// The label that Kubernetes gives every namespace.
const NAME_LABEL: &str = "kubernetes.io/metadata.name";

/// If this many objects name the same missing Service, the name is no typo.
const REFERRERS_THAT_RULE_OUT_A_TYPO: usize = 3;

/// Two reasons for which objects of several kinds are expected.
const IN_UNCHECKED_FILES: &str = "in files that weren't checked";
const FROM_UNRENDERED_CHART: &str = "created by a chart in that namespace that wasn't rendered";

/// Words in the names of other controllers' GatewayClasses.
const OTHER_CONTROLLERS: [&str; 12] = [
    "agentgateway",
    "amazon",
    "azure",
    "cilium",
    "contour",
    "gke",
    "istio",
    "kgateway",
    "kong",
    "nginx",
    "tailscale",
    "traefik",
];

/// What is expected to exist in one cluster, besides the objects in its files.
#[derive(Clone, Default)]
pub(crate) struct Expected {
    /// The objects that stand in for expected ones.
    pub(crate) stand_ins: Vec<AnyObject>,
    /// The references that can't be judged.
    pub(crate) unknowns: Unknowns,
    /// The references to objects that have an error in their file: the referring object and its field.
    pub(crate) to_invalid: Vec<(KindAndKey, String)>,
    /// The objects that a Gateway, Route or policy refers to.
    pub(super) referenced: BTreeSet<KindAndKey>,
    /// The findings that only hold if there is no running cluster to ask.
    pub(crate) findings: Vec<Finding>,
    pub(super) assumed: Vec<String>,
}

/// Why one missing object is expected.
struct Expectation {
    why: String,
    /// The manifest of its stand-in, without name and namespace; `None` if it gets none.
    stand_in: Option<Value>,
}

impl Expectation {
    fn with_stand_in(why: impl Into<String>, manifest: Value) -> Self {
        Self {
            why: why.into(),
            stand_in: Some(manifest),
        }
    }

    fn without_stand_in(why: &str) -> Self {
        Self {
            why: why.to_owned(),
            stand_in: None,
        }
    }
}

/// The search for the expected objects of one cluster.
struct Search<'c> {
    content: &'c Content,
    /// The objects in the files.
    present: BTreeMap<(ObjectKind, ObjectKey), &'c AnyObject>,
    config: &'c Config,
    expected: Expected,
    /// The names of the expected objects, by kind and reason.
    reasons: BTreeMap<(&'static str, String), Vec<String>>,
}

/// Finds the expected objects for the references of `objects`, and gives their Namespaces the name label.
pub(super) fn find(
    objects: &mut [DecodedObject],
    faults: &[ManifestFinding],
    content: &Content,
    config: &Config,
) -> Expected {
    let mut expected = Expected::default();
    if objects.iter().any(|decoded| may_select_namespaces(&decoded.object)) {
        label_namespaces(objects);
        expected.stand_ins = missing_namespaces(objects, content);
    }

    let mut present = BTreeMap::new();
    let mut references = Vec::new();
    for DecodedObject { object, .. } in objects.iter() {
        present.insert((object.row(), object.key()), object);
        references.extend(references_in(object));
    }

    let mut search = Search {
        content,
        present,
        config,
        expected,
        reasons: BTreeMap::new(),
    };
    search.follow_references(&references, faults);
    search.add_mirrored_endpoints();
    search.check_parents_in_values();
    search.finish()
}

/// Whether `object` may have `from: Selector`, which needs the labels of namespaces.
fn may_select_namespaces(object: &AnyObject) -> bool {
    if !matches!(
        object,
        AnyObject::Gateway(_) | AnyObject::ListenerSet(_) | AnyObject::Raw(_)
    ) {
        return false;
    }
    // A decoded object can always be encoded.
    let manifest = object.manifest().unwrap_or_default();
    manifest.to_string().contains("\"Selector\"")
}

/// Gives the Namespaces among `objects` the name label.
fn label_namespaces(objects: &mut [DecodedObject]) {
    for DecodedObject { object, .. } in objects {
        if object.row() == ObjectKind::Namespace
            && let Ok(manifest) = object.manifest()
            && let Some(labelled) = labelled_namespace(manifest, &object.key().name)
        {
            *object = labelled;
        }
    }
}

/// A Namespace for each namespace that `objects` are in and don't define.
fn missing_namespaces(objects: &[DecodedObject], content: &Content) -> Vec<AnyObject> {
    let mut names = BTreeSet::new();
    let mut defined = BTreeSet::new();
    for DecodedObject { object, .. } in objects {
        let key = object.key();
        if object.row() == ObjectKind::Namespace {
            defined.insert(key.name);
        }
        if !key.namespace.is_empty() {
            names.insert(key.namespace);
        }
    }

    let mut namespaces = Vec::new();
    for name in names.difference(&defined) {
        let labels = labels_from_argo(name, content).cloned().unwrap_or_else(|| json!({}));
        namespaces.extend(labelled_namespace(json!({"metadata": {"labels": labels}}), name));
    }
    namespaces
}

/// The labels that an Application gives the namespace `name`.
fn labels_from_argo<'c>(name: &str, content: &'c Content) -> Option<&'c Value> {
    let mut applications = content
        .documents
        .iter()
        .filter(|document| document.kind == "Application" && document.string_at("/spec/destination/namespace") == name);
    applications.find_map(|document| {
        document
            .value()
            .pointer("/spec/syncPolicy/managedNamespaceMetadata/labels")
    })
}

/// The Namespace `manifest` with its name and name label; `None` if a label is invalid, so that no selector matches.
fn labelled_namespace(mut manifest: Value, name: &str) -> Option<AnyObject> {
    let metadata = json!({"metadata": {"name": name, "labels": {NAME_LABEL: name}}});
    merge_values(&mut manifest, &metadata);
    decode::object(ObjectKind::Namespace, &manifest).ok()
}

/// Whether `document` is encrypted whole, and its file is named after the object `name`. SOPS can encrypt even the kind
/// and the name.
fn is_encrypted_object(document: &Document, name: &str) -> bool {
    let path = document.file.name.as_str();
    let file_name = path.rsplit_once('/').map_or(path, |(_, file_name)| file_name);
    let stem = file_name.split_once('.').map_or(file_name, |(stem, _)| stem);
    document.kind.starts_with("ENC[") && is_named_after(stem, name)
}

/// Whether `document` is a custom resource whose operator may create Services.
fn may_create_services(document: &Document) -> bool {
    let group = document.group();
    let is_custom = group.contains('.') && !group.contains("k8s.io") && !document.is_of_gateway();
    let creates_none = group.ends_with("fluxcd.io")
        || document.kind.contains("Secret")
        || matches!(
            document.kind.as_str(),
            "Certificate" | "Application" | "ServiceMonitor" | "PodMonitor"
        );
    is_custom && !creates_none
}

/// The ports of a Service that has each port that `references` name.
fn service_ports(references: &[&Reference]) -> Vec<Value> {
    let mut named = BTreeSet::new();
    for reference in references {
        let (referrer_kind, _) = &reference.from;
        let protocol = if referrer_kind == "UDPRoute" { "UDP" } else { "TCP" };
        if let Some(port) = reference.value.get("port").and_then(Value::as_u64) {
            named.insert((port, protocol));
        }
    }

    let mut ports = Vec::new();
    for (port, protocol) in named {
        let name = format!("{}-{port}", protocol.to_lowercase());
        ports.push(json!({"name": name, "port": port, "protocol": protocol}));
    }
    ports
}

fn class_manifest(controller_name: &str) -> Value {
    json!({"spec": {"controllerName": controller_name}})
}

impl<'c> Search<'c> {
    /// Decides about each object that `references` name and the files lack.
    fn follow_references(&mut self, references: &[Reference], faults: &[ManifestFinding]) {
        let mut missing: BTreeMap<(ObjectKind, &ObjectKey), Vec<&Reference>> = BTreeMap::new();
        for reference in references {
            let Reference {
                from, path, kind, key, ..
            } = reference;
            let kind_name = kind.names().kind;
            self.expected.referenced.insert((kind_name.to_owned(), key.clone()));

            if self.present.contains_key(&(*kind, key.clone())) {
                continue;
            }
            if faults.iter().any(|fault| fault.is_about(kind_name, key)) {
                self.expected.to_invalid.push((from.clone(), path.clone()));
            } else {
                missing.entry((*kind, key)).or_default().push(reference);
            }
        }

        for ((kind, key), references) in missing {
            self.add_missing_object(kind, key, &references);
        }
    }

    /// Adds the EndpointSlice that Kubernetes makes of each Endpoints object.
    fn add_mirrored_endpoints(&mut self) {
        // Without any EndpointSlice, every Service is assumed to have ready pods.
        if self.present_keys(ObjectKind::EndpointSlice).next().is_none() {
            return;
        }
        for document in &self.content.documents {
            if !document.is("", "Endpoints") {
                continue;
            }
            let key = ObjectKey::new(document.namespace(), document.name());
            if let Some(AnyObject::Service(service)) = self.present.get(&(ObjectKind::Service, key.clone())) {
                self.expected
                    .stand_ins
                    .extend(placeholder_endpoint_slice(service, &key));
            }
        }
    }

    /// Checks the parentRefs in the values of unrendered releases.
    fn check_parents_in_values(&mut self) {
        let mut gateways = BTreeMap::new();
        for ((kind, key), object) in &self.present {
            if *kind == ObjectKind::Gateway {
                gateways.insert(key.clone(), *object);
            }
        }
        let findings = releases::wrong_parents(&self.content.releases, &gateways);
        self.expected.findings.extend(findings);
    }

    fn finish(self) -> Expected {
        let mut expected = self.expected;

        let is_route = |document: &Document| document.is_of_gateway() && document.kind.ends_with("Route");
        if self.content.releases.iter().any(Release::has_unchecked_routes)
            || self.content.unchecked.iter().any(is_route)
        {
            expected.unknowns.routes = Some("some Routes weren't checked".to_owned());
        }

        for ((kind, why), names) in self.reasons {
            expected.assumed.push(format!("{kind} {}: {why}", list(names, "and")));
        }
        expected
    }

    /// Records the missing object `key` if it is expected. Otherwise translation reports the `references` to it.
    fn add_missing_object(&mut self, kind: ObjectKind, key: &ObjectKey, references: &[&Reference]) {
        let holds_data = matches!(kind, ObjectKind::Secret | ObjectKind::ConfigMap);
        let expectation = match kind {
            _ if holds_data => self.expect_secret(kind, key, references),
            ObjectKind::Service => self.expect_service(key, references),
            ObjectKind::GatewayClass => self.expect_class(&key.name),
            _ => self.expect_other(kind, key),
        };
        let Some(Expectation { why, stand_in }) = expectation else {
            return;
        };

        for reference in references {
            // Of all data, only a certificate has a stand-in that behaves like the real one.
            let has_made_up_data = holds_data && !reference.path.contains("certificateRefs");
            if stand_in.is_none() || has_made_up_data {
                self.mark_unknown(reference);
            }
        }
        if let Some(manifest) = stand_in {
            self.add_stand_in(kind, key, manifest);
        }
        let names = self.reasons.entry((kind.names().kind, why)).or_default();
        names.push(key.to_string());
    }

    fn add_stand_in(&mut self, kind: ObjectKind, key: &ObjectKey, mut manifest: Value) {
        let namespace = if key.namespace.is_empty() {
            None
        } else {
            Some(&*key.namespace)
        };
        let metadata = json!({"metadata": {"name": &*key.name, "namespace": namespace}});
        merge_values(&mut manifest, &metadata);
        // If a reference has an invalid name or port, there is no stand-in, and translation reports the reference.
        if let Ok(object) = decode::object(kind, &manifest) {
            self.expected.stand_ins.push(object);
        }
    }

    /// Notes that `reference` can't be judged, because its object isn't in the files.
    fn mark_unknown(&mut self, reference: &Reference) {
        let why = format!("{} {} isn't in the files", reference.kind.names().kind, reference.key);
        let fields = self.expected.unknowns.fields.entry(reference.from.clone()).or_default();
        fields.push((reference.path.clone(), why));
    }

    /// The keys of the objects of `kind` in the files.
    fn present_keys(&self, kind: ObjectKind) -> impl Iterator<Item = &ObjectKey> {
        let of_kind = self.present.keys().filter(move |(other, _)| *other == kind);
        of_kind.map(|(_, key)| key)
    }

    /// The releases that may create objects in `namespace`, and weren't rendered.
    fn unrendered_releases(&self, namespace: &str) -> Vec<&'c Release> {
        let releases = self.content.releases.iter();
        releases.filter(|release| release.is_unrendered_in(namespace)).collect()
    }

    /// Whether the object is in files that weren't checked, such as a kustomization that can't be built.
    fn is_in_unchecked_files(&self, kind: ObjectKind, key: &ObjectKey) -> bool {
        let Content {
            documents, unchecked, ..
        } = self.content;
        let is_the_object = |document: &Document| document.known_kind() == Some(kind) && *document.name() == *key.name;
        unchecked.iter().any(is_the_object)
            || documents
                .iter()
                .any(|document| is_encrypted_object(document, &key.name))
    }

    /// Whether a Secret or ConfigMap is expected.
    fn expect_secret(&self, kind: ObjectKind, key: &ObjectKey, references: &[&Reference]) -> Option<Expectation> {
        let documents = self.content.documents.iter().chain(&self.content.unchecked);
        let creator = secrets::creator(documents, kind.names().kind, key);
        let releases = self.unrendered_releases(&key.namespace);
        let why = match creator.as_ref().map(|creator| creator.document) {
            // The object itself is encrypted, or is copied from another namespace.
            Some(document) if document.known_kind() == Some(kind) => "present, with unknown contents".to_owned(),
            Some(document) if document.is_of_gateway() => "created by cert-manager".to_owned(),
            Some(document) => format!("created from the {} in the files", document.kind),
            None if self.is_in_unchecked_files(kind, key) => IN_UNCHECKED_FILES.to_owned(),
            None if releases.iter().any(|release| release.mentions(&key.name)) => {
                "created by a chart whose values have the name".to_owned()
            }
            None => return None,
        };

        let certificate_names = creator.map(|creator| creator.names).unwrap_or_default();
        let entries = secrets::entries(references, &certificate_names);
        let manifest = if kind == ObjectKind::ConfigMap {
            json!({"data": entries})
        } else if entries.contains_key("tls.key") {
            json!({"type": "kubernetes.io/tls", "stringData": entries})
        } else {
            json!({"stringData": entries})
        };
        Some(Expectation::with_stand_in(why, manifest))
    }

    fn expect_service(&mut self, key: &ObjectKey, references: &[&Reference]) -> Option<Expectation> {
        let why = match self.likely_service_source(key) {
            Some(why) => why,
            None => self.possible_service_source(key, references)?,
        };
        for reference in references {
            // A policy may name a port of the Service, and those names are unknown.
            if reference.value.get("port").is_none() {
                self.mark_unknown(reference);
            }
        }
        let manifest = json!({"spec": {"ports": service_ports(references)}});
        Some(Expectation::with_stand_in(why, manifest))
    }

    /// Why the Service `key` exists, if its name fits something in the files.
    fn likely_service_source(&self, key: &ObjectKey) -> Option<&'static str> {
        let releases = self.unrendered_releases(&key.namespace);
        if releases.iter().any(|release| release.may_name(&key.name)) {
            Some(FROM_UNRENDERED_CHART)
        } else if self.is_in_unchecked_files(ObjectKind::Service, key) {
            Some(IN_UNCHECKED_FILES)
        } else if self.is_operator_service(key) {
            Some("created by an operator")
        } else if self.fits_remote_source(&key.name) {
            Some("created by a remote base or repository")
        } else {
            None
        }
    }

    /// Whether a well-known controller creates the Service `key`, or it is named after a custom resource beside it.
    fn is_operator_service(&self, key: &ObjectKey) -> bool {
        let is_of_proxies = key.name.starts_with("envoy-") && *key.namespace == *self.config.controller_namespace;
        let is_of_flux = &*key.name == "webhook-receiver" && self.content.is_gitops;
        let is_of_prometheus = key.name.ends_with("-operated");
        if is_of_proxies || is_of_flux || is_of_prometheus {
            return true;
        }

        self.content.documents.iter().any(|document| {
            may_create_services(document)
                && document.namespace() == &*key.namespace
                && (is_named_after(&key.name, document.name())
                    || is_named_after(&key.name, &document.kind.to_lowercase()))
        })
    }

    /// Whether the first word of `name` is in the URL of a remote base or repository.
    fn fits_remote_source(&self, name: &str) -> bool {
        let first_word = name.split_once('-').map_or(name, |(word, _)| word);
        let mut urls = self.content.remote.iter();
        urls.any(|url| url.replace('-', "").contains(first_word))
    }

    /// Why the Service `key` may exist although its name fits nothing: its namespace has an unrendered chart. Unless
    /// several objects agree on the name, each of the `references` gets a warning.
    fn possible_service_source(&mut self, key: &ObjectKey, references: &[&Reference]) -> Option<&'static str> {
        let releases = self.unrendered_releases(&key.namespace);
        if releases.is_empty() || self.has_similar_service(key) {
            return None;
        }
        let referrers: BTreeSet<&KindAndKey> = references.iter().map(|reference| &reference.from).collect();
        if referrers.len() >= REFERRERS_THAT_RULE_OUT_A_TYPO {
            return Some("created by something in that namespace, since several objects refer to it");
        }

        let names = list(releases.iter().map(|release| &release.name), "or");
        let cause =
            format!("there is no Service {key} in the files; only the chart of release {names} could create it");
        for reference in references {
            let (kind, referrer) = &reference.from;
            let object = ReportedObject {
                kind: kind.clone(),
                namespace: referrer.namespace.to_string(),
                name: referrer.name.to_string(),
                generation: None,
                origin: None,
            };
            let finding = BACKEND_NOT_IN_FILES
                .found(object, cause.clone())
                .at(format!("{}.name", reference.path))
                .fix(BACKEND_NOT_IN_FILES.fix);
            self.expected.findings.push(finding);
        }
        Some("possibly created by a chart in that namespace")
    }

    /// Whether a Service in the files has nearly the name of `key`, or has it in another namespace.
    fn has_similar_service(&self, key: &ObjectKey) -> bool {
        self.present_keys(ObjectKind::Service).any(|other| {
            other.name == key.name || (other.namespace == key.namespace && is_misspelling(&key.name, &other.name))
        })
    }

    fn expect_class(&self, name: &str) -> Option<Expectation> {
        let content = self.content;
        let is_gateway_in_tree = |document: &Document| document.kind == "Gateway" && !document.is_named;
        let is_foreign_name = OTHER_CONTROLLERS.iter().any(|word| is_named_after(name, word));
        if is_foreign_name && content.documents.iter().any(is_gateway_in_tree) {
            let manifest = class_manifest(&format!("{name}.invalid/controller"));
            return Some(Expectation::with_stand_in("belongs to another controller", manifest));
        }

        let mut unchecked = content.unchecked.iter();
        if let Some(class) = unchecked.find(|document| document.kind == "GatewayClass" && document.name() == name) {
            let why = format!("applied from {}", class.file.name);
            let manifest = class_manifest(class.string_at("/spec/controllerName"));
            return Some(Expectation::with_stand_in(why, manifest));
        }

        let controller = &self.config.controller_name;
        let has_own_class = self.present.values().any(
            |object| matches!(object, AnyObject::GatewayClass(class) if *class.spec.controller_name == **controller),
        );
        let has_unread_sources = content.is_gitops
            || !content.remote.is_empty()
            || content.releases.iter().any(|release| release.unrendered.is_some());
        if has_own_class || !has_unread_sources {
            return None;
        }
        let why = format!("created elsewhere, for the controller {controller}");
        Some(Expectation::with_stand_in(why, class_manifest(controller)))
    }

    /// Whether a Gateway, Route or other object is expected.
    fn expect_other(&self, kind: ObjectKind, key: &ObjectKey) -> Option<Expectation> {
        if self.is_in_unchecked_files(kind, key) {
            return Some(Expectation::without_stand_in(IN_UNCHECKED_FILES));
        }

        let is_typo = self.present_keys(kind).any(|other| {
            other.namespace == key.namespace
                && other.name.len().abs_diff(key.name.len()) <= 1
                && is_misspelling(&key.name, &other.name)
        });
        if is_typo {
            return None;
        }

        let is_route = kind.names().kind.ends_with("Route");
        for release in self.unrendered_releases(&key.namespace) {
            let may_create = if is_route {
                release.may_name(&key.name)
            } else {
                // The values of a chart with Routes name a Gateway as their parent, which the chart doesn't create.
                !release.has_unchecked_routes() && release.mentions(&key.name)
            };
            if may_create {
                return Some(Expectation::without_stand_in(FROM_UNRENDERED_CHART));
            }
        }
        None
    }
}
