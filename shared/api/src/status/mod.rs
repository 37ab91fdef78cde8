//! Status conditions and their ownership, as values that the status writer can compare.

pub mod generations;
pub mod live;
pub mod merge;
pub mod rollout;

use crate::kubernetes::condition::{Condition, ConditionStatus};

/// The longest message a condition may have, in bytes (the CRDs' limit).
const MESSAGE_LIMIT: usize = 32_768;
/// The suffix of a truncated message.
const TRUNCATION_SUFFIX: &str = " (cut short)";

/// A condition for generation `generation` of an object, without a timestamp; the status writer adds that.
///
/// An object that didn't come from an API server has generation 0, and its conditions have no `observedGeneration`.
pub fn condition(
    kind: &str,
    status: ConditionStatus,
    reason: &str,
    message: impl Into<String>,
    generation: i64,
) -> Condition {
    Condition {
        r#type: kind.to_owned(),
        status,
        observed_generation: (generation != 0).then_some(generation),
        last_transition_time: None,
        reason: reason.to_owned(),
        message: within_limit(message.into()),
    }
}

/// A condition with status `True`.
pub fn true_condition(kind: &str, reason: &str, message: impl Into<String>, generation: i64) -> Condition {
    condition(kind, ConditionStatus::True, reason, message, generation)
}

/// A condition with status `False`.
pub fn false_condition(kind: &str, reason: &str, message: impl Into<String>, generation: i64) -> Condition {
    condition(kind, ConditionStatus::False, reason, message, generation)
}

/// Replaces the condition of the same type with `new`, or appends it.
pub fn set(conditions: &mut Vec<Condition>, new: Condition) {
    match conditions.iter_mut().find(|condition| condition.r#type == new.r#type) {
        Some(old) => *old = new,
        None => conditions.push(new),
    }
}

/// The condition of this type.
pub fn find<'a>(conditions: &'a [Condition], kind: &str) -> Option<&'a Condition> {
    conditions.iter().find(|condition| condition.r#type == kind)
}

/// Whether the condition of this type is there and true.
pub fn is_true(conditions: &[Condition], kind: &str) -> bool {
    find(conditions, kind).is_some_and(|condition| condition.status == ConditionStatus::True)
}

fn within_limit(mut message: String) -> String {
    if message.len() > MESSAGE_LIMIT {
        let mut end = MESSAGE_LIMIT - TRUNCATION_SUFFIX.len();
        while !message.is_char_boundary(end) {
            end -= 1;
        }
        message.truncate(end);
        message.push_str(TRUNCATION_SUFFIX);
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_condition_message_is_truncated_at_a_character_boundary() {
        let cut = within_limit("ü".repeat(MESSAGE_LIMIT));
        assert!(
            cut.len() <= MESSAGE_LIMIT && cut.ends_with("ü (cut short)"),
            "{}",
            cut.len()
        );
        assert_eq!(within_limit("short".into()), "short");
    }

    #[test]
    fn set_replaces_the_condition_of_the_same_type() {
        let mut conditions = vec![
            true_condition("Accepted", "Accepted", "", 1),
            true_condition("Programmed", "Programmed", "", 1),
        ];
        set(&mut conditions, false_condition("Accepted", "Invalid", "no", 2));
        assert_eq!(conditions.len(), 2);
        assert!(!is_true(&conditions, "Accepted"));
        assert_eq!(
            find(&conditions, "Accepted").and_then(|condition| condition.observed_generation),
            Some(2)
        );
    }

    #[test]
    fn generation_zero_omits_observed_generation() {
        assert_eq!(true_condition("Accepted", "Accepted", "", 0).observed_generation, None);
    }
}
