//! A NACK: the agent records and explains its message, Envoy keeps serving, and the next valid snapshot clears it.

use std::sync::Arc;
use std::time::SystemTime;

use envoy_types::pb::envoy::config::route::v3::RouteConfiguration;
use gateway_tests::client::get;
use gateway_tests::wait;
use gateway_xds::table::{Resource, ResourceType};
use prost::Message as _;

use crate::GatewayFixture;

#[tokio::test]
async fn nack_message_is_recorded_and_the_previous_configuration_keeps_serving() {
    let fixture = GatewayFixture::with_route("  rules: [{backendRefs: [{name: cart, port: 80}]}]").await;
    fixture.wait_for_success(&get("x/")).await;
    let good = fixture
        .agent
        .snapshots()
        .get("infra/edge")
        .map(|snapshot| Arc::clone(&snapshot.table));
    let good = good.unwrap_or_default();

    // No translation of ours gives two virtual hosts with one domain, so the table is broken by hand.
    let mut broken = (*good).clone();
    let route = good.of(ResourceType::Route).iter().next().cloned();
    let route = route.unwrap_or_else(|| Arc::new(Resource::new("", Vec::new())));
    let mut configuration = RouteConfiguration::decode(&*route.body).unwrap_or_default();
    configuration.virtual_hosts.extend(configuration.virtual_hosts.clone());
    broken
        .of_mut(ResourceType::Route)
        .insert(Arc::new(Resource::new(&*route.name, configuration.encode_to_vec())));
    let key = Arc::from("infra/edge");
    fixture
        .agent
        .snapshots()
        .publish(&key, Arc::new(broken), SystemTime::now());

    let rejection = || {
        let proxies = fixture.agent.ledger().read();
        let routes = proxies
            .iter()
            .find_map(|proxy| proxy.types.get(&ResourceType::Route).cloned());
        routes.and_then(|routes| routes.rejected)
    };
    let text = wait::until("the rejection", async || {
        rejection().map(|rejection| rejection.text).ok_or("none")
    })
    .await;
    assert_eq!(
        text,
        format!(
            "Only a single wildcard domain is permitted in route {}",
            configuration.name
        )
    );
    let named: Vec<_> = rejection()
        .into_iter()
        .flat_map(|rejection| rejection.resources)
        .map(|resource| resource.name.to_string())
        .collect();
    assert_eq!(named, [configuration.name]);
    assert_eq!(fixture.wait_for_success(&get("x/")).await.backend(), "cart");
    let report = fixture.agent.explain("HTTPRoute", "shop", "checkout").await;
    assert!(
        report.to_string().contains(&text),
        "the explanation has Envoy's words: {report:#}\nthe ledger has {:?}",
        rejection()
    );

    fixture.agent.snapshots().publish(&key, good, SystemTime::now());
    wait::until("the repair", async || match rejection() {
        None => Ok(()),
        Some(rejection) => Err(rejection),
    })
    .await;
}
