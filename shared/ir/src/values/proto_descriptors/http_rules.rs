//! The `google.api.http` options of gRPC methods.
//!
//! Envoy finds the option by its field number, whatever the descriptor set declares. The messages here do the same:
//! they are the path from a `FileDescriptorSet` to that field.

use std::sync::LazyLock;

use prost::Message;
use prost_reflect::{DescriptorPool, FieldDescriptor, MessageDescriptor, MethodDescriptor};
use regex::Regex;

#[derive(Message)]
struct Set {
    #[prost(message, repeated, tag = "1")]
    files: Vec<File>,
}

#[derive(Message)]
struct File {
    #[prost(message, repeated, tag = "6")]
    services: Vec<Service>,
}

#[derive(Message)]
struct Service {
    #[prost(message, repeated, tag = "2")]
    methods: Vec<Method>,
}

#[derive(Message)]
struct Method {
    #[prost(message, optional, tag = "4")]
    options: Option<Options>,
}

#[derive(Message)]
struct Options {
    #[prost(message, optional, tag = "72295728")]
    http: Option<HttpRule>,
}

#[derive(Message)]
struct HttpRule {
    #[prost(string, optional, tag = "2")]
    get: Option<String>,
    #[prost(string, optional, tag = "3")]
    put: Option<String>,
    #[prost(string, optional, tag = "4")]
    post: Option<String>,
    #[prost(string, optional, tag = "5")]
    delete: Option<String>,
    #[prost(string, optional, tag = "6")]
    patch: Option<String>,
    #[prost(string, tag = "7")]
    body: String,
    #[prost(message, optional, tag = "8")]
    custom: Option<CustomPattern>,
    #[prost(message, repeated, tag = "11")]
    additional_bindings: Vec<HttpRule>,
    #[prost(string, tag = "12")]
    response_body: String,
}

#[derive(Message)]
struct CustomPattern {
    #[prost(string, tag = "2")]
    path: String,
}

/// Checks the options of the methods of `services`. `pool` was decoded from `encoded`, and has the same order.
pub(super) fn check(encoded: &[u8], pool: &DescriptorPool, services: &[String]) -> Result<(), String> {
    let set = Set::decode(encoded).map_err(|error| format!("a google.api.http option is invalid: {error}"))?;
    let decoded_services = set.files.iter().flat_map(|file| &file.services);
    for (service, Service { methods }) in pool.services().zip(decoded_services) {
        if !services.iter().any(|name| name == service.full_name()) {
            continue;
        }
        for (method, Method { options }) in service.methods().zip(methods) {
            let Some(rule) = options.as_ref().and_then(|options| options.http.as_ref()) else {
                continue;
            };
            let in_method = |fault: String| format!("the google.api.http option of {} {fault}", method.full_name());
            check_paths(rule).map_err(in_method)?;
            check_bodies(rule, &method).map_err(in_method)?;
        }
    }
    Ok(())
}

fn check_paths(rule: &HttpRule) -> Result<(), String> {
    let HttpRule {
        get,
        put,
        post,
        delete,
        patch,
        body: _,
        custom,
        additional_bindings,
        response_body: _,
    } = rule;

    for path in [get, put, post, delete, patch].into_iter().flatten() {
        check_template(path)?;
    }
    if let Some(custom) = custom {
        check_template(&custom.path)?;
    }
    for binding in additional_bindings {
        check_paths(binding)?;
    }
    Ok(())
}

fn check_template(path: &str) -> Result<(), String> {
    if is_template(path) {
        return Ok(());
    }
    Err(format!(
        "has the invalid path template {path:?}: write it like /v1/carts/{{id}}"
    ))
}

/// Whether `path` is a path template: segments, variables that aren't nested, and an optional verb.
fn is_template(path: &str) -> bool {
    static GRAMMAR: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let plain = r"(?:\*\*?|[^*{/:}][^/:}]*)";
        let segment = format!(r"(?:{plain}|\{{[^./=}}]+(?:\.[^./=}}]+)*(?:={plain}(?:/{plain})*)?\}})");
        Regex::new(&format!(r"\A(?:/|(?:/{segment})+(?::[^/:}}]+)?)\z")).ok()
    });
    let follows_grammar = GRAMMAR.as_ref().is_some_and(|grammar| grammar.is_match(path));
    // Only literals may follow `**`.
    follows_grammar && path.split_once("**").is_none_or(|(_, rest)| !has_wildcard(rest))
}

/// Whether a part of a template has a `*`, or a variable without a pattern, which stands for one.
fn has_wildcard(part: &str) -> bool {
    let mut variables = part.split("/{").skip(1).filter_map(|rest| rest.split('}').next());
    part.contains('*') || variables.any(|variable| !variable.contains('='))
}

/// Envoy doesn't check the bodies of additional bindings.
fn check_bodies(rule: &HttpRule, method: &MethodDescriptor) -> Result<(), String> {
    field(method.input(), &rule.body).map_err(|fault| format!("has an invalid body: {fault}"))?;
    let response = field(method.output(), &rule.response_body);
    let response = response.map_err(|fault| format!("has an invalid response_body: {fault}"))?;
    let Some(response) = response else { return Ok(()) };

    let kind = response.kind();
    if kind
        .as_message()
        .is_some_and(|message| message.full_name() == "google.api.HttpBody")
    {
        return Ok(());
    }
    Err(format!(
        "has the response_body {:?}, which must be a google.api.HttpBody",
        rule.response_body
    ))
}

/// The field at a dotted `path`; `None` for the whole message.
fn field(mut message: MessageDescriptor, path: &str) -> Result<Option<FieldDescriptor>, String> {
    if path == "*" {
        return Ok(None);
    }
    let mut found: Option<FieldDescriptor> = None;
    for name in path.split('.').filter(|name| !name.is_empty()) {
        if let Some(outer) = &found {
            let inner = outer.kind().as_message().cloned();
            message = inner.ok_or_else(|| format!("{} is not a message", outer.full_name()))?;
        }
        let next = message
            .get_field_by_json_name(name)
            .or_else(|| message.get_field_by_name(name));
        found = Some(next.ok_or_else(|| format!("{} has no field {name:?}", message.full_name()))?);
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_templates_follow_envoys_grammar() {
        for path in [
            "/",
            "/a",
            "/a/{b.c}/*:go",
            "/{name=a/*/b/**}",
            "/a/**/b:v",
            "/**/{name=a}",
            "/a{b",
        ] {
            assert!(is_template(path), "{path}");
        }
        for path in [
            "",
            "a",
            "/a/",
            "//",
            "/:v",
            "/a:",
            "/{}",
            "/{a",
            "/{a={b}}",
            "/*a",
            "/**/*",
            "/{a=**}/{b}",
        ] {
            assert!(!is_template(path), "{path}");
        }
    }
}
