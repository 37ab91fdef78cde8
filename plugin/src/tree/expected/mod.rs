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

use self::references::Reference;
use self::releases::{is_misspelling, is_named_after};
pub(super) use self::secrets::is_replica;
use super::content::{Content, Release, merge_values};
use super::document::Document;

/// The label that Kubernetes gives every namespace.
const NAME_LABEL: &str = "kubernetes.io/metadata.name";

/// How many objects must name a Service for that to be no slip in one of them.
const USERS_OF_A_MEANT_NAME: usize = 3;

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

/// What the files of one cluster lead one to expect.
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

struct Search<'c> {
    content: &'c Content,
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
    let is_selector = |it: &DecodedObject| {
        matches!(
            it.object,
            AnyObject::Gateway(_) | AnyObject::ListenerSet(_) | AnyObject::Raw(_)
        ) && it
            .object
            .manifest()
            .is_ok_and(|it| it.to_string().contains("\"Selector\""))
    };
    let namespaces = if objects.iter().any(is_selector) {
        namespaces(objects, content)
    } else {
        Vec::new()
    };
    let present = objects
        .iter()
        .map(|it| ((it.object.row(), it.object.key()), &it.object))
        .collect();
    let expected = Expected {
        stand_ins: namespaces,
        ..Expected::default()
    };
    let mut search = Search {
        content,
        present,
        config,
        expected,
        reasons: BTreeMap::new(),
    };
    let all: Vec<Reference> = objects.iter().flat_map(|it| references::of(&it.object)).collect();
    let mut missing: BTreeMap<(ObjectKind, &ObjectKey), Vec<&Reference>> = BTreeMap::new();
    for reference in &all {
        let kind = reference.kind.names().kind;
        search
            .expected
            .referenced
            .insert((kind.to_owned(), reference.key.clone()));
        if search.present.contains_key(&(reference.kind, reference.key.clone())) {
            continue;
        }
        match faults.iter().any(|it| it.is_about(kind, &reference.key)) {
            true => search
                .expected
                .to_invalid
                .push((reference.from.clone(), reference.path.clone())),
            false => missing
                .entry((reference.kind, &reference.key))
                .or_default()
                .push(reference),
        }
    }
    missing
        .into_iter()
        .for_each(|((kind, key), references)| search.add(kind, key, &references));
    let Search {
        content,
        present,
        config: _,
        mut expected,
        reasons,
    } = search;
    // Kubernetes copies an Endpoints object to an EndpointSlice.
    let mirrored = content
        .documents
        .iter()
        .filter(|it| it.is("", "Endpoints"))
        .filter_map(|it| {
            let key = ObjectKey::new(it.namespace(), it.name());
            let AnyObject::Service(service) = present.get(&(ObjectKind::Service, key.clone()))? else {
                return None;
            };
            placeholder_endpoint_slice(service, &key)
        });
    expected
        .stand_ins
        .extend(mirrored.filter(|_| present.keys().any(|(kind, _)| *kind == ObjectKind::EndpointSlice)));
    let gateways = present
        .iter()
        .filter(|((kind, _), _)| *kind == ObjectKind::Gateway)
        .map(|((_, key), it)| (key.clone(), *it));
    expected
        .findings
        .extend(releases::wrong_parents(&content.releases, &gateways.collect()));
    let has_more = content.releases.iter().any(Release::has_unchecked_routes)
        || content
            .unchecked
            .iter()
            .any(|it| it.is_of_gateway() && it.kind.ends_with("Route"));
    expected.unknowns.routes = has_more.then(|| "some Routes weren't checked".to_owned());
    expected.assumed = reasons
        .into_iter()
        .map(|((kind, why), names)| format!("{kind} {}: {why}", list(names, "and")))
        .collect();
    expected
}

/// Labels the Namespaces among `objects`, and returns one for each other namespace.
fn namespaces(objects: &mut [DecodedObject], content: &Content) -> Vec<AnyObject> {
    let mut missing: BTreeSet<String> = objects.iter().map(|it| it.object.key().namespace.to_string()).collect();
    let labelled = |mut manifest: Value, name: &str| {
        merge_values(
            &mut manifest,
            &json!({"metadata": {"name": name, "labels": {NAME_LABEL: name}}}),
        );
        decode::object(ObjectKind::Namespace, &manifest).ok()
    };
    for decoded in objects.iter_mut().filter(|it| it.object.row() == ObjectKind::Namespace) {
        let name = decoded.object.key().name;
        missing.remove(&*name);
        decoded.object =
            labelled(decoded.object.manifest().unwrap_or_default(), &name).unwrap_or_else(|| decoded.object.clone());
    }
    let each = missing.iter().filter(|name| !name.is_empty()).filter_map(|name| {
        let mut of_argo = content
            .documents
            .iter()
            .filter(|it| it.kind == "Application" && it.text("/spec/destination/namespace") == name);
        let labels = of_argo.find_map(|it| it.value().pointer("/spec/syncPolicy/managedNamespaceMetadata/labels"));
        labelled(json!({"metadata": {"labels": labels.unwrap_or(&json!({}))}}), name)
    });
    each.collect()
}

impl<'c> Search<'c> {
    /// Decides about one missing object.
    fn add(&mut self, kind: ObjectKind, key: &ObjectKey, references: &[&Reference]) {
        let found = match kind {
            ObjectKind::Secret | ObjectKind::ConfigMap => self.secret(kind, key, references),
            ObjectKind::Service => self.service(key, references),
            ObjectKind::GatewayClass => self.class(&key.name),
            _ => self.other(kind, key).map(|why| (why, Value::Null)),
        };
        let Some((why, mut manifest)) = found else { return };
        let name = kind.names().kind;
        // A certificate is all that can be made up faithfully.
        let is_unknown = |it: &&&Reference| {
            manifest.is_null() || (matches!(name, "Secret" | "ConfigMap") && !it.path.contains("certificateRefs"))
        };
        for Reference { from, path, .. } in references.iter().filter(is_unknown) {
            self.expected
                .unknowns
                .fields
                .entry(from.clone())
                .or_default()
                .push((path.clone(), format!("{name} {key} isn't in the files")));
        }
        if !manifest.is_null() {
            let namespace = Some(&*key.namespace).filter(|it| !it.is_empty());
            merge_values(
                &mut manifest,
                &json!({"metadata": {"name": &*key.name, "namespace": namespace}}),
            );
            self.expected.stand_ins.extend(decode::object(kind, &manifest));
        }
        self.reasons.entry((name, why)).or_default().push(key.to_string());
    }

    fn open_releases(&self, namespace: &str) -> impl Iterator<Item = &'c Release> {
        self.content.releases.iter().filter(move |it| it.is_open_in(namespace))
    }

    /// Whether the object is in files that weren't checked, such as a kustomization that can't be built.
    fn is_unbuilt(&self, kind: ObjectKind, key: &ObjectKey) -> bool {
        // SOPS can encrypt even the kind and the name. Then only the name of the file is left.
        let is_encrypted = |it: &Document| {
            let file = it
                .file
                .name
                .rsplit('/')
                .next()
                .and_then(|name| name.split('.').next())
                .unwrap_or_default();
            it.kind.starts_with("ENC[") && is_named_after(file, &key.name)
        };
        self.content
            .unchecked
            .iter()
            .any(|it| it.known_kind() == Some(kind) && *it.name() == *key.name)
            || self.content.documents.iter().any(is_encrypted)
    }

    fn secret(&self, kind: ObjectKind, key: &ObjectKey, references: &[&Reference]) -> Option<(String, Value)> {
        // An object of the same kind is one with unknown contents, or is copied from another namespace.
        let documents = self.content.documents.iter().chain(&self.content.unchecked);
        let (why, names) = match secrets::creator(documents, kind.names().kind, key) {
            Some(creator) if creator.document.known_kind() == Some(kind) => {
                ("present, with unknown contents".to_owned(), creator.names)
            }
            Some(creator) if creator.document.is_of_gateway() => ("created by cert-manager".to_owned(), creator.names),
            Some(creator) => (
                format!("created from the {} in the files", creator.document.kind),
                creator.names,
            ),
            None if self.is_unbuilt(kind, key) => ("in files that weren't checked".to_owned(), Vec::new()),
            None => {
                self.open_releases(&key.namespace).find(|it| it.mentions(&key.name))?;
                ("created by a chart whose values have the name".to_owned(), Vec::new())
            }
        };
        let entries = secrets::entries(references, &names);
        Some(match kind {
            ObjectKind::ConfigMap => (why, json!({"data": entries})),
            _ if entries.contains_key("tls.key") => (why, json!({"type": "kubernetes.io/tls", "stringData": entries})),
            _ => (why, json!({"stringData": entries})),
        })
    }

    fn service(&mut self, key: &ObjectKey, references: &[&Reference]) -> Option<(String, Value)> {
        let in_namespace = |it: &&Document| it.namespace() == &*key.namespace;
        let is_custom =
            |it: &&Document| it.group().contains('.') && !it.group().contains("k8s.io") && !it.is_of_gateway();
        let makes_none = |it: &Document| {
            it.group().ends_with("fluxcd.io")
                || it.kind.contains("Secret")
                || matches!(
                    &*it.kind,
                    "Certificate" | "Application" | "ServiceMonitor" | "PodMonitor"
                )
        };
        let mut custom = self
            .content
            .documents
            .iter()
            .filter(is_custom)
            .filter(in_namespace)
            .filter(|it| !makes_none(it));
        // The agent, Flux and the Prometheus operator create these.
        let is_well_known = (key.name.starts_with("envoy-") && *key.namespace == *self.config.controller_namespace)
            || (&*key.name == "webhook-receiver" && self.content.is_gitops)
            || key.name.ends_with("-operated");
        let releases: Vec<&str> = self.open_releases(&key.namespace).map(|it| it.name.as_str()).collect();
        let why = if self.open_releases(&key.namespace).any(|it| it.may_name(&key.name)) {
            "created by a chart in that namespace that wasn't rendered"
        } else if self.is_unbuilt(ObjectKind::Service, key) {
            "in files that weren't checked"
        } else if is_well_known
            || custom
                .any(|it| is_named_after(&key.name, it.name()) || is_named_after(&key.name, &it.kind.to_lowercase()))
        {
            "created by an operator"
        } else if self.content.remote.iter().any(|it| {
            key.name
                .split('-')
                .next()
                .is_some_and(|word| it.replace('-', "").contains(word))
        }) {
            "created by a remote base or repository"
        } else if releases.is_empty() || self.is_misspelled(key) {
            return None;
        } else if references.iter().map(|it| &it.from).collect::<BTreeSet<_>>().len() >= USERS_OF_A_MEANT_NAME {
            "created by something in that namespace, since several objects refer to it"
        } else {
            let cause = format!(
                "there is no Service {key} in the files; only the chart of release {} could create it",
                list(releases, "or")
            );
            for Reference {
                from: (kind, from),
                path,
                ..
            } in references
            {
                let namespace = from.namespace.to_string();
                let name = from.name.to_string();
                let object = ReportedObject {
                    kind: kind.clone(),
                    namespace,
                    name,
                    generation: None,
                    origin: None,
                };
                self.expected.findings.push(
                    BACKEND_NOT_IN_FILES
                        .found(object, cause.clone())
                        .at(format!("{path}.name"))
                        .fix(BACKEND_NOT_IN_FILES.fix),
                );
            }
            "possibly created by a chart in that namespace"
        };
        let protocol = |it: &Reference| if it.from.0 == "UDPRoute" { "UDP" } else { "TCP" };
        let ports: BTreeSet<_> = references
            .iter()
            .filter_map(|it| Some((it.value.get("port")?.as_u64()?, protocol(it))))
            .collect();
        let ports = ports.into_iter().map(|(port, protocol)| json!({"name": format!("{}-{port}", protocol.to_lowercase()), "port": port, "protocol": protocol}));
        // A policy may name a port of the Service, and those names are unknown.
        for Reference { from, path, .. } in references.iter().filter(|it| it.value.get("port").is_none()) {
            self.expected
                .unknowns
                .fields
                .entry(from.clone())
                .or_default()
                .push((path.clone(), format!("Service {key} isn't in the files")));
        }
        Some((why.to_owned(), json!({"spec": {"ports": ports.collect::<Vec<_>>()}})))
    }

    /// Whether a Service in the files has nearly the name of `key`, or has it in another namespace.
    fn is_misspelled(&self, key: &ObjectKey) -> bool {
        let mut services = self.present.keys().filter(|(kind, _)| *kind == ObjectKind::Service);
        services.any(|(_, other)| {
            other.name == key.name || (other.namespace == key.namespace && is_misspelling(&key.name, &other.name))
        })
    }

    fn class(&self, name: &str) -> Option<(String, Value)> {
        let ours = &self.config.controller_name;
        let has_ours = self
            .present
            .values()
            .any(|it| matches!(it, AnyObject::GatewayClass(class) if *class.spec.controller_name == **ours));
        let is_open = self.content.is_gitops
            || !self.content.remote.is_empty()
            || self.content.releases.iter().any(|it| it.unrendered.is_some());
        let is_in_tree = self
            .content
            .documents
            .iter()
            .any(|it| it.kind == "Gateway" && !it.is_named);
        if is_in_tree && OTHER_CONTROLLERS.iter().any(|word| is_named_after(name, word)) {
            return Some((
                "belongs to another controller".to_owned(),
                json!({"spec": {"controllerName": format!("{name}.invalid/controller")}}),
            ));
        }
        if let Some(class) = self
            .content
            .unchecked
            .iter()
            .find(|it| it.kind == "GatewayClass" && it.name() == name)
        {
            let spec = json!({"controllerName": class.text("/spec/controllerName")});
            return Some((format!("applied from {}", class.file.name), json!({"spec": spec})));
        }
        (is_open && !has_ours).then(|| {
            (
                format!("created elsewhere, for the controller {ours}"),
                json!({"spec": {"controllerName": ours}}),
            )
        })
    }

    /// Why a Gateway, Route or other object may exist.
    fn other(&self, kind: ObjectKind, key: &ObjectKey) -> Option<String> {
        if self.is_unbuilt(kind, key) {
            return Some("in files that weren't checked".to_owned());
        }
        let is_meant = |(other_kind, other): &(ObjectKind, ObjectKey)| {
            (*other_kind, &other.namespace) == (kind, &key.namespace)
                && other.name.len().abs_diff(key.name.len()) <= 1
                && is_misspelling(&key.name, &other.name)
        };
        if self.present.keys().any(is_meant) {
            return None;
        }
        let creates = |release: &Release| match kind.names().kind.ends_with("Route") {
            true => release.may_name(&key.name),
            false => !release.has_unchecked_routes() && release.mentions(&key.name),
        };
        self.open_releases(&key.namespace)
            .any(creates)
            .then(|| "created by a chart in that namespace that wasn't rendered".to_owned())
    }
}
