//! Converts Ingresses in the test's own process.

use gateway_api::config::Config;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_convert::conversion::{Conversion, convert};
use gateway_convert::input::{Input, SelectionError};
use gateway_convert::options::Options;
use gateway_convert::proof::stand_ins::StandInCertificate;

use crate::certificates::{CertAndKey, TestCa};

/// The ConfigMap of a controller that allows snippets, and has the defaults otherwise.
pub const CONTROLLER_CONFIG: &str = "apiVersion: v1
kind: ConfigMap
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
data: {allow-snippet-annotations: 'true', annotations-risk-level: Critical}";

/// The conversion of the objects in `documents`. An agent that allows Lua also allows Backends.
///
/// # Errors
/// When they have no Ingress to convert, or don't fit `options`.
///
/// # Panics
/// When they are invalid.
pub fn conversion_of(documents: &[&str], options: &Options) -> Result<Conversion, SelectionError> {
    let mut input = Input::default();
    let settings = Config {
        backend_enabled: options.is_lua_enabled,
        ..Config::default()
    };
    input.set_agent_configuration(&EnvoyGateway::default(), &settings);
    for text in documents {
        input.add_file("input", text, "default").expect("the input is valid");
    }
    convert(&input, options)
}

/// A certificate for the Secrets that the input lacks.
pub fn stand_in_certificate() -> StandInCertificate {
    let CertAndKey { certificate, key } = TestCa::new().certificate("stand-in.invalid");
    StandInCertificate { certificate, key }
}
