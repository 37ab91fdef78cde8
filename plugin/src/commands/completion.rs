//! `completion`: shell completion scripts, and the completion helper that kubectl calls.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::CommandFactory as _;
use gateway_shared::reports::question::ExplainKind;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{ApiResource, DynamicObject, ListParams, PartialObjectMeta};

use crate::args::Cli;
use crate::args::completion::{Complete, Completion, Shell};
use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};
use crate::exit::{CommandResult, Exit, Failure};
use crate::render::escape;
use crate::render::printer::Printer;

/// The directives that kubectl reads after the choices: "offer no file names" and "let the shell offer file names".
const NO_FILES: &str = ":4";
const FILES: &str = ":0";

/// Prints a shell's script, or installs kubectl's shim.
///
/// # Errors
/// When the shim or stdout can't be written.
pub fn run(args: &Completion, program: &'static str, printer: &mut Printer<'_>) -> CommandResult {
    let Completion {
        shell,
        install: _,
        into,
    } = args;
    let Some(shell) = shell else {
        return install(into.as_deref(), program, printer);
    };
    printer.unescaped(&script(*shell))?;
    Ok(Exit::Success)
}

/// The completion script for `shell`. It completes `kubectl-gateway`: no shell completes a name with a space, like the
/// one in the help.
fn script(shell: Shell) -> String {
    let shell = match shell {
        Shell::Bash => clap_complete::Shell::Bash,
        Shell::Zsh => clap_complete::Shell::Zsh,
        Shell::Fish => clap_complete::Shell::Fish,
    };
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "kubectl-gateway", &mut script);
    String::from_utf8_lossy(&script).into_owned()
}

/// The path this program was called by. kubectl calls a plugin by that path, where krew keeps a symlink whose target
/// changes with each upgrade.
fn invoked_path() -> std::io::Result<PathBuf> {
    let name = std::env::args_os().next().map(PathBuf::from);
    name.filter(|name| name.is_absolute())
        .map_or_else(std::env::current_exe, Ok)
}

/// The name under which kubectl looks for the completions of the plugin `program`.
fn shim_name(program: &Path) -> String {
    let name = program
        .file_stem()
        .and_then(|name| name.to_str())
        .and_then(|name| name.strip_prefix("kubectl-"));
    format!(
        "kubectl_complete-{}{}",
        name.unwrap_or("gateway"),
        if cfg!(windows) { ".cmd" } else { "" }
    )
}

/// Writes the shim, which only calls this program again.
fn install(into: Option<&Path>, program: &str, printer: &mut Printer<'_>) -> CommandResult {
    let here = invoked_path().map_err(|error| {
        Failure::new(
            Exit::Undetermined,
            format!("can't find the path of the plugin binary: {error}"),
        )
    })?;
    let folder = match into {
        Some(folder) => folder.to_path_buf(),
        None => here.parent().map(Path::to_path_buf).unwrap_or_default(),
    };
    let shim = folder.join(shim_name(&here));
    let text = if cfg!(windows) {
        format!("@\"{}\" __complete %*\r\n", here.display())
    } else {
        format!(
            "#!/bin/sh\nexec '{}' __complete \"$@\"\n",
            here.display().to_string().replace('\'', r"'\''")
        )
    };
    write_executable(&shim, &text).map_err(|error| {
        Failure::new(
            Exit::Undetermined,
            format!("{} could not be written: {error}", shim.display()),
        )
        .hint(format!(
            "choose a writable directory on PATH: {program} completion --install --into ~/bin"
        ))
    })?;
    printer.note(&format!("wrote {}", shim.display()));
    if !is_on_path(&folder) {
        printer.warning(&format!(
            "{} is not on PATH, so kubectl will not find it there",
            folder.display()
        ));
    }
    Ok(Exit::Success)
}

/// Writes an executable file.
fn write_executable(path: &Path, text: &str) -> std::io::Result<()> {
    std::fs::write(path, text)?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755))?;
    }
    Ok(())
}

/// Whether `folder` is on `PATH`.
fn is_on_path(folder: &Path) -> bool {
    let Some(path) = std::env::var_os("PATH") else {
        return false;
    };
    let canonical = |path: PathBuf| path.canonicalize().unwrap_or(path);
    let wanted = canonical(folder.to_path_buf());
    std::env::split_paths(&path).any(|entry| canonical(entry) == wanted)
}

/// Prints the completions for the last word, one per line, followed by the directive for kubectl.
///
/// # Errors
/// When stdout can't be written.
pub fn complete(args: &Complete, program: &'static str, printer: &mut Printer<'_>) -> CommandResult {
    let Complete { words } = args;
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let (before, last) = match words.split_last() {
        Some((last, before)) => (before, last.as_str()),
        None => (&[][..], ""),
    };
    let (choices, directive) = choices(&crate::args::command(program), before, last);
    let mut text = String::new();
    for choice in choices {
        // A tab separates a choice from its description.
        text.push_str(&choice.split('\t').map(escape::line).collect::<Vec<_>>().join("\t"));
        text.push('\n');
    }
    text.push_str(directive);
    text.push('\n');
    printer.unescaped(&text)?;
    Ok(Exit::Success)
}

/// The timeout for listing object names. It is short because a shell is waiting.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The completions for `TYPE/`: the objects of that type. Empty for an unknown type.
fn objects(before: &[String], last: &str) -> Vec<String> {
    let Some((word, _)) = last.split_once('/') else {
        return Vec::new();
    };
    let Some(kind) = ExplainKind::parse(word) else {
        return Vec::new();
    };
    names(before, &NameSource::InNamespace(kind))
        .into_iter()
        .map(|name| format!("{word}/{name}"))
        .collect()
}

/// Objects whose names can be offered.
enum NameSource {
    /// Objects of a kind, in the namespace that the preceding words select.
    InNamespace(ExplainKind),
    /// Gateways of all namespaces, as `namespace/name`.
    Gateways,
    Namespaces,
}

/// Lists object names in the cluster that the words `before` select. Empty if it doesn't respond in time.
fn names(before: &[String], listed: &NameSource) -> Vec<String> {
    let value = |names: &[&str]| {
        before
            .iter()
            .enumerate()
            .find_map(|(index, word)| match word.split_once('=') {
                Some((name, value)) if names.contains(&name) => Some(value.to_owned()),
                _ if names.contains(&word.as_str()) => before.get(index + 1).cloned(),
                _ => None,
            })
    };
    let connection = ConnectionFlags {
        kubeconfig: value(&["--kubeconfig"]).map(PathBuf::from),
        context: value(&["--context"]),
        cluster: value(&["--cluster"]),
        user: value(&["--user"]),
        request_timeout: LIST_TIMEOUT,
        ..ConnectionFlags::default()
    };
    if !cluster::is_configured(&connection) {
        return Vec::new();
    }
    let found = cluster::block_on(async {
        let cluster = Cluster::connect(&connection).await?;
        let here = value(&["-n", "--namespace"]).unwrap_or_else(|| cluster.namespace.clone());
        let (resource, namespace) = match listed {
            NameSource::InNamespace(kind) if kind.is_namespaced() => (cluster.resource(*kind).await?, here),
            NameSource::InNamespace(kind) => (cluster.resource(*kind).await?, String::new()),
            NameSource::Gateways => (cluster.resource(ExplainKind::Gateway).await?, String::new()),
            NameSource::Namespaces => (ApiResource::erase::<Namespace>(&()), String::new()),
        };
        let objects = cluster.objects(&resource, &namespace);
        cluster
            .request("list names", objects.list_metadata(&ListParams::default()))
            .await
    });
    let name = |object: PartialObjectMeta<DynamicObject>| {
        let namespace = object.metadata.namespace.unwrap_or_default();
        let name = object.metadata.name?;
        Some(if matches!(listed, NameSource::Gateways) {
            format!("{namespace}/{name}")
        } else {
            name
        })
    };
    found.into_iter().flat_map(|list| list.items).filter_map(name).collect()
}

/// The completions for `last`, given the words `before`.
fn choices(root: &clap::Command, before: &[String], last: &str) -> (Vec<String>, &'static str) {
    let mut command = root;
    let mut open: Option<&clap::Arg> = None;
    // The number of positional arguments so far.
    let mut given = 0;
    for word in before {
        if open.take().is_some() {
            continue;
        }
        if let Some(flag) = find_flag(command, root, word) {
            open = takes_value(flag).then_some(flag);
        } else if let Some(sub) = command.find_subcommand(word) {
            command = sub;
        } else {
            given += 1;
        }
    }
    if let Some(flag) = open {
        return values(flag, before, last, "");
    }
    if let Some((name, typed)) = last.split_once('=')
        && let Some(flag) = find_flag(command, root, name)
    {
        return values(flag, before, typed, &format!("{name}="));
    }
    if last.starts_with('-') {
        let longs = flags(command, root)
            .filter_map(clap::Arg::get_long)
            .map(|long| format!("--{long}"));
        return (longs.filter(|choice| choice.starts_with(last)).collect(), NO_FILES);
    }
    let verbs = command
        .get_subcommands()
        .filter(|sub| !sub.is_hide_set())
        .map(|sub| sub.get_name().to_owned());
    // The last positional argument may be repeated.
    let positional = command
        .get_positionals()
        .nth(given)
        .or_else(|| command.get_positionals().last());
    let values = positional.map(clap::Arg::get_possible_values).unwrap_or_default();
    let values = values.into_iter().map(|value| value.get_name().to_owned());
    let asks = |names: &[&str]| positional.is_some_and(|argument| names.contains(&argument.get_id().as_str()));
    let gateways = if asks(&["gateway"]) {
        names(before, &NameSource::InNamespace(ExplainKind::Gateway))
    } else {
        Vec::new()
    };
    let asks_kind = asks(&["object", "request"]);
    let objects = if asks_kind { objects(before, last) } else { Vec::new() };
    let kinds = ExplainKind::all().filter(|_| asks_kind && objects.is_empty());
    let kinds = kinds.map(|kind| format!("{}/", kind.kind().to_lowercase()));
    let choices = verbs
        .chain(values)
        .chain(gateways)
        .chain(kinds)
        .chain(objects.iter().cloned());
    (choices.filter(|choice| choice.starts_with(last)).collect(), NO_FILES)
}

/// The flags of `command`, and the global flags of the root.
fn flags<'a>(command: &'a clap::Command, root: &'a clap::Command) -> impl Iterator<Item = &'a clap::Arg> {
    let own = command
        .get_arguments()
        .filter(|argument| !argument.is_positional() && !argument.is_hide_set());
    let global = root.get_arguments().filter(move |argument| {
        argument.is_global_set() && !command.get_arguments().any(|own| own.get_id() == argument.get_id())
    });
    own.chain(global)
}

/// The flag that `word` names.
fn find_flag<'a>(command: &'a clap::Command, root: &'a clap::Command, word: &str) -> Option<&'a clap::Arg> {
    let long = word.strip_prefix("--");
    let short = word
        .strip_prefix('-')
        .filter(|rest| rest.chars().count() == 1)
        .and_then(|rest| rest.chars().next());
    flags(command, root).find(|argument| {
        (long.is_some() && argument.get_long() == long) || (short.is_some() && argument.get_short() == short)
    })
}

/// Whether the next word belongs to `flag`.
fn takes_value(flag: &clap::Arg) -> bool {
    matches!(flag.get_action(), clap::ArgAction::Set | clap::ArgAction::Append)
}

/// The completions for `typed`, the value of `flag`, given the words `before`.
fn values(flag: &clap::Arg, before: &[String], typed: &str, prefix: &str) -> (Vec<String>, &'static str) {
    let listed = match flag.get_id().as_str() {
        "gateway" => Some(NameSource::Gateways),
        "namespace" => Some(NameSource::Namespaces),
        _ => None,
    };
    if let Some(listed) = listed {
        let names = names(before, &listed)
            .into_iter()
            .filter(|name| name.starts_with(typed));
        return (names.map(|name| format!("{prefix}{name}")).collect(), NO_FILES);
    }
    let known = flag.get_possible_values();
    if known.is_empty() {
        return (Vec::new(), FILES);
    }
    let (done, open) = match (flag.get_value_delimiter(), typed.rfind(',')) {
        (Some(_), Some(comma)) => typed.split_at(comma + 1),
        _ => ("", typed),
    };
    let choices = known.iter().map(clap::builder::PossibleValue::get_name);
    (
        choices
            .filter(|name| name.starts_with(open))
            .map(|name| format!("{prefix}{done}{name}"))
            .collect(),
        NO_FILES,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete_words(words: &[&str]) -> String {
        let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        let Some((last, before)) = words.split_last() else {
            return String::new();
        };
        let (choices, directive) = choices(&crate::args::command("kubectl gateway"), before, last);
        format!("{} {directive}", choices.join(" "))
    }

    #[test]
    fn completion_shim_is_named_after_plugin_binary() {
        let shim = |program: &str| shim_name(Path::new(program)).trim_end_matches(".cmd").to_owned();
        assert_eq!(
            shim("/home/me/.krew/bin/kubectl-envoy_gateway"),
            "kubectl_complete-envoy_gateway"
        );
        assert_eq!(shim("/usr/bin/gateway"), "kubectl_complete-gateway");
    }

    #[test]
    fn every_shell_has_a_script_with_every_command() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
            let script = script(shell);
            for verb in Cli::command().get_subcommands().filter(|verb| !verb.is_hide_set()) {
                assert!(script.contains(verb.get_name()), "{shell:?}: {}", verb.get_name());
            }
        }
    }

    #[test]
    fn verbs_flags_and_values_are_offered() {
        assert_eq!(complete_words(&["completion", "z"]), "zsh :4");
        assert_eq!(complete_words(&["version", "--col"]), "--color :4");
        assert_eq!(complete_words(&["trace", "httpr"]), "httproute/ :4");
        assert_eq!(complete_words(&["config", "s"]), "secret :4");
    }
}
