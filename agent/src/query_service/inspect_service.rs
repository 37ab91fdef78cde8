//! The API for inspecting proxies: their configuration, stats and logs.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::inspect::levels::{LogLevelList, requests};
use gateway_shared::inspect::representation;
use gateway_shared::inspect::resources::{self, ResourceList};
use gateway_shared::inspect::traffic::{Sample, UnresponsiveProxy};
use gateway_shared::install::CONFIG_MAP;
use gateway_shared::proto::v1::inspect_server::{Inspect, InspectServer};
use gateway_shared::proto::v1::logs_response::What;
use gateway_shared::proto::v1::{
    BootstrapRequest, BootstrapResponse, ConfigurationRequest, ConfigurationResponse, LogLevelsRequest,
    LogLevelsResponse, LogsRequest, LogsResponse, RepresentationRequest, RepresentationResponse, ResourcesRequest,
    ResourcesResponse, Target, TrafficRequest, TrafficResponse,
};
use gateway_shared::redaction::fields;
use gateway_shared::redaction::placeholders::Placeholders;
use gateway_shared::reports::facts::concern::{self, EvidenceScope};
use gateway_shared::reports::question::{ExplainKind, ExplainQuery};
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::{proxies, resolve};
use gateway_shared::xds::table::ResourceType;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::explain_service::{ExplainService, json, object_query, with_explain_context};
use crate::access::authorization::RbacPermission;
use crate::access::{Requester, fleets, inspection, listing};
use crate::evidence::levels::{LogLevelOverrides, configured_levels};
use crate::evidence::traffic::{TrafficSampler, traffic_filter};
use crate::translation::PublishedTranslation;

/// The minimum interval between samples of proxy stats.
const MIN_SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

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

impl InspectService {
    /// The service as a tonic server.
    pub(super) fn into_server(self) -> InspectServer<Self> {
        InspectServer::new(self)
    }

    /// The current traffic counters for `target`, or for all objects, limited to what `requester` may see.
    async fn sample(
        &self,
        requester: &Requester,
        target: Option<&(ExplainKind, ReportedObject)>,
        counting: &mut TrafficSampler,
    ) -> Result<Sample, Status> {
        let translated = self.explain_service.translated().await?;
        let concern = concern_of(&translated, requester, target).await?;
        let sample = self
            .explain_service
            .evidence
            .count(&translated.outcome, &concern, counting)
            .await;
        inspection::redact_traffic(sample, target.map(|(_, object)| object), requester).await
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
        if let (Some(key), true) = (&named, fleets.is_empty()) {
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
        Ok((
            kind,
            with_explain_context(&translated, |context| context.subject_of(kind, &key)),
        ))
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
            let all = with_explain_context(translated, |context| concern::objects(context, &filter));
            listing::readable(all, &filter, requester).await?
        }
    };
    Ok(with_explain_context(translated, |context| {
        concern::of_objects(context, objects)
    }))
}

#[tonic::async_trait]
impl Inspect for InspectService {
    async fn configuration(
        &self,
        request: Request<ConfigurationRequest>,
    ) -> Result<Response<ConfigurationResponse>, Status> {
        let (requester, ConfigurationRequest {}) = self.explain_service.receive(request).await?;
        let translated = self.explain_service.translated().await?;
        let config = &translated.outcome.config;
        requester
            .require(&RbacPermission::on_object(
                "get",
                ObjectKind::ConfigMap,
                &config.controller_namespace,
                CONFIG_MAP,
            ))
            .await?;
        let mut configuration = config.with_extras(&self.explain_service.configuration);
        fields::redact(&mut configuration, &mut Placeholders::default());
        Ok(Response::new(ConfigurationResponse {
            configuration: configuration.to_string().into(),
        }))
    }

    type TrafficStream = ResponseStream<TrafficResponse>;

    async fn traffic(&self, request: Request<TrafficRequest>) -> Result<Response<Self::TrafficStream>, Status> {
        let (requester, TrafficRequest { target, milliseconds }) = self.explain_service.receive(request).await?;
        let target = match &target {
            Some(target) => Some(self.resolve_target(target, &requester).await?),
            None => None,
        };
        if target
            .as_ref()
            .is_some_and(|(kind, _)| *kind != ExplainKind::Gateway && kind.route().is_none())
        {
            return Err(Status::invalid_argument(
                "traffic statistics are only available for Gateways and Routes",
            ));
        }
        let mut ticks = tokio::time::interval(Duration::from_millis(milliseconds).max(MIN_SAMPLE_INTERVAL));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let state = (self.clone(), requester, target, TrafficSampler::default(), ticks);
        let samples = stream::unfold(
            state,
            |(service, requester, target, mut counting, mut ticks)| async move {
                ticks.tick().await;
                let sample = service.sample(&requester, target.as_ref(), &mut counting).await;
                let answer = sample.and_then(|sample| Ok(TrafficResponse { sample: json(&sample)? }));
                Some((answer, (service, requester, target, counting, ticks)))
            },
        );
        Ok(Response::new(Box::pin(samples.take_until(self.overrides.stopped()))))
    }

    async fn resources(&self, request: Request<ResourcesRequest>) -> Result<Response<ResourcesResponse>, Status> {
        let (
            requester,
            ResourcesRequest {
                gateway,
                proxy,
                types,
                held,
                selector,
            },
        ) = self.explain_service.receive(request).await?;
        let kinds = types.iter().map(|label| {
            let kind = ResourceType::ALL.into_iter().find(|kind| kind.label() == label);
            kind.ok_or_else(|| Status::invalid_argument(format!("unsupported resource type `{label}`")))
        });
        let kinds = kinds.collect::<Result<Vec<_>, _>>()?;
        let kinds = if kinds.is_empty() {
            ResourceType::ALL.to_vec()
        } else {
            kinds
        };
        let translated = self.explain_service.translated().await?;
        let named = Some(proxy.as_str()).filter(|proxy| !proxy.is_empty());
        let fleets = self.fleets(&translated, &gateway, &selector, &requester).await?;
        let evidence = &self.explain_service.evidence;
        let translated = &translated;
        let mut queries = Vec::new();
        for (ir_key, &kind) in fleets.iter().flat_map(|ir_key| std::iter::repeat(ir_key).zip(&kinds)) {
            let Some(snapshot) = evidence.cache.get(ir_key) else {
                continue;
            };
            queries.push(async move {
                let table = &snapshot.table;
                if !held {
                    return (
                        with_explain_context(translated, |context| resources::served(context, ir_key, table, kind)),
                        Vec::new(),
                    );
                }
                let (has, silent) = evidence
                    .resources(&translated.outcome, ir_key, table, kind, named)
                    .await;
                (
                    with_explain_context(translated, |context| {
                        resources::compare_with_proxies(context, ir_key, table, kind, &has)
                    }),
                    silent,
                )
            });
        }
        // Query concurrently, so that the timeouts of unresponsive proxies don't add up.
        let mut items = Vec::new();
        let mut unknown = Vec::new();
        for (found, silent) in join_all(queries).await {
            items.extend(found);
            unknown.extend(silent);
        }
        let list = inspection::redact_resources(ResourceList::new(items, unknown), &requester).await?;
        if held && named.is_some() && list.items.is_empty() && list.unknown.is_empty() {
            return Err(Status::not_found(format!(
                "proxy {proxy} not found, or it has no matching resources"
            )));
        }
        Ok(Response::new(ResourcesResponse { list: json(&list)? }))
    }

    async fn bootstrap(&self, request: Request<BootstrapRequest>) -> Result<Response<BootstrapResponse>, Status> {
        let (
            requester,
            BootstrapRequest {
                gateway,
                proxy,
                selector,
            },
        ) = self.explain_service.receive(request).await?;
        // An EnvoyProxy's bootstrap override may hold credentials.
        requester.require(&RbacPermission::list_all_secrets()).await?;
        let translated = self.explain_service.translated().await?;
        let named = Some(proxy.as_str()).filter(|proxy| !proxy.is_empty());
        let mut answer = BootstrapResponse::default();
        let fleets = self.fleets(&translated, &gateway, &selector, &requester).await?;
        let queries = fleets.iter().map(|ir_key| {
            self.explain_service
                .evidence
                .bootstraps(&translated.outcome, ir_key, named)
        });
        for (responses, silent) in join_all(queries).await {
            for (proxy, bootstrap) in responses {
                answer.bootstraps.insert(proxy, json(&bootstrap)?);
            }
            answer
                .unknown
                .extend(silent.into_iter().map(|UnresponsiveProxy { proxy, why }| (proxy, why)));
        }
        Ok(Response::new(answer))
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

    type LogsStream = ResponseStream<LogsResponse>;

    async fn logs(&self, request: Request<LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let (requester, LogsRequest { target, tail, follow }) = self.explain_service.receive(request).await?;
        let translated = self.explain_service.translated().await?;
        let fleets: Vec<Arc<str>> = match &target {
            Some(target) => {
                let (kind, object) = self.resolve_target(target, &requester).await?;
                concern_of(&translated, &requester, Some(&(kind, object)))
                    .await?
                    .into_keys()
                    .collect()
            }
            None => self.fleets(&translated, "", "", &requester).await?,
        };
        let mut pods = Vec::new();
        let mut files = Vec::new();
        for ir_key in &fleets {
            match self.explain_service.evidence.pods_of(&translated.outcome, ir_key) {
                Some(of_fleet) => pods.push(Ok(LogsResponse {
                    what: Some(What::Pods(of_fleet)),
                })),
                None => {
                    let found = self
                        .explain_service
                        .evidence
                        .log_files(&translated.outcome, ir_key)
                        .await;
                    files.extend(
                        found.map_err(|why| Status::unavailable(format!("can't get the logs of {ir_key}: {why}")))?,
                    );
                }
            }
        }
        let tail = usize::try_from(tail).unwrap_or(usize::MAX);
        let lines = stream::select_all(files.into_iter().map(|file| Box::pin(file.read(tail, follow))));
        let lines = lines.map(|lines| match lines {
            Ok(lines) => Ok(LogsResponse {
                what: Some(What::Lines(lines)),
            }),
            Err(why) => Err(Status::unavailable(why)),
        });
        Ok(Response::new(Box::pin(
            stream::iter(pods).chain(lines).take_until(self.overrides.stopped()),
        )))
    }

    async fn log_levels(&self, request: Request<LogLevelsRequest>) -> Result<Response<LogLevelsResponse>, Status> {
        let (
            requester,
            LogLevelsRequest {
                gateway,
                proxy,
                levels,
                seconds,
                reset,
            },
        ) = self.explain_service.receive(request).await?;
        let levels: BTreeMap<String, String> = levels.into_iter().collect();
        requests(&levels).map_err(Status::invalid_argument)?;
        let translated = self.explain_service.translated().await?;
        let is_change = reset || !levels.is_empty();
        let named = Some(proxy.as_str()).filter(|proxy| !proxy.is_empty());
        let mut items = Vec::new();
        let mut unknown = Vec::new();
        for ir_key in self.fleets(&translated, &gateway, "", &requester).await? {
            if is_change {
                // Merged Gateways share their proxies, and so their log levels.
                let all = with_explain_context(&translated, proxies::fleets);
                for key in all
                    .into_iter()
                    .filter(|(key, _)| *key == ir_key)
                    .flat_map(|(_, gateways)| gateways)
                {
                    requester
                        .require(&RbacPermission::update(ExplainKind::Gateway, &key.namespace, &key.name))
                        .await?;
                }
            }
            let proxy_selector = (Arc::clone(&ir_key), proxy.clone());
            let wanted = if reset {
                configured_levels(&translated.outcome, &ir_key)
            } else {
                levels.clone()
            };
            let (mut responses, silent) = if is_change && !reset {
                let after = Duration::from_secs(seconds.clamp(1, MAX_OVERRIDE_SECONDS));
                let outcome = Arc::clone(&translated.outcome);
                self.overrides
                    .apply(
                        self.explain_service.evidence.clone(),
                        outcome,
                        proxy_selector,
                        wanted,
                        after,
                    )
                    .await
            } else {
                let answers = self
                    .explain_service
                    .evidence
                    .levels(&translated.outcome, &ir_key, named, &wanted)
                    .await;
                // A proxy that didn't respond may still have its override, so the scheduled revert stays.
                if reset && answers.1.is_empty() {
                    self.overrides.cancel_revert(&proxy_selector);
                }
                answers
            };
            responses
                .iter_mut()
                .for_each(|it| it.resets_in_seconds = self.overrides.seconds_left(&ir_key, &it.proxy));
            items.extend(responses);
            unknown.extend(silent);
        }
        Ok(Response::new(LogLevelsResponse {
            list: json(&LogLevelList::new(items, unknown))?,
        }))
    }
}
