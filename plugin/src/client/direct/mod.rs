//! Answers queries without an agent: reads a cluster's objects with the user's permissions, and translates them.

pub(super) mod absence;
mod proxies;
mod translated_cluster;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::inspect::levels::LogLevelList;
use gateway_shared::inspect::resources::ResourceList;
use gateway_shared::inspect::traffic::UnresponsiveProxy;
use gateway_shared::preview::report::Preview;
use gateway_shared::proto::v1::{
    BootstrapRequest, GraphRequest, LogLevelsRequest, ProxiesRequest, RepresentationRequest, ResourcesRequest,
    StatusRequest, Target, VersionResponse,
};
use gateway_shared::reports::direct::preview::preview;
use gateway_shared::reports::direct::reading::{ClusterRead, ObjectId};
use gateway_shared::reports::explain;
use gateway_shared::reports::extension_kind::parse_type_and_name;
use gateway_shared::reports::facts::concern::{self, EvidenceScope};
use gateway_shared::reports::facts::evidence::{
    FleetEvidence, LiveEvidence, MaybeKnown, RateLimitFacts, SnapshotFacts,
};
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::graph::{Graph, ReadableObjects, Selection};
use gateway_shared::reports::proxies::ProxyList;
use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::reports::report::{Report, ReportSource, ReportedObject};
use gateway_shared::reports::status::{StatusList, status};
use gateway_shared::reports::words::list;
use gateway_shared::trace::direct::with_uncertainty;
use gateway_shared::trace::report::Trace;
use gateway_shared::trace::request::Request;
use serde_json::Value;

use self::absence::AgentAbsence;
use self::translated_cluster::TranslatedCluster;
use super::local;
use super::queries::Queries;
use crate::args::source::AgentFlags;
use crate::cluster::{self, Cluster};
use crate::cluster_objects::{ReadScope, concurrently};
use crate::exit::{Exit, Failure};
use crate::installation::differences::{self, Differences};
use crate::offline;

/// A cluster in which no agent answers.
pub(crate) struct DirectClient<'a> {
    flags: &'a AgentFlags,
    absence: AgentAbsence,
    /// The namespaces in which the user may have permissions.
    namespaces: BTreeSet<String>,
    /// The last reading, which later queries of the same command share.
    loaded: RefCell<Option<Rc<TranslatedCluster>>>,
    /// The fleets of that reading whose proxies were queried.
    fleets: RefCell<BTreeMap<Arc<str>, FleetEvidence>>,
}

impl std::fmt::Debug for DirectClient<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Direct")
            .field("absence", &self.absence)
            .finish_non_exhaustive()
    }
}

impl<'a> DirectClient<'a> {
    pub(super) fn new(flags: &'a AgentFlags, absence: AgentAbsence, namespaces: BTreeSet<String>) -> Self {
        Self {
            flags,
            absence,
            namespaces,
            loaded: RefCell::default(),
            fleets: RefCell::default(),
        }
    }

    /// The failure of a query that needs an agent.
    pub(super) fn needs_agent(&self) -> Failure {
        self.absence.failure.clone()
    }

    /// Makes the next query read the cluster again.
    pub(super) fn clear_cache(&self) {
        self.loaded.take();
        self.fleets.take();
    }

    /// What replacing the running controller would change; `None` if that is an agent already.
    ///
    /// # Errors
    /// When the API server can't be queried.
    pub(crate) fn migration(&self) -> Result<Option<Differences>, Failure> {
        if self.absence.is_installed {
            return Ok(None);
        }
        let loaded = self.loaded(Vec::new(), &[])?;
        if let Some(why) = &loaded.stored.unread.configuration {
            return Err(Failure::new(Exit::Undetermined, why));
        }
        cluster::block_on(async {
            let cluster = Cluster::connect(&self.flags.connection).await?;
            differences::compare(&cluster, &loaded.stored, &loaded.configuration)
                .await
                .map(Some)
        })
    }

    /// The cluster, including the objects `named` and those that `manifests` refer to.
    fn loaded(
        &self,
        named: Vec<ObjectId>,
        manifests: &[(ObjectKind, Value)],
    ) -> Result<Rc<TranslatedCluster>, Failure> {
        let has_all =
            |loaded: &Rc<TranslatedCluster>| manifests.is_empty() && !named.iter().any(|id| loaded.stored.lacks(id));
        if let Some(loaded) = self.loaded.borrow().clone().filter(has_all) {
            return Ok(loaded);
        }
        let more = named
            .iter()
            .map(|(_, key)| key.namespace.to_string())
            .filter(|namespace| !namespace.is_empty());
        let namespaces = self.namespaces.iter().cloned().chain(more).collect();
        let wanted = ReadScope {
            namespaces,
            objects: named.into_iter().collect(),
        };
        let loaded = Rc::new(cluster::block_on(async {
            let cluster = Cluster::connect(&self.flags.connection).await?;
            Ok(TranslatedCluster::read(&cluster, &self.flags.control_plane_namespace, wanted, manifests).await)
        })?);
        self.clear_cache();
        self.loaded.replace(Some(Rc::clone(&loaded)));
        Ok(loaded)
    }

    /// The cluster and the filter for a list request.
    fn selected(
        &self,
        targets: &[Target],
        namespace: Option<&String>,
        selector: &str,
    ) -> Result<(Rc<TranslatedCluster>, Filter), Failure> {
        let named = targets.iter().filter_map(|target| {
            let (kind, name) = parse_type_and_name(&target.kind, target.name.as_deref());
            let key = kind.key(namespace.map_or("", String::as_str), &name?);
            (namespace.is_some() || !kind.is_namespaced()).then(|| (kind.row(), key))
        });
        let loaded = self.loaded(named.collect(), &[])?;
        let filter = local::filter(targets, namespace, selector, &loaded.outcome.config)?;
        Ok((loaded, filter))
    }

    /// The live state of all fleets, in which the proxies of those `wanted_fleets` for are queried.
    fn evidence<'k>(
        &self,
        loaded: &TranslatedCluster,
        wanted_fleets: impl Iterator<Item = &'k Arc<str>>,
    ) -> Result<LiveEvidence, Failure> {
        let outcome = &loaded.outcome;
        let of_fleet = |ir_key: &Arc<str>, found: Result<_, String>| {
            let table = outcome
                .snapshots
                .get(ir_key)
                .map(|it| (*it.table).clone())
                .unwrap_or_default();
            let (proxies, infra) = match found {
                Ok((proxies, infra)) => (MaybeKnown::Is(proxies), MaybeKnown::Is(infra)),
                Err(why) => (MaybeKnown::Unknown(why.clone()), MaybeKnown::Unknown(why)),
            };
            let snapshot = MaybeKnown::Is(SnapshotFacts { table, held_back: None });
            (
                Arc::clone(ir_key),
                FleetEvidence {
                    snapshot,
                    proxies,
                    infra,
                },
            )
        };
        let new = wanted_fleets.filter(|ir_key| !self.fleets.borrow().contains_key(*ir_key));
        let new: Vec<_> = new
            .filter_map(|ir_key| {
                outcome
                    .translation
                    .fleets
                    .get(ir_key)
                    .zip(outcome.snapshots.get(ir_key))
            })
            .collect();
        if !new.is_empty() {
            let answers = cluster::block_on(async {
                let cluster = Cluster::connect(&self.flags.connection).await?;
                Ok(concurrently(&new, |(fleet, snapshot)| {
                    proxies::query_fleet(&cluster, loaded, fleet, &snapshot.table, self.absence.is_installed)
                })
                .await)
            })?;
            self.fleets
                .borrow_mut()
                .extend(answers.into_iter().map(|((fleet, _), it)| of_fleet(&fleet.ir_key, it)));
        }
        let mut fleets = self.fleets.borrow().clone();
        let others: Vec<_> = outcome
            .snapshots
            .keys()
            .filter(|ir_key| !fleets.contains_key(*ir_key))
            .collect();
        fleets.extend(
            others
                .into_iter()
                .map(|ir_key| of_fleet(ir_key, Err("its proxies weren't queried".to_owned()))),
        );
        let rate_limits = outcome.config.rate_limit_service.map(|service| RateLimitFacts {
            connected: MaybeKnown::unknown("only an agent knows whether the rate limit service is connected"),
            refused: None,
            fail_closed: service.fail_closed,
        });
        let now = offline::now().map(|now| now.unix_seconds());
        Ok(LiveEvidence {
            fleets,
            rate_limits,
            now,
            ..LiveEvidence::default()
        })
    }

    /// The source of an answer that is undetermined for the reasons `unknown`.
    fn source(&self, loaded: &TranslatedCluster, unknown: impl IntoIterator<Item = String>) -> Option<ReportSource> {
        let unread = loaded
            .sources
            .cluster
            .as_ref()
            .map(|reading| reading.unread.missing())
            .unwrap_or_default();
        let unknown = unknown
            .into_iter()
            .chain(loaded.stored.failure.as_ref().map(ToString::to_string))
            .collect();
        Some(ReportSource {
            kind: "cluster".to_owned(),
            why: self.absence.failure.to_string(),
            unread,
            unknown,
        })
    }
}

impl Queries for DirectClient<'_> {
    fn explain(&self, questions: &[ExplainQuery]) -> Result<Vec<Report>, Failure> {
        let loaded = self.loaded(
            questions.iter().map(|it| (it.kind.row(), it.key.clone())).collect(),
            &[],
        )?;
        let questions = local::questions(questions, &loaded.outcome.config)?;
        let live = self.evidence(&loaded, concern::of_questions(&loaded.context(None), &questions).keys())?;
        let context = loaded.context(Some(&live));
        let source = self.source(&loaded, None);
        Ok(questions
            .iter()
            .map(|question| Report {
                source: source.clone(),
                ..explain(question, &context)
            })
            .collect())
    }

    fn status(&self, request: StatusRequest) -> Result<StatusList, Failure> {
        let StatusRequest {
            targets,
            namespace,
            selector,
            at_once,
        } = &request;
        let (loaded, filter) = self.selected(targets, namespace.as_ref(), selector)?;
        let context = loaded.context(None);
        let concern = if *at_once {
            EvidenceScope::new()
        } else {
            concern::of_objects(&context, concern::objects(&context, &filter))
        };
        let live = self.evidence(&loaded, concern.keys())?;
        let context = loaded.context(Some(&live));
        let found = status(&context, &filter);
        let source = self.source(&loaded, None);
        Ok(StatusList {
            hidden: hidden(context.cluster_read(), &filter),
            source,
            ..found
        })
    }

    fn graph(&self, request: GraphRequest) -> Result<Graph, Failure> {
        let GraphRequest {
            targets,
            namespace,
            limit,
            selector,
        } = &request;
        let (loaded, filter) = self.selected(targets, namespace.as_ref(), selector)?;
        let context = loaded.context(None);
        let concern = concern::of_objects(
            &context,
            Selection::new(&context, &filter, ReadableObjects::Everything).objects(),
        );
        let live = self.evidence(&loaded, concern.keys())?;
        let context = loaded.context(Some(&live));
        let drawn = local::graph(&context, &filter, *limit);
        let hidden = hidden(context.cluster_read(), &filter);
        let unknown = hidden.first().filter(|_| drawn.nodes.is_empty()).cloned();
        Ok(Graph {
            hidden,
            source: self.source(&loaded, unknown),
            ..drawn
        })
    }

    fn trace(&self, request: &Request, gateway: Option<&ObjectKey>) -> Result<Trace, Failure> {
        let loaded = self.loaded(
            gateway
                .map(|key| (ObjectKind::Gateway, key.clone()))
                .into_iter()
                .collect(),
            &[],
        )?;
        let context = loaded.context(None);
        let live = match local::trace(&context, request, gateway) {
            Ok(first) if gateway.is_some() || request.address.parse::<IpAddr>().is_err() => {
                let passed = first
                    .winner()
                    .and_then(|route| route.object.as_ref())
                    .into_iter()
                    .chain(&first.gateway);
                self.evidence(
                    &loaded,
                    concern::of_objects(&context, passed.filter_map(kind_and_key)).keys(),
                )?
            }
            // The addresses of the Gateways may decide.
            Ok(_) | Err(_) => self.evidence(&loaded, loaded.outcome.snapshots.keys())?,
        };
        let context = loaded.context(Some(&live));
        let (trace, unknown) = with_uncertainty(&context, local::trace(&context, request, gateway)?);
        Ok(Trace {
            source: self.source(&loaded, unknown),
            ..trace
        })
    }

    fn preview(&self, objects: &[AnyObject]) -> Result<Preview, Failure> {
        let manifests: Vec<_> = objects
            .iter()
            .filter_map(|it| Some((it.row(), it.manifest().ok()?)))
            .collect();
        let loaded = self.loaded(objects.iter().map(|it| (it.row(), it.key())).collect(), &manifests)?;
        let (preview, unknown) = preview(
            &loaded.outcome,
            &loaded.sources.cluster.clone().unwrap_or_default(),
            objects,
        );
        Ok(Preview {
            source: self.source(&loaded, unknown),
            ..preview
        })
    }

    fn proxies(&self, _: ProxiesRequest) -> Result<ProxyList, Failure> {
        Err(self.needs_agent())
    }

    fn version(&self) -> Result<VersionResponse, Failure> {
        Err(self.needs_agent())
    }

    fn resources(&self, _: ResourcesRequest) -> Result<ResourceList, Failure> {
        Err(self.needs_agent())
    }

    fn bootstraps(&self, _: BootstrapRequest) -> Result<(BTreeMap<String, Value>, Vec<UnresponsiveProxy>), Failure> {
        Err(self.needs_agent())
    }

    fn representation(&self, _: RepresentationRequest) -> Result<Value, Failure> {
        Err(self.needs_agent())
    }

    fn log_levels(&self, _: LogLevelsRequest) -> Result<LogLevelList, Failure> {
        Err(self.needs_agent())
    }
}

fn kind_and_key(object: &ReportedObject) -> Option<(ExplainKind, ObjectKey)> {
    Some((
        ExplainKind::parse(&object.kind)?,
        ObjectKey::new(&object.namespace, &object.name),
    ))
}

/// What `filter` asks for and may exist without having been read, one sentence each.
fn hidden(reading: Option<&ClusterRead>, filter: &Filter) -> Vec<String> {
    let Some(ClusterRead { unread, .. }) = reading else {
        return Vec::new();
    };
    let namespace = filter.namespace.as_deref();
    let usual = ExplainKind::every()
        .filter(|kind| filter.objects.is_empty() && kind.is_listed())
        .map(|kind| (kind, None));
    let mut hidden = Vec::new();
    let mut unlisted = Vec::new();
    for (kind, name) in filter.objects.iter().cloned().chain(usual) {
        match name.filter(|_| namespace.is_some() || !kind.is_namespaced()) {
            Some(name) => hidden.extend(unread.object(kind.row(), &kind.key(namespace.unwrap_or_default(), &name))),
            None if kind.row().has(Capability::ReadByReference) => {
                hidden.push(format!("{} that no object refers to", kind.plural()));
            }
            None if unread.list(kind.row(), namespace.unwrap_or_default()).is_some() => unlisted.push(kind.plural()),
            None => {
                let is_meant =
                    |(of, key): &ObjectId| *of == kind.row() && namespace.is_none_or(|it| *it == *key.namespace);
                hidden.extend(
                    unread
                        .failed()
                        .filter(|(id, _)| is_meant(id))
                        .map(|(_, why)| why.clone()),
                );
            }
        }
    }
    hidden.extend((!unlisted.is_empty()).then(|| format!("{} that couldn't be listed", list(unlisted, "and"))));
    hidden
}
