//! The path of a field in a document, such as `spec.rules[1].matches[0]`.

use std::fmt;

use serde_json::Value;

/// The path of a field.
///
/// It is built innermost first: the code that finds an error knows the leaf, and its callers add what encloses it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct FieldPath {
    /// From the innermost outwards.
    steps: Vec<Step>,
}

/// One step of a [`FieldPath`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Step {
    /// A field of a mapping.
    Field(String),
    /// An item of a list.
    Item(usize),
}

impl FieldPath {
    /// The path of a single field.
    pub fn field(name: impl Into<String>) -> Self {
        Self::root().within(name)
    }

    /// The empty path: the object itself.
    pub fn root() -> Self {
        Self::default()
    }

    /// This path, prefixed with the field `name`.
    #[must_use]
    pub fn within(mut self, name: impl Into<String>) -> Self {
        self.steps.push(Step::Field(name.into()));
        self
    }

    /// This path, prefixed with element `index` of the list `name`.
    #[must_use]
    pub fn within_item(mut self, name: impl Into<String>, index: usize) -> Self {
        self.steps.push(Step::Item(index));
        self.within(name)
    }

    /// The path of the field `name` of the value at this path.
    #[must_use]
    pub fn child(mut self, name: impl Into<String>) -> Self {
        self.steps.insert(0, Step::Field(name.into()));
        self
    }

    /// The path of element `index` of the list at this path.
    #[must_use]
    pub fn item(mut self, index: usize) -> Self {
        self.steps.insert(0, Step::Item(index));
        self
    }

    /// Whether `other` is this field, or lies within it.
    pub fn contains(&self, other: &Self) -> bool {
        other.steps.ends_with(&self.steps)
    }

    /// Whether this is the object itself.
    pub fn is_root(&self) -> bool {
        self.steps.is_empty()
    }

    /// The last step, and the path that leads to it.
    pub fn split_last(&self) -> Option<(&Step, Self)> {
        self.steps
            .split_first()
            .map(|(last, parent)| (last, Self { steps: parent.to_vec() }))
    }

    /// The value at this path.
    pub fn get<'v>(&self, document: &'v Value) -> Option<&'v Value> {
        self.steps.iter().rev().try_fold(document, |value, step| match step {
            Step::Field(name) => value.get(name),
            Step::Item(index) => value.get(*index),
        })
    }

    /// The value at this path, to change it.
    pub fn get_mut<'v>(&self, document: &'v mut Value) -> Option<&'v mut Value> {
        self.steps.iter().rev().try_fold(document, |value, step| match step {
            Step::Field(name) => value.get_mut(name),
            Step::Item(index) => value.get_mut(*index),
        })
    }
}

impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, step) in self.steps.iter().rev().enumerate() {
            match step {
                Step::Field(name) if position == 0 => f.write_str(name)?,
                Step::Field(name) => write!(f, ".{name}")?,
                Step::Item(index) => write!(f, "[{index}]")?,
            }
        }
        Ok(())
    }
}

/// The position of a walk through a document. It allocates nothing until its [`FieldPath`] is needed.
#[derive(Clone, Copy, Debug)]
pub enum Cursor<'p> {
    /// The document itself.
    Root,
    /// A field of the parent.
    Field(&'p Cursor<'p>, &'p str),
    /// An item of the parent.
    Item(&'p Cursor<'p>, usize),
}

impl Cursor<'_> {
    /// The path of this position.
    pub fn path(mut self) -> FieldPath {
        let mut steps = Vec::new();
        loop {
            let (parent, step) = match self {
                Self::Root => return FieldPath { steps },
                Self::Field(parent, name) => (parent, Step::Field(name.to_owned())),
                Self::Item(parent, index) => (parent, Step::Item(index)),
            };
            steps.push(step);
            self = *parent;
        }
    }

    /// The path of the sibling field `name`.
    pub fn sibling_path(self, name: &str) -> FieldPath {
        match self {
            Self::Field(parent, _) => parent.path().child(name),
            Self::Root | Self::Item(..) => FieldPath::field(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_path_is_displayed_and_resolved_outermost_field_first() {
        let path = FieldPath::field("path")
            .within_item("rules", 1)
            .within("spec")
            .child("value");
        assert_eq!(path.to_string(), "spec.rules[1].path.value");
        let cursor = Cursor::Item(&Cursor::Field(&Cursor::Field(&Cursor::Root, "spec"), "rules"), 1);
        assert_eq!(
            Cursor::Field(&cursor, "method").sibling_path("path").child("value"),
            path
        );
        let rules = FieldPath::field("spec").child("rules");
        assert!(rules.clone().item(1).contains(&path) && !rules.item(0).contains(&path));
        let document = serde_json::json!({"spec": {"rules": [{}, {"path": {"value": "/"}}]}});
        assert_eq!(path.get(&document), Some(&Value::from("/")));
    }
}
