//! Every `kubectl gateway` command in messages and docs is a valid command line.

use std::ffi::OsString;
use std::path::PathBuf;

use kubectl_gateway::args::parse;

use crate::conventions::{product_folders, sources};

/// What a command begins with.
const PROGRAM: &str = "kubectl gateway ";

/// Words that follow the program's name in a sentence about it.
const PROSE: &[&str] = &["installed", "and", "is", "asks", "can", "with"];

#[test]
fn every_plugin_command_in_sources_and_docs_parses() {
    let mut texts: Vec<(PathBuf, String)> = product_folders().into_iter().flat_map(sources).collect();
    for path in super::links::documents() {
        let text = std::fs::read_to_string(&path).expect("a document is text");
        texts.push((path, text));
    }
    let mut found = 0;
    let mut wrong = Vec::new();
    for (path, text) in &texts {
        for (number, line) in text.lines().enumerate() {
            for command in line.split(PROGRAM).skip(1).filter(|command| !is_prose(command)) {
                found += 1;
                if let Err(why) = parse_command(command) {
                    wrong.push(format!(
                        "{}:{}: {PROGRAM}{command}\n  {why}",
                        path.display(),
                        number + 1
                    ));
                }
            }
        }
    }
    assert!(
        found > 20,
        "only {found} commands were found: the test looks in the wrong place"
    );
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Whether `command` is a sentence or a usage line, and not a command to run.
fn is_prose(command: &str) -> bool {
    let first = command
        .split(|c: char| !c.is_alphanumeric() && c != '-')
        .next()
        .unwrap_or_default();
    first.is_empty() || PROSE.contains(&first) || command.contains("[OPTIONS]")
}

/// Parses the command that `text` begins with. A sentence may continue after it, so the longest prefix that parses is
/// accepted, unless a flag follows it.
fn parse_command(text: &str) -> Result<(), String> {
    // A quoted template is cut off below, like all quoted text.
    let with_format = text.replace("jsonpath='", "json '");
    let text = with_format
        .split(['`', '"', '\'', '|', ';', '#', '<', ')', '…'])
        .next()
        .unwrap_or_default();
    let text = text
        .split(" && ")
        .next()
        .unwrap_or_default()
        .trim_end()
        .trim_end_matches('\\');
    let help = vec!["kubectl-gateway".into(), text.into(), "--help".into()];
    if !text.trim().contains(' ') && parse(help, "kubectl gateway").is_err_and(|error| !error.use_stderr()) {
        // The name of a verb, in a sentence about it.
        return Ok(());
    }
    let words: Vec<String> = text
        .split_whitespace()
        .map(|word| match word {
            "." => word.to_owned(),
            _ => fill_placeholders(word.trim_end_matches(['.', ',', ':'])),
        })
        .collect();
    let mut why = String::new();
    for length in (1..=words.len()).rev() {
        let (command, rest) = words.split_at(length);
        let given = std::iter::once("kubectl-gateway")
            .chain(command.iter().map(String::as_str))
            .map(OsString::from);
        match parse(given.collect(), "kubectl gateway") {
            Err(error) if error.use_stderr() => why = error.to_string().lines().next().unwrap_or_default().to_owned(),
            _ if rest.first().is_some_and(|next| next.starts_with('-')) => {}
            _ => return Ok(()),
        }
    }
    Err(why)
}

/// A word with `x` in place of each `{placeholder}`.
fn fill_placeholders(word: &str) -> String {
    let mut parts = word.split('{');
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        filled.push('x');
        if let Some((_placeholder, rest)) = part.split_once('}') {
            filled.push_str(rest);
        }
    }
    filled
}
