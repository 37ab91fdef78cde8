//! Client IP detection, and the headers that only Envoy may set.
//!
//! With `use_remote_address`, Envoy acts as an edge proxy: it replaces the request ID and the `x-envoy-*` headers that
//! backends trust. It can then only count hops. Trusted ranges and a header need a detection extension, which excludes
//! that setting, so header mutations do the same work.

use gateway_api::client_traffic_policy::requests::RequestIdAction;
use gateway_ir::listener::client_trust::{ClientTrust, EXTERNAL_ADDRESS};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::values::{AddressRange, address_range};

use crate::message::pb::core::header_value_option::HeaderAppendAction;
use crate::message::pb::core::{CidrRange, HeaderValue, HeaderValueOption, TypedExtensionConfig};
use crate::message::pb::extensions::http::original_ip_detection::custom_header::v3::CustomHeaderConfig;
use crate::message::pb::extensions::http::original_ip_detection::xff::v3::{XffConfig, XffTrustedCidrs};
use crate::message::pb::hcm::HttpConnectionManager;
use crate::message::pb::mutation_rules::{HeaderMutation, header_mutation};
use crate::message::pb::types::{HttpStatus, StatusCode};
use crate::message::values::{boolean, extension, uint32};
use crate::problem::BuildError;

/// The headers that Envoy removes from requests only as an edge proxy.
const EDGE_HEADERS: [&str; 6] = [
    EXTERNAL_ADDRESS,
    "x-envoy-decorator-operation",
    "x-envoy-downstream-service-cluster",
    "x-envoy-downstream-service-node",
    "x-envoy-original-host",
    "x-envoy-original-path",
];

const REQUEST_ID: &str = "x-request-id";

/// Sets how `manager` detects the client address.
pub(super) fn detect_client(manager: &mut HttpConnectionManager, listener: &HttpListener) -> Result<(), BuildError> {
    let trust = client_trust(listener)?;
    let detection = listener.client_ip_detection.as_ref();
    let forwarded_for = detection.and_then(|detection| detection.x_forwarded_for.as_ref());
    let skip_append = forwarded_for.is_some_and(|settings| settings.disable_x_forwarded_for_append == Some(true));

    manager.use_remote_address = Some(boolean(trust.is_edge()));
    match trust {
        ClientTrust::NoProxy => manager.skip_xff_append = skip_append,
        ClientTrust::Hops(count) => {
            manager.xff_num_trusted_hops = count.get();
            manager.skip_xff_append = skip_append;
        }
        ClientTrust::Ranges(ranges) => {
            manager.original_ip_detection_extensions = vec![detection_by_ranges(&ranges, skip_append)];
        }
        ClientTrust::Header { name, is_required } => {
            manager.original_ip_detection_extensions = vec![detection_by_header(name, is_required)];
        }
    }
    Ok(())
}

/// Takes the client's address from `X-Forwarded-For`, skipping the proxies in the trusted `ranges`.
fn detection_by_ranges(ranges: &[AddressRange], skip_append: bool) -> TypedExtensionConfig {
    let config = XffConfig {
        xff_trusted_cidrs: Some(XffTrustedCidrs {
            cidrs: ranges.iter().map(cidr_range).collect(),
        }),
        skip_xff_append: Some(boolean(skip_append)),
        ..XffConfig::default()
    };
    extension("envoy.extensions.http.original_ip_detection.xff", &config)
}

/// Takes the client's address from a header. If that `is_required`, a request without it gets 403.
fn detection_by_header(header_name: String, is_required: bool) -> TypedExtensionConfig {
    let config = CustomHeaderConfig {
        header_name,
        reject_with_status: is_required.then(|| HttpStatus {
            code: StatusCode::Forbidden.into(),
        }),
        allow_extension_to_set_address_as_trusted: true,
    };
    extension("envoy.extensions.http.original_ip_detection.custom_header", &config)
}

/// The headers to remove before client IP detection, because Envoy doesn't remove them itself.
pub(super) fn untrusted_headers(listener: &HttpListener) -> Result<Vec<&'static str>, BuildError> {
    let trust = client_trust(listener)?;
    if trust.is_edge() {
        return Ok(Vec::new());
    }
    let mut names = EDGE_HEADERS.to_vec();
    // Envoy generates an ID for a request without one.
    let request_id = listener.headers.as_ref().and_then(|headers| headers.request_id);
    if matches!(request_id, None | Some(RequestIdAction::Generate)) {
        names.push(REQUEST_ID);
    }
    // An Envoy in front can name the client in one of them.
    if let Some(trusted) = trust.header() {
        names.retain(|name| !trusted.eq_ignore_ascii_case(name));
    }
    Ok(names)
}

/// The mutation that writes the detected address to `x-envoy-external-address`, unless Envoy does that itself.
pub(super) fn external_address(listener: &HttpListener) -> Result<Option<HeaderMutation>, BuildError> {
    if client_trust(listener)?.is_edge() {
        return Ok(None);
    }
    let header = HeaderValue {
        key: EXTERNAL_ADDRESS.to_owned(),
        value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%".to_owned(),
        ..HeaderValue::default()
    };
    let write = HeaderValueOption {
        header: Some(header),
        append_action: HeaderAppendAction::OverwriteIfExistsOrAdd.into(),
        ..HeaderValueOption::default()
    };
    Ok(Some(HeaderMutation {
        action: Some(header_mutation::Action::Append(write)),
    }))
}

fn client_trust(listener: &HttpListener) -> Result<ClientTrust, BuildError> {
    listener.client_trust().map_err(|cidr| {
        BuildError::new(
            "clientIPDetection",
            format!("{cidr:?} {}", address_range::INVALID_CIDR_MESSAGE),
        )
    })
}

fn cidr_range(range: &AddressRange) -> CidrRange {
    CidrRange {
        address_prefix: range.address.to_string(),
        prefix_len: Some(uint32(range.length.into())),
    }
}
