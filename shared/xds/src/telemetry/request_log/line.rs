//! The formats of the log's entries, and their parsers. Only the last field of a format can contain spaces.

use super::replaced::ReplacedResponse;
use crate::table::hashed_name::UsualName;

/// The name of the route for other listeners' names. It can't collide: names of routes made from objects have slashes.
pub const MISDIRECTED_ROUTE: &str = "misdirected";

/// The format that [`RequestLogLine::parse`] reads.
pub(super) const SHORT_FORMAT: &str = "%RESPONSE_CODE% %RESPONSE_FLAGS% %DURATION% %ROUTE_NAME% %UPSTREAM_CLUSTER_RAW% \
     %UPSTREAM_HOST% %RESPONSE_CODE_DETAILS% %UPSTREAM_TRANSPORT_FAILURE_REASON%";

/// What [`RequestLogLine::parse_full`] reads before [`SHORT_FORMAT`]. One character of a CORS header shows that it is present.
pub(super) const FULL_PREFIX: &str = "%DOWNSTREAM_DIRECT_LOCAL_PORT% %FILTER_CHAIN_NAME% \
     %DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% %UPSTREAM_REQUEST_ATTEMPT_COUNT% %BYTES_SENT% \
     %RESP(grpc-status):2%%TRAILER(grpc-status):2% %REQ(access-control-request-method):1% \
     %RESP(access-control-allow-origin):1% %REQ(upgrade):1% ";

/// What [`RequestLogLine::parse_timed`] reads before [`FULL_PREFIX`]. The header has a [`ReplacedResponse`]. In its place,
/// a listener from an earlier release logs the received bytes.
pub(super) const TIMED_PREFIX: &str = "%REQUEST_DURATION% %UPSTREAM_CONNECTION_POOL_READY_DURATION% \
     %COMMON_DURATION(DS_RX_BEG:US_TX_BEG:ms)% %RESPONSE_DURATION% %COMMON_DURATION(DS_RX_BEG:DS_TX_BEG:ms)% \
     %REQ(x-envoy-ip-tags)% %UPSTREAM_HOST_NAME% ";

/// The format that [`ConnectionLine::parse`] reads.
pub(super) const CONNECTION_FORMAT: &str = "%DOWNSTREAM_DIRECT_LOCAL_PORT% %FILTER_CHAIN_NAME% \
     %DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT% %RESPONSE_FLAGS% %DURATION% %BYTES_RECEIVED% %BYTES_SENT% \
     %UPSTREAM_CLUSTER_RAW% %UPSTREAM_HOST% %DOWNSTREAM_TLS_VERSION% %DOWNSTREAM_HANDSHAKE_DURATION% \
     %DOWNSTREAM_LOCAL_CLOSE_REASON% %CONNECTION_TERMINATION_DETAILS% %UPSTREAM_TRANSPORT_FAILURE_REASON% \
     %DOWNSTREAM_TRANSPORT_FAILURE_REASON% %REQUESTED_SERVER_NAME%";

/// The outcome of one request. A field that Envoy doesn't have is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestLogLine<'l> {
    /// The response status; 0 if there was no response.
    pub status: u16,
    /// The response flags, separated by commas.
    pub flags: &'l str,
    /// How long the request took.
    pub milliseconds: u64,
    /// The name of Envoy's route.
    pub route: &'l str,
    /// The cluster.
    pub cluster: &'l str,
    /// The endpoint's address.
    pub endpoint: &'l str,
    /// The response code details.
    pub details: &'l str,
    /// The upstream transport failure reason.
    pub reason: &'l str,
    /// The port that Envoy listens on; 0 in the short format.
    pub port: u16,
    /// The name of the filter chain.
    pub chain: &'l str,
    /// The client's address, as Envoy detects it.
    pub client: &'l str,
    /// How many attempts Envoy made. It logs only the endpoint of the last one.
    pub attempts: u32,
    /// The bytes of the response's body, or of an upgraded connection; `None` in the short format.
    pub sent: Option<u64>,
    /// The gRPC status in the response's headers or trailers.
    pub grpc_status: Option<u8>,
    /// Whether it was a CORS preflight request.
    pub is_preflight: bool,
    /// Whether the response has `access-control-allow-origin`.
    pub allows_origin: bool,
    /// Whether the request asked for an upgrade, such as a WebSocket.
    pub is_upgrade: bool,
    /// The time in filters, such as for an authorizer. This and the next two add up to the time until the response
    /// began, or until the request ended without one, less the time in which Envoy waited for the request's body.
    pub filter_milliseconds: Option<u64>,
    /// The time that the last attempt waited for a connection: in a queue, or to connect.
    pub queue_milliseconds: Option<u64>,
    /// The time that Envoy waited for the backend, including earlier attempts. `None` if the client was still sending.
    pub backend_milliseconds: Option<u64>,
    /// The bytes of the request's body, or of an upgraded connection. Only a listener from an earlier release logs them.
    pub received: Option<u64>,
    /// Whether Envoy had received the whole request when it ended. A request for an upgrade is always complete.
    pub is_request_complete: Option<bool>,
    /// The endpoint's DNS name, if it has one.
    pub endpoint_name: &'l str,
}

/// The times that Envoy logs for a request, in milliseconds since its first byte. Those towards the backend are of the
/// last attempt. An interim response, such as 100 Continue, sets none.
#[derive(Clone, Copy, Debug)]
struct Milestones {
    /// The request's last byte arrived.
    uploaded: Option<u64>,
    /// How long it waited for a connection. A failure to connect also ends that wait.
    connection_wait: Option<u64>,
    /// Envoy began to send it to the backend.
    forwarded: Option<u64>,
    /// The backend's response began.
    answered: Option<u64>,
    /// The response to the client began.
    responded: Option<u64>,
}

impl Milestones {
    /// Sets the times of `line`.
    fn split_time(self, line: &mut RequestLogLine<'_>) {
        let Self {
            uploaded,
            connection_wait,
            forwarded,
            answered,
            responded,
        } = self;
        // Envoy takes the end of an upgraded connection for the end of its request.
        let uploaded = if line.is_upgrade { Some(0) } else { uploaded };
        let end = responded.unwrap_or(line.milliseconds);

        // In order: filters, the queue, the backend, and the filters of the response.
        let queue_end = forwarded.unwrap_or(end).min(end);
        let queue = match (line.attempts, connection_wait) {
            (0, _) => 0,
            (_, Some(wait)) => wait.min(queue_end),
            // It ended in the queue, and Envoy doesn't log when it entered.
            (_, None) => queue_end,
        };
        let queue_start = queue_end - queue;
        let backend_end = answered.unwrap_or(end).min(end);
        let backend_end = if backend_end < queue_end { end } else { backend_end };

        // A filter may have waited for the body, unless that was still arriving after the filters.
        let before_queue = match uploaded {
            Some(uploaded) if uploaded <= queue_start => queue_start - uploaded,
            None if line.attempts == 0 => 0,
            Some(_) | None => queue_start,
        };
        // Envoy doesn't log when the first of several attempts began.
        let earlier_attempts = if line.attempts > 1 { before_queue } else { 0 };

        line.filter_milliseconds = Some(before_queue - earlier_attempts + (end - backend_end));
        line.queue_milliseconds = Some(queue);
        line.backend_milliseconds = match uploaded {
            Some(uploaded) if uploaded <= backend_end => {
                Some(earlier_attempts + (backend_end - uploaded.max(queue_end)))
            }
            Some(_) | None => None,
        };
        line.is_request_complete = Some(uploaded.is_some());
    }
}

/// How one connection to a listener ended. A field that Envoy doesn't have is empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConnectionLine<'l> {
    /// The port that Envoy listens on.
    pub port: u16,
    /// The name of the filter chain; empty if the connection ended before Envoy chose one.
    pub chain: &'l str,
    /// The client's address.
    pub client: &'l str,
    /// The response flags, separated by commas.
    pub flags: &'l str,
    /// How long it was open.
    pub milliseconds: u64,
    /// The bytes from the client, after TLS termination.
    pub received: u64,
    /// The bytes to the client, before TLS termination.
    pub sent: u64,
    /// The cluster of a TCP or TLS route.
    pub cluster: &'l str,
    /// The endpoint's address.
    pub endpoint: &'l str,
    /// Whether the client sent a server name (SNI).
    pub has_server_name: bool,
    /// Whether its filter chain terminates TLS.
    pub terminates_tls: bool,
    /// Whether Envoy completed a TLS handshake with the client. Envoy records that only for HTTPS.
    pub has_handshake: bool,
    /// Why Envoy closed it.
    pub close_reason: &'l str,
    /// The connection termination details.
    pub details: &'l str,
    /// The upstream transport failure reason.
    pub upstream_reason: &'l str,
    /// The downstream transport failure reason.
    pub downstream_reason: &'l str,
}

/// The first `number` fields of `text`; the last one has the rest. Envoy writes a missing one as `-` or as nothing.
fn fields(text: &str, number: usize) -> impl Iterator<Item = &str> {
    text.splitn(number, ' ')
        .map(|field| if field == "-" { "" } else { field })
}

impl<'l> RequestLogLine<'l> {
    /// Parses a line of [`ERRORS`](super::ERRORS) or [`OTHERS`](super::OTHERS); `None` if it has another format.
    pub fn parse(text: &'l str) -> Option<Self> {
        let mut fields = fields(text, 8);
        let mut next = || fields.next();
        Some(Self {
            status: next()?.parse().unwrap_or_default(),
            flags: next()?,
            milliseconds: next()?.parse().unwrap_or_default(),
            route: next()?,
            cluster: UsualName::of(next()?).as_str(),
            endpoint: next()?,
            details: next()?,
            reason: next()?,
            ..Self::default()
        })
    }

    /// Parses a line of [`COMPLETE_REQUESTS`](super::COMPLETE_REQUESTS) or of its samples; `None` if it has another format,
    /// or is that of an error page. The request for which Envoy fetched the page has its own line.
    pub fn parse_timed(text: &'l str) -> Option<Self> {
        let mut fields = fields(text, 8);
        let mut next = || fields.next();
        let milestones = Milestones {
            uploaded: next()?.parse().ok(),
            connection_wait: next()?.parse().ok(),
            forwarded: next()?.parse().ok(),
            answered: next()?.parse().ok(),
            responded: next()?.parse().ok(),
        };
        let replaced_or_received = next()?;
        let mut line = Self {
            received: replaced_or_received.parse().ok(),
            endpoint_name: next()?,
            ..Self::parse_full(next()?)?
        };
        if let Some(original) = ReplacedResponse::parse(replaced_or_received) {
            if original.is_page(line.route, line.details) {
                return None;
            }
            line.route = original.route;
            line.cluster = original.cluster;
            line.details = original.details;
        }
        // Envoy logs the backend's 101 even if a filter has kept it from the client.
        if line.status == 101 && milestones.responded.is_none() {
            line.status = 0;
        }
        // Envoy logs the address of an endpoint that has no name.
        if line.endpoint_name == line.endpoint {
            line.endpoint_name = "";
        }
        milestones.split_time(&mut line);
        Some(line)
    }

    /// Parses a line without the times of its parts; `None` if it has another format.
    pub fn parse_full(text: &'l str) -> Option<Self> {
        let mut fields = fields(text, 10);
        let mut next = || fields.next();
        Some(Self {
            port: next()?.parse().ok()?,
            chain: next()?,
            client: next()?,
            attempts: next()?.parse().unwrap_or_default(),
            sent: next()?.parse().ok(),
            grpc_status: next()?.trim_matches('-').parse().ok(),
            is_preflight: !next()?.is_empty(),
            allows_origin: !next()?.is_empty(),
            is_upgrade: !next()?.is_empty(),
            ..Self::parse(next()?)?
        })
    }

    /// Whether Envoy set the response flag `flag`.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.split(',').any(|present| present == flag)
    }
}

impl<'l> ConnectionLine<'l> {
    /// Parses a line of a listener's log; `None` if it has another format.
    pub fn parse(text: &'l str) -> Option<Self> {
        let mut fields = fields(text, 16);
        let mut next = || fields.next();
        Some(Self {
            port: next()?.parse().ok()?,
            chain: next()?,
            client: next()?,
            flags: next()?,
            milliseconds: next()?.parse().unwrap_or_default(),
            received: next()?.parse().unwrap_or_default(),
            sent: next()?.parse().unwrap_or_default(),
            cluster: UsualName::of(next()?).as_str(),
            endpoint: next()?,
            terminates_tls: !next()?.is_empty(),
            has_handshake: !next()?.is_empty(),
            close_reason: next()?,
            details: next()?,
            upstream_reason: next()?,
            downstream_reason: next()?,
            has_server_name: !next()?.is_empty(),
        })
    }

    /// Whether Envoy set the response flag `flag`.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.split(',').any(|present| present == flag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_grpc_status_is_read_from_headers_or_trailers() {
        let status = |field: &str| {
            let text = format!("80 chain 10.0.0.9 1 0 {field} - - - 200 - 3 route c 10.0.0.1:80 via_upstream -");
            RequestLogLine::parse_full(&text).unwrap().grpc_status
        };
        assert_eq!(["14-", "-0", "--"].map(status), [Some(14), Some(0), None]);
    }

    /// A line with the five `times` of [`TIMED_PREFIX`].
    fn timed(times: &str, attempts: u32, milliseconds: u64, upgrade: &str) -> String {
        format!(
            "{times} 2 a.test 80 chain 10.0.0.9 {attempts} 0 -- - - {upgrade} 200 - {milliseconds} route c 10.0.0.1:80 - -"
        )
    }

    fn parts(text: &str) -> [Option<u64>; 3] {
        let line = RequestLogLine::parse_timed(text).unwrap();
        [
            line.filter_milliseconds,
            line.queue_milliseconds,
            line.backend_milliseconds,
        ]
    }

    #[test]
    fn the_time_until_the_response_is_split_into_filters_queue_and_backend() {
        let cases = [
            ("a slow backend", "0 0 0 502 503", 1, 503, [1, 0, 502]),
            ("a long response", "0 0 0 501 501", 1, 1302, [0, 0, 501]),
            ("a slow authorizer", "0 0 704 1204 1204", 1, 1204, [704, 0, 500]),
            ("a denial", "0 - - - 708", 0, 708, [708, 0, 0]),
            ("a slow response filter", "0 0 0 5 305", 1, 305, [300, 0, 5]),
            ("a queue", "0 462 462 963 963", 1, 963, [0, 462, 501]),
            ("a timeout in the queue", "0 - - - 298", 1, 298, [0, 298, 0]),
            ("a connect timeout", "0 1000 - - 1002", 1, 1002, [2, 1000, 0]),
            ("retries", "0 0 1067 1567 1567", 3, 1568, [0, 0, 1567]),
            ("a timeout", "0 1 2 - 300", 1, 300, [1, 1, 298]),
            ("a cancellation", "0 1 1 - -", 1, 294, [0, 1, 293]),
            ("a slow upload", "999 0 0 1499 1499", 1, 1499, [0, 0, 500]),
            (
                "a slow upload that a filter buffers",
                "999 0 1004 1014 1014",
                1,
                1014,
                [5, 0, 10],
            ),
        ];
        for (case, times, attempts, milliseconds, expected) in cases {
            assert_eq!(
                parts(&timed(times, attempts, milliseconds, "-")),
                expected.map(Some),
                "{case}"
            );
        }
    }

    #[test]
    fn a_stalled_upload_is_incomplete_and_has_no_backend_time() {
        for text in [timed("- 0 0 - 2006", 1, 2007, "-"), timed("- - - - 2006", 0, 2007, "-")] {
            assert_eq!(parts(&text), [Some(0), Some(0), None]);
            assert_eq!(
                RequestLogLine::parse_timed(&text).unwrap().is_request_complete,
                Some(false)
            );
        }
    }

    #[test]
    fn a_websocket_is_complete_and_has_the_time_of_its_handshake() {
        let text = timed("- 0 0 506 506", 1, 1500, "w");
        assert_eq!(parts(&text), [0, 0, 506].map(Some));
        assert_eq!(
            RequestLogLine::parse_timed(&text).unwrap().is_request_complete,
            Some(true)
        );
    }

    #[test]
    fn a_101_that_never_reached_the_client_is_no_response() {
        let status = |times: &str| {
            let text = timed(times, 1, 1200, "w").replace(" 200 ", " 101 ");
            RequestLogLine::parse_timed(&text).unwrap().status
        };
        assert_eq!(["- 0 0 1 -", "- 0 0 1 1"].map(status), [0, 101]);
    }

    #[test]
    fn a_replaced_response_has_its_own_route_and_details_and_its_page_is_left_out() {
        let original = Some(("shop", "web", "a{b,c}"));
        for (case, uploaded, route, details, expected) in [
            ("the request", "0", "errors", "internal_redirect", original),
            ("its page", "0", "errors", "via_upstream", None),
            ("no route has the page", "0", "-", "via_upstream", original),
            ("an incomplete request", "", "errors", "via_upstream", original),
        ] {
            let text = format!(
                "0 0 0 1 - replaced,{uploaded},shop,web,a{{b,c}} - 80 chain 10.0.0.9 1 0 -- - - - \
                 500 - 1 {route} pages 10.0.0.1:80 {details} -"
            );
            let found = RequestLogLine::parse_timed(&text).map(|line| (line.route, line.cluster, line.details));
            assert_eq!(found, expected, "{case}");
        }
    }

    #[test]
    fn an_endpoint_has_a_name_only_if_that_differs_from_its_address() {
        let named = timed("0 0 0 1 1", 1, 1, "-");
        assert_eq!(RequestLogLine::parse_timed(&named).unwrap().endpoint_name, "a.test");
        let unnamed = named.replace("a.test", "10.0.0.1:80");
        assert_eq!(RequestLogLine::parse_timed(&unnamed).unwrap().endpoint_name, "");
    }

    #[test]
    fn a_missing_field_means_the_same_as_a_dash_and_as_nothing() {
        let with_dashes = "0 - - - 1 0 - 80 chain 10.0.0.9 0 0 -- - - - 404 NR 1 - - - route_not_found -";
        let line = RequestLogLine::parse_timed(with_dashes).unwrap();
        assert_eq!((line.status, line.details), (404, "route_not_found"));
        assert_eq!(RequestLogLine::parse_timed(&with_dashes.replace('-', "")), Some(line));
    }

    #[test]
    fn each_format_has_the_fields_that_its_parser_reads() {
        let filled = |format: &str| format.split(' ').map(|_| "1").collect::<Vec<_>>().join(" ");
        assert_eq!(
            RequestLogLine::parse_timed(&filled(&format!("{TIMED_PREFIX}{FULL_PREFIX}{SHORT_FORMAT}")))
                .unwrap()
                .reason,
            "1"
        );
        assert_eq!(
            ConnectionLine::parse(&filled(CONNECTION_FORMAT))
                .unwrap()
                .downstream_reason,
            "1"
        );
    }
}
