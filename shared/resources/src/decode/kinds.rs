//! Which kinds are read, and the messages for the other kinds.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::{ENVOY_GATEWAY, GATEWAY_API, KindNames, ObjectKind};
use gateway_api::raw_object::RawKind;
use gateway_documents::similar::similar;
use serde_json::Value;

use super::json::without_values;
use super::typed::{LenientDecode, typed, written};
use crate::schema::Suggestion;

/// Generates the decoder for hand-written objects. Its messages never quote values of a Secret.
macro_rules! reader {
    (built { $($kind:ident: $($type:ident)::+ => $table:ident, $names:expr;)+ }
     raw { $($raw:ident: $($checked:ident)::+, $raw_names:expr;)+ }) => {
        /// Reads a hand-written object of `kind`.
        pub(super) fn read(kind: ObjectKind, value: Value) -> LenientDecode<AnyObject> {
            let mut object = match kind {
                $(ObjectKind::$kind => typed::<gateway_api::$($type)::+>(value).map(Into::into),)+
                $(ObjectKind::$raw => {
                    written::<gateway_api::$($checked)::+>(RawKind::$raw, value).map(Into::into)
                })+
                ObjectKind::Extension => {
                    written::<gateway_api::raw_object::Document>(RawKind::Extension, value).map(Into::into)
                }
            };
            if let Err(mistake) = &mut object.result {
                without_values(kind.names().kind, &mistake.path, &mut mistake.message);
            }
            object
        }
    };
}
gateway_api::with_kinds!(reader);

/// Whether it is a policy. A policy that a cluster would reject still names what to protect, so it isn't ignored.
pub(super) fn is_policy(kind: ObjectKind) -> bool {
    RawKind::ALL.iter().any(|raw| raw.row() == kind)
}

/// The built-in Kubernetes API groups, besides those ending in `.k8s.io`.
const KUBERNETES_GROUPS: &[&str] = &["", "apps", "autoscaling", "batch", "policy"];

/// What can be done with an object of some kind.
pub(super) enum KindSupport {
    /// It can be read.
    Supported(ObjectKind),
    /// It is the control plane's configuration, which may appear among the objects but isn't one.
    Configuration,
    /// It isn't read.
    Unsupported(UnsupportedKind),
}

/// A kind that isn't read.
pub(super) struct UnsupportedKind {
    pub(super) typo: TypoLikelihood,
    pub(super) message: String,
    /// The correction, if there is an obvious one.
    pub(super) suggestion: Option<Suggestion>,
}

/// Whether one of our kinds was meant.
pub(super) enum TypoLikelihood {
    /// No, it has nothing to do with a gateway.
    None,
    /// It has the name of one, in a group that another project may own.
    Possible,
    /// No cluster has this kind, or this version of it.
    Certain,
}

/// The groups of other projects that are known to reuse the names of our kinds.
const GROUPS_WITH_SAME_KINDS: &[&str] = &[
    "istio.io",
    "knative.dev",
    "linkerd.io",
    "kgateway.dev",
    "solo.io",
    "crossplane.io",
    "upbound.io",
];

/// Looks a kind up.
pub(super) fn classify(api_version: &str, kind: &str) -> KindSupport {
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    if (group, kind) == (ENVOY_GATEWAY, "EnvoyGateway") {
        return KindSupport::Configuration;
    }
    let is_builtin = KUBERNETES_GROUPS.contains(&group) || group.ends_with(".k8s.io");
    if let Some(known) = ObjectKind::named(kind) {
        let KindNames {
            versions,
            group: expected_group,
            ..
        } = known.names();
        // Policies are read in any version, since they may protect something.
        if group == expected_group && (is_policy(known) || versions.contains(&version)) {
            return KindSupport::Supported(known);
        }
        let intended = known.names().api_version();
        let message = if group == expected_group {
            format!(
                "{kind} is not supported in version {version:?}, so the object is ignored; use {}",
                versions.join(" or ")
            )
        } else {
            format!(
                "{kind} of {api_version:?} is not supported, so the object is ignored; did you mean apiVersion {intended}?"
            )
        };
        let is_near = !group.contains('.')
            || group.contains("envoy")
            || group.contains("k8s")
            || !similar(group, [expected_group]).is_empty();
        let typo = match GROUPS_WITH_SAME_KINDS.iter().any(|domain| group.ends_with(domain)) {
            true => TypoLikelihood::None,
            false if is_builtin || is_near => TypoLikelihood::Certain,
            false => TypoLikelihood::Possible,
        };
        let suggestion = Some(Suggestion {
            path: "apiVersion".to_owned(),
            value: intended.into(),
        });
        return KindSupport::Unsupported(UnsupportedKind {
            typo,
            message,
            suggestion,
        });
    }
    let of_group = ObjectKind::ALL
        .iter()
        .map(|known| known.names())
        .filter(|names| names.group == group);
    let of_group: Vec<&str> = of_group.map(|names| names.kind).collect();
    let is_ours = [GATEWAY_API, ENVOY_GATEWAY].contains(&group);
    let in_other_case = of_group.iter().find(|name| name.eq_ignore_ascii_case(kind)).copied();
    // Other groups have many kinds beside ours, such as ServiceAccount and ServiceExport.
    let is_typo = |intended: &&str| is_ours || (group.is_empty() && intended.len().abs_diff(kind.len()) < 2);
    let mut near = in_other_case.map_or_else(|| similar(kind, of_group), |name| vec![name]);
    near.retain(|name| in_other_case.is_some() || is_typo(name));
    let only = near.first().filter(|_| near.len() == 1);
    let suggestion = only.map(|only| Suggestion {
        path: "kind".to_owned(),
        value: (*only).into(),
    });
    let intended = Some(near.join(" or ")).filter(|_| !near.is_empty());
    let typo = match (is_ours, &intended) {
        (true, _) => TypoLikelihood::Certain,
        (false, Some(_)) => TypoLikelihood::Possible,
        (false, None) => TypoLikelihood::None,
    };
    let intended = intended
        .map(|intended| format!("; did you mean {intended}?"))
        .unwrap_or_default();
    let message = match typo {
        TypoLikelihood::None => format!("the gateway does not use kind {kind}, so the object is ignored"),
        TypoLikelihood::Possible | TypoLikelihood::Certain => {
            format!("unknown kind {kind} of {api_version:?}, so the object is ignored{intended}")
        }
    };
    KindSupport::Unsupported(UnsupportedKind {
        typo,
        message,
        suggestion,
    })
}
