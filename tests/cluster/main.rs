//! The agent and the plugin in a real cluster, with real pods and traffic.
//!
//! `make test-cluster` starts a cluster, loads the images and runs this program in it. Plain `cargo test` lists the tests
//! as ignored. They run one after the other, in the order of [`TESTS`], and share one installation. Arguments select
//! tests by name, and `--quick` leaves out the long ones.

#![expect(clippy::indexing_slicing, reason = "a field that isn't there fails the test")]

mod access;
mod admission;
mod backend_pods;
mod certificates;
mod cluster;
mod commands;
mod conformance;
mod convert;
mod crds;
mod drift;
mod environments;
mod extension_server;
mod fleet;
mod health_check;
mod helm;
mod install;
mod kubectl;
mod malformed;
mod mistakes;
mod monitoring;
mod namespace_mode;
mod outage;
mod rate_limit;
mod replicas;
mod rollout;
mod security;
mod suite;
mod take_over;
mod transcript;
mod upgrade;
mod without_agent;
mod xds_equality;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;

use cluster::Cluster;
use suite::{NeedsLocalCluster, Test};
use tokio::task::LocalSet;

/// All tests, in order: installation first, and the disruptive ones last.
const TESTS: &[Test] = &[
    Test::new("install", |cluster| Box::pin(install::install_returns_when_the_agent_is_ready(cluster))),
    Test::new("applied", |cluster| {
        Box::pin(admission::offline_admission_matches_api_server_defaults_and_validation(cluster))
    }),
    Test::new("served", |cluster| Box::pin(xds_equality::xds_from_cluster_equals_xds_from_files(cluster))),
    Test::new("quickstart", |cluster| Box::pin(install::quickstart_route_serves_and_is_reported_healthy(cluster))),
    Test::new("install_again", |cluster| Box::pin(install::repeated_install_replaces_no_pod(cluster))),
    Test::new("namespace_user", |cluster| {
        Box::pin(access::namespace_user_sees_only_own_objects_and_cannot_install(cluster))
    }),
    Test::new("every_command", |cluster| {
        Box::pin(commands::query_commands_respect_rbac_and_work_from_a_bundle(cluster))
    }),
    Test::new("ip_families", |cluster| Box::pin(environments::every_ip_family_of_the_node_is_served(cluster))),
    Test::new("kubeconfigs", |cluster| {
        Box::pin(environments::plugin_works_with_http_proxy_exec_credentials_and_port_forward(cluster))
    }),
    Test::new("own_objects", |cluster| {
        Box::pin(environments::existing_service_account_and_kube_root_ca_can_be_referenced(cluster))
    }),
    Test::long("monitoring", |cluster| Box::pin(monitoring::dashboards_have_data(cluster))),
    Test::new("night", |cluster| Box::pin(transcript::troubleshooting_transcript_matches_real_output(cluster))),
    Test::long("mistakes", |cluster| Box::pin(mistakes::traffic_mistakes_are_diagnosed_and_fixed(cluster))),
    Test::long("backend_pods", |cluster| {
        Box::pin(backend_pods::cause_of_a_service_without_ready_endpoints_is_named(cluster))
    }),
    Test::new("other_control_plane", |cluster| {
        Box::pin(health_check::check_recognizes_envoy_gateway_and_a_lease_without_its_holder(cluster))
    }),
    Test::new("deployment_edited", |cluster| {
        Box::pin(drift::edited_proxy_deployment_is_reconciled_without_failed_requests(cluster))
    }),
    Test::new("foreign_service", |cluster| {
        Box::pin(drift::foreign_service_with_conflicting_name_is_untouched_and_reported(cluster))
    }),
    Test::long("rollout", |cluster| {
        Box::pin(rollout::proxies_that_do_not_start_are_reported_with_their_cause(cluster))
    }),
    Test::new("merge_gateways", |cluster| Box::pin(fleet::merged_gateways_share_one_fleet(cluster))),
    Test::long("scaling", |cluster| Box::pin(fleet::replica_count_is_left_to_the_hpa(cluster))),
    Test::new("limits", |cluster| {
        Box::pin(rate_limit::rate_limit_service_is_deployed_enforces_limit_and_is_removed(cluster))
    }),
    Test::new("security", |cluster| Box::pin(security::authentication_and_tenant_isolation_are_enforced(cluster))),
    Test::new("convert", |cluster| {
        Box::pin(convert::converted_ingresses_authenticate_rewrite_and_split_traffic(cluster))
    }),
    Test::new("extension_server", |cluster| {
        Box::pin(extension_server::extension_resources_change_traffic_and_get_status(cluster))
    }),
    Test::new("malformed", |cluster| {
        Box::pin(malformed::malformed_object_of_each_kind_is_logged_once_and_blocks_nothing(cluster))
    }),
    Test::long("certificates", |cluster| {
        Box::pin(certificates::certificate_rotation_under_load_fails_no_request(cluster))
    }),
    Test::new("every_proxy", |cluster| {
        Box::pin(replicas::delivery::wait_returns_only_when_every_proxy_has_the_change(cluster))
    }),
    Test::long("all_requests", |cluster| Box::pin(replicas::requests::failures_at_any_proxy_are_shown(cluster))),
    Test::long("replica_hangs", |cluster| {
        Box::pin(replicas::failover::plugin_queries_the_other_replica_when_one_hangs_or_dies(cluster))
    }),
    Test::long("agent_killed", |cluster| Box::pin(outage::killing_the_agent_repeatedly_fails_no_request(cluster))),
    Test::new("leader_killed", |cluster| Box::pin(outage::second_replica_takes_over_when_leader_is_killed(cluster))),
    Test::long("api_server_stopped", |cluster| Box::pin(outage::api_server_outage_fails_no_request(cluster))),
    Test::long("without_agent", |cluster| {
        Box::pin(without_agent::plugin_explains_cluster_objects_without_an_agent(cluster))
    }),
    Test::new("conformance", |cluster| Box::pin(conformance::conformance_subset_passes(cluster))),
    Test::new("namespace_mode", |cluster| {
        Box::pin(namespace_mode::xds_accepts_only_the_proxys_own_token_in_gateway_namespace_mode(cluster))
    }),
    Test::new("definitions", |cluster| {
        Box::pin(crds::agent_starts_without_crds_and_serves_once_they_are_installed(cluster))
    }),
    Test::long("older_definitions", |cluster| {
        Box::pin(crds::statuses_are_accepted_by_every_supported_crd_version(cluster))
    }),
    Test::new("helm", |cluster| Box::pin(helm::helm_install_upgrade_handover_and_uninstall_fail_no_request(cluster))),
    Test::long("packaged_chart", |cluster| {
        Box::pin(helm::packaged_chart_creates_missing_crds_and_changes_no_installed_one(cluster))
    }),
    Test::new("take_over", |cluster| Box::pin(take_over::take_over_and_restore_fail_no_request(cluster))),
    Test::new("upgrade", |cluster| Box::pin(upgrade::upgrade_from_a_release_keeps_quarantine_and_backup(cluster))),
    Test::new("uninstall", |cluster| Box::pin(install::uninstall_keeps_what_the_user_owns(cluster))),
];

#[tokio::main]
async fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with('-')).collect();
    let cluster = match Cluster::of_environment() {
        Ok(cluster) => Arc::new(cluster),
        Err(why) => {
            // `make test-cluster` sets the variable. The flags are those that run `#[ignore]` tests.
            if std::env::var_os("GATEWAY_TEST_SUITE").is_some()
                || std::env::args().any(|flag| flag == "--ignored" || flag == "--include-ignored")
            {
                println!("error: the cluster tests can't run: {why}");
                return ExitCode::FAILURE;
            }
            println!("0 passed; {} ignored: `make test-cluster` runs the cluster tests", TESTS.len());
            return ExitCode::SUCCESS;
        }
    };
    let is_quick = std::env::args().any(|flag| flag == "--quick");
    let (left_out, chosen): (Vec<&Test>, Vec<&Test>) = TESTS
        .iter()
        .filter(|test| words.is_empty() || words.iter().any(|word| word == test.name))
        .partition(|test| is_quick && test.is_long);
    if let Some(word) = words.iter().find(|word| TESTS.iter().all(|test| test.name != *word)) {
        let names: Vec<_> = TESTS.iter().map(|test| test.name).collect();
        println!("there is no test {word}; there are {}", names.join(", "));
        return ExitCode::from(64);
    }
    let running = LocalSet::new();
    let (mut failed, mut skipped) = (Vec::new(), Vec::new());
    for (number, test) in chosen.iter().enumerate() {
        println!("[{}/{}] {} …", number + 1, chosen.len(), test.name);
        let started = Instant::now();
        let result = running.run_until(running.spawn_local((test.run)(Arc::clone(&cluster)))).await;
        let took = started.elapsed().as_secs_f32();
        match result {
            Ok(Ok(())) => println!("[{}/{}] {} ok, {took:.1} s", number + 1, chosen.len(), test.name),
            // A test that was selected by name fails instead.
            Ok(Err(error)) if error.is::<NeedsLocalCluster>() && words.is_empty() => {
                println!("[{}/{}] {} SKIPPED, {took:.1} s: {error}", number + 1, chosen.len(), test.name);
                skipped.push(test.name);
            }
            Ok(Err(error)) => {
                println!("[{}/{}] {} FAILED, {took:.1} s: {error:#}", number + 1, chosen.len(), test.name);
                cluster.print_diagnostics().await;
                failed.push(format!("{}: {error:#}", test.name));
            }
            Err(panic) => {
                println!("[{}/{}] {} FAILED, {took:.1} s: {panic}", number + 1, chosen.len(), test.name);
                failed.push(format!("{}: {panic}", test.name));
            }
        }
    }
    println!("{} of {} passed", chosen.len() - failed.len() - skipped.len(), chosen.len());
    if !skipped.is_empty() {
        println!("skipped: {}", skipped.join(", "));
    }
    if !left_out.is_empty() {
        let names: Vec<_> = left_out.iter().map(|test| test.name).collect();
        println!("not run, because of --quick: {}", names.join(", "));
    }
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("failed:\n{}", failed.join("\n"));
    ExitCode::FAILURE
}
