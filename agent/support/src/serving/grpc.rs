//! Runs a gRPC server.

use std::io;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{Stream, TryStreamExt as _};
use tonic::transport::Error;
use tonic::transport::server::Router;

use super::connection::Connection;

/// Serves `incoming` until `shutdown` is ready, and then waits for the open connections to end.
///
/// # Errors
/// When the transport fails as a whole; a broken connection is no error.
pub fn serve<C: Into<Connection> + 'static>(
    server: Router,
    incoming: impl Stream<Item = io::Result<C>> + Send + 'static,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> BoxFuture<'static, Result<(), Error>> {
    serve_boxed(server, Box::pin(incoming.map_ok(C::into)), Box::pin(shutdown))
}

fn serve_boxed(
    server: Router,
    incoming: BoxStream<'static, io::Result<Connection>>,
    shutdown: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(server.serve_with_incoming_shutdown(incoming, shutdown))
}
