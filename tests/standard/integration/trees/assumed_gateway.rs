//! A Gateway that the files lack is unknown in every view.

use gateway_plugin_input::exit::Exit;

use super::{ROUTE, Repository, SERVICE, joined};
use crate::plugin::run_plugin_utf8;

#[test]
fn assumed_gateway_is_unknown_in_status_explain_and_graph() {
    let manifests = joined(&[ROUTE, SERVICE]);
    let repository = Repository::with(&[("all.yaml", &manifests)]);
    for command in ["status -A", "explain gateway/edge -n infra", "graph -A"] {
        repository
            .run(&format!("{command} -f TREE"))
            .is(Exit::Success, &["it is assumed, and isn't in the files"])
            .lacks("GatewayClass assumed");
    }

    let file = repository.path("all.yaml").display().to_string();
    let (_, out, _) = run_plugin_utf8(&["graph", "-A", "-o", "json", "-f", &file], std::io::empty());
    let graph: serde_json::Value = serde_json::from_str(&out).unwrap();
    let nodes = graph["nodes"].as_array().unwrap();
    assert_eq!(nodes[0]["id"], "Gateway/infra/edge");
    for node in nodes {
        let is_invented = node["object"]["namespace"] != "shop";
        assert_eq!(node["state"], if is_invented { "unknown" } else { "valid" }, "{node}");
    }
}
