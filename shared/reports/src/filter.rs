//! Filters a list of objects by kind, name, namespace and labels.

use std::collections::BTreeSet;

use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::label_selector::{LabelSelectorOperator, LabelSelectorRequirement};
use gateway_api::kubernetes::metadata::ObjectMeta;
use gateway_findings::extension_kind::{EXTENSION, name_matches, resolve_extension_name};
use gateway_findings::query::ExplainKind;

/// The filter of a list request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// Only these kinds and, where a name is given, these objects; all if empty.
    pub objects: Vec<(ExplainKind, Option<String>)>,
    /// Only this namespace (plus cluster-scoped objects); all namespaces if `None`.
    pub namespace: Option<String>,
    /// Only objects with these labels.
    pub labels: Vec<LabelSelectorRequirement>,
}

impl Filter {
    /// The requested kinds whose objects serve no traffic by themselves.
    pub(crate) fn referenced_kinds(&self) -> impl Iterator<Item = ObjectKind> {
        let requested: Vec<ExplainKind> = if self.objects.is_empty() {
            ExplainKind::every().filter(|kind| kind.is_listed()).collect()
        } else {
            self.objects.iter().map(|(kind, _)| *kind).collect()
        };

        let mut referenced = BTreeSet::new();
        for kind in requested {
            if let ExplainKind::Used(kind) = kind {
                referenced.insert(kind);
            }
        }
        referenced.into_iter()
    }

    /// Resolves the extension types in the filter against the extension servers' `kinds`.
    ///
    /// # Errors
    /// When a type is unknown; the message lists the valid ones.
    pub fn resolve_extension_kinds(mut self, kinds: &[GroupVersionKind]) -> Result<Self, String> {
        for (_, name) in self.objects.iter_mut().filter(|(kind, _)| *kind == EXTENSION) {
            *name = Some(resolve_extension_name(name.as_deref().unwrap_or_default(), kinds)?);
        }
        Ok(self)
    }

    /// Whether the object of `kind` with this metadata matches the filter.
    #[doc(hidden)]
    pub fn matches(&self, kind: ExplainKind, metadata: &ObjectMeta) -> bool {
        self.matches_named(kind, &metadata.name, metadata)
    }

    /// Like `matches`, but matches on `name` instead of `metadata.name`.
    pub(crate) fn matches_named(&self, kind: ExplainKind, name: &str, metadata: &ObjectMeta) -> bool {
        self.matches_object(kind, name)
            && self.matches_namespace(kind, metadata)
            && self.labels.iter().all(|term| term.matches(&metadata.labels))
    }

    fn matches_object(&self, kind: ExplainKind, name: &str) -> bool {
        if self.objects.is_empty() {
            return true;
        }
        self.objects.iter().any(|(wanted_kind, wanted_name)| {
            *wanted_kind == kind && wanted_name.as_ref().is_none_or(|wanted| name_matches(wanted, name))
        })
    }

    fn matches_namespace(&self, kind: ExplainKind, metadata: &ObjectMeta) -> bool {
        let Some(wanted) = &self.namespace else {
            return true;
        };
        !kind.is_namespaced() || metadata.namespace.as_deref().unwrap_or("default") == wanted
    }
}

/// The terms of a label selector as kubectl takes it: `a=b,c!=d,e,!f,g in (h,i),j notin (k)`.
///
/// # Errors
/// The term that can't be read.
pub fn parse_selector(selector: &str) -> Result<Vec<LabelSelectorRequirement>, String> {
    let mut is_in_set = false;
    let ends_term = |character: char| {
        if matches!(character, '(' | ')') {
            is_in_set = character == '(';
        }
        character == ',' && !is_in_set
    };
    let terms = selector.split(ends_term).map(str::trim).filter(|term| !term.is_empty());
    terms.map(parse_term).collect()
}

fn parse_term(term: &str) -> Result<LabelSelectorRequirement, String> {
    let (key, operator, values) = split_term(term).ok_or_else(|| invalid_term_message(term))?;
    let word = |text: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
        let text = text.trim();
        text.chars().all(is_allowed).then(|| text.to_owned())
    };
    let key = word(key).filter(|key| !key.is_empty());
    let values = values.into_iter().map(word).collect();
    match (key, values) {
        (Some(key), Some(values)) => Ok(LabelSelectorRequirement { key, operator, values }),
        _ => Err(invalid_term_message(term)),
    }
}

/// The key, the operator and the values of `term`, as they are written.
fn split_term(term: &str) -> Option<(&str, LabelSelectorOperator, Vec<&str>)> {
    if let Some((start, set)) = term.strip_suffix(')').and_then(|open| open.split_once('(')) {
        let values = set.split(',').collect();
        return match start.split_whitespace().collect::<Vec<_>>().as_slice() {
            [key, "in"] => Some((key, LabelSelectorOperator::In, values)),
            [key, "notin"] => Some((key, LabelSelectorOperator::NotIn, values)),
            _ => None,
        };
    }
    if let Some((key, value)) = term.split_once("!=") {
        return Some((key, LabelSelectorOperator::NotIn, vec![value]));
    }
    if let Some((key, value)) = term.split_once("==").or_else(|| term.split_once('=')) {
        return Some((key, LabelSelectorOperator::In, vec![value]));
    }
    Some(match term.strip_prefix('!') {
        Some(key) => (key, LabelSelectorOperator::DoesNotExist, Vec::new()),
        None => (term, LabelSelectorOperator::Exists, Vec::new()),
    })
}

fn invalid_term_message(term: &str) -> String {
    format!("invalid label selector `{term}`; use key=value, key!=value, key, !key, key in (a,b) or key notin (a,b)")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_selector_supports_equality_existence_and_sets() {
        let labels = [("app".to_owned(), "shop".to_owned())].into_iter().collect();
        let fits =
            |selector: &str| parse_selector(selector).map(|terms| terms.iter().all(|term| term.matches(&labels)));
        assert_eq!(fits("app=shop,!beta"), Ok(true));
        assert_eq!(fits("app==shop,app"), Ok(true));
        assert_eq!(fits("app!=shop"), Ok(false));
        assert_eq!(fits(""), Ok(true));
        assert_eq!(fits("app in (a, shop),team notin(a,b),app"), Ok(true));
        for selector in [
            "app in (a,b)",
            "team in (a)",
            "app notin (a,shop)",
            "app in ()",
            "app in (shop),app in (a)",
        ] {
            assert_eq!(fits(selector), Ok(false), "{selector}");
        }
        for selector in [
            "app in (a",
            "app in a,b",
            "in (a)",
            "app on (a)",
            "app in (a b)",
            "app=(a)",
            "!",
            "=cart",
        ] {
            assert!(fits(selector).is_err(), "{selector}");
        }
    }
}
