//! Protection against cross-site request forgery (CSRF).

use gateway_api::security_policy::Csrf as Spec;
use gateway_ir::security::csrf::Csrf;

use crate::policies::string_match::origin_match;

/// Translates the CSRF settings.
pub(super) fn csrf(spec: &Spec) -> Csrf {
    let Spec {
        shadow_fraction,
        additional_origins,
    } = spec;
    // Envoy compares host and port alone.
    let hosts = additional_origins.iter().map(|origin| without_scheme(origin));
    Csrf {
        shadow_fraction: shadow_fraction.clone(),
        additional_origins: hosts.map(origin_match).collect(),
    }
}

fn without_scheme(origin: &str) -> &str {
    match origin.split_once("://") {
        Some((_scheme, host)) => host,
        None => origin,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csrf_additional_origins_are_matched_without_scheme() {
        let spec = Spec {
            additional_origins: vec!["https://*.a.com:8443".into(), "b.com".into()],
            ..Spec::default()
        };
        let origins = csrf(&spec).additional_origins;
        assert_eq!(
            origins
                .first()
                .and_then(|origin| origin.safe_regex.as_ref())
                .map(|expression| expression.as_str()),
            Some(r".*\.a\.com:8443")
        );
        assert_eq!(origins.last().and_then(|origin| origin.exact.as_deref()), Some("b.com"));
    }
}
