//! The large policies that were last translated in one run, so that a policy with many targets is translated once.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawId;
use gateway_resources::LookupKey;

use crate::engine::dependency::Fingerprint;
use crate::policies::attachment::applied::AppliedPolicy;
use crate::policies::attachment::decision::PolicyDecision;

/// A smaller policy is cheap to translate again.
const LARGE_BYTES: u64 = 16 << 10;
/// With more targets, a policy is expensive to parse for each of them.
pub(crate) const MANY_TARGETS: usize = 16;
/// How many are kept. Those of refused Routes count for no limit.
const CAPACITY: usize = 4;

/// All that the translation of a policy depends on, besides the objects.
#[derive(Debug, PartialEq)]
pub(crate) struct PolicyUse {
    pub(crate) policy: RawId,
    pub(crate) merged_with: Option<RawId>,
    pub(crate) gateway: Option<ObjectKey>,
    pub(crate) is_layer4: bool,
    pub(crate) has_many_targets: bool,
}

/// A translated policy, and what its translation recorded.
#[derive(Clone, Debug)]
pub(crate) struct RecordedPolicy {
    pub(crate) applied: AppliedPolicy,
    pub(crate) reads: Vec<LookupKey>,
    pub(crate) dependencies: Vec<Fingerprint>,
    pub(crate) decisions: Vec<PolicyDecision>,
}

/// Valid for one version of the objects.
#[derive(Debug, Default)]
pub(crate) struct LargePolicies(Vec<(PolicyUse, RecordedPolicy)>);

impl LargePolicies {
    pub(crate) const fn new() -> Self {
        Self(Vec::new())
    }

    pub(crate) fn get(&self, key: &PolicyUse) -> Option<RecordedPolicy> {
        let (_, recorded) = self.0.iter().find(|(known, _)| known == key)?;
        Some(recorded.clone())
    }

    /// Keeps a policy that is large, has many targets, or has a fault that hides its size.
    pub(crate) fn offer(&mut self, key: PolicyUse, recorded: &RecordedPolicy) {
        if key.has_many_targets
            || !recorded.applied.faults.is_empty()
            || recorded.applied.measure().per_route.bytes >= LARGE_BYTES
        {
            self.0.truncate(CAPACITY - 1);
            self.0.insert(0, (key, recorded.clone()));
        }
    }
}
