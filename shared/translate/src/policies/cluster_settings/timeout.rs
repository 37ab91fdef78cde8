//! Backend timeouts.

use gateway_api::backend::timeout::{HttpTimeout as HttpSpec, TcpTimeout as TcpSpec, Timeout as Spec};
use gateway_ir::traffic::timeout::{ClusterHttpTimeout, HttpTimeout, TcpTimeout, Timeout};

use super::FaultCollector;

/// Translates the backend timeouts.
pub(super) fn timeout(spec: &Spec, faults: &mut FaultCollector<'_>) -> Timeout {
    let Spec { tcp, http } = spec;
    // Envoy Gateway leaves an empty object out.
    let tcp = tcp
        .as_ref()
        .filter(|tcp| tcp.connect_timeout.is_some())
        .map(|TcpSpec { connect_timeout }| {
            faults.check_positive(&["timeout", "tcp", "connectTimeout"], *connect_timeout);
            TcpTimeout {
                connect_timeout: *connect_timeout,
            }
        });
    let http = http.as_ref().map(|spec| {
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
    });
    Timeout { tcp, http }
}
