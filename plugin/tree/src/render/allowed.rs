//! What kustomize may be given: the known fields of kustomizations and built-in transformers, and the URLs of bases.
//!
//! No field here names a file or a URL, except those that the plugin fills with the names of its own copies.

use gateway_documents::pointer::string_at;
use serde_json::{Value, json};

use self::Shape::{Fields, List, Map, Scalar, Text, Withheld};
use crate::document::child_path;

/// The allowed form of a value.
#[derive(Clone, Copy)]
enum Shape {
    Scalar,
    /// A string. The plugin would skip another scalar, so kustomize can't report it.
    Text,
    /// Any keys with scalar values, as labels have.
    Map,
    List(&'static Shape),
    /// The fields of several groups.
    Fields(&'static [Group]),
    /// Any value. Kustomize doesn't get it.
    Withheld,
}

type Group = &'static [(&'static str, Shape)];

const TEXTS: Shape = List(&Text);
const TYPE: Group = &[("group", Scalar), ("version", Scalar), ("kind", Scalar)];
const NAME: Group = &[("name", Scalar), ("namespace", Scalar)];
const HEADER: Group = &[("apiVersion", Scalar), ("kind", Scalar)];
const SELECTOR: Shape = Fields(&[TYPE, NAME, &[("labelSelector", Scalar), ("annotationSelector", Scalar)]]);

/// This `path` is that of a field in an object.
const FIELD_SPECS: Shape = List(&Fields(&[TYPE, &[("path", Scalar), ("create", Scalar)]]));

const IMAGE: Shape = Fields(&[&[
    ("name", Scalar),
    ("newName", Scalar),
    ("newTag", Scalar),
    ("tagSuffix", Scalar),
    ("digest", Scalar),
]]);
const REPLICA: Shape = Fields(&[&[("name", Scalar), ("count", Scalar)]]);
const PATCH: Group = &[("patch", Scalar), ("target", SELECTOR), ("options", Map)];

const FIELD_OPTIONS: Shape = Fields(&[&[
    ("delimiter", Scalar),
    ("index", Scalar),
    ("encoding", Scalar),
    ("create", Scalar),
]]);
const REPLACEMENT_SOURCE: Shape = Fields(&[TYPE, NAME, &[("fieldPath", Scalar), ("options", FIELD_OPTIONS)]]);
const REPLACEMENT_TARGET: Shape = Fields(&[&[
    ("select", SELECTOR),
    ("reject", List(&SELECTOR)),
    ("fieldPaths", TEXTS),
    ("options", FIELD_OPTIONS),
]]);
const REPLACEMENT: Group = &[
    ("source", REPLACEMENT_SOURCE),
    ("sourceValue", Scalar),
    ("targets", List(&REPLACEMENT_TARGET)),
];
const REPLACEMENTS: Shape = List(&Fields(&[REPLACEMENT]));

const LABEL: Shape = Fields(&[&[
    ("pairs", Map),
    ("includeSelectors", Scalar),
    ("includeTemplates", Scalar),
    ("includeVolumeClaimTemplates", Scalar),
    ("fields", FIELD_SPECS),
]]);
const VARIABLE: Shape = Fields(&[&[
    ("name", Scalar),
    ("objref", Fields(&[TYPE, NAME, HEADER])),
    ("fieldref", Fields(&[&[("fieldPath", Scalar)]])),
]]);
const GENERATOR_OPTIONS: Shape = Fields(&[&[
    ("labels", Map),
    ("annotations", Map),
    ("disableNameSuffixHash", Scalar),
    ("immutable", Scalar),
]]);
const VALUE_TARGET: Shape = Fields(&[&[
    ("selector", SELECTOR),
    ("fieldPath", Scalar),
    ("filePathPosition", Scalar),
]]);

const SORT_ORDER: Shape = Fields(&[&[("orderFirst", TEXTS), ("orderLast", TEXTS)]]);

/// The fields of a ConfigMap or Secret generator that are copied as they are.
const PLAIN_GENERATOR: Group = &[
    ("name", Scalar),
    ("namespace", Scalar),
    ("behavior", Scalar),
    ("literals", TEXTS),
    ("type", Scalar),
    ("options", GENERATOR_OPTIONS),
];
const GENERATORS: Shape = List(&Fields(&[PLAIN_GENERATOR, &[("files", TEXTS), ("envs", TEXTS)]]));

/// The fields of a kustomization that are copied as they are.
const PLAIN: Group = &[
    ("apiVersion", Scalar),
    ("kind", Scalar),
    ("namespace", Scalar),
    ("namePrefix", Scalar),
    ("nameSuffix", Scalar),
    ("commonLabels", Map),
    ("commonAnnotations", Map),
    ("labels", List(&LABEL)),
    ("generatorOptions", GENERATOR_OPTIONS),
    ("images", List(&IMAGE)),
    ("imageTags", List(&IMAGE)),
    (
        "sortOptions",
        Fields(&[&[("order", Scalar), ("legacySortOptions", SORT_ORDER)]]),
    ),
    ("replicas", List(&REPLICA)),
    ("vars", List(&VARIABLE)),
];

/// The fields of a kustomization that the plugin writes again, with the same shape.
const REWRITTEN: Group = &[
    ("resources", TEXTS),
    ("components", TEXTS),
    ("configurations", TEXTS),
    ("crds", TEXTS),
    ("transformers", TEXTS),
    ("patchesStrategicMerge", TEXTS),
    ("buildMetadata", TEXTS),
    ("openapi", Fields(&[PATH, &[("version", Scalar)]])),
];

/// The shape of some fields in a copy.
const ONLY_IN_COPY: Group = &[
    ("patches", List(&Fields(&[PATCH]))),
    ("patchesJson6902", List(&Fields(&[PATCH]))),
    ("replacements", REPLACEMENTS),
    ("configMapGenerator", GENERATORS),
    ("secretGenerator", GENERATORS),
];

const PATH: Group = &[("path", Scalar)];
const WRITTEN_GENERATORS: Shape = List(&Fields(&[
    PLAIN_GENERATOR,
    &[("files", TEXTS), ("envs", TEXTS), ("env", Scalar)],
]));

/// The other fields of a kustomization as the tree has it. The plugin rewrites them, applies them itself, or leaves
/// them out.
const ONLY_IN_ORIGINAL: Group = &[
    ("patches", List(&Fields(&[PATCH, PATH]))),
    ("patchesJson6902", List(&Fields(&[PATCH, PATH]))),
    ("replacements", List(&Fields(&[REPLACEMENT, PATH]))),
    ("configMapGenerator", WRITTEN_GENERATORS),
    ("secretGenerator", WRITTEN_GENERATORS),
    ("bases", TEXTS),
    ("generators", TEXTS),
    ("validators", TEXTS),
    ("helmCharts", Withheld),
    ("helmGlobals", Withheld),
    ("helmChartInflationGenerator", Withheld),
    ("metadata", Withheld),
];

/// The fields of each built-in transformer, besides `apiVersion`, `kind` and `metadata`.
const TRANSFORMERS: [(&str, Group); 14] = [
    (
        "AnnotationsTransformer",
        &[("annotations", Map), ("fieldSpecs", FIELD_SPECS)],
    ),
    ("HashTransformer", &[]),
    (
        "ImageTagTransformer",
        &[("imageTag", IMAGE), ("fieldSpecs", FIELD_SPECS)],
    ),
    ("LabelTransformer", &[("labels", Map), ("fieldSpecs", FIELD_SPECS)]),
    (
        "NamespaceTransformer",
        &[
            ("fieldSpecs", FIELD_SPECS),
            ("unsetOnly", Scalar),
            ("setRoleBindingSubjects", Scalar),
        ],
    ),
    ("PatchJson6902Transformer", &[("target", SELECTOR), ("jsonOp", Scalar)]),
    ("PatchStrategicMergeTransformer", &[("patches", Scalar)]),
    ("PatchTransformer", PATCH),
    (
        "PrefixSuffixTransformer",
        &[("prefix", Scalar), ("suffix", Scalar), ("fieldSpecs", FIELD_SPECS)],
    ),
    ("PrefixTransformer", &[("prefix", Scalar), ("fieldSpecs", FIELD_SPECS)]),
    ("ReplacementTransformer", &[("replacements", REPLACEMENTS)]),
    (
        "ReplicaCountTransformer",
        &[("replica", REPLICA), ("fieldSpecs", FIELD_SPECS)],
    ),
    ("SuffixTransformer", &[("suffix", Scalar), ("fieldSpecs", FIELD_SPECS)]),
    (
        "ValueAddTransformer",
        &[("value", Scalar), ("targets", List(&VALUE_TARGET))],
    ),
];

/// The path of the first part of `value` that `shape` doesn't allow. Kustomize reports scalars of the wrong type itself.
fn first_unknown(value: &Value, shape: Shape, path: &str) -> Option<String> {
    match (value, shape) {
        (Value::Array(items), List(item_shape)) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| first_unknown(item, *item_shape, &format!("{path}[{index}]"))),
        (Value::Object(fields), Map) => fields
            .iter()
            .find_map(|(name, field)| first_unknown(field, Scalar, &child_path(path, name))),
        (Value::Object(fields), Fields(groups)) => first_unknown_field(fields, groups, path),
        (Value::Array(_) | Value::Object(_), _) => Some(path.to_owned()),
        _ => None,
    }
}

fn first_unknown_field(fields: &serde_json::Map<String, Value>, groups: &[Group], path: &str) -> Option<String> {
    for (name, field) in fields {
        let path = child_path(path, name);
        let mut allowed = groups.iter().copied().flatten();
        // Kustomize ignores the case of field names.
        let Some((_, shape)) = allowed.find(|(known, _)| known.eq_ignore_ascii_case(name)) else {
            return Some(path);
        };
        if let Some(unknown) = first_unknown(field, *shape, &path) {
            return Some(unknown);
        }
    }
    None
}

/// The names of the fields of a kustomization that are copied as they are.
pub(super) fn plain_fields() -> Vec<&'static str> {
    PLAIN.iter().map(|(name, _)| *name).collect()
}

/// The names of the fields of a ConfigMap or Secret generator that are copied as they are.
pub(super) fn plain_generator_fields() -> Vec<&'static str> {
    PLAIN_GENERATOR.iter().map(|(name, _)| *name).collect()
}

/// The path of the first field that isn't allowed in the `copy` of a kustomization.
pub(super) fn unknown_in_copy(copy: &Value) -> Option<String> {
    first_unknown(copy, Fields(&[PLAIN, REWRITTEN, ONLY_IN_COPY]), "")
}

/// A field of a kustomization that is unknown or has the wrong type.
pub(super) struct UnknownField {
    pub(super) path: String,
    /// A kustomization with only this field and no content in it, so that kustomize can judge it without following it.
    pub(super) sample: Value,
}

/// Removes the unknown fields from `kustomization`, and returns them. The others get their usual spelling.
pub(super) fn take_unknown_fields(kustomization: &mut Value) -> Vec<UnknownField> {
    take_unknown(kustomization, Fields(&[PLAIN, REWRITTEN, ONLY_IN_ORIGINAL]), "")
}

/// Replaces what `shape` doesn't allow in `value` with null, or removes it. The samples have the type of `value`.
fn take_unknown(value: &mut Value, shape: Shape, path: &str) -> Vec<UnknownField> {
    let mut unknown = Vec::new();
    match (&mut *value, shape) {
        (Value::Null, _)
        | (_, Withheld)
        | (Value::String(_), Text)
        | (Value::String(_) | Value::Bool(_) | Value::Number(_), Scalar) => {}
        (Value::Array(items), List(item_shape)) => {
            for (index, item) in items.iter_mut().enumerate() {
                for UnknownField { path, sample } in take_unknown(item, *item_shape, &format!("{path}[{index}]")) {
                    let sample = json!([sample]);
                    unknown.push(UnknownField { path, sample });
                }
            }
            items.retain(|item| !item.is_null());
        }
        (Value::Object(fields), Map | Fields(_)) => {
            for (name, mut field) in std::mem::take(fields) {
                let path = child_path(path, &name);
                // Of two spellings of one field, the second is unknown.
                let Some((usual, shape)) = field_of(shape, &name).filter(|(usual, _)| !fields.contains_key(usual))
                else {
                    let sample = json!({&name: null});
                    unknown.push(UnknownField { path, sample });
                    continue;
                };
                for UnknownField { path, sample } in take_unknown(&mut field, shape, &path) {
                    let sample = json!({&name: sample});
                    unknown.push(UnknownField { path, sample });
                }
                fields.insert(usual, field);
            }
        }
        (_, Scalar | Text | Map | List(_) | Fields(_)) => {
            let sample = match value.take() {
                Value::Array(_) => json!([]),
                Value::Object(_) => json!({}),
                Value::String(_) => json!(""),
                other => other,
            };
            let path = path.to_owned();
            unknown.push(UnknownField { path, sample });
        }
    }
    unknown
}

/// The usual spelling and the shape of the field `name` in `shape`. Kustomize ignores the case of field names.
fn field_of(shape: Shape, name: &str) -> Option<(String, Shape)> {
    let Fields(groups) = shape else {
        return Some((name.to_owned(), Scalar));
    };
    let mut allowed = groups.iter().copied().flatten();
    let (usual, shape) = allowed.find(|(known, _)| known.eq_ignore_ascii_case(name))?;
    Some(((*usual).to_owned(), *shape))
}

/// Why a generator or transformer that isn't built in is left out.
pub(super) const PLUGINS_ARE_NOT_RUN: &str = "plugins aren't run";

/// The fields of the generator or transformer `written`, if it is built into kustomize.
fn built_in_fields(written: &Value) -> Result<&serde_json::Map<String, Value>, String> {
    match written {
        Value::Object(fields) if string_at(written, "/apiVersion") == "builtin" => Ok(fields),
        _ => Err(PLUGINS_ARE_NOT_RUN.to_owned()),
    }
}

/// The copy of the transformer `written` for kustomize, or why it isn't run.
pub(super) fn transformer(written: &Value) -> Result<Value, String> {
    let fields = built_in_fields(written)?;
    let kind = string_at(written, "/kind");
    let Some((_, allowed_fields)) = TRANSFORMERS.iter().find(|(known, _)| *known == kind) else {
        return Err(PLUGINS_ARE_NOT_RUN.to_owned());
    };

    let mut copy = fields.clone();
    copy.shift_remove("metadata");
    if let Some(path) = first_unknown_field(&copy, &[HEADER, allowed_fields], "") {
        return Err(format!(
            "the transformer isn't run, because its field `{path}` is unknown or names a file"
        ));
    }

    let name = string_at(written, "/metadata/name");
    if name.is_empty() {
        return Err("the transformer isn't run, because it has no `metadata.name`".to_owned());
    }
    // Annotations can declare a plugin, so only the name and the namespace are copied.
    let metadata = match string_at(written, "/metadata/namespace") {
        "" => json!({"name": name}),
        namespace => json!({"name": name, "namespace": namespace}),
    };
    copy.insert("metadata".to_owned(), metadata);
    Ok(Value::Object(copy))
}

/// The files that the built-in generator or transformer `written` reads, or why it isn't run.
pub(super) fn files_of_built_in(written: &Value) -> Result<Vec<String>, String> {
    let mut fields = built_in_fields(written)?.clone();
    let mut files = take_file_fields(&mut fields)?;
    files.extend(take_replacement_paths(&mut fields)?);

    // The fields that are left must be among those that name no file.
    let is_generator = matches!(string_at(written, "/kind"), "ConfigMapGenerator" | "SecretGenerator");
    if is_generator {
        fields.shift_remove("metadata");
        if let Some(path) = first_unknown_field(&fields, &[HEADER, PLAIN_GENERATOR], "") {
            return Err(format!(
                "the generator isn't run, because its field `{path}` is unknown"
            ));
        }
    } else {
        transformer(&Value::Object(fields))?;
    }
    Ok(files)
}

/// Removes those `fields` of a generator or transformer that name files, and returns the files.
fn take_file_fields(fields: &mut serde_json::Map<String, Value>) -> Result<Vec<String>, String> {
    let mut files = Vec::new();
    for name in ["path", "paths", "env", "envs", "files"] {
        let entries = match fields.shift_remove(name) {
            Some(Value::Array(entries)) => entries,
            Some(entry) => vec![entry],
            None => Vec::new(),
        };
        for entry in entries {
            let Some(entry) = entry.as_str() else {
                return Err(format!("its field `{name}` has the wrong type"));
            };
            let file = match entry.split_once('=') {
                Some((_key, file)) if name == "files" => file,
                _ => entry,
            };
            files.push(file.to_owned());
        }
    }
    Ok(files)
}

/// Removes the `path` of each replacement in `fields`, and returns those paths.
fn take_replacement_paths(fields: &mut serde_json::Map<String, Value>) -> Result<Vec<String>, String> {
    let mut paths = Vec::new();
    let Some(Value::Array(replacements)) = fields.get_mut("replacements") else {
        return Ok(paths);
    };
    for replacement in replacements.iter_mut().filter_map(Value::as_object_mut) {
        match replacement.shift_remove("path") {
            Some(Value::String(path)) => paths.push(path),
            Some(_) => return Err("the `path` of a replacement has the wrong type".to_owned()),
            None => {}
        }
    }
    Ok(paths)
}

/// What an entry of `resources` or `components` names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reference {
    /// A file or directory.
    Path,
    /// A file or Git repository on a server.
    Remote,
    /// It looks like a URL, but kustomize could read a local path for it, or pass an option to Git.
    Refused,
}

impl Reference {
    pub(super) fn classify(reference: &str) -> Self {
        const URL_PREFIXES: [&str; 5] = ["https://", "http://", "ssh://", "git@", "github.com/"];
        let lower = reference.to_ascii_lowercase();
        let url = lower.strip_prefix("git::").unwrap_or(&lower);
        if !URL_PREFIXES.iter().any(|prefix| url.starts_with(prefix)) {
            let looks_remote = lower.contains("://") || lower.starts_with("git::");
            return if looks_remote { Self::Refused } else { Self::Path };
        }
        // Kustomize joins a URL that it can't parse to the directory of the kustomization.
        let leads_up = url.split(['/', '\\']).any(|step| step.trim_end() == "..");
        // It also passes the value of `?ref=` to `git fetch` as an argument.
        let has_option = url.contains("=-") || url.contains("=%2d");
        if leads_up || has_option {
            Self::Refused
        } else {
            Self::Remote
        }
    }
}
