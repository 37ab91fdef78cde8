//! The command operators of Envoy 1.39's substitution formats, and their parameters.
//!
//! Names and rules come from the Envoy binary: every word in it was tried as a command.

use serde_json::Value;

use super::cel;

/// The commands that take no parameters and no length.
const WITHOUT_PARAMETERS: &str = "\
    ACCESS_LOG_TYPE BYTES_RECEIVED BYTES_RETRANSMITTED BYTES_SENT CONNECTION_ID CONNECTION_TERMINATION_DETAILS \
    CUSTOM_FLAGS DOWNSTREAM_DECOMPRESSED_HEADER_BYTES_RECEIVED DOWNSTREAM_DECOMPRESSED_HEADER_BYTES_SENT \
    DOWNSTREAM_DETECTED_CLOSE_TYPE DOWNSTREAM_DIRECT_LOCAL_ADDRESS DOWNSTREAM_DIRECT_LOCAL_ADDRESS_ENDPOINT_ID \
    DOWNSTREAM_DIRECT_LOCAL_PORT DOWNSTREAM_DIRECT_REMOTE_ADDRESS DOWNSTREAM_DIRECT_REMOTE_PORT \
    DOWNSTREAM_HANDSHAKE_DURATION DOWNSTREAM_HEADER_BYTES_RECEIVED DOWNSTREAM_HEADER_BYTES_SENT \
    DOWNSTREAM_LOCAL_ADDRESS DOWNSTREAM_LOCAL_ADDRESS_ENDPOINT_ID DOWNSTREAM_LOCAL_CLOSE_REASON \
    DOWNSTREAM_LOCAL_DNS_SAN DOWNSTREAM_LOCAL_EMAIL_SAN DOWNSTREAM_LOCAL_IP_SAN DOWNSTREAM_LOCAL_OTHERNAME_SAN \
    DOWNSTREAM_LOCAL_PORT DOWNSTREAM_LOCAL_SUBJECT DOWNSTREAM_LOCAL_URI_SAN DOWNSTREAM_PEER_CERT \
    DOWNSTREAM_PEER_CHAIN_FINGERPRINTS_1 DOWNSTREAM_PEER_CHAIN_FINGERPRINTS_256 DOWNSTREAM_PEER_CHAIN_SERIALS \
    DOWNSTREAM_PEER_DNS_SAN DOWNSTREAM_PEER_EMAIL_SAN DOWNSTREAM_PEER_FINGERPRINT_1 DOWNSTREAM_PEER_FINGERPRINT_256 \
    DOWNSTREAM_PEER_IP_SAN DOWNSTREAM_PEER_ISSUER DOWNSTREAM_PEER_ISSUER_FINGERPRINT_256 \
    DOWNSTREAM_PEER_ISSUER_SERIAL DOWNSTREAM_PEER_OTHERNAME_SAN DOWNSTREAM_PEER_SERIAL DOWNSTREAM_PEER_SUBJECT \
    DOWNSTREAM_PEER_URI_SAN DOWNSTREAM_REMOTE_ADDRESS DOWNSTREAM_REMOTE_PORT DOWNSTREAM_TLS_CIPHER \
    DOWNSTREAM_TLS_GROUP DOWNSTREAM_TLS_SESSION_ID DOWNSTREAM_TLS_VERSION DOWNSTREAM_TRANSPORT_FAILURE_REASON \
    DOWNSTREAM_WIRE_BYTES_RECEIVED DOWNSTREAM_WIRE_BYTES_SENT DURATION FILTER_CHAIN_NAME GRPC_STATUS_NUMBER HOSTNAME \
    LOCAL_REPLY_BODY PACKETS_RETRANSMITTED PROTOCOL REQUEST_DURATION REQUEST_HEADERS_BYTES REQUEST_TX_DURATION \
    RESPONSE_CODE RESPONSE_DURATION RESPONSE_FLAGS RESPONSE_FLAGS_LONG RESPONSE_HEADERS_BYTES \
    RESPONSE_TRAILERS_BYTES RESPONSE_TX_DURATION ROUNDTRIP_DURATION ROUTE_NAME SPAN_ID STREAM_ID TLS_JA3_FINGERPRINT \
    TLS_JA4_FINGERPRINT TRACE_ID UNIQUE_ID UPSTREAM_CLUSTER UPSTREAM_CLUSTER_RAW UPSTREAM_CONNECTION_ID \
    UPSTREAM_CONNECTION_IDS_ATTEMPTED UPSTREAM_CONNECTION_POOL_READY_DURATION \
    UPSTREAM_DECOMPRESSED_HEADER_BYTES_RECEIVED UPSTREAM_DECOMPRESSED_HEADER_BYTES_SENT UPSTREAM_DETECTED_CLOSE_TYPE \
    UPSTREAM_HEADER_BYTES_RECEIVED UPSTREAM_HEADER_BYTES_SENT UPSTREAM_HOST UPSTREAM_HOSTS_ATTEMPTED \
    UPSTREAM_HOSTS_ATTEMPTED_WITHOUT_PORT UPSTREAM_HOST_NAME UPSTREAM_HOST_NAMES_ATTEMPTED \
    UPSTREAM_HOST_NAMES_ATTEMPTED_WITHOUT_PORT UPSTREAM_HOST_NAME_WITHOUT_PORT UPSTREAM_LOCAL_ADDRESS \
    UPSTREAM_LOCAL_CLOSE_REASON UPSTREAM_LOCAL_DNS_SAN UPSTREAM_LOCAL_IP_SAN UPSTREAM_LOCAL_PORT \
    UPSTREAM_LOCAL_URI_SAN UPSTREAM_PEER_CERT UPSTREAM_PEER_DNS_SAN UPSTREAM_PEER_IP_SAN UPSTREAM_PEER_ISSUER \
    UPSTREAM_PEER_SUBJECT UPSTREAM_PEER_URI_SAN UPSTREAM_PROTOCOL UPSTREAM_REMOTE_ADDRESS \
    UPSTREAM_REMOTE_ADDRESS_ENDPOINT_ID UPSTREAM_REMOTE_PORT UPSTREAM_REQUEST_ATTEMPT_COUNT UPSTREAM_SERVER_NAME \
    UPSTREAM_TLS_CIPHER UPSTREAM_TLS_GROUP UPSTREAM_TLS_SESSION_ID UPSTREAM_TLS_VERSION \
    UPSTREAM_TRANSPORT_FAILURE_REASON UPSTREAM_WIRE_BYTES_RECEIVED UPSTREAM_WIRE_BYTES_SENT VIRTUAL_CLUSTER_NAME";
/// The commands that Envoy 1.40 added. A format is checked without knowing its fleet, so they are refused.
const SINCE_ENVOY_1_40: [&str; 4] = [
    "DOWNSTREAM_CX_RTT",
    "LISTENER_NAME",
    "ROUTE_RESOLUTION_COUNT",
    "ROUTE_RESOLUTION_TIME_US",
];
/// A command from an extension, which is added to the logs that use it.
const WITHOUT_QUERY: &str = "REQ_WITHOUT_QUERY";

/// A command: `%NAME(parameters):length%`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Command<'t> {
    name: &'t str,
    /// Empty if there are none, with or without parentheses.
    parameters: &'t str,
    has_length: bool,
}

impl<'t> Command<'t> {
    /// Parses a command from `text`, which follows its opening percent sign. Also returns the remaining text.
    pub(super) fn read(text: &'t str) -> Option<(Self, &'t str)> {
        let end = text.find(|it: char| !(it.is_ascii_uppercase() || it.is_ascii_digit() || it == '_'))?;
        let (name, after) = text.split_at_checked(end).filter(|(name, _)| !name.is_empty())?;
        let Some(inside) = after.strip_prefix('(') else {
            let (has_length, rest) = end_of_command(after)?;
            return Some((
                Self {
                    name,
                    parameters: "",
                    has_length,
                },
                rest,
            ));
        };
        // Parameters end at the first `)` after which the command can end, and contain no line break.
        inside
            .match_indices([')', '\n'])
            .take_while(|(_, found)| *found == ")")
            .find_map(|(at, _)| {
                let (parameters, after) = inside.split_at_checked(at)?;
                let (has_length, rest) = end_of_command(after.strip_prefix(')')?)?;
                Some((
                    Self {
                        name,
                        parameters,
                        has_length,
                    },
                    rest,
                ))
            })
    }

    /// Its colon-separated parameters.
    fn parts(&self) -> impl Iterator<Item = &'t str> {
        self.parameters.split(':')
    }

    fn needs_parameters(&self) -> Result<(), String> {
        if self.parameters.is_empty() {
            Err(format!("{} requires parameters in parentheses", self.name))
        } else {
            Ok(())
        }
    }

    fn takes_no_length(&self) -> Result<(), String> {
        if self.has_length {
            Err(format!("{} does not accept a length", self.name))
        } else {
            Ok(())
        }
    }

    /// Whether the part at `index` is left out or one of `known`.
    fn check_option(&self, index: usize, known: &[&str]) -> Result<(), String> {
        match self.parts().nth(index) {
            Some(part) if !part.is_empty() && !known.contains(&part) => Err(self.invalid_parameter(part, known)),
            _ => Ok(()),
        }
    }

    fn invalid_parameter(&self, part: &str, known: &[&str]) -> String {
        format!(
            "{part:?} is not a valid parameter of {}; use {}",
            self.name,
            known.join(", ")
        )
    }
}

/// Parses an optional length and the closing percent sign. Returns whether there is a length, and the remaining text.
fn end_of_command(text: &str) -> Option<(bool, &str)> {
    match text.strip_prefix(':') {
        None => Some((false, text.strip_prefix('%')?)),
        Some(text) => {
            // This runs for each `)`, so it must not search the rest of the format.
            let (digits, rest) = text.split_at_checked(text.find(|it: char| !it.is_ascii_digit())?)?;
            digits.parse::<u64>().ok().and(Some((true, rest.strip_prefix('%')?)))
        }
    }
}

/// Checks a command in the value of a header.
pub(super) fn check_in_header(command: &Command<'_>) -> Result<(), String> {
    // A legacy form that is still accepted in headers.
    if command.name == "PER_REQUEST_STATE" && !command.parameters.is_empty() && !command.has_length {
        return check_filter_state(command, &format!("{}:PLAIN", command.parameters));
    }
    check_in_any_format(command)
}

/// Checks a command in the format of a log or trace.
pub(super) fn check_in_log(command: &Command<'_>) -> Result<(), String> {
    if command.name == WITHOUT_QUERY {
        return command.needs_parameters().and_then(|()| check_header_names(command));
    }
    check_in_any_format(command)
}

/// Checks a command that is valid in every format.
pub(super) fn check_in_any_format(command: &Command<'_>) -> Result<(), String> {
    match command.name {
        "REQ" | "REQUEST_HEADER" | "RESP" | "RESPONSE_HEADER" | "TRAILER" | "RESPONSE_TRAILER" | "STREAM_INFO_REQ" => {
            command.needs_parameters()?;
            check_header_names(command)
        }
        "DYNAMIC_METADATA" | "ENVIRONMENT" | "QUERY_PARAM" => command.needs_parameters(),
        "CLUSTER_METADATA" | "UPSTREAM_METADATA" => command.needs_parameters().and_then(|()| command.takes_no_length()),
        "RESPONSE_CODE_DETAILS"
        | "DOWNSTREAM_DIRECT_LOCAL_ADDRESS_WITHOUT_PORT"
        | "DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT"
        | "DOWNSTREAM_LOCAL_ADDRESS_WITHOUT_PORT"
        | "DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT"
        | "UPSTREAM_LOCAL_ADDRESS_WITHOUT_PORT"
        | "UPSTREAM_REMOTE_ADDRESS_WITHOUT_PORT" => command.takes_no_length(),
        "START_TIME"
        | "START_TIME_LOCAL"
        | "EMIT_TIME"
        | "EMIT_TIME_LOCAL"
        | "DOWNSTREAM_PEER_CERT_V_START"
        | "DOWNSTREAM_PEER_CERT_V_END"
        | "UPSTREAM_PEER_CERT_V_START"
        | "UPSTREAM_PEER_CERT_V_END" => command.takes_no_length().and_then(|()| check_time_format(command)),
        "FILTER_STATE" | "UPSTREAM_FILTER_STATE" => check_filter_state(command, command.parameters),
        "GRPC_STATUS" => {
            command.takes_no_length()?;
            check_parameters_one_of(command, &["CAMEL_STRING", "SNAKE_STRING", "NUMBER"])
        }
        "QUERY_PARAMS" => check_parameters_one_of(command, &["ORIG", "DECODED"]),
        "PATH" => {
            command.check_option(0, &["WQ", "NQ"])?;
            command.check_option(1, &["ORIG", "PATH", "ORIG_OR_PATH"])
        }
        "REQUESTED_SERVER_NAME" => {
            command.takes_no_length()?;
            command.check_option(0, &["SNI_ONLY", "SNI_FIRST", "HOST_FIRST"])?;
            command.check_option(1, &["ORIG_OR_HOST", "HOST", "ORIG"])
        }
        "COMMON_DURATION" => command.takes_no_length().and_then(|()| check_common_duration(command)),
        "METADATA" => check_metadata(command),
        "XFCC_VALUE" => {
            let known = ["by", "hash", "cert", "chain", "subject", "uri", "dns"];
            let written = command.parameters.to_ascii_lowercase();
            if known.contains(&written.as_str()) {
                Ok(())
            } else {
                Err(command.invalid_parameter(command.parameters, &known))
            }
        }
        "CEL" => cel::check(command.parameters).map_err(|fault| format!("has an invalid CEL expression: {fault}")),
        "COALESCE" => check_coalesce(command),
        name if WITHOUT_PARAMETERS.split(' ').any(|known| known == name) => {
            if command.parameters.is_empty() && !command.has_length {
                Ok(())
            } else {
                Err(format!("{name} does not accept parameters or a length"))
            }
        }
        name if SINCE_ENVOY_1_40.contains(&name) => {
            Err(format!("{name} is not supported, because Envoy 1.39 lacks it"))
        }
        name => Err(format!(
            "Envoy has no command operator {name}; write %% for a percent sign"
        )),
    }
}

/// Checks that the parameters are empty or one of `known`.
fn check_parameters_one_of(command: &Command<'_>, known: &[&str]) -> Result<(), String> {
    let written = command.parameters;
    if written.is_empty() || known.contains(&written) {
        Ok(())
    } else {
        Err(command.invalid_parameter(written, known))
    }
}

/// Checks a header name and an optional fallback header.
fn check_header_names(command: &Command<'_>) -> Result<(), String> {
    let names = command.parameters.split('?');
    if names.clone().count() > 2 {
        return Err(format!(
            "{} accepts one header and at most one fallback header: {}",
            command.name, command.parameters
        ));
    }
    let belongs = |it: u8| it.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&it);
    let is_name = |name: &str| match name.strip_prefix(':') {
        Some(name) => !name.is_empty() && name.bytes().all(belongs),
        None => name.bytes().all(belongs),
    };
    names
        .into_iter()
        .find(|name| !is_name(name))
        .map_or(Ok(()), |name| Err(format!("{name:?} is not a valid header name")))
}

/// Checks that a time format has no newline specifier: `%n`, with any modifiers.
fn check_time_format(command: &Command<'_>) -> Result<(), String> {
    let breaks_line = |after: &str| {
        let after = after.trim_start_matches(['-', '_', '0', '^', '#']);
        let after = after.trim_start_matches(|it: char| matches!(it, '1'..='9'));
        after.strip_prefix(['E', 'O']).unwrap_or(after).starts_with('n')
    };
    if command.parameters.split('%').skip(1).any(breaks_line) {
        return Err(format!("{} can't have a line break (%n)", command.name));
    }
    Ok(())
}

fn check_filter_state(command: &Command<'_>, parameters: &str) -> Result<(), String> {
    let mut parts = parameters.split(':');
    if parts.next().is_none_or(str::is_empty) {
        return Err(format!("{} requires a filter state key in parentheses", command.name));
    }
    let field = |name: Option<&str>| name.is_some_and(|name| !name.is_empty());
    match (parts.next().unwrap_or_default(), parts.next()) {
        ("" | "PLAIN" | "TYPED", None | Some("")) => Ok(()),
        ("FIELD", name) if field(name) => Ok(()),
        ("" | "PLAIN" | "TYPED" | "FIELD", _) => {
            Err("FIELD requires a field name, and only FIELD accepts one".to_owned())
        }
        (other, _) => Err(command.invalid_parameter(other, &["PLAIN", "TYPED", "FIELD"])),
    }
}

fn check_common_duration(command: &Command<'_>) -> Result<(), String> {
    let parts: Vec<&str> = command.parts().collect();
    match parts.as_slice() {
        [_, _] | [_, _, "ms" | "us" | "ns"] => Ok(()),
        [_, _, other] => Err(command.invalid_parameter(other, &["ms", "us", "ns"])),
        _ => Err(format!(
            "{} requires two time points, such as DS_RX_BEG:DS_RX_END",
            command.name
        )),
    }
}

fn check_metadata(command: &Command<'_>) -> Result<(), String> {
    let known = [
        "DYNAMIC",
        "CLUSTER",
        "ROUTE",
        "UPSTREAM_HOST",
        "LISTENER",
        "VIRTUAL_HOST",
        "LISTENER_FILTER_CHAIN",
    ];
    let kind = command.parts().next().unwrap_or_default();
    if known.contains(&kind) {
        Ok(())
    } else {
        Err(command.invalid_parameter(kind, &known))
    }
}

/// Checks `COALESCE`, whose JSON lists commands of which the first with a value is used.
fn check_coalesce(command: &Command<'_>) -> Result<(), String> {
    let malformed = || {
        let example = r#"{"operators": ["REQUESTED_SERVER_NAME", {"command": "REQ", "param": ":authority"}]}"#;
        format!("{} requires JSON such as {example}", command.name)
    };
    let json: Value = serde_json::from_str(command.parameters).map_err(|_| malformed())?;
    let operators = json
        .get("operators")
        .and_then(Value::as_array)
        .filter(|it| !it.is_empty())
        .ok_or_else(malformed)?;
    for operator in operators {
        let name = operator
            .as_str()
            .or_else(|| operator.get("command")?.as_str())
            .ok_or_else(malformed)?;
        let parameters = operator
            .get("param")
            .map_or(Some(""), Value::as_str)
            .ok_or_else(malformed)?;
        let length = operator.get("max_length");
        if length.is_some_and(|length| length.as_u64().is_none_or(|length| length == 0)) {
            return Err(malformed());
        }
        check_in_any_format(&Command {
            name,
            parameters,
            has_length: length.is_some(),
        })?;
    }
    Ok(())
}
