//! Conflicts between listeners on the same port: within one Gateway, or across all Gateways with `mergeGateways`.
//!
//! Only listeners that are valid on their own are considered.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::gateway::listener::ProtocolType;

use super::candidate::ListenerCandidate;
use super::faults::{ListenerCondition, ListenerFault};
use crate::parent::ParentKind;

const PROTOCOL_CONFLICT: &str = "ProtocolConflict";
const HOSTNAME_CONFLICT: &str = "HostnameConflict";

/// The conflicts of each candidate, in the order of `candidates` (all listeners of one fleet).
pub(super) fn find(candidates: &[ListenerCandidate<'_>], merged: bool) -> Vec<Vec<ListenerFault>> {
    let mut faults = vec![Vec::new(); candidates.len()];
    let valid: Vec<usize> = (0..candidates.len())
        .filter(|index| is_conflict_candidate(candidates, *index))
        .collect();
    find_protocol_conflicts(
        candidates,
        &group(&valid, |index| gateway_and_port(candidates, index)),
        &mut faults,
    );
    if merged {
        let ports = group(&without_conflicts(&valid, &faults), |index| {
            at(candidates, index).map(|it| it.listener.port)
        });
        find_protocol_conflicts(candidates, &ports, &mut faults);
    }
    find_hostname_conflicts(candidates, &valid, &mut faults);
    for protocol in [ProtocolType::Tcp, ProtocolType::Udp] {
        find_layer4_conflicts(candidates, &valid, &protocol, &mut faults);
    }
    if merged {
        find_merged_duplicates(candidates, &without_conflicts(&valid, &faults), &mut faults);
    }
    faults
}

/// A listener that has a conflict isn't served, so it must not displace a listener of another Gateway.
fn without_conflicts(indexes: &[usize], faults: &[Vec<ListenerFault>]) -> Vec<usize> {
    indexes
        .iter()
        .copied()
        .filter(|index| faults.get(*index).is_some_and(Vec::is_empty))
        .collect()
}

fn at<'c, 'a>(candidates: &'c [ListenerCandidate<'a>], index: usize) -> Option<&'c ListenerCandidate<'a>> {
    candidates.get(index)
}

fn is_conflict_candidate(candidates: &[ListenerCandidate<'_>], index: usize) -> bool {
    at(candidates, index).is_some_and(|it| super::faults::is_conflict_candidate(&it.spec.faults))
}

fn gateway_and_port(candidates: &[ListenerCandidate<'_>], index: usize) -> Option<(usize, i32)> {
    at(candidates, index).map(|it| (it.gateway_index, it.listener.port))
}

/// Groups indexes by key, preserving their order.
fn group<K: Ord>(indexes: &[usize], key: impl Fn(usize) -> Option<K>) -> BTreeMap<K, Vec<usize>> {
    let mut groups: BTreeMap<K, Vec<usize>> = BTreeMap::new();
    for index in indexes {
        if let Some(key) = key(*index) {
            groups.entry(key).or_default().push(*index);
        }
    }
    groups
}

/// Records a conflict on one candidate.
fn record_conflict(faults: &mut [Vec<ListenerFault>], index: usize, field: &str, reason: &'static str, message: &str) {
    if let Some(faults) = faults.get_mut(index) {
        faults.push(ListenerFault::new(
            ListenerCondition::Conflicted,
            FieldPath::field(field),
            reason,
            message,
        ));
    }
}

/// Records a protocol or hostname conflict. For a ListenerSet, the Gateway API also requires it in `Accepted` and
/// `Programmed`.
fn reject_conflicting(
    candidates: &[ListenerCandidate<'_>],
    faults: &mut [Vec<ListenerFault>],
    index: usize,
    (field, reason): (&str, &'static str),
    message: &str,
) {
    record_conflict(faults, index, field, reason, message);
    if let Some(faults) = faults
        .get_mut(index)
        .filter(|_| has_parent_kind(candidates, index, ParentKind::ListenerSet))
    {
        let others = [ListenerCondition::Accepted, ListenerCondition::Programmed];
        faults.extend(others.map(|it| ListenerFault::new(it, FieldPath::field(field), reason, message)));
    }
}

/// The IR names of the conflicting listeners, for messages.
fn names(candidates: &[ListenerCandidate<'_>], indexes: &[usize]) -> String {
    let names: BTreeSet<String> = indexes
        .iter()
        .filter_map(|index| at(candidates, *index))
        .map(ListenerCandidate::ir_name)
        .collect();
    names.into_iter().collect::<Vec<_>>().join(", ")
}

/// A name that is equal for protocols that can share a port. `None` for UDP, which conflicts with no other protocol.
fn protocol_family(protocol: &ProtocolType) -> Option<&str> {
    match protocol {
        ProtocolType::Udp => None,
        ProtocolType::Https | ProtocolType::Tls => Some("TLS"),
        other => Some(other.as_str()),
    }
}

/// The `key` that wins among conflicting listeners: the Gateway's own, or else the first ListenerSet's. An object whose
/// own listeners differ in `key` can't win, and if that object is the Gateway there is no winner.
fn winner<K: PartialEq>(candidates: &[ListenerCandidate<'_>], group: &[usize], key: impl Fn(usize) -> K) -> Option<K> {
    let own = group
        .iter()
        .copied()
        .filter(|index| has_parent_kind(candidates, *index, ParentKind::Gateway));
    let own: Vec<usize> = own.collect();
    if let Some((first, rest)) = own.split_first() {
        return rest.iter().all(|other| key(*other) == key(*first)).then(|| key(*first));
    }
    group
        .iter()
        .copied()
        .find(|index| !conflicts_within_parent(candidates, group, *index, &key))
        .map(key)
}

fn has_parent_kind(candidates: &[ListenerCandidate<'_>], index: usize, kind: ParentKind) -> bool {
    at(candidates, index).is_some_and(|it| it.parent.kind == kind)
}

/// Whether the listener's parent has another listener in the group with a different `key`.
fn conflicts_within_parent<K: PartialEq>(
    candidates: &[ListenerCandidate<'_>],
    group: &[usize],
    index: usize,
    key: impl Fn(usize) -> K,
) -> bool {
    let parent = |index: usize| at(candidates, index).map(|it| it.parent);
    group
        .iter()
        .any(|other| parent(*other) == parent(index) && key(*other) != key(index))
}

/// Finds listeners on the same port with incompatible protocols.
fn find_protocol_conflicts<K>(
    candidates: &[ListenerCandidate<'_>],
    groups: &BTreeMap<K, Vec<usize>>,
    faults: &mut [Vec<ListenerFault>],
) {
    for group in groups.values() {
        let stack = |index: &usize| at(candidates, *index).and_then(|it| protocol_family(&it.listener.protocol));
        let stacked: Vec<usize> = group.iter().filter(|index| stack(index).is_some()).copied().collect();
        if stacked.iter().filter_map(stack).collect::<BTreeSet<_>>().len() < 2 {
            continue;
        }
        let message = format!(
            "listeners on the same port must use compatible protocols (HTTP; HTTPS and TLS; TCP), but these \
             conflict: {}",
            names(candidates, &stacked)
        );
        let protocol = |index: usize| stack(&index);
        let winner = winner(candidates, &stacked, protocol).flatten();
        // A ListenerSet whose own listeners conflict keeps the matching ones only if the Gateway has a listener on the
        // port.
        let beside_gateway = stacked
            .iter()
            .any(|index| has_parent_kind(candidates, *index, ParentKind::Gateway));
        for index in &stacked {
            let conflicts_within_parent =
                !beside_gateway && conflicts_within_parent(candidates, &stacked, *index, protocol);
            if winner.is_none() || stack(index) != winner || conflicts_within_parent {
                reject_conflicting(candidates, faults, *index, ("protocol", PROTOCOL_CONFLICT), &message);
            }
        }
    }
}

/// Finds listeners of one Gateway with the same port and hostname, ignoring those with a protocol conflict.
fn find_hostname_conflicts(candidates: &[ListenerCandidate<'_>], valid: &[usize], faults: &mut [Vec<ListenerFault>]) {
    let named: Vec<usize> = valid
        .iter()
        .filter(|index| faults.get(**index).is_some_and(Vec::is_empty))
        .filter(|index| {
            at(candidates, **index)
                .is_some_and(|it| !matches!(it.listener.protocol, ProtocolType::Tcp | ProtocolType::Udp))
        })
        .copied()
        .collect();
    let groups = group(&named, |index| {
        let hostname = at(candidates, index)?.listener.hostname.as_deref().unwrap_or_default();
        Some((gateway_and_port(candidates, index)?, hostname))
    });
    for group in groups.values().filter(|group| group.len() > 1) {
        let message = format!(
            "listeners on the same port must have unique hostnames, but these conflict: {}",
            names(candidates, group)
        );
        let winner = hostname_winner(candidates, group);
        for index in group.iter().filter(|index| Some(**index) != winner) {
            reject_conflicting(candidates, faults, *index, ("hostname", HOSTNAME_CONFLICT), &message);
        }
    }
}

/// The listener that gets a hostname: the Gateway's own, or else the first ListenerSet's. If that object lists the
/// hostname twice, there is no winner, so that its mistake doesn't hand its requests to a later ListenerSet.
fn hostname_winner(candidates: &[ListenerCandidate<'_>], group: &[usize]) -> Option<usize> {
    let own = group
        .iter()
        .find(|index| has_parent_kind(candidates, **index, ParentKind::Gateway));
    let first = *own.or(group.first())?;
    // The index is the key, so that every listener differs from the others.
    if conflicts_within_parent(candidates, group, first, |index| index) {
        return None;
    }
    Some(first)
}

/// Finds TCP or UDP listeners of one Gateway on the same port. Their traffic can't be distinguished, so the first wins.
/// Ignores those with a protocol conflict.
fn find_layer4_conflicts(
    candidates: &[ListenerCandidate<'_>],
    valid: &[usize],
    protocol: &ProtocolType,
    faults: &mut [Vec<ListenerFault>],
) {
    let same: Vec<usize> = valid
        .iter()
        .filter(|index| faults.get(**index).is_some_and(Vec::is_empty))
        .filter(|index| at(candidates, **index).is_some_and(|it| it.listener.protocol == *protocol))
        .copied()
        .collect();
    for group in group(&same, |index| gateway_and_port(candidates, index)).values() {
        let Some((first, later)) = group.split_first() else {
            continue;
        };
        let message = format!(
            "only one {protocol} listener can use a port, and {} takes precedence",
            names(candidates, std::slice::from_ref(first))
        );
        for index in later {
            record_conflict(faults, *index, "port", PROTOCOL_CONFLICT, &message);
        }
    }
}

/// Finds listeners of merged Gateways with the same port and hostname and compatible protocols. The first wins.
fn find_merged_duplicates(candidates: &[ListenerCandidate<'_>], valid: &[usize], faults: &mut [Vec<ListenerFault>]) {
    let groups = group(valid, |index| {
        let listener = at(candidates, index)?.listener;
        let stack = protocol_family(&listener.protocol).unwrap_or(listener.protocol.as_str());
        Some((listener.port, stack, listener.hostname.as_deref().unwrap_or_default()))
    });
    for group in groups.values() {
        let Some((first, later)) = group.split_first() else {
            continue;
        };
        let message = format!(
            "the Gateways of this class are merged, and {} has the same port and hostname",
            names(candidates, std::slice::from_ref(first))
        );
        for index in later {
            record_conflict(faults, *index, "hostname", HOSTNAME_CONFLICT, &message);
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway::listener::Listener;
    use gateway_api::kubernetes::metadata::ObjectKey;

    use super::*;
    use crate::listeners::candidate::ValidatedListener;
    use crate::parent::Parent;

    /// The reasons of listeners written as `gateway protocol port hostname`, one a line. `0/a` is the ListenerSet `a` of Gateway 0.
    fn conflict_reasons(listeners: &[&str], merged: bool) -> Vec<String> {
        let gateway = Gateway::default();
        let listeners: Vec<(usize, Parent, Listener)> = listeners
            .iter()
            .map(|line| {
                let mut words = line.split(' ');
                let place = words.next().unwrap();
                let (gateway, parent) = match place.split_once('/') {
                    Some((gateway, set)) => (gateway, Parent::listener_set(ObjectKey::new("shop", set))),
                    None => (place, Parent::gateway(ObjectKey::new("infra", place))),
                };
                let protocol = words.next().unwrap();
                let port = words.next().unwrap();
                let hostname = words
                    .next()
                    .map(|name| format!(r#","hostname":"{name}""#))
                    .unwrap_or_default();
                let json = format!(r#"{{"name":"l","port":{port},"protocol":"{protocol}"{hostname}}}"#);
                (gateway.parse().unwrap(), parent, serde_json::from_str(&json).unwrap())
            })
            .collect();
        let candidates: Vec<ListenerCandidate<'_>> = listeners
            .iter()
            .enumerate()
            .map(|(index, (gateway_index, parent, listener))| ListenerCandidate {
                gateway: &gateway,
                gateway_index: *gateway_index,
                parent,
                index,
                generation: 1,
                listener,
                spec: ValidatedListener::default(),
            })
            .collect();
        let faults = find(&candidates, merged);
        faults
            .iter()
            .map(|faults| {
                faults
                    .last()
                    .map(|fault| fault.diagnostic.reason)
                    .unwrap_or("-")
                    .to_owned()
            })
            .collect()
    }

    #[test]
    fn incompatible_protocols_on_one_port_all_get_protocol_conflict() {
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "0 TCP 80", "0 UDP 80"], false),
            ["ProtocolConflict", "ProtocolConflict", "-"]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTPS 443 a.b", "0 TLS 443 c.d"], false),
            ["-", "-"]
        );
        assert_eq!(conflict_reasons(&["0 HTTP 80", "0 HTTPS 81"], false), ["-", "-"]);
    }

    #[test]
    fn duplicate_hostname_on_one_port_conflicts_both_listeners() {
        let conflict = "HostnameConflict";
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "0 HTTP 80 a.b", "0 HTTP 80"], false),
            [conflict, "-", conflict]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTPS 443 a.b", "0 TLS 443 a.b"], false),
            [conflict, conflict]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTP 80 a.b", "0 HTTP 81 a.b", "1 HTTP 80 a.b"], false),
            ["-", "-", "-"]
        );
    }

    #[test]
    fn listener_conflict_is_won_by_gateway_then_first_listener_set() {
        let protocol = "ProtocolConflict";
        let hostname = "HostnameConflict";
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "0/a HTTP 80", "0/b HTTP 80 a.b"], false),
            ["-", hostname, "-"]
        );
        assert_eq!(
            conflict_reasons(&["0/a HTTP 80", "0/b HTTP 80"], false),
            ["-", hostname]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "0/a TCP 80", "0/b HTTP 80 a.b"], false),
            ["-", protocol, "-"]
        );
        assert_eq!(
            conflict_reasons(&["0/a HTTPS 443 a.b", "0/b HTTP 443 a.b"], false),
            ["-", protocol]
        );
        // A ListenerSet whose own listeners conflict loses the port to another one.
        assert_eq!(
            conflict_reasons(&["0/a HTTP 80", "0/a TCP 80", "0/b TCP 80"], false),
            [protocol, protocol, "-"]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "0 TCP 80", "0/a HTTP 80 a.b"], false),
            [protocol; 3]
        );
    }

    #[test]
    fn hostname_that_a_listener_set_repeats_goes_only_to_an_earlier_parent() {
        let conflict = "HostnameConflict";
        assert_eq!(
            conflict_reasons(&["0/a HTTP 80", "0/a HTTP 80", "0/b HTTP 80"], false),
            [conflict; 3]
        );
        assert_eq!(
            conflict_reasons(&["0/a HTTP 80", "0/b HTTP 80", "0/b HTTP 80"], false),
            ["-", conflict, conflict]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "0/a HTTP 80", "0/a HTTP 80"], false),
            ["-", conflict, conflict]
        );
    }

    #[test]
    fn first_tcp_or_udp_listener_on_a_port_wins_the_conflict() {
        let conflict = "ProtocolConflict";
        assert_eq!(
            conflict_reasons(&["0 UDP 53", "0 UDP 53", "0 UDP 54"], false),
            ["-", conflict, "-"]
        );
        assert_eq!(
            conflict_reasons(&["0 TCP 53", "0 UDP 53", "0 TCP 53"], false),
            ["-", "-", conflict]
        );
    }

    #[test]
    fn listeners_of_merged_gateways_conflict_with_each_other() {
        assert_eq!(
            conflict_reasons(&["0 HTTP 80 a.b", "1 HTTP 80 a.b"], true),
            ["-", "HostnameConflict"]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTPS 443 a.b", "1 TLS 443 a.b"], true),
            ["-", "HostnameConflict"]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTPS 443", "1 TLS 443", "1 UDP 443"], true),
            ["-", "HostnameConflict", "-"]
        );
        assert_eq!(
            conflict_reasons(&["0 HTTP 80", "1 TCP 80"], true),
            ["ProtocolConflict", "ProtocolConflict"]
        );
        assert_eq!(conflict_reasons(&["0 HTTP 80", "1 TCP 80"], false), ["-", "-"]);
    }
}
