//! The variables that apply to an object, and what can go wrong with them.

use std::collections::BTreeMap;

use crate::document::Document;

/// The variables of one Flux Kustomization, or of the command line alone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Variables {
    /// The values by name; `None` if the value can't be read.
    pub(crate) values: BTreeMap<String, Option<String>>,
    pub(crate) mode: SubstitutionMode,
    pub(crate) completeness: VariablesRead,
}

/// Whether Flux substitutes in an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SubstitutionMode {
    /// Any tool may replace `${…}`, or it is literal text.
    #[default]
    Unknown,
    /// Flux applies the object as it is.
    Off,
    On,
}

/// How much of the ConfigMaps and Secrets with variables was read, from least to most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum VariablesRead {
    /// There may be more variables.
    #[default]
    Incomplete,
    /// Some of them are encrypted, but for the names of their variables.
    Names,
    Complete,
}

/// What is wrong or uncertain in the field at `path`.
#[derive(Clone, Debug)]
pub(crate) struct VariableProblem {
    pub(crate) path: String,
    pub(crate) kind: ProblemKind,
}

/// A kind of [`VariableProblem`].
#[derive(Clone, Debug)]
pub(crate) enum ProblemKind {
    /// No ConfigMap, Secret or Kustomization defines the variable with this name.
    Undefined(String),
    /// Flux doesn't substitute here. `is_rejected` if the API server refuses the text as it is.
    NotReplaced { name: String, is_rejected: bool },
    /// Flux can't parse the expression that begins like this.
    Syntax(String),
    /// With the value of the variable with this name, the object is no YAML.
    InvalidYaml(String),
    /// The plugin can't tell what Flux makes of the variable with this name.
    NotEvaluated(String),
    /// The default is used, but the variable with this name may be defined in a place that can't be read.
    AssumedDefault(String),
}

/// Whether the field at `path` of `document` can change where a request goes.
pub(crate) fn affects_routing(document: &Document, path: &str) -> bool {
    let is_route_in_values =
        document.kind == "HelmRelease" && (path.contains("parentRefs") || path.contains("hostnames"));
    (document.is_routing_object() || is_route_in_values) && !path.contains("annotations")
}
