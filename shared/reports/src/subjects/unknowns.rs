//! Withdraws the findings that may only be the effect of something that files don't show, and makes warnings of those
//! that rest on a partial result or an assumption.

use gateway_findings::catalogue::{self, FindingType, has_code};
use gateway_findings::report::{Finding, Layer, ReportedObject, Severity, Verdict};

use crate::facts::sources::{Doubt, Unknowns, weaken};

/// The findings about a Gateway that hold only for the Route that it refuses.
const OF_REFUSED_ROUTE: [FindingType; 2] = [catalogue::NAMESPACE_NOT_ALLOWED, catalogue::KIND_NOT_ALLOWED];

/// The findings that hold whatever the object or the value is.
const CERTAIN: [FindingType; 4] = [
    catalogue::REFERENCE_NOT_PERMITTED,
    catalogue::CERTIFICATE_NOT_PERMITTED,
    catalogue::FILE_BROKEN,
    catalogue::FIELD_NOT_READ,
];

/// The findings that compare the hostnames of several objects.
const OF_HOSTNAMES: [FindingType; 4] = [
    catalogue::NO_COMMON_HOSTNAME,
    catalogue::CERTIFICATE_FOR_ANOTHER_NAME,
    catalogue::USELESS_REDIRECT,
    catalogue::CALLBACK_NOT_ROUTED,
];

/// The findings that another Route can make untrue.
const OF_ALL_ROUTES: [FindingType; 3] = [
    catalogue::USELESS_REDIRECT,
    catalogue::CALLBACK_NOT_ROUTED,
    catalogue::PREFLIGHT_NOT_ROUTED,
];

/// Whether the field `inner` is `outer`, or in it.
fn is_within(inner: &str, outer: &str) -> bool {
    inner
        .strip_prefix(outer)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Whether `finding`, in the layers of `subject`, is withdrawn or is at most a warning.
pub(super) fn is_uncertain(unknowns: &Unknowns, subject: &ReportedObject, finding: &Finding) -> bool {
    why_withdrawn(unknowns, finding).is_some() || doubt(unknowns, subject, finding).is_some()
}

/// The partial result or assumption that `finding`, in the layers of `subject`, rests on.
fn doubt<'u>(unknowns: &'u Unknowns, subject: &ReportedObject, finding: &Finding) -> Option<&'u Doubt> {
    let has_type = |doubt: &&Doubt| doubt.types.is_empty() || has_code(finding, doubt.types);
    let mut own = unknowns.doubts_of(&finding.object).iter().filter(has_type);
    if let Some(doubt) = own.find(|doubt| doubt.field.is_empty() || depends_on_field(finding, &doubt.field)) {
        return Some(doubt);
    }
    if !has_code(finding, &OF_REFUSED_ROUTE) {
        return None;
    }
    let mut of_route = unknowns.doubts_of(subject).iter().filter(has_type);
    of_route.find(|doubt| doubt.field.is_empty())
}

/// Why nothing is known about what `finding` says.
fn why_withdrawn(unknowns: &Unknowns, finding: &Finding) -> Option<String> {
    if has_code(finding, &CERTAIN) {
        return None;
    }

    let object = (finding.object.kind.clone(), finding.object.object_key());
    if let Some(unknown_fields) = unknowns.fields.get(&object)
        && let Some((_, why)) = unknown_fields
            .iter()
            .find(|(field, _)| depends_on_field(finding, field))
    {
        return Some(why.clone());
    }

    let names_placeholder = unknowns
        .placeholders
        .iter()
        .any(|placeholder| finding.cause.contains(placeholder));
    if names_placeholder && has_code(finding, &OF_HOSTNAMES) {
        return Some("a hostname has a variable without a value".to_owned());
    }

    if has_code(finding, &OF_ALL_ROUTES) {
        unknowns.routes.clone()
    } else {
        None
    }
}

/// Whether the value of `field` of the finding's object can make the finding untrue.
fn depends_on_field(finding: &Finding, field: &str) -> bool {
    match finding.path.as_deref() {
        // A reference's name or port is wrong whatever its weight is.
        Some(path) if path != "spec" => {
            is_within(path, field) || (is_within(field, path) && !field.ends_with("weight"))
        }
        _ => has_code(finding, &[catalogue::ATTACHED_TO_NOTHING]) && field.starts_with("spec.target"),
    }
}

/// The `layers` of `subject` without the findings that `unknowns` may explain, and with warnings for those that are
/// uncertain. A layer that had no other error is unknown.
pub(super) fn apply(unknowns: &Unknowns, subject: &ReportedObject, mut layers: Vec<Layer>) -> Vec<Layer> {
    if *unknowns == Unknowns::default() {
        return layers;
    }

    let mut earlier_doubt: Option<String> = None;
    for layer in &mut layers {
        let withdrawn = withdraw_findings(unknowns, layer, earlier_doubt.as_deref());
        let weakened = weaken_findings(unknowns, subject, layer);
        let Some(why) = withdrawn.or(weakened) else {
            continue;
        };
        if layer.verdict != Verdict::No {
            continue;
        }
        if let Some(error) = layer
            .findings
            .iter()
            .find(|finding| finding.severity == Severity::Error)
        {
            layer.summary.clone_from(&error.cause);
        } else {
            let findings = std::mem::take(&mut layer.findings);
            *layer = Layer {
                findings,
                ..Layer::unknown(layer.name, &why)
            };
        }
        earlier_doubt = Some(why);
    }
    layers
}

/// Makes warnings of the uncertain findings of `layer`, and returns the reason for the first error among them.
fn weaken_findings(unknowns: &Unknowns, subject: &ReportedObject, layer: &mut Layer) -> Option<String> {
    let mut first_reason = None;
    for finding in &mut layer.findings {
        let Some(Doubt { why, .. }) = doubt(unknowns, subject, finding) else {
            continue;
        };
        if finding.severity == Severity::Error && first_reason.is_none() {
            first_reason = Some(why.clone());
        }
        weaken(finding, why);
    }
    if first_reason.is_some() {
        layer.findings.sort_by_key(|finding| finding.severity);
    }
    first_reason
}

/// Removes the findings of `layer` that may be untrue, and returns the reason for the first error among them.
/// `earlier_doubt` is that reason for an earlier layer.
fn withdraw_findings(unknowns: &Unknowns, layer: &mut Layer, earlier_doubt: Option<&str>) -> Option<String> {
    let mut first_reason = None;
    for finding in std::mem::take(&mut layer.findings) {
        let mut reason = why_withdrawn(unknowns, &finding);
        // That nothing is programmed follows from the earlier error.
        if reason.is_none() && has_code(&finding, &[catalogue::NO_ROUTES]) {
            reason = earlier_doubt.map(str::to_owned);
        }

        if reason.is_none() {
            layer.findings.push(finding);
        } else if finding.severity == Severity::Error && first_reason.is_none() {
            first_reason = reason;
        }
    }
    first_reason
}
