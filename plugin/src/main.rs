//! The program: hands the process's arguments, environment and streams to the library and exits with its answer.

use std::process::ExitCode;

/// Translation makes many small allocations, and musl's allocator is slow at them.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    drop_empty_entries_of_no_proxy();
    kubectl_gateway::render::use_local_time_zone();
    kubectl_gateway::installation::version::set_build_version(gateway_build_version::build_version!());
    kubectl_gateway::main().into()
}

/// kube refuses every kubeconfig if `NO_PROXY` has an empty entry, which `NO_PROXY=$NO_PROXY,host` often leaves.
#[expect(unsafe_code, reason = "kube reads the variable itself")]
fn drop_empty_entries_of_no_proxy() {
    for name in ["NO_PROXY", "no_proxy"] {
        let Ok(list) = std::env::var(name) else { continue };
        let entries: Vec<&str> = list
            .split(',')
            .map(str::trim)
            .filter(|entry| !entry.is_empty())
            .collect();
        // SAFETY: the process has no other thread yet.
        unsafe { std::env::set_var(name, entries.join(",")) };
    }
}
