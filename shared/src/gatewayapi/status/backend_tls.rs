//! The conditions of a BackendTLSPolicy at one ancestor: `Accepted` and `ResolvedRefs`.

use crate::api::kubernetes::condition::Condition;
use crate::gatewayapi::policies::attachment::decision::PolicyDecision;
use crate::status::{fails, holds};

const ACCEPTED: &str = "Accepted";
const RESOLVED_REFS: &str = "ResolvedRefs";

/// The conditions of one decision.
pub(super) fn conditions(decision: &PolicyDecision, generation: i64) -> Vec<Condition> {
    let Some(fault) = decision.faults.first() else {
        return vec![
            holds(RESOLVED_REFS, RESOLVED_REFS, "the authorities it names are there", generation),
            holds(ACCEPTED, ACCEPTED, "the backend is spoken to by TLS and its certificate is checked", generation),
        ];
    };
    let words = fault.to_string();
    // For a bad CA reference, the Gateway API defines one reason for `Accepted` and another for `ResolvedRefs`.
    let of_reference = match fault.reason {
        "InvalidCACertificateKind" => "InvalidKind",
        "InvalidCACertificateRef" | "NoValidCACertificate" | "RefNotPermitted" => "InvalidCACertificateRef",
        reason => return vec![fails(ACCEPTED, reason, words, generation)],
    };
    vec![
        fails(ACCEPTED, "NoValidCACertificate", words.clone(), generation),
        fails(RESOLVED_REFS, of_reference, words, generation),
    ]
}
