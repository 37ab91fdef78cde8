//! Backends for which a policy's `http3` doesn't apply as written.

use std::collections::BTreeSet;

use gateway_api::raw_object::RawObject;
use gateway_translate::policies::attachment::decision::reason;
use gateway_translate::status::policies::decisions;

use crate::reports::facts::ExplainContext;
use crate::reports::findings::HTTP3_NOT_USED;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, ReportedObject};

/// A finding for each such backend of `policy`.
pub(super) fn not_used(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Vec<Finding> {
    let warnings = decisions(&context.outcome.translation, policy).flat_map(|decision| &decision.warnings);
    let causes: BTreeSet<&String> =
        warnings.filter(|warning| warning.reason == reason::HTTP3_NOT_USED).map(|warning| &warning.message).collect();
    let finding = |cause: &String| {
        HTTP3_NOT_USED
            .found(subject.clone(), cause.clone())
            .at("spec.http3")
            .fix("change the backend's TLS settings, for example with a BackendTLSPolicy")
            .fix(Fix::remove(subject, "spec.http3"))
    };
    causes.into_iter().map(finding).collect()
}
