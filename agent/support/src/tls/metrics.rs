//! Metrics of the control plane's certificates: reloads, and when those in use expire.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::server_config::{TlsFiles, first_expiry, first_overdue};

/// The most days before its expiry that the renewal of a certificate counts as overdue.
const MAX_OVERDUE_DAYS: i64 = 30;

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
    overdue: Family<FileLabels, Gauge>,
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
        let help = "Unix time from which the renewal of a certificate of a file in use is overdue";
        registry.register(
            "gateway_control_plane_certificate_overdue_timestamp_seconds",
            help,
            this.overdue.clone(),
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
            for (family, time) in [
                (&self.expiry, first_expiry(pem)),
                (&self.overdue, first_overdue(pem, MAX_OVERDUE_DAYS)),
            ] {
                if let Some(time) = time {
                    family.get_or_create(&FileLabels { file }).set(time);
                } else {
                    family.remove(&FileLabels { file });
                }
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
        params
            .self_signed(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap()
            .pem()
    }

    #[test]
    fn renewal_is_overdue_in_the_last_fifth_of_a_short_lifetime_and_the_last_30_days_of_a_long_one() {
        let mut params = rcgen::CertificateParams::default();
        params.not_before = rcgen::date_time_ymd(2029, 12, 27);
        params.not_after = rcgen::date_time_ymd(2030, 1, 1);
        let five_days = params
            .self_signed(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap()
            .pem();

        let metrics = Metrics::default();
        metrics.with_registry(CertificateMetrics::new).loaded(Some(&TlsFiles {
            certificate: five_days.clone().into_bytes(),
            key: Vec::new(),
            authorities: [five_days, until(2030)].concat().into_bytes(),
        }));
        let text = metrics.encode();
        for (file, days_before) in [("tls.crt", 1), ("ca.crt", 30)] {
            let time = 1_893_456_000_i64 - days_before * 24 * 3600;
            let line =
                format!(r#"gateway_control_plane_certificate_overdue_timestamp_seconds{{file="{file}"}} {time}"#);
            assert!(text.contains(&line), "{line} is not in\n{text}");
        }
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
