//! Stores the certificates of a control plane that runs on a host: one folder per holder, in Envoy Gateway's layout.

use std::io::ErrorKind;
use std::path::PathBuf;

use anyhow::Context as _;
use gateway_agent_support::program::private_files::replace;
use gateway_agent_support::tls::generate::{CertificateOwner, random_secret};
use gateway_agent_support::tls::server_config::{TlsFiles, TlsFilesError};

use super::plan::ExistingCertificates;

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
    /// The existing certificates. One that lacks a file counts as missing, and with `overwrite` so does an unreadable one.
    ///
    /// # Errors
    /// When a file exists and can't be read.
    pub fn read(&self, overwrite: bool) -> anyhow::Result<ExistingCertificates> {
        let mut existing = ExistingCertificates::default();
        for holder in CertificateOwner::ALL {
            match TlsFiles::read(&self.path.join(holder.secret())) {
                Ok(files) => {
                    existing.certificates.insert(holder, files);
                }
                Err(TlsFilesError::Unreadable { file: _, cause })
                    if overwrite || cause.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error.into()),
            }
        }
        let oidc = self.oidc_file();
        existing.oidc = oidc
            .try_exists()
            .with_context(|| format!("can't read {}", oidc.display()))?;
        Ok(existing)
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

    /// The secret for OIDC; `None` if its file is missing or empty.
    ///
    /// # Errors
    /// When the file exists and can't be read.
    pub fn read_oidc(&self) -> anyhow::Result<Option<Vec<u8>>> {
        let file = self.oidc_file();
        match std::fs::read(&file) {
            Ok(key) if key.is_empty() => Ok(None),
            Ok(key) => Ok(Some(key)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("can't read {}", file.display())),
        }
    }

    /// The secret for OIDC, which is generated first if there is none.
    pub(super) fn read_or_generate_oidc(&self) -> anyhow::Result<Option<Vec<u8>>> {
        if let Some(key) = self.read_oidc()? {
            return Ok(Some(key));
        }
        self.write_oidc()?;
        self.read_oidc()
    }

    fn oidc_file(&self) -> PathBuf {
        self.path.join(OIDC_FOLDER).join(OIDC_FILE)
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

    use gateway_agent_support::tls::generate::{ControlPlaneLocation, GeneratedCertificates};

    use super::*;
    use crate::certificates::plan::plan;

    #[test]
    fn unreadable_certificate_or_oidc_secret_is_an_error_and_not_missing() {
        let directory = tempfile::tempdir().unwrap();
        let folder = CertificateFolder {
            path: directory.path().to_owned(),
        };
        // Even root can't read a link to itself.
        for file in [folder.path.join("envoy/tls.crt"), folder.oidc_file()] {
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::os::unix::fs::symlink(&file, &file).unwrap();
        }

        let error = folder.read(false).unwrap_err().to_string();
        assert!(
            error.contains("can't read") && error.contains("envoy/tls.crt"),
            "{error}"
        );
        assert!(folder.read_or_generate_oidc().is_err());
        assert!(folder.oidc_file().is_symlink(), "the secret was replaced");

        std::fs::remove_file(folder.oidc_file()).unwrap();
        assert_eq!(folder.read(true).unwrap(), ExistingCertificates::default());
    }

    #[test]
    fn certificates_round_trip_and_key_file_has_mode_0600() {
        let directory = tempfile::tempdir().unwrap();
        let folder = CertificateFolder {
            path: directory.path().join("certs"),
        };
        assert_eq!(folder.read(false).unwrap(), ExistingCertificates::default());
        let place = ControlPlaneLocation {
            namespace: "eg".into(),
            dns_domain: "cluster.local".into(),
            local: true,
        };
        let fresh = GeneratedCertificates::generate(&place, SystemTime::now()).unwrap();
        let plan = plan(&folder.read(false).unwrap(), &fresh, false, SystemTime::now());
        for (holder, material) in &plan.steps[0].writes {
            folder.write(*holder, material).unwrap();
        }
        folder.write_oidc().unwrap();
        assert_eq!(folder.read(false).unwrap().certificates, plan.steps[0].writes);
        assert!(folder.read(false).unwrap().oidc);
        let key = std::fs::metadata(folder.path.join("envoy-gateway/tls.key")).unwrap();
        assert_eq!(key.permissions().mode() & 0o777, 0o600);
    }
}
