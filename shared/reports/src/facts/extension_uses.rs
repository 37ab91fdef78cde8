//! Where extension resources are used: on which routes and listeners, and in which requests to extension servers.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use gateway_api::extension_server::{HookRequest, HookRequestId};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawObject;
use gateway_evidence::requests::RuleId;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::tls::TlsConfig;
use gateway_pipeline::PipelineOutput;
use gateway_xds::objects_in;
use serde_json::Value;

/// A route that refers to an object, as a filter or as a backend.
#[derive(Clone, Debug)]
pub struct RouteReference {
    /// The fleet that serves it.
    pub(crate) ir_key: Arc<str>,
    /// Its listener, by the name in the IR.
    pub(crate) listener: Arc<str>,
    /// Its own name in the IR.
    pub route: Arc<str>,
}

/// A listener that refers to an object as a certificate.
#[derive(Clone, Debug)]
pub(crate) struct CertificateReference {
    /// The fleet that serves it.
    pub(crate) ir_key: Arc<str>,
    /// Its name in the IR.
    pub(crate) listener: Arc<str>,
    /// Its Gateway.
    pub(crate) gateway: ObjectKey,
}

/// An extension server request that includes an object.
#[derive(Clone, Debug)]
pub(crate) struct HookCall {
    /// The fleet it is for.
    pub(crate) ir_key: Arc<str>,
    /// The ID that its response is stored under.
    pub(crate) id: HookRequestId,
    /// The request.
    pub(crate) request: Arc<HookRequest>,
}

/// Where one object is used.
#[derive(Clone, Debug, Default)]
pub struct ExtensionUses {
    /// The routes that refer to it.
    pub references: Vec<RouteReference>,
    /// The listeners that refer to it.
    pub(crate) listeners: Vec<CertificateReference>,
    /// The extension server requests that include it.
    pub(crate) hook_calls: Vec<HookCall>,
}

/// Where each object is used, keyed by its serialized manifest, which is all that servers receive of it.
#[derive(Debug, Default)]
pub(super) struct ExtensionUseIndex(HashMap<Bytes, ExtensionUses>);

impl ExtensionUseIndex {
    pub(super) fn new(outcome: &PipelineOutput) -> Self {
        let mut index = Self::default();
        for (ir_key, ir) in &outcome.translation.xds {
            for listener in &ir.http {
                index.add_route_references(ir_key, listener);
                index.add_certificate_references(ir_key, &listener.core.name, listener.tls.as_ref());
            }
            for listener in &ir.tcp {
                index.add_certificate_references(ir_key, &listener.core.name, listener.tls.as_ref());
            }
        }
        for (ir_key, snapshot) in &outcome.snapshots {
            for (id, request) in &*snapshot.questions {
                index.add_hook_call(ir_key, *id, request);
            }
        }
        index
    }

    /// Records the objects that the routes of `listener` refer to.
    fn add_route_references(&mut self, ir_key: &Arc<str>, listener: &HttpListener) {
        for route in listener.routes.iter() {
            for reference in &route.extension_refs {
                let Some(object) = &reference.object else {
                    continue;
                };
                self.uses_mut(object.to_string().into())
                    .references
                    .push(RouteReference {
                        ir_key: Arc::clone(ir_key),
                        listener: listener.core.name.as_str().into(),
                        route: Arc::clone(&route.name),
                    });
            }
        }
    }

    /// Records the objects that a listener uses as certificates.
    fn add_certificate_references(&mut self, ir_key: &Arc<str>, listener: &str, tls: Option<&TlsConfig>) {
        let Some(tls) = tls else { return };
        for certificate in &tls.certificates {
            if let Some(extension) = &certificate.extension
                && let Some(object) = &extension.object.object
            {
                self.uses_mut(object.to_string().into())
                    .listeners
                    .push(CertificateReference {
                        ir_key: Arc::clone(ir_key),
                        listener: listener.into(),
                        gateway: ObjectKey::new(&extension.gateway_namespace, &extension.gateway_name),
                    });
            }
        }
    }

    /// Records the objects that a request to an extension server includes.
    fn add_hook_call(&mut self, ir_key: &Arc<str>, id: HookRequestId, request: &Arc<HookRequest>) {
        for manifest in objects_in(request) {
            self.uses_mut(manifest).hook_calls.push(HookCall {
                ir_key: Arc::clone(ir_key),
                id,
                request: Arc::clone(request),
            });
        }
    }

    fn uses_mut(&mut self, manifest: Bytes) -> &mut ExtensionUses {
        self.0.entry(manifest).or_default()
    }

    pub(super) fn uses_of(&self, object: &RawObject) -> ExtensionUses {
        self.0
            .get(object.manifest().to_string().as_bytes())
            .cloned()
            .unwrap_or_default()
    }
}

/// The manifest of the custom backend whose setting or cluster is `name`.
pub(super) fn custom_backend<'o>(outcome: &'o PipelineOutput, name: &str) -> Option<&'o Value> {
    let (id, _) = RuleId::parse(name)?;
    for parent in &outcome.translation.routes.get(&id)?.parents {
        for route in parent.attachments().flat_map(|(_, _, routes)| routes.iter()) {
            // The cluster of a rule's only backend is named after the rule.
            let is_rule_cluster = route
                .destination
                .as_ref()
                .is_some_and(|destination| *destination.name == *name);
            if let Some((_, backend)) = route
                .custom_backends()
                .find(|(setting, _)| is_rule_cluster || *setting == name)
            {
                return backend.object.as_deref();
            }
        }
    }
    None
}
