//! Steers the new TCP connections of shared ports to one process.
//!
//! Two Envoys share a port with `SO_REUSEPORT`, and each socket has its own queue. When a socket closes, the kernel
//! resets the connections in its queue and those in their handshake. So it must have stopped getting any before that.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader};
use std::os::fd::{AsRawFd as _, OwnedFd, RawFd};

use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use tracing::warn;

/// The state of a listening socket in `/proc/net/tcp`.
const LISTENING: &str = "0A";
/// The BPF instruction that returns a constant: `BPF_RET | BPF_K`.
const RETURN: u16 = 0x06;
/// For an index that no socket has, the kernel balances connections as usual.
const NO_SOCKET: u32 = u32::MAX;

/// While it exists, one process gets all new connections of the ports that it shares with older processes.
#[derive(Default)]
pub(super) struct ConnectionSteering {
    /// One socket of the process for each such port.
    sockets: Vec<OwnedFd>,
    /// The inodes of the older processes' sockets.
    bypassed: Vec<String>,
}

impl ConnectionSteering {
    /// Steers connections to the process `pid`.
    ///
    /// # Errors
    /// When the system doesn't give us the sockets of that process.
    pub(super) fn to(pid: u32) -> io::Result<Self> {
        let id = Pid::from_raw(pid.cast_signed()).ok_or(io::ErrorKind::InvalidInput)?;
        let process = pidfd_open(id, PidfdFlags::empty())?;
        let descriptors = socket_descriptors(pid)?;

        let mut steering = Self::default();
        for mut inodes in listening_sockets()?.into_values() {
            let Some(descriptor) = inodes.iter().find_map(|inode| descriptors.get(inode)) else {
                continue;
            };
            inodes.retain(|inode| !descriptors.contains_key(inode));
            if inodes.is_empty() {
                continue;
            }
            let socket = pidfd_getfd(&process, *descriptor, PidfdGetfdFlags::empty())?;
            // A port's sockets are numbered in the order in which they began to listen: see socket(7).
            select_socket(&socket, u32::try_from(inodes.len()).unwrap_or(NO_SOCKET))?;
            steering.sockets.push(socket);
            steering.bypassed.extend(inodes);
        }
        Ok(steering)
    }

    /// Whether an older process may still listen on one of the ports.
    pub(super) fn is_needed(&self) -> bool {
        match listening_sockets() {
            Ok(sockets) => sockets.values().flatten().any(|inode| self.bypassed.contains(inode)),
            Err(_) => true,
        }
    }
}

impl Drop for ConnectionSteering {
    fn drop(&mut self) {
        for socket in &self.sockets {
            if let Err(error) = select_socket(socket, NO_SOCKET) {
                warn!(%error, "can't restore the balancing of a port; one Envoy worker may get all its connections");
            }
        }
    }
}

/// The file descriptors of the sockets of a process, by inode.
fn socket_descriptors(pid: u32) -> io::Result<BTreeMap<String, RawFd>> {
    let mut descriptors = BTreeMap::new();
    for entry in std::fs::read_dir(format!("/proc/{pid}/fd"))? {
        let entry = entry?;
        // The process may have closed it meanwhile.
        let Ok(target) = std::fs::read_link(entry.path()) else {
            continue;
        };
        if let Some(inode) = target.to_string_lossy().strip_prefix("socket:[")
            && let Ok(descriptor) = entry.file_name().to_string_lossy().parse()
        {
            descriptors.insert(inode.trim_end_matches(']').to_owned(), descriptor);
        }
    }
    Ok(descriptors)
}

/// The inodes of all listening TCP sockets, by address and port.
fn listening_sockets() -> io::Result<BTreeMap<String, Vec<String>>> {
    let mut sockets: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for path in ["/proc/net/tcp", "/proc/net/tcp6"] {
        let table = match File::open(path) {
            Ok(table) => table,
            // The system lacks this IP family.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(error),
        };
        for line in BufReader::new(table).lines().skip(1) {
            let line = line?;
            let columns: Vec<&str> = line.split_whitespace().collect();
            // Listening sockets come first.
            let &[_, address, _, LISTENING, _, _, _, _, _, inode, ..] = columns.as_slice() else {
                break;
            };
            sockets.entry(address.to_owned()).or_default().push(inode.to_owned());
        }
    }
    Ok(sockets)
}

/// Gives all new connections of the port of `socket` to that port's socket with this `index`.
#[expect(unsafe_code, reason = "neither rustix nor socket2 has this socket option")]
fn select_socket(socket: &OwnedFd, index: u32) -> io::Result<()> {
    let mut instruction = libc::sock_filter {
        code: RETURN,
        jt: 0,
        jf: 0,
        k: index,
    };
    let program = libc::sock_fprog {
        len: 1,
        filter: &raw mut instruction,
    };
    let length = libc::socklen_t::try_from(size_of_val(&program)).map_err(io::Error::other)?;
    // SAFETY: `program` has `length` bytes and points to one instruction. The kernel copies both during the call.
    let result = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_ATTACH_REUSEPORT_CBPF,
            (&raw const program).cast(),
            length,
        )
    };
    if result == 0 {
        Ok(())
    } else {
        Err(io::Error::last_os_error())
    }
}
