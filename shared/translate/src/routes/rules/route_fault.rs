//! Faults of a rule: what is wrong, which condition reports it, and what it does to requests.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::Value;

use crate::decision::{FaultCondition, RouteFault};
use crate::routes::reason;

/// What a fault does to the requests of its rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleEffect {
    /// They fail, or the share of one backend does.
    Fails,
    /// They are served, but a mirror gets no copies.
    DropsMirror,
    /// They are served without the setting, which protects nothing.
    LeavesOutSetting,
}

/// A fault with the effect that was stated where it was found. [`RouteFault`] is released, and can't take a field.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RuleFault {
    pub(crate) fault: RouteFault,
    pub(crate) effect: RuleEffect,
}

impl RuleFault {
    pub(crate) fn fails(&self) -> bool {
        self.effect == RuleEffect::Fails
    }

    /// Whether it keeps the rule from being accepted.
    pub(crate) fn drops_rule(&self) -> bool {
        self.fails() && self.fault.condition == FaultCondition::Accepted
    }

    /// The same fault, with element `index` of the list `name` prepended to its path.
    pub(crate) fn within_item(self, name: &'static str, index: usize) -> Self {
        self.fault.within_item(name, index).with_effect(self.effect)
    }
}

impl From<RouteFault> for RuleFault {
    /// A fault fails requests, unless it states another effect.
    fn from(fault: RouteFault) -> Self {
        fault.with_effect(RuleEffect::Fails)
    }
}

impl RouteFault {
    pub(crate) const fn with_effect(self, effect: RuleEffect) -> RuleFault {
        RuleFault { fault: self, effect }
    }

    /// A fault that keeps the rule from being accepted.
    pub fn accepted(path: FieldPath, reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            condition: FaultCondition::Accepted,
            diagnostic: Diagnostic::new(path, reason, message),
        }
    }

    /// A value that isn't supported, and that keeps the rule from being accepted.
    pub(crate) fn unsupported(path: FieldPath, message: impl Into<String>) -> Self {
        Self::accepted(path, reason::UNSUPPORTED_VALUE, message)
    }

    /// A fault for a reference that can't be resolved.
    pub fn reference(path: FieldPath, reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            condition: FaultCondition::ResolvedRefs,
            diagnostic: Diagnostic::new(path, reason, message),
        }
    }

    /// A backend without endpoints.
    pub fn no_endpoints(path: FieldPath, message: impl Into<String>) -> Self {
        Self {
            condition: FaultCondition::BackendsAvailable,
            diagnostic: Diagnostic::new(path, reason::ENDPOINTS_NOT_FOUND, message),
        }
    }

    /// The same fault, with the field `name` prepended to its path.
    #[must_use]
    pub fn within(mut self, name: &'static str) -> Self {
        self.diagnostic = self.diagnostic.within(name);
        self
    }

    /// The same fault, with element `index` of the list `name` prepended to its path.
    #[must_use]
    pub fn within_item(mut self, name: &'static str, index: usize) -> Self {
        self.diagnostic = self.diagnostic.within_item(name, index);
        self
    }

    /// The same fault, with its origin in a field of another object ([`Diagnostic::with_origin`]).
    #[must_use]
    pub fn with_origin(mut self, kind: &'static str, key: &ObjectKey, path: FieldPath) -> Self {
        self.diagnostic = self.diagnostic.with_origin(kind, key, path);
        self
    }

    /// The same fault, with a suggested value for its field, if there is an obvious one.
    #[must_use]
    pub fn with_suggestion(mut self, value: Option<impl Into<Value>>) -> Self {
        self.diagnostic = self.diagnostic.with_suggestion(value);
        self
    }

    /// The same fault, reported in `ResolvedRefs`.
    #[must_use]
    pub fn as_reference(mut self) -> Self {
        self.condition = FaultCondition::ResolvedRefs;
        self
    }
}
