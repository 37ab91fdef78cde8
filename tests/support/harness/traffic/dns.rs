//! A DNS server on loopback that resolves every name to one address.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tokio::net::UdpSocket;
use tokio::task::JoinHandle;

/// The server. It stops when it is dropped.
#[derive(Debug)]
pub struct DnsServer {
    /// Its UDP port.
    pub port: u16,
    address: Arc<AtomicU32>,
    task: JoinHandle<()>,
}

impl DnsServer {
    /// Starts one whose A records have `address` and a TTL of one second.
    ///
    /// # Panics
    /// When loopback has no free port.
    pub async fn start(address: Ipv4Addr) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("loopback has a free port");
        let port = socket.local_addr().expect("a bound socket has an address").port();
        let address = Arc::new(AtomicU32::new(address.into()));
        let current = Arc::clone(&address);
        let task = tokio::spawn(async move {
            let mut query = [0; 512];
            while let Ok((_, from)) = socket.recv_from(&mut query).await {
                if let Some(response) = response(&query, current.load(Ordering::SeqCst)) {
                    let _ = socket.send_to(&response, from).await;
                }
            }
        });
        Self { port, address, task }
    }

    /// Changes the records.
    pub fn resolve_to(&self, address: Ipv4Addr) {
        self.address.store(address.into(), Ordering::SeqCst);
    }
}

impl Drop for DnsServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The response to `query`: one record if it is for type A, else none.
fn response(query: &[u8], address: u32) -> Option<Vec<u8>> {
    let (header, rest) = query.split_at_checked(12)?;
    // The name ends with a zero. The type and the class follow it.
    let name_length = rest.iter().position(|byte| *byte == 0)?;
    let question = rest.get(..name_length + 5)?;
    let is_for_a = question.ends_with(&[0, 1, 0, 1]);

    let query_id = header.get(..2)?;
    let mut response = query_id.to_vec();
    // The flags of a successful response, then the numbers of questions, answers and two other kinds of records.
    response.extend([0x81, 0x80, 0, 1, 0, u8::from(is_for_a), 0, 0, 0, 0]);
    response.extend(question);
    if is_for_a {
        // A pointer to the question's name, type A, class IN, a TTL of one second, and the address's length.
        response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4]);
        response.extend(address.to_be_bytes());
    }
    Some(response)
}
