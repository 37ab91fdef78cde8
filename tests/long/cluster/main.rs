//! The agent and the plugin in a real cluster, with real pods and traffic.
//!
//! `make test-cluster` starts a cluster, loads the images and runs these tests in it with cargo-nextest. Without that
//! cluster, all of them are ignored.

mod access;
mod admission;
mod backend_pods;
mod cert_manager;
mod certificates;
mod cluster;
mod commands;
mod conformance;
mod convert;
mod crds;
mod developer;
mod drift;
mod environments;
mod extension_server;
mod feature_samples;
mod fleet;
mod hardened;
mod health_check;
mod helm;
mod install;
mod kubectl;
mod malformed;
mod mistakes;
mod monitoring;
mod namespace_mode;
mod network_policy;
mod outage;
mod preflight;
mod rate_limit;
mod reachability;
mod release_tools;
mod repetition;
mod replicas;
mod rollout;
mod security;
mod server_side_apply;
mod suite;
mod take_over;
mod team_rules;
mod traefik;
mod transcript;
mod transitions;
mod upgrade;
mod without_agent;
mod xds_equality;

use std::process::ExitCode;

use libtest_mimic::Arguments;
use suite::{Test, cluster_test};

/// All tests, in order: installation first, and the disruptive ones last. They share one installation, and the objects
/// that `quickstart` creates.
fn tests() -> Vec<Test> {
    vec![
        cluster_test!("install", install::install_returns_when_the_agent_is_ready),
        cluster_test!(
            "applied",
            admission::offline_admission_matches_api_server_defaults_and_validation
        ),
        cluster_test!("manual", admission::api_server_accepts_each_manifest_of_the_manual),
        cluster_test!("served", xds_equality::xds_from_cluster_equals_xds_from_files),
        cluster_test!(
            "feature_samples",
            feature_samples::ir_of_each_sample_from_a_cluster_equals_that_from_files
        ),
        cluster_test!("quickstart", install::quickstart_route_serves_and_is_reported_healthy),
        cluster_test!("install_again", install::repeated_install_replaces_no_pod),
        cluster_test!(
            "namespace_user",
            access::namespace_user_sees_only_own_objects_and_cannot_install
        ),
        cluster_test!(
            "every_command",
            commands::query_commands_respect_rbac_and_work_from_a_bundle
        ),
        cluster_test!("ip_families", environments::every_ip_family_of_the_node_is_served),
        cluster_test!(
            "kubeconfigs",
            environments::plugin_works_with_http_proxy_exec_credentials_and_agent_token
        ),
        cluster_test!(
            "blocked_ports",
            reachability::either_port_reaches_the_agent_and_check_fails_without_both
        ),
        cluster_test!(
            "authenticating_proxy",
            reachability::user_behind_an_authenticating_proxy_gets_answers_from_the_cluster
        ),
        cluster_test!(
            "own_objects",
            environments::existing_service_account_and_kube_root_ca_can_be_referenced
        ),
        cluster_test!("monitoring", monitoring::dashboards_have_data).long(),
        cluster_test!(
            "traffic_events",
            monitoring::route_gets_an_event_when_it_starts_and_stops_failing
        )
        .long(),
        cluster_test!("night", transcript::troubleshooting_transcript_matches_real_output),
        Test::of_cases("mistakes", mistakes::marked_cases, |cluster, case| {
            Box::pin(mistakes::mistake_is_diagnosed_and_fixed(cluster, case))
        })
        .long(),
        cluster_test!(
            "backend_pods",
            backend_pods::cause_of_a_service_without_ready_endpoints_is_named
        )
        .long(),
        cluster_test!(
            "other_control_plane",
            health_check::check_recognizes_envoy_gateway_and_a_lease_without_its_holder
        ),
        cluster_test!(
            "deployment_edited",
            drift::edited_proxy_deployment_is_reconciled_without_failed_requests
        ),
        cluster_test!(
            "server_side_apply",
            server_side_apply::apply_removes_fields_after_a_status_write
        ),
        cluster_test!(
            "foreign_service",
            drift::foreign_service_with_conflicting_name_is_untouched_and_reported
        ),
        cluster_test!(
            "rollout",
            rollout::proxies_that_do_not_start_are_reported_with_their_cause
        )
        .long(),
        cluster_test!("preflight", preflight::admission_rule_stops_install_and_names_the_value),
        cluster_test!("webhook", preflight::webhook_gets_no_other_pod_of_the_agents_namespace),
        cluster_test!(
            "proxy_upgrade",
            preflight::upgrade_announces_and_awaits_new_proxies_and_refuses_a_downgrade
        )
        .long(),
        cluster_test!("merge_gateways", fleet::merged_gateways_share_one_fleet),
        cluster_test!("scaling", fleet::replica_count_is_left_to_the_hpa).long(),
        cluster_test!(
            "limits",
            rate_limit::rate_limit_service_is_deployed_enforces_limit_and_is_removed
        ),
        cluster_test!("security", security::authentication_and_tenant_isolation_are_enforced),
        cluster_test!(
            "team_rules",
            team_rules::team_under_admission_policies_keeps_its_hostnames_and_the_gateways_403
        ),
        cluster_test!(
            "convert",
            convert::converted_ingresses_authenticate_rewrite_and_split_traffic
        ),
        cluster_test!(
            "extension_server",
            extension_server::extension_resources_change_traffic_and_get_status
        ),
        cluster_test!(
            "malformed",
            malformed::malformed_object_of_each_kind_is_logged_once_and_blocks_nothing
        ),
        cluster_test!(
            "certificates",
            certificates::certificate_rotation_under_load_fails_no_request
        )
        .long(),
        cluster_test!(
            "refused_service",
            replicas::service::every_replica_reports_a_refused_service_as_broken
        )
        .with_two_replicas(),
        cluster_test!(
            "refused_deployment",
            replicas::service::every_replica_names_the_refusal_of_a_deployment
        )
        .long()
        .with_two_replicas(),
        cluster_test!(
            "unreachable",
            replicas::service::listener_that_the_service_does_not_reach_is_broken
        )
        .with_two_replicas(),
        cluster_test!(
            "load_balancer",
            replicas::service::pending_load_balancer_is_a_warning_with_its_event
        )
        .long()
        .with_two_replicas(),
        cluster_test!("network_policy", network_policy::blocking_network_policy_is_named).with_two_replicas(),
        cluster_test!(
            "live_address",
            network_policy::live_trace_to_the_address_passes_the_service
        )
        .with_two_replicas(),
        cluster_test!(
            "unissued",
            cert_manager::secret_that_is_not_issued_shows_the_certificates_condition
        )
        .with_two_replicas(),
        cluster_test!(
            "new_ca",
            cert_manager::published_ca_and_webhook_follow_the_agents_secret
        )
        .long()
        .with_two_replicas(),
        cluster_test!(
            "transitions",
            transitions::every_envoy_proxy_transition_converges_or_names_its_field
        )
        .long()
        .with_two_replicas(),
        cluster_test!("developer", developer::forbidden_is_never_reported_as_absent).with_two_replicas(),
        cluster_test!(
            "repetition",
            repetition::backend_is_reached_only_with_the_users_port_forward
        )
        .with_two_replicas(),
        cluster_test!(
            "managed_release",
            developer::check_gives_advice_that_fits_the_installation
        )
        .long()
        .with_two_replicas(),
        // The next quick test and the next long one scale the agent down again.
        cluster_test!(
            "every_proxy",
            replicas::delivery::wait_returns_only_when_every_proxy_has_the_change
        )
        .local_only(),
        cluster_test!(
            "every_proxy_external",
            replicas::delivery::wait_returns_only_when_every_proxy_of_running_replicas_has_the_change
        )
        .external_only(),
        cluster_test!("all_requests", replicas::requests::failures_at_any_proxy_are_shown).long(),
        cluster_test!(
            "kept_history",
            replicas::history::history_outlasts_agent_pods_and_has_the_outage_of_all_proxies
        )
        .long(),
        cluster_test!(
            "traffic_metrics",
            replicas::traffic_metrics::prometheus_has_the_clients_counts_after_rollouts_of_agents_and_proxies
        )
        .long()
        .local_only(),
        cluster_test!(
            "flagger",
            release_tools::flagger::promotes_healthy_canaries_and_rolls_back_the_others
        )
        .long()
        .local_only(),
        cluster_test!(
            "argo_rollouts",
            release_tools::argo::promotes_healthy_canaries_and_aborts_the_others
        )
        .long()
        .local_only(),
        cluster_test!(
            "keda",
            release_tools::keda::scales_to_zero_only_with_data_and_wakes_at_a_request
        )
        .long()
        .local_only(),
        cluster_test!(
            "header_route",
            replicas::traffic_metrics::copy_of_a_protected_rule_causes_an_event
        )
        .long(),
        cluster_test!(
            "replica_hangs",
            replicas::failover::plugin_queries_the_other_replica_when_one_hangs_or_dies
        )
        .long()
        .local_only(),
        cluster_test!(
            "sources_down",
            replicas::externals::rollout_keeps_oidc_and_wasm_routes_whose_source_is_down
        )
        .long(),
        cluster_test!("agent_killed", outage::killing_the_agent_repeatedly_fails_no_request).long(),
        cluster_test!("leader_killed", outage::second_replica_takes_over_when_leader_is_killed),
        cluster_test!("api_server_stopped", outage::api_server_outage_fails_no_request)
            .long()
            .local_only(),
        cluster_test!(
            "without_agent",
            without_agent::route_without_an_agent_is_serving_only_with_port_forward
        )
        .long(),
        Test::of_cases(
            "without_agent",
            without_agent::catalogue::case_names,
            |cluster, case| Box::pin(without_agent::catalogue::mistake_is_diagnosed(cluster, case)),
        )
        .long(),
        cluster_test!(
            "without_agent",
            without_agent::catalogue::most_mistakes_were_admitted_and_analyze_reads_them
        )
        .long(),
        cluster_test!(
            "without_agent",
            without_agent::agent_that_is_scaled_up_again_becomes_ready
        )
        .long(),
        cluster_test!("conformance", conformance::conformance_subset_passes),
        cluster_test!(
            "namespace_mode",
            namespace_mode::xds_accepts_only_the_proxys_own_token_in_gateway_namespace_mode
        ),
        cluster_test!(
            "definitions",
            crds::agent_starts_without_crds_and_serves_once_they_are_installed
        ),
        cluster_test!(
            "older_definitions",
            crds::statuses_are_accepted_by_every_supported_crd_version
        )
        .long(),
        cluster_test!(
            "helm",
            helm::helm_install_upgrade_handover_and_uninstall_fail_no_request
        ),
        cluster_test!(
            "packaged_chart",
            helm::packaged_chart_creates_missing_crds_and_changes_no_installed_one
        )
        .long(),
        cluster_test!("take_over", take_over::take_over_and_restore_fail_no_request),
        cluster_test!("upgrade", upgrade::upgrade_from_a_release_keeps_quarantine_and_backup),
        cluster_test!("uninstall", install::uninstall_keeps_what_the_user_owns),
        cluster_test!("traefik", traefik::commands_agree_with_the_responses_of_traefik)
            .long()
            .local_only(),
    ]
}

fn main() -> anyhow::Result<ExitCode> {
    // Paths in the environment, such as KUBECONFIG, may be relative to the repository.
    std::env::set_current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))?;
    let arguments = Arguments {
        test_threads: Some(1),
        ..Arguments::from_args()
    };
    let is_hardened = std::env::var("GATEWAY_TEST_HARDENED").is_ok_and(|value| !value.is_empty());
    let selected = if is_hardened { hardened::tests() } else { tests() };
    Ok(libtest_mimic::run(&arguments, suite::trials(selected)?).exit_code())
}
