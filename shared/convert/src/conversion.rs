//! The steps of a conversion, in order.

use gateway_api::kubernetes::metadata::ObjectKey;

use crate::annotations::ConfiguredIngress;
use crate::controller::Controller;
use crate::input::{Input, SelectionError};
use crate::manifests::objects::{Manifest, Objects};
use crate::options::Options;
use crate::proof::requests::{self, Probe};
use crate::summary::Summary;
use crate::{manifests, nginx};

/// The result of a conversion.
#[derive(Clone, Debug)]
pub struct Conversion {
    /// The objects to apply.
    pub manifests: Vec<Manifest>,
    /// The Gateways among them, one for each Ingress class.
    pub gateways: Vec<ObjectKey>,
    /// What became of each Ingress and annotation.
    pub summary: Summary,
    /// Requests, with what ingress-nginx does with them.
    pub probes: Vec<Probe>,
}

/// Converts the Ingresses of `input`. Each class gets its own Gateway, since classes often separate networks.
///
/// # Errors
/// When `options` name something that `input` lacks, or it is unclear which ConfigMap belongs to a class.
pub fn convert(input: &Input, options: &Options) -> Result<Conversion, SelectionError> {
    let mut summary = Summary::default();
    let classes = input.select(options, &mut summary)?;
    let mut objects = Objects::default();
    for ingress in classes.values().flatten() {
        objects.reserve_name(&ingress.key);
    }

    let mut gateways = Vec::new();
    let mut probes = Vec::new();
    for (class, ingresses) in &classes {
        let controller = Controller::read(input.controller_config(class, options)?, &mut summary);
        let mut configured = Vec::new();
        for ingress in ingresses {
            let (with_settings, notes) = ConfiguredIngress::read(ingress, input, &controller, options);
            summary.add_ingress(&ingress.key, class, notes);
            configured.push(with_settings);
        }

        let servers = nginx::merge::merge(&configured, input, &mut summary);
        let gateway = manifests::write(class, &servers, &controller, options, &mut objects, &mut summary);
        probes.extend(requests::derive(&gateway, &servers, &controller));
        gateways.push(gateway.key);
    }
    summary.finish();
    Ok(Conversion {
        manifests: objects.into_manifests(),
        gateways,
        summary,
        probes,
    })
}
