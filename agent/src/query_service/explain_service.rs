//! The API for the kubectl plugin: queries about the latest translation and its state on the proxies.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use gateway_shared::api::envoy_gateway::EnvoyGateway;
use gateway_shared::api::envoy_gateway::extension::GroupVersionKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::proto::v1::agent_server::{Agent, AgentServer};
use gateway_shared::proto::v1::{
    ClientTls, ConnectedProxy, ConnectedRequest, ConnectedResponse, DumpRequest, DumpedResource, ExplainRequest,
    ExplainResponse, GraphRequest, GraphResponse, JourneyRequest, JourneyResponse, PreviewRequest, PreviewResponse,
    ProxiesRequest, ProxiesResponse, SendRequest, StatusRequest, StatusResponse, Target, TraceRequest, TraceResponse,
    VersionRequest, VersionResponse,
};
use gateway_shared::reports::extension_kind::{EXTENSION, meant};
use gateway_shared::reports::facts::Facts;
use gateway_shared::reports::facts::concern::{self, Clusters, Concern};
use gateway_shared::reports::facts::evidence::LiveEvidence;
use gateway_shared::reports::facts::nameable::Nameable;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::filter::{Filter, LabelTerm};
use gateway_shared::reports::graph::{Graph, Readable, Selection, graph};
use gateway_shared::reports::question::{Kind, Question};
use gateway_shared::reports::report::API_VERSION;
use gateway_shared::reports::{explain, proxies, resolve, status};
use gateway_shared::trace::journey::Journey;
use gateway_shared::trace::live::{Probe, ProbeResult};
use gateway_shared::trace::report::Trace;
use gateway_shared::trace::request::Request as Asked;
use gateway_shared::trace::{Unclear, live, predict, trace};
use gateway_shared::xds::message::json::to_json;
use gateway_shared::xds::table::ResourceType;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use crate::access::authorization::Right;
use crate::access::{Access, Visitor, fleets, listing, suggestions, tracing};
use crate::evidence::EvidenceSources;
use crate::evidence::live::Client;
use crate::evidence::write_time::WriteTimeSource;
use crate::provider::{Identity, Loaded};
use crate::query_service::freshness::Freshness;
use crate::query_service::preview::Previews;
use crate::query_service::trace_request::{Wanted, patience};
use crate::translation::journal::Journal;
use crate::translation::{Latest, Translated};

/// The maximum request size in bytes. Some requests contain manifests.
const REQUEST_LIMIT: usize = 32 << 20;

/// How long a request waits for the agent's first translation before it fails. In a cluster the agent has to list every
/// kind first.
const FIRST_TRANSLATION: Duration = Duration::from_secs(5);

/// The service.
#[derive(Clone, Debug)]
pub struct ExplainService {
    /// The last translation.
    pub latest: Latest,
    /// The sources of live evidence about it.
    pub evidence: EvidenceSources,
    /// When the agent saw and processed each change.
    pub journal: Journal,
    /// Looks up when objects were written.
    pub authors: WriteTimeSource,
    /// Compares the translation with the current objects.
    pub freshness: Freshness,
    /// Previews the effect of manifests.
    pub previews: Previews,
    /// The configuration file that the agent runs with.
    pub configuration: Arc<EnvoyGateway>,
    /// The extension server kinds.
    pub extensions: Arc<[GroupVersionKind]>,
    /// Access control.
    pub access: Access,
}

/// A point-in-time view of all inputs to a response.
struct Moment {
    translated: Arc<Translated>,
    sources: Sources,
    live: LiveEvidence,
}

impl Moment {
    fn facts(&self) -> Facts<'_> {
        Facts::new(&self.translated.outcome, &self.sources, Some(&self.live))
    }
}

impl ExplainService {
    /// The service as a tonic server.
    pub fn into_server(self) -> AgentServer<Self> {
        AgentServer::new(self).max_decoding_message_size(REQUEST_LIMIT)
    }

    /// Authenticates `request`, and returns its sender and message.
    pub(super) async fn receive<T>(&self, request: Request<T>) -> Result<(Visitor, T), Status> {
        let (metadata, extensions, asked) = request.into_parts();
        Ok((self.access.visitor(&metadata, &extensions).await?, asked))
    }

    /// The latest translation. Waits for the first one if the agent has just started.
    pub(crate) async fn translated(&self) -> Result<Arc<Translated>, Status> {
        let mut latest = self.latest.clone();
        let first = tokio::time::timeout(FIRST_TRANSLATION, latest.wait_for(Option::is_some)).await;
        let translated = first.ok().and_then(Result::ok).and_then(|latest| latest.clone());
        translated.ok_or_else(|| {
            Status::unavailable("the agent has not finished its first translation; try again in a moment")
        })
    }

    /// Builds a response on a blocking thread, since that may be slow with many objects. Live evidence is only gathered
    /// for `concern`.
    async fn answer<T: Send + 'static>(
        &self,
        translated: Arc<Translated>,
        concern: Concern,
        nameable: Nameable,
        make: impl FnOnce(&Facts<'_>) -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        self.answer_about(&[], translated, concern, nameable, make).await
    }

    /// Like `answer`, and only gathers the recent requests of `objects`. It also checks which of them have a stale status.
    async fn answer_about<T: Send + 'static>(
        &self,
        objects: &[(Kind, ObjectKey)],
        translated: Arc<Translated>,
        concern: Concern,
        nameable: Nameable,
        make: impl FnOnce(&Facts<'_>) -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        // Runs concurrently with the queries to the proxies.
        let loaded = Arc::clone(&translated.loaded);
        let sources = tokio::task::spawn_blocking(move || sources(&loaded));
        let resolved = |facts: &Facts<'_>| {
            objects.iter().map(|(kind, key)| (*kind, resolve(facts, *kind, key))).collect::<Vec<_>>()
        };
        let scope = concern::requests(&concern, &about(&translated, resolved));
        let mut live = self.evidence.gather(&translated.outcome, &concern, &scope).await;
        live.stale = self.authors.stale(&translated.outcome, &self.journal, objects);
        let broke_off = |broken| Status::internal(format!("internal error while handling the request: {broken}"));
        let sources = sources.await.map_err(broke_off)?;
        let moment = Moment { translated, sources, live };
        tokio::task::spawn_blocking(move || make(&moment.facts().naming(nameable))).await.map_err(broke_off)?
    }

    /// Traces a request and stores its Gateway in `wanted`. `results` are those of sending it, if it was sent. The trace
    /// is not yet redacted for `visitor`.
    async fn follow(&self, visitor: &Visitor, wanted: &mut Wanted, results: Vec<ProbeResult>) -> Result<Trace, Status> {
        let translated = self.translated().await?;
        let Wanted { request, gateway } = &*wanted;
        let way = match about(&translated, |facts| predict(facts, request, gateway.as_ref())) {
            Ok(way) => way,
            Err(unclear) => self.told_apart(visitor, &translated, request, unclear).await?,
        };
        wanted.gateway =
            way.gateway.as_ref().map(|it| ObjectKey::new(&it.namespace, &it.name)).or(wanted.gateway.take());
        // Only query the fleets that serve the Route, and only for its clusters.
        let taken = way.winner().and_then(|route| route.object.as_ref());
        let taken = taken.and_then(|it| Some((Kind::parse(&it.kind)?, ObjectKey::new(&it.namespace, &it.name))));
        let questions = taken.iter().map(|(kind, key)| Question { kind: *kind, key: key.clone(), all: false });
        let nameable = suggestions::nameable(visitor, &questions.collect::<Vec<_>>()).await?;
        let objects: Vec<_> = taken.iter().cloned().collect();
        let mut concern = about(&translated, |facts| concern::of_objects(facts, taken));
        if !way.fleet.is_empty() {
            concern.entry(way.fleet.into()).or_insert(Clusters::Named(BTreeSet::new()));
        }
        let Wanted { request, gateway } = wanted.clone();
        self.answer_about(&objects, translated, concern, nameable, move |facts| {
            let trace = trace(facts, &request, gateway.as_ref())
                .map_err(|_| Status::unavailable("the Gateways changed during the trace; try again"))?;
            Ok(if results.is_empty() {
                trace
            } else {
                live::with_probe_results(facts, gateway.as_ref(), trace, &results)
            })
        })
        .await
    }

    /// Traces a request that could go to several Gateways, using their addresses to pick one.
    async fn told_apart(
        &self,
        visitor: &Visitor,
        translated: &Arc<Translated>,
        request: &Asked,
        unclear: Unclear,
    ) -> Result<Trace, Status> {
        let gateways = unclear.0.into_iter().map(|gateway| (Kind::Gateway, gateway));
        let mut concern = about(translated, |facts| concern::of_objects(facts, gateways));
        concern.values_mut().for_each(|clusters| *clusters = Clusters::Unasked);
        let request = request.clone();
        let way = self.answer(Arc::clone(translated), concern, Nameable::Everything, move |facts| {
            Ok(predict(facts, &request, None))
        });
        match way.await? {
            Ok(way) => Ok(way),
            Err(unclear) => Err(tracing::unclear(&unclear, visitor).await?),
        }
    }
}

#[tonic::async_trait]
impl Agent for ExplainService {
    async fn explain(&self, request: Request<ExplainRequest>) -> Result<Response<ExplainResponse>, Status> {
        let (visitor, ExplainRequest { targets, all, check_freshness }) = self.receive(request).await?;
        let questions =
            targets.iter().map(|target| question(target, all, &self.extensions)).collect::<Result<Vec<_>, _>>()?;
        for Question { kind, key, all: _ } in &questions {
            visitor.needs(&Right::get(*kind, &key.namespace, &key.name)).await?;
        }
        let nameable = suggestions::nameable(&visitor, &questions).await?;
        let behind = if check_freshness {
            Some(self.freshness.behind(&self.latest, &questions).await.unwrap_or_default())
        } else {
            None
        };
        let translated = self.translated().await?;
        let concern = about(&translated, |facts| concern::of_questions(facts, &questions));
        let objects: Vec<_> = questions.iter().map(|question| (question.kind, question.key.clone())).collect();
        let reports = self.answer_about(&objects, translated, concern, nameable, move |facts| {
            let reports = questions.iter().map(|question| json(&explain(question, facts)));
            reports.collect::<Result<_, _>>()
        });
        Ok(Response::new(ExplainResponse { reports: reports.await?, behind }))
    }

    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let (visitor, StatusRequest { targets, namespace, selector, at_once }) = self.receive(request).await?;
        let filter = filter(&targets, namespace, &selector, &self.extensions)?;
        let translated = self.translated().await?;
        let objects = about(&translated, |facts| concern::objects(facts, &filter));
        let objects = listing::readable(objects, &filter, &visitor).await?;
        // The row of a referenced object, or of an extension server kind, may name the objects that refer to it.
        let used = objects.iter().filter(|(kind, _)| matches!(kind, Kind::Used(_)) || *kind == EXTENSION);
        let used: Vec<Question> =
            used.map(|(kind, key)| Question { kind: *kind, key: key.clone(), all: false }).collect();
        let nameable =
            if used.is_empty() { Nameable::Everything } else { suggestions::nameable(&visitor, &used).await? };
        let mut concern = about(&translated, |facts| concern::of_objects(facts, objects.iter().cloned()));
        if at_once {
            concern.values_mut().for_each(|clusters| *clusters = Clusters::Unasked);
        }
        let asked = filter.clone();
        let list =
            self.answer_about(&objects, translated, concern, nameable, move |facts| Ok(status::status(facts, &filter)));
        let mut list = list.await?;
        listing::cut(&mut list, &asked, &self.extensions, &visitor).await?;
        Ok(Response::new(StatusResponse { list: json(&list)? }))
    }

    async fn graph(&self, request: Request<GraphRequest>) -> Result<Response<GraphResponse>, Status> {
        let (visitor, GraphRequest { targets, namespace, limit, selector }) = self.receive(request).await?;
        let filter = filter(&targets, namespace, &selector, &self.extensions)?;
        let translated = self.translated().await?;
        let readable = match &visitor {
            Visitor::Anybody { keys: _ } => Readable::Everything,
            Visitor::Known { .. } => {
                let all = about(&translated, |facts| concern::objects(facts, &Filter::default()));
                Readable::Only(listing::readable(all, &filter, &visitor).await?.into_iter().collect())
            }
        };
        let selection = about(&translated, |facts| Selection::new(facts, &filter, readable));
        let concern = about(&translated, |facts| concern::of_objects(facts, selection.objects()));
        let limit = usize::try_from(limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let graph =
            self.answer(translated, concern, Nameable::Everything, move |facts| Ok(graph(facts, &selection, limit)));
        let graph = Graph { hidden: listing::left_out(&filter, &self.extensions, &visitor).await?, ..graph.await? };
        Ok(Response::new(GraphResponse { graph: json(&graph)? }))
    }

    async fn trace(&self, request: Request<TraceRequest>) -> Result<Response<TraceResponse>, Status> {
        let (visitor, asked) = self.receive(request).await?;
        let followed = self.follow(&visitor, &mut Wanted::read(asked)?, Vec::new()).await?;
        let trace = tracing::covered(followed, &visitor).await?;
        Ok(Response::new(TraceResponse { trace: json(&trace)? }))
    }

    async fn send(&self, request: Request<SendRequest>) -> Result<Response<TraceResponse>, Status> {
        let (visitor, SendRequest { trace, all_proxies, milliseconds, tls }) = self.receive(request).await?;
        let mut wanted = Wanted::read(trace.unwrap_or_default())?;
        wanted.request.client_certificate = tls.as_ref().is_some_and(|tls| !tls.certificate.is_empty());
        let followed = self.follow(&visitor, &mut wanted, Vec::new()).await?;
        tracing::may_send(&followed, &visitor).await?;
        let translated = self.translated().await?;
        let Wanted { request, gateway } = &wanted;
        let sent = match about(&translated, |facts| live::target(facts, request, gateway.as_ref())) {
            Ok(target) if tls.is_none() && target.probe != Probe::Request => {
                Err(format!("port {} doesn't serve HTTP; upgrade the plugin to probe it", request.port))
            }
            Ok(target) => {
                // A plugin without TLS settings doesn't expect the chain to be verified.
                let tls = tls.unwrap_or(ClientTls { insecure: true, ..ClientTls::default() });
                let client = Client::new(request, &tls, patience(milliseconds)).map_err(Status::invalid_argument)?;
                self.evidence.send(&translated.outcome, &target, &client, all_proxies).await
            }
            Err(why) => Err(why),
        };
        let followed = match sent {
            // The evidence now includes this request.
            Ok(results) => self.follow(&visitor, &mut wanted, results).await?,
            Err(why) => Trace { unsent: Some(why), ..followed },
        };
        let trace = tracing::covered(followed, &visitor).await?;
        Ok(Response::new(TraceResponse { trace: json(&trace)? }))
    }

    async fn journey(&self, request: Request<JourneyRequest>) -> Result<Response<JourneyResponse>, Status> {
        let (visitor, JourneyRequest { target }) = self.receive(request).await?;
        let Question { kind, key, all: _ } = question(&target.unwrap_or_default(), false, &[])?;
        visitor.needs(&Right::get(kind, &key.namespace, &key.name)).await?;
        let translated = self.translated().await?;
        let key = about(&translated, |facts| resolve(facts, kind, &key));
        let mut concern = about(&translated, |facts| concern::of_objects(facts, [(kind, key.clone())]));
        let fleets: Vec<Arc<str>> = concern.keys().cloned().collect();
        let (since, mut changes) = self.journal.of(kind, &key, &fleets);
        let reached_proxies = changes.first().is_some_and(|last| !last.publications.is_empty());
        for clusters in concern.values_mut() {
            match clusters {
                _ if !reached_proxies => *clusters = Clusters::Unasked,
                // For a Gateway, the state of its listeners is enough.
                Clusters::All => *clusters = Clusters::Named(BTreeSet::new()),
                Clusters::Named(_) | Clusters::Unasked => {}
            }
        }
        if changes.is_empty() && translated.outcome.resources.get(kind.kind(), &key).is_none() {
            return Err(Status::not_found(format!("{} {key} not found", kind.kind())));
        }
        if let Some(last) = changes.first_mut().filter(|last| !last.removal) {
            last.written = self.authors.written(&translated.loaded, kind, &key).await;
        }
        let about = concern.clone();
        let journey = self.answer(translated, concern, Nameable::Everything, move |facts| {
            Ok(Journey::new(
                facts.subject_of(kind, &key),
                since,
                &changes,
                facts.live.unwrap_or(&LiveEvidence::default()),
                &about,
            ))
        });
        Ok(Response::new(JourneyResponse { journey: json(&journey.await?)? }))
    }

    async fn preview(&self, request: Request<PreviewRequest>) -> Result<Response<PreviewResponse>, Status> {
        let (visitor, PreviewRequest { objects }) = self.receive(request).await?;
        let preview = self.previews.make(&*self.translated().await?, &objects, &visitor).await?;
        Ok(Response::new(PreviewResponse { preview: json(&preview)? }))
    }

    async fn proxies(&self, request: Request<ProxiesRequest>) -> Result<Response<ProxiesResponse>, Status> {
        let (visitor, ProxiesRequest { gateway, selector }) = self.receive(request).await?;
        let gateways = proxies::Gateways::read(&gateway, &selector).map_err(Status::invalid_argument)?;
        if let Some(gateway) = gateways.named() {
            visitor.needs(&Right::get(Kind::Gateway, &gateway.namespace, &gateway.name)).await?;
        }
        let translated = self.translated().await?;
        let fleets = about(&translated, |facts| gateways.fleets(facts));
        let fleets = fleets::readable(fleets, &visitor).await?;
        // Warming resources are reported even if no cluster is named.
        let nothing_more = || Clusters::Named(BTreeSet::new());
        let concern: Concern = fleets.into_iter().map(|ir_key| (ir_key, nothing_more())).collect();
        let asked: Vec<Arc<str>> = concern.keys().cloned().collect();
        let list =
            self.answer(translated, concern, Nameable::Everything, move |facts| Ok(proxies::proxies(facts, &asked)));
        let list = fleets::covered(list.await?, gateways.named().is_some(), &visitor).await?;
        Ok(Response::new(ProxiesResponse { list: json(&list)? }))
    }

    async fn connected(&self, request: Request<ConnectedRequest>) -> Result<Response<ConnectedResponse>, Status> {
        let (visitor, ConnectedRequest { requests_of }) = self.receive(request).await?;
        if !self.access.is_agent(&visitor).await {
            return Err(Status::permission_denied(
                "only agents of this control plane are allowed to query connected proxies",
            ));
        }
        let proxies = self.evidence.connected().into_iter();
        let proxies =
            proxies.map(|(ir_key, facts)| Ok(ConnectedProxy { ir_key: ir_key.to_string(), facts: json(&facts)? }));
        let rate_limit_services = u32::try_from(self.evidence.rate_limit_services()).unwrap_or(u32::MAX);
        let proxies = proxies.collect::<Result<_, Status>>()?;
        let requests = match (&self.evidence.request_log, serde_json::from_slice(&requests_of)) {
            (Some(log), Ok(scope)) => json(&log.settled(&scope).await.into_iter().collect::<Vec<_>>())?,
            _ => Vec::new(),
        };
        Ok(Response::new(ConnectedResponse { proxies, rate_limit_services, requests }))
    }

    type DumpStream = Pin<Box<dyn Stream<Item = Result<DumpedResource, Status>> + Send>>;

    async fn dump(&self, request: Request<DumpRequest>) -> Result<Response<Self::DumpStream>, Status> {
        let (visitor, DumpRequest { ir_key, type_urls }) = self.receive(request).await?;
        visitor.needs(&Right::every_secret()).await?;
        let known = |url: &String| {
            ResourceType::from_type_url(url)
                .ok_or_else(|| Status::invalid_argument(format!("unsupported resource type {url}")))
        };
        let kinds = type_urls.iter().map(known).collect::<Result<Vec<_>, _>>()?;
        let kinds = if kinds.is_empty() { ResourceType::ALL.to_vec() } else { kinds };
        let keys = self.evidence.cache.keys().into_iter().filter(|key| ir_key.is_empty() || **key == *ir_key);
        let keys: Vec<Arc<str>> = keys.collect();
        if keys.is_empty() && !ir_key.is_empty() {
            return Err(Status::not_found(format!("fleet {ir_key} not found")));
        }
        let cache = self.evidence.cache.clone();
        let resources =
            keys.into_iter().filter_map(move |key| Some((cache.get(&key)?, key))).flat_map(move |(snapshot, key)| {
                let kinds = kinds.clone();
                kinds
                    .into_iter()
                    .flat_map(|kind| {
                        snapshot.table.of(kind).iter().map(|it| (kind, Arc::clone(it))).collect::<Vec<_>>()
                    })
                    .map(|(kind, resource)| {
                        let document = to_json(kind, &resource).map_err(|error| Status::internal(error.to_string()))?;
                        Ok(DumpedResource {
                            ir_key: key.to_string(),
                            type_url: kind.type_url().to_owned(),
                            name: resource.name.to_string(),
                            version: resource.version_info(),
                            json: json(&document)?,
                        })
                    })
                    .collect::<Vec<_>>()
            });
        Ok(Response::new(Box::pin(tokio_stream::iter(resources))))
    }

    async fn version(&self, _: Request<VersionRequest>) -> Result<Response<VersionResponse>, Status> {
        Ok(Response::new(VersionResponse {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            api_version: API_VERSION.to_owned(),
        }))
    }
}

/// Calls `read` with the facts of a translation alone, without sources or live evidence.
pub(crate) fn about<T>(translated: &Translated, read: impl FnOnce(&Facts<'_>) -> T) -> T {
    read(&Facts::new(&translated.outcome, &Sources::default(), None))
}

/// The filter of a list request. `extensions` are the extension server kinds.
fn filter(
    targets: &[Target],
    namespace: Option<String>,
    selector: &str,
    extensions: &[GroupVersionKind],
) -> Result<Filter, Status> {
    let labels = LabelTerm::parse_all(selector).map_err(Status::invalid_argument)?;
    let objects = targets.iter().map(|target| meant(&target.kind, target.name.as_deref())).collect();
    Filter { objects, namespace, labels }.among(extensions).map_err(Status::invalid_argument)
}

/// The query for one object. `extensions` are the extension server kinds that may be queried.
pub(super) fn question(target: &Target, all: bool, extensions: &[GroupVersionKind]) -> Result<Question, Status> {
    let name = target.name.as_deref().filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| Status::invalid_argument(format!("the name of the {} is required", target.kind)))?;
    let (kind, name) = meant(&target.kind, Some(name));
    let key = ObjectKey::new(&target.namespace, &name.unwrap_or_default());
    Question { kind, key, all }.among(extensions).map_err(Status::invalid_argument)
}

/// The file and line of each object, for explanations to quote.
fn sources(loaded: &Loaded) -> Sources {
    let Loaded { resources: _, origins, errors, warnings, earlier: _, complete: _ } = loaded;
    let named = |(kind, key): &Identity| ((*kind).to_owned(), key.clone());
    Sources {
        origins: origins.iter().map(|(id, at)| (named(id), format!("{}:{}", at.file, at.line))).collect(),
        kept: origins.iter().filter(|(_, origin)| origin.is_kept).map(|(id, _)| named(id)).collect(),
        faults: errors.to_vec(),
        warnings: warnings.to_vec(),
        cluster: None,
    }
}

pub(super) fn json(value: &impl serde::Serialize) -> Result<Vec<u8>, Status> {
    serde_json::to_vec(value).map_err(|error| Status::internal(format!("can't serialize the response: {error}")))
}
