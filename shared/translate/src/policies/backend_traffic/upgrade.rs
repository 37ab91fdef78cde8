//! Allowed HTTP upgrades.

use gateway_api::backend_traffic_policy::{ConnectConfig as ConnectSpec, ProtocolUpgradeConfig as Spec};
use gateway_ir::traffic::upgrade::{ConnectConfig, HttpUpgradeConfig};

use crate::policies::cluster_settings::FaultCollector;

pub(super) fn upgrades(specs: &[Spec], faults: &mut FaultCollector<'_>) -> Vec<HttpUpgradeConfig> {
    for (index, spec) in specs.iter().enumerate() {
        let mut earlier = specs.iter().take(index);
        if earlier.any(|other| other.r#type.eq_ignore_ascii_case(&spec.r#type)) {
            faults.reject(&["httpUpgrade"], format!("lists {} twice", spec.r#type));
        }
    }
    specs.iter().map(upgrade).collect()
}

fn upgrade(spec: &Spec) -> HttpUpgradeConfig {
    let Spec { r#type, connect } = spec;
    HttpUpgradeConfig {
        r#type: r#type.clone(),
        connect: connect.as_ref().map(|ConnectSpec { terminate }| ConnectConfig {
            terminate: terminate.unwrap_or_default(),
        }),
    }
}
