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
use gateway_shared::reports::extension_kind::{EXTENSION, parse_type_and_name};
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::facts::concern::{self, ClusterSelection, EvidenceScope};
use gateway_shared::reports::facts::evidence::LiveEvidence;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::facts::visibility::VisibleObjects;
use gateway_shared::reports::filter::{Filter, LabelTerm};
use gateway_shared::reports::graph::{Graph, ReadableObjects, Selection, graph};
use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::reports::report::API_VERSION;
use gateway_shared::reports::{explain, proxies, resolve, status};
use gateway_shared::trace::journey::Journey;
use gateway_shared::trace::live::{LiveProbe, ProbeResult};
use gateway_shared::trace::report::Trace;
use gateway_shared::trace::request::Request as Asked;
use gateway_shared::trace::{AmbiguousGateway, gateways_to_tell_by_address, live, predict, trace};
use gateway_shared::xds::message::json::to_json;
use gateway_shared::xds::table::ResourceType;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use crate::access::authorization::RbacPermission;
use crate::access::{Access, Requester, fleets, listing, suggestions, tracing};
use crate::evidence::EvidenceSources;
use crate::evidence::live::ProbeClient;
use crate::evidence::write_time::WriteTimeSource;
use crate::provider::{LoadedObjects, ObjectIdentity};
use crate::query_service::freshness::FreshnessCheck;
use crate::query_service::preview::Previewer;
use crate::query_service::trace_request::{TraceQuery, probe_timeout};
use crate::translation::journal::Journal;
use crate::translation::{LatestTranslation, PublishedTranslation};

/// The maximum request size in bytes. Some requests contain manifests.
const REQUEST_LIMIT: usize = 32 << 20;

/// How long a request waits for the agent's first translation before it fails. In a cluster the agent has to list every
/// kind first.
const FIRST_TRANSLATION_TIMEOUT: Duration = Duration::from_secs(5);

/// The service.
#[derive(Clone, Debug)]
pub struct ExplainService {
    /// The last translation.
    pub latest: LatestTranslation,
    /// The sources of live evidence about it.
    pub evidence: EvidenceSources,
    /// When the agent saw and processed each change.
    pub journal: Journal,
    /// Looks up when objects were written.
    pub write_times: WriteTimeSource,
    /// Compares the translation with the current objects.
    pub freshness: FreshnessCheck,
    /// Previews the effect of manifests.
    pub previews: Previewer,
    /// The configuration file that the agent runs with.
    pub configuration: Arc<EnvoyGateway>,
    /// The extension server kinds.
    pub extensions: Arc<[GroupVersionKind]>,
    /// Access control.
    pub access: Access,
}

/// A point-in-time view of all inputs to a response.
struct ResponseInputs {
    translated: Arc<PublishedTranslation>,
    sources: Sources,
    live: LiveEvidence,
}

impl ResponseInputs {
    fn context(&self) -> ExplainContext<'_> {
        ExplainContext::new(&self.translated.outcome, &self.sources, Some(&self.live))
    }
}

impl ExplainService {
    /// The service as a tonic server.
    pub fn into_server(self) -> AgentServer<Self> {
        AgentServer::new(self).max_decoding_message_size(REQUEST_LIMIT)
    }

    /// Authenticates `request`, and returns its sender and message.
    pub(super) async fn receive<T>(&self, request: Request<T>) -> Result<(Requester, T), Status> {
        let (metadata, extensions, message) = request.into_parts();
        Ok((self.access.authenticate(&metadata, &extensions).await?, message))
    }

    /// The latest translation. Waits for the first one if the agent has just started.
    pub(crate) async fn translated(&self) -> Result<Arc<PublishedTranslation>, Status> {
        let mut latest = self.latest.clone();
        let first = tokio::time::timeout(FIRST_TRANSLATION_TIMEOUT, latest.wait_for(Option::is_some)).await;
        let translated = first.ok().and_then(Result::ok).and_then(|latest| latest.clone());
        translated.ok_or_else(|| {
            Status::unavailable("the agent has not finished its first translation; try again in a moment")
        })
    }

    /// Builds a response on a blocking thread, since that may be slow with many objects. Live evidence is only gathered
    /// for `concern`.
    async fn respond<T: Send + 'static>(
        &self,
        translated: Arc<PublishedTranslation>,
        concern: EvidenceScope,
        nameable: VisibleObjects,
        make: impl FnOnce(&ExplainContext<'_>) -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        self.respond_for(&[], translated, concern, nameable, make).await
    }

    /// Like `respond`, and only gathers the recent requests of `objects`. It also checks which of them have a stale
    /// status.
    async fn respond_for<T: Send + 'static>(
        &self,
        objects: &[(ExplainKind, ObjectKey)],
        translated: Arc<PublishedTranslation>,
        concern: EvidenceScope,
        nameable: VisibleObjects,
        make: impl FnOnce(&ExplainContext<'_>) -> Result<T, Status> + Send + 'static,
    ) -> Result<T, Status> {
        // Runs concurrently with the queries to the proxies.
        let loaded = Arc::clone(&translated.loaded);
        let sources = tokio::task::spawn_blocking(move || sources(&loaded));
        let resolved = |context: &ExplainContext<'_>| {
            objects
                .iter()
                .map(|(kind, key)| (*kind, resolve(context, *kind, key)))
                .collect::<Vec<_>>()
        };
        let scope = concern::requests(&concern, &with_explain_context(&translated, resolved));
        let mut live = self.evidence.gather(&translated.outcome, &concern, &scope).await;
        live.stale = self.write_times.stale(&translated.outcome, &self.journal, objects);
        let internal_error = |broken| Status::internal(format!("internal error while handling the request: {broken}"));
        let sources = sources.await.map_err(internal_error)?;
        let inputs = ResponseInputs {
            translated,
            sources,
            live,
        };
        tokio::task::spawn_blocking(move || make(&inputs.context().with_visibility(nameable)))
            .await
            .map_err(internal_error)?
    }

    /// Traces a request and stores its Gateway in `wanted`. `results` are those of sending it, if it was sent. The
    /// trace is not yet redacted for `requester`.
    async fn trace_request(
        &self,
        requester: &Requester,
        wanted: &mut TraceQuery,
        results: Vec<ProbeResult>,
    ) -> Result<Trace, Status> {
        let translated = self.translated().await?;
        let TraceQuery { request, gateway } = &*wanted;
        let without_addresses = with_explain_context(&translated, |context| {
            let unclear = gateway
                .is_none()
                .then(|| gateways_to_tell_by_address(context, request))
                .flatten();
            unclear.map_or_else(|| predict(context, request, gateway.as_ref()), Err)
        });
        let prediction = match without_addresses {
            Ok(prediction) => prediction,
            Err(unclear) => {
                self.resolve_by_address(requester, &translated, request, unclear)
                    .await?
            }
        };
        wanted.gateway = prediction
            .gateway
            .as_ref()
            .map(|it| ObjectKey::new(&it.namespace, &it.name))
            .or(wanted.gateway.take());
        // Only query the fleets that serve the Route, and only for its clusters.
        let taken = prediction.winner().and_then(|route| route.object.as_ref());
        let taken = taken.and_then(|it| Some((ExplainKind::parse(&it.kind)?, ObjectKey::new(&it.namespace, &it.name))));
        let questions = taken.iter().map(|(kind, key)| ExplainQuery {
            kind: *kind,
            key: key.clone(),
            all: false,
        });
        let nameable = suggestions::nameable(requester, &questions.collect::<Vec<_>>()).await?;
        let objects: Vec<_> = taken.iter().cloned().collect();
        let mut concern = with_explain_context(&translated, |context| concern::of_objects(context, taken));
        if !prediction.fleet.is_empty() {
            concern
                .entry(prediction.fleet.into())
                .or_insert(ClusterSelection::Named(BTreeSet::new()));
        }
        let TraceQuery { request, gateway } = wanted.clone();
        self.respond_for(&objects, translated, concern, nameable, move |context| {
            let trace = trace(context, &request, gateway.as_ref())
                .map_err(|_| Status::unavailable("the Gateways changed during the trace; try again"))?;
            Ok(if results.is_empty() {
                trace
            } else {
                live::with_probe_results(context, gateway.as_ref(), trace, &results)
            })
        })
        .await
    }

    /// Traces a request that could go to several Gateways, using their addresses to pick one.
    async fn resolve_by_address(
        &self,
        requester: &Requester,
        translated: &Arc<PublishedTranslation>,
        request: &Asked,
        unclear: AmbiguousGateway,
    ) -> Result<Trace, Status> {
        let gateways = unclear.0.into_iter().map(|gateway| (ExplainKind::Gateway, gateway));
        let mut concern = with_explain_context(translated, |context| concern::of_objects(context, gateways));
        concern
            .values_mut()
            .for_each(|clusters| *clusters = ClusterSelection::Unasked);
        let request = request.clone();
        let prediction = self.respond(
            Arc::clone(translated),
            concern,
            VisibleObjects::Everything,
            move |context| Ok(predict(context, &request, None)),
        );
        match prediction.await? {
            Ok(prediction) => Ok(prediction),
            Err(unclear) => Err(tracing::ambiguous_gateway_error(&unclear, requester).await?),
        }
    }
}

#[tonic::async_trait]
impl Agent for ExplainService {
    async fn explain(&self, request: Request<ExplainRequest>) -> Result<Response<ExplainResponse>, Status> {
        let (
            requester,
            ExplainRequest {
                targets,
                all,
                check_freshness,
            },
        ) = self.receive(request).await?;
        let questions = targets
            .iter()
            .map(|target| object_query(target, all, &self.extensions))
            .collect::<Result<Vec<_>, _>>()?;
        for ExplainQuery { kind, key, all: _ } in &questions {
            requester
                .require(&RbacPermission::get(*kind, &key.namespace, &key.name))
                .await?;
        }
        let nameable = suggestions::nameable(&requester, &questions).await?;
        let behind = if check_freshness {
            Some(
                self.freshness
                    .lag_reason(&self.latest, &questions)
                    .await
                    .unwrap_or_default(),
            )
        } else {
            None
        };
        let translated = self.translated().await?;
        let concern = with_explain_context(&translated, |context| concern::of_questions(context, &questions));
        let objects: Vec<_> = questions
            .iter()
            .map(|question| (question.kind, question.key.clone()))
            .collect();
        let reports = self.respond_for(&objects, translated, concern, nameable, move |context| {
            let reports = questions.iter().map(|question| json(&explain(question, context)));
            reports.collect::<Result<_, _>>()
        });
        Ok(Response::new(ExplainResponse {
            reports: reports.await?,
            behind,
        }))
    }

    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        let (
            requester,
            StatusRequest {
                targets,
                namespace,
                selector,
                at_once,
            },
        ) = self.receive(request).await?;
        let filter = filter(&targets, namespace, &selector, &self.extensions)?;
        let translated = self.translated().await?;
        let objects = with_explain_context(&translated, |context| concern::objects(context, &filter));
        let objects = listing::readable(objects, &filter, &requester).await?;
        // The row of a referenced object, or of an extension server kind, may name the objects that refer to it.
        let used = objects
            .iter()
            .filter(|(kind, _)| matches!(kind, ExplainKind::Used(_)) || *kind == EXTENSION);
        let used: Vec<ExplainQuery> = used
            .map(|(kind, key)| ExplainQuery {
                kind: *kind,
                key: key.clone(),
                all: false,
            })
            .collect();
        let nameable = if used.is_empty() {
            VisibleObjects::Everything
        } else {
            suggestions::nameable(&requester, &used).await?
        };
        let mut concern = with_explain_context(&translated, |context| {
            concern::of_objects(context, objects.iter().cloned())
        });
        if at_once {
            concern
                .values_mut()
                .for_each(|clusters| *clusters = ClusterSelection::Unasked);
        }
        let asked = filter.clone();
        let list = self.respond_for(&objects, translated, concern, nameable, move |context| {
            Ok(status::status(context, &filter))
        });
        let mut list = list.await?;
        listing::remove_unreadable(&mut list, &asked, &self.extensions, &requester).await?;
        Ok(Response::new(StatusResponse { list: json(&list)? }))
    }

    async fn graph(&self, request: Request<GraphRequest>) -> Result<Response<GraphResponse>, Status> {
        let (
            requester,
            GraphRequest {
                targets,
                namespace,
                limit,
                selector,
            },
        ) = self.receive(request).await?;
        let filter = filter(&targets, namespace, &selector, &self.extensions)?;
        let translated = self.translated().await?;
        let readable = match &requester {
            Requester::Anonymous { keys: _ } => ReadableObjects::Everything,
            Requester::Authenticated { .. } => {
                let all = with_explain_context(&translated, |context| concern::objects(context, &Filter::default()));
                ReadableObjects::Only(listing::readable(all, &filter, &requester).await?.into_iter().collect())
            }
        };
        let selection = with_explain_context(&translated, |context| Selection::new(context, &filter, readable));
        let concern = with_explain_context(&translated, |context| concern::of_objects(context, selection.objects()));
        let limit = usize::try_from(limit)
            .ok()
            .filter(|limit| *limit > 0)
            .unwrap_or(usize::MAX);
        let graph = self.respond(translated, concern, VisibleObjects::Everything, move |context| {
            Ok(graph(context, &selection, limit))
        });
        let graph = Graph {
            hidden: listing::omission_notes(&filter, &self.extensions, &requester).await?,
            ..graph.await?
        };
        Ok(Response::new(GraphResponse { graph: json(&graph)? }))
    }

    async fn trace(&self, request: Request<TraceRequest>) -> Result<Response<TraceResponse>, Status> {
        let (requester, asked) = self.receive(request).await?;
        let followed = self
            .trace_request(&requester, &mut TraceQuery::read(asked)?, Vec::new())
            .await?;
        let trace = tracing::redact(followed, &requester).await?;
        Ok(Response::new(TraceResponse { trace: json(&trace)? }))
    }

    async fn send(&self, request: Request<SendRequest>) -> Result<Response<TraceResponse>, Status> {
        let (
            requester,
            SendRequest {
                trace,
                all_proxies,
                milliseconds,
                tls,
            },
        ) = self.receive(request).await?;
        let mut wanted = TraceQuery::read(trace.unwrap_or_default())?;
        wanted.request.client_certificate = tls.as_ref().is_some_and(|tls| !tls.certificate.is_empty());
        let followed = self.trace_request(&requester, &mut wanted, Vec::new()).await?;
        tracing::may_send(&followed, &requester).await?;
        let translated = self.translated().await?;
        let TraceQuery { request, gateway } = &wanted;
        let sent = match with_explain_context(&translated, |context| live::target(context, request, gateway.as_ref())) {
            Ok(target) if tls.is_none() && target.probe != LiveProbe::Request => Err(format!(
                "port {} doesn't serve HTTP; upgrade the plugin to probe it",
                request.port
            )),
            Ok(target) => {
                // A plugin without TLS settings doesn't expect the chain to be verified.
                let tls = tls.unwrap_or(ClientTls {
                    insecure: true,
                    ..ClientTls::default()
                });
                let client =
                    ProbeClient::new(request, &tls, probe_timeout(milliseconds)).map_err(Status::invalid_argument)?;
                self.evidence
                    .send(&translated.outcome, &target, &client, all_proxies)
                    .await
            }
            Err(why) => Err(why),
        };
        let followed = match sent {
            // The evidence now includes this request.
            Ok(results) => self.trace_request(&requester, &mut wanted, results).await?,
            Err(why) => Trace {
                unsent: Some(why),
                ..followed
            },
        };
        let trace = tracing::redact(followed, &requester).await?;
        Ok(Response::new(TraceResponse { trace: json(&trace)? }))
    }

    async fn journey(&self, request: Request<JourneyRequest>) -> Result<Response<JourneyResponse>, Status> {
        let (requester, JourneyRequest { target }) = self.receive(request).await?;
        let ExplainQuery { kind, key, all: _ } = object_query(&target.unwrap_or_default(), false, &[])?;
        requester
            .require(&RbacPermission::get(kind, &key.namespace, &key.name))
            .await?;
        let translated = self.translated().await?;
        let key = with_explain_context(&translated, |context| resolve(context, kind, &key));
        let mut concern = with_explain_context(&translated, |context| {
            concern::of_objects(context, [(kind, key.clone())])
        });
        let fleets: Vec<Arc<str>> = concern.keys().cloned().collect();
        let (since, mut changes) = self.journal.history(kind, &key, &fleets);
        let reached_proxies = changes.first().is_some_and(|last| !last.publications.is_empty());
        for clusters in concern.values_mut() {
            match clusters {
                _ if !reached_proxies => *clusters = ClusterSelection::Unasked,
                // For a Gateway, the state of its listeners is enough.
                ClusterSelection::All => *clusters = ClusterSelection::Named(BTreeSet::new()),
                ClusterSelection::Named(_) | ClusterSelection::Unasked => {}
            }
        }
        if changes.is_empty() && translated.outcome.resources.get(kind.kind(), &key).is_none() {
            return Err(Status::not_found(format!("{} {key} not found", kind.kind())));
        }
        if let Some(last) = changes.first_mut().filter(|last| !last.removal) {
            last.written = self.write_times.write_time(&translated.loaded, kind, &key).await;
        }
        let about = concern.clone();
        let journey = self.respond(translated, concern, VisibleObjects::Everything, move |context| {
            Ok(Journey::new(
                context.subject_of(kind, &key),
                since,
                &changes,
                context.live.unwrap_or(&LiveEvidence::default()),
                &about,
            ))
        });
        Ok(Response::new(JourneyResponse {
            journey: json(&journey.await?)?,
        }))
    }

    async fn preview(&self, request: Request<PreviewRequest>) -> Result<Response<PreviewResponse>, Status> {
        let (requester, PreviewRequest { objects }) = self.receive(request).await?;
        let preview = self
            .previews
            .preview(&*self.translated().await?, &objects, &requester)
            .await?;
        Ok(Response::new(PreviewResponse {
            preview: json(&preview)?,
        }))
    }

    async fn proxies(&self, request: Request<ProxiesRequest>) -> Result<Response<ProxiesResponse>, Status> {
        let (requester, ProxiesRequest { gateway, selector }) = self.receive(request).await?;
        let gateways = proxies::GatewaySelector::read(&gateway, &selector).map_err(Status::invalid_argument)?;
        if let Some(gateway) = gateways.named() {
            requester
                .require(&RbacPermission::get(
                    ExplainKind::Gateway,
                    &gateway.namespace,
                    &gateway.name,
                ))
                .await?;
        }
        let translated = self.translated().await?;
        let fleets = with_explain_context(&translated, |context| gateways.fleets(context));
        let fleets = fleets::readable(fleets, &requester).await?;
        // Warming resources are reported even if no cluster is named.
        let nothing_more = || ClusterSelection::Named(BTreeSet::new());
        let concern: EvidenceScope = fleets.into_iter().map(|ir_key| (ir_key, nothing_more())).collect();
        let asked: Vec<Arc<str>> = concern.keys().cloned().collect();
        let list = self.respond(translated, concern, VisibleObjects::Everything, move |context| {
            Ok(proxies::proxies(context, &asked))
        });
        let list = fleets::redact(list.await?, gateways.named().is_some(), &requester).await?;
        Ok(Response::new(ProxiesResponse { list: json(&list)? }))
    }

    async fn connected(&self, request: Request<ConnectedRequest>) -> Result<Response<ConnectedResponse>, Status> {
        let (requester, ConnectedRequest { requests_of }) = self.receive(request).await?;
        if !self.access.is_agent(&requester).await {
            return Err(Status::permission_denied(
                "only agents of this control plane are allowed to query connected proxies",
            ));
        }
        let proxies = self.evidence.connected().into_iter();
        let proxies = proxies.map(|(ir_key, proxy)| {
            Ok(ConnectedProxy {
                ir_key: ir_key.to_string(),
                facts: json(&proxy)?,
            })
        });
        let rate_limit_services = u32::try_from(self.evidence.rate_limit_services()).unwrap_or(u32::MAX);
        let proxies = proxies.collect::<Result<_, Status>>()?;
        let requests = match (&self.evidence.request_log, serde_json::from_slice(&requests_of)) {
            (Some(log), Ok(scope)) => json(&log.read_after_flush(&scope).await.into_iter().collect::<Vec<_>>())?,
            _ => Vec::new(),
        };
        Ok(Response::new(ConnectedResponse {
            proxies,
            rate_limit_services,
            requests,
        }))
    }

    type DumpStream = Pin<Box<dyn Stream<Item = Result<DumpedResource, Status>> + Send>>;

    async fn dump(&self, request: Request<DumpRequest>) -> Result<Response<Self::DumpStream>, Status> {
        let (requester, DumpRequest { ir_key, type_urls }) = self.receive(request).await?;
        requester.require(&RbacPermission::list_all_secrets()).await?;
        let known = |url: &String| {
            ResourceType::from_type_url(url)
                .ok_or_else(|| Status::invalid_argument(format!("unsupported resource type {url}")))
        };
        let kinds = type_urls.iter().map(known).collect::<Result<Vec<_>, _>>()?;
        let kinds = if kinds.is_empty() {
            ResourceType::ALL.to_vec()
        } else {
            kinds
        };
        let keys = self
            .evidence
            .cache
            .keys()
            .into_iter()
            .filter(|key| ir_key.is_empty() || **key == *ir_key);
        let keys: Vec<Arc<str>> = keys.collect();
        if keys.is_empty() && !ir_key.is_empty() {
            return Err(Status::not_found(format!("fleet {ir_key} not found")));
        }
        let cache = self.evidence.cache.clone();
        let resources = keys
            .into_iter()
            .filter_map(move |key| Some((cache.get(&key)?, key)))
            .flat_map(move |(snapshot, key)| {
                let kinds = kinds.clone();
                kinds
                    .into_iter()
                    .flat_map(|kind| {
                        snapshot
                            .table
                            .of(kind)
                            .iter()
                            .map(|it| (kind, Arc::clone(it)))
                            .collect::<Vec<_>>()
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
pub(crate) fn with_explain_context<T>(
    translated: &PublishedTranslation,
    read: impl FnOnce(&ExplainContext<'_>) -> T,
) -> T {
    read(&ExplainContext::new(&translated.outcome, &Sources::default(), None))
}

/// The filter of a list request. `extensions` are the extension server kinds.
fn filter(
    targets: &[Target],
    namespace: Option<String>,
    selector: &str,
    extensions: &[GroupVersionKind],
) -> Result<Filter, Status> {
    let labels = LabelTerm::parse_all(selector).map_err(Status::invalid_argument)?;
    let objects = targets
        .iter()
        .map(|target| parse_type_and_name(&target.kind, target.name.as_deref()))
        .collect();
    Filter {
        objects,
        namespace,
        labels,
    }
    .resolve_extension_kinds(extensions)
    .map_err(Status::invalid_argument)
}

/// The query for one object. `extensions` are the extension server kinds that may be queried.
pub(super) fn object_query(
    target: &Target,
    all: bool,
    extensions: &[GroupVersionKind],
) -> Result<ExplainQuery, Status> {
    let name = target.name.as_deref().filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| Status::invalid_argument(format!("the name of the {} is required", target.kind)))?;
    let (kind, name) = parse_type_and_name(&target.kind, Some(name));
    let key = ObjectKey::new(&target.namespace, &name.unwrap_or_default());
    ExplainQuery { kind, key, all }
        .resolve_extension_kind(extensions)
        .map_err(Status::invalid_argument)
}

/// The file and line of each object, for explanations to quote.
fn sources(loaded: &LoadedObjects) -> Sources {
    let LoadedObjects {
        resources: _,
        origins,
        errors,
        warnings,
        earlier: _,
        complete: _,
    } = loaded;
    let named = |(kind, key): &ObjectIdentity| ((*kind).to_owned(), key.clone());
    Sources {
        origins: origins
            .iter()
            .map(|(id, at)| (named(id), format!("{}:{}", at.file, at.line)))
            .collect(),
        kept: origins
            .iter()
            .filter(|(_, origin)| origin.is_kept)
            .map(|(id, _)| named(id))
            .collect(),
        faults: errors.to_vec(),
        warnings: warnings.to_vec(),
        ..Sources::default()
    }
}

pub(super) fn json(value: &impl serde::Serialize) -> Result<Vec<u8>, Status> {
    serde_json::to_vec(value).map_err(|error| Status::internal(format!("can't serialize the response: {error}")))
}
