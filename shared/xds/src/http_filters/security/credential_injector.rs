//! Credential injection: for a route, by a filter that only that route enables; for a backend, by an upstream filter on
//! its cluster.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::credential_injection::CredentialInjection;
use gateway_ir::route::http::HttpRoute;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::extensions::filters::http::credential_injector::v3::CredentialInjector;
use crate::message::pb::extensions::http::injected_credentials::generic::v3::Generic;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::values::extension;
use crate::problem::BuildError;
use crate::tls::sds::secret_reference;
use crate::tls::secrets::credential_name;

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    ..HttpFilterKind::new("envoy.filters.http.credential_injector", chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    Ok(chained
        .routes
        .iter()
        .filter_map(|route| route.credential_injection.as_deref())
        .map(filter)
        .collect())
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some(injection) = source.credential_injection.as_deref() {
        kind::enable(route, filter_name(injection));
    }
}

/// The name of the filter for this credential.
fn filter_name(source: &CredentialInjection) -> String {
    format!("{}/{}", KIND.name, source.name)
}

/// The filter for this credential, off until a route enables it.
pub(crate) fn filter(source: &CredentialInjection) -> HttpFilter {
    let CredentialInjection {
        name: _,
        header,
        overwrite,
        credential: _,
    } = source;
    let generic = Generic {
        credential: Some(secret_reference(&credential_name(source), None)),
        header: header.clone().unwrap_or_default(),
        ..Generic::default()
    };
    let config = CredentialInjector {
        credential: Some(extension("envoy.http.injected_credentials.generic", &generic)),
        overwrite: overwrite.unwrap_or_default(),
        ..CredentialInjector::default()
    };
    kind::disabled(&filter_name(source), &config)
}
