//! Translates the settings of a traffic policy as if those that their faults leave out had not been written.
//!
//! Only the merged settings show what is invalid, because a policy may complete its parent policy. An invalid value is
//! removed from the policy that has it, and the two are merged again. So the other policy's value applies.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::{RawId, RawObject};
use gateway_documents::field_path::Step;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::policies::attachment::spec::{ParsedSpec, merge, remove_field};
use crate::policies::setting_fault::{FaultCollector, SettingFault};

/// A fault for which a policy applies only in part.
#[derive(Clone, Debug, PartialEq)]
pub struct LeftOut {
    /// The policy that has the invalid value.
    pub policy: RawId,
    /// The fault. Its message ends with what is left out.
    pub fault: Diagnostic,
    /// The fields below `spec` that are left out: the invalid one, and those that are useless without it.
    settings: Vec<FieldPath>,
}

impl LeftOut {
    /// The paths of `fault` and `settings` are relative to `spec`.
    pub(super) fn new(policy: &RawId, fault: Diagnostic, settings: Vec<FieldPath>) -> Self {
        let mut fault = fault.within("spec");
        let names: Vec<String> = settings.iter().map(|setting| format!("spec.{setting}")).collect();
        fault.message = format!("{} (the agent ignores {})", fault.message, names.join(" and "));
        Self {
            policy: policy.clone(),
            fault,
            settings,
        }
    }
}

/// A left-out field below `spec`, and the policy that has it.
pub type LeftOutField<'l> = (&'l RawId, &'l FieldPath);

/// The fields that these faults leave out.
pub fn left_out_fields(faults: &[LeftOut]) -> impl Iterator<Item = LeftOutField<'_>> {
    faults
        .iter()
        .flat_map(|fault| fault.settings.iter().map(move |setting| (&fault.policy, setting)))
}

/// The `spec` of `policy` without those of its fields that are in `left_out`.
pub fn applied_spec<'p, 'l>(
    policy: &'p RawObject,
    left_out: impl IntoIterator<Item = LeftOutField<'l>>,
) -> Cow<'p, Value> {
    let own = left_out.into_iter().filter(|(owner, _)| **owner == policy.id);
    let settings: BTreeSet<&FieldPath> = own.map(|(_, setting)| setting).collect();
    let mut spec = Cow::Borrowed(&policy.spec);
    if !settings.is_empty() {
        remove_settings(spec.to_mut(), &settings);
    }
    spec
}

/// The result of [`translate_valid`].
#[derive(Clone, Debug)]
pub(super) struct ValidSettings<T> {
    pub(super) value: T,
    /// The faults that close the policy's targets.
    pub(super) closing: Vec<Diagnostic>,
    pub(super) left_out: Vec<LeftOut>,
}

/// Translates `spec`, which is that of `policy` merged over that of `parent_policy`, without the left-out settings.
///
/// Nothing is left out of a spec that already has faults: what an unknown, unreadable or refused field protects is unknown.
pub(super) fn translate_valid<S: DeserializeOwned + Default, T>(
    policy: &RawObject,
    parent_policy: Option<&RawObject>,
    spec: &ParsedSpec<S>,
    translate: impl Fn(&S, &mut FaultCollector) -> T,
) -> ValidSettings<T> {
    let mut faults = FaultCollector::default();
    let value = translate(&spec.value, &mut faults);
    if spec.faults.is_empty()
        && !faults.0.iter().all(SettingFault::closes)
        && let Some(valid) = leave_out_all(policy, parent_policy, faults.0.clone(), &translate)
    {
        return valid;
    }
    ValidSettings {
        value,
        closing: in_spec(faults),
        left_out: Vec::new(),
    }
}

/// Removes settings until only faults that close remain. Each round removes at least one field. `None` if what remains
/// can't be used.
fn leave_out_all<S: DeserializeOwned + Default, T>(
    policy: &RawObject,
    parent_policy: Option<&RawObject>,
    mut faults: Vec<SettingFault>,
    translate: impl Fn(&S, &mut FaultCollector) -> T,
) -> Option<ValidSettings<T>> {
    let mut own = Remainder::of(policy);
    let mut parent = parent_policy.map(Remainder::of);
    let mut merged = merged_spec(parent.as_ref(), &own)?;
    loop {
        faults.retain(|fault| !fault.closes());
        // The parent policy's own mistakes go first, so that they cost the other policy nothing.
        let mut has_removed = false;
        if let Some(parent) = &mut parent {
            let mut alone = parent.spec.clone();
            parent.add_defaults(&mut alone);
            let mut parent_faults = FaultCollector::default();
            translate(&ParsedSpec::read(&alone).value, &mut parent_faults);
            has_removed = parent.leave_out(&related(parent_faults.0, &faults), &alone);
        }
        if !has_removed {
            has_removed = own.leave_out(&faults, &merged);
        }
        if !has_removed && !parent.as_mut()?.leave_out(&faults, &merged) {
            return None;
        }

        merged = merged_spec(parent.as_ref(), &own)?;
        let spec = ParsedSpec::read(&merged);
        if !spec.faults.is_empty() {
            return None;
        }
        let mut remaining = FaultCollector::default();
        let value = translate(&spec.value, &mut remaining);
        if remaining.0.iter().all(SettingFault::closes) {
            let mut left_out = own.into_left_out();
            left_out.extend(parent.into_iter().flat_map(Remainder::into_left_out));
            return Some(ValidSettings {
                value,
                closing: in_spec(remaining),
                left_out,
            });
        }
        faults = remaining.0;
    }
}

fn in_spec(faults: FaultCollector) -> Vec<Diagnostic> {
    faults.into_diagnostics().map(|fault| fault.within("spec")).collect()
}

/// `None` if the two can't be merged.
fn merged_spec(parent: Option<&Remainder<'_>>, own: &Remainder<'_>) -> Option<Value> {
    let mut merged = own.spec.clone();
    if let Some(parent) = parent {
        merged = merge(&parent.spec, &own.spec).ok()?;
        parent.add_defaults(&mut merged);
    }
    own.add_defaults(&mut merged);
    Some(merged)
}

/// Those of `faults` that concern a setting of one of `others`.
fn related(mut faults: Vec<SettingFault>, others: &[SettingFault]) -> Vec<SettingFault> {
    let settings: BTreeSet<&FieldPath> = others.iter().flat_map(|other| &other.candidates).collect();
    faults.retain(|fault| fault.candidates.iter().any(|setting| settings.contains(setting)));
    faults
}

/// What remains of one policy's `spec`.
struct Remainder<'p> {
    policy: &'p RawId,
    spec: Value,
    /// Each fault with the settings that it has removed.
    omissions: Vec<(Diagnostic, Vec<FieldPath>)>,
    /// For each removed setting, the index in `omissions`. An item of a list is also entered as that list.
    removed_by: BTreeMap<FieldPath, usize>,
    /// The removed settings that need a value.
    defaults: Vec<(FieldPath, Value)>,
}

impl<'p> Remainder<'p> {
    fn of(policy: &'p RawObject) -> Self {
        Self {
            policy: &policy.id,
            spec: policy.spec.clone(),
            omissions: Vec::new(),
            removed_by: BTreeMap::new(),
            defaults: Vec::new(),
        }
    }

    /// Removes those settings of `faults` that this policy has. `checked` is the spec in which they were found. Returns
    /// whether there were any.
    fn leave_out(&mut self, faults: &[SettingFault], checked: &Value) -> bool {
        let mut removed = Vec::new();
        for fault in faults {
            let mut candidates = fault.candidates.iter();
            if let Some(setting) = candidates.find_map(|candidate| locate(candidate, checked, &self.spec)) {
                let index = self.record(fault, &setting, checked);
                removed.push((setting, index));
            }
        }

        remove_settings(&mut self.spec, &removed.iter().map(|(setting, _)| setting).collect());
        let has_removed = !removed.is_empty();
        for (setting, index) in removed {
            if let Some((Step::Item(_), list)) = setting.split_last() {
                self.removed_by.insert(list, index);
            }
            self.removed_by.insert(setting, index);
        }
        has_removed
    }

    /// Records that `fault` removes `setting`, and returns the index in `omissions`.
    fn record(&mut self, fault: &SettingFault, setting: &FieldPath, checked: &Value) -> usize {
        let SettingFault {
            diagnostic,
            candidates,
            default,
        } = fault;
        if let Some(default) = default
            && candidates.first() == Some(setting)
        {
            self.defaults.push((setting.clone(), default.clone()));
        }

        // A field that is only missing because it was removed is no second mistake.
        if let Some(&index) = self.removed_by.get(&diagnostic.path)
            && let Some((_, settings)) = self.omissions.get_mut(index)
        {
            settings.retain(|earlier| !setting.contains(earlier));
            settings.push(setting.clone());
            return index;
        }

        let path = match locate(&diagnostic.path, checked, &self.spec) {
            Some(path) => path,
            // The field is the other policy's, and the setting is in conflict with it.
            None if diagnostic.path.get(checked).is_some() => setting.clone(),
            None => diagnostic.path.clone(),
        };
        let diagnostic = Diagnostic {
            path,
            ..diagnostic.clone()
        };
        self.omissions.push((diagnostic, vec![setting.clone()]));
        self.omissions.len() - 1
    }

    /// Gives `spec` the defaults of the removed settings, where it has no value for them.
    fn add_defaults(&self, spec: &mut Value) {
        for (setting, default) in &self.defaults {
            if let Some((Step::Field(name), outer)) = setting.split_last()
                && let Some(Value::Object(fields)) = outer.get_mut(spec)
            {
                fields.entry(name.as_str()).or_insert_with(|| default.clone());
            }
        }
    }

    fn into_left_out(self) -> Vec<LeftOut> {
        let omissions = self.omissions.into_iter();
        omissions
            .map(|(fault, settings)| LeftOut::new(self.policy, fault, settings))
            .collect()
    }
}

/// Where `spec` has the field that is at `path` in `merged`. A strategic merge moves the items of a list, and joins those
/// with the same `type`.
fn locate(path: &FieldPath, merged: &Value, spec: &Value) -> Option<FieldPath> {
    let Some((last, outer)) = path.split_last() else {
        return Some(FieldPath::root());
    };
    let outer = locate(&outer, merged, spec)?;
    let container = outer.get(spec)?;
    match last {
        Step::Field(name) => container.get(name).map(|_| outer.child(name.as_str())),
        Step::Item(index) => {
            let wanted = path.get(merged)?;
            let items = container.as_array()?;
            if items.get(*index) == Some(wanted) {
                return Some(outer.item(*index));
            }
            let has_same_type = |item: &Value| item.get("type").is_some() && item.get("type") == wanted.get("type");
            let position = items.iter().rposition(|item| item == wanted || has_same_type(item))?;
            Some(outer.item(position))
        }
    }
}

/// Removes `settings`, and each list that they empty: it would replace the parent policy's.
fn remove_settings(spec: &mut Value, settings: &BTreeSet<&FieldPath>) {
    // The later items of a list go first, so that the others keep their indexes.
    for setting in settings.iter().rev() {
        remove_field(spec, setting);
        if let Some((Step::Item(_), list)) = setting.split_last()
            && list.get(spec).and_then(Value::as_array).is_some_and(Vec::is_empty)
        {
            remove_field(spec, &list);
        }
    }
}
