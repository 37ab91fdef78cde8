//! Problems whose fix is in a namespace where the caller has no permissions, such as that of a shared Gateway.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;
use gateway_findings::fix::Action;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;

use crate::facts::ExplainContext;

/// Whether `object`, which the report on `subject` names, is in another namespace, where the caller may list neither
/// such objects nor Routes.
pub fn has_other_owner(context: &ExplainContext<'_>, subject: &ReportedObject, object: &ReportedObject) -> bool {
    is_out_of_reach(context, subject, &object.kind, &object.namespace)
}

fn is_out_of_reach(context: &ExplainContext<'_>, subject: &ReportedObject, kind: &str, namespace: &str) -> bool {
    let key = ObjectKey::new(namespace, "");
    // The permission for HTTPRoutes is known for every caller, and that for `kind` only for some.
    let may_list = context.may_name(ObjectKind::HttpRoute, &key)
        || ObjectKind::named(kind).is_some_and(|kind| context.may_name(kind, &key));
    namespace != subject.namespace && !may_list
}

/// Adds whom to ask to the first fix of a `problem` about `subject`, if the caller can't be expected to apply it.
pub fn add_whom_to_ask(context: &ExplainContext<'_>, subject: &ReportedObject, problem: &mut Problem) {
    let Some(first) = problem.fix.first_mut() else {
        return;
    };
    let (kind, namespace) = match &first.action {
        Some(Action::Patch(patch)) => (patch.kind.as_str(), patch.namespace.as_str()),
        Some(Action::Create(manifest)) => (string_at(manifest, "/kind"), string_at(manifest, "/metadata/namespace")),
        Some(Action::Command(_)) | None => (problem.object.kind.as_str(), problem.object.namespace.as_str()),
    };
    if !is_out_of_reach(context, subject, kind, namespace) {
        return;
    }

    let owner = if namespace.is_empty() {
        "a cluster administrator".to_owned()
    } else {
        format!("the owner of namespace {namespace}")
    };
    first.text = format!("{}; if you may not, ask {owner}", first.text);
}
