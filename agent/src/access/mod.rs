//! Authentication and authorization for the agent's API.
//!
//! [`authentication`] identifies the caller by a client certificate from the cluster's CA, or by a token that the API
//! server accepts. [`rights`] checks with the API server whether they may read the requested object. Unauthenticated
//! callers only get the version.

pub mod authentication;
pub mod authorization;
pub mod caller;
pub mod client_ca;
pub mod fleets;
pub mod inspection;
pub mod listing;
pub mod previewing;
pub mod suggestions;
pub mod tracing;
pub mod tunnel;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::reports::report::Subject;
use kube::Client;
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Status};

use self::authentication::Callers;
use self::authorization::{Right, Rights};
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
        callers: Callers,
        /// Authorization.
        rights: Rights,
    },
}

/// The sender of a request.
#[derive(Clone, Debug)]
pub enum Visitor {
    /// Any caller, when authentication is off.
    Anybody {
        /// Whether they may see private keys.
        keys: bool,
    },
    /// An authenticated user.
    Known {
        /// Their identity.
        caller: Caller,
        /// Checks their permissions.
        rights: Rights,
    },
}

impl Access {
    /// Authenticates and authorizes with the API server of `client`.
    pub fn checked(client: &Client) -> Self {
        Self::Checked { callers: Callers::new(client.clone()), rights: Rights::by_api_server(client.clone()) }
    }

    /// The sender of a request.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without valid credentials, `PERMISSION_DENIED` when an impersonation isn't allowed.
    pub async fn visitor(&self, metadata: &MetadataMap, extensions: &Extensions) -> Result<Visitor, Status> {
        match self {
            Self::Open { keys } => Ok(Visitor::Anybody { keys: *keys }),
            Self::Checked { callers, rights } => {
                let caller = callers.identify(metadata, extensions, rights).await?;
                Ok(Visitor::Known { caller, rights: rights.clone() })
            }
        }
    }

    /// Whether `visitor` is an agent of this control plane, that is, uses our service account.
    pub async fn is_agent(&self, visitor: &Visitor) -> bool {
        match (self, visitor) {
            (Self::Open { .. }, _) => true,
            (Self::Checked { .. }, Visitor::Anybody { .. }) => false,
            (Self::Checked { callers, .. }, Visitor::Known { caller, .. }) => {
                callers.ourselves().await.is_some_and(|ourselves| ourselves.user == caller.user)
            }
        }
    }
}

impl Visitor {
    /// Whether they have `right`.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails (fails closed).
    pub async fn may(&self, right: &Right) -> Result<bool, Status> {
        match self {
            Self::Anybody { keys } => Ok(*keys || *right != Right::every_secret()),
            Self::Known { caller, rights } => rights.has(caller, right).await,
        }
    }

    /// Whether they may get an object that a response names.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails.
    pub async fn may_get(&self, object: &Subject) -> Result<bool, Status> {
        let Some(kind) = ObjectKind::named(&object.kind) else { return Ok(false) };
        self.may(&Right::to("get", kind, &object.namespace, &object.name)).await
    }

    /// Whether an object may appear in a list for them: they may list it, or their request names it (`is_named`) and
    /// they may `get` it.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the access review fails.
    pub async fn may_see(&self, get: &Right, is_named: bool) -> Result<bool, Status> {
        Ok(self.may(&get.of_all("")).await?
            || (!get.namespace.is_empty() && self.may(&get.of_all(&get.namespace)).await?)
            || (is_named && self.may(get).await?))
    }

    /// Requires `right`.
    ///
    /// # Errors
    /// `PERMISSION_DENIED`, naming the user and the missing permission.
    pub async fn needs(&self, right: &Right) -> Result<(), Status> {
        if self.may(right).await? {
            return Ok(());
        }
        let name = match self {
            Self::Anybody { keys: _ } => "an unauthenticated client",
            Self::Known { caller, rights: _ } => caller.user.as_str(),
        };
        Err(Status::permission_denied(format!("{name} is not allowed to {right}")))
    }
}
