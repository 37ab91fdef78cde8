//! What the commands report about listeners that share a port.

use gateway_pipeline_tests::samples::shared_ports::{HTTPS, manifests};

use crate::features::offline::plugin_output;

#[test]
fn status_explain_and_analyze_show_the_warning_condition_of_a_policy() {
    let manifests = manifests([HTTPS; 2], ("", "path: {}"), "proxyProtocol: {optional: true}");
    for command in [
        &["status", "-A"][..],
        &["explain", "clienttrafficpolicy/shop", "-n", "shop"],
        &["analyze"],
    ] {
        let (_, output) = plugin_output(command, &manifests);
        assert!(output.contains("EGX-2270"), "{command:?}: {output}");
    }
}
