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
        let is_in_name = |character: char| matches!(character, 'A'..='Z' | '0'..='9' | '_');
        let name_end = text.find(|character: char| !is_in_name(character))?;
        let (name, after_name) = text.split_at_checked(name_end)?;
        if name.is_empty() {
            return None;
        }

        let Some(inside) = after_name.strip_prefix('(') else {
            return Self::finish(name, "", after_name);
        };

        // Parameters end at the first `)` after which the command can end, and contain no line break.
        for (at, found) in inside.match_indices([')', '\n']) {
            if found == "\n" {
                break;
            }
            let (parameters, after) = inside.split_at_checked(at)?;
            if let Some(parsed) = Self::finish(name, parameters, after.strip_prefix(')')?) {
                return Some(parsed);
            }
        }
        None
    }

    /// Completes a command with the optional length and the closing percent sign that `text` begins with. Also returns
    /// the remaining text.
    fn finish(name: &'t str, parameters: &'t str, text: &'t str) -> Option<(Self, &'t str)> {
        let (has_length, rest) = match text.strip_prefix(':') {
            Some(length) => (true, skip_length(length)?),
            None => (false, text),
        };
        let command = Self {
            name,
            parameters,
            has_length,
        };
        Some((command, rest.strip_prefix('%')?))
    }

    /// Adds the CEL expressions that it evaluates.
    pub(super) fn add_cel_expressions(&self, expressions: &mut Vec<String>) {
        if matches!(self.name, "CEL" | "TYPED_CEL") {
            expressions.push(self.parameters.to_owned());
        } else if self.name == "COALESCE"
            && let Ok(json) = serde_json::from_str::<Value>(self.parameters)
            && let Some(Value::Array(operators)) = json.get("operators")
        {
            for inner in operators.iter().filter_map(coalesced_command) {
                inner.add_cel_expressions(expressions);
            }
        }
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

/// The rest of `text` after the number that it begins with; `None` if there is no valid one.
fn skip_length(text: &str) -> Option<&str> {
    // This runs for each `)`, so it must not search the rest of the format.
    let end = text.find(|character: char| !character.is_ascii_digit())?;
    let (digits, rest) = text.split_at_checked(end)?;
    digits.parse::<u64>().is_ok().then_some(rest)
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
        command.needs_parameters()?;
        return check_header_names(command);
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
        "CLUSTER_METADATA" | "UPSTREAM_METADATA" => {
            command.needs_parameters()?;
            command.takes_no_length()
        }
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
        | "UPSTREAM_PEER_CERT_V_END" => {
            command.takes_no_length()?;
            check_time_format(command)
        }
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
        "COMMON_DURATION" => {
            command.takes_no_length()?;
            check_common_duration(command)
        }
        "METADATA" => check_metadata(command),
        "XFCC_VALUE" => check_xfcc_key(command),
        "CEL" | "TYPED_CEL" => {
            cel::check(command.parameters).map_err(|fault| format!("has an invalid CEL expression: {fault}"))
        }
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

/// Checks that the parameter is a key of the `X-Forwarded-Client-Cert` header, in any case.
fn check_xfcc_key(command: &Command<'_>) -> Result<(), String> {
    let known = ["by", "hash", "cert", "chain", "subject", "uri", "dns"];
    if known.iter().any(|key| key.eq_ignore_ascii_case(command.parameters)) {
        Ok(())
    } else {
        Err(command.invalid_parameter(command.parameters, &known))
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
    for name in names {
        if !is_header_name(name) {
            return Err(format!("{name:?} is not a valid header name"));
        }
    }
    Ok(())
}

/// Whether `name` is the name of a header or pseudo-header, or is empty.
fn is_header_name(name: &str) -> bool {
    let is_token_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
    match name.strip_prefix(':') {
        Some(pseudo) => !pseudo.is_empty() && pseudo.bytes().all(is_token_byte),
        None => name.bytes().all(is_token_byte),
    }
}

/// Checks that a time format has no newline specifier: `%n`, with any modifiers.
fn check_time_format(command: &Command<'_>) -> Result<(), String> {
    let breaks_line = |after: &str| {
        let after = after.trim_start_matches(['-', '_', '0', '^', '#']);
        let after = after.trim_start_matches(|digit: char| matches!(digit, '1'..='9'));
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

    let format = parts.next().unwrap_or_default();
    let has_field_name = parts.next().is_some_and(|name| !name.is_empty());
    match format {
        "" | "PLAIN" | "TYPED" if !has_field_name => Ok(()),
        "FIELD" if has_field_name => Ok(()),
        "" | "PLAIN" | "TYPED" | "FIELD" => Err("FIELD requires a field name, and only FIELD accepts one".to_owned()),
        other => Err(command.invalid_parameter(other, &["PLAIN", "TYPED", "FIELD"])),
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
    let operators = match json.get("operators") {
        Some(Value::Array(operators)) if !operators.is_empty() => operators,
        _ => return Err(malformed()),
    };

    for operator in operators {
        let inner = coalesced_command(operator).ok_or_else(malformed)?;
        check_in_any_format(&inner)?;
    }
    Ok(())
}

/// One operator of `COALESCE`: a name, or an object with `command`, `param` and `max_length`. `None` if malformed.
fn coalesced_command(operator: &Value) -> Option<Command<'_>> {
    let name = match operator {
        Value::String(name) => name.as_str(),
        _ => operator.get("command")?.as_str()?,
    };
    let parameters = match operator.get("param") {
        Some(parameters) => parameters.as_str()?,
        None => "",
    };
    let length = operator.get("max_length");
    if let Some(length) = length
        && length.as_u64()? == 0
    {
        return None;
    }
    Some(Command {
        name,
        parameters,
        has_length: length.is_some(),
    })
}
