//! Where extension resources are used: on which routes and listeners, and in which requests to extension servers.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use gateway_api::extension_server::{HookRequest, HookRequestId};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawObject;
use gateway_xds::objects_in;

use gateway_pipeline::PipelineOutput;

/// A route that refers to an object, as a filter or as a backend.
#[derive(Clone, Debug)]
pub(in crate::reports) struct RouteReference {
    /// The fleet that serves it.
    pub(in crate::reports) ir_key: Arc<str>,
    /// Its listener, by the name in the IR.
    pub(in crate::reports) listener: Arc<str>,
    /// Its own name in the IR.
    pub(in crate::reports) route: Arc<str>,
}

/// A listener that refers to an object as a certificate.
#[derive(Clone, Debug)]
pub(in crate::reports) struct CertificateReference {
    /// The fleet that serves it.
    pub(in crate::reports) ir_key: Arc<str>,
    /// Its name in the IR.
    pub(in crate::reports) listener: Arc<str>,
    /// Its Gateway.
    pub(in crate::reports) gateway: ObjectKey,
}

/// An extension server request that includes an object.
#[derive(Clone, Debug)]
pub(in crate::reports) struct HookCall {
    /// The fleet it is for.
    pub(in crate::reports) ir_key: Arc<str>,
    /// The ID that its response is stored under.
    pub(in crate::reports) id: HookRequestId,
    /// The request.
    pub(in crate::reports) request: Arc<HookRequest>,
}

/// Where one object is used.
#[derive(Clone, Debug, Default)]
pub(in crate::reports) struct ExtensionUses {
    /// The routes that refer to it.
    pub(in crate::reports) references: Vec<RouteReference>,
    /// The listeners that refer to it.
    pub(in crate::reports) listeners: Vec<CertificateReference>,
    /// The extension server requests that include it.
    pub(in crate::reports) hook_calls: Vec<HookCall>,
}

/// Where each object is used, keyed by its serialized manifest, which is all that servers receive of it.
#[derive(Debug, Default)]
pub(super) struct ExtensionUseIndex(HashMap<Bytes, ExtensionUses>);

impl ExtensionUseIndex {
    pub(super) fn of(outcome: &PipelineOutput) -> Self {
        let mut all = Self::default();
        for (ir_key, ir) in &outcome.translation.xds {
            for (listener, route) in ir
                .http
                .iter()
                .flat_map(|it| it.routes.iter().map(|route| (&it.core.name, route)))
            {
                for object in route.extension_refs.iter().filter_map(|it| it.object.as_ref()) {
                    let [ir_key, route] = [ir_key, &route.name].map(Arc::clone);
                    let reference = RouteReference {
                        ir_key,
                        listener: listener.as_str().into(),
                        route,
                    };
                    all.0
                        .entry(object.to_string().into())
                        .or_default()
                        .references
                        .push(reference);
                }
            }
            let http = ir.http.iter().map(|it| (&it.core, &it.tls));
            let tcp = ir.tcp.iter().map(|it| (&it.core, &it.tls));
            for (core, tls) in http.chain(tcp) {
                for certificate in tls
                    .iter()
                    .flat_map(|it| &it.certificates)
                    .filter_map(|it| it.extension.as_ref())
                {
                    let Some(object) = &certificate.object.object else {
                        continue;
                    };
                    let gateway = ObjectKey::new(&certificate.gateway_namespace, &certificate.gateway_name);
                    let ir_key = Arc::clone(ir_key);
                    let listener = core.name.as_str().into();
                    let reference = CertificateReference {
                        ir_key,
                        listener,
                        gateway,
                    };
                    all.0
                        .entry(object.to_string().into())
                        .or_default()
                        .listeners
                        .push(reference);
                }
            }
        }
        for (ir_key, snapshot) in &outcome.snapshots {
            for (id, question) in &*snapshot.questions {
                for object in objects_in(question) {
                    let call = HookCall {
                        ir_key: Arc::clone(ir_key),
                        id: *id,
                        request: Arc::clone(question),
                    };
                    all.0.entry(object).or_default().hook_calls.push(call);
                }
            }
        }
        all
    }

    pub(super) fn uses_of(&self, object: &RawObject) -> ExtensionUses {
        self.0
            .get(object.manifest().to_string().as_bytes())
            .cloned()
            .unwrap_or_default()
    }
}
