//! The API for inspecting proxies: their configuration, stats and logs.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_xds::cache::ServedSnapshot;
use gateway_api::kinds::ObjectKind;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::ReportedObject;
use gateway_inspect::access_log::AccessLogSetup;
use gateway_inspect::levels::{LogLevelList, ProxyLevels, requests};
use gateway_inspect::representation;
use gateway_inspect::resources::{self, ResourceItem, ResourceList};
use gateway_inspect::traffic::UnresponsiveProxy;
use gateway_install::CONFIG_MAP;
use gateway_proto::v1::inspect_server::{Inspect, InspectServer};
use gateway_proto::v1::logs_response::What;
use gateway_proto::v1::{
    BootstrapRequest, BootstrapResponse, ConfigurationRequest, ConfigurationResponse, LogLevelsRequest,
    LogLevelsResponse, LogsRequest, LogsResponse, ObserveRequest, ObserveResponse, Pods, RepresentationRequest,
    RepresentationResponse, ResourcesRequest, ResourcesResponse, Target, TimelineRequest, TimelineResponse,
    TrafficRequest, TrafficResponse,
};
use gateway_redaction::fields;
use gateway_redaction::placeholders::Placeholders;
use gateway_reports::facts::evidence_scope::{self as concern, EvidenceScope};
use gateway_reports::{proxies, resolve};
use gateway_xds::table::ResourceType;
use tokio::time::{Interval, MissedTickBehavior};
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::delegation::delegate_methods;
use super::explain_service::{ExplainService, REQUEST_LIMIT, evidence_scope, json, object_query, with_explain_context};
use super::limits::check_cancellation;
use crate::access::authorization::RbacPermission;
use crate::access::{Requester, fleets, inspection, listing};
use crate::evidence::levels::{LogLevelOverrides, configured_levels, selected_proxy};
use crate::evidence::traffic::{TrafficSampler, traffic_filter};

/// The minimum interval between samples of proxy stats.
const MIN_SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a sample, for each series of its largest proxy and at most. Envoy applies no configuration while it
/// reads its statistics, so large samples must not follow each other at once.
const PAUSE_PER_SERIES: Duration = Duration::from_micros(100);
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// The maximum duration of a log level override, in seconds.
const MAX_OVERRIDE_SECONDS: u64 = 24 * 60 * 60;

/// The service.
#[derive(Clone, Debug)]
pub(super) struct InspectService {
    /// The explain service, whose state this service shares.
    pub(super) explain_service: ExplainService,
    /// Log level overrides that have to be reverted.
    pub(super) overrides: LogLevelOverrides,
}

/// A response stream.
type ResponseStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// What a request does to the log levels of proxies.
enum LevelChange {
    /// It only reads them.
    None,
    /// It sets these levels for a while.
    Override(BTreeMap<String, String>, Duration),
    /// It restores the configured levels.
    Reset,
}

/// The state of a stream of traffic samples.
struct TrafficSubscription {
    service: InspectService,
    requester: Requester,
    /// The object whose traffic is counted; `None` for all.
    target: Option<(ExplainKind, ReportedObject)>,
    sampler: TrafficSampler,
    ticks: Interval,
    /// The least time before the next sample.
    pause: Duration,
}

impl TrafficSubscription {
    /// Waits for the next tick, and returns the current counters, limited to what the requester may see.
    async fn next_response(mut self) -> Result<Option<(TrafficResponse, Self)>, Status> {
        tokio::time::sleep(self.pause).await;
        self.ticks.tick().await;

        let service = &self.service.explain_service;
        let translated = service.translated().await?;
        let concern = concern_of(&translated, &self.requester, self.target.as_ref()).await?;
        let named = self.target.as_ref().map(|(_, object)| object);
        let sample = service
            .evidence
            .count(&translated.outcome, &concern, named, &mut self.sampler)
            .await;
        self.pause = PAUSE_PER_SERIES.saturating_mul(sample.most_series()).min(MAX_PAUSE);
        let sample = inspection::redact_traffic(sample, named, &self.requester).await?;
        Ok(Some((TrafficResponse { sample: json(&sample)? }, self)))
    }
}

impl InspectService {
    /// The service as a tonic server.
    pub(super) fn into_server(self) -> InspectServer<Self> {
        InspectServer::new(self).max_decoding_message_size(REQUEST_LIMIT)
    }

    /// The resources of `kind` in a fleet's `snapshot`, compared with those that its proxies hold, or only `proxy`.
    async fn held_resources(
        &self,
        translated: &PublishedTranslation,
        snapshot: Arc<ServedSnapshot>,
        kind: ResourceType,
        proxy: Option<&str>,
    ) -> (Vec<ResourceItem>, Vec<UnresponsiveProxy>) {
        let ir_key = &snapshot.ir_key;
        let evidence = &self.explain_service.evidence;
        let (held, unresponsive) = evidence.resources(&translated.outcome, &snapshot, kind, proxy).await;
        let items = with_explain_context(translated, |context| {
            resources::compare_with_sent(context, ir_key, snapshot.annotated(), &snapshot.table, kind, &held)
        });
        (items, unresponsive)
    }

    /// Applies `change` to the proxies of a fleet, or only to `proxy` if that isn't empty. Returns their levels, and
    /// the proxies that didn't respond.
    async fn change_levels(
        &self,
        translated: &PublishedTranslation,
        ir_key: &Arc<str>,
        proxy: &str,
        change: &LevelChange,
    ) -> (Vec<ProxyLevels>, Vec<UnresponsiveProxy>) {
        let evidence = &self.explain_service.evidence;
        let outcome = &translated.outcome;
        let selector = (Arc::clone(ir_key), proxy.to_owned());
        match change {
            LevelChange::None => {
                evidence
                    .levels(outcome, ir_key, selected_proxy(proxy), &BTreeMap::new())
                    .await
            }
            LevelChange::Override(levels, duration) => {
                self.overrides
                    .apply(
                        evidence.clone(),
                        Arc::clone(outcome),
                        selector,
                        levels.clone(),
                        *duration,
                    )
                    .await
            }
            LevelChange::Reset => {
                let configured = configured_levels(outcome, ir_key);
                let (levels, unresponsive) = evidence
                    .levels(outcome, ir_key, selected_proxy(proxy), &configured)
                    .await;
                // A proxy that didn't respond may still have its override, so the scheduled revert stays.
                if unresponsive.is_empty() {
                    self.overrides.cancel_revert(&selector);
                }
                (levels, unresponsive)
            }
        }
    }

    /// The fleets of the selected Gateways ([`proxies::GatewaySelector::read`]) that `requester` may get.
    async fn fleets(
        &self,
        translated: &PublishedTranslation,
        gateway: &str,
        selector: &str,
        requester: &Requester,
    ) -> Result<Vec<Arc<str>>, Status> {
        let gateways = proxies::GatewaySelector::read(gateway, selector).map_err(Status::invalid_argument)?;
        let named = gateways.named();
        if let Some(key) = &named {
            requester
                .require(&RbacPermission::get(ExplainKind::Gateway, &key.namespace, &key.name))
                .await?;
        }
        let fleets = with_explain_context(translated, |context| gateways.fleets(context));
        if let Some(key) = &named
            && fleets.is_empty()
        {
            return Err(Status::not_found(format!(
                "Gateway {key} not found, or not served by this agent"
            )));
        }
        fleets::readable(fleets, requester).await
    }

    /// Resolves `target`. Requires that `requester` may get it.
    async fn resolve_target(
        &self,
        target: &Target,
        requester: &Requester,
    ) -> Result<(ExplainKind, ReportedObject), Status> {
        let ExplainQuery { kind, key, all: _ } = object_query(target, false, &[])?;
        requester
            .require(&RbacPermission::get(kind, &key.namespace, &key.name))
            .await?;
        let translated = self.explain_service.translated().await?;
        let key = with_explain_context(&translated, |context| resolve(context, kind, &key));
        if translated.outcome.resources.get(kind.kind(), &key).is_none() {
            return Err(Status::not_found(format!("{} {key} not found", kind.kind())));
        }
        let object = with_explain_context(&translated, |context| context.subject_of(kind, &key));
        Ok((kind, object))
    }
}

/// The fleets and clusters of `target`, or of every Gateway and Route that `requester` may list.
async fn concern_of(
    translated: &PublishedTranslation,
    requester: &Requester,
    target: Option<&(ExplainKind, ReportedObject)>,
) -> Result<EvidenceScope, Status> {
    let objects = match target {
        Some((kind, object)) => vec![(*kind, kind.key(&object.namespace, &object.name))],
        None => {
            let filter = traffic_filter();
            let objects = with_explain_context(translated, |context| concern::objects(context, &filter));
            listing::readable(objects, &filter, requester).await?
        }
    };
    Ok(evidence_scope(translated, objects))
}

/// Whether `requester` may see the access log formats of a fleet with these `pods`. Reading its logs begins with listing them.
async fn may_see_log_formats(requester: &Requester, pods: Option<&Pods>) -> Result<bool, Status> {
    match pods {
        Some(pods) => {
            requester
                .may(&RbacPermission::list_of(("", "pods"), &pods.namespace))
                .await
        }
        // The agent sends the lines themselves.
        None => Ok(true),
    }
}

/// Requires that `requester` may update every Gateway of a fleet. Merged Gateways share their proxies.
async fn require_update_of_fleet(
    translated: &PublishedTranslation,
    ir_key: &Arc<str>,
    requester: &Requester,
) -> Result<(), Status> {
    for (fleet, gateways) in with_explain_context(translated, proxies::fleets) {
        if fleet != *ir_key {
            continue;
        }
        for gateway in gateways {
            let update = RbacPermission::update(ExplainKind::Gateway, &gateway.namespace, &gateway.name);
            requester.require(&update).await?;
        }
    }
    Ok(())
}

/// The resource types with these labels; all types if there are none.
fn resource_types(labels: &[String]) -> Result<Vec<ResourceType>, Status> {
    if labels.is_empty() {
        return Ok(ResourceType::ALL.to_vec());
    }
    let mut kinds = Vec::new();
    for label in labels {
        let Some(kind) = ResourceType::ALL.into_iter().find(|kind| kind.label() == label) else {
            return Err(Status::invalid_argument(format!("unsupported resource type `{label}`")));
        };
        kinds.push(kind);
    }
    Ok(kinds)
}

impl Inspect for InspectService {
    type TrafficStream = ResponseStream<TrafficResponse>;
    type LogsStream = ResponseStream<LogsResponse>;

    delegate_methods! { InspectService:
        configuration(ConfigurationRequest) -> ConfigurationResponse;
        timeline(TimelineRequest) -> TimelineResponse;
        observe(ObserveRequest) -> ObserveResponse;
        traffic(TrafficRequest) -> ResponseStream<TrafficResponse>;
        resources(ResourcesRequest) -> ResourcesResponse;
        bootstrap(BootstrapRequest) -> BootstrapResponse;
        representation(RepresentationRequest) -> RepresentationResponse;
        logs(LogsRequest) -> ResponseStream<LogsResponse>;
        log_levels(LogLevelsRequest) -> LogLevelsResponse;
    }
}

/// The methods of the API.
impl InspectService {
    async fn configuration(
        &self,
        request: Request<ConfigurationRequest>,
    ) -> Result<Response<ConfigurationResponse>, Status> {
        let (requester, ConfigurationRequest {}) = self.explain_service.receive(request).await?;
        let translated = self.explain_service.translated().await?;
        let config = &translated.outcome.config;
        let get = RbacPermission::on_object("get", ObjectKind::ConfigMap, &config.controller_namespace, CONFIG_MAP);
        requester.require(&get).await?;
        let mut configuration = config.with_extras(&self.explain_service.configuration);
        fields::redact(&mut configuration, &mut Placeholders::default());
        Ok(Response::new(ConfigurationResponse {
            configuration: configuration.to_string().into(),
        }))
    }

    async fn timeline(&self, request: Request<TimelineRequest>) -> Result<Response<TimelineResponse>, Status> {
        let timeline = self.explain_service.timeline(request).await?;
        Ok(Response::new(TimelineResponse {
            timeline: json(&timeline)?,
        }))
    }

    async fn observe(&self, request: Request<ObserveRequest>) -> Result<Response<ObserveResponse>, Status> {
        Ok(Response::new(self.explain_service.observe(request).await?))
    }

    async fn traffic(
        &self,
        request: Request<TrafficRequest>,
    ) -> Result<Response<ResponseStream<TrafficResponse>>, Status> {
        let (requester, TrafficRequest { target, milliseconds }) = self.explain_service.receive(request).await?;
        let target = match &target {
            Some(target) => Some(self.resolve_target(target, &requester).await?),
            None => None,
        };
        if let Some((kind, _)) = &target
            && *kind != ExplainKind::Gateway
            && kind.route().is_none()
        {
            return Err(Status::invalid_argument(
                "traffic statistics are only available for Gateways and Routes",
            ));
        }
        let mut ticks = tokio::time::interval(Duration::from_millis(milliseconds).max(MIN_SAMPLE_INTERVAL));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let state = TrafficSubscription {
            service: self.clone(),
            requester,
            target,
            sampler: TrafficSampler::default(),
            ticks,
            pause: Duration::ZERO,
        };
        let limits = self.explain_service.limits.clone();
        let samples = stream::try_unfold(state, move |state: TrafficSubscription| {
            limits.run(state.next_response())
        });
        Ok(Response::new(Box::pin(samples.take_until(self.overrides.stopped()))))
    }

    async fn resources(&self, request: Request<ResourcesRequest>) -> Result<Response<ResourcesResponse>, Status> {
        let (requester, message) = self.explain_service.receive(request).await?;
        let ResourcesRequest {
            gateway,
            proxy,
            types,
            held,
            selector,
        } = message;
        let kinds = resource_types(&types)?;
        let only_proxy = selected_proxy(&proxy);
        let translated = self.explain_service.translated().await?;

        let mut items = Vec::new();
        let mut queries = Vec::new();
        for ir_key in self.fleets(&translated, &gateway, &selector, &requester).await? {
            let Some(snapshot) = self.explain_service.evidence.cache.get(&ir_key) else {
                continue;
            };
            for &kind in &kinds {
                check_cancellation()?;
                if held {
                    queries.push(self.held_resources(&translated, Arc::clone(&snapshot), kind, only_proxy));
                } else {
                    items.extend(with_explain_context(&translated, |context| {
                        resources::served(context, &ir_key, snapshot.annotated(), kind)
                    }));
                }
            }
        }

        // Query concurrently, so that the timeouts of unresponsive proxies don't add up.
        let mut unknown = Vec::new();
        for (found, unresponsive) in join_all(queries).await {
            items.extend(found);
            unknown.extend(unresponsive);
        }

        let list = inspection::redact_resources(ResourceList::new(items, unknown), &requester).await?;
        if held && only_proxy.is_some() && list.items.is_empty() && list.unknown.is_empty() {
            return Err(Status::not_found(format!(
                "proxy {proxy} not found, or it has no matching resources"
            )));
        }
        Ok(Response::new(ResourcesResponse { list: json(&list)? }))
    }

    async fn bootstrap(&self, request: Request<BootstrapRequest>) -> Result<Response<BootstrapResponse>, Status> {
        let (requester, message) = self.explain_service.receive(request).await?;
        let BootstrapRequest {
            gateway,
            proxy,
            selector,
        } = message;
        // An EnvoyProxy's bootstrap override may hold credentials.
        requester.require(&RbacPermission::list_all_secrets()).await?;
        let translated = self.explain_service.translated().await?;
        let fleets = self.fleets(&translated, &gateway, &selector, &requester).await?;

        let evidence = &self.explain_service.evidence;
        let mut queries = Vec::new();
        for ir_key in &fleets {
            queries.push(evidence.bootstraps(&translated.outcome, ir_key, selected_proxy(&proxy)));
        }

        let mut response = BootstrapResponse::default();
        for (bootstraps, unresponsive) in join_all(queries).await {
            for (proxy, bootstrap) in bootstraps {
                response.bootstraps.insert(proxy, json(&bootstrap)?);
            }
            for UnresponsiveProxy { proxy, why } in unresponsive {
                response.unknown.insert(proxy, why);
            }
        }
        Ok(Response::new(response))
    }

    async fn representation(
        &self,
        request: Request<RepresentationRequest>,
    ) -> Result<Response<RepresentationResponse>, Status> {
        let (requester, RepresentationRequest { gateway, selector }) = self.explain_service.receive(request).await?;
        // The IR holds private keys.
        requester.require(&RbacPermission::list_all_secrets()).await?;
        let translated = self.explain_service.translated().await?;
        let fleets = self.fleets(&translated, &gateway, &selector, &requester).await?;
        let document = representation::of_fleets(&translated.outcome.translation, Some(&fleets));
        Ok(Response::new(RepresentationResponse {
            representation: json(&document)?,
        }))
    }

    async fn logs(&self, request: Request<LogsRequest>) -> Result<Response<ResponseStream<LogsResponse>>, Status> {
        let (requester, LogsRequest { target, tail, follow }) = self.explain_service.receive(request).await?;
        let translated = self.explain_service.translated().await?;
        let fleets: Vec<Arc<str>> = match &target {
            Some(target) => {
                let target = self.resolve_target(target, &requester).await?;
                let concern = concern_of(&translated, &requester, Some(&target)).await?;
                concern.into_keys().collect()
            }
            None => self.fleets(&translated, "", "", &requester).await?,
        };

        // The plugin fetches the logs of pods itself. The agent streams the files of proxies on this host.
        let evidence = &self.explain_service.evidence;
        let tail = usize::try_from(tail).unwrap_or(usize::MAX);
        let mut first_responses = Vec::new();
        let mut file_streams = Vec::new();
        for ir_key in &fleets {
            let pods = evidence.pods_of(&translated.outcome, ir_key);
            if may_see_log_formats(&requester, pods.as_ref()).await?
                && let Some(ir) = translated.outcome.translation.xds.get(&**ir_key)
            {
                let setup = AccessLogSetup::of(ir_key, ir.access_log.as_ref());
                first_responses.push(Ok(LogsResponse {
                    what: Some(What::AccessLogs(json(&setup)?)),
                }));
            }
            if let Some(pods) = pods {
                first_responses.push(Ok(LogsResponse {
                    what: Some(What::Pods(pods)),
                }));
                continue;
            }
            let files = evidence.log_files(&translated.outcome, ir_key).await;
            let files = files.map_err(|why| Status::unavailable(format!("can't get the logs of {ir_key}: {why}")))?;
            for file in files {
                file_streams.push(Box::pin(file.read(tail, follow)));
            }
        }

        let line_responses = stream::select_all(file_streams).map(|batch| match batch {
            Ok(lines) => Ok(LogsResponse {
                what: Some(What::Lines(lines)),
            }),
            Err(why) => Err(Status::unavailable(why)),
        });
        let responses = stream::iter(first_responses).chain(line_responses);
        Ok(Response::new(Box::pin(responses.take_until(self.overrides.stopped()))))
    }

    async fn log_levels(&self, request: Request<LogLevelsRequest>) -> Result<Response<LogLevelsResponse>, Status> {
        let (requester, message) = self.explain_service.receive(request).await?;
        let LogLevelsRequest {
            gateway,
            proxy,
            levels,
            seconds,
            reset,
        } = message;
        let levels: BTreeMap<String, String> = levels.into_iter().collect();
        // Building the admin requests validates the levels.
        requests(&levels).map_err(Status::invalid_argument)?;
        let change = if reset {
            LevelChange::Reset
        } else if levels.is_empty() {
            LevelChange::None
        } else {
            LevelChange::Override(levels, Duration::from_secs(seconds.clamp(1, MAX_OVERRIDE_SECONDS)))
        };

        let translated = self.explain_service.translated().await?;
        let mut items = Vec::new();
        let mut unknown = Vec::new();
        for ir_key in self.fleets(&translated, &gateway, "", &requester).await? {
            if !matches!(change, LevelChange::None) {
                require_update_of_fleet(&translated, &ir_key, &requester).await?;
            }
            let (responses, unresponsive) = self.change_levels(&translated, &ir_key, &proxy, &change).await;
            for mut levels in responses {
                levels.resets_in_seconds = self.overrides.seconds_left(&ir_key, &levels.proxy);
                items.push(levels);
            }
            unknown.extend(unresponsive);
        }
        Ok(Response::new(LogLevelsResponse {
            list: json(&LogLevelList::new(items, unknown))?,
        }))
    }
}
