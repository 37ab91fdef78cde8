//! Compiles the agent's gRPC API and those of the servers it calls, without protoc. It runs no other program and reads
//! only this folder.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed=gateway");
    println!("cargo::rerun-if-changed=envoygateway");
    println!("cargo::rerun-if-changed=opentelemetry");
    if let Err(reason) = compile() {
        println!("cargo::error={reason}");
    }
}

/// Generates the messages, the client and the server.
fn compile() -> Result<(), String> {
    // An extension server implements only the hooks that it needs.
    let hooks = protox::compile(["envoygateway/extension.proto"], ["."]).map_err(|error| format!("{error:?}"))?;
    let settings = tonic_prost_build::configure().build_transport(false).bytes(".envoygateway");
    settings.generate_default_stubs(true).compile_fds(hooks).map_err(|error| error.to_string())?;

    let apis = [
        "gateway/agent/v1/agent.proto",
        "gateway/agent/v1/inspect.proto",
        "envoygateway/remote_infra.proto",
        "opentelemetry/logs.proto",
    ];
    let descriptors = protox::compile(apis, ["."]).map_err(|error| format!("{error:?}"))?;
    let settings = tonic_prost_build::configure().build_transport(false).bytes(".envoygateway").bytes(".opentelemetry");
    // It holds a private key.
    let settings = settings.skip_debug([".gateway.agent.v1.ClientTls"]);
    // Equal requests must have equal bytes.
    settings.btree_map(".envoygateway.remoteinfra").compile_fds(descriptors).map_err(|error| error.to_string())
}
