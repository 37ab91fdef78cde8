//! Withdraws the findings that may only be the effect of something that files don't show.

use gateway_findings::catalogue::{self, FindingType, has_code};
use gateway_findings::report::{Finding, Layer, Severity, Verdict};

use crate::facts::sources::Unknowns;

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

/// Why `finding` may be untrue.
fn doubt(unknowns: &Unknowns, finding: &Finding) -> Option<String> {
    let Unknowns {
        fields,
        placeholders,
        routes,
    } = unknowns;
    if has_code(finding, &CERTAIN) {
        return None;
    }

    let object = (finding.object.kind.clone(), finding.object.object_key());
    if let Some(unknown_fields) = fields.get(&object)
        && let Some((_, why)) = unknown_fields
            .iter()
            .find(|(field, _)| depends_on_field(finding, field))
    {
        return Some(why.clone());
    }

    let names_placeholder = placeholders
        .iter()
        .any(|placeholder| finding.cause.contains(placeholder));
    if names_placeholder && has_code(finding, &OF_HOSTNAMES) {
        return Some("a hostname has a variable without a value".to_owned());
    }

    if depends_on_other_routes(finding) {
        routes.clone()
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

/// Whether a Route that isn't in the files can make `finding` untrue.
fn depends_on_other_routes(finding: &Finding) -> bool {
    let may_select_routes = finding
        .path
        .as_deref()
        .is_none_or(|path| path.starts_with("spec.targetSelectors"));
    has_code(finding, &OF_ALL_ROUTES) || (may_select_routes && has_code(finding, &[catalogue::ATTACHED_TO_NOTHING]))
}

/// `layers` without the findings that `unknowns` may explain. A layer that had no other error is unknown.
pub(super) fn apply(unknowns: &Unknowns, mut layers: Vec<Layer>) -> Vec<Layer> {
    if *unknowns == Unknowns::default() {
        return layers;
    }

    let mut earlier_doubt: Option<String> = None;
    for layer in &mut layers {
        let Some(why) = withdraw_doubtful_findings(unknowns, layer, earlier_doubt.as_deref()) else {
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

/// Removes the findings of `layer` that may be untrue, and returns the reason for the first error among them.
/// `earlier_doubt` is that reason for an earlier layer.
fn withdraw_doubtful_findings(unknowns: &Unknowns, layer: &mut Layer, earlier_doubt: Option<&str>) -> Option<String> {
    let mut first_reason = None;
    for finding in std::mem::take(&mut layer.findings) {
        let mut reason = doubt(unknowns, &finding);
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
