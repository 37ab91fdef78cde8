//! The limits on YAML and JSON input. Text that a user wrote is checked here before it is parsed, because a parser
//! allocates whatever the text asks for.

mod expanded;
mod unexpanded;

use std::fmt;

use serde::de::DeserializeOwned;

/// The maximum size of a file, in bytes.
pub const FILE_BYTES: u64 = 128 << 20;

/// The maximum number of YAML documents in a file.
const MAX_DOCUMENTS: usize = 1_000_000;

/// The maximum nesting depth, which is also that of the parsers.
const MAX_DEPTH: usize = 128;

/// The number of opening brackets up to which the depth isn't checked in advance. Parsing YAML takes time quadratic in
/// the number of open brackets.
const MAX_BRACKETS: usize = 2000;

/// An amount of parsed data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Size {
    /// The bytes of all scalars.
    bytes: u64,
    /// The number of scalars, keys, lists and mappings.
    values: u64,
}

/// The limit that a text exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// [`FILE_BYTES`].
    FileBytes,
    /// The number of documents.
    Documents,
    /// The nesting depth.
    Depth,
    /// The number of brackets in embedded YAML.
    Brackets,
    /// The number of values as written.
    Values(u64),
    /// The bytes after aliases are expanded.
    ExpandedBytes(u64),
    /// The number of values after aliases are expanded.
    ExpandedValues(u64),
    /// The parser's own limit on nested aliases.
    Repetitions,
    /// A `%TAG` directive, whose prefix the parser copies for each use.
    TagDirective,
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const FEWER: &str = "use fewer or smaller aliases";
        match self {
            Self::FileBytes => write!(
                f,
                "the file is larger than the limit of {} MiB; split it",
                FILE_BYTES >> 20
            ),
            Self::Documents => write!(
                f,
                "the file has more documents than the limit of {MAX_DOCUMENTS}; split it"
            ),
            Self::Depth => write!(f, "the text is nested deeper than the limit of {MAX_DEPTH} levels"),
            Self::Brackets => {
                write!(
                    f,
                    "it has more than {MAX_BRACKETS} brackets; indent its lists and objects instead"
                )
            }
            Self::Values(most) => write!(f, "the text has more values than the limit of {most}"),
            Self::ExpandedBytes(most) => {
                write!(
                    f,
                    "YAML aliases expand to more than the limit of {} MiB; {FEWER}",
                    most >> 20
                )
            }
            Self::ExpandedValues(most) => {
                write!(
                    f,
                    "YAML aliases expand to more than the limit of {most} values; {FEWER}"
                )
            }
            Self::Repetitions => {
                write!(
                    f,
                    "YAML aliases are repeated more than the limit of 100 times per written value; {FEWER}"
                )
            }
            Self::TagDirective => f.write_str("%TAG directives are not supported; remove the directive"),
        }
    }
}

/// Why a text isn't parsed.
#[derive(Debug)]
pub enum Error {
    /// It exceeds a limit.
    Limit(Limit),
    /// It is not YAML, or not of the expected type.
    Syntax(serde_yaml::Error),
}

impl From<Limit> for Error {
    fn from(limit: Limit) -> Self {
        Self::Limit(limit)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Limit(limit) => limit.fmt(f),
            Self::Syntax(error) => error.fmt(f),
        }
    }
}

/// How much may still be parsed. Files that are read together share one budget for the documents that use aliases.
#[derive(Clone, Debug)]
pub struct Budget {
    limit: Size,
    expanded: Size,
}

impl Budget {
    /// The budget for files.
    pub const fn of_files() -> Self {
        Self::new(Size {
            bytes: FILE_BYTES,
            values: 10_000_000,
        })
    }

    const fn new(limit: Size) -> Self {
        Self {
            limit,
            expanded: Size { bytes: 0, values: 0 },
        }
    }

    /// Checks a file that is parsed document by document. Syntax errors are left to the parser.
    ///
    /// # Errors
    /// The index of the document that exceeds a limit, and the limit.
    pub fn admit(&mut self, documents: &[&str]) -> Result<(), (usize, Limit)> {
        if documents.len() > MAX_DOCUMENTS {
            return Err((MAX_DOCUMENTS, Limit::Documents));
        }
        unexpanded::check(documents, self.limit.values)?;
        for (index, document) in documents.iter().enumerate() {
            if let Err(Error::Limit(limit)) = expanded::charge(document, &mut self.expanded, self.limit) {
                return Err((index, limit));
            }
        }
        Ok(())
    }

    /// Checks a text that is parsed in one piece.
    fn admit_whole(mut self, text: &str) -> Result<(), Error> {
        unexpanded::check(&[text], self.limit.values).map_err(|(_, limit)| limit)?;
        expanded::charge(text, &mut self.expanded, self.limit)
    }
}

/// The documents of a file, to be deserialized one by one.
///
/// # Errors
/// When the file exceeds a limit, or uses aliases and is not YAML.
pub fn documents(text: &str) -> Result<serde_yaml::Deserializer<'_>, Error> {
    Budget::of_files().admit_whole(text)?;
    Ok(serde_yaml::Deserializer::from_str(text))
}

/// Parses a file that has one document.
///
/// # Errors
/// When it exceeds a limit, or is not a `T`.
pub fn file<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    T::deserialize(documents(text)?).map_err(Error::Syntax)
}

/// Parses YAML from a string field of an object, such as a bootstrap. The limits are lower than for a file, because the
/// agent parses it for anyone who may write the object.
///
/// # Errors
/// When it exceeds a limit, or is not a `T`.
pub fn embedded<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    if unexpanded::count_brackets(text) > MAX_BRACKETS {
        return Err(Limit::Brackets.into());
    }
    let budget = Budget::new(Size {
        bytes: 4 << 20,
        values: 200_000,
    });
    budget.admit_whole(text)?;
    serde_yaml::from_str(text).map_err(Error::Syntax)
}

/// Checks that the JSON `text` has at most `most` values. Syntax errors are left to the parser.
///
/// # Errors
/// When it has more.
pub fn check_json(text: &str, most: u64) -> Result<(), Limit> {
    // Every value but the last takes at least two bytes.
    if text.len() as u64 <= most.saturating_mul(2) {
        return Ok(());
    }

    let (values, _) = expanded::count_json_values(text, most);
    if values > most {
        return Err(Limit::Values(most));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const SMALL: Size = Size {
        bytes: 1000,
        values: 100,
    };

    fn admit_with_small_budget(documents: &[&str]) -> Result<(), (usize, Limit)> {
        Budget::new(SMALL).admit(documents)
    }

    /// A document with `node` under an anchor, and `times` uses of it.
    fn document_with_aliases(node: &str, each: &str, times: usize) -> String {
        format!("a: &a {node}\nb: [{}]\n", vec![each; times].join(", "))
    }

    #[test]
    fn aliases_and_merge_keys_count_with_their_expanded_size() {
        let long = "x".repeat(100);
        assert_eq!(
            admit_with_small_budget(&[&document_with_aliases(&long, "*a", 8)]),
            Ok(())
        );
        assert_eq!(
            admit_with_small_budget(&[&document_with_aliases(&long, "*a", 9)]),
            Err((0, Limit::ExpandedBytes(1000)))
        );
        for (node, each) in [
            (format!("{{k: {long}}}"), "{<<: *a}"),
            (format!("{{{long}: 1}}"), "*a"),
            (format!("!{long} 1"), "*a"),
            (format!("0.{}", "1".repeat(100)), "*a"),
        ] {
            assert_eq!(
                admit_with_small_budget(&[&document_with_aliases(&node, each, 10)]),
                Err((0, Limit::ExpandedBytes(1000))),
                "{node}"
            );
        }
        let nested = document_with_aliases("[[], [], [], [], [], [], [], [], []]", "*a", 9);
        assert_eq!(
            admit_with_small_budget(&[&nested]),
            Err((0, Limit::ExpandedValues(100)))
        );
    }

    #[test]
    fn alias_budget_is_shared_across_documents_and_files() {
        let document = document_with_aliases(&"x".repeat(100), "*a", 3);
        assert_eq!(
            admit_with_small_budget(&[&document, &document, &document]),
            Err((2, Limit::ExpandedBytes(1000)))
        );
        let mut budget = Budget::new(SMALL);
        assert_eq!(
            [(); 3].map(|()| budget.admit(&[&document]).is_ok()),
            [true, true, false]
        );
    }

    #[test]
    fn values_are_counted_exactly_and_punctuation_in_strings_is_not() {
        let list = |items: usize| "- a\n".repeat(items);
        assert_eq!(admit_with_small_budget(&[&list(99)]), Ok(()));
        assert_eq!(
            admit_with_small_budget(&[&list(50), &list(49)]),
            Err((1, Limit::Values(100)))
        );
        assert_eq!(admit_with_small_budget(&[&json!(vec![1; 99]).to_string()]), Ok(()));
        assert_eq!(
            admit_with_small_budget(&[&json!(vec![1; 100]).to_string()]),
            Err((0, Limit::Values(100)))
        );
        assert_eq!(
            admit_with_small_budget(&[&format!("a: '{}'", "[,:-".repeat(3000))]),
            Ok(())
        );
        assert_eq!(check_json("[1,1,1,1]", 5), Ok(()));
        assert_eq!(check_json("[1,1,1,1]", 4), Err(Limit::Values(4)));
    }

    #[test]
    fn deep_nesting_is_refused_before_it_is_parsed() {
        let text = format!("a: {}", "[".repeat(1_000_000));
        assert_eq!(Budget::of_files().admit(&[&text]), Err((0, Limit::Depth)));
    }

    #[test]
    fn limits_apply_after_text_that_yaml_parsers_read_differently() {
        for start in [
            "#\u{85}",
            "#\u{2028}",
            "#\u{2029}",
            "[-, ",
            "[\"a\"#b\n, ",
            "[?\"a, \", ",
            "\u{feff}",
        ] {
            let deep = format!("{start}{}\"]", "[".repeat(3000));
            assert_eq!(Budget::of_files().admit(&[&deep]), Err((0, Limit::Depth)), "{start:?}");
            let wide = format!("{start}[{}\"]", "a, ".repeat(2000));
            assert_eq!(
                admit_with_small_budget(&[&wide]),
                Err((0, Limit::Values(100))),
                "{start:?}"
            );
        }
    }

    #[test]
    fn many_values_inside_deep_nesting_are_refused_before_they_are_parsed() {
        let text = format!("{}{}", "[".repeat(MAX_BRACKETS), "a,".repeat(100_000));
        assert_eq!(Budget::of_files().admit(&[&text]), Err((0, Limit::Depth)));
    }

    #[test]
    fn embedded_yaml_has_lower_limits() {
        let limit = |text: &str| match embedded::<Value>(text) {
            Err(Error::Limit(limit)) => limit,
            other => panic!("{:?}", other.map(drop)),
        };
        let wide = document_with_aliases(&"x".repeat(100_000), "*a", 50);
        assert_eq!(limit(&wide), Limit::ExpandedBytes(4 << 20));
        // A carriage return ends a comment too.
        assert_eq!(
            limit(&format!("#\r{}", wide.replace('\n', "\r"))),
            Limit::ExpandedBytes(4 << 20)
        );
        assert_eq!(
            limit("%TAG !e! tag:example.com,2000:\n---\na: !e!b c"),
            Limit::TagDirective
        );
        assert_eq!(limit(&"[".repeat(2001)), Limit::Brackets);
        assert_eq!(
            embedded::<Value>("a: &a [1]\nb: *a").unwrap(),
            json!({"a": [1], "b": [1]})
        );
    }
}
