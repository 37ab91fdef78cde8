//! The requests of an xDS stream are the same however its bytes are split, and an error that quotes them reaches the
//! proxy as a gRPC status. The first byte is the size of the pieces.

#![no_main]

#[path = "../../../../agent/xds/src/grpc.rs"]
mod grpc;

use std::convert::Infallible;
use std::iter::Once;
use std::pin::pin;

use axum::body::Body;
use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, stream};
use http_body_util::BodyExt as _;
use tokio::sync::mpsc;
use tonic::Status;

const LIMIT: usize = 1024;

/// The messages up to the first error, which ends a stream.
fn read(bytes: &[u8], piece_size: usize) -> (Vec<Vec<u8>>, Option<Status>) {
    let pieces: Vec<_> = bytes
        .chunks(piece_size)
        .map(|piece| Ok::<_, Infallible>(piece.to_vec()))
        .collect();
    let mut requests = pin!(grpc::requests::<Vec<u8>>(
        Body::from_stream(stream::iter(pieces)),
        LIMIT
    ));
    let mut messages = Vec::new();
    loop {
        match requests.next().now_or_never().expect("all bytes have arrived") {
            Some(Ok(message)) => messages.push(message),
            Some(Err(status)) => return (messages, Some(status)),
            None => return (messages, None),
        }
    }
}

/// The status that a proxy gets after the response `body`.
fn respond(body: &[u8], status: Status) -> Option<Status> {
    let (sender, receiver) = mpsc::channel::<Result<Once<Bytes>, Status>>(2);
    sender
        .try_send(Ok(std::iter::once(Bytes::copy_from_slice(body))))
        .unwrap();
    sender.try_send(Err(status)).unwrap();
    let response = grpc::response(receiver)
        .into_body()
        .collect()
        .now_or_never()
        .unwrap()
        .unwrap();
    let status = Status::from_header_map(response.trailers()?);
    assert_eq!(response.to_bytes(), body);
    status
}

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Some((piece_size, bytes)) = input.split_first() else {
        return;
    };
    let (messages, error) = read(bytes, usize::MAX);
    let (split_messages, split_error) = read(bytes, usize::from(*piece_size) + 1);
    assert_eq!(
        (&messages, error.as_ref().map(Status::code)),
        (&split_messages, split_error.map(|status| status.code()))
    );
    assert!(messages.iter().all(|message| message.len() <= LIMIT));

    let last = messages.last().map_or(&[][..], Vec::as_slice);
    let status = error.unwrap_or_else(|| Status::invalid_argument(String::from_utf8_lossy(last)));
    assert_eq!(
        respond(last, status.clone()).map(|status| status.code()),
        Some(status.code())
    );
});
