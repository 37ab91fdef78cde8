//! The agent and the plugin in a real cluster, with real pods and traffic.
//!
//! `make test-cluster` brings a cluster up, gives it the images and runs this inside of it; by itself this program says
//! in one line that nothing was run. Tests run one after the other, in the order of [`TESTS`], and share one
//! installation. Words on the command line choose some by name.

#![expect(clippy::indexing_slicing, reason = "a field that isn't there fails the test")]

mod access;
mod applied;
mod certificates;
mod client;
mod cluster;
mod conformance;
mod definitions;
mod drift;
mod environments;
mod extension_server;
mod fleet;
mod helm;
mod install;
mod kubectl;
mod limits;
mod malformed;
mod mistakes;
mod monitoring;
mod namespace_mode;
mod night;
mod outage;
mod replicas;
mod security;
mod served;
mod suite;
mod take_over;
mod without_agent;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;

use cluster::Cluster;
use suite::Test;
use tokio::task::LocalSet;

/// Everything, in order: what a person does first comes first, and what disturbs everyone else comes last.
const TESTS: &[Test] = &[
    Test::new("install", |cluster| Box::pin(install::ends_when_the_agent_is_ready(cluster))),
    Test::new("applied", |cluster| Box::pin(applied::files_are_read_as_a_cluster_stores_them(cluster))),
    Test::new("served", |cluster| Box::pin(served::files_and_a_cluster_are_served_alike(cluster))),
    Test::new("quickstart", |cluster| Box::pin(install::a_manifest_becomes_traffic(cluster))),
    Test::new("install_again", |cluster| Box::pin(install::a_second_time_changes_nothing(cluster))),
    Test::new("namespace_user", |cluster| Box::pin(access::a_user_of_one_namespace(cluster))),
    Test::new("every_command", |cluster| Box::pin(client::every_command(cluster))),
    Test::new("ip_families", |cluster| Box::pin(environments::every_ip_family_of_the_node_is_served(cluster))),
    Test::new("kubeconfigs", |cluster| Box::pin(environments::proxies_and_credential_plugins_work(cluster))),
    Test::new("own_objects", |cluster| Box::pin(environments::existing_accounts_and_the_root_ca_are_used(cluster))),
    Test::new("monitoring", |cluster| Box::pin(monitoring::dashboards_have_data(cluster))),
    Test::new("night", |cluster| Box::pin(night::a_night(cluster))),
    Test::new("mistakes", |cluster| Box::pin(mistakes::traffic_shows_them(cluster))),
    Test::new("deployment_edited", |cluster| Box::pin(drift::an_edited_deployment_is_put_right(cluster))),
    Test::new("foreign_service", |cluster| Box::pin(drift::a_service_of_somebody_else_is_left_alone(cluster))),
    Test::new("merge_gateways", |cluster| Box::pin(fleet::merged_gateways_share_one_fleet(cluster))),
    Test::new("scaling", |cluster| Box::pin(fleet::an_autoscaler_owns_the_replicas(cluster))),
    Test::new("limits", |cluster| Box::pin(limits::counted_for_all_proxies(cluster))),
    Test::new("security", |cluster| Box::pin(security::tenants_stay_within_their_bounds(cluster))),
    Test::new("extension_server", |cluster| Box::pin(extension_server::kinds_of_its_own_change_traffic(cluster))),
    Test::new("malformed", |cluster| Box::pin(malformed::one_of_each_kind_stops_nobody(cluster))),
    Test::new("certificates", |cluster| Box::pin(certificates::rotation_under_load(cluster))),
    Test::new("every_proxy", |cluster| Box::pin(replicas::delivery::wait_ends_when_every_proxy_has_it(cluster))),
    Test::new("all_requests", |cluster| Box::pin(replicas::requests::failures_at_any_proxy_are_shown(cluster))),
    Test::new("agent_killed", |cluster| Box::pin(outage::the_agent_killed_twenty_times(cluster))),
    Test::new("leader_killed", |cluster| Box::pin(outage::the_leader_of_two_killed(cluster))),
    Test::new("api_server_stopped", |cluster| Box::pin(outage::the_api_server_stopped(cluster))),
    Test::new("without_agent", |cluster| Box::pin(without_agent::the_cluster_answers_as_files_do(cluster))),
    Test::new("conformance", |cluster| Box::pin(conformance::a_dozen_tests(cluster))),
    Test::new("namespace_mode", |cluster| Box::pin(namespace_mode::a_forged_token_is_refused(cluster))),
    Test::new("definitions", |cluster| Box::pin(definitions::absent_at_start_and_installed_later(cluster))),
    Test::new("older_definitions", |cluster| Box::pin(definitions::statuses_fit_every_version(cluster))),
    Test::new("helm", |cluster| Box::pin(helm::the_chart_from_install_to_uninstall(cluster))),
    Test::new("take_over", |cluster| Box::pin(take_over::a_layout_of_envoy_gateway(cluster))),
    Test::new("uninstall", |cluster| Box::pin(install::uninstall_keeps_what_the_user_owns(cluster))),
];

#[tokio::main]
async fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with('-')).collect();
    let cluster = match Cluster::of_environment() {
        Ok(cluster) => Arc::new(cluster),
        Err(why) => {
            println!("not run: {} tests in a cluster: {why}", TESTS.len());
            // Only `cargo test` starts this program without the suite.
            let was_asked_for = std::env::var_os("GATEWAY_TEST_SUITE").is_some();
            return if was_asked_for { ExitCode::FAILURE } else { ExitCode::SUCCESS };
        }
    };
    let chosen: Vec<&Test> =
        TESTS.iter().filter(|test| words.is_empty() || words.iter().any(|word| word == test.name)).collect();
    if let Some(word) = words.iter().find(|word| TESTS.iter().all(|test| test.name != *word)) {
        let names: Vec<_> = TESTS.iter().map(|test| test.name).collect();
        println!("there is no test {word}; there are {}", names.join(", "));
        return ExitCode::from(64);
    }
    let running = LocalSet::new();
    let mut failed = Vec::new();
    for (number, test) in chosen.iter().enumerate() {
        println!("[{}/{}] {} …", number + 1, chosen.len(), test.name);
        let started = Instant::now();
        let result = running.run_until(running.spawn_local((test.run)(Arc::clone(&cluster)))).await;
        let took = started.elapsed().as_secs_f32();
        match result {
            Ok(Ok(())) => println!("[{}/{}] {} ok, {took:.1} s", number + 1, chosen.len(), test.name),
            Ok(Err(error)) => {
                println!("[{}/{}] {} FAILED, {took:.1} s: {error:#}", number + 1, chosen.len(), test.name);
                cluster.post_mortem().await;
                failed.push(format!("{}: {error:#}", test.name));
            }
            Err(panic) => {
                println!("[{}/{}] {} FAILED, {took:.1} s: {panic}", number + 1, chosen.len(), test.name);
                failed.push(format!("{}: {panic}", test.name));
            }
        }
    }
    println!("{} of {} passed", chosen.len() - failed.len(), chosen.len());
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("failed:\n{}", failed.join("\n"));
    ExitCode::FAILURE
}
