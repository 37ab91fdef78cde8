//! The steps of a conversion, in order.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;

use crate::annotations::ConfiguredIngress;
use crate::controller::NginxController;
use crate::input::{Input, SelectionError};
use crate::manifests::gateway::GatewaySettings;
use crate::manifests::objects::{Manifest, Objects};
use crate::options::Options;
use crate::proof::batches::ProbeBatch;
use crate::proof::requests::{self, Probe};
use crate::proof::stand_ins::KnownParts;
use crate::summary::Summary;
use crate::{installation, manifests, nginx, requirements, unrendered};

/// The result of a conversion.
#[derive(Clone, Debug)]
pub struct Conversion {
    /// The objects to apply.
    pub manifests: Vec<Manifest>,
    /// The Gateways among them, one for each controller.
    pub gateways: Vec<ObjectKey>,
    /// What became of each Ingress and annotation.
    pub summary: Summary,
    /// Requests, with what ingress-nginx does with them.
    pub probes: Vec<Probe>,
    /// Whether a Gateway expects the PROXY protocol.
    pub uses_proxy_protocol: bool,
    pub(crate) batches: Vec<ProbeBatch>,
    pub(crate) known_parts: KnownParts,
    /// The subjects of the decisions that an owner can't accept.
    pub(crate) required_subjects: Vec<&'static str>,
    /// The annotations of each Ingress, by `namespace/name`.
    pub(crate) annotations: BTreeMap<String, BTreeMap<String, String>>,
}

/// Converts the Ingresses of `input`. Each controller gets its own Gateway, since controllers often separate networks.
///
/// # Errors
/// When `options` name something that `input` lacks, or it is unclear which ConfigMap belongs to a class.
pub fn convert(input: &Input, options: &Options) -> Result<Conversion, SelectionError> {
    let mut summary = Summary::default();
    let installations = installation::select(input, options, &mut summary)?;
    let mut applications = BTreeMap::new();
    let mut annotations = BTreeMap::new();
    for ingress in installations.iter().flat_map(|installation| &installation.ingresses) {
        annotations.insert(ingress.key.to_string(), ingress.annotations.clone());
        applications.insert(
            ingress.key.clone(),
            ObjectKey::new(&ingress.key.namespace, &ingress.application),
        );
    }
    let mut objects = Objects::new(applications, input.crds.features());

    let mut gateways = Vec::new();
    let mut probes = Vec::new();
    let mut batches = Vec::new();
    let mut uses_proxy_protocol = false;
    for installation in &installations {
        let controller = NginxController::read(&installation.settings, &mut summary.controller);
        let mut configured = Vec::new();
        for ingress in &installation.ingresses {
            let (with_settings, notes) = ConfiguredIngress::read(ingress, input, &controller, options);
            summary.add_ingress(&ingress.key, &installation.class, notes);
            configured.push(with_settings);
        }
        let closed = unrendered::closed_ingresses(installation, &configured, &controller, input, options, &mut summary);
        configured.extend(closed);

        let servers = nginx::merge::merge(&configured, input, &mut summary);
        let settings = GatewaySettings {
            class: &installation.class,
            service: installation.service.as_ref(),
            controller_name: &input.controller_name(),
            controller: &controller,
            options,
        };
        let gateway = manifests::write(&settings, &servers, &mut objects, &mut summary);
        batches.extend(requests::derive(&gateway, &servers, &controller, &mut probes));
        gateways.push(gateway.key);
        uses_proxy_protocol |= controller.client_address.uses_proxy_protocol;
    }
    let manifests = objects.into_manifests();
    let required_subjects = requirements::note(&manifests, input, options, &mut summary);
    summary.finish();
    Ok(Conversion {
        manifests,
        gateways,
        summary,
        probes,
        uses_proxy_protocol,
        batches,
        known_parts: KnownParts::of(input),
        required_subjects,
        annotations,
    })
}
