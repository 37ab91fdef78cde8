//! Keeps kustomize and Helm off the network: with their environment everywhere, and with a seccomp filter on Linux.

use std::process::Command;

use gateway_tree::render::tool::NetworkAccess;

/// Nothing can listen on port 0.
const UNUSABLE_PROXY: &str = "http://127.0.0.1:0";

/// The protocols of Git that read no local path and run no command from a URL.
const GIT_PROTOCOLS: [&str; 4] = ["https", "http", "ssh", "git"];

const EMPTY_FILE: &str = if cfg!(windows) { "NUL" } else { "/dev/null" };

/// Sets the environment of `command`. Go programs use no proxy for loopback addresses, so this can't block those.
pub(super) fn restrict_environment(command: &mut Command, network: NetworkAccess) {
    // Some builds of kubectl contact the cluster before every command.
    command.env("KUBECONFIG", EMPTY_FILE);
    // The index of a chart repository can name a URL that starts a downloader plugin.
    command.env("HELM_PLUGINS", EMPTY_FILE);
    if network == NetworkAccess::Allowed {
        let mut protocols = GIT_PROTOCOLS.to_vec();
        // The user's own setting can only narrow the list.
        if let Ok(user_protocols) = std::env::var("GIT_ALLOW_PROTOCOL") {
            protocols.retain(|protocol| user_protocols.split(':').any(|allowed| allowed == *protocol));
        }
        command.env("GIT_ALLOW_PROTOCOL", protocols.join(":"));
        return;
    }
    command.env("GIT_ALLOW_PROTOCOL", "none");
    for name in [
        "HTTP_PROXY",
        "HTTPS_PROXY",
        "ALL_PROXY",
        "http_proxy",
        "https_proxy",
        "all_proxy",
    ] {
        command.env(name, UNUSABLE_PROXY);
    }
    command.env_remove("NO_PROXY").env_remove("no_proxy");
}

/// Makes the kernel deny sockets to `command` and its children, and end it if the plugin is killed. This needs no
/// privileges. If the kernel refuses the filter, the command doesn't start.
///
/// The kernel also ends the command when the thread that started it ends, so that thread has to wait for it.
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
#[expect(unsafe_code, reason = "the standard library can't install a seccomp filter")]
pub(super) fn deny_sockets(command: &mut Command) {
    use std::os::unix::process::CommandExt as _;

    use libc::{BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET, BPF_W, c_ulong};

    /// `AUDIT_ARCH_X86_64` or `AUDIT_ARCH_AARCH64`.
    const ARCHITECTURE: u32 = if cfg!(target_arch = "x86_64") {
        0xC000_003E
    } else {
        0xC000_00B7
    };
    /// The system calls of the x32 ABI have their own numbers, from this one.
    const FIRST_OF_X32: u32 = 0x4000_0000;
    /// The offsets of two fields in `seccomp_data`.
    const NUMBER_FIELD: u32 = 0;
    const ARCHITECTURE_FIELD: u32 = 4;
    const UNUSED: c_ulong = 0;
    const ENABLED: c_ulong = 1;

    // A comparison skips `jt` instructions if it is true.
    let instruction = |code: u32, k: u32, jt: u8| libc::sock_filter {
        code: code as u16,
        jt,
        jf: 0,
        k,
    };
    let mut filter = [
        instruction(BPF_LD | BPF_W | BPF_ABS, ARCHITECTURE_FIELD, 0),
        instruction(BPF_JMP | BPF_JEQ, ARCHITECTURE, 1),
        instruction(BPF_RET, libc::SECCOMP_RET_KILL_PROCESS, 0),
        instruction(BPF_LD | BPF_W | BPF_ABS, NUMBER_FIELD, 0),
        instruction(BPF_JMP | BPF_JGE, FIRST_OF_X32, 3),
        instruction(BPF_JMP | BPF_JEQ, libc::SYS_socket as u32, 2),
        // io_uring can create sockets too.
        instruction(BPF_JMP | BPF_JEQ, libc::SYS_io_uring_setup as u32, 1),
        instruction(BPF_RET, libc::SECCOMP_RET_ALLOW, 0),
        instruction(BPF_RET, libc::SECCOMP_RET_ERRNO | libc::EACCES as u32, 0),
    ];
    let install = move || {
        let program = libc::sock_fprog {
            len: filter.len() as u16,
            filter: filter.as_mut_ptr(),
        };
        // SAFETY: the only pointer is to `program`, which the kernel copies with its filter during the call.
        let is_installed = unsafe {
            // The filter doesn't depend on this call, so its result is ignored.
            libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL as c_ulong, UNUSED, UNUSED, UNUSED);
            libc::prctl(libc::PR_SET_NO_NEW_PRIVS, ENABLED, UNUSED, UNUSED, UNUSED) == 0
                && libc::prctl(
                    libc::PR_SET_SECCOMP,
                    c_ulong::from(libc::SECCOMP_MODE_FILTER),
                    &raw const program,
                ) == 0
        };
        // The kernel's own error can be EACCES, which would look like a tool that isn't installed.
        if is_installed {
            Ok(())
        } else {
            Err(std::io::Error::from_raw_os_error(libc::ENOSYS))
        }
    };
    // SAFETY: `install` only makes system calls. It neither allocates nor locks, so it may run between fork and exec.
    unsafe { command.pre_exec(install) };
}

/// Other systems have only [`restrict_environment`].
#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
pub(super) fn deny_sockets(_: &mut Command) {}
