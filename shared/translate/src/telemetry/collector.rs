//! Telemetry destinations: a sink's `backendRefs`, or else its host and port.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use gateway_api::backend::Backend;
use gateway_api::backend::cluster_settings::{ClusterSettings, EnvoyBackendRef};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::kubernetes::service::Service;
use gateway_ir::destination::{
    AppProtocol, DestinationAddressType, DestinationEndpoint, DestinationSetting, RouteDestination,
};
use gateway_ir::metadata::MapEntry;
use gateway_ir::traffic::TrafficFeatures;
use serde_json::Value;

use crate::backends::{self, BackendTarget, Referrer};
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;
use crate::fleets::envoy_proxy::INVALID_PARAMETERS;
use crate::fleets::fleet_gateway::FleetGateway;
use crate::metadata::resource_metadata;
use crate::policies::cluster_settings;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};

/// Finds the collectors of one EnvoyProxy.
#[derive(Debug)]
pub(super) struct Collectors<'p, 'a> {
    view: &'p TrackedResources<'a>,
    proxy: &'p EnvoyProxy,
    key: ObjectKey,
    gateway: &'p Gateway,
    /// The Gateway's own EnvoyProxy as written, before it is merged with its class's.
    own: Option<&'p EnvoyProxy>,
}

/// A collector as a destination.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Collector {
    pub(super) destination: RouteDestination,
    pub(super) traffic: Option<Arc<TrafficFeatures>>,
    /// The `:authority` of requests to it; empty for Envoy's default.
    pub(super) authority: String,
    /// The name of its destination settings.
    setting_name: Arc<str>,
}

/// A collector by host and port.
#[derive(Clone, Copy, Debug)]
pub(super) struct Host<'h> {
    /// The address or domain name.
    pub(super) name: &'h str,
    /// The port.
    pub(super) port: i32,
}

/// A map's entries, sorted by key.
pub(super) fn entries(map: &BTreeMap<String, String>) -> Vec<MapEntry> {
    map.iter()
        .map(|(key, value)| MapEntry {
            key: key.clone(),
            value: value.clone(),
        })
        .collect()
}

impl<'p, 'a> Collectors<'p, 'a> {
    pub(super) fn new(view: &'p TrackedResources<'a>, member: &'p FleetGateway, proxy: &'p EnvoyProxy) -> Self {
        Self {
            view,
            proxy,
            key: proxy.key(),
            gateway: &member.gateway,
            own: member.own_envoy_proxy.as_deref(),
        }
    }

    /// The EnvoyProxy.
    pub(super) const fn proxy(&self) -> &EnvoyProxy {
        self.proxy
    }

    /// Resolves `refs` to the destination `name`, using the sink's protocol regardless of the port's. Without
    /// references, the destination has no settings.
    pub(super) fn collector(
        &self,
        name: &str,
        refs: &[EnvoyBackendRef],
        settings_of_cluster: Option<&ClusterSettings>,
        app_protocol: AppProtocol,
    ) -> Result<Collector, Diagnostic> {
        let setting_name: Arc<str> = Arc::from(format!("{name}/backend/-1"));
        let mut settings = Vec::new();
        let is_ranked = have_different_shares(refs);
        for (index, reference) in refs.iter().enumerate() {
            let setting = self.setting(reference, app_protocol).map_err(|fault| {
                Diagnostic {
                    reason: INVALID_PARAMETERS,
                    ..fault.diagnostic
                }
                .within_item("backendRefs", index)
            })?;
            let Some(mut setting) = setting else { continue };
            setting.name = Arc::clone(&setting_name);
            if is_ranked {
                // Envoy has one weight for all backends with the same name.
                setting.name = format!("{name}/backend/{index}").into();
                setting.weight = reference.weight;
                setting.priority = if reference.fallback == Some(true) {
                    Some(1)
                } else {
                    setting.priority
                };
            }
            settings.push(setting);
        }
        let authority = settings.first().map(authority).unwrap_or_default();
        let destination = RouteDestination {
            name: Arc::from(name),
            settings,
            metadata: Some(Arc::new(resource_metadata(self.proxy, None))),
            ..RouteDestination::default()
        };
        cluster_settings::check_service_health_check(settings_of_cluster, Some(&destination)).map_err(|fault| {
            Diagnostic {
                reason: INVALID_PARAMETERS,
                ..fault
            }
        })?;
        let traffic = cluster_settings::backend_settings_features(settings_of_cluster).map_err(|fault| Diagnostic {
            reason: INVALID_PARAMETERS,
            ..fault
        })?;
        let traffic = traffic.filter(|traffic| **traffic != TrafficFeatures::default());
        Ok(Collector {
            destination,
            traffic,
            authority,
            setting_name,
        })
    }

    /// Resolves one reference.
    fn setting(
        &self,
        reference: &EnvoyBackendRef,
        app_protocol: AppProtocol,
    ) -> Result<Option<DestinationSetting>, RouteFault> {
        let referrer = Referrer {
            from: ReferenceFrom {
                group: EnvoyProxy::GROUP,
                kind: EnvoyProxy::KIND,
                namespace: &self.key.namespace,
            },
            name: &self.key.name,
            speaks: app_protocol,
            gateway: Some(self.gateway),
            envoy_proxy: Some(self.proxy),
            routing_type: None,
        };
        self.check_client_certificate(referrer.from, reference)?;
        let setting = backends::resolve(self.view, &referrer, &BackendTarget::from(reference))?;
        Ok(setting.map(with_server_name))
    }

    /// A Backend's client certificate is sent to the proxies with its private key, and the author of a Gateway's own
    /// EnvoyProxy controls them. So such a Backend in another namespace needs a ReferenceGrant.
    fn check_client_certificate(&self, from: ReferenceFrom<'_>, reference: &EnvoyBackendRef) -> Result<(), RouteFault> {
        let (Some(own), Some(namespace)) = (self.own, reference.namespace.as_deref()) else {
            return Ok(());
        };
        let to = ReferenceTo {
            group: Backend::GROUP,
            kind: Backend::KIND,
            namespace,
            name: &reference.name,
        };
        let key = ObjectKey::new(namespace, &reference.name);
        let backend = self
            .view
            .backend(&key)
            .filter(|_| reference.kind.as_deref() == Some(Backend::KIND));
        let has_key = backend
            .and_then(|it| it.spec.tls.as_ref()?.client_certificate_ref.as_ref())
            .is_some();
        let is_own = || serde_json::to_value(&own.spec.telemetry).map_or(true, |it| may_refer_to(&it, &key));
        if !has_key || !is_own() || permitted(self.view, from, to) {
            return Ok(());
        }
        let message = format!(
            "Backend {key} has a client certificate, so a ReferenceGrant in namespace {namespace} must allow \
             EnvoyProxies in namespace {} to refer to it",
            from.namespace
        );
        Err(RouteFault::reference(
            FieldPath::field("namespace"),
            INVALID_PARAMETERS,
            message,
        ))
    }
}

/// Whether the references that get traffic differ in weight, or in being a fallback.
fn have_different_shares(refs: &[EnvoyBackendRef]) -> bool {
    let used = refs.iter().filter(|it| it.weight != Some(0));
    let mut shares = used.map(|it| (it.weight.unwrap_or(1), it.fallback == Some(true)));
    let first = shares.next();
    shares.any(|share| Some(share) != first)
}

/// Whether `settings` have a reference with the name of `object`. A merge may supply the other fields of the reference.
fn may_refer_to(settings: &Value, object: &ObjectKey) -> bool {
    match settings {
        Value::Object(fields) => fields.values().any(|value| may_refer_to(value, object)),
        Value::Array(items) => items.iter().any(|value| may_refer_to(value, object)),
        value => value.as_str() == Some(&object.name),
    }
}

/// Defaults the SNI to the hostname of the only endpoint, since there is no request to take it from.
fn with_server_name(mut setting: DestinationSetting) -> DestinationSetting {
    if let (Some(tls), [endpoint], Some(DestinationAddressType::Fqdn)) =
        (&mut setting.tls, setting.endpoints.as_slice(), setting.address_type)
    {
        tls.sni.get_or_insert_with(|| endpoint.host.clone());
    }
    setting
}

impl Collector {
    /// Falls back to `host` if no reference resolved to a backend.
    pub(super) fn or_host(mut self, host: Host<'_>) -> Self {
        if self.destination.settings.is_empty() {
            let is_address = host.name.parse::<IpAddr>().is_ok();
            let endpoint = DestinationEndpoint {
                host: host.name.to_owned(),
                port: u32::try_from(host.port).unwrap_or_default(),
                ..DestinationEndpoint::default()
            };
            self.destination.settings.push(DestinationSetting {
                name: Arc::clone(&self.setting_name),
                weight: Some(1),
                protocol: Some(AppProtocol::Grpc),
                address_type: Some(if is_address {
                    DestinationAddressType::Ip
                } else {
                    DestinationAddressType::Fqdn
                }),
                endpoints: vec![endpoint],
                ..DestinationSetting::default()
            });
            self.authority = host.name.to_owned();
        }
        self
    }
}

/// The `:authority` for a collector: its SNI, its domain name, or the name of its Service or Backend.
fn authority(setting: &DestinationSetting) -> String {
    if let Some(sni) = setting.tls.as_ref().and_then(|tls| tls.sni.clone()) {
        return sni;
    }
    let Some(endpoint) = setting.endpoints.first() else {
        return String::new();
    };
    if endpoint.host.parse::<IpAddr>().is_err() {
        return endpoint.host.clone();
    }
    match setting.metadata.as_deref() {
        Some(it) if it.name.is_empty() => String::new(),
        Some(it) if it.namespace.is_empty() => it.name.clone(),
        Some(it) if it.kind == Service::KIND => format!("{}.{}.svc", it.name, it.namespace),
        Some(it) => format!("{}.{}", it.name, it.namespace),
        None => String::new(),
    }
}
