//! How the allocations for each shape of objects grow with its size. `tests/long/shapes/README.md` has the rules.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::Arc;
use std::time::SystemTime;

use gateway_agent_controller::translation::observer::TranslationObserver as _;
use gateway_agent_history::journal::Journal;
use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_documents::reading;
use gateway_evidence::live::LiveEvidence;
use gateway_fixtures::fleet_that_serves;
use gateway_pipeline::{self as pipeline, Cache, PipelineOutput};
use gateway_preview::preview;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::facts::visibility::VisibleObjects;
use gateway_reports::filter::Filter;
use gateway_reports::grouped_status::GroupedStatus;
use gateway_resources::{Resources, decode};
use gateway_tests::plugin::plugin;
use gateway_translate::status::object::{HeldFleets, Statuses};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::counting::{ALLOCATOR, alone};

/// The cost at this size is that of the objects that each shape has anyway.
const BASE: usize = 2;
const SMALL: usize = 5;
const LARGE: usize = 10 * SMALL;

/// A change copies a node of each persistent map that it edits. At these sizes, that node has all items.
const COPIED_KEYS_PER_ITEM: usize = 4;

/// A shape at one size, as the generator prints it.
#[derive(Deserialize)]
struct Sample {
    configuration: Value,
    manifests: String,
    /// The rows that `status -A` must print, counted by their kind and their code or state.
    rows: BTreeMap<String, usize>,
    /// The changes and commands that grow faster at these sizes than at larger ones.
    steep_costs: Vec<String>,
    changes: Vec<Change>,
}

#[derive(Deserialize)]
struct Change {
    name: String,
    /// Whether it must cost the same at each size.
    is_constant: bool,
    written: String,
    deleted: String,
}

#[derive(Clone, Copy, Debug)]
struct Cost {
    allocations: usize,
    bytes: usize,
}

/// By the name of a change or a command.
type Costs = BTreeMap<String, Cost>;

/// The samples of each shape of `family`, in the three sizes.
fn generate(family: &str) -> BTreeMap<String, [Sample; 3]> {
    let output = Command::new("python3")
        .args(["-m", "gateway_testing.shapes", "--json", family])
        .args([BASE, SMALL, LARGE].map(|size| size.to_string()))
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/support/python"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn counted<T>(work: impl FnOnce() -> T) -> (T, Cost) {
    let before = ALLOCATOR.stats();
    let result = work();
    let used = ALLOCATOR.stats() - before;
    let cost = Cost {
        allocations: used.allocations,
        bytes: used.bytes_allocated,
    };
    (result, cost)
}

fn objects(manifests: &str) -> Vec<AnyObject> {
    if manifests.is_empty() {
        return Vec::new();
    }
    let decoded = decode::manifests("shape", manifests);
    assert_eq!(decoded.errors, []);
    decoded.objects.into_iter().map(|found| found.object).collect()
}

/// What the agent computes between the objects and its connections: the snapshots, the journal and the statuses.
struct Translator {
    config: Config,
    resources: Resources,
    cache: Cache,
    journal: Journal,
    output: PipelineOutput,
}

impl Translator {
    fn start(config: Config, objects: Vec<AnyObject>) -> Self {
        let mut resources = Resources::default();
        resources.set_runtime_flags(Arc::default());
        let mut cache = Cache::default();
        let output = pipeline::run_for_proxies(&resources, &config, &mut cache);
        let mut translator = Self {
            config,
            resources,
            cache,
            journal: Journal::default(),
            output,
        };
        translator.apply(objects, &[]);
        translator
    }

    fn apply(&mut self, written: Vec<AnyObject>, deleted: &[AnyObject]) {
        for object in written {
            self.resources.insert(object);
        }
        for object in deleted {
            self.resources.remove(object);
        }
        let output = pipeline::run_for_proxies(&self.resources, &self.config, &mut self.cache);
        self.record(&output);
        self.derive_changed_statuses(&output);
        self.output = output;
    }

    fn record(&self, output: &PipelineOutput) {
        let now = SystemTime::now();
        self.journal
            .changed(&self.output.resources, &output.resources, now, now);
        for (key, snapshot) in &output.snapshots {
            let before = self.output.snapshots.get(key).map(|before| &*before.table);
            if before.is_none_or(|before| before.version() != snapshot.table.version()) {
                self.journal.published(key, before, &snapshot.table, now);
            }
        }
    }

    fn derive_changed_statuses(&self, output: &PipelineOutput) {
        let held = HeldFleets::new();
        let report = output.xds_build_report();
        let earlier_report = self.output.xds_build_report();
        let statuses = Statuses {
            resources: &output.resources,
            config: &self.config,
            translation: &output.translation,
            live: None,
            held: &held,
            served: &report,
        };
        let earlier = Statuses {
            resources: &self.output.resources,
            translation: &self.output.translation,
            served: &earlier_report,
            ..statuses
        };
        for subject in &statuses.changed_since(&earlier) {
            drop(statuses.of(subject));
        }
    }
}

/// The agent's answer to `status -A`, with a proxy for each fleet that has loaded everything.
fn measure_live_status(output: &PipelineOutput, costs: &mut Costs) {
    let mut live = LiveEvidence::default();
    for (ir_key, snapshot) in &output.snapshots {
        live.fleets
            .insert(Arc::clone(ir_key), fleet_that_serves(&snapshot.table));
    }
    let sources = Sources::default();
    let context = ExplainContext::new(output, &sources, Some(&live));
    let (_, cost) = counted(|| GroupedStatus::new(&context, &Filter::default()));
    costs.insert("live status -A".to_owned(), cost);
}

/// The agent's answer to `diff`, for all edits and additions of the sample together.
fn measure_diff(sample: &Sample, translator: &Translator, costs: &mut Costs) {
    let Translator { config, resources, .. } = translator;
    let written: Vec<AnyObject> = sample
        .changes
        .iter()
        .flat_map(|change| objects(&change.written))
        .collect();
    let (_, cost) = counted(|| preview(resources, &written, config, &VisibleObjects::Everything));
    costs.insert("diff".to_owned(), cost);
}

fn measure_agent(sample: &Sample, costs: &mut Costs) {
    let file: EnvoyGateway = reading::read(&json!({"extensionApis": sample.configuration["extensionApis"]})).unwrap();
    let config = Config::new(&file);
    let first_objects = objects(&sample.manifests);
    let (mut translator, cost) = counted(|| Translator::start(config, first_objects));
    costs.insert("cold start".to_owned(), cost);
    measure_live_status(&translator.output, costs);
    measure_diff(sample, &translator, costs);

    for change in &sample.changes {
        let written = objects(&change.written);
        let deleted = objects(&change.deleted);
        let ((), cost) = counted(|| translator.apply(written, &deleted));
        // A table that doubles can add to any one round.
        let least = costs.entry(change.name.clone()).or_insert(cost);
        least.allocations = least.allocations.min(cost.allocations);
        least.bytes = least.bytes.min(cost.bytes);
    }
}

fn counted_rows(status: &str) -> BTreeMap<String, usize> {
    let status: Value = serde_json::from_str(status).unwrap();
    let mut rows = BTreeMap::new();
    for row in status["items"].as_array().unwrap() {
        let kind = row["object"]["kind"].as_str().unwrap();
        let verdict = row.get("code").unwrap_or(&row["state"]).as_str().unwrap();
        *rows.entry(format!("{kind} {verdict}")).or_default() += 1;
    }
    rows
}

fn plugin_input(sample: &Sample) -> String {
    format!("{}\n---\n{}", sample.configuration, sample.manifests)
}

fn measure_plugin(shape: &str, sample: &Sample, costs: &mut Costs) {
    let input = plugin_input(sample);
    let ((exit, out, err), cost) = counted(|| plugin(&["status", "-A", "-f", "-", "-o", "json"], &input));
    assert!(exit.code() <= 1, "{shape}: status: {err}");
    assert_eq!(counted_rows(&out), sample.rows, "{shape} is not what it claims");
    costs.insert("status -A -f".to_owned(), cost);

    let ((exit, _, err), cost) = counted(|| plugin(&["analyze", "-f", "-"], &input));
    assert!(exit.code() <= 1, "{shape}: analyze: {err}");
    costs.insert("analyze".to_owned(), cost);
}

fn measure(shape: &str, sample: &Sample) -> Costs {
    let mut costs = Costs::new();
    measure_plugin(shape, sample, &mut costs);
    measure_agent(sample, &mut costs);
    costs
}

/// What a later item may cost, in percent of an earlier one.
#[derive(Clone, Copy, PartialEq)]
enum Growth {
    Constant = 0,
    /// A shape whose costs are all below this needs no exception.
    ClearlyLinear = 125,
    Linear = 150,
    Steep = 300,
}

/// Whether `large` is too much, after `base` and `small`.
fn grows_too_fast(base: Cost, small: Cost, large: Cost, growth: Growth) -> bool {
    let added_items = LARGE - SMALL;
    // Without the fixed cost, which would hide the growth at these sizes.
    let linear = small.allocations.saturating_sub(base.allocations) * added_items / (SMALL - BASE);
    let allowed = linear * growth as usize / 100;
    let limit = small.allocations + COPIED_KEYS_PER_ITEM * added_items + allowed;
    let bytes_factor = if growth == Growth::Steep { 20 } else { 15 };
    large.allocations >= limit || large.bytes > bytes_factor * small.bytes
}

fn check(family: &str) {
    let _alone = alone();
    let mut failures = Vec::new();
    for (shape, [base_sample, small_sample, large_sample]) in generate(family) {
        // This loads the schemas of the shape's kinds and Envoy's descriptors, which stay.
        measure(&shape, &base_sample);
        let base = measure(&shape, &base_sample);
        let small = measure(&shape, &small_sample);
        let mut needs_exception = false;
        for (name, large) in measure(&shape, &large_sample) {
            let mut changes = large_sample.changes.iter();
            let growth = if changes.any(|change| change.name == name && change.is_constant) {
                Growth::Constant
            } else if large_sample.steep_costs.contains(&name) {
                Growth::Steep
            } else {
                Growth::Linear
            };
            let base = base[&name];
            let small = small[&name];
            let line = format!(
                "{shape}: {name}: {}, {} and {} allocations; {}, {} and {} bytes",
                base.allocations, small.allocations, large.allocations, base.bytes, small.bytes, large.bytes
            );
            println!("{line}");
            if grows_too_fast(base, small, large, growth) {
                failures.push(line);
            }
            needs_exception |= grows_too_fast(base, small, large, Growth::ClearlyLinear);
        }
        if !needs_exception && !large_sample.steep_costs.is_empty() {
            failures.push(format!(
                "{shape}: nothing is steep, so remove it from STEEP in growth.py"
            ));
        }
    }
    assert!(
        failures.is_empty(),
        "with {BASE}, {SMALL} and {LARGE} items, these don't grow as they should:\n{}",
        failures.join("\n")
    );
}

#[test]
fn shapes_of_routes_allocate_in_proportion_to_their_size() {
    check("routes");
}

#[test]
fn shapes_of_backends_allocate_in_proportion_to_their_size() {
    check("backends");
}

#[test]
fn shapes_of_listeners_allocate_in_proportion_to_their_size() {
    check("listeners");
}

#[test]
fn shapes_of_policies_allocate_in_proportion_to_their_size() {
    check("policies");
}

#[test]
fn guard_rejects_a_scan_for_one_change_and_a_square_for_all() {
    let fails = |allocations: fn(usize) -> usize, growth: Growth| {
        let [base, small, large] = [BASE, SMALL, LARGE].map(|size| Cost {
            allocations: allocations(size),
            bytes: 1,
        });
        grows_too_fast(base, small, large, growth)
    };
    assert!(!fails(|_| 5_000, Growth::Constant));
    assert!(fails(|size| 5_000 + 4 * size, Growth::Constant));
    assert!(!fails(|size| 100_000 + 1_000 * size, Growth::Linear));
    assert!(fails(|size| 100_000 + 1_000 * size + 20 * size * size, Growth::Linear));
    assert!(fails(|size| 2_000 + 100 * size + 8 * size * size, Growth::Steep));
}
