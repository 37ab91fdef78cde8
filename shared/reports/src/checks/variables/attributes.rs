//! CEL expressions that Envoy accepts, and that read an attribute which it doesn't have.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawObject;
use gateway_findings::catalogue::UNUSABLE_CEL_ATTRIBUTE;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_ir::values::cel_attributes::{self, AttributeFault, ExpressionUse};
use gateway_ir::values::substitution_format::cel_expressions;
use serde_json::Value;

use crate::checks::filters::{FILTER_KIND, route_filter, written_filters};
use crate::facts::{ExplainContext, items_at, value_at};
use crate::traffic::rule::ServedRule;

/// Every command operator with an expression has this in its name.
const COMMAND: &str = "CEL";

/// A field with a faulty expression.
pub(in crate::checks) struct FieldFault {
    pub(in crate::checks) path: String,
    pub(in crate::checks) cause: String,
}

/// Collects the faults of one object.
struct Search<'s> {
    context: &'s ExplainContext<'s>,
    namespace: &'s str,
    faults: Vec<FieldFault>,
}

impl<'s> Search<'s> {
    const fn new(context: &'s ExplainContext<'s>, namespace: &'s str) -> Self {
        Self {
            context,
            namespace,
            faults: Vec::new(),
        }
    }

    /// Checks the expression at `path`. `consequence` is what happens if it fails.
    fn check(&mut self, expression: &str, path: &str, usage: ExpressionUse, consequence: &str) {
        let cause = match cel_attributes::fault(expression, usage) {
            None => return,
            Some(AttributeFault::Unknown { name, similar }) => {
                let suggestion = similar
                    .map(|similar| format!("; did you mean {similar}?"))
                    .unwrap_or_default();
                format!("{consequence}: Envoy has no attribute {name}{suggestion}")
            }
            Some(AttributeFault::ResponseInAuthorization) => {
                "Envoy denies every request for which the rule reads `response`: no response exists yet".to_owned()
            }
            Some(AttributeFault::UnsetInAuthorization(name)) => {
                format!("{consequence}: Envoy doesn't know {name} when it authorizes a request")
            }
            Some(AttributeFault::NeverEqual { name, why }) => {
                format!("a comparison has the same result for every request: {name} {why}")
            }
            Some(AttributeFault::NoCondition) => {
                format!("{consequence}: it is a value, not a condition; compare it, or test it with `in` or `has`")
            }
        };
        self.faults.push(FieldFault {
            path: path.to_owned(),
            cause,
        });
    }

    /// Checks the expressions in the list `field` of `parent`, which is at `path`.
    fn check_list(&mut self, parent: &Value, path: &str, field: &str, usage: ExpressionUse, consequence: &str) {
        for (index, expression) in items_at(parent, field).iter().enumerate() {
            if let Some(expression) = expression.as_str() {
                self.check(expression, &format!("{path}.{field}[{index}]"), usage, consequence);
            }
        }
    }

    /// Checks each string at or below `path` as a format, so that no field that takes one can be forgotten.
    fn check_formats(&mut self, value: &Value, path: &str) {
        match value {
            Value::String(text) => self.check_format(text, path),
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.check_formats(item, &format!("{path}[{index}]"));
                }
            }
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.check_formats(field, &format!("{path}.{name}"));
                }
                if let Some(Value::String(name)) = value.pointer("/body/valueRef/name") {
                    self.check_stored_body(name, &format!("{path}.body.valueRef.name"));
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Checks the response body in the ConfigMap `name`, which the field at `path` refers to.
    fn check_stored_body(&mut self, name: &str, path: &str) {
        let config_maps = self.context.outcome.resources.config_maps();
        if let Some(config_map) = config_maps.get(&ObjectKey::new(self.namespace, name))
            && let Some(body) = config_map.data.values().find(|text| text.contains(COMMAND))
        {
            self.check_format(body, path);
        }
    }

    fn check_format(&mut self, text: &str, path: &str) {
        if !text.contains(COMMAND) {
            return;
        }
        // One fault for each field is enough, however long its text is.
        let earlier_faults = self.faults.len();
        for expression in cel_expressions(text) {
            self.check(&expression, path, ExpressionUse::Value, "`%CEL(…)%` has no value");
            if self.faults.len() > earlier_faults {
                return;
            }
        }
    }

    fn into_problems(self, object: &ReportedObject) -> Vec<Problem> {
        let mut problems = Vec::new();
        for FieldFault { path, cause } in self.faults {
            let problem = UNUSABLE_CEL_ATTRIBUTE.problem(object.clone(), cause);
            problems.push(problem.at(path).fix(UNUSABLE_CEL_ATTRIBUTE.fix));
        }
        problems
    }
}

/// The problems for the authorization rules, the attributes for external processors and the formats of `policy`.
pub(crate) fn policy_problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Problem> {
    let mut search = Search::new(context, &subject.namespace);
    for (index, rule) in items_at(&policy.spec, "authorization.rules").iter().enumerate() {
        if let Some(Value::String(expression)) = rule.get("cel") {
            let consequence = match rule.get("action").and_then(Value::as_str) {
                Some("Deny") => "the expression fails, so the rule lets through the requests that it should deny",
                _ => "the expression fails, so the rule doesn't match the requests that it should allow",
            };
            let path = format!("spec.authorization.rules[{index}].cel");
            search.check(expression, &path, ExpressionUse::Authorization, consequence);
        }
    }
    for (index, processor) in items_at(&policy.spec, "extProc").iter().enumerate() {
        for field in [
            "processingMode.request.attributes",
            "processingMode.response.attributes",
        ] {
            let path = format!("spec.extProc[{index}]");
            search.check_list(
                processor,
                &path,
                field,
                ExpressionUse::Value,
                "the external processor gets no value",
            );
        }
    }
    search.check_formats(&policy.spec, "spec");
    search.into_problems(subject)
}

/// The faults in the log conditions and the formats of the EnvoyProxy with this `manifest`.
pub(in crate::checks) fn envoy_proxy_faults(context: &ExplainContext<'_>, manifest: &Value) -> Vec<FieldFault> {
    const LOGS: &str = "spec.telemetry.accessLog.settings";

    let mut search = Search::new(context, "");
    for (index, setting) in items_at(manifest, LOGS).iter().enumerate() {
        let consequence = "the expression fails, so the requests that it should select aren't logged";
        search.check_list(
            setting,
            &format!("{LOGS}[{index}]"),
            "matches",
            ExpressionUse::LogCondition,
            consequence,
        );
    }
    if let Some(spec) = value_at(manifest, "spec") {
        search.check_formats(spec, "spec");
    }
    search.faults
}

/// The problems for the formats in the filters of `rule`, of its backendRefs, and in their HTTPRouteFilters.
pub(crate) fn rule_problems(rule: &ServedRule<'_>) -> Vec<Problem> {
    if !may_have_expressions(rule) {
        return Vec::new();
    }
    let manifest = rule.context.shared_route_manifest(rule.route.kind, &rule.route.key);
    let namespace = &rule.route.key.namespace;
    let mut of_route = Search::new(rule.context, namespace);
    let mut problems = Vec::new();
    for filter in written_filters(rule, &manifest) {
        of_route.check_formats(filter.value, &filter.path);
        if let Some((key, referenced)) = route_filter(rule, filter.value)
            && let Some(spec) = referenced.get("spec")
        {
            let mut of_filter = Search::new(rule.context, namespace);
            of_filter.check_formats(spec, "spec");
            for mut problem in of_filter.into_problems(&rule.context.subject(FILTER_KIND, &key)) {
                problem.breaks.push(filter.path.clone());
                problems.push(problem);
            }
        }
    }
    problems.extend(of_route.into_problems(&rule.subject()));
    problems
}

/// Whether the manifest of `rule` is worth reading.
fn may_have_expressions(rule: &ServedRule<'_>) -> bool {
    let route = rule.ir;
    let headers = route.add_request_headers.iter().chain(&route.add_response_headers);
    let mut values = headers.flat_map(|header| &header.value);
    route.direct_response.is_some()
        || route.backend_filters().next().is_some()
        || values.any(|value| value.as_str().contains(COMMAND))
}
