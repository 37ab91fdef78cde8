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
use gateway_shared::inspect::traffic::{Sample, Silent};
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
use gateway_shared::reports::facts::concern::{self, Concern};
use gateway_shared::reports::question::{Kind, Question};
use gateway_shared::reports::report::Subject;
use gateway_shared::reports::{proxies, resolve};
use gateway_shared::xds::table::ResourceType;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::explain_service::{ExplainService, about, json, question};
use crate::access::authorization::Right;
use crate::access::{Visitor, fleets, inspection, listing};
use crate::evidence::levels::{Changes, configured_of};
use crate::evidence::traffic::{Counting, counted};
use crate::translation::Translated;

/// The minimum interval between samples of proxy stats.
const SHORTEST: Duration = Duration::from_secs(1);

/// The maximum duration of a log level override, in seconds.
const LONGEST_CHANGE: u64 = 24 * 60 * 60;

/// The service.
#[derive(Clone, Debug)]
pub(super) struct InspectService {
    /// The explain service, whose state this service shares.
    pub(super) known: ExplainService,
    /// Log level overrides that have to be reverted.
    pub(super) changes: Changes,
}

/// A response stream.
type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

impl InspectService {
    /// The service as a tonic server.
    pub(super) fn into_server(self) -> InspectServer<Self> {
        InspectServer::new(self)
    }

    /// The current traffic counters for `target`, or for all objects, limited to what `visitor` may see.
    async fn sample(
        &self,
        visitor: &Visitor,
        target: Option<&(Kind, Subject)>,
        counting: &mut Counting,
    ) -> Result<Sample, Status> {
        let translated = self.known.translated().await?;
        let concern = concern_of(&translated, visitor, target).await?;
        let sample = self.known.evidence.count(&translated.outcome, &concern, counting).await;
        inspection::covered(sample, target.map(|(_, object)| object), visitor).await
    }

    /// The fleets of the selected Gateways ([`proxies::Gateways::read`]) that `visitor` may get.
    async fn fleets(
        &self,
        translated: &Translated,
        gateway: &str,
        selector: &str,
        visitor: &Visitor,
    ) -> Result<Vec<Arc<str>>, Status> {
        let gateways = proxies::Gateways::read(gateway, selector).map_err(Status::invalid_argument)?;
        let named = gateways.named();
        if let Some(key) = &named {
            visitor.needs(&Right::get(Kind::Gateway, &key.namespace, &key.name)).await?;
        }
        let fleets = about(translated, |facts| gateways.fleets(facts));
        if let (Some(key), true) = (&named, fleets.is_empty()) {
            return Err(Status::not_found(format!("Gateway {key} not found, or not served by this agent")));
        }
        fleets::readable(fleets, visitor).await
    }

    /// Resolves `target`. Requires that `visitor` may get it.
    async fn named(&self, target: &Target, visitor: &Visitor) -> Result<(Kind, Subject), Status> {
        let Question { kind, key, all: _ } = question(target, false, &[])?;
        visitor.needs(&Right::get(kind, &key.namespace, &key.name)).await?;
        let translated = self.known.translated().await?;
        let key = about(&translated, |facts| resolve(facts, kind, &key));
        if translated.outcome.resources.get(kind.kind(), &key).is_none() {
            return Err(Status::not_found(format!("{} {key} not found", kind.kind())));
        }
        Ok((kind, about(&translated, |facts| facts.subject_of(kind, &key))))
    }
}

/// The fleets and clusters of `target`, or of every Gateway and Route that `visitor` may list.
async fn concern_of(
    translated: &Translated,
    visitor: &Visitor,
    target: Option<&(Kind, Subject)>,
) -> Result<Concern, Status> {
    let objects = match target {
        Some((kind, object)) => vec![(*kind, kind.key(&object.namespace, &object.name))],
        None => {
            let filter = counted();
            let all = about(translated, |facts| concern::objects(facts, &filter));
            listing::readable(all, &filter, visitor).await?
        }
    };
    Ok(about(translated, |facts| concern::of_objects(facts, objects)))
}

#[tonic::async_trait]
impl Inspect for InspectService {
    async fn configuration(
        &self,
        request: Request<ConfigurationRequest>,
    ) -> Result<Response<ConfigurationResponse>, Status> {
        let (visitor, ConfigurationRequest {}) = self.known.receive(request).await?;
        let translated = self.known.translated().await?;
        let config = &translated.outcome.config;
        visitor.needs(&Right::to("get", ObjectKind::ConfigMap, &config.controller_namespace, CONFIG_MAP)).await?;
        let mut configuration = config.with_extras(&self.known.configuration);
        fields::redact(&mut configuration, &mut Placeholders::default());
        Ok(Response::new(ConfigurationResponse { configuration: configuration.to_string().into() }))
    }

    type TrafficStream = Answers<TrafficResponse>;

    async fn traffic(&self, request: Request<TrafficRequest>) -> Result<Response<Self::TrafficStream>, Status> {
        let (visitor, TrafficRequest { target, milliseconds }) = self.known.receive(request).await?;
        let target = match &target {
            Some(target) => Some(self.named(target, &visitor).await?),
            None => None,
        };
        if target.as_ref().is_some_and(|(kind, _)| *kind != Kind::Gateway && kind.route().is_none()) {
            return Err(Status::invalid_argument("traffic statistics are only available for Gateways and Routes"));
        }
        let mut ticks = tokio::time::interval(Duration::from_millis(milliseconds).max(SHORTEST));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let state = (self.clone(), visitor, target, Counting::default(), ticks);
        let samples = stream::unfold(state, |(service, visitor, target, mut counting, mut ticks)| async move {
            ticks.tick().await;
            let sample = service.sample(&visitor, target.as_ref(), &mut counting).await;
            let answer = sample.and_then(|sample| Ok(TrafficResponse { sample: json(&sample)? }));
            Some((answer, (service, visitor, target, counting, ticks)))
        });
        Ok(Response::new(Box::pin(samples.take_until(self.changes.stopped()))))
    }

    async fn resources(&self, request: Request<ResourcesRequest>) -> Result<Response<ResourcesResponse>, Status> {
        let (visitor, ResourcesRequest { gateway, proxy, types, held, selector }) = self.known.receive(request).await?;
        let kinds = types.iter().map(|label| {
            let kind = ResourceType::ALL.into_iter().find(|kind| kind.label() == label);
            kind.ok_or_else(|| Status::invalid_argument(format!("unsupported resource type `{label}`")))
        });
        let kinds = kinds.collect::<Result<Vec<_>, _>>()?;
        let kinds = if kinds.is_empty() { ResourceType::ALL.to_vec() } else { kinds };
        let translated = self.known.translated().await?;
        let named = Some(proxy.as_str()).filter(|proxy| !proxy.is_empty());
        let fleets = self.fleets(&translated, &gateway, &selector, &visitor).await?;
        let (evidence, translated) = (&self.known.evidence, &translated);
        let mut asked = Vec::new();
        for (ir_key, &kind) in fleets.iter().flat_map(|ir_key| std::iter::repeat(ir_key).zip(&kinds)) {
            let Some(snapshot) = evidence.cache.get(ir_key) else { continue };
            asked.push(async move {
                let table = &snapshot.table;
                if !held {
                    return (about(translated, |facts| resources::served(facts, ir_key, table, kind)), Vec::new());
                }
                let (has, silent) = evidence.resources(&translated.outcome, ir_key, table, kind, named).await;
                (about(translated, |facts| resources::held(facts, ir_key, table, kind, &has)), silent)
            });
        }
        // Query concurrently, so that the timeouts of unresponsive proxies don't add up.
        let (mut items, mut unknown) = (Vec::new(), Vec::new());
        for (found, silent) in join_all(asked).await {
            items.extend(found);
            unknown.extend(silent);
        }
        let list = inspection::resources(ResourceList::new(items, unknown), &visitor).await?;
        if held && named.is_some() && list.items.is_empty() && list.unknown.is_empty() {
            return Err(Status::not_found(format!("proxy {proxy} not found, or it has no matching resources")));
        }
        Ok(Response::new(ResourcesResponse { list: json(&list)? }))
    }

    async fn bootstrap(&self, request: Request<BootstrapRequest>) -> Result<Response<BootstrapResponse>, Status> {
        let (visitor, BootstrapRequest { gateway, proxy, selector }) = self.known.receive(request).await?;
        // An EnvoyProxy's bootstrap override may hold credentials.
        visitor.needs(&Right::every_secret()).await?;
        let translated = self.known.translated().await?;
        let named = Some(proxy.as_str()).filter(|proxy| !proxy.is_empty());
        let mut answer = BootstrapResponse::default();
        let fleets = self.fleets(&translated, &gateway, &selector, &visitor).await?;
        let asked = fleets.iter().map(|ir_key| self.known.evidence.bootstraps(&translated.outcome, ir_key, named));
        for (told, silent) in join_all(asked).await {
            for (proxy, bootstrap) in told {
                answer.bootstraps.insert(proxy, json(&bootstrap)?);
            }
            answer.unknown.extend(silent.into_iter().map(|Silent { proxy, why }| (proxy, why)));
        }
        Ok(Response::new(answer))
    }

    async fn representation(
        &self,
        request: Request<RepresentationRequest>,
    ) -> Result<Response<RepresentationResponse>, Status> {
        let (visitor, RepresentationRequest { gateway, selector }) = self.known.receive(request).await?;
        // The IR holds private keys.
        visitor.needs(&Right::every_secret()).await?;
        let translated = self.known.translated().await?;
        let fleets = self.fleets(&translated, &gateway, &selector, &visitor).await?;
        let document = representation::of_fleets(&translated.outcome.translation, Some(&fleets));
        Ok(Response::new(RepresentationResponse { representation: json(&document)? }))
    }

    type LogsStream = Answers<LogsResponse>;

    async fn logs(&self, request: Request<LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let (visitor, LogsRequest { target, tail, follow }) = self.known.receive(request).await?;
        let translated = self.known.translated().await?;
        let fleets: Vec<Arc<str>> = match &target {
            Some(target) => {
                let (kind, object) = self.named(target, &visitor).await?;
                concern_of(&translated, &visitor, Some(&(kind, object))).await?.into_keys().collect()
            }
            None => self.fleets(&translated, "", "", &visitor).await?,
        };
        let (mut pods, mut files) = (Vec::new(), Vec::new());
        for ir_key in &fleets {
            match self.known.evidence.pods_of(&translated.outcome, ir_key) {
                Some(of_fleet) => pods.push(Ok(LogsResponse { what: Some(What::Pods(of_fleet)) })),
                None => {
                    let found = self.known.evidence.log_files(&translated.outcome, ir_key).await;
                    files.extend(
                        found.map_err(|why| Status::unavailable(format!("can't get the logs of {ir_key}: {why}")))?,
                    );
                }
            }
        }
        let tail = usize::try_from(tail).unwrap_or(usize::MAX);
        let lines = stream::select_all(files.into_iter().map(|file| Box::pin(file.read(tail, follow))));
        let lines = lines.map(|lines| match lines {
            Ok(lines) => Ok(LogsResponse { what: Some(What::Lines(lines)) }),
            Err(why) => Err(Status::unavailable(why)),
        });
        Ok(Response::new(Box::pin(stream::iter(pods).chain(lines).take_until(self.changes.stopped()))))
    }

    async fn log_levels(&self, request: Request<LogLevelsRequest>) -> Result<Response<LogLevelsResponse>, Status> {
        let (visitor, LogLevelsRequest { gateway, proxy, levels, seconds, reset }) =
            self.known.receive(request).await?;
        let levels: BTreeMap<String, String> = levels.into_iter().collect();
        requests(&levels).map_err(Status::invalid_argument)?;
        let translated = self.known.translated().await?;
        let changes = reset || !levels.is_empty();
        let named = Some(proxy.as_str()).filter(|proxy| !proxy.is_empty());
        let (mut items, mut unknown) = (Vec::new(), Vec::new());
        for ir_key in self.fleets(&translated, &gateway, "", &visitor).await? {
            if changes {
                // Merged Gateways share their proxies, and so their log levels.
                let all = about(&translated, proxies::fleets);
                for key in all.into_iter().filter(|(key, _)| *key == ir_key).flat_map(|(_, gateways)| gateways) {
                    visitor.needs(&Right::update(Kind::Gateway, &key.namespace, &key.name)).await?;
                }
            }
            let whose = (Arc::clone(&ir_key), proxy.clone());
            let wanted = if reset { configured_of(&translated.outcome, &ir_key) } else { levels.clone() };
            let (mut told, silent) = if changes && !reset {
                let after = Duration::from_secs(seconds.clamp(1, LONGEST_CHANGE));
                let outcome = Arc::clone(&translated.outcome);
                self.changes.make(self.known.evidence.clone(), outcome, whose, wanted, after).await
            } else {
                let answers = self.known.evidence.levels(&translated.outcome, &ir_key, named, &wanted).await;
                // A proxy that didn't respond may still have its override, so the scheduled revert stays.
                if reset && answers.1.is_empty() {
                    self.changes.forget(&whose);
                }
                answers
            };
            told.iter_mut().for_each(|it| it.resets_in_seconds = self.changes.left(&ir_key, &it.proxy));
            items.extend(told);
            unknown.extend(silent);
        }
        Ok(Response::new(LogLevelsResponse { list: json(&LogLevelList::new(items, unknown))? }))
    }
}
