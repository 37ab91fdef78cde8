//! Decides whether a GatewayClass that the files lack is another controller's.

use super::releases::is_named_after;
use crate::content::Content;

/// Words in the names of other controllers' GatewayClasses, charts and API groups.
const OTHER_CONTROLLERS: [&str; 25] = [
    "agentgateway",
    "alb",
    "amazon",
    "apisix",
    "azure",
    "cilium",
    "cloudflare",
    "consul",
    "contour",
    "gke",
    "gloo",
    "haproxy",
    "higress",
    "istio",
    "kgateway",
    "kong",
    "kuma",
    "nginx",
    "ngrok",
    "openshift",
    "pomerium",
    "stunner",
    "tailscale",
    "traefik",
    "waypoint",
];

/// The controllers whose presence shows who serves a class of any name. The others often run beside Envoy Gateway.
const GATEWAY_CONTROLLERS: [&str; 7] = ["apisix", "gloo", "istio", "kgateway", "kong", "konghq", "traefik"];

/// Whether the class `name`, which isn't in `content`, belongs to another controller.
pub(super) fn is_of_another_controller(name: &str, content: &Content, has_own_class: bool) -> bool {
    if name.contains("envoy") || is_named_after(name, "eg") {
        return false;
    }
    if OTHER_CONTROLLERS.iter().any(|word| is_named_after(name, word)) {
        // Files that are named one by one, and have our class, are meant to be complete.
        let mut gateways = content.documents.iter().filter(|document| document.kind == "Gateway");
        let is_in_tree = gateways.any(|gateway| !gateway.is_named);
        if is_in_tree || !has_own_class {
            return true;
        }
    }

    let is_named = content.gateway_classes.iter().any(|class| class == name);
    let has_other_controller = GATEWAY_CONTROLLERS.iter().any(|word| uses(content, word));
    !has_own_class && !uses(content, "envoyproxy") && !uses(content, "envoy") && (is_named || has_other_controller)
}

/// Whether `word` is in the API group of an object, or in the name or chart of a release.
fn uses(content: &Content, word: &str) -> bool {
    let mut groups = content.documents.iter().map(|document| document.group());
    let mut releases = content.releases.iter();
    groups.any(|group| group.split('.').any(|part| part == word))
        || releases.any(|release| is_named_after(&release.name, word) || is_named_after(&release.chart.name, word))
}
