//! What the update of a live object needs beyond a server-side apply. An apply leaves values that the API server
//! defaulted or allocated in place, also when they contradict the new ones.

use std::sync::Arc;

use gateway_documents::pointer::optional_string_at;
use gateway_infra::object::InfraKind;
use kube::core::DynamicObject;
use serde_json::{Value, json};

use crate::kube::live_objects::owns_field;

/// The requests that take a live object to its rendered state.
#[derive(Debug)]
pub(super) struct Transition {
    /// A JSON merge patch to send first.
    pub(super) merge_patch: Option<Value>,
    /// The object to apply.
    pub(super) content: Arc<Value>,
}

/// A change that Kubernetes can't make. The API server would accept some of these, and keep the old value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ImmutableChange {
    /// The path of the field in the object.
    pub(super) field: &'static str,
    pub(super) why: String,
}

/// The transition from `live` to `content`.
pub(super) fn plan(kind: InfraKind, content: Arc<Value>, live: &DynamicObject) -> Result<Transition, ImmutableChange> {
    let mut transition = Transition {
        merge_patch: None,
        content,
    };
    if kind == InfraKind::Deployment {
        change_strategy(&mut transition, live);
    }
    if kind == InfraKind::Service {
        check_headless(&transition.content, live)?;
        check_primary_family(&transition.content, live)?;
        return_to_single_stack(&mut transition.content, live);
        release_node_ports(&mut transition.content, live);
    }
    Ok(transition)
}

/// `Recreate` forbids the defaulted `rollingUpdate`, which no apply can remove.
fn change_strategy(transition: &mut Transition, live: &DynamicObject) {
    let was_recreate = optional_string_at(&live.data, "/spec/strategy/type") == Some("Recreate");
    let has_rolling_update = transition.content.pointer("/spec/strategy/rollingUpdate").is_some();
    match optional_string_at(&transition.content, "/spec/strategy/type") {
        Some("Recreate") if !was_recreate && !has_rolling_update => {
            let strategy = json!({"type": "Recreate", "rollingUpdate": null});
            transition.merge_patch = Some(json!({"spec": {"strategy": strategy}}));
        }
        // That patch owns the type, so leaving it out doesn't restore the default.
        None if was_recreate => {
            let rolling_update = transition.content.pointer("/spec/strategy/rollingUpdate").cloned();
            let mut strategy = json!({"type": "RollingUpdate"});
            if let (Some(fields), Some(rolling_update)) = (strategy.as_object_mut(), rolling_update) {
                fields.insert("rollingUpdate".to_owned(), rolling_update);
            }
            set_in_spec(&mut transition.content, "strategy", strategy);
        }
        _ => {}
    }
}

/// A Service that we made headless stays headless.
fn check_headless(content: &Value, live: &DynamicObject) -> Result<(), ImmutableChange> {
    let is_headless = optional_string_at(&live.data, "/spec/clusterIP") == Some("None");
    let was_asked = owns_field(live, "/f:spec/f:clusterIP") || owns_field(live, "/f:spec/f:clusterIPs");
    let is_asked = content.pointer("/spec/clusterIP").is_some() || content.pointer("/spec/clusterIPs").is_some();
    if is_headless && was_asked && !is_asked {
        return Err(ImmutableChange {
            field: "spec.clusterIP",
            why: "it is headless, and can't get a cluster IP".to_owned(),
        });
    }
    Ok(())
}

/// A Service keeps its first IP family. One that is rendered without family and policy is for IPv4.
fn check_primary_family(content: &Value, live: &DynamicObject) -> Result<(), ImmutableChange> {
    let Some(current) = optional_string_at(&live.data, "/spec/ipFamilies/0") else {
        return Ok(());
    };
    let has_policy = content.pointer("/spec/ipFamilyPolicy").is_some();
    let wanted = match optional_string_at(content, "/spec/ipFamilies/0") {
        Some(wanted) => wanted,
        None if !has_policy && owns_field(live, "/f:spec/f:ipFamilies") => "IPv4",
        None => current,
    };
    if wanted == current {
        return Ok(());
    }
    Err(ImmutableChange {
        field: "spec.ipFamilies",
        why: format!("its primary IP family is {current}, and {wanted} needs a new Service in a cluster with {wanted}"),
    })
}

/// The API server keeps the earlier `ipFamilyPolicy` if an update has none.
fn return_to_single_stack(content: &mut Arc<Value>, live: &DynamicObject) {
    let is_dual_stack =
        optional_string_at(&live.data, "/spec/ipFamilyPolicy").is_some_and(|policy| policy != "SingleStack");
    let is_asked = content.pointer("/spec/ipFamilyPolicy").is_some();
    if is_dual_stack && !is_asked && owns_field(live, "/f:spec/f:ipFamilyPolicy") {
        set_in_spec(content, "ipFamilyPolicy", json!("SingleStack"));
    }
}

/// Node ports stay allocated when `allocateLoadBalancerNodePorts` becomes false, unless they are set to `null`.
fn release_node_ports(content: &mut Arc<Value>, live: &DynamicObject) {
    let is_off = |service: &Value| service.pointer("/spec/allocateLoadBalancerNodePorts") == Some(&Value::Bool(false));
    if !is_off(content) || is_off(&live.data) {
        return;
    }
    let Some(Value::Array(ports)) = Arc::make_mut(content).pointer_mut("/spec/ports") else {
        return;
    };
    for port in ports.iter_mut().filter_map(Value::as_object_mut) {
        port.entry("nodePort").or_insert(Value::Null);
    }
}

fn set_in_spec(content: &mut Arc<Value>, name: &str, value: Value) {
    if let Some(Value::Object(spec)) = Arc::make_mut(content).get_mut("spec") {
        spec.insert(name.to_owned(), value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kube::live_objects::FIELD_MANAGER;

    /// The plan for a Service whose `live` fields were applied by `manager`.
    fn planned(manager: &str, live: Value, wanted: Value) -> Result<Value, &'static str> {
        let mut owned = json!({});
        for name in live.as_object().unwrap().keys() {
            owned[format!("f:{name}")] = json!({});
        }
        let managers = json!([{"manager": manager, "operation": "Apply", "fieldsV1": {"f:spec": owned}}]);
        let live = serde_json::from_value(json!({"metadata": {"managedFields": managers}, "spec": live})).unwrap();
        match plan(InfraKind::Service, Arc::new(json!({"spec": wanted})), &live) {
            Ok(transition) => Ok(transition.content["spec"].clone()),
            Err(change) => Err(change.field),
        }
    }

    #[test]
    fn service_that_we_made_ipv6_or_headless_refuses_the_default() {
        for (live, field) in [
            (json!({"ipFamilies": ["IPv6"]}), "spec.ipFamilies"),
            (json!({"clusterIP": "None"}), "spec.clusterIP"),
        ] {
            assert_eq!(planned(FIELD_MANAGER, live.clone(), json!({})), Err(field));
            assert_eq!(planned(FIELD_MANAGER, live.clone(), live.clone()), Ok(live.clone()));
            assert_eq!(planned("another", live, json!({})), Ok(json!({})));
        }
    }

    #[test]
    fn dual_stack_service_returns_to_single_stack_only_if_we_set_its_policy() {
        let live = json!({"ipFamilies": ["IPv4", "IPv6"], "ipFamilyPolicy": "RequireDualStack"});
        assert_eq!(
            planned(FIELD_MANAGER, live.clone(), json!({})),
            Ok(json!({"ipFamilyPolicy": "SingleStack"}))
        );
        assert_eq!(planned("another", live, json!({})), Ok(json!({})));
    }

    #[test]
    fn node_ports_are_released_only_when_their_allocation_is_turned_off() {
        let wanted = json!({"allocateLoadBalancerNodePorts": false, "ports": [{"port": 1}, {"nodePort": 2}]});
        let ports = |allocates: bool| {
            let live = json!({"allocateLoadBalancerNodePorts": allocates});
            planned(FIELD_MANAGER, live, wanted.clone()).unwrap()["ports"].clone()
        };
        assert_eq!(ports(true), json!([{"port": 1, "nodePort": null}, {"nodePort": 2}]));
        assert_eq!(ports(false), wanted["ports"]);
    }
}
