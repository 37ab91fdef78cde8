//! One row per proxy: the configuration it has, the one it should have, and why they differ.

use std::sync::Arc;

use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::kubernetes::label_selector::LabelSelectorRequirement;
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::names::{ENVOY_VERSION, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use gateway_evidence::live::{Delivery, InfraFacts, MaybeKnown, PendingUpdate, ProxyFacts, ProxyRejection};
use gateway_evidence::processes::ProxyProcess;
use gateway_findings::report::{API_VERSION, ReportedObject};
use gateway_findings::words::{age, count};
use gateway_resources::Resources;
use gateway_xds::PlainName;
use gateway_xds::table::{ResourceType, XdsResources};
use serde::{Deserialize, Serialize};

use crate::facts::ExplainContext;
use crate::facts::provenance::source_object;
use crate::filter::parse_selector;
pub use crate::fleet_size::FleetSize;
use crate::fleet_size::fleet_size;
use crate::layers::{delivery, nack, processes};
use crate::traffic::waiting::first_warming;

/// The proxies of some Gateways.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ProxyList {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `ProxyList`.
    pub kind: String,
    /// One row per proxy, plus rows for missing proxies; by fleet, worst first.
    pub items: Vec<ProxyRow>,
    /// The size of each fleet that has a configuration.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fleets: Vec<FleetSize>,
    /// What was requested but omitted because the caller may not read it, one sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hidden: Vec<String>,
}

/// One proxy, or a placeholder for a fleet's missing or unknown proxies.
#[apply(output_struct!)]
#[cfg_attr(feature = "schemas", schemars(rename = "Proxy"))]
pub struct ProxyRow {
    /// The Gateways it serves, by `namespace/name`: more than one where they are merged.
    #[serde_with(skip_apply)]
    pub gateways: Vec<String>,
    /// Its name, which is the pod name in a cluster; empty for a placeholder.
    pub name: String,
    /// The version of its Envoy.
    pub envoy: Option<String>,
    /// The pod name of the agent it is connected to; empty when running on the local host.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub agent: String,
    /// For how many seconds.
    #[serde(default)]
    pub connected_seconds: u64,
    /// Its state: the worst among its resource types.
    pub state: ProxyState,
    /// What is wrong with its process. It matters more than `state`.
    pub fault: Option<ProxyFault>,
    /// Why, in one line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// What it was sent, by type.
    pub types: Vec<ServedType>,
}

/// What is wrong with the process of a proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum ProxyFault {
    /// It responds neither to the agent nor to clients.
    Hanging,
    /// It has restarted several times lately.
    Restarting,
}

/// The state of a proxy, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum ProxyState {
    /// It isn't connected.
    Missing,
    /// It rejected something and keeps what it had.
    Rejecting,
    /// It has a resource that is still warming.
    Warming,
    /// An update is in flight or held back.
    Behind,
    /// Its state is unknown.
    Unknown,
    /// It is up to date.
    Current,
}

/// One type of resource at one proxy.
#[apply(output_struct!)]
pub struct ServedType {
    /// The common Envoy name of the type.
    pub name: String,
    /// How many resources there are for it.
    pub resources: usize,
    /// The state of this type at the proxy.
    pub state: ProxyState,
    /// The version it has, shortened; absent where it has none.
    pub has: Option<String>,
    /// The version it should have, shortened.
    pub wants: String,
    /// How many seconds ago it acknowledged the last one.
    pub acknowledged_seconds: Option<u64>,
    /// What it rejected, or what it waits for.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The object that caused a rejection or has a pending resource, if known.
    pub blame: Option<ReportedObject>,
    /// What a rejection means for traffic now.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub effect: String,
    /// What a rejection will mean for a newly started proxy.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub risk: String,
}

/// The proxies of these fleets, by IR key.
pub fn proxies(context: &ExplainContext<'_>, ir_keys: &[Arc<str>]) -> ProxyList {
    let mut items = Vec::new();
    let mut sizes = Vec::new();
    for (ir_key, gateways) in fleets(context) {
        if ir_keys.contains(&ir_key) {
            sizes.extend(fleet_size(context.outcome, &ir_key, &gateways));
            items.extend(fleet_rows(context, &ir_key, &gateways));
        }
    }
    ProxyList {
        api_version: API_VERSION.to_owned(),
        kind: "ProxyList".to_owned(),
        items,
        fleets: sizes,
        hidden: Vec::new(),
    }
}

/// The rows of one fleet, worst first.
fn fleet_rows(context: &ExplainContext<'_>, ir_key: &str, gateways: &[ObjectKey]) -> Vec<ProxyRow> {
    let gateways: Vec<String> = gateways.iter().map(ToString::to_string).collect();
    let (proxies, table) = match (delivery::proxies(context, ir_key), context.table(ir_key)) {
        (Ok(proxies), Ok(table)) => (proxies, table),
        (Err(why), _) | (_, Err(why)) => return vec![placeholder_row(&gateways, ProxyState::Unknown, why)],
    };

    let mut rows = Vec::new();
    for proxy in proxies.iter().filter(|proxy| proxy.connected) {
        rows.push(proxy_row(context, ir_key, &gateways, proxy, table));
    }
    if let Some(infra) = context.infra(ir_key) {
        for process in &infra.processes {
            add_fault(&mut rows, &gateways, process);
        }
    }
    let listed = rows.len();
    rows.extend(missing_proxies_row(context, ir_key, &gateways, listed));
    rows.extend(stuck_rollout_row(context, ir_key, &gateways));

    rows.sort_by(|a, b| (a.fault.is_none(), a.state, &a.name).cmp(&(b.fault.is_none(), b.state, &b.name)));
    rows
}

/// Adds the fault of `process` to its row. One that hangs gets a row also after it has lost its connection.
fn add_fault(rows: &mut Vec<ProxyRow>, gateways: &[String], process: &ProxyProcess) {
    if let Some(evidence) = process.hang {
        let why = format!("it {}; restart it", processes::describe_hang(evidence));
        let hanging = ProxyRow {
            name: process.name.clone(),
            fault: Some(ProxyFault::Hanging),
            ..placeholder_row(gateways, ProxyState::Unknown, why)
        };
        match rows.iter_mut().find(|row| row.name == process.name) {
            Some(row) => {
                row.fault = hanging.fault;
                row.why = hanging.why;
                row.types = hanging.types;
            }
            None => rows.push(hanging),
        }
    } else if let Some(series) = &process.restarts
        && let Some(row) = rows.iter_mut().find(|row| row.name == process.name)
        && row.state == ProxyState::Current
    {
        row.fault = Some(ProxyFault::Restarting);
        row.why = format!("it {}", processes::describe_restarts(series));
    }
}

/// All fleets, with their Gateways.
pub fn fleets(context: &ExplainContext<'_>) -> Vec<(Arc<str>, Vec<ObjectKey>)> {
    let mut fleets = Vec::new();
    for fleet in context.outcome.translation.fleets.values() {
        let gateways = fleet.gateways.iter().map(|member| member.gateway.key()).collect();
        fleets.push((Arc::clone(&fleet.ir_key), gateways));
    }
    fleets
}

/// Selects the Gateways whose proxies are queried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GatewaySelector {
    /// An empty namespace or name matches any.
    key: ObjectKey,
    labels: Vec<LabelSelectorRequirement>,
}

impl GatewaySelector {
    /// Selects the Gateways that match `gateway` (`namespace/name`, `namespace/`, or empty for all) and the label
    /// `selector`.
    ///
    /// # Errors
    /// When the selector can't be parsed.
    pub fn read(gateway: &str, selector: &str) -> Result<Self, String> {
        let (namespace, name) = gateway.split_once('/').unwrap_or_default();
        Ok(Self {
            key: ObjectKey::new(namespace, name),
            labels: parse_selector(selector)?,
        })
    }

    /// The Gateway's key, if one is selected by name.
    pub fn named(&self) -> Option<&ObjectKey> {
        if self.key.name.is_empty() {
            None
        } else {
            Some(&self.key)
        }
    }

    /// Whether a Gateway is selected. The selector sees its own labels plus the owning-Gateway labels of its proxies.
    pub fn has(&self, key: &ObjectKey, resources: &Resources) -> bool {
        let fits = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        if !fits(&self.key.namespace, &key.namespace) || !fits(&self.key.name, &key.name) {
            return false;
        }
        let labels = selectable_labels(key, resources);
        self.labels.iter().all(|term| term.matches(&labels))
    }

    /// The fleets that serve them, with all their Gateways.
    pub fn fleets(&self, context: &ExplainContext<'_>) -> Vec<(Arc<str>, Vec<ObjectKey>)> {
        let mut fleets = fleets(context);
        fleets.retain(|(_, gateways)| gateways.iter().any(|key| self.has(key, &context.outcome.resources)));
        fleets
    }
}

/// The labels of the Gateway `key`, and the labels with which its proxies name their owner.
fn selectable_labels(key: &ObjectKey, resources: &Resources) -> Labels {
    let mut labels: Vec<(&str, &str)> = Vec::new();
    if let Some(gateway) = resources.gateways().get(key) {
        labels.extend(gateway.metadata.labels.iter());
        labels.push((OWNING_GATEWAY_CLASS, &gateway.spec.gateway_class_name));
    }
    labels.push((OWNING_GATEWAY_NAMESPACE, &key.namespace));
    labels.push((OWNING_GATEWAY_NAME, &key.name));
    labels.into_iter().collect()
}

/// A row that describes no single proxy.
fn placeholder_row(gateways: &[String], state: ProxyState, why: String) -> ProxyRow {
    ProxyRow {
        gateways: gateways.to_vec(),
        name: String::new(),
        envoy: None,
        agent: String::new(),
        connected_seconds: 0,
        state,
        fault: None,
        why,
        types: Vec::new(),
    }
}

/// A row for the proxies that a stuck rollout doesn't start.
fn stuck_rollout_row(context: &ExplainContext<'_>, ir_key: &str, gateways: &[String]) -> Option<ProxyRow> {
    let rollout = context.infra(ir_key)?.rollout.as_ref();
    let failure = rollout.filter(|failure| failure.stuck.is_some())?;
    Some(placeholder_row(gateways, ProxyState::Behind, failure.to_string()))
}

/// A row for the missing proxies, if fewer are `connected` than desired.
fn missing_proxies_row(
    context: &ExplainContext<'_>,
    ir_key: &str,
    gateways: &[String],
    connected: usize,
) -> Option<ProxyRow> {
    let infra = context.infra(ir_key);
    // If the infrastructure is unknown, assume that one proxy is desired.
    let desired = infra.map_or(1, |infra| infra.wanted);
    let error = infra.and_then(infra_error);
    if desired == 0 && connected == 0 {
        let why = error.unwrap_or_else(|| "scaled to zero".to_owned());
        return Some(placeholder_row(gateways, ProxyState::Missing, why));
    }

    // During a rollout, more proxies are ready than desired.
    let known = delivery::proxies(context, ir_key).map_or(0, |proxies| proxies.len());
    let expected = desired.max(known);
    let missing = expected.saturating_sub(connected);
    if missing == 0 {
        return None;
    }

    let verb = if missing == 1 { "isn't" } else { "aren't" };
    let why = match error {
        Some(error) => format!("{missing} of {expected} {verb} connected: {error}"),
        None => format!("{missing} of {expected} {verb} connected"),
    };
    Some(placeholder_row(gateways, ProxyState::Missing, why))
}

/// The latest error of the infrastructure, with the command that fixes it.
fn infra_error(infra: &InfraFacts) -> Option<String> {
    let error = infra.trouble.as_ref()?;
    Some(match &infra.remedy {
        Some(command) => format!("{error}; run `{command}` to fix it"),
        None => error.clone(),
    })
}

/// The state and a one-line summary of the worst of a proxy's `types`; `None` if all are current.
pub fn worst_type(types: &[ServedType]) -> Option<(ProxyState, String)> {
    let worst = types.iter().min_by_key(|served| served.state)?;
    if worst.state == ProxyState::Current {
        return None;
    }
    Some((worst.state, format!("{}: {}", worst.name, worst.why)))
}

/// The row of a connected proxy that should have the resources in `table`.
fn proxy_row(
    context: &ExplainContext<'_>,
    ir_key: &str,
    gateways: &[String],
    proxy: &ProxyFacts,
    table: &XdsResources,
) -> ProxyRow {
    let mut types = Vec::new();
    for kind in ResourceType::ALL {
        if !table.of(kind).is_empty() {
            types.push(served_type(context, ir_key, kind, proxy, table));
        }
    }

    let (state, why) = proxy_state(proxy, &types);
    ProxyRow {
        gateways: gateways.to_vec(),
        name: proxy.node.clone(),
        envoy: proxy.envoy.clone(),
        agent: proxy.agent.clone(),
        connected_seconds: proxy.connected_seconds,
        state,
        fault: None,
        why,
        types,
    }
}

/// The state of a proxy as a whole, and the reason for it.
fn proxy_state(proxy: &ProxyFacts, types: &[ServedType]) -> (ProxyState, String) {
    if let Some(worst) = worst_type(types) {
        return worst;
    }
    if let Some(MaybeKnown::Unknown(why)) = &proxy.admin {
        let why = format!("can't verify that its configuration is active: {why}");
        return (ProxyState::Unknown, why);
    }
    if let Some(version) = &proxy.envoy
        && !is_supported_envoy(version)
    {
        let note = format!("Envoy {version} gets configuration built for {ENVOY_VERSION}");
        return (ProxyState::Current, note);
    }
    (ProxyState::Current, String::new())
}

/// Whether configuration can be generated for this Envoy version. The patch version is ignored.
pub fn is_supported_envoy(envoy: &str) -> bool {
    EnvoyVersion::parse(envoy).is_some_and(|version| (EnvoyVersion::OLDEST..=EnvoyVersion::DEFAULT).contains(&version))
}

/// The name of a resource of `kind` that is warming at a proxy, with a description.
fn warming<'p>(
    context: &ExplainContext<'_>,
    table: &XdsResources,
    proxy: &'p ProxyFacts,
    kind: ResourceType,
) -> Option<(&'p str, String)> {
    let Some(MaybeKnown::Is(admin)) = &proxy.admin else {
        return None;
    };
    let (names, usually_awaited) = match kind {
        ResourceType::Cluster => (
            &admin.warming_clusters,
            "endpoints, a certificate or its first health check",
        ),
        ResourceType::Listener => (&admin.warming_listeners, "routes or a certificate"),
        ResourceType::Endpoints | ResourceType::Secret | ResourceType::Route | ResourceType::Runtime => return None,
    };

    let (name, awaited) = match first_warming(context, table, admin, kind) {
        Some(known) => known,
        None => (names.first()?.as_str(), usually_awaited.to_owned()),
    };
    let others = and_more(names.len() - 1, kind.label());
    Some((name, format!("{name}{others} waits for {awaited}")))
}

/// ` (and 2 clusters more)`.
fn and_more(number: usize, noun: &str) -> String {
    if number == 0 {
        String::new()
    } else {
        format!(" (and {} more)", count(number, noun))
    }
}

/// The state of the resources of `kind` at one proxy.
fn served_type(
    context: &ExplainContext<'_>,
    ir_key: &str,
    kind: ResourceType,
    proxy: &ProxyFacts,
    table: &XdsResources,
) -> ServedType {
    let latest = table.of(kind).version_info();
    let mut served = ServedType {
        name: kind.label().to_owned(),
        resources: table.of(kind).len(),
        state: ProxyState::Behind,
        has: None,
        wants: short_version(&latest),
        acknowledged_seconds: None,
        why: String::new(),
        blame: None,
        effect: String::new(),
        risk: String::new(),
    };
    let Some(delivery) = proxy.deliveries.iter().find(|delivery| delivery.kind == kind) else {
        served.why = "never requested".to_owned();
        return served;
    };
    let Delivery {
        kind: _,
        sent,
        acked,
        acked_seconds,
        rejected,
        held,
        passages: _,
    } = delivery;
    served.has = acked.as_deref().map(short_version);
    served.acknowledged_seconds = *acked_seconds;

    if let Some(rejection) = rejected {
        return with_rejection(served, context, ir_key, kind, rejection);
    }
    if let Some((name, why)) = warming(context, table, proxy, kind) {
        // Envoy ACKs no clusters while one is warming, so warming is more informative than the missing ACK.
        served.state = ProxyState::Warming;
        served.why = why;
        served.blame = first_object_named_in(context, name);
    } else if acked.as_ref() == Some(&latest) && held.is_empty() {
        // A response has the version of the whole type, even if it leaves out a change that is pending.
        served.state = ProxyState::Current;
    } else if let Some((PendingUpdate { name, because }, others)) = held.split_first() {
        let others = and_more(others.len(), "change");
        served.why = format!("{} is pending: {because}{others}", PlainName::of(name));
        served.blame = first_object_named_in(context, &served.why);
    } else if sent.as_ref() == Some(&latest) {
        served.why = "update sent, not acknowledged yet".to_owned();
    } else {
        served.why = "update not sent yet".to_owned();
    }
    served
}

/// Adds a NACK to `served`: its message, the object that caused it, and its effect on traffic.
fn with_rejection(
    served: ServedType,
    context: &ExplainContext<'_>,
    ir_key: &str,
    kind: ResourceType,
    rejection: &ProxyRejection,
) -> ServedType {
    let ProxyRejection {
        version: _,
        error,
        seconds_ago,
        resources,
    } = rejection;
    let error = resources.first().map_or(error, |resource| &resource.error);
    let has_older_version = served.has.is_some();
    ServedType {
        state: ProxyState::Rejecting,
        why: format!("rejected {} ago: {}", age(*seconds_ago), error.trim()),
        blame: nack::culprit(context, ir_key, error).map(|culprit| culprit.object),
        effect: nack_effect(kind, has_older_version).to_owned(),
        risk: "a new or restarted proxy won't get this configuration".to_owned(),
        ..served
    }
}

/// The object behind the first word of `text` that is the name of an Envoy resource.
fn first_object_named_in(context: &ExplainContext<'_>, text: &str) -> Option<ReportedObject> {
    let (object, _rule) = text.split(' ').find_map(|word| source_object(context, word))?;
    Some(object)
}

/// The effect of a NACK of `kind` on traffic.
const fn nack_effect(kind: ResourceType, has_older_version: bool) -> &'static str {
    match (kind, has_older_version) {
        (ResourceType::Cluster, true) => "requests use the previous clusters",
        (ResourceType::Cluster, false) => "requests to these backends get 503",
        (ResourceType::Endpoints, true) => "requests use the previous endpoints",
        (ResourceType::Endpoints, false) => "no endpoint is known: requests get 503",
        (ResourceType::Secret, true) => "the old certificates stay in use",
        (ResourceType::Secret, false) => "TLS connections fail",
        (ResourceType::Listener, true) => "ports are unchanged",
        (ResourceType::Listener, false) => "the port isn't open",
        (ResourceType::Route, true) => "old routes serve, new ones return 404",
        (ResourceType::Route, false) => "every request gets 404",
        (ResourceType::Runtime, _) => "settings are unchanged",
    }
}

/// Shortens a version to a distinguishing prefix.
fn short_version(version: &str) -> String {
    version.chars().take(8).collect()
}

#[cfg(test)]
mod tests {
    use gateway_evidence::live::AdminFacts;

    use super::*;

    fn table() -> XdsResources {
        let mut table = XdsResources::default();
        table
            .of_mut(ResourceType::Route)
            .insert(Arc::new(gateway_xds::table::Resource::new("http", &b"r"[..])));
        table
    }

    fn delivery(acked: Option<&str>) -> Delivery {
        Delivery {
            kind: ResourceType::Route,
            sent: None,
            acked: acked.map(str::to_owned),
            acked_seconds: Some(3),
            rejected: None,
            held: Vec::new(),
            passages: Vec::new(),
        }
    }

    fn proxy(proxy: &ProxyFacts, table: &XdsResources) -> ProxyRow {
        let outcome = gateway_pipeline::PipelineOutput::default();
        let sources = crate::facts::sources::Sources::default();
        proxy_row(
            &ExplainContext::new(&outcome, &sources, None),
            "infra/edge",
            &[],
            proxy,
            table,
        )
    }

    fn served_type_of(row: Option<Delivery>) -> ServedType {
        let deliveries = row.into_iter().collect();
        proxy(
            &ProxyFacts {
                deliveries,
                ..ProxyFacts::default()
            },
            &table(),
        )
        .types
        .remove(0)
    }

    #[test]
    fn a_type_is_current_when_its_latest_version_is_acknowledged() {
        let latest = table().of(ResourceType::Route).version_info();
        assert_eq!(served_type_of(Some(delivery(Some(&latest)))).state, ProxyState::Current);
        let behind = served_type_of(Some(delivery(Some("0011223344"))));
        assert_eq!(
            (behind.state, behind.has.as_deref()),
            (ProxyState::Behind, Some("00112233"))
        );
        assert_eq!(served_type_of(None).why, "never requested");
    }

    #[test]
    fn a_type_with_a_pending_change_is_behind_although_its_latest_version_is_acknowledged() {
        let latest = table().of(ResourceType::Route).version_info();
        let mut waiting = delivery(Some(&latest));
        waiting.held.push(PendingUpdate {
            name: "edge".to_owned(),
            because: "filter lua is not acknowledged yet".to_owned(),
        });
        let served = served_type_of(Some(waiting));
        assert_eq!(served.state, ProxyState::Behind);
        assert_eq!(served.why, "edge is pending: filter lua is not acknowledged yet");
    }

    #[test]
    fn nack_row_has_the_envoy_error_and_its_effect_on_traffic() {
        let rejected = |acked| {
            let rejected = ProxyRejection {
                version: "1".to_owned(),
                error: "missing closing ): a(".to_owned(),
                seconds_ago: 14,
                resources: Vec::new(),
            };
            served_type_of(Some(Delivery {
                rejected: Some(rejected),
                ..delivery(acked)
            }))
        };
        let kept = rejected(Some("1"));
        assert_eq!(kept.why, "rejected 14 s ago: missing closing ): a(");
        assert_eq!(kept.effect, "old routes serve, new ones return 404");
        assert_eq!(rejected(None).effect, "every request gets 404");
    }

    #[test]
    fn warming_or_pending_resource_is_listed_with_what_it_waits_for() {
        let cart = "httproute/shop/cart/rule/0";
        let mut table = XdsResources::default();
        table
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(gateway_xds::table::Resource::new(cart, &b"c"[..])));
        let latest = table.of(ResourceType::Cluster).version_info();
        let row = Delivery {
            kind: ResourceType::Cluster,
            ..delivery(Some(&latest))
        };
        let admin = AdminFacts {
            warming_clusters: [cart.to_owned(), "other".to_owned()].into(),
            ..AdminFacts::default()
        };
        let cold = ProxyFacts {
            deliveries: vec![row],
            admin: Some(MaybeKnown::Is(admin)),
            ..ProxyFacts::default()
        };
        let listed = proxy(&cold, &table);
        let why = "cluster: httproute/shop/cart/rule/0 (and 1 cluster more) waits for endpoints, a certificate or its \
                   first health check";
        assert_eq!((listed.state, listed.why.as_str()), (ProxyState::Warming, why));
        assert_eq!(
            listed.types[0].blame.as_ref().map(ReportedObject::key).as_deref(),
            Some("shop/cart")
        );
        let warm = ProxyFacts {
            admin: Some(MaybeKnown::Is(AdminFacts::default())),
            ..cold.clone()
        };
        assert_eq!(
            (proxy(&warm, &table).state, proxy(&warm, &table).why.as_str()),
            (ProxyState::Current, "")
        );
        let silent = ProxyFacts {
            admin: Some(MaybeKnown::unknown("it gave no answer")),
            ..cold
        };
        assert_eq!(proxy(&silent, &table).state, ProxyState::Unknown);
        assert_eq!(
            proxy(&silent, &table).why,
            "can't verify that its configuration is active: it gave no answer"
        );

        let because = format!("cluster {cart} is not acknowledged yet");
        let held = PendingUpdate {
            name: "infra/edge/http".to_owned(),
            because: because.clone(),
        };
        let behind = served_type_of(Some(Delivery {
            held: vec![held],
            ..delivery(Some("1"))
        }));
        assert_eq!(
            (behind.state, behind.why),
            (ProxyState::Behind, format!("infra/edge/http is pending: {because}"))
        );
        assert_eq!(
            behind.blame.as_ref().map(ReportedObject::key).as_deref(),
            Some("shop/cart")
        );
    }

    #[test]
    fn proxy_row_notes_only_an_unsupported_envoy_minor_version() {
        let latest = table().of(ResourceType::Route).version_info();
        let of = |version: &str| {
            let deliveries = vec![delivery(Some(&latest))];
            proxy(
                &ProxyFacts {
                    envoy: Some(version.to_owned()),
                    deliveries,
                    ..ProxyFacts::default()
                },
                &table(),
            )
        };
        let older = of("1.12.3");
        let why = format!("Envoy 1.12.3 gets configuration built for {ENVOY_VERSION}");
        assert_eq!((older.state, older.why), (ProxyState::Current, why));
        assert_eq!(of(ENVOY_VERSION).why, "");
        assert!(is_supported_envoy("1.39.2"));
        assert!(!is_supported_envoy("1.38.0") && !is_supported_envoy("1.41.0"));
    }
}
