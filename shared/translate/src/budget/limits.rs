//! The limits, and the annotations of a GatewayClass that change them.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::Resources;

use crate::budget::cost::{Cost, Quantity};

/// One limit that an administrator can change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Setting {
    pub(crate) annotation: &'static str,
    default: u64,
}

const ROUTE_BYTES: Setting = Setting {
    annotation: "kubectl-gateway.io/max-route-size",
    default: 8 << 20,
};
const ROUTE_REGEX: Setting = Setting {
    annotation: "kubectl-gateway.io/max-route-regex-size",
    default: 250_000,
};
const NAMESPACE_BYTES: Setting = Setting {
    annotation: "kubectl-gateway.io/max-namespace-size",
    default: 16 << 20,
};
const NAMESPACE_REGEX: Setting = Setting {
    annotation: "kubectl-gateway.io/max-namespace-regex-size",
    default: 500_000,
};
const SETTINGS: [Setting; 4] = [ROUTE_BYTES, ROUTE_REGEX, NAMESPACE_BYTES, NAMESPACE_REGEX];

/// What a limit applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LimitScope {
    Route,
    Namespace,
}

impl Setting {
    pub(crate) const fn of(scope: LimitScope, quantity: Quantity) -> Self {
        match (scope, quantity) {
            (LimitScope::Route, Quantity::Bytes) => ROUTE_BYTES,
            (LimitScope::Route, Quantity::Regex) => ROUTE_REGEX,
            (LimitScope::Namespace, Quantity::Bytes) => NAMESPACE_BYTES,
            (LimitScope::Namespace, Quantity::Regex) => NAMESPACE_REGEX,
        }
    }

    fn value(self, class: Option<&GatewayClass>) -> u64 {
        let written = class.and_then(|class| class.metadata.annotations.get(self.annotation));
        written.and_then(parse).unwrap_or(self.default)
    }
}

/// The limits of one GatewayClass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Limits {
    pub(crate) route: Cost,
    pub(crate) namespace: Cost,
}

impl Limits {
    /// The limits of `class`, or the defaults.
    pub(crate) fn of(class: Option<&GatewayClass>) -> Self {
        Self {
            route: Cost {
                bytes: ROUTE_BYTES.value(class),
                regex: ROUTE_REGEX.value(class),
            },
            namespace: Cost {
                bytes: NAMESPACE_BYTES.value(class),
                regex: NAMESPACE_REGEX.value(class),
            },
        }
    }

    pub(crate) fn of_gateway(resources: &Resources, gateway: &Gateway) -> Self {
        let class = resources
            .gateway_classes()
            .get(&ObjectKey::cluster(&gateway.spec.gateway_class_name));
        Self::of(class.map(AsRef::as_ref))
    }

    /// Combines each limit with that of `other`.
    pub(crate) fn combine(self, other: Self, operation: fn(u64, u64) -> u64) -> Self {
        Self {
            route: self.route.combine(other.route, operation),
            namespace: self.namespace.combine(other.namespace, operation),
        }
    }

    /// The part of each Route's cost that doesn't count for its namespace, so that ordinary Routes never fill it.
    pub(crate) const fn allowance(self) -> Cost {
        self.namespace.divided_by::<2048>()
    }

    /// The same for the policies that a Route inherits.
    pub(crate) const fn inherited_allowance(self) -> Cost {
        self.allowance().times(8)
    }

    /// The bytes of Secrets and ConfigMaps that one policy may read. Each reference counts with the whole object.
    pub(crate) fn policy_data(self) -> u64 {
        self.route.bytes.max(ROUTE_BYTES.default).saturating_mul(4)
    }

    /// The limits for the stand-ins of refused Routes. Lower limits don't lower these: a cheaper stand-in matches more.
    pub(crate) fn for_stand_ins(self) -> Self {
        let Self { route, namespace } = self.combine(Self::of(None), u64::max);
        Self {
            route: route.divided_by::<4>(),
            namespace: namespace.divided_by::<4>(),
        }
    }
}

/// A positive whole number with an optional suffix, as in a Kubernetes quantity.
fn parse(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let factor: u64 = match text.strip_prefix(digits)? {
        "" => 1,
        "k" => 1_000,
        "M" => 1_000_000,
        "G" => 1_000_000_000,
        "Ki" => 1 << 10,
        "Mi" => 1 << 20,
        "Gi" => 1 << 30,
        _ => return None,
    };
    factor.checked_mul(digits.parse().ok()?).filter(|value| *value > 0)
}

/// The first limit of `class` that can't be read.
pub(crate) fn fault(class: &GatewayClass, reason: &'static str) -> Option<Diagnostic> {
    for Setting { annotation, default } in SETTINGS {
        if let Some(written) = class.metadata.annotations.get(annotation)
            && parse(written).is_none()
        {
            let message = format!(
                "{annotation} is {written:?}; use a positive whole number, optionally with k, M, G, Ki, Mi or Gi. \
                 Until it is fixed, the default of {default} applies"
            );
            return Some(Diagnostic::new(
                FieldPath::field("annotations").within("metadata"),
                reason,
                message,
            ));
        }
    }
    None
}

/// The annotations of `proposed` that allow more than the `stored` class does. For a new class that is every limit
/// other than the default, because Routes with other limits have a separate sum.
pub fn raising_annotations(proposed: &GatewayClass, stored: Option<&GatewayClass>) -> Vec<&'static str> {
    let mut raising = Vec::new();
    for setting in SETTINGS {
        let new = setting.value(Some(proposed));
        let old = setting.value(stored);
        let allows_more = if stored.is_some() { new > old } else { new != old };
        if allows_more && proposed.metadata.annotations.get(setting.annotation).is_some() {
            raising.push(setting.annotation);
        }
    }
    raising
}
