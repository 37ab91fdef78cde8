//! Stapled OCSP responses (RFC 6960). An unparsable one makes Envoy reject the whole listener.

use super::der::{ENUMERATED, INTEGER, OBJECT_IDENTIFIER, OCTET_STRING, SEQUENCE, expect, field, significant, value};

/// `id-pkix-ocsp-basic`, the only response type.
const BASIC: &[u8] = &[0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x30, 0x01, 0x01];

/// The status of a response that is no error.
const SUCCESSFUL: &[u8] = &[0];

/// Checks a response for the certificate with this serial number.
///
/// # Errors
/// A message, phrased to follow the name of the Secret key that holds the response.
pub(super) fn check(response: &[u8], serial: &[u8]) -> Result<(), String> {
    const FORM: &str = "is not a DER-encoded OCSP response; create one with `openssl ocsp -respout FILE`, or remove it";
    let (status, answers) = read(response).ok_or(FORM)?;
    if status != SUCCESSFUL {
        return Err("is an error response from the OCSP responder; request a new one, or remove it".to_owned());
    }
    match answers.as_slice() {
        [only] if significant(only) == significant(serial) => Ok(()),
        [_] => Err(
            "is the OCSP response for another certificate; request one for the first certificate in tls.crt".to_owned(),
        ),
        _ => Err("covers several certificates; request one for only the first certificate in tls.crt".to_owned()),
    }
}

/// The status of a response, and the serial numbers of the certificates it is about.
fn read(response: &[u8]) -> Option<(&[u8], Vec<&[u8]>)> {
    let (fields, trailing) = expect(SEQUENCE, response)?;
    if !trailing.is_empty() {
        return None;
    }
    let (status, body) = expect(ENUMERATED, fields)?;
    // Only an error response may lack a body.
    if body.is_empty() && status != SUCCESSFUL {
        return Some((status, Vec::new()));
    }

    let mut answers = single_responses(response_data(body)?)?;
    let mut serials = Vec::new();
    while !answers.is_empty() {
        let (answer, rest) = expect(SEQUENCE, answers)?;
        serials.push(serial_number(answer)?);
        answers = rest;
    }
    Some((status, serials))
}

/// The content of the `ResponseData` in the field `responseBytes`.
fn response_data(response_bytes: &[u8]) -> Option<&[u8]> {
    let (tagged, _) = expect(field(0), response_bytes)?;
    let (fields, _) = expect(SEQUENCE, tagged)?;
    let (response_type, fields) = expect(OBJECT_IDENTIFIER, fields)?;
    if response_type != BASIC {
        return None;
    }
    let (encoded, _) = expect(OCTET_STRING, fields)?;
    let (basic_response, _) = expect(SEQUENCE, encoded)?;
    let (data, _) = expect(SEQUENCE, basic_response)?;
    Some(data)
}

/// The content of the list in a `ResponseData` that has one `SingleResponse` for each certificate.
fn single_responses(data: &[u8]) -> Option<&[u8]> {
    let fields = match expect(field(0), data) {
        Some((_version, rest)) => rest,
        None => data,
    };
    let (_, _responder_id, fields) = value(fields)?;
    let (_, _produced_at, fields) = value(fields)?;
    let (responses, _) = expect(SEQUENCE, fields)?;
    Some(responses)
}

/// The serial number of the certificate that a `SingleResponse` is about.
fn serial_number(single_response: &[u8]) -> Option<&[u8]> {
    let (certificate_id, _) = expect(SEQUENCE, single_response)?;
    let (_hash_algorithm, fields) = expect(SEQUENCE, certificate_id)?;
    let (_issuer_name_hash, fields) = expect(OCTET_STRING, fields)?;
    let (_issuer_key_hash, fields) = expect(OCTET_STRING, fields)?;
    let (serial, _) = expect(INTEGER, fields)?;
    Some(serial)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
        let content = parts.concat();
        let length = u8::try_from(content.len()).unwrap();
        let long: &[u8] = if length < 0x80 { &[] } else { &[0x81] };
        [&[tag], long, &[length], &content].concat()
    }

    /// A response about certificates with these serial numbers.
    fn response(serials: &[&[u8]]) -> Vec<u8> {
        let answer = |serial: &&[u8]| {
            let hash = der(OCTET_STRING, &[&[7; 4]]);
            let algorithm = der(SEQUENCE, &[]);
            let id = der(SEQUENCE, &[&algorithm, &hash, &hash, &der(INTEGER, &[serial])]);
            der(SEQUENCE, &[&id, &der(0x80, &[]), &der(0x18, &[b"20260101000000Z"])])
        };
        let answers = serials.iter().map(answer).collect::<Vec<_>>().concat();
        let by = der(field(2), &[&der(OCTET_STRING, &[&[1; 4]])]);
        let data = der(
            SEQUENCE,
            &[&by, &der(0x18, &[b"20260101000000Z"]), &der(SEQUENCE, &[&answers])],
        );
        let basic = der(OCTET_STRING, &[&der(SEQUENCE, &[&data])]);
        let body = der(
            field(0),
            &[&der(SEQUENCE, &[&der(OBJECT_IDENTIFIER, &[BASIC]), &basic])],
        );
        der(SEQUENCE, &[&der(ENUMERATED, &[&[0]]), &body])
    }

    #[test]
    fn ocsp_staple_must_be_der_response_for_only_the_leaf_certificate() {
        assert_eq!(check(&response(&[&[0, 0x81]]), &[0x81]), Ok(()));
        for (bad, expected) in [
            (response(&[&[2]]), "another certificate"),
            (response(&[&[0x81], &[2]]), "several certificates"),
            (der(SEQUENCE, &[&der(ENUMERATED, &[&[3]])]), "is an error response"),
            (
                [response(&[&[0x81]]), vec![0]].concat(),
                "not a DER-encoded OCSP response",
            ),
            (
                b"OCSP Response Data:\n    OCSP Response Status: successful (0x0)".to_vec(),
                "not a DER-encoded OCSP response",
            ),
            (Vec::new(), "not a DER-encoded OCSP response"),
        ] {
            let error = check(&bad, &[0x81]).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
