//! The whole pipeline, from inputs to xDS snapshots, as one call.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::extension_server::{Answers, Question, Questions};
use gateway_ir as ir;
use gateway_ir::served::{RefusedRule, Served};
use gateway_resources::Resources;
use gateway_translate::translate::{self, Translation};
use gateway_xds as xds;
use gateway_xds::table::{Resource, Table};

/// The result of one pipeline run. Consumers only read it and don't depend on each other.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// The input objects.
    pub resources: Resources,
    /// The configuration used.
    pub config: Config,
    /// The decisions and the IR.
    pub translation: Translation,
    /// The snapshot of each fleet, by IR key.
    pub snapshots: BTreeMap<Arc<str>, Snapshot>,
}

impl Outcome {
    /// The results of translating the IR to xDS: patch results and rejected route rules.
    pub fn served(&self) -> Served {
        let problems = self.snapshots.values().flat_map(|snapshot| snapshot.problems.iter());
        let refused = problems.filter(|problem| problem.object.contains("route/"));
        let refused = refused.map(|it| RefusedRule { route: Arc::clone(&it.object), message: it.message.clone() });
        Served { patched: self.patched().cloned().collect(), refused: refused.collect() }
    }

    /// The Envoy version that the fleet `ir_key` was translated for.
    pub fn envoy_version(&self, ir_key: &str) -> EnvoyVersion {
        envoy_version(&self.resources, &self.config, &self.translation, ir_key)
    }

    /// The results of the xDS patches of all fleets.
    pub fn patched(&self) -> impl Iterator<Item = &ir::patch::Patched> {
        self.snapshots.values().flat_map(|snapshot| snapshot.patched.iter())
    }
}

fn envoy_version(resources: &Resources, config: &Config, translation: &Translation, ir_key: &str) -> EnvoyVersion {
    let gateways = translation.fleets.get(ir_key).into_iter().flat_map(|fleet| &fleet.gateways);
    let older = resources.older_proxies();
    let each = gateways.map(|it| older.fleet_version(config, Some(&it.gateway), it.envoy_proxy.as_deref(), drop));
    each.max().unwrap_or(EnvoyVersion::DEFAULT)
}

/// The xDS resources served to one fleet.
#[derive(Clone, Debug)]
pub struct Snapshot {
    /// The resources.
    pub table: Arc<Table>,
    /// Parts of the IR that could not be made into resources and were left out; everything else is in the table.
    pub problems: Arc<[xds::Problem]>,
    /// The results of the patches applied to the resources.
    pub patched: Arc<[ir::patch::Patched]>,
    /// Set if this is still the table of an earlier translation, with the reason.
    pub held_back: Option<HeldBack>,
    /// The object change that is left out because proxies reject it, and why.
    pub without: Option<Arc<str>>,
    /// The extension server requests for this table and, if it isn't the latest, for the next one.
    pub questions: Arc<Questions>,
    /// The extension server requests that are still pending. Until they are answered, `table` is the previous table or,
    /// if there was none, one without the servers' changes, which must not be served.
    pub open: Arc<[Arc<Question>]>,
}

impl Snapshot {
    /// Why this snapshot doesn't reflect the current objects, if it doesn't.
    pub fn why_older(&self) -> Option<String> {
        let faults = |held: &HeldBack| held.faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ");
        self.held_back.as_ref().map(faults).or_else(|| self.without.as_deref().map(str::to_owned))
    }
}

/// Why a fleet is still served the result of an earlier translation ("conditions green, data plane old").
#[derive(Clone, Debug, PartialEq)]
pub struct HeldBack {
    /// What is wrong with the newer IR.
    pub faults: Vec<Diagnostic>,
}

/// The state kept between runs, for one [`Config`].
#[derive(Clone, Debug, Default)]
pub struct Cache {
    translation: translate::Cache,
    fleets: BTreeMap<Arc<str>, FleetCache>,
}

/// The cached state of one fleet.
#[derive(Clone, Debug)]
struct FleetCache {
    ir: Arc<ir::xds::Xds>,
    xds: xds::Cache,
    snapshot: Snapshot,
    extensions: Extensions,
    is_envoy_outdated: bool,
    /// The request log's cluster, and the infrastructure that it was made for.
    log_cluster: Option<Arc<Resource>>,
    infra: Option<Arc<ir::infra::Infra>>,
}

/// The extension server state of one fleet.
#[derive(Clone, Debug, Default)]
struct Extensions {
    /// The draft that the servers are processing. Newer IR waits until they finish: otherwise a stream of changes could
    /// outpace them, and nothing would ever be served.
    draft: Option<xds::Draft>,
    /// Whether all requests for the draft have been answered.
    is_settled: bool,
    /// The requests for the table being served; `None` before the first table.
    served: Option<Questions>,
    judged: xds::ValidationCache,
    answers: Arc<Answers>,
}

/// Translates `resources` and encodes what changed. The result is the same as with an empty cache, but for snapshots
/// that are held back or wait for extension servers: those depend on what was served before.
pub fn run(resources: &Resources, config: &Config, cache: &mut Cache) -> Outcome {
    let translation = translate::translate(resources, config, &mut cache.translation);
    let mut options = xds::Options::from(config);
    cache.fleets.retain(|key, _| translation.xds.contains_key(key));
    for (key, ir) in &translation.xds {
        options.is_envoy_outdated = envoy_version(resources, config, &translation, key) < EnvoyVersion::OLDEST;
        let infra = translation.fleets.get(key).map(|fleet| &fleet.infra).filter(|_| config.request_log);
        let fleet = cache.fleets.entry(Arc::clone(key)).or_insert_with(FleetCache::new);
        options.log_cluster = infra.and_then(|infra| fleet.update_log_cluster(infra, config));
        update_snapshot(key, ir, &options, resources.answers(), cache);
    }
    let snapshots = cache.fleets.iter().map(|(key, fleet)| (Arc::clone(key), fleet.snapshot.clone())).collect();
    Outcome { resources: resources.clone(), config: config.clone(), translation, snapshots }
}

/// Updates the snapshot of one fleet from its IR and the extension servers' responses.
fn update_snapshot(
    key: &Arc<str>,
    ir: &Arc<ir::xds::Xds>,
    options: &xds::Options,
    answers: &Arc<Answers>,
    cache: &mut Cache,
) {
    let fleet = cache.fleets.entry(Arc::clone(key)).or_insert_with(FleetCache::new);
    let was_envoy_outdated = std::mem::replace(&mut fleet.is_envoy_outdated, options.is_envoy_outdated);
    let has_answers = !options.extension_servers.is_empty() && !Arc::ptr_eq(&fleet.extensions.answers, answers);
    if has_answers || was_envoy_outdated != options.is_envoy_outdated {
        fleet.finish(options, answers);
    }
    let waits = fleet.extensions.draft.is_some() && !fleet.extensions.is_settled;
    if waits || Arc::ptr_eq(&fleet.ir, ir) {
        return;
    }
    fleet.ir = Arc::clone(ir);
    match xds::translate(ir, options, &mut fleet.xds) {
        Ok(draft) => {
            fleet.extensions.draft = Some(draft);
            fleet.finish(options, answers);
        }
        Err(faults) => {
            // Finishing the old draft again would clear `held_back`.
            fleet.extensions.draft = None;
            fleet.snapshot.held_back = Some(HeldBack { faults });
        }
    }
}

impl FleetCache {
    fn new() -> Self {
        let snapshot = Snapshot {
            table: Arc::default(),
            problems: Arc::from([]),
            patched: Arc::from([]),
            held_back: None,
            without: None,
            questions: Arc::default(),
            open: Arc::from([]),
        };
        let (xds, extensions) = (xds::Cache::default(), Extensions::default());
        Self { ir: Arc::default(), xds, snapshot, extensions, is_envoy_outdated: false, log_cluster: None, infra: None }
    }

    /// Updates the request log's cluster and returns it. If it differs, the IR counts as changed.
    fn update_log_cluster(&mut self, infra: &Arc<ir::infra::Infra>, config: &Config) -> Option<Arc<Resource>> {
        if self.infra.replace(Arc::clone(infra)).is_none_or(|known| !Arc::ptr_eq(&known, infra)) {
            let cluster = gateway_infra::log_cluster::log_cluster(infra, config).map(Arc::new);
            if cluster != self.log_cluster {
                (self.log_cluster, self.ir) = (cluster, Arc::default());
            }
        }
        self.log_cluster.clone()
    }

    /// Applies extension server hooks and patches to the draft, and serves the result once every server has answered.
    fn finish(&mut self, options: &xds::Options, answers: &Arc<Answers>) {
        let Self { snapshot, extensions, .. } = self;
        let Some(draft) = &extensions.draft else { return };
        extensions.answers = Arc::clone(answers);
        let translated = draft.finish(options, answers, &mut extensions.judged);
        let xds::Translated { table, problems, patched, heard } = translated;
        let xds::HookResults { mut questions, open, faults, problems: _ } = heard;
        extensions.is_settled = open.is_empty();
        if open.is_empty() && !faults.is_empty() {
            snapshot.held_back = Some(HeldBack { faults });
        } else if open.is_empty() || extensions.served.is_none() {
            snapshot.table = Arc::new(table);
            snapshot.problems = problems.into();
            snapshot.patched = patched.into();
            if open.is_empty() {
                snapshot.held_back = None;
                extensions.served = Some(questions.clone());
            }
        }
        questions.extend(extensions.served.iter().flatten().map(|(id, question)| (*id, Arc::clone(question))));
        snapshot.questions = Arc::new(questions);
        snapshot.open = open.into();
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::envoy_gateway::EnvoyGateway;
    use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
    use gateway_api::extension_server::Answer;
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway_class::GatewayClass;
    use gateway_api::gateway_api::http_route::HttpRoute;
    use gateway_xds::table::ResourceType;
    use serde_json::json;

    use super::*;

    /// A Gateway with a route for each of these hostnames.
    fn resources(hostnames: &[&str], answers: &Answers) -> Resources {
        let class = json!({"metadata": {"name": "eg"}, "spec": {"controllerName": CONTROLLER_NAME}});
        let gateway = json!({"metadata": {"name": "g", "namespace": "n"}, "spec": {
            "gatewayClassName": "eg", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}});
        let route = |hostname: &&str| -> AnyObject {
            let redirect = json!({"type": "RequestRedirect", "requestRedirect": {"hostname": "x.com"}});
            let route = json!({"metadata": {"name": hostname, "namespace": "n"}, "spec": {
                "parentRefs": [{"name": "g"}], "hostnames": [hostname], "rules": [{"filters": [redirect]}]}});
            serde_json::from_value::<HttpRoute>(route).unwrap().into()
        };
        let fixed: [AnyObject; 2] = [
            serde_json::from_value::<GatewayClass>(class).unwrap().into(),
            serde_json::from_value::<Gateway>(gateway).unwrap().into(),
        ];
        let mut resources: Resources = fixed.into_iter().chain(hostnames.iter().map(route)).collect();
        resources.set_answers(Arc::new(answers.clone()));
        resources
    }

    #[test]
    fn an_extension_server_that_is_slower_than_changes_come_is_heard_all_the_same() {
        let hooks = json!({"xdsTranslator": {"post": ["VirtualHost"]}});
        let file: EnvoyGateway = serde_json::from_value(json!({"extensionManager": {"hooks": hooks}})).unwrap();
        let (config, mut cache, mut answers) = (Config::new(&file), Cache::default(), Answers::new());
        let served = |outcome: &Outcome| {
            let snapshot = &outcome.snapshots["n/g"];
            let routes = snapshot.table.of(ResourceType::Route).iter().next().unwrap();
            let text = String::from_utf8_lossy(&routes.body).into_owned();
            (["a.com", "b.com", "c.com"].map(|host| text.contains(host)), snapshot.open.len())
        };
        let first = run(&resources(&["a.com"], &answers), &config, &mut cache);
        assert_eq!(served(&first), ([true, false, false], 1), "there is something to look at");
        // What is newer waits until the server has seen the first one.
        let second = run(&resources(&["a.com", "b.com"], &answers), &config, &mut cache);
        assert_eq!(served(&second), ([true, false, false], 1));
        let as_it_is = Arc::new(Answer::Given(Vec::new().into()));
        answers.extend(second.snapshots["n/g"].open.iter().map(|it| (it.id(), Arc::clone(&as_it_is))));
        let third = run(&resources(&["a.com", "b.com", "c.com"], &answers), &config, &mut cache);
        assert_eq!(served(&third), ([true, false, false], 2), "it is served, and the latest is asked about");
        answers.extend(third.snapshots["n/g"].open.iter().map(|it| (it.id(), Arc::clone(&as_it_is))));
        let last = run(&resources(&["a.com", "b.com", "c.com"], &answers), &config, &mut cache);
        assert_eq!(served(&last), ([true, true, true], 0));
        assert_eq!(last.snapshots["n/g"].questions.len(), 3);
    }

    #[test]
    fn a_fleet_stays_held_back_when_extension_servers_answer() {
        let hooks = json!({"xdsTranslator": {"post": ["VirtualHost"]}});
        let file: EnvoyGateway = serde_json::from_value(json!({"extensionManager": {"hooks": hooks}})).unwrap();
        let (options, mut cache, key) = (xds::Options::from(&Config::new(&file)), Cache::default(), Arc::from("n/g"));
        let nameless = Arc::new(serde_json::from_value(json!({"http": [{"port": 80}]})).unwrap());
        for ir in [&Arc::default(), &nameless, &nameless] {
            update_snapshot(&key, ir, &options, &Arc::default(), &mut cache);
        }
        assert!(cache.fleets[&key].snapshot.held_back.is_some());
    }
}
