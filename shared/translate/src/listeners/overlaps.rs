//! HTTPS listeners on one port with overlapping names: a client may send requests for one over a connection to the
//! other.
//!
//! When certificates overlap, clients coalesce HTTP/2 connections. The IR records this in `tls_overlaps`.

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
    let https = |index: usize| {
        ready.get(index).copied().unwrap_or(false)
            && candidates
                .get(index)
                .is_some_and(|it| it.listener.protocol == ProtocolType::Https)
    };
    let https_pair_on_same_port = |one: usize, other: usize| {
        let (Some(one_it), Some(other_it)) = (candidates.get(one), candidates.get(other)) else {
            return None;
        };
        let same_port = one_it.listener.port == other_it.listener.port;
        let together = merged || one_it.gateway_index == other_it.gateway_index;
        (https(one) && https(other) && same_port && together).then_some((one_it, other_it))
    };
    let mut overlaps: Vec<Option<Overlap>> = vec![None; candidates.len()];
    let by_hostname = pair(candidates.len(), |one, other| {
        let (one, other) = https_pair_on_same_port(one, other)?;
        let mine = one.listener.hostname.as_deref();
        let theirs = other.listener.hostname.as_deref();
        hostnames::overlap(mine, theirs).then(|| (hostname_or_wildcard(mine), hostname_or_wildcard(theirs)))
    });
    record_overlaps(candidates, &mut overlaps, by_hostname, "OverlappingHostnames", false);
    record_sds_overlaps(candidates, &mut overlaps, &https_pair_on_same_port);
    let by_certificate = pair(candidates.len(), |one, other| {
        let (one, other) = https_pair_on_same_port(one, other)?;
        let theirs = &other.spec.tls.dns_names;
        one.spec.tls.dns_names.iter().find_map(|mine| {
            let theirs = theirs
                .iter()
                .find(|theirs| hostnames::overlap(Some(mine), Some(theirs)))?;
            Some((mine.clone(), theirs.clone()))
        })
    });
    record_overlaps(
        candidates,
        &mut overlaps,
        by_certificate,
        "OverlappingCertificates",
        true,
    );
    overlaps
}

fn hostname_or_wildcard(hostname: Option<&str>) -> String {
    hostname.unwrap_or("*").to_owned()
}

/// The index of the overlapping listener, this listener's overlapping name, and the other's.
type Pair = Option<(usize, String, String)>;

/// Pairs up overlapping listeners. Each listener that overlaps with any other gets a pair.
fn pair(count: usize, overlap: impl Fn(usize, usize) -> Option<(String, String)>) -> Vec<Pair> {
    let mut pairs: Vec<Pair> = vec![None; count];
    for one in 0..count {
        if pairs.get(one).is_some_and(Option::is_some) {
            continue;
        }
        for other in one + 1..count {
            if pairs.get(other).is_some_and(Option::is_some) {
                continue;
            }
            if let Some((mine, theirs)) = overlap(one, other) {
                for (index, pair) in [
                    (one, (other, mine.clone(), theirs.clone())),
                    (other, (one, theirs, mine)),
                ] {
                    if let Some(slot) = pairs.get_mut(index) {
                        *slot = Some(pair);
                    }
                }
            }
        }
    }
    // These overlap only with listeners that already have a pair.
    for (one, pair) in pairs.iter_mut().enumerate().filter(|(_, pair)| pair.is_none()) {
        let mut others = (0..count).filter(|other| *other != one);
        *pair = others.find_map(|other| overlap(one, other).map(|(mine, theirs)| (other, mine, theirs)));
    }
    pairs
}

fn record_overlaps(
    candidates: &[ListenerCandidate<'_>],
    overlaps: &mut [Option<Overlap>],
    pairs: Vec<Pair>,
    reason: &'static str,
    certificates: bool,
) {
    for (overlap, pair) in overlaps.iter_mut().zip(pairs) {
        let Some((other, mine, theirs)) = pair else { continue };
        let other = candidates
            .get(other)
            .map(ListenerCandidate::ir_name)
            .unwrap_or_default();
        let message = if certificates {
            format!(
                "the certificate name {mine} overlaps with {theirs} of listener {other}; HTTP/2 clients that reuse a \
                 connection across the two get status 421 and must open a new one"
            )
        } else {
            format!(
                "the hostname {mine} overlaps with {theirs} of listener {other}; clients may reuse a connection to \
                 one for requests to the other"
            )
        };
        *overlap = Some(Overlap {
            reason,
            message,
            of_certificates: certificates,
        });
    }
}

/// Certificates from an SDS server can't be inspected, so they may overlap with anything their listener's hostname
/// matches.
fn record_sds_overlaps<'c, 'a: 'c>(
    candidates: &'c [ListenerCandidate<'a>],
    overlaps: &mut [Option<Overlap>],
    https_pair_on_same_port: &impl Fn(usize, usize) -> Option<(&'c ListenerCandidate<'a>, &'c ListenerCandidate<'a>)>,
) {
    for (index, overlap) in overlaps.iter_mut().enumerate() {
        let Some(own) = candidates.get(index) else { continue };
        let mut others = (0..candidates.len())
            .filter(|other| *other != index)
            .filter_map(|other| https_pair_on_same_port(index, other));
        let shares = others.any(|(_, other)| {
            let hostname = other.listener.hostname.as_deref();
            own.spec.tls.has_sds_certificate
                || other.spec.tls.has_sds_certificate
                    && (hostname.is_none()
                        || own
                            .spec
                            .tls
                            .dns_names
                            .iter()
                            .any(|name| hostnames::overlap(hostname, Some(name))))
        });
        if shares {
            *overlap = Some(Overlap {
                reason: "SDSCertificateOpaque",
                message:
                    "a certificate on this port comes from an SDS server, so its names are unknown; HTTP/2 clients \
                     that reuse a connection across listeners get status 421 and must open a new one"
                        .to_owned(),
                of_certificates: true,
            });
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
    use crate::listeners::tls::Termination;
    use crate::parent::Parent;

    struct Case(usize, &'static str, &'static [&'static str], bool);

    fn overlap_reasons(cases: &[Case], merged: bool) -> Vec<Option<(&'static str, bool)>> {
        let (gateway, parent) = (Gateway::default(), Parent::gateway(ObjectKey::new("infra", "edge")));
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
            .map(|it| it.as_ref().map(|it| (it.reason, it.of_certificates)))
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
