//! Volumes and volume mounts of a fleet's pods.

use k8s_openapi::api::core::v1::{
    ConfigMapVolumeSource, KeyToPath, ProjectedVolumeSource, SecretVolumeSource, ServiceAccountTokenProjection, Volume,
    VolumeMount, VolumeProjection,
};

use crate::fleet::FleetSpec;
use crate::objects::config_map::{CA_CERTIFICATE, CERTIFICATE, TOKEN, TOKEN_FILE, TOKEN_FOLDER, TRUSTED_CA};

/// The Secret with the proxies' certificate and the xDS server's CA, in the control plane's namespace.
const CERTIFICATES: &str = "envoy";
/// Everyone may read, the owner may write.
const MODE: i32 = 0o644;
/// How long a token is valid; the kubelet renews it in time.
const TOKEN_SECONDS: i64 = 3600;

/// The volumes of the fleet's pods; `configured` overrides them by name.
pub(crate) fn volumes(fleet: &FleetSpec<'_>, configured: &[Volume]) -> Vec<Volume> {
    let mut volumes = Vec::new();
    if fleet.in_gateway_namespace {
        volumes.push(token(fleet));
        volumes.push(from_config_map(fleet, "certs", &[CA_CERTIFICATE]));
        volumes.push(from_config_map(fleet, "sds", &[TRUSTED_CA, TOKEN]));
    } else {
        volumes.push(certificates());
        volumes.push(from_config_map(fleet, "sds", &[TRUSTED_CA, CERTIFICATE]));
    }
    merge_by_name(&mut volumes, configured, |volume| &volume.name);
    volumes
}

/// The volume mounts of the Envoy container; `configured` overrides them by name.
pub(super) fn mounts(fleet: &FleetSpec<'_>, configured: &[VolumeMount]) -> Vec<VolumeMount> {
    let mount = |name: &str, path: &str, read_only: bool| VolumeMount {
        name: name.to_owned(),
        mount_path: path.to_owned(),
        read_only: read_only.then_some(true),
        ..VolumeMount::default()
    };
    let mut mounts = vec![mount("certs", "/certs", true), mount("sds", "/sds", false)];
    if fleet.in_gateway_namespace {
        mounts.push(mount("sa-token", TOKEN_FOLDER, true));
    }
    merge_by_name(&mut mounts, configured, |mount| &mount.name);
    mounts
}

/// Replaces items of the same name and appends the rest.
pub(crate) fn merge_by_name<T: Clone>(list: &mut Vec<T>, configured: &[T], name: impl Fn(&T) -> &str) {
    for item in configured {
        match list.iter_mut().find(|existing| name(existing) == name(item)) {
            Some(existing) => existing.clone_from(item),
            None => list.push(item.clone()),
        }
    }
}

fn certificates() -> Volume {
    Volume {
        name: "certs".to_owned(),
        secret: Some(SecretVolumeSource {
            secret_name: Some(CERTIFICATES.to_owned()),
            default_mode: Some(MODE),
            ..SecretVolumeSource::default()
        }),
        ..Volume::default()
    }
}

/// A projected token whose audience is this control plane's xDS server.
fn token(fleet: &FleetSpec<'_>) -> Volume {
    Volume {
        name: "sa-token".to_owned(),
        projected: Some(ProjectedVolumeSource {
            default_mode: Some(MODE),
            sources: Some(vec![VolumeProjection {
                service_account_token: Some(ServiceAccountTokenProjection {
                    path: TOKEN_FILE.to_owned(),
                    audience: Some(fleet.settings.xds_host()),
                    expiration_seconds: Some(TOKEN_SECONDS),
                }),
                ..VolumeProjection::default()
            }]),
        }),
        ..Volume::default()
    }
}

fn from_config_map(fleet: &FleetSpec<'_>, name: &str, keys: &[&str]) -> Volume {
    let item = |key: &&str| KeyToPath {
        key: (*key).to_owned(),
        path: (*key).to_owned(),
        mode: None,
    };
    Volume {
        name: name.to_owned(),
        config_map: Some(ConfigMapVolumeSource {
            name: fleet.name.clone(),
            items: Some(keys.iter().map(item).collect()),
            default_mode: Some(MODE),
            optional: Some(false),
        }),
        ..Volume::default()
    }
}
