//! Allowed HTTP upgrades.

use gateway_api::backend_traffic_policy::{ConnectConfig as ConnectSpec, ProtocolUpgradeConfig as Spec};
use gateway_ir::traffic::upgrade::{ConnectConfig, HttpUpgradeConfig};

use crate::policies::setting_fault::FaultCollector;

pub(super) fn upgrades(specs: &[Spec], faults: &mut FaultCollector) -> Vec<HttpUpgradeConfig> {
    let mut upgrades: Vec<HttpUpgradeConfig> = Vec::new();
    for wanted in specs.iter().map(upgrade) {
        match upgrades
            .iter()
            .find(|other| other.r#type.eq_ignore_ascii_case(&wanted.r#type))
        {
            None => upgrades.push(wanted),
            Some(earlier) if earlier.connect == wanted.connect => {}
            Some(_) => faults.reject(
                &["httpUpgrade"],
                format!("lists {} twice, with different settings", wanted.r#type),
            ),
        }
    }
    upgrades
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
