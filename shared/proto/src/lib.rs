//! The agent's gRPC API and those of the servers it calls, generated from the `.proto` files of this crate.

#[rustfmt::skip]
#[expect(
    missing_docs,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    unused_qualifications,
    reason = "generated code"
)]
mod generated {
    pub mod extension;
    pub mod logs;
    pub mod remote_infra;
    pub mod request_log;
    pub mod v1;
}

/// The API of extension servers.
pub use generated::extension;
/// The released types for the logs that proxies send, without the attributes of an entry.
pub use generated::logs;
/// The API of a remote infrastructure provider.
pub use generated::remote_infra;
/// The request log that proxies send.
pub use generated::request_log;
/// Version 1 of the agent's API.
pub use generated::v1;

impl core::fmt::Debug for v1::ClientTls {
    /// Leaves out the private key.
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("ClientTls")
            .field("insecure", &self.insecure)
            .finish_non_exhaustive()
    }
}
