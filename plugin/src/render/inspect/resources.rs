//! Renders Envoy resources: what proxies have loaded, in which versions, and how it differs from what is served.

use comfy_table::Cell;
use gateway_shared::api::kubernetes::metadata::Timestamp;
use gateway_shared::inspect::parts::ResourcePart;
use gateway_shared::inspect::resources::{Difference, ResourceItem, ResourceList, ResourceState, leaves};
use gateway_shared::inspect::traffic::UnresponsiveProxy;
use gateway_shared::reports::certificate::Certificate;
use gateway_shared::reports::words::proxies;
use serde_json::Value;

use crate::args::inspect::config::ConfigResourceType;
use crate::render::style::{Mark, Style, Tone};
use crate::render::table::{state, table as rows};

/// How many characters of a fingerprint are shown without `-o wide`: enough to tell certificates apart.
const FINGERPRINT: usize = 23;

/// The proxies' resources of one type, with one line per part of a resource.
pub fn table(list: &ResourceList, kind: ConfigResourceType, style: &Style, wide: bool) -> String {
    let mut header = match kind {
        ConfigResourceType::Listener => vec!["LISTENER", "MATCH", "STATE", "DESTINATION"],
        ConfigResourceType::Route => vec!["MATCH", "STATE", "DESTINATION"],
        ConfigResourceType::Cluster | ConfigResourceType::Bootstrap | ConfigResourceType::All => {
            vec!["CLUSTER", "STATE", "SETTINGS"]
        }
        ConfigResourceType::Endpoint => vec!["CLUSTER", "ADDRESS", "STATE", "BACKEND"],
        ConfigResourceType::Secret => vec!["SECRET", "EXPIRES", "FINGERPRINT", "STATE", "NAMES"],
    };
    if wide {
        header.splice(0..0, ["FLEET", "VERSION", "SINCE", "PROXIES"]);
        header.extend(["NAME"]);
    }
    let all = list
        .items
        .iter()
        .map(|item| item.proxies.len())
        .max()
        .unwrap_or_default();
    let nothing = [ResourcePart::default()];
    let lines = list.items.iter().flat_map(|item| {
        let parts = if item.parts.is_empty() {
            nothing.to_vec()
        } else {
            item.parts.clone()
        };
        parts.into_iter().map(move |part| (item, part))
    });
    let lines = lines.map(|(item, part)| {
        let mut cells = cells(item, &part, kind, all, style, wide);
        if wide {
            let since = item
                .updated
                .and_then(|at| Timestamp::from_unix_milliseconds(i64::try_from(at).ok()?));
            let since = since.map(|at| at.to_string()).unwrap_or_default();
            let front = [item.fleet.clone(), item.version.clone(), since, item.proxies.join(",")].map(Cell::new);
            cells.splice(0..0, front);
            cells.push(Cell::new(if part.name.is_empty() { &item.name } else { &part.name }));
        }
        cells
    });
    let mut text = if list.items.is_empty() {
        String::new()
    } else {
        rows(header, lines, style, wide)
    };
    text.push_str(&unresponsive_lines(&list.unknown, style));
    text
}

fn cells(
    item: &ResourceItem,
    part: &ResourcePart,
    kind: ConfigResourceType,
    all: usize,
    style: &Style,
    wide: bool,
) -> Vec<Cell> {
    let ResourcePart {
        name: _,
        object: _,
        what,
        leads_to,
        certificate,
    } = part;
    let name = Cell::new(&item.name);
    let to = Cell::new(leads_to.join(", "));
    let state = state_cell(item, all, style);
    match kind {
        ConfigResourceType::Listener => vec![name, Cell::new(what), state, to],
        ConfigResourceType::Route => vec![Cell::new(what), state, to],
        ConfigResourceType::Cluster | ConfigResourceType::Bootstrap | ConfigResourceType::All => {
            vec![name, state, Cell::new(what)]
        }
        ConfigResourceType::Endpoint => vec![name, Cell::new(what), state, to],
        ConfigResourceType::Secret => {
            let shown = |certificate: &Certificate| {
                let fingerprint = certificate.fingerprint.get(..FINGERPRINT).filter(|_| !wide);
                let day = certificate.not_after.split('T').next().unwrap_or_default().to_owned();
                (day, fingerprint.unwrap_or(&certificate.fingerprint).to_owned())
            };
            let (until, fingerprint) = certificate.as_ref().map(shown).unwrap_or_default();
            vec![
                name,
                Cell::new(until),
                Cell::new(fingerprint),
                state,
                Cell::new(part.short_description()),
            ]
        }
    }
}

/// The state of a resource, with the number of proxies if that is fewer than `all`.
fn state_cell(item: &ResourceItem, all: usize, style: &Style) -> Cell {
    let (mark, word) = sign(item.state);
    let some = if item.proxies.len() < all {
        format!(" on {}", item.proxies.len())
    } else {
        String::new()
    };
    state(mark, &format!("{word}{some}"), style)
}

const fn sign(state: Option<ResourceState>) -> (Mark, &'static str) {
    match state {
        Some(ResourceState::Missing) => (Mark::No, "missing"),
        Some(ResourceState::Differs) => (Mark::Warning, "differs"),
        Some(ResourceState::Left) => (Mark::Warning, "not served any more"),
        Some(ResourceState::Warming) => (Mark::Warning, "warming"),
        Some(ResourceState::Current) => (Mark::Yes, "current"),
        None => (Mark::NotReached, "served"),
    }
}

/// What differs, resource by resource and field by field: what is served, then what proxies have.
pub fn differences(list: &ResourceList, style: &Style) -> String {
    let mut text = String::new();
    for item in &list.items {
        let (mark, word) = sign(item.state);
        let version = if item.version.is_empty() {
            String::new()
        } else {
            format!(" (version {})", item.version)
        };
        let name = style.paint(Tone::Strong, &format!("{} {}", item.resource_type, item.name));
        text.push_str(&format_line!("{} {word}: {name}{version}", style.painted_sign(mark)));
        text.push_str(&format_line!("    on {}", item.proxies.join(", ")));
        if !item.why.is_empty() {
            text.push_str(&format_line!("    NACK message: {}", item.why));
        }
        for Difference { path, intended, actual } in &item.differences {
            text.push_str(&format_line!("    {path}"));
            for (tone, sign, value) in [(Tone::Good, '+', intended), (Tone::Bad, '-', actual)] {
                if !value.is_empty() {
                    text.push_str(&format_line!("      {}", style.paint(tone, &format!("{sign} {value}"))));
                }
            }
        }
    }
    if list.items.iter().any(|item| !item.differences.is_empty()) {
        text.push_str("+ is in the snapshot, - is in the proxies\n");
    }
    text + &unresponsive_lines(&list.unknown, style)
}

/// What is served, a line for each resource.
pub fn versions(list: &ResourceList, style: &Style, wide: bool) -> String {
    if list.items.is_empty() {
        return String::new();
    }
    let line = |item: &ResourceItem| {
        let mut cells = vec![
            Cell::new(&item.fleet),
            Cell::new(&item.resource_type),
            // A prefix of the hash is enough to tell versions apart.
            Cell::new(if wide {
                item.version.as_str()
            } else {
                item.version.get(..8).unwrap_or(&item.version)
            }),
            Cell::new(&item.name),
        ];
        if wide {
            let parts = item
                .parts
                .iter()
                .map(|part| part.what.as_str())
                .filter(|what| !what.is_empty());
            cells.push(Cell::new(parts.collect::<Vec<_>>().join("; ")));
        }
        cells
    };
    let mut header = vec!["FLEET", "TYPE", "VERSION", "NAME"];
    if wide {
        header.push("CONTENT");
    }
    rows(header, list.items.iter().map(line), style, wide)
}

/// A document as lines of path and value.
pub fn fields(title: &str, document: &Value, style: &Style, wide: bool) -> String {
    let lines = leaves(document)
        .into_iter()
        .map(|(path, value)| vec![Cell::new(path), Cell::new(value)]);
    format!(
        "{}\n{}",
        style.paint(Tone::Strong, title),
        rows(vec!["FIELD", "VALUE"], lines, style, wide)
    )
}

/// A line for each proxy that gave no answer.
pub(super) fn unresponsive_lines(unknown: &[UnresponsiveProxy], style: &Style) -> String {
    let mut text = String::new();
    for UnresponsiveProxy { proxy, why } in unknown {
        text.push_str(&format_line!(
            "{} unknown: {proxy}: {why}",
            style.painted_sign(Mark::Unknown)
        ));
    }
    if !unknown.is_empty() {
        text.push_str(&(style.paint(Tone::Strong, &format!("{} not shown", proxies(unknown.len()))) + "\n"));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::snapshots::{check, check_wide, documents};

    fn held(
        resource_type: &str,
        name: &str,
        state: ResourceState,
        proxies: &[&str],
        parts: Vec<ResourcePart>,
    ) -> ResourceItem {
        ResourceItem {
            fleet: "infra/edge".to_owned(),
            resource_type: resource_type.to_owned(),
            name: name.to_owned(),
            object: None,
            version: "8c1f02ab11223344".to_owned(),
            state: Some(state),
            why: String::new(),
            proxies: proxies.iter().map(|&proxy| proxy.to_owned()).collect(),
            updated: Some(1_769_860_805_123),
            parts,
            differences: Vec::new(),
        }
    }

    fn part(what: &str, to: &str) -> ResourcePart {
        ResourcePart {
            what: what.to_owned(),
            leads_to: vec![to.to_owned()],
            ..ResourcePart::default()
        }
    }

    fn list(items: Vec<ResourceItem>) -> ResourceList {
        let why = "its Envoy didn't answer within 8 s".to_owned();
        ResourceList::new(
            items,
            vec![UnresponsiveProxy {
                proxy: "edge-3".to_owned(),
                why,
            }],
        )
    }

    #[test]
    fn config_output_matches_snapshots() {
        let both = ["edge-1", "edge-2"];
        let certificate = Certificate {
            names: vec!["shop.example.com".to_owned()],
            issuer: "CN=Example".to_owned(),
            not_before: "2026-01-31T12:00:00Z".to_owned(),
            not_after: "2027-01-31T12:00:00Z".to_owned(),
            fingerprint: "AB:12:".repeat(16).trim_end_matches(':').to_owned(),
        };
        let secret = ResourcePart {
            what: "certificate for shop.example.com".to_owned(),
            certificate: Some(certificate),
            ..ResourcePart::default()
        };
        let cart = "httproute/shop/cart/rule/0";
        let lists = [
            (
                "listener",
                ConfigResourceType::Listener,
                part("0.0.0.0:10080 HTTP", "infra/edge/http"),
            ),
            (
                "route",
                ConfigResourceType::Route,
                part("shop.example.com PathPrefix /cart", cart),
            ),
            (
                "cluster",
                ConfigResourceType::Cluster,
                part("endpoints by EDS, least request", "Service shop/cart:80"),
            ),
            (
                "endpoint",
                ConfigResourceType::Endpoint,
                part("10.1.0.4:8080", "Service shop/cart:80"),
            ),
            ("secret", ConfigResourceType::Secret, secret),
        ];
        for (name, kind, part) in lists {
            let items = vec![
                held(
                    name,
                    "infra/edge/http",
                    ResourceState::Differs,
                    &["edge-2"],
                    vec![part.clone()],
                ),
                held(name, "infra/edge/http", ResourceState::Current, &both, vec![part]),
            ];
            let list = list(items);
            check(&format!("config-{name}"), |style| table(&list, kind, style, false));
            documents(&format!("config-{name}"), &list);
            check_wide(&format!("config-{name}-wide"), |style| table(&list, kind, style, true));
        }
    }

    #[test]
    fn snapshot_diff_and_bootstrap_output_match_snapshots() {
        let mut differs = held(
            "cluster",
            "httproute/shop/cart/rule/0",
            ResourceState::Differs,
            &["edge-2"],
            Vec::new(),
        );
        let difference = |path: &str, intended: &str, actual: &str| Difference {
            path: path.to_owned(),
            intended: intended.to_owned(),
            actual: actual.to_owned(),
        };
        differs.differences = vec![
            difference("connectTimeout", "5s", "10s"),
            difference("altStatName", "", "older"),
        ];
        let missing = held(
            "cluster",
            "httproute/shop/new/rule/0",
            ResourceState::Missing,
            &["edge-2"],
            Vec::new(),
        );
        let list = list(vec![differs, missing]);
        check("config-diff", |style| differences(&list, style));
        check("snapshot", |style| versions(&list, style, false));
        documents("snapshot", &list);
        check_wide("snapshot-wide", |style| versions(&list, style, true));
        let bootstrap = serde_json::json!({"admin": {"address": {"socket_address": {"port_value": 19000}}}});
        check("config-bootstrap", |style| fields("edge-1", &bootstrap, style, false));
    }
}
