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
    let matches = |rule: &&AddressRule| {
        rule.ranges
            .as_ref()
            .is_none_or(|all| all.iter().any(|it| it.contains(client)))
    };
    rules.iter().find(matches).is_none_or(|rule| rule.allows)
}

/// The rule for the ranges that the ConfigMap blocks. It comes before all others.
pub(super) fn blocked(annotations: &mut Annotations<'_>) -> Option<AddressRule> {
    let text = annotations.global("block-cidrs")?;
    rule(annotations, false, ("block-cidrs", text))
}

/// The rules of the annotations, followed by those of the configuration snippet.
pub(super) fn read(annotations: &mut Annotations<'_>, of_snippet: &[AddressRule]) -> Vec<AddressRule> {
    let denied = annotations
        .take("denylist-source-range")
        .map(|text| ("denylist-source-range", text));
    let names = ["allowlist-source-range", "whitelist-source-range"];
    let own: Vec<_> = names
        .into_iter()
        .filter_map(|name| Some((name, annotations.take_own(name)?)))
        .collect();
    if let [(_, first), (name, second)] = own.as_slice()
        && first != second
    {
        annotations.close(name, "it differs from allowlist-source-range; keep one of the two");
    }
    let global = || {
        names
            .into_iter()
            .find_map(|name| Some((name, annotations.global(name)?)))
    };
    let allowed = own.first().copied().or_else(global);
    let mut rules = Vec::from_iter(denied.and_then(|list| rule(annotations, false, list)));
    if let Some(allowing) = allowed.and_then(|list| rule(annotations, true, list)) {
        rules.extend([
            allowing,
            AddressRule {
                allows: false,
                ranges: None,
            },
        ]);
    }
    if !rules.is_empty() && !of_snippet.is_empty() {
        annotations.close(
            "configuration-snippet",
            "it has allow or deny beside an address list; keep one of the two",
        );
    }
    rules.extend_from_slice(of_snippet);
    rules
}

/// The rule for the list `text` of the setting `name`. If it can't be converted, the Ingress is closed.
fn rule(annotations: &mut Annotations<'_>, allows: bool, (name, text): (&str, &str)) -> Option<AddressRule> {
    match ranges(list(text)) {
        None => annotations.close(name, "it isn't a list of addresses and ranges; correct it"),
        Some(_) if annotations.controller.client_address == ClientAddress::Unconverted => {
            annotations.close(
                name,
                "the source of the client's address in the ConfigMap isn't converted",
            );
        }
        ranges => {
            annotations.notes.converted(name);
            return Some(AddressRule { allows, ranges });
        }
    }
    None
}
