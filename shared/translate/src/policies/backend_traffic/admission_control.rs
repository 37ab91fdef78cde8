//! Admission control: rejects requests while the failure rate is too high.

use gateway_api::backend_traffic_policy::admission_control::{
    AdmissionControl as Spec, AdmissionControlSuccessCriteria as CriteriaSpec, GrpcSuccessCriteria as GrpcSpec,
    HttpSuccessCriteria as HttpSpec,
};
use gateway_ir::traffic::admission_control::{
    AdmissionControl, AdmissionControlSuccessCriteria, GrpcSuccessCriteria, HttpSuccessCriteria,
};

pub(super) fn admission_control(spec: &Spec) -> AdmissionControl {
    let Spec {
        sampling_window,
        min_success_rate,
        rejection_aggression,
        min_request_rate,
        max_rejection_percent,
        success_criteria,
    } = spec;
    AdmissionControl {
        sampling_window: *sampling_window,
        min_success_rate: *min_success_rate,
        rejection_aggression: *rejection_aggression,
        min_request_rate: *min_request_rate,
        max_rejection_percent: *max_rejection_percent,
        success_criteria: success_criteria.as_ref().map(criteria),
    }
}

fn criteria(spec: &CriteriaSpec) -> AdmissionControlSuccessCriteria {
    let CriteriaSpec { http, grpc } = spec;
    AdmissionControlSuccessCriteria {
        http: http.as_ref().map(http_criteria),
        grpc: grpc.as_ref().map(grpc_criteria),
    }
}

fn http_criteria(spec: &HttpSpec) -> HttpSuccessCriteria {
    let HttpSpec { status_codes } = spec;
    HttpSuccessCriteria {
        status_codes: status_codes
            .iter()
            .filter_map(|code| i32::try_from(*code).ok())
            .collect(),
    }
}

fn grpc_criteria(spec: &GrpcSpec) -> GrpcSuccessCriteria {
    let GrpcSpec { status_codes } = spec;
    GrpcSuccessCriteria {
        status_codes: status_codes.iter().map(|code| code.as_str().to_owned()).collect(),
    }
}
