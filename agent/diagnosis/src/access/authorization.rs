//! Authorizes callers with SubjectAccessReviews, whose results are cached for a few seconds.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::split_extension_key;
use gateway_errors::error_text;
use gateway_findings::query::ExplainKind;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec};
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use tonic::Status;

use super::caller::Caller;

/// How long a result is cached, and so how long a revoked permission can still work.
const CACHE_TTL: Duration = Duration::from_secs(5);

/// The maximum number of cached results. When the cache is full, other permissions are reviewed on every request.
const CACHE_CAPACITY: usize = 16_384;

/// The timeout of a SubjectAccessReview.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(5);

/// An RBAC permission: a verb on objects of one resource.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RbacPermission {
    /// `get`, `list`, `update`, `impersonate`.
    pub verb: &'static str,
    /// The API group; empty for the core.
    pub group: Cow<'static, str>,
    /// The resource, in the plural, with any subresource: `pods/log`.
    pub resource: Cow<'static, str>,
    /// The namespace; empty for all namespaces, and for cluster-scoped resources.
    pub namespace: String,
    /// The object; empty for all of them.
    pub name: String,
}

impl RbacPermission {
    /// To read one object.
    pub fn get(kind: ExplainKind, namespace: &str, name: &str) -> Self {
        Self::on_object("get", kind.row(), namespace, name)
    }

    /// `verb` on one object of any kind or, if `name` is empty, on all objects in the namespace.
    pub fn on_object(verb: &'static str, kind: ObjectKind, namespace: &str, name: &str) -> Self {
        let key = ObjectKey::new(namespace, name);
        // The name of an extension server's object starts with its real kind and group.
        if kind == ObjectKind::Extension
            && let Some((group, kind, name)) = split_extension_key(&key)
        {
            let kind = GroupVersionKind {
                kind: kind.to_owned(),
                ..GroupVersionKind::default()
            };
            return Self {
                verb,
                group: group.to_owned().into(),
                resource: kind.plural().into(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            };
        }
        Self {
            verb,
            group: kind.names().group.into(),
            resource: kind.names().plural.into(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }
    }

    /// To read all objects of the same resource, in one namespace or (where it is empty) in all.
    #[must_use]
    pub fn list_in(&self, namespace: &str) -> Self {
        Self {
            verb: "list",
            group: self.group.clone(),
            resource: self.resource.clone(),
            namespace: namespace.to_owned(),
            name: String::new(),
        }
    }

    /// To change one object.
    pub fn update(kind: ExplainKind, namespace: &str, name: &str) -> Self {
        Self {
            verb: "update",
            ..Self::get(kind, namespace, name)
        }
    }

    /// To read all objects of a kind, in one namespace or (where it is empty) in all.
    pub fn list(kind: ExplainKind, namespace: &str) -> Self {
        Self::list_of((kind.group(), kind.plural()), namespace)
    }

    /// To read all objects of a resource (API group and plural), in one namespace or (where it is empty) in all.
    pub fn list_of((group, resource): (&'static str, &'static str), namespace: &str) -> Self {
        Self {
            verb: "list",
            group: group.into(),
            resource: resource.into(),
            namespace: namespace.to_owned(),
            name: String::new(),
        }
    }

    /// To list all Secrets of the cluster. Seeing the full xDS configuration is equivalent to that.
    pub fn list_all_secrets() -> Self {
        Self::list_of(("", "secrets"), "")
    }
}

impl fmt::Display for RbacPermission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            verb,
            group,
            resource,
            namespace,
            name,
        } = self;
        write!(f, "{verb} {resource}")?;
        if !group.is_empty() {
            write!(f, ".{group}")?;
        }
        if !name.is_empty() {
            write!(f, " {name}")?;
        }
        match namespace.as_str() {
            "" if name.is_empty() => f.write_str(" in all namespaces"),
            "" => Ok(()),
            namespace => write!(f, " in namespace {namespace}"),
        }
    }
}

/// A pending access review. `Err` is the reason why the review failed.
pub type PendingReview = Pin<Box<dyn Future<Output = Result<bool, String>> + Send>>;

/// Reviews whether a caller has a permission.
pub type AccessReviewer = dyn Fn(Caller, RbacPermission) -> PendingReview + Send + Sync;

/// Cached review results, each with the time of its review.
type ReviewCache = HashMap<(Caller, RbacPermission), (Instant, bool)>;

/// A caching authorizer.
#[derive(Clone)]
pub struct Authorizer {
    review: Arc<AccessReviewer>,
    cached: Arc<Mutex<ReviewCache>>,
}

impl fmt::Debug for Authorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authorizer").finish_non_exhaustive()
    }
}

impl Authorizer {
    /// Authorizes with `review`.
    pub fn new(review: Arc<AccessReviewer>) -> Self {
        Self {
            review,
            cached: Arc::default(),
        }
    }

    /// Authorizes with the API server of `client`.
    pub fn by_api_server(client: Client) -> Self {
        Self::new(Arc::new(move |caller, permission| {
            Box::pin(review_access(client.clone(), caller, permission))
        }))
    }

    /// Whether `caller` has `permission`.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails.
    pub async fn is_allowed(&self, caller: &Caller, permission: &RbacPermission) -> Result<bool, Status> {
        let key = (caller.clone(), permission.clone());
        if let Some(is_allowed) = self.cached(&key) {
            return Ok(is_allowed);
        }
        let is_allowed = (self.review)(caller.clone(), permission.clone()).await.map_err(|why| {
            Status::unavailable(format!(
                "can't check your RBAC permissions: the SubjectAccessReview request to the API server failed: {why}"
            ))
        })?;
        let mut cache = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if cache.len() >= CACHE_CAPACITY {
            cache.retain(|_, (at, _)| at.elapsed() < CACHE_TTL);
        }
        if cache.len() < CACHE_CAPACITY {
            cache.insert(key, (Instant::now(), is_allowed));
        }
        Ok(is_allowed)
    }

    fn cached(&self, key: &(Caller, RbacPermission)) -> Option<bool> {
        let cache = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let (at, is_allowed) = cache.get(key)?;
        (at.elapsed() < CACHE_TTL).then_some(*is_allowed)
    }
}

/// Asks the API server whether `caller` has `permission`.
async fn review_access(client: Client, caller: Caller, permission: RbacPermission) -> Result<bool, String> {
    let reviews: Api<SubjectAccessReview> = Api::all(client);
    let params = PostParams::default();
    let review = access_review(caller, permission);
    match tokio::time::timeout(REVIEW_TIMEOUT, reviews.create(&params, &review)).await {
        Ok(Ok(reviewed)) => Ok(reviewed.status.is_some_and(|status| status.allowed)),
        Ok(Err(error)) => Err(error_text(&error)),
        Err(_) => Err(format!("timed out after {} s", REVIEW_TIMEOUT.as_secs())),
    }
}

/// The SubjectAccessReview for `caller` and `permission`.
fn access_review(caller: Caller, permission: RbacPermission) -> SubjectAccessReview {
    let Caller {
        user,
        uid,
        groups,
        extra,
    } = caller;
    let RbacPermission {
        verb,
        group,
        resource,
        namespace,
        name,
    } = permission;
    let (plural, subresource) = resource.split_once('/').unwrap_or((&resource, ""));
    let non_empty = |text: String| (!text.is_empty()).then_some(text);
    let extra: BTreeMap<String, Vec<String>> = extra.into_iter().collect();
    SubjectAccessReview {
        metadata: ObjectMeta::default(),
        spec: SubjectAccessReviewSpec {
            user: Some(user),
            uid: non_empty(uid),
            groups: Some(groups),
            extra: (!extra.is_empty()).then_some(extra),
            resource_attributes: Some(ResourceAttributes {
                verb: Some(verb.to_owned()),
                group: Some(group.into_owned()),
                resource: Some(plural.to_owned()),
                subresource: non_empty(subresource.to_owned()),
                namespace: non_empty(namespace),
                name: non_empty(name),
                ..ResourceAttributes::default()
            }),
            non_resource_attributes: None,
        },
        status: None,
    }
}

#[cfg(test)]
mod tests {
    use gateway_findings::extension_kind::EXTENSION;
    use gateway_translate::decision::RouteKind;

    use super::*;

    fn eve() -> Caller {
        Caller {
            user: "eve".into(),
            groups: vec!["system:authenticated".into()],
            ..Caller::default()
        }
    }

    #[test]
    fn permission_displays_verb_resource_name_and_namespace() {
        let display = |permission: RbacPermission| permission.to_string();
        let route = RbacPermission::get(ExplainKind::Route(RouteKind::Http), "shop", "checkout");
        assert_eq!(
            display(route),
            "get httproutes.gateway.networking.k8s.io checkout in namespace shop"
        );
        let all = RbacPermission::list(ExplainKind::Route(RouteKind::Http), "");
        assert_eq!(
            display(all),
            "list httproutes.gateway.networking.k8s.io in all namespaces"
        );
        let of_extension = RbacPermission::get(EXTENSION, "shop", "WidgetPolicy.example.com/x");
        assert_eq!(
            display(of_extension.clone()),
            "get widgetpolicies.example.com x in namespace shop"
        );
        assert_eq!(
            display(of_extension.list_in("")),
            "list widgetpolicies.example.com in all namespaces"
        );
        let class = RbacPermission::get(ExplainKind::GatewayClass, "", "eg");
        assert_eq!(display(class), "get gatewayclasses.gateway.networking.k8s.io eg");
    }

    #[test]
    fn access_review_carries_caller_and_resource_attributes() {
        let caller = Caller {
            uid: "7".into(),
            extra: vec![("scopes".into(), vec!["a".into()])],
            ..eve()
        };
        let spec = access_review(
            caller,
            RbacPermission::get(ExplainKind::Route(RouteKind::Http), "shop", "checkout"),
        )
        .spec;
        assert_eq!((spec.user.as_deref(), spec.uid.as_deref()), (Some("eve"), Some("7")));
        assert_eq!(spec.extra.unwrap()["scopes"], ["a"]);
        let attributes = spec.resource_attributes.unwrap();
        assert_eq!(attributes.resource.as_deref(), Some("httproutes"));
        assert_eq!(
            (attributes.namespace.as_deref(), attributes.name.as_deref()),
            (Some("shop"), Some("checkout"))
        );
    }

    #[tokio::test]
    async fn cached_review_applies_only_to_same_caller_and_permission() {
        let review = |caller: Caller, permission: RbacPermission| -> PendingReview {
            Box::pin(async move {
                match permission.namespace.as_str() {
                    "broken" => Err("connection refused".to_owned()),
                    namespace => Ok(caller.user == "eve" && namespace == "shop"),
                }
            })
        };
        let authorizer = Authorizer::new(Arc::new(review));
        let mallory = Caller {
            user: "mallory".into(),
            ..eve()
        };
        let own = RbacPermission::list(ExplainKind::Route(RouteKind::Http), "shop");
        let other = RbacPermission::list(ExplainKind::Route(RouteKind::Http), "bank");
        for _ in 0..2 {
            assert!(authorizer.is_allowed(&eve(), &own).await.unwrap());
            assert!(!authorizer.is_allowed(&eve(), &other).await.unwrap());
            assert!(!authorizer.is_allowed(&mallory, &own).await.unwrap());
        }
        let unknown = authorizer
            .is_allowed(
                &eve(),
                &RbacPermission::list(ExplainKind::Route(RouteKind::Http), "broken"),
            )
            .await
            .unwrap_err();
        assert_eq!(unknown.code(), tonic::Code::Unavailable);
    }

    #[tokio::test]
    async fn full_review_cache_drops_expired_results() {
        let authorizer = Authorizer::new(Arc::new(|_: Caller, _: RbacPermission| -> PendingReview {
            Box::pin(async { Ok(true) })
        }));
        let expired = Instant::now().checked_sub(CACHE_TTL).unwrap();
        let entry = |index: usize| {
            (
                (eve(), RbacPermission::list(ExplainKind::Gateway, &index.to_string())),
                (expired, true),
            )
        };
        authorizer.cached.lock().unwrap().extend((0..CACHE_CAPACITY).map(entry));
        assert!(
            authorizer
                .is_allowed(&eve(), &RbacPermission::list(ExplainKind::Gateway, "shop"))
                .await
                .unwrap()
        );
        assert_eq!(authorizer.cached.lock().unwrap().len(), 1);
    }
}
