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

/// The port of a collector that is given only by its host: that of OTLP over gRPC.
const DEFAULT_PORT: i32 = 4317;

/// Finds the collectors of one EnvoyProxy.
#[derive(Debug)]
pub(super) struct Collectors<'p, 'a> {
    view: &'p TrackedResources<'a>,
    proxy: &'p EnvoyProxy,
    key: ObjectKey,
    gateway: &'p Gateway,
    /// The Gateway's own EnvoyProxy as written, before it is merged with its class's.
    gateway_proxy: Option<&'p EnvoyProxy>,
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
            gateway_proxy: member.own_envoy_proxy.as_deref(),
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
        backend_settings: Option<&ClusterSettings>,
        app_protocol: AppProtocol,
    ) -> Result<Collector, Diagnostic> {
        let setting_name: Arc<str> = Arc::from(format!("{name}/backend/-1"));
        let settings = self
            .settings(name, &setting_name, refs, app_protocol)
            .map_err(as_invalid_parameters)?;
        let authority = settings.first().map(authority).unwrap_or_default();
        let destination = RouteDestination {
            name: Arc::from(name),
            settings,
            metadata: Some(Arc::new(resource_metadata(self.proxy, None))),
            ..RouteDestination::default()
        };

        cluster_settings::check_service_health_check(backend_settings, Some(&destination))
            .map_err(as_invalid_parameters)?;
        let traffic = cluster_settings::backend_settings_features(backend_settings).map_err(as_invalid_parameters)?;

        Ok(Collector {
            destination,
            traffic: traffic.filter(|traffic| **traffic != TrafficFeatures::default()),
            authority,
            setting_name,
        })
    }

    /// The settings of the destination `name`. They all have `common_name`, unless their shares of the traffic differ.
    fn settings(
        &self,
        name: &str,
        common_name: &Arc<str>,
        refs: &[EnvoyBackendRef],
        app_protocol: AppProtocol,
    ) -> Result<Vec<DestinationSetting>, Diagnostic> {
        // Envoy has one weight for all backends with the same name.
        let needs_distinct_names = have_different_shares(refs);
        let mut settings = Vec::new();
        for (index, reference) in refs.iter().enumerate() {
            let resolved = self
                .setting(reference, app_protocol)
                .map_err(|fault| fault.diagnostic.within_item("backendRefs", index))?;
            // A reference with weight 0 has no setting.
            let Some(mut setting) = resolved else { continue };

            if needs_distinct_names {
                setting.name = format!("{name}/backend/{index}").into();
                setting.weight = reference.weight;
                if reference.fallback == Some(true) {
                    setting.priority = Some(1);
                }
            } else {
                setting.name = Arc::clone(common_name);
            }
            settings.push(setting);
        }
        Ok(settings)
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
        let (Some(gateway_proxy), Some(namespace)) = (self.gateway_proxy, reference.namespace.as_deref()) else {
            return Ok(());
        };

        let key = ObjectKey::new(namespace, &reference.name);
        let has_certificate = self
            .view
            .backend(&key)
            .is_some_and(|backend| has_client_certificate(backend));
        let is_backend = reference.kind.as_deref() == Some(Backend::KIND);
        let needs_grant = is_backend && has_certificate && telemetry_may_refer_to(gateway_proxy, &key);
        let to = ReferenceTo {
            group: Backend::GROUP,
            kind: Backend::KIND,
            namespace,
            name: &reference.name,
        };
        if !needs_grant || permitted(self.view, from, to) {
            return Ok(());
        }

        let path = FieldPath::field("namespace");
        let message = format!(
            "Backend {key} has a client certificate, so a ReferenceGrant in namespace {namespace} must allow \
             EnvoyProxies in namespace {} to refer to it",
            from.namespace
        );
        Err(RouteFault::reference(path, INVALID_PARAMETERS, message))
    }
}

/// Gives a fault the reason that all faults of an EnvoyProxy have.
fn as_invalid_parameters(fault: Diagnostic) -> Diagnostic {
    Diagnostic {
        reason: INVALID_PARAMETERS,
        ..fault
    }
}

fn has_client_certificate(backend: &Backend) -> bool {
    let tls = backend.spec.tls.as_ref();
    tls.is_some_and(|tls| tls.client_certificate_ref.is_some())
}

/// Whether the references that get traffic differ in weight, or in being a fallback.
fn have_different_shares(refs: &[EnvoyBackendRef]) -> bool {
    let used = refs.iter().filter(|reference| reference.weight != Some(0));
    let mut shares = used.map(|reference| (reference.weight.unwrap_or(1), reference.fallback == Some(true)));
    let first = shares.next();
    shares.any(|share| Some(share) != first)
}

/// Whether the telemetry of `proxy` may refer to `object`. That is assumed if the settings can't be searched.
fn telemetry_may_refer_to(proxy: &EnvoyProxy, object: &ObjectKey) -> bool {
    match serde_json::to_value(&proxy.spec.telemetry) {
        Ok(telemetry) => may_refer_to(&telemetry, object),
        Err(_) => true,
    }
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
    if setting.address_type == Some(DestinationAddressType::Fqdn)
        && let [endpoint] = setting.endpoints.as_slice()
        && let Some(tls) = &mut setting.tls
    {
        tls.sni.get_or_insert_with(|| endpoint.host.clone());
    }
    setting
}

impl Collector {
    /// Falls back to `host` and `port` if no reference resolved to a backend. Without a host, the endpoint is empty.
    pub(super) fn or_host(mut self, host: Option<&str>, port: Option<i32>) -> Self {
        if !self.destination.settings.is_empty() {
            return self;
        }

        let mut endpoint = DestinationEndpoint::default();
        if let Some(host) = host {
            endpoint.host = host.to_owned();
            endpoint.port = u32::try_from(port.unwrap_or(DEFAULT_PORT)).unwrap_or_default();
        }
        let address_type = if endpoint.host.parse::<IpAddr>().is_ok() {
            DestinationAddressType::Ip
        } else {
            DestinationAddressType::Fqdn
        };

        self.authority.clone_from(&endpoint.host);
        self.destination.settings.push(DestinationSetting {
            name: Arc::clone(&self.setting_name),
            weight: Some(1),
            protocol: Some(AppProtocol::Grpc),
            address_type: Some(address_type),
            endpoints: vec![endpoint],
            ..DestinationSetting::default()
        });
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
    let Some(object) = setting.metadata.as_deref() else {
        return String::new();
    };
    if object.name.is_empty() || object.namespace.is_empty() {
        object.name.clone()
    } else if object.kind == Service::KIND {
        format!("{}.{}.svc", object.name, object.namespace)
    } else {
        format!("{}.{}", object.name, object.namespace)
    }
}
