//! Mutated values for one parser. Each is put where a user or a server would put it, and is translated to xDS.

use std::sync::Arc;

use anyhow::ensure;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_agent_controller::externals::discovery;
use gateway_api::config::Config;
use gateway_pipeline as pipeline;
use gateway_resources::externals::Externals;
use gateway_resources::{Resources, decode};
use gateway_tests::certificates::{CertAndKey, TestCa};
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_tests::rng::SeededRng;
use gateway_tests::value_fragments::CONDITIONS;
use gateway_translate::status::object::object_statuses;
use gateway_xds::table::XdsResources;
use serde_json::{Value, json};

/// So many inputs that passed are kept to be broken further, if they are no longer than this.
const KEPT: (usize, usize) = (256, 2048);
/// The longest input, in bytes.
const MAX_INPUT_BYTES: usize = 64 << 10;
/// What means something to one parser or another, with `|` in between.
const PIECES: &str = "\0|\r|\n| |#|:|é|\u{feff}|\"|\\|\\u0000|\\n|{|}|[|]|,|null|-1|99999999999|=|%|/|/0|/-|~|..|*|[?@|$|@|?|[::1]|:0|-----";

const ISSUER: &str = "https://id.example.com";
const PASSWORDS: &str = "ann:{SHA}0DPiKuNIrrVmD8IUCuw1hQxNqZc=\nan:{SHA}0DPiKuNIrrVmD8IUCuw1hQxNqZc=\r\n";
const EXPRESSION: &str =
    "request.headers['a'].startsWith('b') && !(size(request.path) + 1 in [2, 3u]) ? {'a': 1.5}.a > -1.0 : false";
const DISCOVERED: &str = r#"{"authorization_endpoint":"https://id.example.com/auth?a=b","token_endpoint":"https://id.example.com:8443/token","end_session_endpoint":"https://id.example.com/out"}"#;
const PATCHES: [&str; 2] = [
    r#"[{"op":"add","jsonPath":"..routes[?(@.name =~ 'cart')]","path":"/metadata/filter_metadata/a/b/0","value":{"c":[1]}}]"#,
    r#"[{"op":"copy","from":"/virtual_hosts/0/routes/0","path":"/virtual_hosts/0/routes/-"},{"op":"remove","jsonPath":"$.virtual_hosts[0:1].routes[0,1].name"}]"#,
];

/// What reads values that users or servers send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Parser {
    /// Users and passwords
    Htpasswd,
    /// Keys that tokens are signed with
    Jwks,
    /// What an OpenID Connect issuer says of itself
    Discovery,
    /// JSON patches with JSON paths
    Patches,
    /// Expressions in rules of authorization
    Cel,
    /// Certificates, keys, authorities and lists of revoked certificates
    Pem,
}

/// A value, and the field that holds it.
#[derive(Clone, Debug)]
pub(super) struct Input {
    pub(super) field: &'static str,
    pub(super) bytes: Vec<u8>,
}

/// A parser with all that is around it.
pub(super) struct FuzzTarget {
    parser: Parser,
    base_resources: Resources,
    config: Config,
    good: Vec<Input>,
    kept: Vec<Input>,
}

impl FuzzTarget {
    /// # Errors
    /// When a good value doesn't pass: broken ones would then show nothing.
    pub(super) fn new(parser: Parser) -> anyhow::Result<Self> {
        let route = http_route("cart", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
        let base_resources = decode::manifests(
            "around",
            &file(&[GATEWAY, &route, &service("shop", "cart", &[("10.0.0.1", 80)])]),
        );
        let base_resources = base_resources
            .objects
            .into_iter()
            .map(|decoded| decoded.object)
            .collect();
        let config = Config {
            envoy_patch_policy_enabled: true,
            ..Config::default()
        };
        let good = valid_inputs(parser)
            .into_iter()
            .map(|(field, text)| Input {
                field,
                bytes: text.into(),
            })
            .collect();
        let target = Self {
            parser,
            base_resources,
            config,
            good,
            kept: Vec::new(),
        };
        for input in &target.good {
            ensure!(
                target.served(input).is_some(),
                "{} doesn't pass",
                String::from_utf8_lossy(&input.bytes)
            );
        }
        Ok(target)
    }

    /// One that passed, with some changes.
    pub(super) fn mutated_input(&self, rng: &mut SeededRng) -> Input {
        let from = if self.kept.is_empty() || rng.below(2) == 0 {
            &self.good
        } else {
            &self.kept
        };
        let mut input = rng.pick(from).cloned().unwrap_or(Input {
            field: "",
            bytes: Vec::new(),
        });
        for _ in 0..=rng.below(3) {
            match pem::parse(&input.bytes) {
                // What is inside has parsers of its own.
                Ok(block) if rng.below(4) > 0 => {
                    let mut inside = block.contents().to_vec();
                    damage(&mut inside, rng);
                    input.bytes = pem::encode(&pem::Pem::new(block.tag(), inside)).into();
                }
                _ => damage(&mut input.bytes, rng),
            }
        }
        input
    }

    /// Keeps one that passed, so that changes add up.
    pub(super) fn remember(&mut self, input: &Input, rng: &mut SeededRng) {
        let (most, longest) = KEPT;
        if self.kept.len() == most {
            self.kept.swap_remove(rng.below(most));
        }
        if input.bytes.len() <= longest {
            self.kept.push(input.clone());
        }
    }

    /// The xDS resources for `input`; `None` if a status reports it as invalid.
    pub(super) fn served(&self, input: &Input) -> Option<Arc<XdsResources>> {
        let mut resources = self.base_resources.clone();
        if self.parser == Parser::Discovery {
            let oidc = [(ISSUER.into(), Ok(discovery::endpoints(&input.bytes).ok()?.into()))].into();
            resources.set_externals(Arc::new(Externals {
                oidc,
                ..Externals::default()
            }));
        }
        for object in self.objects(input)? {
            resources.insert(
                decode::manifests(input.field, &object.to_string())
                    .objects
                    .pop()?
                    .object,
            );
        }
        let mut outcome = pipeline::run(&resources, &self.config, &mut pipeline::Cache::default());
        let statuses = object_statuses(
            &resources,
            &self.config,
            &outcome.translation,
            None,
            &outcome.xds_build_report(),
        );
        let is_refused = serde_json::to_string(&statuses).ok()?.contains(r#""reason":"Invalid"#);
        if is_refused {
            return None;
        }
        let (_, snapshot) = outcome.snapshots.pop_first()?;
        Some(snapshot.table)
    }

    /// The objects that have `input` in them, or ask for it.
    fn objects(&self, input: &Input) -> Option<Vec<Value>> {
        let text = String::from_utf8_lossy(&input.bytes);
        let named = json!({"name": "it"});
        let guard = |field: &str, value: Value| policy("SecurityPolicy", json!({field: value}));
        Some(match self.parser {
            Parser::Htpasswd => vec![
                guard("basicAuth", json!({"users": named})),
                secret("infra", "it", [input]),
            ],
            Parser::Jwks => vec![guard(
                "jwt",
                json!({"providers": [{"name": "a", "localJWKS": {"inline": text}}]}),
            )],
            Parser::Cel => vec![guard(
                "authorization",
                json!({"rules": [{"action": "Allow", "cel": text}]}),
            )],
            Parser::Discovery => {
                let keys = ["client-secret", "hmac-secret"].map(|field| Input {
                    field,
                    bytes: field.into(),
                });
                vec![
                    guard(
                        "oidc",
                        json!({"provider": {"issuer": ISSUER}, "clientID": "a", "clientSecret": named}),
                    ),
                    secret("infra", "it", &keys),
                    secret(
                        &self.config.controller_namespace,
                        gateway_api::names::OIDC_HMAC_SECRET,
                        &keys,
                    ),
                ]
            }
            Parser::Patches => {
                let of_type = "type.googleapis.com/envoy.config.route.v3.RouteConfiguration";
                let patch = |operation| json!({"type": of_type, "name": "infra/edge/http", "operation": operation});
                let patches: Value = serde_json::from_str::<Vec<Value>>(&text)
                    .ok()?
                    .into_iter()
                    .map(patch)
                    .collect();
                vec![policy(
                    "EnvoyPatchPolicy",
                    json!({"type": "JSONPatch", "jsonPatches": patches}),
                )]
            }
            Parser::Pem => {
                let listener =
                    json!({"name": "https", "protocol": "HTTPS", "port": 8443, "tls": {"certificateRefs": [named]}});
                let trust = json!({"caCertificateRefs": [named], "crl": {"refs": [named]}});
                vec![
                    json!({
                        "apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway",
                        "metadata": {"name": "edge", "namespace": "infra"},
                        "spec": {"gatewayClassName": "eg", "listeners": [listener]},
                    }),
                    policy("ClientTrafficPolicy", json!({"tls": {"clientValidation": trust}})),
                    secret("infra", "it", self.good.iter().chain([input])),
                ]
            }
        })
    }
}

/// Values that pass, by their field.
fn valid_inputs(parser: Parser) -> Vec<(&'static str, String)> {
    match parser {
        Parser::Htpasswd => vec![(".htpasswd", PASSWORDS.to_owned())],
        Parser::Cel => vec![("cel", EXPRESSION.to_owned())],
        Parser::Discovery => vec![("discovery", DISCOVERED.to_owned())],
        Parser::Patches => PATCHES.map(|patch| ("patches", patch.to_owned())).into(),
        Parser::Jwks => {
            // The generator of the curve.
            let x = "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY";
            let y = "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU";
            let keys = [
                json!({"kty": "RSA", "alg": "RS256", "kid": "a", "n": "wxyz".repeat(43), "e": "AQAB"}),
                json!({"kty": "EC", "alg": "ES256", "crv": "P-256", "x": x, "y": y}),
                json!({"kty": "OKP", "alg": "EdDSA", "crv": "Ed25519", "x": x}),
                json!({"kty": "oct", "alg": "HS256", "k": x}),
            ];
            keys.map(|key| ("jwks", json!({"keys": [key]}).to_string())).into()
        }
        Parser::Pem => {
            let authority = TestCa::new();
            let CertAndKey { certificate, key } = authority.certificate("shop.example.com");
            let own = authority.ca_pem();
            let revoked = authority.crl(&["gone.example.com"]);
            vec![
                ("tls.crt", certificate),
                ("tls.key", key),
                ("ca.crt", own),
                ("ca.crl", revoked),
            ]
        }
    }
}

/// Changes a byte, takes some out, puts some in, or repeats some up to thousands of times.
fn damage(bytes: &mut Vec<u8>, rng: &mut SeededRng) {
    let from = rng.below(bytes.len() + 1);
    let reach = 2 << rng.below(6);
    let to = bytes.len().min(from + rng.below(reach));
    let added: Vec<u8> = match rng.below(6) {
        0 | 1 => {
            if let Some(byte) = bytes.get_mut(from) {
                *byte ^= 1 << rng.below(8);
            }
            return;
        }
        2 => return drop(bytes.drain(from..to)),
        3 => rng
            .pick(&PIECES.split('|').collect::<Vec<_>>())
            .copied()
            .unwrap_or_default()
            .into(),
        4 => rng.text(CONDITIONS).into(),
        _ => bytes
            .get(from..to)
            .unwrap_or_default()
            .repeat(1 << rng.below(13).min(rng.below(13))),
    };
    bytes.splice(from..from, added);
    bytes.truncate(MAX_INPUT_BYTES);
}

/// A policy on the Gateway.
fn policy(kind: &str, mut spec: Value) -> Value {
    if let Some(spec) = spec.as_object_mut() {
        spec.insert(
            "targetRef".to_owned(),
            json!({"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "edge"}),
        );
    }
    let metadata = json!({"name": "it", "namespace": "infra"});
    json!({"apiVersion": "gateway.envoyproxy.io/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
}

/// A Secret with these entries. Of two for one field, the later takes precedence.
fn secret<'i>(namespace: &str, name: &str, entries: impl IntoIterator<Item = &'i Input>) -> Value {
    let data: Value = entries
        .into_iter()
        .map(|input| (input.field, STANDARD.encode(&input.bytes)))
        .collect();
    let metadata = json!({"name": name, "namespace": namespace});
    json!({"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": metadata, "data": data})
}
