//! Finds the proxy pods that get traffic, but aren't connected to an agent.

use std::collections::BTreeSet;

use gateway_evidence::live::{InfraFacts, MaybeKnown, ProxyFacts};

/// The `ready` pods of a fleet that aren't among the `connected`. If their names are unknown, it compares counts.
pub(in crate::evidence) fn not_connected(
    ready: Option<&BTreeSet<String>>,
    infra: &MaybeKnown<InfraFacts>,
    connected: &[ProxyFacts],
) -> Vec<ProxyFacts> {
    match (ready, infra) {
        (Some(ready), _) => {
            let absent = ready
                .iter()
                .filter(|pod| connected.iter().all(|proxy| proxy.node != **pod));
            absent
                .map(|pod| ProxyFacts {
                    node: pod.clone(),
                    ..ProxyFacts::default()
                })
                .collect()
        }
        (None, MaybeKnown::Is(infra)) => vec![ProxyFacts::default(); infra.ready.saturating_sub(connected.len())],
        (None, MaybeKnown::Unknown(_)) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stream_of_a_deleted_pod_does_not_replace_that_of_a_ready_one() {
        let connected = ["a", "deleted"].map(|pod| ProxyFacts {
            node: pod.to_owned(),
            ..ProxyFacts::default()
        });
        let infra = |ready| {
            MaybeKnown::Is(InfraFacts {
                ready,
                ..InfraFacts::default()
            })
        };
        let absent = not_connected(Some(&["a".to_owned(), "b".to_owned()].into()), &infra(2), &connected);
        assert_eq!(
            absent.iter().map(|proxy| proxy.node.as_str()).collect::<Vec<_>>(),
            ["b"]
        );
        assert_eq!(not_connected(None, &infra(3), &connected).len(), 1);
    }
}
