//! Stores the certificates of a control plane that runs on a host: one folder per holder, in Envoy Gateway's layout.

use std::path::PathBuf;

use super::generate::{CertificateOwner, random_secret};
use super::plan::ExistingCertificates;
use crate::program::private_files::replace;
use crate::tls::server_config::TlsFiles;

/// The folder of the secret for OIDC, and its file.
const OIDC_FOLDER: &str = "envoy-oidc-hmac";
const OIDC_FILE: &str = "hmac-secret";

/// A folder of certificates.
#[derive(Clone, Debug)]
pub struct CertificateFolder {
    /// The folder, such as `~/.config/envoy-gateway/certs`.
    pub path: PathBuf,
}

impl CertificateFolder {
    /// The existing certificates. Unreadable files count as missing.
    pub fn read(&self) -> ExistingCertificates {
        let read = |holder: CertificateOwner| Some((holder, TlsFiles::read(&self.path.join(holder.secret())).ok()?));
        ExistingCertificates {
            certificates: CertificateOwner::ALL.into_iter().filter_map(read).collect(),
            oidc: self.path.join(OIDC_FOLDER).join(OIDC_FILE).exists(),
        }
    }

    /// Writes one certificate.
    ///
    /// # Errors
    /// When a file can't be written.
    pub fn write(&self, holder: CertificateOwner, material: &TlsFiles) -> anyhow::Result<()> {
        let TlsFiles {
            certificate,
            key,
            authorities,
        } = material;
        let folder = self.path.join(holder.secret());
        replace(&folder, "ca.crt", authorities)?;
        replace(&folder, "tls.key", key)?;
        replace(&folder, "tls.crt", certificate)
    }

    /// The secret for OIDC, if it exists.
    pub fn read_oidc(&self) -> Option<Vec<u8>> {
        std::fs::read(self.path.join(OIDC_FOLDER).join(OIDC_FILE))
            .ok()
            .filter(|key| !key.is_empty())
    }

    /// Makes the secret for OIDC.
    ///
    /// # Errors
    /// When a file can't be written.
    pub fn write_oidc(&self) -> anyhow::Result<()> {
        replace(&self.path.join(OIDC_FOLDER), OIDC_FILE, &random_secret()?)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::time::SystemTime;

    use super::*;
    use crate::certificates::generate::{ControlPlaneLocation, GeneratedCertificates};
    use crate::certificates::plan::plan;

    #[test]
    fn certificates_round_trip_and_key_file_has_mode_0600() {
        let directory = tempfile::tempdir().unwrap();
        let folder = CertificateFolder {
            path: directory.path().join("certs"),
        };
        assert_eq!(folder.read(), ExistingCertificates::default());
        let place = ControlPlaneLocation {
            namespace: "eg".into(),
            dns_domain: "cluster.local".into(),
            local: true,
        };
        let fresh = GeneratedCertificates::generate(&place, SystemTime::now()).unwrap();
        let plan = plan(&folder.read(), &fresh, false, SystemTime::now());
        for (holder, material) in &plan.steps[0].writes {
            folder.write(*holder, material).unwrap();
        }
        folder.write_oidc().unwrap();
        assert_eq!(folder.read().certificates, plan.steps[0].writes);
        assert!(folder.read().oidc);
        let key = std::fs::metadata(folder.path.join("envoy-gateway/tls.key")).unwrap();
        assert_eq!(key.permissions().mode() & 0o777, 0o600);
    }
}
