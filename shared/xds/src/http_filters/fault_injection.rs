//! Fault injection. The listener's filter does nothing by itself; delays and aborts are configured per route.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::fault_injection::{FaultInjection, FaultInjectionAbort, FaultInjectionDelay};

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::common::fault::v3::FaultDelay;
use crate::message::pb::extensions::filters::common::fault::v3::fault_delay::FaultDelaySecifier;
use crate::message::pb::extensions::filters::http::fault::v3::fault_abort::ErrorType;
use crate::message::pb::extensions::filters::http::fault::v3::{FaultAbort, HttpFault};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::values::{duration, millionths};
use crate::problem::BuildError;

const NAME: &str = "envoy.filters.http.fault";

pub(super) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    ..HttpFilterKind::new(NAME, chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let is_needed = chained.routes.iter().any(|route| injection(route).is_some());
    if !is_needed {
        return Ok(Vec::new());
    }
    Ok(vec![kind::filter(NAME, &HttpFault::default())])
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    let Some(FaultInjection { delay, abort }) = injection(source) else {
        return;
    };
    if delay.is_some() || abort.is_some() {
        let config = HttpFault {
            delay: delay.as_ref().map(fault_delay),
            abort: abort.as_ref().map(fault_abort),
            ..HttpFault::default()
        };
        route.typed_per_filter_config.insert(NAME.to_owned(), pack(&config));
    }
}

fn injection(source: &HttpRoute) -> Option<&FaultInjection> {
    source.traffic.as_ref()?.fault_injection.as_deref()
}

fn fault_delay(source: &FaultInjectionDelay) -> FaultDelay {
    let FaultInjectionDelay {
        fixed_delay,
        percentage,
    } = source;
    FaultDelay {
        percentage: percentage.map(millionths),
        fault_delay_secifier: fixed_delay.map(|delay| FaultDelaySecifier::FixedDelay(duration(delay))),
    }
}

fn fault_abort(source: &FaultInjectionAbort) -> FaultAbort {
    let FaultInjectionAbort {
        http_status,
        grpc_status,
        percentage,
    } = source;
    let error_type = match grpc_status {
        Some(status) => Some(ErrorType::GrpcStatus(*status)),
        None => http_status.map(|status| ErrorType::HttpStatus(status.unsigned_abs())),
    };
    FaultAbort {
        percentage: percentage.map(millionths),
        error_type,
        ..FaultAbort::default()
    }
}
