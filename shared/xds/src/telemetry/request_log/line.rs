//! The formats of the log's entries, and their parsers. Only the last field of a format can contain spaces.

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

/// The first `number` fields of `text`; the last one has the rest.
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
            cluster: next()?,
            endpoint: next()?,
            details: next()?,
            reason: next()?,
            ..Self::default()
        })
    }

    /// Parses a line of [`REQUESTS`](super::REQUESTS) or its sample; `None` if it has another format.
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
    /// Parses a line of [`CONNECTIONS`](super::CONNECTIONS) or its sample; `None` if it has another format.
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
            cluster: next()?,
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

    #[test]
    fn each_format_has_the_fields_that_its_parser_reads() {
        let filled = |format: &str| format.split(' ').map(|_| "1").collect::<Vec<_>>().join(" ");
        assert_eq!(
            RequestLogLine::parse_full(&filled(&format!("{FULL_PREFIX}{SHORT_FORMAT}")))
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
