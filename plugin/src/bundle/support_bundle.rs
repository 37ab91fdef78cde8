//! Answers queries from an archive: with the agent's recorded responses or, failing that, by translating its objects.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::inspect::levels::LogLevelList;
use gateway_shared::inspect::representation::representation;
use gateway_shared::inspect::resources::ResourceList;
use gateway_shared::inspect::traffic::{Traffic, UnresponsiveProxy};
use gateway_shared::pipeline::{self, PipelineOutput};
use gateway_shared::preview::preview;
use gateway_shared::preview::report::Preview;
use gateway_shared::proto::v1::{
    BootstrapRequest, GraphRequest, LogLevelsRequest, LogLines, LogsRequest, ProxiesRequest, RepresentationRequest,
    ResourcesRequest, StatusRequest, Target, VersionResponse,
};
use gateway_shared::redaction::objects::align;
use gateway_shared::reports::extension_kind::{EXTENSION, parse_type_and_name};
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::facts::visibility::VisibleObjects;
use gateway_shared::reports::facts::{ExplainContext, concern};
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::graph::{Graph, Node};
use gateway_shared::reports::proxies::{GatewaySelector, ProxyList};
use gateway_shared::reports::question::ExplainQuery;
use gateway_shared::reports::report::{Recording, Report, ReportedObject};
use gateway_shared::reports::status::{self, StatusList};
use gateway_shared::reports::{explain, resolve};
use gateway_shared::resources::{Resources, decode};
use gateway_shared::trace::report::Trace;
use gateway_shared::trace::request::Request;
use gateway_shared::translate::secrets::redacted::redacted;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::archive::{self, BundleFiles};
use super::contents::as_redacted;
use super::{
    BOOTSTRAPS, CONFIGURATION, GRAPH, LEVELS, LOADED_RESOURCES, LOGS, METADATA, OBJECTS, PROXIES, REPORTS,
    SERVED_RESOURCES, STATUS, TRAFFIC, VERSION,
};
use crate::client::local;
use crate::client::queries::{Queries, needs_agent};
use crate::exit::{Exit, Failure};
use crate::offline::{self, Configuration};

const WITH_PROXIES: &str = "to include them, create the bundle with `bundle --with-proxies`";

/// An archive that can be queried.
pub struct SupportBundle {
    /// The archive's metadata.
    pub metadata: Recording,
    name: String,
    texts: BundleFiles,
    /// The configuration used to translate its objects.
    configuration: Configuration,
    /// The result of translating them, computed on first use.
    outcome: OnceCell<PipelineOutput>,
}

impl std::fmt::Debug for SupportBundle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Recorded")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl SupportBundle {
    /// Opens the archive `path`.
    ///
    /// # Errors
    /// When it can't be read, or is something else.
    pub fn open(path: &Path) -> Result<Self, Failure> {
        let texts = archive::read(path)?;
        let name = path.display().to_string();
        let metadata = texts
            .get(METADATA)
            .and_then(|text| serde_json::from_str::<Recording>(text).ok());
        let metadata = metadata.ok_or_else(|| {
            Failure::new(
                Exit::BadInput,
                format!("{name} is not a support bundle created by `kubectl gateway bundle`"),
            )
        })?;
        let configuration = texts
            .get(CONFIGURATION)
            .map(|text| offline::configuration_in(&format!("{name}: {CONFIGURATION}"), text));
        let mut configuration = configuration.transpose()?.unwrap_or_default();
        configuration.settings.input_lacks_control_plane = true;
        configuration
            .settings
            .controller_namespace
            .clone_from(&metadata.control_plane_namespace);
        Ok(Self {
            metadata,
            name,
            texts,
            configuration,
            outcome: OnceCell::new(),
        })
    }

    /// Parses one of the archive's JSON files.
    fn document<T: DeserializeOwned>(&self, file: &str) -> Result<Option<T>, Failure> {
        let read = |text| serde_json::from_str(text);
        let bad = |error| Failure::new(Exit::BadInput, format!("{}: {file} can't be read: {error}", self.name));
        self.texts.get(file).map(|text| read(text).map_err(bad)).transpose()
    }

    /// The error for data that the archive lacks, with the recorded reasons as hints.
    fn missing_error(&self, what: &str) -> Failure {
        let failure = Failure::new(Exit::Undetermined, format!("{} doesn't contain {what}", self.name));
        self.metadata.missing.iter().fold(failure, |failure, it| {
            failure.hint(format!("not collected: {}: {}", it.what, it.why))
        })
    }

    /// The objects, with the clock and the versions of the proxies as they were when the archive was made.
    fn objects(&self) -> Resources {
        let lists = self.texts.iter().filter(|(name, _)| name.starts_with(OBJECTS));
        let lists = lists.filter_map(|(_, text)| serde_json::from_str::<Value>(text).ok());
        let items = lists.filter_map(|mut list| match list.get_mut("items")?.take() {
            Value::Array(items) => Some(items),
            _ => None,
        });
        let objects = items.flatten().filter_map(|item| {
            let kind = ObjectKind::named(item.get("kind")?.as_str()?)?;
            decode::object(kind, &item).ok().map(as_redacted)
        });
        let mut resources: Resources = objects.collect();
        resources.set_now(self.metadata.at);
        let proxies = self
            .document::<ProxyList>(PROXIES)
            .ok()
            .flatten()
            .into_iter()
            .flat_map(|list| list.items);
        let versions = proxies.flat_map(|proxy| {
            let version = proxy.envoy.as_deref().and_then(EnvoyVersion::parse);
            proxy
                .gateways
                .into_iter()
                .filter_map(move |gateway| Some((gateway, version?)))
        });
        resources.set_older_proxies(Arc::new(versions.collect()));
        resources
    }

    fn outcome(&self) -> &PipelineOutput {
        self.outcome.get_or_init(|| {
            pipeline::run(
                &self.objects(),
                &self.configuration.settings,
                &mut pipeline::Cache::default(),
            )
        })
    }

    /// The translation result, or an error if the archive has no objects, for queries that need them.
    fn require_objects(&self) -> Result<&PipelineOutput, Failure> {
        Some(self.outcome())
            .filter(|outcome| !outcome.resources.is_empty())
            .ok_or_else(|| self.missing_error("objects"))
    }

    /// The Gateways that a query selects.
    fn gateways(&self, gateway: &str, selector: &str) -> Result<GatewaySelector, Failure> {
        if !selector.is_empty() {
            self.require_objects()?;
        }
        GatewaySelector::read(gateway, selector).map_err(Failure::usage)
    }

    /// The fleets of `gateways`. Without objects they are taken from `keys`, the keys of Gateways that aren't merged.
    fn fleets<'k>(
        &self,
        gateways: &GatewaySelector,
        keys: impl Iterator<Item = &'k String>,
    ) -> Result<Vec<Arc<str>>, Failure> {
        let outcome = self.outcome();
        let planned = gateways
            .fleets(&ExplainContext::new(outcome, &Sources::default(), None))
            .into_iter()
            .map(|(key, _)| key);
        let by_key = keys
            .collect::<BTreeSet<_>>()
            .into_iter()
            .filter(|key| gateways.has(&key_of(key), &outcome.resources));
        let fleets: Vec<Arc<str>> = planned.chain(by_key.map(|key| key.as_str().into())).collect();
        match gateways.named().filter(|_| fleets.is_empty()) {
            Some(key) => Err(self.missing_error(&format!("a served Gateway {key}"))),
            None => Ok(fleets),
        }
    }

    /// The archive's configuration, and the result of translating its objects.
    pub fn translated(self) -> (Configuration, PipelineOutput) {
        self.outcome();
        (self.configuration, self.outcome.into_inner().unwrap_or_default())
    }

    /// Builds the filter for a list request.
    fn filter(&self, targets: &[Target], namespace: Option<&String>, selector: &str) -> Result<Filter, Failure> {
        let filter = local::filter(targets, namespace, selector, &self.configuration.settings)?;
        if !filter.labels.is_empty() {
            self.require_objects()?;
        }
        Ok(filter)
    }

    /// The names of the proxies that a query selects.
    fn proxy_names(&self, gateway: &str, selector: &str, proxy: &str) -> Result<BTreeSet<String>, Failure> {
        let all = self
            .proxies(ProxiesRequest {
                gateway: gateway.to_owned(),
                selector: selector.to_owned(),
            })?
            .items;
        let names: BTreeSet<String> = all
            .into_iter()
            .map(|it| it.name)
            .filter(|name| proxy.is_empty() || name == proxy)
            .collect();
        if names.is_empty() {
            Err(self.missing_error("a matching proxy"))
        } else {
            Ok(names)
        }
    }

    /// The last log lines of an object's proxies, or of all proxies. A proxy that wasn't connected is always included,
    /// since its Gateway is unknown.
    ///
    /// # Errors
    /// When the archive was made without logs, or is damaged.
    pub fn logs(&self, request: &LogsRequest) -> Result<Vec<LogLines>, Failure> {
        let others = request
            .target
            .as_ref()
            .map(|target| self.unrelated_proxies(target))
            .transpose()?
            .unwrap_or_default();
        let tail = usize::try_from(request.tail).unwrap_or(usize::MAX);
        let last_lines = |(file, log): (&String, &String)| {
            let proxy = file
                .strip_prefix(LOGS)
                .filter(|proxy| !others.contains(*proxy))?
                .to_owned();
            let older = log.lines().count().saturating_sub(tail);
            Some(LogLines {
                proxy,
                lines: log.lines().skip(older).map(str::to_owned).collect(),
            })
        };
        let logs: Vec<LogLines> = self.texts.iter().filter_map(last_lines).collect();
        if logs.is_empty() {
            Err(self.missing_error("proxy logs").hint(WITH_PROXIES))
        } else {
            Ok(logs)
        }
    }

    /// The proxies that are known to have nothing to do with `target`.
    fn unrelated_proxies(&self, target: &Target) -> Result<BTreeSet<String>, Failure> {
        let outcome = self.require_objects()?;
        let sources = Sources::default();
        let kind = parse_type_and_name(&target.kind, None).0;
        let key = ObjectKey::new(&target.namespace, target.name());
        outcome
            .resources
            .get(kind.kind(), &key)
            .ok_or_else(|| self.missing_error(&format!("a {} {key}", kind.kind())))?;
        let fleets = concern::of_objects(&ExplainContext::new(outcome, &sources, None), [(kind, key)]);
        let is_selected = |name: &String| {
            outcome
                .translation
                .gateway(&key_of(name))
                .is_some_and(|it| fleets.contains_key(&it.ir_key))
        };
        let all = self.proxies(ProxiesRequest::default())?.items.into_iter();
        Ok(all
            .filter(|proxy| !proxy.gateways.iter().any(is_selected))
            .map(|proxy| proxy.name)
            .collect())
    }

    /// The traffic stats for the seconds before the archive was made.
    ///
    /// # Errors
    /// When they weren't recorded, or the archive is damaged.
    pub fn traffic(&self) -> Result<Traffic, Failure> {
        self.document(TRAFFIC)?
            .ok_or_else(|| self.missing_error("traffic statistics"))
    }
}

impl Queries for SupportBundle {
    fn explain(&self, questions: &[ExplainQuery]) -> Result<Vec<Report>, Failure> {
        let recorded_reports: Vec<Report> = self.document(REPORTS)?.unwrap_or_default();
        let sources = Sources::default();
        let context = ExplainContext::new(self.outcome(), &sources, None);
        let answer = |question: &ExplainQuery| {
            let ExplainQuery { kind, key, all } = question;
            let key = resolve(&context, *kind, key);
            let subject = context.subject_of(*kind, &key);
            let is_it = |report: &&Report| report.object.kind == subject.kind && report.object.key() == subject.key();
            match recorded_reports.iter().find(is_it).cloned() {
                Some(Report {
                    object,
                    layers,
                    became,
                    policies,
                    source,
                    ..
                }) => Ok(Report {
                    became,
                    policies,
                    source,
                    ..Report::new(object, layers, *all)
                }),
                // Archives don't hold extension resources, so it is unknown whether the object existed.
                None if *kind == EXTENSION => Err(self.missing_error(&format!("an explanation of {subject}"))),
                None => self.require_objects().map(|_| explain(question, &context)),
            }
        };
        local::questions(questions, &self.configuration.settings)?
            .iter()
            .map(answer)
            .collect()
    }

    fn status(&self, request: StatusRequest) -> Result<StatusList, Failure> {
        let StatusRequest {
            targets,
            namespace,
            selector,
            at_once: _,
        } = &request;
        let filter = self.filter(targets, namespace.as_ref(), selector)?;
        let was_listed = filter.objects.iter().all(|(kind, _)| kind.is_listed());
        if let Some(list) = self.document::<StatusList>(STATUS)?.filter(|_| was_listed) {
            return Ok(list.only(&filter, &self.outcome().resources));
        }
        let sources = Sources::default();
        Ok(status::status(
            &ExplainContext::new(self.require_objects()?, &sources, None),
            &filter,
        ))
    }

    fn trace(&self, request: &Request, gateway: Option<&ObjectKey>) -> Result<Trace, Failure> {
        let sources = Sources::default();
        let mut traced = local::trace(
            &ExplainContext::new(self.require_objects()?, &sources, None),
            request,
            gateway,
        )?;
        if !traced.redacted.is_empty() {
            // They are about a route that may not be the one that matches.
            (traced.cause, traced.fix) = (None, Vec::new());
        }
        let altered = self
            .metadata
            .altered
            .iter()
            .filter(|object| may_affect(object, &traced));
        let notes: Vec<String> = altered
            .map(|object| format!("redaction changes the status of {object}"))
            .collect();
        traced.redacted.extend(notes);
        Ok(traced)
    }

    fn proxies(&self, request: ProxiesRequest) -> Result<ProxyList, Failure> {
        let gateways = self.gateways(&request.gateway, &request.selector)?;
        let mut list: ProxyList = self.document(PROXIES)?.ok_or_else(|| self.missing_error("proxies"))?;
        list.items.retain(|proxy| {
            proxy
                .gateways
                .iter()
                .any(|name| gateways.has(&key_of(name), &self.outcome().resources))
        });
        Ok(list)
    }

    fn resources(&self, request: ResourcesRequest) -> Result<ResourceList, Failure> {
        let ResourcesRequest {
            gateway,
            proxy,
            types,
            held,
            selector,
        } = &request;
        let file = if *held { LOADED_RESOURCES } else { SERVED_RESOURCES };
        let mut list: ResourceList = self
            .document(file)?
            .ok_or_else(|| self.missing_error("the proxies' configuration"))?;
        let of_gateways = self
            .proxies(ProxiesRequest {
                gateway: gateway.clone(),
                selector: selector.clone(),
            })?
            .items;
        let keys = list
            .items
            .iter()
            .map(|item| &item.fleet)
            .chain(of_gateways.iter().flat_map(|it| &it.gateways));
        let fleets = self.fleets(&self.gateways(gateway, selector)?, keys)?;
        let all_proxies = self.proxies(ProxiesRequest::default())?.items;
        let is_selected =
            |name: &String| (proxy.is_empty() || name == proxy) && of_gateways.iter().any(|it| it.name == *name);
        list.unknown
            .retain(|silent| is_selected(&silent.proxy) || all_proxies.iter().all(|it| it.name != silent.proxy));
        list.items.retain(|item| {
            fleets.iter().any(|fleet| **fleet == item.fleet)
                && (proxy.is_empty() || item.proxies.contains(proxy))
                && (types.is_empty() || types.contains(&item.resource_type))
        });
        Ok(list)
    }

    fn bootstraps(
        &self,
        request: BootstrapRequest,
    ) -> Result<(BTreeMap<String, Value>, Vec<UnresponsiveProxy>), Failure> {
        let all: BTreeMap<String, Value> = self
            .document(BOOTSTRAPS)?
            .ok_or_else(|| self.missing_error("bootstraps").hint(WITH_PROXIES))?;
        let selected = self.proxy_names(&request.gateway, &request.selector, &request.proxy)?;
        Ok((
            all.into_iter().filter(|(proxy, _)| selected.contains(proxy)).collect(),
            Vec::new(),
        ))
    }

    fn log_levels(&self, request: LogLevelsRequest) -> Result<LogLevelList, Failure> {
        if !request.levels.is_empty() || request.reset {
            return Err(needs_agent(&self.name));
        }
        let mut list: LogLevelList = self.document(LEVELS)?.ok_or_else(|| self.missing_error("log levels"))?;
        let selected = self.proxy_names(&request.gateway, "", &request.proxy)?;
        list.items.retain(|it| selected.contains(&it.proxy));
        list.unknown.retain(|it| selected.contains(&it.proxy));
        Ok(list)
    }

    fn representation(&self, request: RepresentationRequest) -> Result<Value, Failure> {
        let outcome = self.require_objects()?;
        let fleets = self.fleets(&self.gateways(&request.gateway, &request.selector)?, std::iter::empty())?;
        representation(&outcome.translation, Some(&fleets))
            .map(Value::Object)
            .map_err(|error| Failure::new(Exit::Undetermined, format!("can't encode the output as JSON: {error}")))
    }

    /// The dependency graph for `request`. It is built from the archived objects, with the node states that the agent
    /// reported.
    fn graph(&self, request: GraphRequest) -> Result<Graph, Failure> {
        let GraphRequest {
            targets,
            namespace,
            limit,
            selector,
        } = &request;
        let recorded_graph: Option<Graph> = self.document(GRAPH)?;
        if self.outcome().resources.is_empty() && targets.is_empty() && namespace.is_none() && selector.is_empty() {
            return recorded_graph.ok_or_else(|| self.missing_error("a graph"));
        }
        let outcome = self
            .require_objects()
            .map_err(|failure| failure.hint("only the full graph is available: use -A without other filters"))?;
        let filter = self.filter(targets, namespace.as_ref(), selector)?;
        let sources = Sources::default();
        let context = ExplainContext::new(outcome, &sources, None);
        let mut drawn = local::graph(&context, &filter, *limit);
        let recorded_graph = recorded_graph.unwrap_or_default();
        let recorded_nodes = recorded_graph.by_id();
        for node in &mut drawn.nodes {
            if let Some(Node {
                state,
                layer,
                why,
                code,
                ..
            }) = recorded_nodes.get(node.id.as_str())
            {
                (node.state, node.layer) = (*state, *layer);
                (node.why, node.code) = (why.clone(), code.clone());
            }
        }
        Ok(drawn)
    }

    /// Previews applying `objects` to the archived state. Redacted values are assumed to be unchanged.
    fn preview(&self, objects: &[AnyObject]) -> Result<Preview, Failure> {
        let resources = &self.require_objects()?.resources;
        let mut is_assumed = false;
        let comparable = |object: &AnyObject| {
            if let AnyObject::Secret(secret) = object {
                let there = resources.secrets().get(&object.key());
                return there
                    .is_none_or(|there| there.data != redacted(secret).data)
                    .then(|| object.clone());
            }
            let recorded = resources
                .get(object.kind(), &object.key())
                .and_then(|it| it.manifest().ok());
            let mut manifest = object.manifest().unwrap_or_default();
            is_assumed |= recorded.is_some_and(|recorded| align(object.row(), &mut manifest, &recorded));
            Some(decode::object(object.row(), &manifest).unwrap_or_else(|_| object.clone()))
        };
        let compared: Vec<AnyObject> = objects.iter().filter_map(comparable).collect();
        let mut preview = preview(
            resources,
            &compared,
            &self.configuration.settings,
            &VisibleObjects::Everything,
        );
        if compared.len() < objects.len() {
            preview
                .assumed
                .push("Secret values are unchanged: the bundle doesn't have them".to_owned());
        }
        if is_assumed {
            preview
                .assumed
                .push("redacted values are unchanged: the bundle doesn't have them".to_owned());
        }
        Ok(preview)
    }

    fn version(&self) -> Result<VersionResponse, Failure> {
        let document: Value = self
            .document(VERSION)?
            .ok_or_else(|| self.missing_error("the agent's version"))?;
        let text = |field: &str| {
            document
                .get(field)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        Ok(VersionResponse {
            version: text("version"),
            api_version: text("apiVersion"),
        })
    }
}

/// Whether `object` is a Route of the traced host, or another object in a namespace that the request passes.
fn may_affect(object: &ReportedObject, traced: &Trace) -> bool {
    let mut passed = traced
        .considered
        .iter()
        .filter_map(|route| route.object.as_ref())
        .chain(&traced.gateway);
    if object.kind.ends_with("Route") {
        return passed.any(|it| it.kind == object.kind && it.key() == object.key());
    }
    object.namespace.is_empty() || traced.gateway.is_none() || passed.any(|it| it.namespace == object.namespace)
}

/// Parses a `namespace/name` key.
fn key_of(text: &str) -> ObjectKey {
    text.split_once('/').map_or_else(
        || ObjectKey::cluster(text),
        |(namespace, name)| ObjectKey::new(namespace, name),
    )
}
