//! The runtime layer that chooses the logger of each class. Without it, a proxy logs everything.

use std::collections::BTreeMap;

use envoy_types::pb::envoy::service::runtime::v3::Runtime;

use super::classes::SamplingClass;
use crate::message::encode::pack;
use crate::message::pb::wkt;

/// The name of the layer in a bootstrap, and of its RTDS resource.
pub const RUNTIME_LAYER: &str = "gateway_agent_log";

/// The runtime key that has the logger with `weight` log `class`: 100 (percent) for yes, and 0 for no.
pub(super) fn switch_key(class: SamplingClass, weight: u32) -> String {
    format!("gateway_agent.{}.{weight}", class.name())
}

/// The weight of each class in the log of one proxy. By default, all are complete.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogWeights {
    /// The classes with a weight above 1.
    sampled: BTreeMap<SamplingClass, u32>,
}

impl LogWeights {
    /// Whether every request and connection is logged.
    pub fn is_complete(&self) -> bool {
        self.sampled.is_empty()
    }

    /// How many requests or connections an entry of `class` stands for.
    pub fn of(&self, class: SamplingClass) -> u32 {
        self.sampled.get(&class).copied().unwrap_or(1)
    }

    /// Raises the weight of `class` to the highest one that it can have up to `weight`.
    pub fn raise(&mut self, class: SamplingClass, weight: u32) {
        if let Some(possible) = class.weights().iter().rfind(|possible| **possible <= weight)
            && *possible > self.of(class)
        {
            self.sampled.insert(class, *possible);
        }
    }

    /// The classes with a weight above 1.
    pub fn sampled(&self) -> impl Iterator<Item = (SamplingClass, u32)> {
        self.sampled.iter().map(|(class, weight)| (*class, *weight))
    }

    /// The RTDS resource. Envoy applies it as a whole, so exactly one logger has each class at any time.
    pub fn runtime_layer(&self) -> wkt::Any {
        let percent = |percent| wkt::Value {
            kind: Some(wkt::value::Kind::NumberValue(percent)),
        };
        let mut layer = wkt::Struct::default();
        for (class, weight) in self.sampled() {
            layer.fields.insert(switch_key(class, 1), percent(0.0));
            layer.fields.insert(switch_key(class, weight), percent(100.0));
        }
        pack(&Runtime {
            name: RUNTIME_LAYER.to_owned(),
            layer: Some(layer),
        })
    }
}
