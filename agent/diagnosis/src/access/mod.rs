//! Authentication and authorization for the agent's API.
//!
//! [`authentication`] identifies the caller by a client certificate from the cluster's CA, or by a token that the API
//! server accepts. [`authorization`] checks with the API server whether they may read the requested object.
//! Unauthenticated callers only get the version.

pub mod authentication;
pub mod authorization;
pub mod caller;
pub mod client_ca;
pub mod fleets;
pub mod history;
pub mod inspection;
pub mod listing;
pub mod names;
pub mod previewing;
pub mod tracing;
pub mod tunnel;

use gateway_api::kinds::ObjectKind;
use gateway_findings::report::ReportedObject;
use kube::Client;
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Status};

use self::authentication::Authenticator;
use self::authorization::{Authorizer, RbacPermission};
use self::caller::Caller;

/// The API's access control.
#[derive(Clone, Debug)]
pub enum Access {
    /// No authentication.
    Open {
        /// Whether only the agent's own user can connect, and so may see private keys.
        keys: bool,
    },
    /// Callers must authenticate as Kubernetes users and be allowed to read the requested objects.
    Checked {
        /// Authentication.
        authenticator: Authenticator,
        /// Authorization.
        authorizer: Authorizer,
    },
}

/// The sender of a request.
#[derive(Clone, Debug)]
pub enum Requester {
    /// Any caller, when authentication is off.
    Anonymous {
        /// Whether they may see private keys.
        keys: bool,
    },
    /// An authenticated user.
    Authenticated {
        /// Their identity.
        caller: Caller,
        /// Checks their permissions.
        authorizer: Authorizer,
    },
}

impl Access {
    /// Authenticates and authorizes with the API server of `client`.
    pub fn checked(client: &Client) -> Self {
        Self::Checked {
            authenticator: Authenticator::new(client.clone()),
            authorizer: Authorizer::by_api_server(client.clone()),
        }
    }

    /// The sender of a request.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without valid credentials, `PERMISSION_DENIED` when an impersonation isn't allowed.
    pub async fn authenticate(&self, metadata: &MetadataMap, extensions: &Extensions) -> Result<Requester, Status> {
        match self {
            Self::Open { keys } => Ok(Requester::Anonymous { keys: *keys }),
            Self::Checked {
                authenticator,
                authorizer,
            } => {
                let caller = authenticator.identify(metadata, extensions, authorizer).await?;
                Ok(Requester::Authenticated {
                    caller,
                    authorizer: authorizer.clone(),
                })
            }
        }
    }

    /// Whether `requester` is an agent of this control plane, that is, uses our service account.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the agent can't verify its own identity.
    pub async fn is_agent(&self, requester: &Requester) -> Result<bool, Status> {
        match (self, requester) {
            (Self::Open { .. }, _) => Ok(true),
            (Self::Checked { .. }, Requester::Anonymous { .. }) => Ok(false),
            (Self::Checked { authenticator, .. }, Requester::Authenticated { caller, .. }) => {
                let agent = authenticator.own_identity().await?;
                Ok(agent.is_some_and(|agent| agent.user == caller.user))
            }
        }
    }
}

impl Requester {
    /// Whether they have `permission`.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails (fails closed).
    pub async fn may(&self, permission: &RbacPermission) -> Result<bool, Status> {
        match self {
            Self::Anonymous { keys } => Ok(*keys || *permission != RbacPermission::list_all_secrets()),
            Self::Authenticated { caller, authorizer } => authorizer.is_allowed(caller, permission).await,
        }
    }

    /// Whether they may list or get `object`, so that a response may name it. See [`names`].
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails.
    pub async fn may_read(&self, object: &ReportedObject) -> Result<bool, Status> {
        let Some(kind) = ObjectKind::named(&object.kind) else {
            return Ok(false);
        };
        let get = RbacPermission::on_object("get", kind, &object.namespace, &object.name);
        self.may_see(&get, true).await
    }

    /// Whether an object may appear in a list for them: they may list it, or their request names it (`is_named`) and
    /// they may `get` it.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails.
    pub async fn may_see(&self, get: &RbacPermission, is_named: bool) -> Result<bool, Status> {
        if self.may(&get.list_in("")).await? {
            return Ok(true);
        }
        if !get.namespace.is_empty() && self.may(&get.list_in(&get.namespace)).await? {
            return Ok(true);
        }
        Ok(is_named && self.may(get).await?)
    }

    /// Requires `permission`.
    ///
    /// # Errors
    /// `PERMISSION_DENIED`, naming the user and the missing permission.
    pub async fn require(&self, permission: &RbacPermission) -> Result<(), Status> {
        if self.may(permission).await? {
            return Ok(());
        }
        let name = match self {
            Self::Anonymous { keys: _ } => "an unauthenticated client",
            Self::Authenticated { caller, authorizer: _ } => caller.user.as_str(),
        };
        Err(Status::permission_denied(format!(
            "{name} is not allowed to {permission}"
        )))
    }
}

/// The object with this kind and name, for tests.
#[cfg(test)]
fn object(kind: &str, namespace: &str, name: &str) -> ReportedObject {
    ReportedObject {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        generation: None,
        origin: None,
    }
}

#[cfg(test)]
impl Requester {
    /// A user who has exactly the permissions for which `is_allowed` is true.
    fn allowed_if(is_allowed: impl Fn(&RbacPermission) -> bool + Send + Sync + 'static) -> Self {
        let review = move |_: Caller, permission: RbacPermission| -> authorization::PendingReview {
            Box::pin(std::future::ready(Ok(is_allowed(&permission))))
        };
        Self::Authenticated {
            caller: Caller::default(),
            authorizer: Authorizer::new(std::sync::Arc::new(review)),
        }
    }

    /// A user who has exactly the `allowed` permissions, in the form in which they are displayed.
    fn with_permissions(allowed: &'static [&'static str]) -> Self {
        Self::allowed_if(move |permission| allowed.contains(&permission.to_string().as_str()))
    }
}
