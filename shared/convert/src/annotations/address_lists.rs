//! The lists of client addresses that are allowed or denied.

use std::net::IpAddr;

use super::reader::Annotations;
use crate::controller::ClientAddress;
use crate::ranges::{Range, ranges};
use crate::syntax::list;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AddressRule {
    pub(crate) allows: bool,
    /// `None` for all addresses.
    pub(crate) ranges: Option<Vec<Range>>,
}

/// Whether `rules` admit `client`.
pub(crate) fn admits(rules: &[AddressRule], client: IpAddr) -> bool {
    for rule in rules {
        let matches = match &rule.ranges {
            Some(ranges) => ranges.iter().any(|range| range.contains(client)),
            None => true,
        };
        if matches {
            return rule.allows;
        }
    }
    true
}

/// The rule for the ranges that the ConfigMap blocks. It comes before all others.
pub(super) fn blocked(annotations: &mut Annotations<'_>) -> Option<AddressRule> {
    let text = annotations.global("block-cidrs")?;
    rule(annotations, false, "block-cidrs", text)
}

/// The rules of the annotations, followed by those of the configuration snippet.
pub(super) fn read(annotations: &mut Annotations<'_>, snippet_rules: &[AddressRule]) -> Vec<AddressRule> {
    let deny_list = annotations.take("denylist-source-range");
    let allow_list = allow_list(annotations);

    let mut rules = Vec::new();
    if let Some(text) = deny_list {
        rules.extend(rule(annotations, false, "denylist-source-range", text));
    }
    if let Some((name, text)) = allow_list
        && let Some(allow_listed) = rule(annotations, true, name, text)
    {
        let deny_others = AddressRule {
            allows: false,
            ranges: None,
        };
        rules.extend([allow_listed, deny_others]);
    }

    if !rules.is_empty() && !snippet_rules.is_empty() {
        annotations.close(
            "configuration-snippet",
            "it has allow or deny beside an address list; keep one of the two",
        );
    }
    rules.extend_from_slice(snippet_rules);
    rules
}

/// The name and the text of the allow list. The setting has two names, and an annotation overrides the ConfigMap.
fn allow_list<'a>(annotations: &mut Annotations<'a>) -> Option<(&'static str, &'a str)> {
    const NAME: &str = "allowlist-source-range";
    const OLD_NAME: &str = "whitelist-source-range";
    match (annotations.take_own(NAME), annotations.take_own(OLD_NAME)) {
        (Some(text), old_text) => {
            if old_text.is_some_and(|old_text| old_text != text) {
                annotations.close(OLD_NAME, "it differs from allowlist-source-range; keep one of the two");
            }
            Some((NAME, text))
        }
        (None, Some(text)) => Some((OLD_NAME, text)),
        (None, None) => match annotations.global(NAME) {
            Some(text) => Some((NAME, text)),
            None => Some((OLD_NAME, annotations.global(OLD_NAME)?)),
        },
    }
}

/// The rule for the list `text` of the setting `name`. If it can't be converted, the Ingress is closed.
fn rule(annotations: &mut Annotations<'_>, allows: bool, name: &str, text: &str) -> Option<AddressRule> {
    let Some(ranges) = ranges(list(text)) else {
        annotations.close(name, "it isn't a list of addresses and ranges; correct it");
        return None;
    };
    if annotations.controller.client_address == ClientAddress::Unconverted {
        annotations.close(
            name,
            "the source of the client's address in the ConfigMap isn't converted",
        );
        return None;
    }
    annotations.notes.converted(name);
    Some(AddressRule {
        allows,
        ranges: Some(ranges),
    })
}
