//! What the text of a script, a page or a URL says about the objects that it creates.

use std::collections::BTreeSet;

use gateway_api::kinds::ObjectKind;

/// The words of commands, URLs and names that don't identify an application.
const COMMON_WORDS: &str = "api app apply apps backend base chart charts cluster com config create default deploy dev \
    download false gateway git github helm http https install io k8s kube kubectl kubernetes latest main manifests \
    master name namespace of org prod production raw release releases secret server service set staging svc system \
    tls true upgrade values version yaml yml";

/// The commands that install a package, whose objects are named after it.
const PACKAGE_COMMANDS: [[&str; 2]; 6] = [
    ["helm", "install"],
    ["helm", "upgrade"],
    ["istioctl", "install"],
    ["cilium", "install"],
    ["apply", "https"],
    ["create", "https"],
];

/// The resources with which Terraform and Ansible install objects.
const RESOURCES: [&str; 6] = [
    "helm_release",
    "kubectl_manifest",
    "kubernetes.core.",
    "kubernetes_manifest",
    "kubernetes_secret",
    "kubernetes_service",
];

/// The names in a text, in lower case.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names(BTreeSet<String>);

impl Names {
    pub(crate) fn of(text: &str) -> Self {
        let mut names = BTreeSet::new();
        for dotted in text.split(|character: char| !character.is_ascii_alphanumeric() && !"-.".contains(character)) {
            for name in dotted.split('.').chain([dotted]) {
                names.insert(name.trim_matches(['-', '.']).to_lowercase());
            }
        }
        Self(names)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        !name.is_empty() && self.0.contains(name)
    }

    /// Whether a package with these names would call an object `name`, as `argo-cd` does `argocd-server`.
    pub(crate) fn suggest(&self, name: &str) -> bool {
        let Some(word) = distinctive_words(name).next() else {
            return name.contains('-') && self.has(name);
        };
        self.0
            .iter()
            .any(|other| other.split('-').any(|part| part == word) || other.replace('-', "") == word)
    }
}

/// The words of `name` that may identify an application.
pub(crate) fn distinctive_words(name: &str) -> impl Iterator<Item = &str> {
    name.split(['-', '.'])
        .filter(|word| word.len() > 1 && !COMMON_WORDS.split(' ').any(|common| common == *word))
}

/// What a file that the plugin doesn't run is likely to create.
#[derive(Clone, Debug)]
pub(crate) enum Creates {
    /// The objects of a chart or a remote manifest, which are named after one of these names.
    Package(Names),
    /// An object of this kind with one of these names.
    Object(ObjectKind, Names),
    /// An object of this kind whose name is computed.
    AnyName(ObjectKind),
    /// Objects whose kinds and names are among these names.
    Manifests(Names),
    /// The objects of the files with these names.
    Files(Names),
    /// Listeners of a Gateway with these names or ports; `None` if they are computed.
    Listeners(Option<Names>),
}

impl Creates {
    /// What a patch of listeners with this `text` creates.
    pub(crate) fn listeners(text: &str) -> Self {
        let is_computed = text
            .split("name")
            .skip(1)
            .any(|rest| rest.split([',', '\n']).next().is_some_and(has_variable));
        Self::Listeners((!is_computed).then(|| Names::of(text)))
    }
}

/// A script, a page or a file of another tool that changes the cluster.
#[derive(Clone, Debug)]
pub(crate) struct Installer {
    /// Its path below the directory that the user named, which is the same in every revision.
    pub(crate) file: String,
    pub(crate) creates: Vec<Creates>,
}

/// How a file that is no manifest can install objects.
#[derive(Clone, Copy)]
pub(crate) enum Language {
    /// The configuration of a deployment tool, such as a helmfile.
    Tool,
    /// Jsonnet or CUE.
    Data,
    /// A script, instructions, Terraform or Ansible.
    Commands,
}

impl Language {
    /// The language of the file `name`, which is in lower case.
    pub(crate) fn of(name: &str) -> Option<Self> {
        let is_named = |starts: &[&str]| starts.iter().any(|start| name.starts_with(start));
        match name.rsplit_once('.').map_or("", |(_, extension)| extension) {
            _ if is_named(&["helmfile", "pulumi.", "skaffold.", "tiltfile"]) => Some(Self::Tool),
            _ if is_named(&["makefile", "justfile", "taskfile", "playbook"]) => Some(Self::Commands),
            "sh" | "bash" | "ps1" | "mk" | "just" | "md" | "tf" => Some(Self::Commands),
            "jsonnet" | "libsonnet" | "cue" => Some(Self::Data),
            _ => None,
        }
    }

    /// What a file with `text` is likely to create.
    pub(crate) fn read(self, text: &str) -> Vec<Creates> {
        let is_declarative = match self {
            Self::Tool => true,
            Self::Data => text.contains("apiVersion"),
            Self::Commands => RESOURCES.iter().any(|resource| text.contains(resource)),
        };
        if is_declarative {
            let lines: Vec<&str> = text
                .lines()
                .filter(|line| !line.trim_start().starts_with("namespace") && !is_comment(line))
                .collect();
            return vec![
                Creates::Package(Names::of(&lines.join("\n"))),
                Creates::Manifests(Names::of(text)),
            ];
        }

        let script = text.replace("\\\r\n", " ").replace("\\\n", " ");
        let mut creates = Vec::new();
        let mut has_computed_package = false;
        for line in script.lines() {
            let Some(found) = read_command(line) else { continue };
            has_computed_package |= matches!(found, Creates::Package(_)) && has_variable(line);
            creates.push(found);
        }
        if has_computed_package {
            let settings: Vec<&str> = script.lines().filter(|line| may_name_package(line)).collect();
            creates.push(Creates::Package(Names::of(&settings.join("\n"))));
        }
        if text.contains("<<") && text.contains("apiVersion") {
            creates.push(Creates::Manifests(Names::of(text)));
        }
        for command in script.split("kubectl").skip(1) {
            let patch = command.split("\n\n").next().unwrap_or_default();
            if patch.contains(" patch ") && (patch.contains("/spec/listeners") || patch.contains("\"listeners\"")) {
                creates.push(Creates::listeners(patch));
            }
        }
        creates
    }
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

fn has_variable(text: &str) -> bool {
    text.contains('$') || text.contains("{{")
}

/// Whether `line` of a script sets a variable that may have the name of a release, a chart or a manifest.
fn may_name_package(line: &str) -> bool {
    let Some((variable, _)) = line.split_once('=') else {
        return line.trim_start().starts_with("for ");
    };
    let names = Names::of(variable);
    ["release", "chart", "name", "url", "app"]
        .iter()
        .any(|word| names.has(word))
}

/// What the command in `line` creates.
fn read_command(line: &str) -> Option<Creates> {
    let command = line.to_lowercase();
    if !["kubectl", "helm", "install", "secret"]
        .iter()
        .any(|word| command.contains(word))
    {
        return None;
    }

    // A namespace or a setting doesn't say what is installed.
    let mut arguments = Vec::new();
    let mut words = command.split_whitespace();
    while let Some(word) = words.next() {
        if matches!(
            word,
            "-n" | "--namespace" | "--context" | "--kube-context" | "--version"
        ) {
            words.next();
        } else if !word.starts_with('-') && (!word.contains('=') || word.contains("name") || word.contains("://")) {
            arguments.push(word);
        }
    }
    let names = Names::of(&arguments.join(" "));
    let object = |kind, name: &str| {
        if has_variable(name) {
            Creates::AnyName(kind)
        } else {
            Creates::Object(kind, Names::of(name))
        }
    };
    let verb = arguments.iter().position(|word| matches!(*word, "create" | "expose"));
    match verb.and_then(|start| arguments.get(start..)).unwrap_or_default() {
        ["create", "secret", "tls" | "generic", name, ..] => Some(object(ObjectKind::Secret, name)),
        ["create", "configmap" | "cm", name, ..] => Some(object(ObjectKind::ConfigMap, name)),
        ["create", "service" | "svc", _, name, ..] => Some(object(ObjectKind::Service, name)),
        ["expose", ..] => Some(Creates::Object(ObjectKind::Service, Names::of(line))),
        _ if PACKAGE_COMMANDS
            .iter()
            .any(|pair| pair.iter().all(|word| names.has(word))) =>
        {
            Some(Creates::Package(names))
        }
        _ if names.has("kubectl") && names.has("apply") => Some(Creates::Files(names)),
        // Instructions often ask for a Secret without giving the command.
        _ if names.has("secret") => Some(Creates::Object(ObjectKind::Secret, Names::of(line))),
        _ => None,
    }
}
