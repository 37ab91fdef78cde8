//! Backend timeouts.

use gateway_api::backend::timeout::{HttpTimeout as HttpSpec, TcpTimeout as TcpSpec, Timeout as Spec};
use gateway_ir::traffic::timeout::{ClusterHttpTimeout, HttpTimeout, TcpTimeout, Timeout};

use crate::policies::setting_fault::FaultCollector;
use crate::policies::setting_fault::FaultEffect::LeaveOut;

/// Translates the backend timeouts.
pub(super) fn timeout(spec: &Spec, faults: &mut FaultCollector) -> Timeout {
    let Spec { tcp, http } = spec;
    Timeout {
        tcp: tcp.as_ref().and_then(|spec| tcp_timeout(spec, faults)),
        http: http.as_ref().map(http_timeout),
    }
}

/// `None` for an empty object, which Envoy Gateway leaves out.
fn tcp_timeout(spec: &TcpSpec, faults: &mut FaultCollector) -> Option<TcpTimeout> {
    let TcpSpec { connect_timeout } = spec;
    // Only zero is invalid, and Envoy then has the default timeout.
    faults.check_positive(LeaveOut, &["timeout", "tcp", "connectTimeout"], *connect_timeout);
    connect_timeout.map(|timeout| TcpTimeout {
        connect_timeout: Some(timeout),
    })
}

fn http_timeout(spec: &HttpSpec) -> HttpTimeout {
    let HttpSpec {
        connection_idle_timeout,
        max_connection_duration,
        request_timeout,
        max_stream_duration,
        stream_idle_timeout,
    } = spec;
    HttpTimeout {
        cluster: ClusterHttpTimeout {
            connection_idle_timeout: *connection_idle_timeout,
            max_connection_duration: *max_connection_duration,
            max_stream_duration: *max_stream_duration,
        },
        request_timeout: *request_timeout,
        stream_idle_timeout: *stream_idle_timeout,
    }
}
