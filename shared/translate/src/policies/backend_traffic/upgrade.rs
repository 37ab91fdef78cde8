//! Allowed HTTP upgrades.

use gateway_api::backend_traffic_policy::{ConnectConfig as ConnectSpec, ProtocolUpgradeConfig as Spec};
use gateway_ir::traffic::upgrade::{ConnectConfig, HttpUpgradeConfig};

use crate::policies::cluster_settings::FaultCollector;

pub(super) fn upgrades(specs: &[Spec], faults: &mut FaultCollector<'_>) -> Vec<HttpUpgradeConfig> {
    for (index, spec) in specs.iter().enumerate() {
        if specs
            .iter()
            .take(index)
            .any(|before| before.r#type.eq_ignore_ascii_case(&spec.r#type))
        {
            faults.reject(&["httpUpgrade"], format!("lists {} twice", spec.r#type));
        }
    }
    specs
        .iter()
        .map(|Spec { r#type, connect }| HttpUpgradeConfig {
            r#type: r#type.clone(),
            connect: connect.as_ref().map(|ConnectSpec { terminate }| ConnectConfig {
                terminate: terminate.unwrap_or_default(),
            }),
        })
        .collect()
}
