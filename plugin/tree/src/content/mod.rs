//! What reading a part of a tree yields: objects, and everything that could not be checked.

pub(crate) mod installers;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_findings::report::Finding;
use gateway_plugin_input::input::SourceFile;
use gateway_reports::facts::sources::weaken;
use serde_json::Value;

use self::installers::Installer;
use super::budget::{RenderBudget, VALUE_BYTES};
use super::document::{Document, field_name, walk};
use super::files::Unreadable;

/// What reading a part of a tree yields.
#[derive(Clone, Debug, Default)]
pub(crate) struct Content {
    /// The objects that would be applied.
    pub(crate) documents: Vec<Document>,
    /// Objects that may be applied too, but aren't checked. They can create what others refer to.
    pub(crate) unchecked: Vec<Document>,
    /// The Helm releases.
    pub(crate) releases: Vec<Release>,
    /// The remote bases and repositories that weren't read.
    pub(crate) remote: BTreeSet<String>,
    /// What else wasn't checked: the reason, and the file or object.
    pub(crate) not_checked: BTreeSet<(String, String)>,
    /// What the real tool may render differently: the reason, and the source.
    pub(crate) partial: BTreeSet<(String, String)>,
    /// The kinds and names of the objects of each source in `partial` that translation may read.
    pub(crate) partial_objects: BTreeMap<String, BTreeSet<(ObjectKind, String)>>,
    /// What each directory that the user named has besides what it deploys.
    pub(crate) surroundings: Vec<Arc<Surroundings>>,
    /// The objects of the files that the next commit deletes.
    pub(crate) deleted: Vec<Document>,
    /// Whether files that can't be read have Routes.
    pub(crate) has_unread_routes: bool,
    /// What a deployment tool would fail on.
    pub(crate) findings: Vec<Finding>,
    /// The variables without a value, by name.
    pub(crate) variables: BTreeMap<String, MissingVariable>,
    /// The files and directories that were used.
    pub(crate) used: BTreeSet<PathBuf>,
    /// Whether Flux or Argo CD deploys any of it.
    pub(crate) is_gitops: bool,
    /// The classes that `--gateway-class` names.
    pub(crate) gateway_classes: Vec<String>,
    /// Whether an ApplicationSet or a variable decides about paths that are therefore unknown.
    pub(crate) has_unknown_paths: bool,
    /// Whether a kustomization names something outside the tree.
    pub(crate) leaves_tree: bool,
    /// Whether a kustomization has a part whose references the plugin doesn't check, such as a plugin or a validator.
    pub(crate) has_unread_parts: bool,
    /// Whether it is read for `convert`. Its Ingresses then decide about entry points and clusters, as Gateways and
    /// Routes otherwise do.
    pub(crate) is_for_ingresses: bool,
}

impl Content {
    /// Adds `other`.
    pub(crate) fn extend(&mut self, other: Self) {
        let Self {
            documents,
            unchecked,
            releases,
            remote,
            not_checked,
            partial,
            partial_objects,
            surroundings,
            deleted,
            has_unread_routes,
            findings,
            variables,
            used,
            is_gitops,
            gateway_classes,
            has_unknown_paths,
            leaves_tree,
            has_unread_parts,
            is_for_ingresses,
        } = other;
        self.documents.extend(documents);
        self.unchecked.extend(unchecked);
        self.releases.extend(releases);
        self.remote.extend(remote);
        self.not_checked.extend(not_checked);
        self.partial.extend(partial);
        for (source, objects) in partial_objects {
            self.partial_objects.entry(source).or_default().extend(objects);
        }
        self.surroundings.extend(surroundings);
        self.deleted.extend(deleted);
        self.has_unread_routes |= has_unread_routes;
        self.findings.extend(findings);
        for (name, variable) in variables {
            self.variables.entry(name).or_insert(variable);
        }
        self.used.extend(used);
        self.is_gitops |= is_gitops;
        self.gateway_classes.extend(gateway_classes);
        self.has_unknown_paths |= has_unknown_paths;
        self.leaves_tree |= leaves_tree;
        self.has_unread_parts |= has_unread_parts;
        self.is_for_ingresses |= is_for_ingresses;
    }

    /// Spends what a copy of it costs. Copies of a document share its value.
    pub(crate) fn spend_copy(&self, budget: &RenderBudget) {
        budget.spend_objects(self.documents.len() + self.unchecked.len() + self.releases.len() + self.findings.len());
        for document in self.documents.iter().chain(&self.unchecked) {
            budget.spend_bytes(size_of::<Document>() + document.api_version.len() + document.kind.len());
            for (path, variable) in &document.unknown_fields {
                budget.spend_bytes(VALUE_BYTES + path.len() + variable.len());
            }
        }
        for release in &self.releases {
            release.spend_copy(budget);
        }
        for finding in &self.findings {
            budget.spend_bytes(size_of::<Finding>() + finding.cause.len());
        }
        for (why, what) in self.not_checked.iter().chain(&self.partial) {
            budget.spend_bytes(VALUE_BYTES + why.len() + what.len());
        }
        for (_, name) in self.partial_objects.values().flatten() {
            budget.spend_bytes(VALUE_BYTES + name.len());
        }
        for url in &self.remote {
            budget.spend_bytes(VALUE_BYTES + url.len());
        }
        for path in &self.used {
            budget.spend_bytes(VALUE_BYTES + path.as_os_str().len());
        }
    }

    /// Notes that `what` wasn't checked.
    pub(crate) fn leave_unchecked(&mut self, what: impl ToString, why: impl ToString) {
        self.not_checked.insert((why.to_string(), what.to_string()));
    }

    /// Notes that the real tool may render `what`, the source of all this, differently. `why` follows "because".
    pub(crate) fn mark_partial(&mut self, what: &str, why: &str) {
        let reason: Arc<str> = why.into();
        for document in self.documents.iter_mut().chain(&mut self.unchecked) {
            document.partial.get_or_insert_with(|| Arc::clone(&reason));
        }
        for release in &mut self.releases {
            if !release.partial.iter().any(|earlier| earlier == why) {
                release.partial.push(why.to_owned());
            }
        }
        for finding in &mut self.findings {
            weaken(finding, why);
        }

        // A chart that wasn't rendered has no result that could differ.
        let is_unrendered = |release: &Release| release.unrendered.is_some();
        let lacks_result =
            self.documents.is_empty() && !self.releases.is_empty() && self.releases.iter().all(is_unrendered);
        if !lacks_result {
            self.partial.insert((why.to_owned(), what.to_owned()));
            let objects = self.partial_objects.entry(what.to_owned()).or_default();
            for document in &self.documents {
                objects.extend(document.known_kind().map(|kind| (kind, document.name().to_owned())));
            }
        }
    }

    /// Whether it has a Gateway. In a conversion, an Ingress takes that place.
    pub(crate) fn has_gateway(&self) -> bool {
        if self.is_for_ingresses {
            return self.has_ingress();
        }
        self.documents.iter().any(Document::is_gateway)
    }

    /// Whether it has an Ingress, or an unrendered release whose values have one.
    pub(crate) fn has_ingress(&self) -> bool {
        let may_have_ingress = |release: &Release| release.unrendered.is_some() && release.has_ingress_in_values();
        self.documents.iter().any(Document::has_ingress) || self.releases.iter().any(may_have_ingress)
    }

    /// Whether two definitions of `document`, which is one of its own, can mean two clusters.
    pub(crate) fn identifies_cluster(&self, document: &Document) -> bool {
        if self.is_for_ingresses {
            return document.has_ingress() || document.is("", "Service") || document.kind == "HelmRelease";
        }
        document.is_routing_object()
    }

    /// The last object of this kind, name and namespace. One without a namespace may be in any.
    pub(crate) fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<&Document> {
        self.documents.iter().rev().find(|document| {
            document.kind == kind
                && document.name() == name
                && (namespace.is_empty() || document.namespace().is_empty() || document.namespace() == namespace)
        })
    }
}

/// What a directory has besides what it deploys.
#[derive(Debug, Default)]
pub(crate) struct Surroundings {
    pub(crate) installers: Vec<Installer>,
    /// The JSON patches of listeners that no kustomization names.
    pub(crate) listener_patches: Vec<String>,
    /// Its Gateways and Services as they are written, deployed or not, each with the kustomization beside it.
    pub(crate) written: Vec<(Document, Option<PathBuf>)>,
}

/// A variable without a value.
#[derive(Clone, Debug)]
pub(crate) struct MissingVariable {
    /// Whether a finding or a line is about it. Otherwise its value may be in a place that can't be read.
    pub(crate) is_reported: bool,
}

/// One installation of a Helm chart.
#[derive(Clone, Debug)]
pub(crate) struct Release {
    pub(crate) name: String,
    pub(crate) namespace: String,
    pub(crate) chart: Chart,
    /// What Helm gets, in order.
    pub(crate) arguments: Vec<HelmArgument>,
    /// The values of `arguments`, merged. They are for steps that read values; Helm doesn't get them.
    pub(crate) values: Value,
    /// The files that the values are from.
    pub(crate) inputs: Vec<Arc<SourceFile>>,
    /// The values files that can't be read, each with the reason.
    pub(crate) unread_values: Vec<(String, String)>,
    /// The HelmRelease, Application, kustomization or chart that declares it.
    pub(crate) declaration: Document,
    /// Why the real tool may render it differently, each worded to follow "because".
    pub(crate) partial: Vec<String>,
    /// The variables whose placeholders are in its values. They make all that Helm renders partial, but only some
    /// fields of an approximate Route unknown.
    pub(crate) unknown_variables: BTreeSet<String>,
    /// Why its objects are unknown; `None` if it was rendered.
    pub(crate) unrendered: Option<Unrendered>,
}

impl Release {
    /// Spends what a copy of it costs.
    pub(crate) fn spend_copy(&self, budget: &RenderBudget) {
        let Chart {
            name,
            version,
            repository,
            directory: _,
        } = &self.chart;
        let texts = [&self.name, &self.namespace, name, version, repository].map(String::len);
        budget.spend_bytes(size_of::<Self>() + size_of_val(self.inputs.as_slice()) + texts.iter().sum::<usize>());
        budget.spend_value(&self.values);
        for argument in &self.arguments {
            budget.spend_bytes(VALUE_BYTES);
            if let HelmArgument::Flag(flag) = argument {
                budget.spend_bytes(flag.text().len());
            }
        }
        for (reference, why) in &self.unread_values {
            budget.spend_bytes(VALUE_BYTES + reference.len() + why.len());
        }
    }

    /// Whether its values have a section such as `ingress` that isn't turned off.
    pub(crate) fn has_ingress_in_values(&self) -> bool {
        let mut is_found = false;
        walk(&self.values, "", &mut |path, value| {
            let name = field_name(path).to_lowercase();
            let is_section = name.ends_with("ingress") || name.ends_with("ingresses");
            let has_settings = value.as_object().is_some_and(|settings| !settings.is_empty());
            let is_off = value.get("enabled") == Some(&Value::Bool(false));
            is_found |= is_section && has_settings && !is_off && !path.to_lowercase().contains("networkpolic");
        });
        is_found
    }

    /// The first reason why its values or objects may be others, worded to follow "because".
    pub(crate) fn first_doubt(&self) -> Option<String> {
        if let Some(why) = self.partial.first() {
            return Some(why.clone());
        }
        let (reference, why) = self.unread_values.first()?;
        Some(format!("the values file {reference} wasn't read: {why}"))
    }

    /// Notes that its values lack the file `reference`, unless the user has excluded that.
    pub(crate) fn note_unread_values(&mut self, reference: &str, why: &Unreadable) {
        if *why != Unreadable::Excluded {
            self.unread_values.push((reference.to_owned(), why.to_string()));
        }
    }
}

/// One input of Helm for a release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HelmArgument {
    /// The text of a values file.
    Values(Arc<str>),
    Flag(HelmFlag),
}

/// A flag of `helm template`, with its text as Helm gets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HelmFlag {
    Set(String),
    SetString(String),
    SetLiteral(String),
    ApiVersion(String),
    KubeVersion(String),
    NoHooks,
    /// The `values.yaml` of a chart in the tree isn't used.
    WithoutDefaults,
}

impl HelmFlag {
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Set(text)
            | Self::SetString(text)
            | Self::SetLiteral(text)
            | Self::ApiVersion(text)
            | Self::KubeVersion(text) => text,
            Self::NoHooks | Self::WithoutDefaults => "",
        }
    }
}

/// Why a chart wasn't rendered.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unrendered {
    /// It is remote, and there is no local copy.
    Remote,
    /// Helm is missing or fails.
    Failed(String),
    /// Helm fails although it has all inputs, and a finding reports that.
    Rejected,
}

/// Where a chart is.
#[derive(Clone, Debug, Default)]
pub(crate) struct Chart {
    pub(crate) name: String,
    /// The version or range; empty for the latest.
    pub(crate) version: String,
    /// The URL of its repository; empty if that is unknown or the chart is local.
    pub(crate) repository: String,
    /// Its directory in the tree.
    pub(crate) directory: Option<PathBuf>,
}

/// Merges `over` into `values` as Helm does.
pub(crate) fn merge_values(values: &mut Value, over: &Value) {
    match (values, over) {
        (Value::Object(fields), Value::Object(more)) => {
            for (name, value) in more {
                merge_values(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (values, over) => over.clone_into(values),
    }
}
