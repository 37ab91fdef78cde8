//! Withdraws the findings that may only be the effect of something that files don't show.

use gateway_api::kubernetes::metadata::ObjectKey;

use crate::reports::facts::sources::Unknowns;
use crate::reports::findings::{self as catalogue, FindingType};
use crate::reports::report::{Finding, Layer, Severity, Verdict};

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

fn is(finding: &Finding, types: &[FindingType]) -> bool {
    types.iter().any(|it| it.code() == finding.code)
}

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
    let Finding {
        object, path, cause, ..
    } = finding;
    if is(finding, &CERTAIN) {
        return None;
    }
    let is_unattached = is(finding, &[catalogue::ATTACHED_TO_NOTHING]);
    let own = fields
        .get(&(object.kind.clone(), ObjectKey::new(&object.namespace, &object.name)))
        .into_iter()
        .flatten();
    let of_field = { own }.find(|(field, _)| match path.as_deref() {
        // A reference's name or port is wrong whatever its weight or its filters are.
        Some(path) if path != "spec" => {
            is_within(path, field) || (is_within(field, path) && !field.ends_with("weight"))
        }
        _ => is_unattached && field.starts_with("spec.target"),
    });
    let has_placeholder = is(finding, &OF_HOSTNAMES) && placeholders.iter().any(|it| cause.contains(it));
    let selects = is_unattached && path.as_deref().is_none_or(|it| it.starts_with("spec.targetSelectors"));
    of_field
        .map(|(_, why)| why.clone())
        .or_else(|| has_placeholder.then(|| "a hostname has a variable without a value".to_owned()))
        .or_else(|| routes.clone().filter(|_| selects || is(finding, &OF_ALL_ROUTES)))
}

/// `layers` without the findings that `unknowns` may explain. A layer that had no other error is unknown.
pub(super) fn apply(unknowns: &Unknowns, mut layers: Vec<Layer>) -> Vec<Layer> {
    if *unknowns == Unknowns::default() {
        return layers;
    }
    let mut earlier: Option<String> = None;
    for layer in &mut layers {
        let mut reason = None;
        layer.findings.retain(|finding| {
            let follows = earlier.clone().filter(|_| is(finding, &[catalogue::NO_ROUTES]));
            let why = doubt(unknowns, finding).or(follows);
            reason = reason
                .take()
                .or_else(|| why.clone().filter(|_| finding.severity == Severity::Error));
            why.is_none()
        });
        let Some(why) = reason.filter(|_| layer.verdict == Verdict::No) else {
            continue;
        };
        match layer.findings.iter().find(|it| it.severity == Severity::Error) {
            Some(error) => layer.summary.clone_from(&error.cause),
            None => {
                *layer = Layer {
                    findings: std::mem::take(&mut layer.findings),
                    ..Layer::unknown(layer.name, &why)
                }
            }
        }
        earlier = Some(why);
    }
    layers
}
