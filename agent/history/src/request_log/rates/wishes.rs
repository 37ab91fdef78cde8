//! The message in which a replica tells the others the weights that it needs.

use std::collections::BTreeMap;

use gateway_xds::request_log::{LogWeights, SamplingClass};
use serde::{Deserialize, Serialize};

use super::controller::ProxyId;

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Wish {
    ir_key: String,
    proxy: String,
    /// By [`SamplingClass::name`]. A class of another release is ignored.
    weights: BTreeMap<String, u32>,
}

pub(super) fn encode(needs: &BTreeMap<ProxyId, LogWeights>) -> serde_json::Result<Vec<u8>> {
    let mut wishes = Vec::new();
    for ((ir_key, proxy), weights) in needs {
        wishes.push(Wish {
            ir_key: ir_key.to_string(),
            proxy: proxy.to_string(),
            weights: weights
                .sampled()
                .map(|(class, weight)| (class.name().to_owned(), weight))
                .collect(),
        });
    }
    serde_json::to_vec(&wishes)
}

pub(super) fn decode(json: &[u8]) -> serde_json::Result<BTreeMap<ProxyId, LogWeights>> {
    let mut needs = BTreeMap::new();
    for Wish { ir_key, proxy, weights } in serde_json::from_slice::<Vec<Wish>>(json)? {
        let mut known = LogWeights::default();
        for class in SamplingClass::ALL {
            known.raise(class, weights.get(class.name()).copied().unwrap_or(1));
        }
        needs.insert((ir_key.into(), proxy.into()), known);
    }
    Ok(needs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wish_of_another_release_is_reduced_to_known_classes_and_weights() {
        let json =
            br#"[{"irKey": "infra/edge", "proxy": "a", "weights": {"successes": 64, "failures": 0, "new": 20}}]"#;
        let weights = decode(json).unwrap().into_values().next().unwrap();
        assert_eq!(weights.sampled().collect::<Vec<_>>(), [(SamplingClass::Success, 20)]);
    }
}
