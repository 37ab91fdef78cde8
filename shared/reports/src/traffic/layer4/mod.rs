//! The traffic of TCP, TLS and UDP Routes.

mod backends;
pub(crate) mod tcp;
pub(crate) mod udp;
