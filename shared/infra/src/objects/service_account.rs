//! The ServiceAccount of a fleet.

use k8s_openapi::api::core::v1::ServiceAccount;

use crate::fleet::FleetSpec;

/// The ServiceAccount of the fleet. Its token is only mounted where a proxy needs it for the xDS server.
pub(crate) fn service_account(fleet: &FleetSpec<'_>) -> ServiceAccount {
    ServiceAccount {
        metadata: fleet.object_meta(Some(&fleet.service_account_name())),
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}
