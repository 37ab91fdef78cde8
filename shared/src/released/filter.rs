//! The frozen `Filter`, whose label terms hold sets of values as text.

use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::kubernetes::label_selector::{LabelSelectorOperator, LabelSelectorRequirement};
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::ObjectMeta;
use gateway_findings::query::ExplainKind;
use gateway_reports::filter as current;

use super::frozen::{Frozen, frozen};

frozen! {
    /// The filter of a list request.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    struct Filter of current::Filter {
        /// Only these kinds and, where a name is given, these objects; all if empty.
        objects: Vec<(ExplainKind, Option<String>)>,
        /// Only this namespace (plus cluster-scoped objects); all namespaces if `None`.
        namespace: Option<String>,
        /// Only objects with these labels.
        labels: Vec<LabelTerm> as frozen,
    }
}

impl Filter {
    /// Resolves the extension types in the filter against the extension servers' `kinds`.
    ///
    /// # Errors
    /// When a type is unknown; the message lists the valid ones.
    pub fn resolve_extension_kinds(self, kinds: &[GroupVersionKind]) -> Result<Self, String> {
        self.thaw().resolve_extension_kinds(kinds).map(Self::freeze)
    }

    #[doc(hidden)]
    pub fn matches(&self, kind: ExplainKind, metadata: &ObjectMeta) -> bool {
        self.thaw().matches(kind, metadata)
    }

    #[deprecated]
    #[doc(hidden)]
    pub fn among(self, kinds: &[GroupVersionKind]) -> Result<Self, String> {
        self.resolve_extension_kinds(kinds)
    }
}

/// One term of a label selector. Read it with [`Self::requirement`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LabelTerm {
    /// `key=value`, or `key in (a,b)` with the values joined by commas, which no label value contains.
    Equals(String, String),
    /// `key!=value`, or `key notin (a,b)` in the same way.
    Differs(String, String),
    /// `key`.
    Exists(String),
    /// `!key`.
    Absent(String),
}

impl Frozen for LabelTerm {
    type Current = LabelSelectorRequirement;

    fn freeze(LabelSelectorRequirement { key, operator, values }: Self::Current) -> Self {
        match operator {
            // Neither a selector nor a frozen term has another operator.
            LabelSelectorOperator::In | LabelSelectorOperator::Other(_) => Self::Equals(key, values.join(",")),
            LabelSelectorOperator::NotIn => Self::Differs(key, values.join(",")),
            LabelSelectorOperator::Exists => Self::Exists(key),
            LabelSelectorOperator::DoesNotExist => Self::Absent(key),
        }
    }

    fn thaw(&self) -> Self::Current {
        let split = |values: &str| values.split(',').map(str::to_owned).collect();
        let (key, operator, values) = match self {
            Self::Equals(key, values) => (key, LabelSelectorOperator::In, split(values)),
            Self::Differs(key, values) => (key, LabelSelectorOperator::NotIn, split(values)),
            Self::Exists(key) => (key, LabelSelectorOperator::Exists, Vec::new()),
            Self::Absent(key) => (key, LabelSelectorOperator::DoesNotExist, Vec::new()),
        };
        LabelSelectorRequirement {
            key: key.clone(),
            operator,
            values,
        }
    }
}

impl LabelTerm {
    /// What the term requires.
    pub fn requirement(&self) -> LabelSelectorRequirement {
        self.thaw()
    }

    /// Whether the labels match the term.
    pub fn matches(&self, labels: &Labels) -> bool {
        self.thaw().matches(labels)
    }

    /// The terms of a selector as kubectl takes it: `a=b,c!=d,e,!f,g in (h,i),j notin (k)`.
    ///
    /// # Errors
    /// The term that can't be read.
    pub fn parse_all(selector: &str) -> Result<Vec<Self>, String> {
        current::parse_selector(selector).map(Frozen::freeze)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_of_values_is_joined_by_commas_and_matches_each_value() {
        let terms = LabelTerm::parse_all("app in (a, shop),!beta").unwrap();
        let set = LabelTerm::Equals("app".to_owned(), "a,shop".to_owned());
        assert!(set.matches(&[("app".to_owned(), "shop".to_owned())].into_iter().collect()));
        assert_eq!(terms, [set, LabelTerm::Absent("beta".to_owned())]);
    }
}
