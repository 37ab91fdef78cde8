//! Admission control: rejects requests while upstreams are failing.

use gateway_ir::traffic::admission_control::{AdmissionControl, AdmissionControlSuccessCriteria};

use crate::http_filters::kind;
use crate::message::pb::core::{RuntimeDouble, RuntimeFeatureFlag, RuntimePercent, RuntimeUInt32};
use crate::message::pb::extensions::filters::http::admission_control::v3::{
    AdmissionControl as EnvoyAdmissionControl, admission_control,
};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::types::Int32Range;
use crate::message::values::{boolean, duration, percent};

/// Names of gRPC status codes, indexed by code.
const GRPC_STATUSES: [&str; 17] = [
    "Ok",
    "Cancelled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

/// The upstream HTTP filter.
pub(crate) fn upstream_filter(source: &AdmissionControl) -> HttpFilter {
    let AdmissionControl {
        sampling_window,
        min_success_rate,
        rejection_aggression,
        min_request_rate,
        max_rejection_percent,
        success_criteria,
    } = source;
    let runtime_percent = |value: u32| RuntimePercent {
        default_value: Some(percent(value)),
        ..RuntimePercent::default()
    };
    let config = EnvoyAdmissionControl {
        enabled: Some(RuntimeFeatureFlag {
            default_value: Some(boolean(true)),
            ..RuntimeFeatureFlag::default()
        }),
        sampling_window: sampling_window.map(duration),
        sr_threshold: min_success_rate.map(runtime_percent),
        aggression: rejection_aggression.map(|value| RuntimeDouble {
            default_value: value.into(),
            ..RuntimeDouble::default()
        }),
        rps_threshold: min_request_rate.map(|value| RuntimeUInt32 {
            default_value: value,
            ..RuntimeUInt32::default()
        }),
        max_rejection_probability: max_rejection_percent.map(runtime_percent),
        // Envoy requires criteria, even if they are empty.
        evaluation_criteria: Some(admission_control::EvaluationCriteria::SuccessCriteria(criteria(
            success_criteria.as_ref(),
        ))),
    };
    kind::filter("envoy.filters.http.admission_control", &config)
}

fn criteria(source: Option<&AdmissionControlSuccessCriteria>) -> admission_control::SuccessCriteria {
    use admission_control::success_criteria::{GrpcCriteria, HttpCriteria};
    let Some(AdmissionControlSuccessCriteria { http, grpc }) = source else {
        return admission_control::SuccessCriteria::default();
    };
    let mut criteria = admission_control::SuccessCriteria::default();
    if let Some(http) = http
        && !http.status_codes.is_empty()
    {
        criteria.http_criteria = Some(HttpCriteria {
            http_success_status: http.status_codes.iter().copied().map(single_status_range).collect(),
        });
    }
    if let Some(grpc) = grpc
        && !grpc.status_codes.is_empty()
    {
        criteria.grpc_criteria = Some(GrpcCriteria {
            grpc_success_status: grpc
                .status_codes
                .iter()
                .filter_map(|name| grpc_status_code(name))
                .collect(),
        });
    }
    criteria
}

/// The half-open range with only this status.
const fn single_status_range(status: i32) -> Int32Range {
    Int32Range {
        start: status,
        end: status.saturating_add(1),
    }
}

fn grpc_status_code(name: &str) -> Option<u32> {
    let code = GRPC_STATUSES.iter().position(|known| *known == name)?;
    u32::try_from(code).ok()
}
