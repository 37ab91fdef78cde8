//! Limits on the size of request bodies, and on the request rate of each client.

use serde_json::{Map, Value, json};

use super::reader::Annotations;
use crate::controller::{BODY_SIZE, note_body_limit};

pub(super) fn read(annotations: &mut Annotations<'_>, traffic: &mut Map<String, Value>) {
    if let Some(limit) = annotations.take_own(BODY_SIZE) {
        note_body_limit(limit, &mut annotations.notes);
    }
    read_rates(annotations, traffic);
}

/// Adds the rates as a local rate limit.
fn read_rates(annotations: &mut Annotations<'_>, traffic: &mut Map<String, Value>) {
    let mut limits = Vec::new();
    // nginx lets a burst of five times the limit pass. Envoy's burst is the limit, so a limit per second would be too low.
    for (name, factor) in [("limit-rps", 60), ("limit-rpm", 1)] {
        let Some(limit @ 1..) = annotations.number(name) else {
            continue;
        };
        let per_minute = limit.saturating_mul(factor);
        let difference = format!(
            "a client can send {per_minute} requests a minute to each rule and proxy, also in one burst; the rest gets 429, not 503"
        );
        annotations.notes.approximated(name, &difference);
        limits.push(per_minute);
    }

    let Some(requests) = limits.into_iter().min() else {
        return;
    };
    let rule = |range| {
        json!({
            "clientSelectors": [{"sourceCIDR": {"type": "Distinct", "value": range}}],
            "limit": {"requests": requests, "unit": "Minute"},
        })
    };
    traffic.insert(
        "rateLimit".to_owned(),
        json!({"local": {"rules": [rule("0.0.0.0/0"), rule("::/0")]}}),
    );
}
