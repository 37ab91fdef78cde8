//! HTTP basic authentication.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::security_policy::BasicAuth as Spec;
use gateway_ir::security::basic_auth::BasicAuth;
use gateway_ir::serialization::bytes::PrivateBytes;
use gateway_ir::values::htpasswd;

use super::{PolicyInput, check_written_header, invalid};

/// The key of the Secret with users and passwords.
const KEY: &str = ".htpasswd";

/// Translates basic authentication.
pub(super) fn basic_auth(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<BasicAuth, Diagnostic> {
    let Spec {
        users,
        forward_username_header,
    } = spec;
    let owner = input.source.owner("basicAuth");
    let fault = |fault: Diagnostic| fault.within("users");
    let written = input.secret(owner, users, KEY).map_err(fault)?;
    let users = htpasswd::read(&written).map_err(|error| fault(invalid(format!("{KEY}: {error}"))))?;
    if let Some(header) = forward_username_header {
        check_written_header(header).map_err(|fault| fault.within("forwardUsernameHeader"))?;
    }
    Ok(BasicAuth {
        name: super::name(owner),
        users: PrivateBytes::from(users),
        forward_username_header: forward_username_header.clone(),
    })
}
