//! CSRF protection. The listener's filter enforces nothing by itself; rules are configured per route.

use gateway_api::gateway_api::fraction::Fraction;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::csrf::Csrf;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::core::RuntimeFractionalPercent;
use crate::message::pb::extensions::filters::http::csrf::v3::CsrfPolicy;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::pb::types::FractionalPercent;
use crate::message::string_match::string_matcher;
use crate::message::values::{fraction, hundredths};
use crate::problem::BuildError;

const NAME: &str = "envoy.filters.http.csrf";

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    effect: "returns 403 for a mutating cross-origin request",
    ..HttpFilterKind::new(NAME, chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let is_needed = chained.routes.iter().any(|route| rules(route).is_some());
    if !is_needed {
        return Ok(Vec::new());
    }
    let config = CsrfPolicy {
        filter_enabled: Some(runtime_share(hundredths(0))),
        ..CsrfPolicy::default()
    };
    Ok(vec![kind::filter(NAME, &config)])
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some(rules) = rules(source) {
        route
            .typed_per_filter_config
            .insert(NAME.to_owned(), pack(&policy(rules)));
    }
}

fn rules(source: &HttpRoute) -> Option<&Csrf> {
    source.security.as_ref()?.csrf.as_deref()
}

/// Envoy first decides whether to enforce, and only shadows requests that aren't enforced. So the enforced fraction is
/// the complement of the shadow fraction, and all remaining requests are shadowed.
fn policy(source: &Csrf) -> CsrfPolicy {
    let Csrf {
        shadow_fraction,
        additional_origins,
    } = source;
    let (enforced, shadowed) = match shadow_fraction {
        Some(shadow) => (fraction(&complement(shadow)), Some(hundredths(100))),
        None => (hundredths(100), None),
    };
    CsrfPolicy {
        filter_enabled: Some(runtime_share(enforced)),
        shadow_enabled: shadowed.map(runtime_share),
        additional_origins: additional_origins.iter().map(string_matcher).collect(),
    }
}

fn complement(share: &Fraction) -> Fraction {
    let denominator = share.denominator.unwrap_or(100);
    Fraction {
        numerator: denominator.saturating_sub(share.numerator).max(0),
        denominator: Some(denominator),
    }
}

fn runtime_share(value: FractionalPercent) -> RuntimeFractionalPercent {
    RuntimeFractionalPercent {
        default_value: Some(value),
        ..RuntimeFractionalPercent::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csrf_shadow_fraction_is_subtracted_from_the_enforced_share() {
        let enforced = |shadow_fraction| {
            let made = policy(&Csrf {
                shadow_fraction,
                ..Csrf::default()
            });
            made.filter_enabled
                .and_then(|enabled| enabled.default_value)
                .map(|value| value.numerator)
        };
        assert_eq!(enforced(None), Some(100));
        assert_eq!(
            enforced(Some(Fraction {
                numerator: 40,
                denominator: None
            })),
            Some(60)
        );
    }
}
