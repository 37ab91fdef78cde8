//! The part of RFC 6455 that an echo of one short message needs.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The sample key of the RFC, which every client here sends.
pub(super) const KEY: &str = "dGhlIHNhbXBsZSBub25jZQ==";
/// The server's response to [`KEY`].
pub(super) const ACCEPT: &str = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=";

const TEXT: u8 = 0x81;
const CLOSE: u8 = 0x88;
const MASKED: u8 = 0x80;

/// Sends a message, reads its echo, and closes the WebSocket cleanly.
pub(super) async fn converse(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    for (opcode, payload) in [(TEXT, *b"hi"), (CLOSE, 1000_u16.to_be_bytes())] {
        // A mask of zeros leaves the payload as it is.
        stream
            .write_all(&[[opcode, MASKED | 2, 0, 0, 0, 0].as_slice(), &payload].concat())
            .await?;
        stream.flush().await?;
        let mut echo = [0; 4];
        stream.read_exact(&mut echo).await?;
        if !echo.ends_with(&payload) {
            return Err(io::ErrorKind::InvalidData.into());
        }
    }
    // The server closes the connection first.
    let _ = stream.read(&mut [0]).await;
    Ok(())
}

/// Echoes the frames of [`converse`], and closes the connection after the close frame.
pub(super) async fn echo(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    loop {
        let mut frame = [0; 8];
        stream.read_exact(&mut frame).await?;
        let [opcode, .., first, second] = frame;
        stream.write_all(&[opcode, 2, first, second]).await?;
        if opcode == CLOSE {
            return stream.shutdown().await;
        }
    }
}
