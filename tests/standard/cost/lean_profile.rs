//! What a change allocates when each route has the shared cluster of its own backend.

use gateway_api::config::Config;
use gateway_api::envoy_proxy::profile::ProxyProfile;
use gateway_pipeline::{self as pipeline, Cache};
use gateway_resources::{Resources, decode};
use gateway_tests::benchmark::{BASE_OBJECTS, endpoint_slice, route, service};

use crate::FLEET;
use crate::counting::{ALLOCATOR, alone};

const ROUTES: usize = 1_000;

fn insert(resources: &mut Resources, text: &str) {
    let decoded = decode::manifests("cost", text);
    assert_eq!(decoded.errors, []);
    for found in decoded.objects {
        resources.insert(found.object);
    }
}

fn insert_route_and_backend(resources: &mut Resources, index: usize) {
    for text in [route(index, "v"), service(index), endpoint_slice(index, 0)] {
        insert(resources, &text);
    }
}

#[test]
fn lean_route_to_a_new_backend_allocates_about_as_much_as_an_edited_route() {
    let _alone = alone();
    let config = Config {
        proxy_profile: ProxyProfile::Lean,
        ..Config::default()
    };
    let mut resources = Resources::default();
    for text in BASE_OBJECTS {
        insert(&mut resources, text);
    }
    for index in 0..ROUTES {
        insert_route_and_backend(&mut resources, index);
    }

    let mut cache = Cache::default();
    let mut allocations = |resources: &Resources, clusters: usize| {
        let before = ALLOCATOR.stats().allocations;
        let output = pipeline::run_for_proxies(resources, &config, &mut cache);
        let used = ALLOCATOR.stats().allocations - before;
        assert_eq!(output.translation.xds[FLEET].backend_clusters.len(), clusters);
        used
    };
    allocations(&resources, ROUTES);

    insert(&mut resources, &route(1, "edited"));
    let edited = allocations(&resources, ROUTES);
    insert_route_and_backend(&mut resources, ROUTES);
    let added = allocations(&resources, ROUTES + 1);
    assert!(added < edited + ROUTES, "{added} for a new route, {edited} for an edit");
}
