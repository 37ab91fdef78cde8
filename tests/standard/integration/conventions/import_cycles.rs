//! Source files have no import cycles, direct or indirect.
//!
//! One kind of cycle is allowed: a `mod.rs` may call its own files as `file::item`, as the table of HTTP filters does,
//! and they may use its items. Such a cycle must not leave that folder.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

use crate::conventions::{product_folders, root, sources};

/// The maximum number of source files in a folder.
const MAX_FILES_PER_FOLDER: usize = 16;

/// A module by its names below the crate: `["xds", "cluster"]`.
type Module = Vec<String>;

/// What each module imports.
type Imports = BTreeMap<Module, BTreeSet<Module>>;

/// Whether a module's calls of its own files, as `file::item`, count as imports.
#[derive(Clone, Copy, PartialEq)]
enum OwnFileCalls {
    Counted,
    Ignored,
}

/// The code of a file without comments and without the unit tests at its end.
fn code(text: &str) -> String {
    let mut lines = text
        .lines()
        .map(|line| line.split("//").next().unwrap_or_default())
        .peekable();
    let mut code = String::new();
    while let Some(line) = lines.next() {
        if line == "#[cfg(test)]"
            && lines
                .peek()
                .is_some_and(|next| next.contains("mod ") && next.ends_with('{'))
        {
            break;
        }
        code.extend([line, "\n"]);
    }
    code
}

/// Every path that a piece of code names: those of its `use` lines, and those written out where they are used.
fn paths(code: &str, calls: OwnFileCalls) -> Vec<String> {
    let mut paths = Vec::new();
    let mut lines = code.lines().map(str::trim_start);
    while let Some(line) = lines.next() {
        let restricted = line
            .strip_prefix("pub(")
            .and_then(|line| line.split_once(") "))
            .map(|(_, item)| item);
        let visible = restricted.or_else(|| line.strip_prefix("pub "));
        let item = visible.unwrap_or(line);
        let Some(tree) = item.strip_prefix("use ") else {
            paths.extend(inline_paths(item, calls));
            continue;
        };
        let mut tree = tree.to_owned();
        while !tree.contains(';') {
            let Some(more) = lines.next() else { break };
            tree.push_str(more);
        }
        // A re-export is not an import: the file itself doesn't use the item.
        if visible.is_none() {
            expand_use_tree("", tree.trim_end_matches(';'), &mut paths);
        }
    }
    paths
}

/// The paths that are written out in a line.
fn inline_paths(line: &str, calls: OwnFileCalls) -> impl Iterator<Item = String> {
    let words = line.split(|sign: char| !sign.is_alphanumeric() && !"_:".contains(sign));
    words
        .filter(|word| word.contains("::"))
        .filter(move |word| {
            calls == OwnFileCalls::Counted || word.starts_with("crate::") || word.starts_with("super::")
        })
        .map(str::to_owned)
}

/// `a::{b, c::{d, e}}` as `a::b`, `a::c::d` and `a::c::e`.
fn expand_use_tree(before: &str, tree: &str, paths: &mut Vec<String>) {
    let tree = tree.trim();
    let Some((head, inside)) = tree.split_once('{') else {
        let path = tree.split(" as ").next().unwrap_or_default();
        return paths.push(format!("{before}{path}"));
    };
    let before = format!("{before}{head}");
    let inside = inside.rsplit_once('}').map_or(inside, |(inside, _)| inside);
    let mut depth = 0;
    let mut branch = String::new();
    for sign in inside.chars().chain([',']) {
        match sign {
            '{' => depth += 1,
            '}' => depth -= 1,
            _ => {}
        }
        if sign != ',' || depth > 0 {
            branch.push(sign);
        } else if !branch.trim().is_empty() {
            expand_use_tree(&before, &std::mem::take(&mut branch), paths);
        }
    }
}

/// The module of a file.
fn module_of(file: &Path) -> Module {
    let names = file.with_extension("");
    let mut names: Module = names.iter().map(|name| name.to_string_lossy().into_owned()).collect();
    if names
        .last()
        .is_some_and(|name| ["mod", "lib", "main"].contains(&name.as_str()))
    {
        names.pop();
    }
    names
}

/// The module that `path` leads to, seen from `here`; `None` for `here` itself, and for one of another crate.
fn target(path: &str, here: &Module, known: &BTreeSet<Module>) -> Option<Module> {
    let mut names = path.split("::").peekable();
    let mut module = here.clone();
    if names.next_if_eq(&"crate").is_some() {
        module.clear();
    } else if !["self", "super"].contains(names.peek()?) {
        let child: Module = here.iter().cloned().chain([(*names.peek()?).to_owned()]).collect();
        known.get(&child)?;
    }
    while let Some(name) = names.next_if(|name| ["self", "super"].contains(name)) {
        if name == "super" {
            module.pop();
        }
    }
    module.extend(names.map(str::to_owned));
    // The rest of the path names an item in the module.
    while !module.is_empty() && !known.contains(&module) {
        module.pop();
    }
    (module != *here).then_some(module)
}

/// The texts of the modules below `folder`.
fn modules(folder: &str) -> BTreeMap<Module, String> {
    let base = root().join(folder);
    let mut files = BTreeMap::new();
    for (path, text) in sources(folder) {
        let file = path.strip_prefix(&base).expect("it is below the folder");
        // A program's `main.rs` is a crate of its own.
        if file != Path::new("main.rs") {
            files.insert(module_of(file), text);
        }
    }
    files
}

/// What the modules with these texts import of each other.
fn imports_between(files: &BTreeMap<Module, String>, calls: OwnFileCalls) -> Imports {
    let known: BTreeSet<Module> = files.keys().cloned().collect();
    let mut imports = Imports::new();
    for (module, text) in files {
        let paths = paths(&code(text), calls);
        let imported = paths.iter().filter_map(|path| target(path, module, &known));
        imports.insert(module.clone(), imported.collect());
    }
    imports
}

/// The shortest import cycle through `start`, if there is one.
fn shortest_cycle(start: &Module, imports: &Imports) -> Option<Vec<Module>> {
    let mut ways = VecDeque::from([vec![start.clone()]]);
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop_front() {
        for next in imports.get(way.last()?).into_iter().flatten() {
            if next == start {
                return Some(way);
            }
            if seen.insert(next.clone()) {
                ways.push_back(way.iter().chain([next]).cloned().collect());
            }
        }
    }
    None
}

/// The forbidden import cycles between `files`, each once.
fn cycles(files: &BTreeMap<Module, String>) -> Vec<Vec<Module>> {
    let imports = imports_between(files, OwnFileCalls::Ignored);
    let mut found: Vec<_> = files
        .keys()
        .filter_map(|module| shortest_cycle(module, &imports))
        .collect();

    let with_calls = imports_between(files, OwnFileCalls::Counted);
    for cycle in files.keys().filter_map(|module| shortest_cycle(module, &with_calls)) {
        let is_folder_of_all = |folder: &Module| cycle.iter().all(|module| module.starts_with(folder));
        if !cycle.iter().any(is_folder_of_all) {
            found.push(cycle);
        }
    }

    let mut seen = BTreeSet::new();
    found.retain(|cycle| seen.insert(cycle.iter().cloned().collect::<BTreeSet<_>>()));
    found
}

#[test]
fn source_files_have_no_import_cycles() {
    let mut broken = Vec::new();
    for folder in product_folders() {
        for cycle in cycles(&modules(&folder)) {
            let names: Vec<String> = cycle
                .iter()
                .chain(cycle.first())
                .map(|module| format!("crate::{}", module.join("::")))
                .collect();
            broken.push(format!("{folder}: {}", names.join(" imports ")));
        }
    }
    assert!(
        broken.is_empty(),
        "move the item that closes the cycle to a lower file, or to its own:\n{}",
        broken.join("\n")
    );
}

#[test]
fn cycle_check_finds_indirect_cycles_through_every_path_form() {
    let files = [
        ("a.rs", "use std::fmt;\nuse crate::{b::{self as other, c::C}, d};\n"),
        ("b/mod.rs", "pub mod c;\npub use c::C;\n"),
        (
            "b/c.rs",
            "pub(in crate::a) fn c() -> super::super::d::D {}\n#[cfg(test)]\nmod tests {\n    use crate::a::A;\n}",
        ),
        ("d.rs", "// use crate::b;\nfn d() { crate::a::a() }\n"),
    ];
    let files = files.map(|(file, text)| (module_of(Path::new(file)), text.to_owned()));
    let imports = imports_between(&BTreeMap::from(files), OwnFileCalls::Ignored);
    let names =
        |modules: &mut dyn Iterator<Item = &Module>| modules.map(|module| module.join("::")).collect::<Vec<_>>();
    let module = |name: &str| name.split("::").map(str::to_owned).collect::<Module>();
    assert_eq!(names(&mut imports[&module("a")].iter()), ["b", "b::c", "d"]);
    assert_eq!(names(&mut imports[&module("b::c")].iter()), ["d"]);
    assert_eq!(
        names(&mut shortest_cycle(&module("b::c"), &imports).unwrap().iter()),
        ["b::c", "d", "a"]
    );
    assert_eq!(shortest_cycle(&module("b"), &imports), None);
}

#[test]
fn cycle_check_finds_a_cycle_through_the_root_of_a_crate() {
    let files = [("lib.rs", "mod a;\nuse self::a::A;\n"), ("a.rs", "use crate::B;\n")];
    let files = files.map(|(file, text)| (module_of(Path::new(file)), text.to_owned()));
    let imports = imports_between(&BTreeMap::from(files), OwnFileCalls::Ignored);
    let a = vec!["a".to_owned()];
    assert_eq!(shortest_cycle(&a, &imports), Some(vec![a, Module::new()]));
}

#[test]
fn cycle_through_a_call_of_an_own_file_is_found_only_if_it_leaves_the_folder() {
    let cycles_with = |inner: &str| {
        let files = [
            ("a/mod.rs", "fn a() { inner::f() }\n"),
            ("a/inner.rs", inner),
            ("b.rs", "use crate::a::A;\n"),
        ];
        cycles(&BTreeMap::from(
            files.map(|(file, text)| (module_of(Path::new(file)), text.to_owned())),
        ))
    };
    assert_eq!(cycles_with("use super::A;\n").len(), 0);
    assert_eq!(cycles_with("use super::A;\nuse crate::b::B;\n").len(), 1);
}

#[test]
fn no_folder_has_more_than_16_source_files() {
    let mut files: BTreeMap<String, usize> = BTreeMap::new();
    for (path, _) in product_folders().into_iter().flat_map(sources) {
        let folder = path
            .parent()
            .and_then(|folder| folder.strip_prefix(root()).ok())
            .expect("it is below the root");
        *files.entry(folder.display().to_string()).or_default() += 1;
    }
    let crowded: Vec<String> = files
        .iter()
        .filter(|(_, count)| **count > MAX_FILES_PER_FOLDER)
        .map(|(folder, count)| format!("{folder} holds {count} source files, more than {MAX_FILES_PER_FOLDER}"))
        .collect();
    assert!(crowded.is_empty(), "{}", crowded.join("\n"));
}
