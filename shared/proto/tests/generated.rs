//! Checks that the files in `src/generated` match the `.proto` files. `make generate` writes them, without protoc.

use std::error::Error;
use std::fs;
use std::path::Path;

const HEADER: &str = "//! Generated from the `.proto` files by `make generate`. Do not edit.\n\n";

/// The output for each protobuf package, and the module that it becomes.
const MODULES: [(&str, &str); 5] = [
    ("envoygateway.extension", "extension"),
    ("envoygateway.remoteinfra", "remote_infra"),
    ("gateway.agent.v1", "v1"),
    ("opentelemetry.proto.collector.logs.v1", "logs"),
    ("request_log/opentelemetry.proto.collector.logs.v1", "request_log"),
];

/// Writes the messages, the client and the server of each package into `output`.
fn generate(output: &Path) -> Result<(), Box<dyn Error>> {
    let settings = || {
        tonic_prost_build::configure()
            .out_dir(output)
            .build_transport(false)
            .bytes(".envoygateway")
    };

    let hooks = protox::compile(["envoygateway/extension.proto"], ["."])?;
    // An extension server implements only the hooks that it needs.
    settings().generate_default_stubs(true).compile_fds(hooks)?;

    let apis = [
        "gateway/agent/v1/agent.proto",
        "gateway/agent/v1/inspect.proto",
        "envoygateway/remote_infra.proto",
        "opentelemetry/logs.proto",
    ];
    settings()
        .bytes(".opentelemetry")
        // It holds a private key.
        .skip_debug([".gateway.agent.v1.ClientTls"])
        // Equal requests must have equal bytes.
        .btree_map(".envoygateway.remoteinfra")
        .compile_fds(protox::compile(apis, ["."])?)?;

    // It has the package of logs.proto.
    let own_folder = output.join("request_log");
    fs::create_dir_all(&own_folder)?;
    settings()
        .out_dir(own_folder)
        .bytes(".opentelemetry")
        .build_client(false)
        .compile_fds(protox::compile(["opentelemetry/request_log.proto"], ["."])?)?;
    Ok(())
}

#[test]
fn generated_code_matches_the_proto_files() {
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join("protos");
    fs::create_dir_all(&output).unwrap();
    generate(&output).unwrap();

    for (package, module) in MODULES {
        let code = fs::read_to_string(output.join(format!("{package}.rs"))).unwrap();
        gateway_bless::assert_generated(format!("src/generated/{module}.rs"), &format!("{HEADER}{code}"));
    }
}
