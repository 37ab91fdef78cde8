//! HTTP/1 towards backends.

use gateway_api::backend::http1::BackendHttp1Settings;
use gateway_ir::listener::client_settings::Http1Settings;

pub(super) fn http1(spec: &BackendHttp1Settings) -> Http1Settings {
    let BackendHttp1Settings {
        enable_trailers,
        preserve_header_case,
    } = spec;
    Http1Settings {
        enable_trailers: *enable_trailers == Some(true),
        preserve_header_case: *preserve_header_case == Some(true),
        ..Http1Settings::default()
    }
}
