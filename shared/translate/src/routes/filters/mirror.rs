//! The RequestMirror filter: copies requests to another backend and ignores its responses. `requestMirror` of an
//! HTTPRouteFilter changes the host of the copies.

use std::sync::Arc;

use gateway_api::backend::Backend;
use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::fraction::Fraction;
use gateway_api::gateway_api::http_route_rule_filter::{HttpRequestMirrorFilter, HttpRouteRuleFilter};
use gateway_api::http_route_filter::{MirrorHostname, MirrorHostnameType, RequestMirrorModifier};
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::kubernetes::service::Service;
use gateway_ir::destination::{DestinationAddressType, DestinationSetting, RouteDestination};
use gateway_ir::route::mirror::MirrorPolicy;

use crate::backends::{self, BackendTarget};
use crate::decision::RouteFault;
use crate::routes::filters::{FilterLocation, Filters, grpc_json_transcoder};
use crate::routes::scope::RouteScope;
use crate::routes::{hostname, reason};

/// Adds a mirror. A backend that can't be used is a fault, and there is no mirror then.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    filter: &HttpRouteRuleFilter,
    filters: &mut Filters,
) -> Vec<RouteFault> {
    let Some(HttpRequestMirrorFilter {
        backend_ref,
        percent,
        fraction,
    }) = filter.request_mirror.as_deref()
    else {
        return Vec::new();
    };
    if place.is_of_backend() {
        return Vec::new();
    }
    let name = format!("{}-mirror-{}", place.rule, place.index);
    let scope = RouteScope {
        rule: place.rule_index(),
        ..*scope
    };
    let setting = match resolve(&scope, &BackendTarget::from(backend_ref)) {
        Ok(setting) => setting,
        Err(fault) => return vec![at_backend_ref(fault)],
    };
    let setting = DestinationSetting {
        name: format!("{name}/backend/-1").into(),
        weight: Some(1),
        ..setting
    };
    filters.mirrors.push(MirrorPolicy {
        destination: Arc::new(RouteDestination {
            name: name.into(),
            settings: vec![setting],
            ..RouteDestination::default()
        }),
        percentage: percentage(*percent, fraction.as_ref()),
        host: None,
    });
    Vec::new()
}

fn resolve(scope: &RouteScope<'_, '_>, target: &BackendTarget<'_>) -> Result<DestinationSetting, RouteFault> {
    let setting = backends::resolve(scope.view, &scope.referrer(), target)?.unwrap_or_default();
    if setting.is_dynamic_resolver {
        let message = "a Backend of type DynamicResolver can't be a mirror: refer to a backend with endpoints";
        let path = FieldPath::field("name");
        return Err(RouteFault::reference(path, reason::INVALID_BACKEND_REF, message));
    }
    Ok(setting)
}

/// Gives a mirror what depends on the rule's other `filters`: its host, and gRPC if requests are transcoded.
///
/// # Errors
/// Its backend can't have that. The path is relative to the mirror's filter.
pub(super) fn complete(
    scope: &RouteScope<'_, '_>,
    filters: &Filters,
    mirror: &mut MirrorPolicy,
) -> Result<(), RouteFault> {
    if let Some(hostname) = &filters.mirror_hostname {
        set_host(scope, hostname, mirror).map_err(at_backend_ref)?;
    }
    if filters.grpc_json_transcoder.is_some() {
        for setting in &mut Arc::make_mut(&mut mirror.destination).settings {
            grpc_json_transcoder::use_grpc(setting).map_err(at_backend_ref)?;
        }
    }
    Ok(())
}

fn at_backend_ref(fault: RouteFault) -> RouteFault {
    fault.within("backendRef").within("requestMirror")
}

/// Notes the host for the rule's mirrors, which may come before or after this filter.
///
/// # Errors
/// The host is invalid, or the rule has one already. Paths begin at the HTTPRouteFilter's `spec`.
pub fn modify(modifier: &RequestMirrorModifier, filters: &mut Filters) -> Result<(), RouteFault> {
    let RequestMirrorModifier { hostname: Some(wanted) } = modifier else {
        return Ok(());
    };
    let fault = if filters.mirror_hostname.is_some() {
        Some("a rule can have only one hostname for its mirrors: remove one of the filters".to_owned())
    } else {
        hostname_fault(wanted)
    };
    if let Some(message) = fault {
        let path = FieldPath::field("hostname").within("requestMirror");
        return Err(RouteFault::reference(path, reason::UNSUPPORTED_VALUE, message));
    }
    filters.mirror_hostname = Some(wanted.clone());
    Ok(())
}

/// Why a hostname for mirrors is invalid, if it is.
fn hostname_fault(wanted: &MirrorHostname) -> Option<String> {
    let MirrorHostname { r#type, literal } = wanted;
    match (r#type, literal) {
        (MirrorHostnameType::Literal, Some(name)) if !hostname::is_subdomain(name) => hostname::fault(name),
        (MirrorHostnameType::Literal, Some(_)) | (MirrorHostnameType::Backend, _) => None,
        _ => Some("set literal when type is Literal".to_owned()),
    }
}

/// Gives all mirrors of a rule the host that [`modify`] noted, and drops those that can't have it. Returns the first
/// fault. Its path is relative to the rule, and has no index: [`Filters`] doesn't tell which filter a mirror is from.
pub fn rewrite_hosts(scope: &RouteScope<'_, '_>, filters: &mut Filters) -> Option<RouteFault> {
    let hostname = filters.mirror_hostname.as_ref()?;
    let mut first_fault = None;
    for mut mirror in std::mem::take(&mut filters.mirrors) {
        if let Err(fault) = set_host(scope, hostname, &mut mirror) {
            first_fault.get_or_insert(at_backend_ref(fault).within("filters"));
        } else {
            filters.mirrors.push(mirror);
        }
    }
    first_fault
}

fn set_host(
    scope: &RouteScope<'_, '_>,
    hostname: &MirrorHostname,
    mirror: &mut MirrorPolicy,
) -> Result<(), RouteFault> {
    let MirrorHostname { r#type, literal } = hostname;
    mirror.host = if *r#type == MirrorHostnameType::Literal {
        literal.clone()
    } else {
        dns_name(scope, &mirror.destination)
    };
    if mirror.host.is_none() {
        let message = "requestMirror.hostname has type Backend, but a mirror's backend has no single hostname: use type \
                       Literal, or give all endpoints of the Backend the same hostname";
        return Err(RouteFault::reference(
            FieldPath::root(),
            reason::UNSUPPORTED_VALUE,
            message,
        ));
    }
    Ok(())
}

/// The DNS name of a Service, or the hostname that all endpoints have.
fn dns_name(scope: &RouteScope<'_, '_>, destination: &RouteDestination) -> Option<String> {
    let setting = destination.settings.first()?;
    let object = setting.metadata.as_deref()?;
    let service = match &*object.kind {
        Service::KIND => Some(&*object.name),
        Backend::KIND => {
            let backend = scope.view.backend(&ObjectKey::new(&object.namespace, &object.name))?;
            backend
                .spec
                .kubernetes_service
                .as_ref()
                .map(|service| service.name.as_str())
        }
        _ => None,
    };
    match service {
        Some(name) => Some(format!(
            "{name}.{}.svc.{}",
            object.namespace,
            scope.view.config().dns_domain
        )),
        None => common_hostname(setting),
    }
}

/// The hostname that all endpoints have, without a trailing dot.
fn common_hostname(setting: &DestinationSetting) -> Option<String> {
    let hosts_are_names = setting.address_type == Some(DestinationAddressType::Fqdn);
    let mut common: Option<&str> = None;
    for endpoint in &setting.endpoints {
        let name = match endpoint.hostname.as_deref() {
            Some(name) => name,
            None if hosts_are_names => endpoint.host.as_str(),
            None => return None,
        };
        if common.is_some_and(|earlier| earlier != name) {
            return None;
        }
        common = Some(name);
    }
    Some(common?.trim_end_matches('.').to_owned())
}

/// The percentage of requests to mirror; `None` means all.
fn percentage(percent: Option<i32>, fraction: Option<&Fraction>) -> Option<f32> {
    #[expect(
        clippy::cast_precision_loss,
        reason = "Envoy Gateway counts in 32 bits, and these numbers are small"
    )]
    let float = |number: i32| number as f32;
    match fraction {
        Some(Fraction { numerator, denominator }) => {
            Some(100.0 * float(*numerator) / float(denominator.unwrap_or(100)))
        }
        None => percent.map(float),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mirror_fraction_takes_precedence_over_percent() {
        assert_eq!(percentage(None, None), None);
        assert_eq!(percentage(Some(20), None), Some(20.0));
        let fraction = Fraction {
            numerator: 1,
            denominator: Some(8),
        };
        assert_eq!(percentage(Some(20), Some(&fraction)), Some(12.5));
        assert_eq!(
            percentage(
                None,
                Some(&Fraction {
                    numerator: 3,
                    denominator: None
                })
            ),
            Some(3.0)
        );
    }
}
