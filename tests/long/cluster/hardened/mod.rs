//! The tests of `make test-hardened`, in a cluster with the restrictions of managed clusters.

mod first_day;
mod pods;
mod restrictions;

use crate::suite::{Test, cluster_test};

/// The tests, in order. The first ones show that each restriction has an effect.
pub(crate) fn tests() -> Vec<Test> {
    vec![
        cluster_test!(
            "registry",
            restrictions::pod_without_pull_secret_cannot_use_a_pulled_image
        ),
        cluster_test!("firewall", restrictions::api_server_reaches_pods_only_on_open_ports),
        cluster_test!(
            "user_ids",
            restrictions::pod_gets_an_assigned_user_and_cannot_choose_another
        ),
        cluster_test!("bindings", restrictions::binding_to_all_authenticated_users_is_refused),
        cluster_test!("managed_crds", restrictions::older_gateway_api_crds_cannot_be_changed),
        cluster_test!(
            "preflight",
            first_day::refused_binding_stops_install_before_it_creates_anything
        ),
        cluster_test!("install", first_day::readme_installation_serves_a_route),
        cluster_test!("administrator", first_day::administrator_gets_results_from_the_agent),
        cluster_test!(
            "developer",
            first_day::developer_with_one_namespace_gets_results_from_the_agent
        ),
        cluster_test!(
            "closed_firewall",
            first_day::closed_firewall_fails_check_and_developer_reads_the_cluster
        ),
    ]
}
