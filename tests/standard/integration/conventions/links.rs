//! The links, anchors, file paths and `make` targets in the docs exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use super::root;

/// The folders that a path in a document may be relative to.
const BASES: &[&str] = &["", "shared"];

/// What a file name in running text ends with; without such an end, `infra/edge` is the name of a Gateway.
const ENDINGS: &[&str] = &[".rs", ".md", ".toml", ".sh", ".py", ".yaml", ".json", ".proto", "/"];

/// The links, code spans and anchors of one document.
#[derive(Default)]
struct Document {
    links: Vec<String>,
    code: Vec<String>,
    anchors: BTreeSet<String>,
}

fn read(path: &Path) -> Document {
    let text = fs::read_to_string(path).expect("a document is text");
    let mut document = Document::default();
    let mut heading: Option<String> = None;
    let mut in_block = false;
    for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                document.links.push(dest_url.to_string());
            }
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::End(TagEnd::Heading(_)) => {
                if let Some(heading) = heading.take() {
                    document.anchors.insert(anchor(&heading));
                }
            }
            Event::Start(Tag::CodeBlock(_)) => in_block = true,
            Event::End(TagEnd::CodeBlock) => in_block = false,
            Event::Text(text) if in_block => {
                // In a code block, only commands are checked: the rest is output and manifests.
                document
                    .code
                    .extend(text.lines().filter(|line| line.starts_with("make ")).map(str::to_owned));
            }
            Event::Text(text) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&text);
                }
            }
            Event::Code(text) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&text);
                }
                document.code.push(text.to_string());
            }
            _ => {}
        }
    }
    document
}

/// A heading's anchor, as GitHub makes it.
fn anchor(heading: &str) -> String {
    let kept = heading
        .chars()
        .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c })
        .flat_map(char::to_lowercase)
        .collect()
}

/// Every document of the project.
pub(super) fn documents() -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![root()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder can be listed") {
            let entry = entry.expect("a folder can be listed");
            let path = entry.path();
            let name = entry.file_name();
            if path.is_dir() && !name.to_string_lossy().starts_with('.') && name != "target" && name != "dist" {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                found.push(path);
            }
        }
    }
    found.sort();
    assert!(found.len() > 5, "the test looks for documents in the wrong place");
    found
}

/// `a/{b,c}.rs` as `a/b.rs` and `a/c.rs`.
fn expand_braces(path: &str) -> Vec<String> {
    if let Some((head, rest)) = path.split_once('{')
        && let Some((names, tail)) = rest.split_once('}')
    {
        return names.split(',').map(|name| format!("{head}{name}{tail}")).collect();
    }
    vec![path.to_owned()]
}

/// The file that a piece of code names, where it names one of ours.
fn named_file(code: &str) -> Option<&str> {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/._-{},".contains(c);
    let is_path = code.contains('/') && !code.starts_with('/') && code.chars().all(plain);
    let first = code.split('/').next()?;
    let ours = BASES
        .iter()
        .any(|base| !first.starts_with('.') && root().join(base).join(first).is_dir());
    (is_path && ours && ENDINGS.iter().any(|ending| code.ends_with(ending))).then_some(code)
}

fn make_targets() -> BTreeSet<String> {
    let text = fs::read_to_string(root().join("Makefile")).expect("the Makefile is text");
    let names = text
        .lines()
        .filter_map(|line| line.split_once(':'))
        .map(|(name, _)| name.to_owned());
    names
        .filter(|name| {
            name.chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        })
        .collect()
}

#[test]
fn links_paths_and_make_targets_in_docs_exist() {
    let targets = make_targets();
    let mut broken = Vec::new();
    for path in documents() {
        let Document {
            links,
            code,
            anchors: _,
        } = read(&path);
        let folder = path.parent().unwrap_or(&path);
        let mut fault = |what: String| broken.push(format!("{}: {what}", path.display()));
        for link in links
            .iter()
            .filter(|link| !link.contains("://") && !link.starts_with("mailto:"))
        {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() {
                path.clone()
            } else {
                folder.join(file)
            };
            if !target.exists() {
                fault(format!("the link {link} leads nowhere"));
            } else if !anchor.is_empty() && !read(&target).anchors.contains(anchor) {
                fault(format!("the link {link} names a heading that isn't there"));
            }
        }
        for code in &code {
            let mut words = code.split_whitespace();
            if words.next() == Some("make") {
                let target = words.find(|word| !word.contains('=')).unwrap_or_default();
                if !targets.contains(target) {
                    fault(format!("`{code}`: the Makefile has no target {target:?}"));
                }
            }
            for file in named_file(code).into_iter().flat_map(expand_braces) {
                let places = BASES.iter().map(|base| root().join(base)).chain([folder.to_path_buf()]);
                if !places.map(|place| place.join(&file)).any(|place| place.exists()) {
                    fault(format!("`{file}` doesn't exist"));
                }
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}
