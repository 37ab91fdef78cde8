//! Checks for objects that would fail closed or be partly ignored. They block the installation until the user accepts
//! that.

use super::{Check, Plan};
use crate::installation::facts::Facts;

/// What to do about them.
const ACCEPT: &str = "to go on nevertheless, say --accept-differences";

pub(super) fn check(facts: &Facts, plan: &Plan<'_>) -> Vec<Check> {
    let mut checks = Vec::new();
    for difference in &facts.differences.found {
        let what = if difference.closes { "would be closed" } else { "would not have its whole effect" };
        let text = format!("{} {what}: {}", difference.object, difference.words);
        checks.push(if plan.accept_differences {
            Check::doubtful(text, "accepted by --accept-differences")
        } else {
            Check::bad(text, ACCEPT)
        });
    }
    let unlisted = &facts.differences.unlisted;
    if !unlisted.is_empty() {
        let why = format!("you may not list {}", unlisted.join(", "));
        checks.push(Check::unknown("what would be served otherwise than now", why));
    }
    checks
}
