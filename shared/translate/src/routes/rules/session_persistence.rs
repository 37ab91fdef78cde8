//! Session persistence: keeps a client on the same endpoint (`rules[].sessionPersistence`). Gateway API 1.7 replaced
//! `sessionName` and `cookieConfig` with `cookie` and `header`. Both shapes work, and the newer one takes precedence.

use gateway_api::diagnostic::FieldPath;
use gateway_api::envoy_gateway::behavior::Conventions;
use gateway_api::gateway_api::session_persistence::{
    SessionCookie, SessionPersistence as ApiSession, SessionPersistenceType,
};
use gateway_api::names::hash;
use gateway_ir::route::session_persistence::{
    CookieBasedSessionPersistence, HeaderBasedSessionPersistence, SessionPersistence,
};

use crate::decision::RouteFault;
use crate::ignored_fields::has_permanent_cookie;
use crate::routes::reason;

/// The session persistence of a rule. Envoy needs a session name, so the default is derived from the rule's name.
///
/// # Errors
/// The type is unknown, or the name or path can't be used. The path is relative to the rule.
pub fn session_persistence(
    session: &ApiSession,
    rule_name: &str,
    conventions: Conventions,
) -> Result<SessionPersistence, RouteFault> {
    let ApiSession {
        session_name,
        absolute_timeout,
        r#type,
        cookie,
        header,
        cookie_config: _,
    } = session;
    // The name of the cookie or header at `field`, or else `sessionName`, or else a generated one.
    let choose_name = |name: Option<&String>, field: FieldPath| match (name, session_name) {
        (Some(name), _) => not_empty(name, field),
        (None, Some(name)) => not_empty(name, FieldPath::field("sessionName")),
        (None, None) => Ok(generated_name(rule_name, conventions)),
    };

    match r#type {
        None | Some(SessionPersistenceType::Cookie) => {
            let SessionCookie {
                name,
                path,
                lifetime_type: _,
            } = cookie.clone().unwrap_or_default();
            let name = choose_name(name.as_ref(), FieldPath::field("name").within("cookie"))?;
            let defaults_to_root = cookie.is_some() || conventions.session_cookies_at_root;
            let path = cookie_path(path, defaults_to_root)?;
            let ttl = if has_permanent_cookie(session) {
                *absolute_timeout
            } else {
                None
            };
            Ok(SessionPersistence {
                cookie: Some(CookieBasedSessionPersistence { name, path, ttl }),
                header: None,
            })
        }
        Some(SessionPersistenceType::Header) => {
            let name = header.as_ref().map(|header| &header.name);
            let name = choose_name(name, FieldPath::field("name").within("header"))?;
            Ok(SessionPersistence {
                cookie: None,
                header: Some(HeaderBasedSessionPersistence { name }),
            })
        }
        Some(SessionPersistenceType::Other(other)) => Err(fault(
            FieldPath::field("type"),
            format!("{other:?} is not a supported session persistence type; use Cookie or Header"),
        )),
    }
}

/// Checks the path of a session cookie, and applies its default.
fn cookie_path(path: Option<String>, defaults_to_root: bool) -> Result<Option<String>, RouteFault> {
    let path = path.unwrap_or_default();
    if path.is_empty() {
        return Ok(defaults_to_root.then(|| "/".to_owned()));
    }
    if path.contains(|character: char| character == ';' || character.is_control()) {
        let message = "a cookie path can't contain `;` or control characters; write it like /cart";
        return Err(fault(FieldPath::field("path").within("cookie"), message.to_owned()));
    }
    Ok(Some(path))
}

/// The rule's name without slashes, which header and cookie names can't contain. That alone is the same for `a-b/c` and
/// `a/b-c`, hence the hash.
fn generated_name(rule_name: &str, conventions: Conventions) -> String {
    let name = rule_name.replace('/', "-");
    if conventions.hashed_session_names {
        format!("{name}-{}", hash(rule_name.as_bytes(), 4))
    } else {
        name
    }
}

fn not_empty(name: &str, field: FieldPath) -> Result<String, RouteFault> {
    if name.is_empty() {
        return Err(fault(
            field,
            "the name must not be empty; set a name, or remove the field".to_owned(),
        ));
    }
    Ok(name.to_owned())
}

fn fault(field: FieldPath, message: String) -> RouteFault {
    RouteFault::accepted(field.within("sessionPersistence"), reason::UNSUPPORTED_VALUE, message)
}

#[cfg(test)]
mod tests {
    use gateway_api::envoy_gateway::behavior::Behavior;
    use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    /// The IR as JSON, or the path of the fault.
    fn translate_json(behavior: Behavior, session: Value) -> Value {
        let conventions = Conventions::new(behavior, EnvoyVersion::DEFAULT);
        match session_persistence(
            &reading::read(&session).unwrap(),
            "httproute/default/route-1/rule/0",
            conventions,
        ) {
            Ok(translated) => json!(translated),
            Err(fault) => json!(format!("{} {}", fault.diagnostic.reason, fault.diagnostic.path)),
        }
    }

    #[test]
    fn default_session_name_and_cookie_path_depend_on_behavior_setting() {
        assert_eq!(
            translate_json(Behavior::V1_9, json!({})),
            json!({"cookie": {"name": "httproute-default-route-1-rule-0"}})
        );
        let hashed = "httproute-default-route-1-rule-0-925140bc";
        assert_eq!(
            translate_json(Behavior::V1_10, json!({})),
            json!({"cookie": {"name": hashed, "path": "/"}})
        );
        assert_eq!(
            translate_json(Behavior::V1_10, json!({"type": "Header"})),
            json!({"header": {"name": hashed}})
        );
    }

    #[test]
    fn cookie_field_overrides_session_name_and_defaults_to_root_path() {
        let of = |session| translate_json(Behavior::V1_9, session);
        assert_eq!(
            of(json!({"sessionName": "old", "cookie": {"name": "new"}})),
            json!({"cookie": {"name": "new", "path": "/"}})
        );
        assert_eq!(of(json!({"cookie": {"path": "/cart"}}))["cookie"]["path"], "/cart");
        assert_eq!(
            of(json!({"type": "Header", "header": {"name": "x-session"}})),
            json!({"header": {"name": "x-session"}})
        );
    }

    #[test]
    fn only_permanent_cookie_gets_absolute_timeout_as_ttl() {
        for field in ["cookie", "cookieConfig"] {
            for (lifetime, has_ttl) in [("Session", false), ("Permanent", true)] {
                let translated = translate_json(
                    Behavior::V1_9,
                    json!({"absoluteTimeout": "1h", field: {"lifetimeType": lifetime}}),
                );
                assert_eq!(
                    translated["cookie"].get("ttl").is_some(),
                    has_ttl,
                    "{field} {translated}"
                );
            }
        }
    }

    #[test]
    fn invalid_session_persistence_is_reported_at_its_field() {
        for (session, field) in [
            (json!({"type": "Magic"}), "type"),
            (json!({"sessionName": ""}), "sessionName"),
            (json!({"type": "Header", "header": {"name": ""}}), "header.name"),
            (json!({"cookie": {"path": "/; Domain=example.com"}}), "cookie.path"),
        ] {
            assert_eq!(
                translate_json(Behavior::V1_9, session),
                format!("UnsupportedValue sessionPersistence.{field}")
            );
        }
    }
}
