//! Metrics of the control plane's certificates: reloads, and when those in use expire.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::server_config::{TlsFiles, first_expiry};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FileLabels {
    file: &'static str,
}

/// The metrics. Clones share their values.
#[derive(Clone, Debug, Default)]
pub struct CertificateMetrics {
    reads: Counter,
    errors: Counter,
    expiry: Family<FileLabels, Gauge>,
}

impl CertificateMetrics {
    /// Registers the metrics in `registry`.
    pub fn new(registry: &mut Registry) -> Self {
        let this = Self::default();
        let help = "Attempts to load new or changed certificate files";
        registry.register("certwatcher_read_certificate", help, this.reads.clone());
        let help = "Attempts to load certificate files that failed";
        registry.register("certwatcher_read_certificate_errors", help, this.errors.clone());
        let help = "Unix time at which the first certificate of a file in use expires";
        registry.register(
            "gateway_control_plane_certificate_expiry_timestamp_seconds",
            help,
            this.expiry.clone(),
        );
        this
    }

    /// Records the files that took effect, or with `None` that the previous ones stay in use.
    pub fn loaded(&self, material: Option<&TlsFiles>) {
        self.reads.inc();
        let Some(TlsFiles {
            certificate,
            key: _,
            authorities,
        }) = material
        else {
            self.errors.inc();
            return;
        };
        for (file, pem) in [("tls.crt", certificate), ("ca.crt", authorities)] {
            if let Some(expiry) = first_expiry(pem) {
                self.expiry.get_or_create(&FileLabels { file }).set(expiry);
            } else {
                self.expiry.remove(&FileLabels { file });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;

    /// A certificate that expires at the start of `year`.
    fn until(year: i32) -> String {
        let mut params = rcgen::CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().pem()
    }

    #[test]
    fn the_expiry_is_the_earliest_of_a_file_and_survives_a_failed_reload() {
        let metrics = Metrics::default();
        let certificates = metrics.with_registry(CertificateMetrics::new);
        let authorities = [until(2040), until(2031)].concat().into_bytes();
        certificates.loaded(Some(&TlsFiles {
            certificate: until(2030).into_bytes(),
            key: Vec::new(),
            authorities,
        }));
        certificates.loaded(None);
        let text = metrics.encode();
        for line in [
            r#"gateway_control_plane_certificate_expiry_timestamp_seconds{file="tls.crt"} 1893456000"#,
            r#"gateway_control_plane_certificate_expiry_timestamp_seconds{file="ca.crt"} 1924992000"#,
            "certwatcher_read_certificate_total 2",
            "certwatcher_read_certificate_errors_total 1",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}
