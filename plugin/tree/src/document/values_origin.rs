//! Finds the line of a chart's values that a field of an approximate object is from.
//!
//! Values may be in a file of their own, in an object, or in a string of one. So the search goes by indentation, and
//! accepts any keys above those of the values.

use std::ops::Range;
use std::sync::Arc;

use gateway_plugin_input::input::SourceFile;

use super::fields::field_name;

/// Where an object is in the values of its release.
#[derive(Debug)]
pub(crate) struct ValuesOrigin {
    /// Fields of the object, each with the path of the value that it is from. The empty field is the object itself.
    pub(crate) sources: Vec<(String, String)>,
    /// The file of the object that declares the release.
    pub(crate) file: Arc<SourceFile>,
    /// The lines of that object.
    pub(crate) lines: Range<usize>,
    /// The values files and patches.
    pub(crate) inputs: Vec<Arc<SourceFile>>,
}

/// How well a line fits a value. The fields are in the order of their weight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    has_value: bool,
    is_in_declaration: bool,
    /// How much of the value's path the line has.
    path_length: usize,
}

impl ValuesOrigin {
    /// The path of the value that the object's `field` is from.
    pub(crate) fn value_path(&self, field: &str) -> String {
        let sources = self.sources.iter();
        let within = sources.filter_map(|(outer, path)| Some((rest_of(field, outer)?, path)));
        match within.min_by_key(|(rest, _)| rest.len()) {
            Some((rest, path)) => format!("{path}{rest}"),
            None => self.sources.first().map(|(_, path)| path.clone()).unwrap_or_default(),
        }
    }

    /// The file and line of `field`, whose text is `value`. A field with more fields in it has the empty text.
    pub(crate) fn locate(&self, field: &str, value: &str) -> (&Arc<SourceFile>, usize) {
        let wanted = self.value_path(field);
        let mut best = (&self.file, self.lines.start);
        let mut best_fit = None;
        for file in std::iter::once(&self.file).chain(&self.inputs) {
            let mut outline = Outline::default();
            for (line, number) in file.text.lines().zip(1_usize..) {
                let is_in_declaration = file.name == self.file.name && self.lines.contains(&number);
                let Some(path) = outline.enter(line) else { continue };
                // Values in flow style are on the line of the key that has them.
                let has_all_values = line.contains('{') && field_name(path).starts_with("values");
                let Some(path_length) = shared_length(path, &wanted).or(has_all_values.then_some(0)) else {
                    continue;
                };
                let fit = Some(Fit {
                    has_value: line.contains(value),
                    is_in_declaration,
                    path_length,
                });
                if fit > best_fit {
                    best = (file, number);
                    best_fit = fit;
                }
            }
        }
        best
    }
}

/// What follows `outer` in the path `inner`; `None` if `inner` is neither `outer` nor in it.
fn rest_of<'p>(inner: &'p str, outer: &str) -> Option<&'p str> {
    let rest = inner.strip_prefix(outer)?;
    (rest.is_empty() || rest.starts_with(['.', '['])).then_some(rest)
}

/// The length of the longest end of the line's `path` that leads to `wanted`, or into it.
fn shared_length(path: &str, wanted: &str) -> Option<usize> {
    let mut end = path;
    loop {
        if rest_of(wanted, end).is_some() || rest_of(end, wanted).is_some() {
            return Some(end.len().min(wanted.len()));
        }
        (_, end) = end.split_once('.')?;
    }
}

/// The keys and list items that enclose a line of YAML.
#[derive(Default)]
struct Outline {
    path: String,
    levels: Vec<Level>,
}

struct Level {
    /// Twice the indentation, and one more for a list item, which may be indented like its key.
    depth: usize,
    /// The length of the path before this level.
    start: usize,
    /// The index of a list item.
    index: usize,
}

impl Outline {
    /// How deeply keys are followed.
    const MAX_LEVELS: usize = 32;

    /// Moves on to `line`, and returns its path; `None` if it has neither a key nor a list item.
    fn enter(&mut self, line: &str) -> Option<&str> {
        let mut rest = line.trim_start();
        let mut is_entry = false;
        while let Some(item) = rest.strip_prefix("- ") {
            let depth = (line.len() - rest.len()) * 2 + 1;
            let previous = self.leave(depth);
            let index = previous.map_or(0, |index| index + 1);
            self.push(depth, index, &format!("[{index}]"))?;
            rest = item.trim_start();
            is_entry = true;
        }

        if let Some((key, after)) = rest.split_once(':')
            && (after.is_empty() || after.starts_with(' '))
            && !rest.starts_with(['#', '{', '['])
        {
            let depth = (line.len() - rest.len()) * 2;
            self.leave(depth);
            let separator = if self.path.is_empty() { "" } else { "." };
            self.push(depth, 0, &format!("{separator}{}", key.trim_matches(['"', '\''])))?;
            is_entry = true;
        }
        is_entry.then_some(&self.path)
    }

    /// Leaves the levels at `depth` and below. Returns the index of the one at `depth`.
    fn leave(&mut self, depth: usize) -> Option<usize> {
        let mut index = None;
        while let Some(level) = self.levels.pop_if(|level| level.depth >= depth) {
            self.path.truncate(level.start);
            index = (level.depth == depth).then_some(level.index);
        }
        index
    }

    fn push(&mut self, depth: usize, index: usize, step: &str) -> Option<()> {
        if self.levels.len() == Self::MAX_LEVELS {
            return None;
        }
        let start = self.path.len();
        self.levels.push(Level { depth, start, index });
        self.path.push_str(step);
        Some(())
    }
}
