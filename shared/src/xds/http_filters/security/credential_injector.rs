//! Credential injection: for a route, by a filter that only that route enables; for a backend, by an upstream filter on
//! its cluster.

use crate::ir::listener::http::HttpListener;
use crate::ir::route::credential_injection::CredentialInjection;
use crate::ir::route::http::HttpRoute;
use crate::xds::http_filters::kind::{self, Kind};
use crate::xds::listener::source::{ChainListener, HcmSource};
use crate::xds::message::pb::extensions::filters::http::credential_injector::v3::CredentialInjector;
use crate::xds::message::pb::extensions::http::injected_credentials::generic::v3::Generic;
use crate::xds::message::pb::hcm::HttpFilter;
use crate::xds::message::pb::route::Route;
use crate::xds::message::values::extension;
use crate::xds::problem::Invalid;
use crate::xds::tls::sds::secret_reference;
use crate::xds::tls::secrets::credential_name;

pub(in crate::xds) const KIND: Kind = Kind { route, ..Kind::new("envoy.filters.http.credential_injector", chain) };

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    Ok(chained.routes.iter().filter_map(|route| route.credential_injection.as_deref()).map(filter).collect())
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
pub(in crate::xds) fn filter(source: &CredentialInjection) -> HttpFilter {
    let CredentialInjection { name: _, header, overwrite, credential: _ } = source;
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
