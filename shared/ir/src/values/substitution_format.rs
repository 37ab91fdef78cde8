//! Substitution formats: strings with command operators, such as `%REQ(x-user)%`, which Envoy fills in.

use serde::{Deserialize, Serialize};

use super::formatter_commands::{self, Command};

/// The value of a header that is added. `%%` is a percent sign.
///
/// Validation follows Envoy 1.39's parser of substitution formats for headers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SubstitutionFormat(String);

impl SubstitutionFormat {
    /// The format, if Envoy accepts it.
    ///
    /// # Errors
    /// What is wrong and what to write instead, phrased to follow the text in a message.
    pub fn new(text: impl Into<String>) -> Result<Self, String> {
        let text = text.into();
        check(&text, formatter_commands::check_in_header)?;
        Ok(Self(text))
    }

    /// The text as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for SubstitutionFormat {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::new(text)
    }
}

impl From<SubstitutionFormat> for String {
    fn from(format: SubstitutionFormat) -> Self {
        format.0
    }
}

/// Checks a format of access logs and traces, which support different commands than headers.
///
/// # Errors
/// What is wrong and what to write instead, phrased to follow the text in a message.
pub fn check_log_format(text: &str) -> Result<(), String> {
    check(text, formatter_commands::check_in_log)
}

/// Checks the body format of a local reply.
///
/// # Errors
/// What is wrong and what to write instead, phrased to follow the text in a message.
pub fn check_body_format(text: &str) -> Result<(), String> {
    check(text, formatter_commands::check_in_any_format)
}

/// The CEL expressions in the format `text`; none if it is malformed.
pub fn cel_expressions(text: &str) -> Vec<String> {
    let mut expressions = Vec::new();
    let read = check(text, |command| {
        command.add_cel_expressions(&mut expressions);
        Ok(())
    });
    if read.is_ok() { expressions } else { Vec::new() }
}

fn check(text: &str, mut check_command: impl FnMut(&Command<'_>) -> Result<(), String>) -> Result<(), String> {
    let mut rest = text;
    while let Some((_, after)) = rest.split_once('%') {
        if let Some(after_escape) = after.strip_prefix('%') {
            rest = after_escape;
            continue;
        }
        let Some((command, after_command)) = Command::read(after) else {
            let place = text.len() - after.len();
            return Err(format!(
                "has a percent sign at position {place} that does not start a command operator; write %% for \
                 a percent sign"
            ));
        };
        check_command(&command)?;
        rest = after_command;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_header_formats_are_accepted() {
        for good in [
            "",
            "plain",
            "100%%",
            "%%%PROTOCOL%%%",
            "%REQ(x-a?:path):5%",
            "%REQ(a%b)%",
            "a %REQ(a)%:%RESP(b)% %DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%",
            "%START_TIME(%Y/%m/%dT%H:%M:%S%z %s)%",
            "%PROTOCOL()%",
            r#"%UPSTREAM_METADATA(["a","b"])%"#,
            "%PER_REQUEST_STATE(a)%",
            "%CEL(size(request.path))%",
            "%TYPED_CEL(response.code):10%",
            r#"%COALESCE({"operators":["PROTOCOL",{"command":"REQ","param":"a","max_length":5}]})%"#,
        ] {
            assert_eq!(SubstitutionFormat::new(good).map(String::from).as_deref(), Ok(good));
        }
    }

    #[test]
    fn invalid_header_formats_are_rejected() {
        for bad in [
            "100%",
            "100%25",
            "%%%",
            "%NOPE%",
            "%protocol%",
            "%REQ%",
            "%REQ()%",
            "%REQ(a?b?c)%",
            "%REQ(a b)%",
            "%REQ(a):-1%",
            "%REQ(a):99999999999999999999%",
            "%REQ(a",
            "%PROTOCOL(x)%",
            "%PROTOCOL:5%",
            "%START_TIME(%n)%",
            "%START_TIME:5%",
            "%GRPC_STATUS(x)%",
            "%PATH(x)%",
            "%PATH(NQ:x)%",
            "%COMMON_DURATION(a)%",
            "%COMMON_DURATION(a:b:s)%",
            "%FILTER_STATE(a:FIELD)%",
            "%FILTER_STATE%",
            "%METADATA(X:a)%",
            "%XFCC_VALUE(x)%",
            "%CEL(1+)%",
            "%CEL(nope(1))%",
            r#"%COALESCE({"operators":["NOPE"]})%"#,
            "%REQ_WITHOUT_QUERY(a)%",
        ] {
            assert!(SubstitutionFormat::new(bad).is_err(), "{bad}");
        }
        assert_eq!(
            SubstitutionFormat::new("100%").unwrap_err(),
            "has a percent sign at position 4 that does not start a command operator; write %% for a percent sign"
        );
    }

    /// In quadratic time, each of these takes many minutes.
    #[test]
    fn long_format_with_many_possible_ends_of_a_command_is_rejected_in_linear_time() {
        let (send, results) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let after_line_break = format!("{}\n{}", "a".repeat(4 << 20), ")%".repeat(2 << 20));
            let checked =
                ["):".repeat(2 << 20), after_line_break].map(|rest| check_log_format(&format!("%REQ({rest}")));
            send.send(checked.map(|result| result.is_err()))
        });
        assert_eq!(
            results.recv_timeout(std::time::Duration::from_secs(60)),
            Ok([true, true])
        );
    }

    #[test]
    fn log_format_accepts_log_commands_but_not_header_only_ones() {
        assert_eq!(check_log_format("%REQ_WITHOUT_QUERY(a?b)%\n"), Ok(()));
        assert!(check_log_format("%PER_REQUEST_STATE(a)%").is_err());
        assert!(check_log_format("100%").is_err());
    }

    #[test]
    fn deserialization_validates_the_format() {
        assert!(serde_json::from_str::<SubstitutionFormat>(r#""%NOPE%""#).is_err());
        let format: SubstitutionFormat = serde_json::from_str(r#""%REQ(a)%""#).unwrap();
        assert_eq!(serde_json::to_string(&format).unwrap(), r#""%REQ(a)%""#);
    }
}
