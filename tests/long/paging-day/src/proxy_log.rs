//! The end of the proxy's access log, in which a gate looks up paths.

use std::collections::VecDeque;

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_inspect::access_log::{AccessLogRequest, SEARCHED_TAIL};

use crate::agent::milliseconds;
use crate::backends::Response;

#[derive(Default)]
pub(crate) struct ProxyLog {
    /// Each with the second in which it ended.
    responses: VecDeque<(u64, Response)>,
}

impl ProxyLog {
    pub(crate) fn record(&mut self, second: u64, responses: &[Response]) {
        self.responses
            .extend(responses.iter().map(|response| (second, *response)));
        let excess = self.responses.len().saturating_sub(SEARCHED_TAIL as usize);
        self.responses.drain(..excess);
    }

    pub(crate) fn requests_to(&self, route: usize) -> Vec<AccessLogRequest> {
        let mut requests = Vec::new();
        for (second, response) in &self.responses {
            if response.request.route == Some(route) {
                requests.push(logged(*second, response));
            }
        }
        requests
    }
}

fn logged(second: u64, response: &Response) -> AccessLogRequest {
    let name = if response.request.status < 400 {
        "page"
    } else {
        "missing"
    };
    let began = milliseconds(second) - response.milliseconds;
    AccessLogRequest {
        at: Timestamp::from_unix_seconds((began / 1000).cast_signed()),
        status: response.status.unwrap_or(503),
        path: format!("/{name}-{}", response.page),
        ..AccessLogRequest::default()
    }
}
