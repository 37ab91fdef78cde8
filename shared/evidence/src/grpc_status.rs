//! The status codes of gRPC.

/// The names of the statuses, by number.
const NAMES: &str = "OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED \
                     RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE \
                     DATA_LOSS UNAUTHENTICATED";

/// The name of `status`; `None` if gRPC doesn't define it.
pub fn name(status: u32) -> Option<&'static str> {
    NAMES.split(' ').nth(usize::try_from(status).ok()?)
}

/// Whether `status` blames the server: UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE or DATA_LOSS.
pub const fn is_server_error(status: u32) -> bool {
    matches!(status, 2 | 4 | 13..=15)
}
