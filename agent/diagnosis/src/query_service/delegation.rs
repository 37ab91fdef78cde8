//! Implements the trait of a gRPC service with the service's own `async` methods.
//!
//! `#[tonic::async_trait]` adds lifetime bounds to each method. Under such bounds the compiler doesn't cache that a type
//! is `Send`, and checks all types of a translation again for each method. That doubles the build time of this crate.

/// Expands to trait methods that call the inherent methods of `$service` with the same names.
macro_rules! delegate_methods {
    ($service:ty: $($method:ident($request:ty) -> $response:ty;)+) => {$(
        fn $method<'service, 'future>(
            &'service self,
            request: tonic::Request<$request>,
        ) -> futures::future::BoxFuture<'future, Result<tonic::Response<$response>, tonic::Status>>
        where
            'service: 'future,
            Self: 'future,
        {
            // The future is checked here, where there are no bounds.
            fn boxed(
                service: &$service,
                request: tonic::Request<$request>,
            ) -> futures::future::BoxFuture<'_, Result<tonic::Response<$response>, tonic::Status>> {
                Box::pin(service.$method(request))
            }
            boxed(self, request)
        }
    )+};
}

pub(super) use delegate_methods;
