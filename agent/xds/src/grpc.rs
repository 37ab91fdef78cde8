//! The gRPC framing of an xDS stream. tonic's codec copies each response into a buffer of the stream, and keeps buffers
//! of the largest request and response for as long as the stream is open. An idle stream here keeps none.

use std::convert::Infallible;

use axum::body::{Body, BodyDataStream};
use axum::response::Response;
use bytes::{Buf as _, Bytes};
use futures::{Stream, StreamExt as _, stream};
use http_body_util::StreamBody;
use hyper::HeaderMap;
use hyper::body::Frame;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use prost::Message;
use tokio::sync::mpsc;
use tonic::Status;

/// The most memory that is reserved for a request before its bytes arrive.
const RESERVED: usize = 1 << 20;

/// The messages of a request body, each of at most `limit` bytes. They end when the connection does.
pub(crate) fn requests<R: Message + Default>(body: Body, limit: usize) -> impl Stream<Item = Result<R, Status>> {
    let reader = Reader {
        data: body.into_data_stream(),
        rest: Bytes::new(),
    };
    stream::unfold(reader, move |mut reader| async move {
        Some((reader.message(limit).await?, reader))
    })
}

struct Reader {
    data: BodyDataStream,
    /// What has arrived of the next message.
    rest: Bytes,
}

impl Reader {
    /// The next message; `None` if the body ends before it does.
    async fn message<R: Message + Default>(&mut self, limit: usize) -> Option<Result<R, Status>> {
        // Each message has a prefix of five bytes: a compression flag and its length.
        let prefix: [u8; 5] = self.read(5).await?.try_into().ok()?;
        let [compressed, length @ ..] = prefix;
        let length = usize::try_from(u32::from_be_bytes(length)).ok()?;
        if compressed != 0 {
            return Some(Err(Status::unimplemented("compressed requests are not supported")));
        }
        if length > limit {
            return Some(Err(Status::resource_exhausted(format!(
                "the request has {length} bytes, and the limit is {limit}: raise xdsServer.maxReceiveMessageSize"
            ))));
        }
        let decoded = R::decode(self.read(length).await?.as_slice());
        Some(decoded.map_err(|error| Status::invalid_argument(error.to_string())))
    }

    /// The next `length` bytes; `None` if the body ends first.
    async fn read(&mut self, length: usize) -> Option<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length.min(RESERVED));
        while bytes.len() < length {
            if self.rest.is_empty() {
                // An error is a broken connection. The proxy reconnects, as after the end of the body.
                self.rest = self.data.next().await?.ok()?;
            }
            let taken = self.rest.len().min(length - bytes.len());
            bytes.extend_from_slice(self.rest.get(..taken)?);
            self.rest.advance(taken);
        }
        if self.rest.is_empty() {
            // Even an empty slice keeps the connection's read buffer alive.
            self.rest = Bytes::new();
        }
        Some(bytes)
    }
}

/// The response that sends the pieces of each message that arrives in `outgoing`, and then the status.
pub(crate) fn response<M>(outgoing: mpsc::Receiver<Result<M, Status>>) -> Response
where
    M: Iterator<Item = Bytes> + Send + 'static,
{
    let writer = Writer { outgoing, pieces: None };
    // The state is `None` after the trailers.
    let frames = stream::unfold(Some(writer), |writer| async move {
        let mut writer = writer?;
        let frame = writer.next_frame().await;
        if frame.is_trailers() {
            Some((frame, None))
        } else {
            Some((frame, Some(writer)))
        }
    });
    let mut response = Response::new(Body::new(StreamBody::new(frames.map(Ok::<_, Infallible>))));
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

struct Writer<M> {
    outgoing: mpsc::Receiver<Result<M, Status>>,
    /// What is left of the message that is being sent.
    pieces: Option<M>,
}

impl<M: Iterator<Item = Bytes>> Writer<M> {
    /// The next piece of a message, or the trailers that end the response.
    async fn next_frame(&mut self) -> Frame<Bytes> {
        loop {
            if let Some(pieces) = &mut self.pieces
                && let Some(piece) = pieces.next()
            {
                return Frame::data(piece);
            }
            // An idle stream must not keep the memory of its last message.
            self.pieces = None;
            match self.outgoing.recv().await {
                Some(Ok(message)) => self.pieces = Some(message),
                Some(Err(status)) => return trailers(&status),
                None => return trailers(&Status::ok("")),
            }
        }
    }
}

fn trailers(status: &Status) -> Frame<Bytes> {
    let mut trailers = HeaderMap::new();
    // The code is added first, and only details can be invalid.
    drop(status.add_header(&mut trailers));
    Frame::trailers(trailers)
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    async fn read(bytes: &[u8], size: usize) -> Vec<Result<String, Code>> {
        let chunks: Vec<_> = bytes
            .chunks(size)
            .map(|chunk| Ok::<_, Infallible>(chunk.to_vec()))
            .collect();
        requests(Body::from_stream(stream::iter(chunks)), 9)
            .map(|request| request.map_err(|status| status.code()))
            .take(2)
            .collect()
            .await
    }

    #[tokio::test]
    async fn messages_are_read_however_they_are_split() {
        for size in 1..16 {
            assert_eq!(
                read(b"\0\0\0\0\x04\x0a\x02hi\0\0\0\0\0", size).await,
                [Ok("hi".into()), Ok(String::new())]
            );
        }
    }

    #[tokio::test]
    async fn a_bad_message_is_an_error_and_a_cut_one_is_the_end() {
        assert_eq!(read(b"\0\xff\xff\xff\xff", 9).await, [Err(Code::ResourceExhausted)]);
        assert_eq!(read(b"\x01\0\0\0\0", 9).await, [Err(Code::Unimplemented)]);
        assert_eq!(read(b"\0\0\0\0\x01\x0a", 9).await, [Err(Code::InvalidArgument)]);
        assert_eq!(read(b"\0\0\0\0\x04\x0a", 9).await, []);
    }
}
