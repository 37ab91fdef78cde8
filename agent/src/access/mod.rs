//! Who asks, and whether they may have the answer.
//!
//! [`authentication`] finds out who it is: by a client certificate of the cluster's authority, or by a token the API server knows.
//! [`rights`] asks the API server whether they may read the object the question is about. Without proof there is no
//! answer but the version.

pub mod authentication;
pub mod caller;
pub mod client_authority;
pub mod listing;
pub mod naming;
pub mod previewing;
pub mod rights;
pub mod running;
pub mod seeing;
pub mod tracing;
pub mod tunnel;

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::explain::report::Subject;
use kube::Client;
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Status};

use self::authentication::Callers;
use self::caller::Caller;
use self::rights::{Right, Rights};

/// Who may ask.
#[derive(Clone, Debug)]
pub enum Access {
    /// Whoever reaches it.
    Open {
        /// Whether that is our own user alone, who may see private keys.
        keys: bool,
    },
    /// Who proves to the cluster's API server to be somebody, and may read what the question is about.
    Checked {
        /// Who they are.
        callers: Callers,
        /// What they may.
        rights: Rights,
    },
}

/// One who asks.
#[derive(Clone, Debug)]
pub enum Visitor {
    /// Nobody is asked who they are.
    Anybody {
        /// Whether they may see private keys.
        keys: bool,
    },
    /// Somebody known.
    Known {
        /// Who it is.
        caller: Caller,
        /// What they may.
        rights: Rights,
    },
}

impl Access {
    /// Checks by the API server of `client`.
    #[must_use]
    pub fn checked(client: &Client) -> Self {
        Self::Checked { callers: Callers::new(client.clone()), rights: Rights::by_api_server(client.clone()) }
    }

    /// Who sent a request.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` when that isn't proven, `PERMISSION_DENIED` when they act as somebody they may not act as.
    pub async fn visitor(&self, metadata: &MetadataMap, extensions: &Extensions) -> Result<Visitor, Status> {
        match self {
            Self::Open { keys } => Ok(Visitor::Anybody { keys: *keys }),
            Self::Checked { callers, rights } => {
                let caller = callers.identify(metadata, extensions, rights).await?;
                Ok(Visitor::Known { caller, rights: rights.clone() })
            }
        }
    }

    /// Whether `visitor` is an agent of our own control plane: it has the account we have.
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
    /// `UNAVAILABLE` when the API server can't be asked: then nobody may anything.
    pub async fn may(&self, right: &Right) -> Result<bool, Status> {
        match self {
            Self::Anybody { keys } => Ok(*keys || *right != Right::every_secret()),
            Self::Known { caller, rights } => rights.has(caller, right).await,
        }
    }

    /// Whether they may get the object that an answer names.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the API server can't be asked.
    pub async fn may_get(&self, object: &Subject) -> Result<bool, Status> {
        let Some(kind) = ObjectKind::named(&object.kind) else { return Ok(false) };
        self.may(&Right::to("get", kind, &object.namespace, &object.name)).await
    }

    /// Whether they may be told of an object that stands among others: they may list it or, where it `is_named` in their question,
    /// `get` it.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the API server can't be asked.
    pub async fn may_see(&self, get: &Right, is_named: bool) -> Result<bool, Status> {
        Ok(self.may(&get.of_all("")).await?
            || (!get.namespace.is_empty() && self.may(&get.of_all(&get.namespace)).await?)
            || (is_named && self.may(get).await?))
    }

    /// Refuses who doesn't have `right`.
    ///
    /// # Errors
    /// `PERMISSION_DENIED` with who they are and what they lack.
    pub async fn needs(&self, right: &Right) -> Result<(), Status> {
        if self.may(right).await? {
            return Ok(());
        }
        let name = match self {
            Self::Anybody { keys: _ } => "whoever reaches this address",
            Self::Known { caller, rights: _ } => caller.user.as_str(),
        };
        Err(Status::permission_denied(format!("{name} may not {right}")))
    }
}
