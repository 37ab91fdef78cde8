//! Converts Ingresses in the test's own process.

use gateway_shared::convert::conversion::{Conversion, convert};
use gateway_shared::convert::input::Input;
use gateway_shared::convert::options::Options;
use gateway_shared::convert::proof::stand_ins::StandInCertificate;

use crate::certificates::{CertAndKey, TestCa};

/// The conversion of `manifests`, with the default options.
///
/// # Panics
/// When the manifests are invalid, or have no Ingress.
pub fn conversion_of(manifests: &str) -> Conversion {
    let mut input = Input::default();
    input
        .add_file("input", manifests, "default")
        .expect("the input is valid");
    convert(&input, &Options::default()).expect("the input has Ingresses")
}

/// A certificate for the Secrets that the input lacks.
pub fn stand_in_certificate() -> StandInCertificate {
    let CertAndKey { certificate, key } = TestCa::new().certificate("stand-in.invalid");
    StandInCertificate { certificate, key }
}
