//! No query of ours reads all of Envoy's statistics, since that blocks its configuration. One file builds the paths of
//! all queries, and gives each a filter.

use crate::conventions::{code_lines, product_folders, root, sources};

/// The file that builds the paths.
const PATHS_FILE: &str = "shared/envoy-process/src/stats.rs";

/// The folders of the code that can send a request to an Envoy, or that names the paths for it.
const QUERYING_FOLDERS: [&str; 4] = ["agent/", "plugin/", "shared/envoy-process/src", "shared/evidence/src"];

/// Whether `line` has the path of Envoy's statistics, in any format.
fn has_stats_path(line: &str) -> bool {
    ["\"/stats", "}/stats", "/stats?"]
        .iter()
        .any(|path| line.contains(path))
}

#[test]
fn paths_for_envoy_statistics_are_built_only_in_the_file_that_filters_them() {
    let mut found = Vec::new();
    for folder in product_folders() {
        let can_query = QUERYING_FOLDERS.iter().any(|start| folder.starts_with(start));
        for (path, text) in sources(&folder) {
            // The other crates may name the endpoint that they configure for the user's Prometheus.
            let is_query = |line: &str| has_stats_path(line) && (can_query || !line.contains("/stats/prometheus"));
            if code_lines(&text).any(is_query) {
                found.push(path.strip_prefix(root()).unwrap_or(&path).display().to_string());
            }
        }
    }
    assert_eq!(found, [PATHS_FILE], "build the path with a function of {PATHS_FILE}");
}
