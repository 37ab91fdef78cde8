//! The agent's gRPC API and those of the servers it calls, generated from the `.proto` files of this crate.

/// Version 1 of the API.
#[expect(
    missing_docs,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    unused_qualifications,
    reason = "generated code"
)]
pub mod v1 {
    tonic::include_proto!("gateway.agent.v1");

    impl core::fmt::Debug for ClientTls {
        /// Leaves out the private key.
        fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
            f.debug_struct("ClientTls").field("insecure", &self.insecure).finish_non_exhaustive()
        }
    }
}

/// The API of extension servers.
#[expect(
    missing_docs,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    unused_qualifications,
    reason = "generated code"
)]
pub mod extension {
    tonic::include_proto!("envoygateway.extension");
}

/// The API of a remote infrastructure provider.
#[expect(
    missing_docs,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    unused_qualifications,
    reason = "generated code"
)]
pub mod remote_infra {
    tonic::include_proto!("envoygateway.remoteinfra");
}

/// The logs that proxies send.
#[expect(
    missing_docs,
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    unused_qualifications,
    reason = "generated code"
)]
pub mod logs {
    tonic::include_proto!("opentelemetry.proto.collector.logs.v1");
}
