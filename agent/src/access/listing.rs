//! Filters lists by RBAC: a requester sees the objects they may list, and those they requested by name and may get. The
//! note about omitted objects depends only on their permissions, so it doesn't reveal what exists.

use gateway_shared::api::envoy_gateway::extension::GroupVersionKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::extension_kind::EXTENSION;
use gateway_shared::reports::filter::Filter;
use gateway_shared::reports::question::ExplainKind;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::status::StatusList;
use tonic::Status;

use super::Requester;
use super::authorization::RbacPermission;

/// The `objects` that `requester` may read. All of them already match `filter`.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn readable(
    objects: Vec<(ExplainKind, ObjectKey)>,
    filter: &Filter,
    requester: &Requester,
) -> Result<Vec<(ExplainKind, ObjectKey)>, Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(objects);
    }
    let mut readable = Vec::with_capacity(objects.len());
    for (kind, key) in objects {
        if may_read(kind, &key.namespace, &key.name, filter, requester).await? {
            readable.push((kind, key));
        }
    }
    Ok(readable)
}

/// Whether `requester` may list an object that matches `filter`, or may get it if `filter` names it.
async fn may_read(
    kind: ExplainKind,
    namespace: &str,
    name: &str,
    filter: &Filter,
    requester: &Requester,
) -> Result<bool, Status> {
    let namespace = if kind.is_namespaced() { namespace } else { "" };
    requester
        .may_see(
            &RbacPermission::get(kind, namespace, name),
            is_named(filter, kind, name),
        )
        .await
}

/// A kind that a list may contain. All extension server kinds share one `Kind` and differ by name prefix.
struct ListedKind {
    kind: ExplainKind,
    prefix: String,
}

impl ListedKind {
    /// The built-in kinds, then `extensions`.
    fn all(extensions: &[GroupVersionKind]) -> impl Iterator<Item = Self> {
        let ours = ExplainKind::every().map(|kind| Self {
            kind,
            prefix: String::new(),
        });
        let prefix = |known: &GroupVersionKind| format!("{}.{}/", known.kind, known.group);
        ours.chain(extensions.iter().map(move |known| Self {
            kind: EXTENSION,
            prefix: prefix(known),
        }))
    }

    /// Whether a row of kind `kind` may be of this kind.
    fn matches_kind(&self, kind: &str) -> bool {
        let own = self.prefix.split_once('.').map_or(self.kind.kind(), |(kind, _)| kind);
        own == kind
    }

    /// The permission to get the object `name`.
    fn get_permission(&self, namespace: &str, name: &str) -> RbacPermission {
        RbacPermission::get(self.kind, namespace, &format!("{}{name}", self.prefix))
    }
}

/// Removes the rows that `requester` may not read from `list`, the result for `filter`, and adds a note about it.
/// `extensions` are the extension server kinds.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn remove_unreadable(
    list: &mut StatusList,
    filter: &Filter,
    extensions: &[GroupVersionKind],
    requester: &Requester,
) -> Result<(), Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(());
    }
    let kinds: Vec<ListedKind> = ListedKind::all(extensions).collect();
    let mut kept = Vec::with_capacity(list.items.len());
    for row in std::mem::take(&mut list.items) {
        let ReportedObject {
            kind, namespace, name, ..
        } = &row.object;
        // Two extension servers may have kinds of the same name. Then permission for both is required.
        let mut may = None;
        for of in kinds.iter().filter(|of| of.matches_kind(kind)) {
            let name = format!("{}{name}", of.prefix);
            may = Some(may != Some(false) && may_read(of.kind, namespace, &name, filter, requester).await?);
        }
        if may == Some(true) {
            kept.push(row);
        }
    }
    list.items = kept;
    list.hidden.extend(omission_notes(filter, extensions, requester).await?);
    Ok(())
}

/// Describes what the result for `filter` may omit because `requester` may not read it: one sentence per reason.
///
/// # Errors
/// `UNAVAILABLE` when the access review fails.
pub async fn omission_notes(
    filter: &Filter,
    extensions: &[GroupVersionKind],
    requester: &Requester,
) -> Result<Vec<String>, Status> {
    if matches!(requester, Requester::Anonymous { .. }) {
        return Ok(Vec::new());
    }
    // Kinds that are omitted for the same reason share a sentence.
    let mut missing: Vec<(Vec<String>, String)> = Vec::new();
    for listed in ListedKind::all(extensions) {
        let Some((what, why)) = omission_for_kind(filter, &listed, requester).await? else {
            continue;
        };
        match missing.iter_mut().find(|(_, reason)| *reason == why) {
            Some((all, _)) => all.push(what),
            None => missing.push((vec![what], why)),
        }
    }
    Ok(missing.into_iter().map(|(what, why)| what.join(", ") + &why).collect())
}

fn is_named(filter: &Filter, kind: ExplainKind, name: &str) -> bool {
    filter
        .objects
        .iter()
        .any(|(of, named)| *of == kind && named.as_deref() == Some(name))
}

/// Which objects of one kind may be omitted, if any, and why.
async fn omission_for_kind(
    filter: &Filter,
    listed: &ListedKind,
    requester: &Requester,
) -> Result<Option<(String, String)>, Status> {
    let ListedKind { kind, prefix } = listed;
    let of_kind = filter.objects.iter().filter(|(of, _)| of == kind);
    let asked = of_kind.filter_map(|(_, name)| match name.as_deref() {
        Some(name) => name
            .strip_prefix(prefix.as_str())
            .map(|name| Some(name).filter(|name| !name.is_empty())),
        None => Some(None),
    });
    let names: Option<Vec<&str>> = asked.clone().collect();
    if asked.clone().next().is_none() && (!filter.objects.is_empty() || !kind.is_listed()) {
        return Ok(None);
    }
    let all = listed.get_permission("", "").list_in("");
    if requester.may(&all).await? {
        return Ok(None);
    }
    let plural = all.resource.to_string();
    let namespace = filter.namespace.as_deref().filter(|_| kind.is_namespaced());
    if let Some(namespace) = namespace
        && requester.may(&all.list_in(namespace)).await?
    {
        return Ok(None);
    }
    let named = names.filter(|names| !names.is_empty() && (namespace.is_some() || !kind.is_namespaced()));
    if let Some(names) = named {
        for name in names {
            if !requester
                .may(&listed.get_permission(namespace.unwrap_or_default(), name))
                .await?
            {
                return Ok(Some((
                    format!("{plural} {name}"),
                    ": you are not allowed to get it".to_owned(),
                )));
            }
        }
        return Ok(None);
    }
    let why = match namespace {
        Some(namespace) => format!(" in namespace {namespace}: you are not allowed to list them"),
        None if kind.is_namespaced() => " in namespaces where you are not allowed to list them".to_owned(),
        None => ": you are not allowed to list them".to_owned(),
    };
    Ok(Some((plural, why)))
}

#[cfg(test)]
mod tests {
    use gateway_shared::reports::status::{ObjectState, StatusRow};
    use gateway_shared::translate::decision::RouteKind;

    use super::*;

    /// A user with the `allowed` permissions, each as `verb resource namespace/name`.
    fn requester_with(allowed: &'static [&'static str]) -> Requester {
        Requester::allowed_if(
            move |RbacPermission {
                      verb,
                      resource,
                      namespace,
                      name,
                      ..
                  }| { allowed.contains(&format!("{verb} {resource} {namespace}/{name}").as_str()) },
        )
    }

    fn row(kind: &str, namespace: &str, name: &str) -> StatusRow {
        let object = ReportedObject {
            kind: kind.into(),
            namespace: namespace.into(),
            name: name.into(),
            generation: None,
            origin: None,
        };
        let state = ObjectState::Serving;
        StatusRow {
            object,
            parent: String::new(),
            state,
            layer: None,
            why: String::new(),
            code: None,
        }
    }

    async fn visible_rows(allowed: &'static [&'static str], filter: Filter) -> String {
        let items = vec![
            row("GatewayClass", "", "eg"),
            row("Gateway", "infra", "edge"),
            row("HTTPRoute", "shop", "checkout"),
            row("HTTPRoute", "bank", "vault"),
            row("Mark", "shop", "red"),
        ];
        let mut list = StatusList {
            api_version: String::new(),
            kind: String::new(),
            items,
            hidden: Vec::new(),
            source: None,
        };
        let known = GroupVersionKind {
            group: "example.com".into(),
            version: "v1".into(),
            kind: "Mark".into(),
        };
        remove_unreadable(&mut list, &filter, &[known], &requester_with(allowed))
            .await
            .unwrap();
        let names: Vec<&str> = list.items.iter().map(|row| row.object.name.as_str()).collect();
        // Other kinds may be missing for the same reason, which follows the last.
        let routes = list.hidden.iter().filter(|text| text.contains("httproutes"));
        let why = routes.filter_map(|text| Some(text.rsplit(", ").next()?.split_once(' ')?.1));
        format!("{} | {}", names.join(" "), why.collect::<Vec<_>>().join("; "))
    }

    #[tokio::test]
    async fn status_list_has_only_listable_objects_and_notes_omissions() {
        let all = &[
            "list gatewayclasses /",
            "list gateways /",
            "list httproutes /",
            "list marks /",
        ];
        assert_eq!(
            visible_rows(all, Filter::default()).await,
            "eg edge checkout vault red | "
        );
        let own = "checkout | in namespaces where you are not allowed to list them";
        assert_eq!(visible_rows(&["list httproutes shop/"], Filter::default()).await, own);
        let shop = || Filter {
            namespace: Some("shop".into()),
            ..Filter::default()
        };
        assert_eq!(visible_rows(&["list httproutes shop/"], shop()).await, "checkout | ");
        assert_eq!(
            visible_rows(&[], shop()).await,
            " | in namespace shop: you are not allowed to list them"
        );
    }

    #[tokio::test]
    async fn object_requested_by_name_needs_get_permission() {
        let named = |name: &str| Filter {
            namespace: Some("shop".into()),
            objects: vec![(ExplainKind::Route(RouteKind::Http), Some(name.into()))],
            ..Filter::default()
        };
        assert_eq!(
            visible_rows(&["get httproutes shop/checkout"], named("checkout")).await,
            "checkout | "
        );
        let absent = visible_rows(&["get httproutes shop/checkout"], named("other")).await;
        assert_eq!(
            absent, " | other: you are not allowed to get it",
            "whether it exists or not"
        );
        let objects = vec![(EXTENSION, Some("Mark.example.com/red".into()))];
        let of_extension = || Filter {
            objects: objects.clone(),
            ..named("")
        };
        assert_eq!(visible_rows(&["get marks shop/red"], of_extension()).await, "red | ");
        assert_eq!(visible_rows(&["get marks shop/blue"], of_extension()).await, " | ");
    }

    #[tokio::test]
    async fn omission_note_for_a_cluster_scoped_kind_names_no_namespace() {
        let filter = Filter {
            objects: vec![(ExplainKind::GatewayClass, None)],
            ..Filter::default()
        };
        let notes = omission_notes(&filter, &[], &requester_with(&[])).await.unwrap();
        assert_eq!(notes, ["gatewayclasses: you are not allowed to list them"]);
    }
}
