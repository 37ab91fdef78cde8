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
    let all = pool.services().zip(set.files.iter().flat_map(|file| &file.services));
    for (service, Service { methods }) in all.filter(|(it, _)| services.iter().any(|name| name == it.full_name())) {
        for (method, Method { options }) in service.methods().zip(methods) {
            let Some(rule) = options.as_ref().and_then(|options| options.http.as_ref()) else {
                continue;
            };
            check_paths(rule)
                .and_then(|()| check_bodies(rule, &method))
                .map_err(|fault| format!("the google.api.http option of {} {fault}", method.full_name()))?;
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
    let mut paths = [get, put, post, delete, patch]
        .into_iter()
        .flatten()
        .chain(custom.iter().map(|it| &it.path));
    match paths.find(|path| !is_template(path)) {
        Some(path) => Err(format!(
            "has the invalid path template {path:?}: write it like /v1/carts/{{id}}"
        )),
        None => additional_bindings.iter().try_for_each(check_paths),
    }
}

/// Whether `path` is a path template: segments, variables that aren't nested, and an optional verb.
fn is_template(path: &str) -> bool {
    static GRAMMAR: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let plain = r"(?:\*\*?|[^*{/:}][^/:}]*)";
        let segment = format!(r"(?:{plain}|\{{[^./=}}]+(?:\.[^./=}}]+)*(?:={plain}(?:/{plain})*)?\}})");
        Regex::new(&format!(r"\A(?:/|(?:/{segment})+(?::[^/:}}]+)?)\z")).ok()
    });
    // Only literals may follow `**`.
    let is_bare = |variable: &str| variable.split('}').next().is_some_and(|inside| !inside.contains('='));
    let is_wild = |rest: &str| rest.contains('*') || rest.split("/{").skip(1).any(is_bare);
    GRAMMAR.as_ref().is_some_and(|grammar| grammar.is_match(path))
        && path.split_once("**").is_none_or(|(_, rest)| !is_wild(rest))
}

/// Envoy doesn't check the bodies of additional bindings.
fn check_bodies(rule: &HttpRule, method: &MethodDescriptor) -> Result<(), String> {
    field(method.input(), &rule.body).map_err(|fault| format!("has an invalid body: {fault}"))?;
    let response = field(method.output(), &rule.response_body);
    let response = response.map_err(|fault| format!("has an invalid response_body: {fault}"))?;
    match response.map(|field| field.kind()) {
        Some(kind)
            if kind
                .as_message()
                .is_none_or(|message| message.full_name() != "google.api.HttpBody") =>
        {
            Err(format!(
                "has the response_body {:?}, which must be a google.api.HttpBody",
                rule.response_body
            ))
        }
        _ => Ok(()),
    }
}

/// The field at a dotted `path`; `None` for the whole message.
fn field(mut message: MessageDescriptor, path: &str) -> Result<Option<FieldDescriptor>, String> {
    let mut found: Option<FieldDescriptor> = None;
    for name in path.split('.').filter(|name| !name.is_empty() && path != "*") {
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
