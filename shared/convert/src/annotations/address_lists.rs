//! The lists of client addresses that are allowed or denied.

use std::net::IpAddr;

use super::reader::{Annotations, Closure};
use crate::ranges::{Range, ranges};
use crate::syntax::list;

const NAME: &str = "allowlist-source-range";
const OLD_NAME: &str = "whitelist-source-range";
const DENY_LIST: &str = "denylist-source-range";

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
    let ingress = annotations.ingress;
    if [NAME, OLD_NAME, DENY_LIST]
        .iter()
        .any(|name| ingress.annotation(name).or(annotations.global(name)).is_some())
    {
        let difference = "it also applies where an address list replaces it in nginx";
        annotations.notes.approximated("block-cidrs", difference);
    }
    rule(annotations, false, "block-cidrs", text)
}

/// The rules of the annotations, followed by those of the configuration snippet.
pub(super) fn read(annotations: &mut Annotations<'_>, snippet_rules: &[AddressRule]) -> Vec<AddressRule> {
    let deny_list = annotations.take(DENY_LIST);
    let allow_list = allow_list(annotations);

    let mut rules = Vec::new();
    if let Some(text) = deny_list {
        rules.extend(rule(annotations, false, DENY_LIST, text));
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
    match (annotations.take_own(NAME), annotations.take_own(OLD_NAME)) {
        (Some(text), old_text) => {
            if old_text.is_some_and(|old_text| old_text != text) {
                annotations.close(OLD_NAME, "it differs from allowlist-source-range; keep one of the two");
            }
            Some((NAME, text))
        }
        (None, Some(text)) => Some((OLD_NAME, text)),
        (None, None) => Some((OLD_NAME, annotations.global(OLD_NAME)?)),
    }
}

/// The rule for the list `text` of the setting `name`. If it can't be converted, the Ingress is closed.
fn rule(annotations: &mut Annotations<'_>, allows: bool, name: &str, text: &str) -> Option<AddressRule> {
    let Some(ranges) = ranges(list(text)) else {
        annotations.close(name, "it isn't a list of addresses and ranges; correct it");
        return None;
    };
    if !can_check(annotations, name, allows, &ranges) {
        return None;
    }
    annotations.notes.converted(name);
    Some(AddressRule {
        allows,
        ranges: Some(ranges),
    })
}

/// Whether Envoy finds the client's address as nginx does. If not, the Ingress is closed.
pub(super) fn can_check(annotations: &mut Annotations<'_>, subject: &str, allows: bool, ranges: &[Range]) -> bool {
    let client = &annotations.controller.client_address;
    if let Some(why) = client.why_inexact {
        let scope = if ["server-snippet", "http-snippet"].contains(&subject) {
            Closure::Hosts
        } else {
            Closure::Paths
        };
        annotations.close_scope(
            scope,
            subject,
            &format!("Envoy may check another address than the client's: {why}"),
        );
        return false;
    }

    let has_trusted_proxy = ranges
        .iter()
        .any(|range| client.trusted_proxies.iter().any(|proxy| proxy.overlaps(range)));
    if allows && has_trusted_proxy {
        let risk = "the list has addresses of trusted proxies (proxy-real-ip-cidr), so a request passes if Envoy finds no \
                    client in its X-Forwarded-For; check that the load balancer appends a plain address, without a port";
        annotations.notes.not_converted(subject, risk);
    }
    true
}
