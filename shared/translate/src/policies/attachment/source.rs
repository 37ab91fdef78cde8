//! The input for translating a policy: its spec, its parent policy's spec, and the Gateway it is translated for.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::raw_object::RawObject;
use gateway_ir::destination::AppProtocol;
use gateway_ir::metadata::ResourceMetadata;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::backends::referrer::Referrer;
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::spec::{INVALID, ParsedSpec};
use crate::reference_grants::ReferenceFrom;

/// The Gateway that a policy is translated for, which determines how backends are resolved.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PolicyContext<'p> {
    /// The Gateway; `None` if only faults are needed.
    pub(crate) gateway: Option<&'p Gateway>,
    /// Its effective EnvoyProxy.
    pub(crate) envoy_proxy: Option<&'p EnvoyProxy>,
    /// Whether `mergeBackends` is set for the Gateway.
    pub(crate) merges_backends: bool,
    /// Whether it is for a TLS, TCP or UDP route.
    pub(crate) is_layer4: bool,
}

impl<'p> PolicyContext<'p> {
    /// `policy` as the referrer of a backend that uses `protocol`.
    pub(crate) fn referrer(self, policy: &'p RawObject, protocol: AppProtocol) -> Referrer<'p> {
        Referrer {
            from: reference_from(policy),
            name: &policy.id.key.name,
            speaks: protocol,
            gateway: self.gateway,
            envoy_proxy: self.envoy_proxy,
            routing_type: None,
        }
    }

    /// The context for the routes of a translated Gateway.
    pub(crate) fn for_routes(context: Option<&'p GatewayContext>, is_layer4: bool) -> Self {
        Self {
            gateway: context.map(|context| &*context.gateway),
            envoy_proxy: context.and_then(|context| context.envoy_proxy.as_deref()),
            merges_backends: context.is_some_and(|context| context.merge_backends.is_some()),
            is_layer4,
        }
    }
}

/// A policy to be applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PolicySource<'s> {
    /// The policy.
    pub(crate) policy: &'s RawObject,
    /// The closest parent policy, if the two are merged.
    pub(crate) parent_policy: Option<&'s RawObject>,
    /// The merged spec.
    pub(crate) spec: &'s Value,
    /// The Gateway it is translated for.
    pub(crate) context: PolicyContext<'s>,
}

impl<'s> PolicySource<'s> {
    /// Parses the merged spec.
    pub(crate) fn read<T: DeserializeOwned + Default>(&self) -> ParsedSpec<T> {
        let mut parsed = ParsedSpec::read(self.spec);
        if let Some(parent_policy) = self.parent_policy {
            parsed = parsed.with_validation_errors(&parent_policy.refusals);
        }
        parsed.with_validation_errors(&self.policy.refusals)
    }

    /// The policy that set `field` of the spec (e.g. `oidc/provider`). References in that field resolve from that
    /// policy's namespace.
    pub(crate) fn owner(&self, field: &str) -> &'s RawObject {
        self.owner_of_any(&[field])
    }

    /// Like `owner`, for a field that has several alternative forms.
    pub(crate) fn owner_of_any(&self, fields: &[&str]) -> &'s RawObject {
        let is_set = |field: &&str| self.policy.spec.pointer(&format!("/{field}")).is_some();
        if fields.iter().any(is_set) {
            self.policy
        } else {
            self.parent_policy.unwrap_or(self.policy)
        }
    }
}

/// A policy, and the other objects that it may refer to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PolicyInput<'r, 'v, 's> {
    pub(crate) view: &'r TrackedResources<'v>,
    pub(crate) source: &'r PolicySource<'s>,
}

/// A policy as the `from` of a ReferenceGrant.
pub(crate) fn reference_from(policy: &RawObject) -> ReferenceFrom<'_> {
    let names = policy.id.kind.names();
    ReferenceFrom {
        group: names.group,
        kind: names.kind,
        namespace: &policy.id.key.namespace,
    }
}

/// The fault of a policy's backend reference, as a fault of the policy.
pub(crate) fn backend_fault(fault: RouteFault) -> Diagnostic {
    Diagnostic {
        reason: INVALID,
        ..fault.diagnostic
    }
}

/// The metadata of a destination that `policy` defines.
pub(crate) fn destination_metadata(policy: &RawObject) -> ResourceMetadata {
    ResourceMetadata {
        kind: policy.id.kind.names().kind.to_owned(),
        name: policy.id.key.name.to_string(),
        namespace: policy.id.key.namespace.to_string(),
        ..ResourceMetadata::default()
    }
}
