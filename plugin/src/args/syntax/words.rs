//! Rewrites what kubectl's users type to what the argument parser reads: flags before the command, `help`, `--version`,
//! `--flag=true`, empty flags, and a path without `-f`.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::{Arg, ArgAction, Command};
use gateway_findings::query::ExplainKind;

use super::kubectl_flags::is_unset_if_empty;

/// The flags that select what is queried.
const SOURCE_FLAGS: [&str; 6] = ["namespace", "filename", "kustomize", "agent", "from", "context"];

/// A flag with its values, or a positional argument.
pub(crate) struct WordGroup<'a> {
    /// `None` for a positional argument, and for an unknown flag.
    pub(crate) flag: Option<&'a Arg>,
    pub(crate) words: &'a [OsString],
}

impl<'a> WordGroup<'a> {
    fn positional(&self) -> Option<&'a OsString> {
        self.words
            .first()
            .filter(|word| !word.to_string_lossy().starts_with('-'))
    }

    /// Whether the value of its flag is empty, as in `-n ""` and `--token=`.
    fn has_empty_value(&self) -> bool {
        match self.words {
            [_, value] => value.is_empty(),
            [word] if word.to_string_lossy().starts_with("--") => {
                matches!(word.to_string_lossy().split_once('='), Some((_, "")))
            }
            _ => self.split_at_letter().is_some_and(|(_, value)| value == "="),
        }
    }

    /// The parts of a word such as `-Anshop` before and after the letter of its flag. `None` for a long flag.
    fn split_at_letter(&self) -> Option<(&'a str, &'a str)> {
        let word = self.words.first()?.to_str()?;
        if word.starts_with("--") {
            return None;
        }
        word.split_once(self.flag?.get_short()?)
    }
}

/// Groups `words` as `command` reads them.
pub(crate) fn groups<'a>(root: &'a Command, command: &'a Command, mut words: &'a [OsString]) -> Vec<WordGroup<'a>> {
    let flags: Vec<&Arg> = command.get_arguments().chain(root.get_arguments()).collect();
    let mut groups = Vec::new();
    while let Some(word) = words.first() {
        let (flag, values) = if word == "--" {
            (None, words.len())
        } else {
            find_flag(&flags, &word.to_string_lossy())
        };
        let (own, rest) = words.split_at(words.len().min(1 + values));
        groups.push(WordGroup { flag, words: own });
        words = rest;
    }
    groups
}

/// The flag that `word` names, or the last one in a word such as `-Ao`, and how many of the next words are its values.
fn find_flag<'a>(flags: &[&'a Arg], word: &str) -> (Option<&'a Arg>, usize) {
    if let Some(long) = word.strip_prefix("--") {
        let flag = flags
            .iter()
            .copied()
            .find(|flag| flag.get_long() == long.split('=').next());
        return (
            flag,
            if long.contains('=') {
                0
            } else {
                flag.map_or(0, value_count)
            },
        );
    }
    let mut last = None;
    for letter in word.strip_prefix('-').unwrap_or_default().chars() {
        if last.map_or(0, value_count) > 0 {
            return (last, 0);
        }
        last = flags.iter().copied().find(|flag| flag.get_short() == Some(letter));
    }
    (last, last.map_or(0, value_count))
}

fn value_count(flag: &Arg) -> usize {
    match flag.get_num_args() {
        Some(range) => range.min_values(),
        None => usize::from(flag.get_action().takes_values()),
    }
}

/// The index of the first positional argument, if `words` are those of `command`.
fn first_positional(root: &Command, command: &Command, words: &[OsString]) -> usize {
    let flags = groups(root, command, words)
        .into_iter()
        .take_while(|group| group.positional().is_none());
    flags.map(|group| group.words.len()).sum()
}

/// The index of the command's name. Whether a flag before it has a value depends on the command, as with `-f`.
fn command_index(root: &Command, words: &[OsString]) -> Option<usize> {
    for (index, word) in words.iter().enumerate() {
        if root
            .find_subcommand(word)
            .is_some_and(|command| first_positional(root, command, words) == index)
        {
            return Some(index);
        }
    }
    // The parser can then say which command or flag is unknown.
    let guess = first_positional(root, root.find_subcommand("status")?, words);
    (guess < words.len()).then_some(guess)
}

/// The command line, whose first word is the program, with the command as its second word.
pub(crate) fn normalize(root: &Command, typed: Vec<OsString>) -> Vec<OsString> {
    let mut remaining = typed.into_iter();
    let mut line: Vec<OsString> = remaining.next().into_iter().collect();
    let mut words: Vec<OsString> = remaining.collect();

    let name = command_index(root, &words).map(|index| words.remove(index));
    let command = name.as_ref().and_then(|name| root.find_subcommand(name));
    let asks_for_version = match command {
        // In `upgrade --version 1.2`, it is a mistake that must not succeed.
        Some(known) => !known.is_hide_set() && words == ["--version"],
        None => name.is_none() && words.iter().any(|word| word == "--version" || word == "-V"),
    };
    if asks_for_version {
        line.extend(["version".into(), "--client".into()]);
    } else if name.as_deref() == Some(OsStr::new("help")) {
        let topic = command_index(root, &words).map(|index| words.remove(index));
        let flag = if topic.is_some() { "--help" } else { "-h" };
        line.extend(topic.filter(|topic| topic != "help"));
        line.push(flag.into());
    } else if name.is_none()
        && let Some(help) = words.iter().find(|word| *word == "-h" || *word == "--help")
    {
        line.push(help.clone());
    } else if let Some(known) = command.filter(|known| !known.is_hide_set()) {
        line.extend(name);
        let set_words = without_unset_flags(&groups(root, known, &words));
        line.extend(normalize_arguments(root, known, &set_words));
    } else {
        line.extend(name);
        line.extend(words);
    }
    line
}

/// The words of `groups`, without the flags that an empty value unsets. It also overrides an earlier value.
fn without_unset_flags(groups: &[WordGroup<'_>]) -> Vec<OsString> {
    let mut words = Vec::new();
    for (index, group) in groups.iter().enumerate() {
        let is_unset = match group.flag {
            Some(flag) if is_unset_if_empty(flag) => {
                let is_list = matches!(flag.get_action(), ArgAction::Append);
                let mut later = groups.iter().skip(index + 1).filter(|later| later.flag == group.flag);
                group.has_empty_value() || (!is_list && later.any(WordGroup::has_empty_value))
            }
            _ => false,
        };
        if !is_unset {
            words.extend_from_slice(group.words);
        } else if let Some((switches, _)) = group.split_at_letter()
            && switches != "-"
        {
            words.push(OsString::from(switches));
        }
    }
    words
}

fn normalize_arguments(root: &Command, command: &Command, words: &[OsString]) -> Vec<OsString> {
    let all = groups(root, command, words);
    let has = |id: &str| command.get_arguments().any(|argument| argument.get_id() == id);
    let takes_paths = has("filename") && !has("paths");
    let has_source = all
        .iter()
        .filter_map(|group| group.flag)
        .any(|flag| SOURCE_FLAGS.contains(&flag.get_id().as_str()));
    let needs_object =
        command.get_positionals().any(Arg::is_required_set) || ["request", "goal", "gateway"].into_iter().any(has);
    let is_alone = !has_source && !needs_object && all.iter().filter_map(WordGroup::positional).count() == 1;

    let mut arguments = Vec::new();
    for group in &all {
        if takes_paths && group.positional().is_some_and(|word| is_path(word, is_alone)) {
            arguments.push("--filename".into());
        }
        // The parser refuses `--yes --yes=false` if it is left as it is.
        let is_switch = group
            .flag
            .is_some_and(|flag| !flag.get_action().takes_values() && mentions(flag, &all) == 1);
        match group.words.first().and_then(|word| word.to_str()?.split_once('=')) {
            Some((flag, "true")) if is_switch && flag.starts_with("--") => arguments.push(flag.into()),
            Some((flag, "false")) if is_switch && flag.starts_with("--") => {}
            _ => arguments.extend_from_slice(group.words),
        }
    }
    arguments
}

/// How many of `groups` may set `flag`, which can also be one of several letters in a word.
fn mentions(flag: &Arg, groups: &[WordGroup<'_>]) -> usize {
    let has_letter = |word: &OsString| {
        let text = word.to_string_lossy();
        text.starts_with('-') && !text.starts_with("--") && flag.get_short().is_some_and(|letter| text.contains(letter))
    };
    groups
        .iter()
        .filter(|group| group.flag == Some(flag) || group.words.first().is_some_and(has_letter))
        .count()
}

/// Whether `word` is a path. One that could also name an object counts only if it exists, and `is_alone`: nothing else
/// says what to read.
fn is_path(word: &OsStr, is_alone: bool) -> bool {
    let text = word.to_string_lossy();
    let start = text.split(['/', ',']).next().unwrap_or_default();
    if matches!(start, "." | "..") {
        return true;
    }
    let path = Path::new(word);
    if text == "/" || text == "all" || ExplainKind::parse(start).is_some() || !path.exists() {
        return false;
    }
    is_alone || path.is_absolute() || text.ends_with('/') || gateway_plugin_input::input::has_manifest_extension(path)
}
