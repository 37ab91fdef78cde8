//! HTTPS listeners on one port with overlapping names: a client may send requests for one over a connection to the
//! other.
//!
//! When certificates overlap, clients coalesce HTTP/2 connections. The IR records this in `tls_overlaps`.

use std::collections::BTreeMap;

use gateway_api::gateway_api::gateway::listener::ProtocolType;

use super::candidate::ListenerCandidate;
use super::hostnames;

/// An overlap between two listeners, as reported in the `OverlappingTLSConfig` condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Overlap {
    /// The reason.
    pub(super) reason: &'static str,
    /// The message.
    pub(super) message: String,
    /// Whether it is their certificates that overlap.
    pub(super) of_certificates: bool,
}

/// The overlap of each candidate, in the order of `candidates` (all listeners of one fleet); `ready` marks the ones
/// that serve.
pub(super) fn find(candidates: &[ListenerCandidate<'_>], ready: &[bool], merged: bool) -> Vec<Option<Overlap>> {
    let mut listeners = Vec::new();
    for (index, (candidate, is_ready)) in candidates.iter().zip(ready).enumerate() {
        if *is_ready && candidate.listener.protocol == ProtocolType::Https {
            listeners.push(HttpsListener {
                index,
                candidate,
                merged,
            });
        }
    }

    // A listener reports one overlap: each step replaces what the earlier ones found.
    let mut overlaps = BTreeMap::new();
    for (index, pair) in pair_up(&listeners, overlapping_hostnames) {
        overlaps.insert(index, hostname_overlap(&pair));
    }
    for listener in &listeners {
        if listeners.iter().any(|other| may_overlap_through_sds(listener, other)) {
            overlaps.insert(listener.index, sds_overlap());
        }
    }
    for (index, pair) in pair_up(&listeners, overlapping_certificate_names) {
        overlaps.insert(index, certificate_overlap(&pair));
    }

    (0..candidates.len()).map(|index| overlaps.remove(&index)).collect()
}

/// A ready HTTPS listener.
struct HttpsListener<'c> {
    /// Its index among all listeners of the fleet.
    index: usize,
    candidate: &'c ListenerCandidate<'c>,
    /// Whether its Gateway shares its ports with the other Gateways.
    merged: bool,
}

impl HttpsListener<'_> {
    /// Whether `other` is a different listener on the same port of the proxy.
    const fn shares_port_with(&self, other: &HttpsListener<'_>) -> bool {
        self.index != other.index
            && self.candidate.listener.port == other.candidate.listener.port
            && (self.merged || self.candidate.gateway_index == other.candidate.gateway_index)
    }

    fn hostname(&self) -> Option<&str> {
        self.candidate.listener.hostname.as_deref()
    }

    /// The DNS names of its certificates, as far as they are known.
    fn certificate_names(&self) -> &[String] {
        &self.candidate.spec.tls.dns_names
    }
}

/// A name of a listener that overlaps with a name of another listener.
struct Pair {
    name: String,
    other_name: String,
    /// The IR name of the other listener.
    other_listener: String,
}

/// The hostnames of the two listeners, if they overlap.
fn overlapping_hostnames(listener: &HttpsListener<'_>, other: &HttpsListener<'_>) -> Option<Pair> {
    if !listener.shares_port_with(other) || !hostnames::overlap(listener.hostname(), other.hostname()) {
        return None;
    }
    Some(Pair {
        name: listener.hostname().unwrap_or("*").to_owned(),
        other_name: other.hostname().unwrap_or("*").to_owned(),
        other_listener: other.candidate.ir_name(),
    })
}

/// The first overlapping names in the certificates of the two listeners.
fn overlapping_certificate_names(listener: &HttpsListener<'_>, other: &HttpsListener<'_>) -> Option<Pair> {
    if !listener.shares_port_with(other) {
        return None;
    }
    for name in listener.certificate_names() {
        for other_name in other.certificate_names() {
            if hostnames::overlap(Some(name), Some(other_name)) {
                return Some(Pair {
                    name: name.clone(),
                    other_name: other_name.clone(),
                    other_listener: other.candidate.ir_name(),
                });
            }
        }
    }
    None
}

/// One pair for each listener that overlaps with any other, by the listener's index.
fn pair_up(
    listeners: &[HttpsListener<'_>],
    overlap: fn(&HttpsListener<'_>, &HttpsListener<'_>) -> Option<Pair>,
) -> BTreeMap<usize, Pair> {
    let mut pairs = BTreeMap::new();

    // First pair each listener with the later ones, so that both report the same overlap.
    for listener in listeners {
        if pairs.contains_key(&listener.index) {
            continue;
        }
        for later in listeners {
            if later.index <= listener.index || pairs.contains_key(&later.index) {
                continue;
            }
            if let Some(pair) = overlap(listener, later) {
                let reversed = Pair {
                    name: pair.other_name.clone(),
                    other_name: pair.name.clone(),
                    other_listener: listener.candidate.ir_name(),
                };
                pairs.insert(listener.index, pair);
                pairs.insert(later.index, reversed);
            }
        }
    }

    // The remaining listeners can overlap only with listeners that already have a pair.
    for listener in listeners {
        if pairs.contains_key(&listener.index) {
            continue;
        }
        if let Some(pair) = listeners.iter().find_map(|other| overlap(listener, other)) {
            pairs.insert(listener.index, pair);
        }
    }
    pairs
}

/// Certificates from an SDS server can't be inspected, so they may overlap with anything their listener's hostname
/// matches.
fn may_overlap_through_sds(listener: &HttpsListener<'_>, other: &HttpsListener<'_>) -> bool {
    if !listener.shares_port_with(other) {
        return false;
    }
    if listener.candidate.spec.tls.has_sds_certificate {
        return true;
    }
    if !other.candidate.spec.tls.has_sds_certificate {
        return false;
    }
    let Some(hostname) = other.hostname() else {
        return true;
    };
    let names = listener.certificate_names();
    names.iter().any(|name| hostnames::overlap(Some(hostname), Some(name)))
}

fn hostname_overlap(pair: &Pair) -> Overlap {
    Overlap {
        reason: "OverlappingHostnames",
        message: format!(
            "the hostname {} overlaps with {} of listener {}; clients may reuse a connection to one for requests to \
             the other",
            pair.name, pair.other_name, pair.other_listener
        ),
        of_certificates: false,
    }
}

fn certificate_overlap(pair: &Pair) -> Overlap {
    Overlap {
        reason: "OverlappingCertificates",
        message: format!(
            "the certificate name {} overlaps with {} of listener {}; HTTP/2 clients that reuse a connection across \
             the two get status 421 and must open a new one",
            pair.name, pair.other_name, pair.other_listener
        ),
        of_certificates: true,
    }
}

fn sds_overlap() -> Overlap {
    let message = "a certificate on this port comes from an SDS server, so its names are unknown; HTTP/2 clients that \
                   reuse a connection across listeners get status 421 and must open a new one";
    Overlap {
        reason: "SDSCertificateOpaque",
        message: message.to_owned(),
        of_certificates: true,
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway::listener::Listener;
    use gateway_api::kubernetes::metadata::ObjectKey;

    use super::*;
    use crate::listeners::candidate::ValidatedListener;
    use crate::listeners::tls::Termination;
    use crate::parent::Parent;

    struct Case(usize, &'static str, &'static [&'static str], bool);

    fn overlap_reasons(cases: &[Case], merged: bool) -> Vec<Option<(&'static str, bool)>> {
        let gateway = Gateway::default();
        let parent = Parent::gateway(ObjectKey::new("infra", "edge"));
        let listeners: Vec<Listener> = cases
            .iter()
            .map(|Case(_, hostname, ..)| {
                let json = format!(r#"{{"name":"l","port":443,"protocol":"HTTPS","hostname":"{hostname}"}}"#);
                serde_json::from_str(&json).unwrap()
            })
            .collect();
        let candidates: Vec<ListenerCandidate<'_>> = cases
            .iter()
            .zip(&listeners)
            .enumerate()
            .map(
                |(index, (Case(gateway_index, _, names, opaque), listener))| ListenerCandidate {
                    gateway: &gateway,
                    gateway_index: *gateway_index,
                    parent: &parent,
                    index,
                    generation: 1,
                    listener,
                    spec: ValidatedListener {
                        tls: Termination {
                            dns_names: names.iter().map(|name| (*name).to_owned()).collect(),
                            has_sds_certificate: *opaque,
                            ..Termination::default()
                        },
                        ..ValidatedListener::default()
                    },
                },
            )
            .collect();
        let ready = vec![true; candidates.len()];
        find(&candidates, &ready, merged)
            .iter()
            .map(|found| found.as_ref().map(|overlap| (overlap.reason, overlap.of_certificates)))
            .collect()
    }

    #[test]
    fn overlapping_hostnames_are_reported_without_certificate_overlap() {
        let cases = [
            Case(0, "*.b.c", &[], false),
            Case(0, "a.b.c", &[], false),
            Case(0, "x.y", &[], false),
        ];
        let overlap = Some(("OverlappingHostnames", false));
        assert_eq!(overlap_reasons(&cases, false), [overlap, overlap, None]);
    }

    #[test]
    fn overlapping_certificate_names_are_reported_on_both_listeners() {
        let cases = [Case(0, "a.b.c", &["*.b.c"], false), Case(0, "d.b.c", &["d.b.c"], false)];
        assert_eq!(
            overlap_reasons(&cases, false),
            [Some(("OverlappingCertificates", true)); 2]
        );
    }

    #[test]
    fn listener_that_overlaps_only_with_a_paired_listener_is_reported() {
        let cases = [
            Case(0, "a.b.c", &["a.b.c"], false),
            Case(0, "x.b.c", &["*.b.c"], false),
            Case(0, "d.b.c", &["d.b.c"], false),
        ];
        assert_eq!(
            overlap_reasons(&cases, false),
            [Some(("OverlappingCertificates", true)); 3]
        );
    }

    #[test]
    fn listeners_of_different_gateways_overlap_only_when_merged() {
        let cases = [Case(0, "a.b", &[], false), Case(1, "a.b", &[], false)];
        assert_eq!(overlap_reasons(&cases, false), [None, None]);
        assert_eq!(
            overlap_reasons(&cases, true),
            [Some(("OverlappingHostnames", false)); 2]
        );
    }

    #[test]
    fn sds_certificate_is_assumed_to_cover_its_listener_hostname() {
        let cases = [
            Case(0, "a.b", &[], true),
            Case(0, "c.d", &["a.b"], false),
            Case(0, "e.f", &["e.f"], false),
        ];
        let overlap = Some(("SDSCertificateOpaque", true));
        assert_eq!(overlap_reasons(&cases, false), [overlap, overlap, None]);
        assert_eq!(overlap_reasons(&cases[..1], false), [None]);
    }
}
