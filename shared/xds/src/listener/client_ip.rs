//! Client IP detection.

use gateway_api::client_traffic_policy::requests::{
    ClientIpDetectionSettings, CustomHeaderExtensionSettings, XForwardedForSettings,
};
use gateway_ir::values::{AddressRange, address_range};

use crate::message::pb::core::{CidrRange, TypedExtensionConfig};
use crate::message::pb::extensions::http::original_ip_detection::custom_header::v3::CustomHeaderConfig;
use crate::message::pb::extensions::http::original_ip_detection::xff::v3::{XffConfig, XffTrustedCidrs};
use crate::message::pb::types::{HttpStatus, StatusCode};
use crate::message::values::{boolean, extension, uint32};
use crate::problem::BuildError;

/// The original IP detection extensions. If there are none, the connection's address is used.
pub(super) fn original_ip_detection(
    source: Option<&ClientIpDetectionSettings>,
) -> Result<Vec<TypedExtensionConfig>, BuildError> {
    let Some(ClientIpDetectionSettings { x_forwarded_for, custom_header, direct_source_ip: _ }) = source else {
        return Ok(Vec::new());
    };
    if let Some(CustomHeaderExtensionSettings { name, fail_closed }) = custom_header {
        let config = CustomHeaderConfig {
            header_name: name.clone(),
            reject_with_status: fail_closed
                .unwrap_or_default()
                .then(|| HttpStatus { code: StatusCode::Forbidden.into() }),
            allow_extension_to_set_address_as_trusted: true,
        };
        return Ok(vec![extension("envoy.extensions.http.original_ip_detection.custom_header", &config)]);
    }
    let Some(xff) = x_forwarded_for else { return Ok(Vec::new()) };
    // Without trusted hops or CIDRs, no proxy is trusted and the connection's address is used.
    let config = xff_config(xff)?;
    Ok(config.map(|config| extension("envoy.extensions.http.original_ip_detection.xff", &config)).into_iter().collect())
}

/// Whether to skip appending the client's address to `x-forwarded-for`, when no XFF extension carries that setting.
pub(super) fn keeps_forwarded_for(source: Option<&ClientIpDetectionSettings>) -> bool {
    let forwarded = source.and_then(|source| source.x_forwarded_for.as_ref());
    forwarded.is_some_and(|it| {
        it.num_trusted_hops.is_none() && it.trusted_cidrs.is_empty() && it.disable_x_forwarded_for_append == Some(true)
    })
}

fn xff_config(source: &XForwardedForSettings) -> Result<Option<XffConfig>, BuildError> {
    let XForwardedForSettings { num_trusted_hops, trusted_cidrs, disable_x_forwarded_for_append } = source;
    let skip_xff_append = Some(boolean(disable_x_forwarded_for_append.unwrap_or_default()));
    if !trusted_cidrs.is_empty() {
        let cidrs = trusted_cidrs.iter().map(|cidr| cidr_range(cidr)).collect::<Result<_, _>>()?;
        return Ok(Some(XffConfig {
            xff_trusted_cidrs: Some(XffTrustedCidrs { cidrs }),
            skip_xff_append,
            ..XffConfig::default()
        }));
    }
    // The setting counts the proxy itself, the extension doesn't (envoyproxy/envoy#34241).
    Ok(num_trusted_hops.map(|hops| XffConfig {
        xff_num_trusted_hops: hops.saturating_sub(1),
        skip_xff_append,
        ..XffConfig::default()
    }))
}

fn cidr_range(cidr: &str) -> Result<CidrRange, BuildError> {
    let AddressRange { address, length } = AddressRange::read(cidr).ok_or_else(|| {
        BuildError::new("clientIPDetection", format!("{cidr:?} {}", address_range::INVALID_CIDR_MESSAGE))
    })?;
    Ok(CidrRange { address_prefix: address.to_string(), prefix_len: Some(uint32(length.into())) })
}
