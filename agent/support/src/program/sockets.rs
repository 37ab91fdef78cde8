//! Listening sockets that work in IPv4, IPv6 and dual-stack networks.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;

/// All addresses of both IP families.
pub const ANY: IpAddr = IpAddr::V6(Ipv6Addr::UNSPECIFIED);

/// The length of the accept queue.
const BACKLOG: i32 = 1024;

/// Listens on `address`. [`ANY`] accepts IPv4 too, and only IPv4 where the kernel has no IPv6.
///
/// # Errors
/// When the address can't be bound.
pub async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    if address.ip() != ANY {
        return TcpListener::bind(address).await;
    }
    match dual_stack(address) {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await
        }
        bound => bound,
    }
}

fn dual_stack(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::IPV6, Type::STREAM, None)?;
    socket.set_only_v6(false)?;
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn wildcard_socket_accepts_ipv4_and_is_dual_stack_if_the_kernel_has_ipv6() {
        let listener = listen(SocketAddr::new(ANY, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
        let has_ipv6 = TcpListener::bind((ANY, 0)).await.is_ok();
        assert_eq!(listener.local_addr().unwrap().is_ipv6(), has_ipv6);
        assert_eq!(
            listen(SocketAddr::new(ANY, port)).await.unwrap_err().kind(),
            io::ErrorKind::AddrInUse
        );
    }
}
