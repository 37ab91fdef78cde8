//! The fault of a traffic policy's setting. The check that finds it also states its effect.

use std::ops::RangeInclusive;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::duration::Duration;
use gateway_api::kubernetes::quantity::Quantity;
use serde_json::Value;

use crate::policies::attachment::spec::INVALID;

/// What an invalid value does. If in doubt, it closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultEffect {
    /// The setting may protect traffic, so the policy's targets fail closed.
    Close,
    /// The setting protects nothing, so the policy applies without it.
    LeaveOut,
}

/// A fault and its effect. Paths are relative to the settings.
#[derive(Clone, Debug)]
pub(crate) struct SettingFault {
    pub(super) diagnostic: Diagnostic,
    /// The first of these that the policy sets is left out. Empty if the fault closes.
    pub(super) candidates: Vec<FieldPath>,
    /// The value of the first candidate once it is left out, if no other policy has one.
    pub(super) default: Option<Value>,
}

impl SettingFault {
    /// A fault that closes, or that leaves out the field at `path`.
    pub(super) fn new(effect: FaultEffect, path: FieldPath, message: impl Into<String>) -> Self {
        let candidates = match effect {
            FaultEffect::Close => Vec::new(),
            FaultEffect::LeaveOut => vec![path.clone()],
        };
        Self {
            diagnostic: Diagnostic::new(path, INVALID, message),
            candidates,
            default: None,
        }
    }

    /// A fault that leaves out the first of `candidates` that the policy sets: what is useless without the field at
    /// `path`, or in conflict with it.
    pub(super) fn leaving_out(candidates: Vec<FieldPath>, path: FieldPath, message: impl Into<String>) -> Self {
        Self {
            candidates,
            ..Self::new(FaultEffect::LeaveOut, path, message)
        }
    }

    /// The same fault, for a field that the spec requires. It gets `default` if no other policy has one.
    pub(super) fn with_default(self, default: impl Into<Value>) -> Self {
        Self {
            default: Some(default.into()),
            ..self
        }
    }

    /// The same fault, with a suggested value if there is an obvious one.
    pub(super) fn with_suggestion(mut self, value: Option<impl Into<Value>>) -> Self {
        self.diagnostic = self.diagnostic.with_suggestion(value);
        self
    }

    pub(super) const fn closes(&self) -> bool {
        self.candidates.is_empty()
    }
}

/// The path with these field names, the outermost first.
pub(super) fn field_path(names: &[&str]) -> FieldPath {
    let mut path = FieldPath::root();
    for name in names {
        path = path.child(*name);
    }
    path
}

/// Collects faults about invalid fields. A `path` has the outermost name first.
#[derive(Debug, Default)]
pub(crate) struct FaultCollector(pub(super) Vec<SettingFault>);

impl FaultCollector {
    pub(super) fn push(&mut self, fault: SettingFault) {
        self.0.push(fault);
    }

    /// Records that the field at `path` is invalid, and that the policy's targets fail closed.
    pub(super) fn reject(&mut self, path: &[&str], message: impl Into<String>) {
        self.push(SettingFault::new(FaultEffect::Close, field_path(path), message));
    }

    /// Records that the field at `path` is invalid, and that the policy applies without it.
    pub(super) fn leave_out(&mut self, path: &[&str], message: impl Into<String>) {
        self.push(SettingFault::new(FaultEffect::LeaveOut, field_path(path), message));
    }

    /// Records a fault that closes the policy's targets.
    pub(super) fn close(&mut self, diagnostic: Diagnostic) {
        self.push(SettingFault {
            diagnostic,
            candidates: Vec::new(),
            default: None,
        });
    }

    /// All faults, for settings of which nothing can be left out.
    pub(super) fn into_diagnostics(self) -> impl Iterator<Item = Diagnostic> {
        self.0.into_iter().map(|fault| fault.diagnostic)
    }

    /// Records a fault for a duration that isn't positive, which Envoy rejects.
    pub(super) fn check_positive(&mut self, effect: FaultEffect, path: &[&str], time: Option<Duration>) {
        if time.is_some_and(|time| time <= Duration::ZERO) {
            self.push(SettingFault::new(effect, field_path(path), "must be longer than 0s"));
        }
    }

    /// `value` as a `u32`; records a fault if it is out of range.
    pub(super) fn check_u32(&mut self, effect: FaultEffect, path: &[&str], value: Option<i64>) -> Option<u32> {
        let value = value?;
        let number = u32::try_from(value).ok();
        if number.is_none() {
            let message = format!("{value} isn't between 0 and {}", u32::MAX);
            self.push(SettingFault::new(effect, field_path(path), message));
        }
        number
    }

    /// A limit in bytes. Records a fault that closes if that is no `u32`.
    pub(super) fn check_byte_limit(&mut self, path: &[&str], size: Option<&Quantity>) -> Option<u32> {
        let size = size?;
        let bytes = size.whole().and_then(|bytes| u32::try_from(bytes).ok());
        if bytes.is_none() {
            self.reject(
                path,
                format!("{size} must be a number of bytes below 4Gi, such as 32Ki"),
            );
        }
        bytes
    }

    /// Records a fault for a value outside `allowed`.
    pub(super) fn check_range(
        &mut self,
        effect: FaultEffect,
        path: &[&str],
        value: Option<u32>,
        allowed: RangeInclusive<u32>,
    ) {
        if let Some(message) = range_message(value, allowed) {
            self.push(SettingFault::new(effect, field_path(path), message));
        }
    }
}

/// What is wrong with a value outside `allowed`.
pub(super) fn range_message(value: Option<u32>, allowed: RangeInclusive<u32>) -> Option<String> {
    let value = value?;
    if allowed.contains(&value) {
        return None;
    }
    Some(format!(
        "{value} isn't between {} and {}",
        allowed.start(),
        allowed.end()
    ))
}
