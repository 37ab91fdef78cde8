//! Objects as a cluster stores them: with generations, and with the statuses that the agent's code derives and merges.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::live::{LiveAddress, LiveFleet, LiveFleets, LiveService, LiveWorkload};
use gateway_api::status::merge::merge;
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_tests::certificates::{TestCa, config_map, secret};
use gateway_tests::manifests::{file, service};
use gateway_translate::status::object::{HeldFleets, Statuses};
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use serde::Deserialize;
use serde_json::{Value, json};

use super::deployment_tools::{argo_cd, flux};

/// The health of an object, in Argo CD's terms.
#[derive(Clone, Copy, Debug)]
pub(super) enum Health {
    Healthy,
    Progressing,
    Degraded,
}

pub(super) struct Release {
    /// By `KIND/NAME`.
    pub objects: BTreeMap<String, Value>,
    /// The state of the proxies of Gateway `shop/edge`.
    pub fleet: LiveFleet,
}

impl Release {
    /// A valid object of each kind that has a status. None has its status yet.
    pub(super) fn unreconciled() -> Self {
        let mut release = Self {
            objects: BTreeMap::new(),
            fleet: running_fleet(),
        };
        let ca = TestCa::new();
        release.apply(&file(&[
            include_str!("release.yaml"),
            &service("shop", "cart", &[("10.0.0.1", 8080)]),
            &service("shop", "vault", &[("10.0.0.2", 8443)]),
            &service("shop", "starting", &[]),
            &config_map("shop", "ca", &ca),
            &secret("shop", "tls", &ca.certificate("shop.example.com")),
        ]));
        release
    }

    pub(super) fn healthy() -> Self {
        let mut release = Self::unreconciled();
        release.reconcile();
        release
    }

    /// Creates the objects of `manifests`.
    pub(super) fn apply(&mut self, manifests: &str) {
        for document in serde_yaml::Deserializer::from_str(manifests) {
            let mut object = Value::deserialize(document).expect("the manifest is YAML");
            let Some(kind) = object["kind"].as_str() else {
                continue;
            };
            let name = object["metadata"]["name"].as_str().expect("the object has a name");
            let key = format!("{kind}/{name}");
            object["metadata"]["generation"] = json!(1);
            self.objects.insert(key, object);
        }
    }

    /// Sets the fields of an object's spec that the YAML `fields` has, and raises its generation.
    pub(super) fn edit(&mut self, name: &str, fields: &str) {
        let object = self.objects.get_mut(name).expect("the object exists");
        let fields: BTreeMap<String, Value> = serde_yaml::from_str(fields).expect("the fields are YAML");
        for (field, value) in fields {
            object["spec"][field] = value;
        }
        let generation = object["metadata"]["generation"].as_i64().expect("a generation");
        object["metadata"]["generation"] = json!(generation + 1);
    }

    /// The healthy release after this edit, with new statuses.
    pub(super) fn edited(name: &str, fields: &str) -> Self {
        let mut release = Self::healthy();
        release.edit(name, fields);
        release.reconcile();
        release
    }

    /// Updates the statuses as the agent's status writer does.
    pub(super) fn reconcile(&mut self) {
        let mut manifests = Vec::new();
        for object in self.objects.values() {
            let mut manifest = object.clone();
            manifest.as_object_mut().expect("an object").remove("status");
            manifests.push(serde_yaml::to_string(&manifest).expect("JSON is YAML"));
        }
        let pipeline = Pipeline::new(&[&manifests.join("---\n")]);
        let output = pipeline.output();
        let live = LiveFleets::from([("shop/edge".into(), self.fleet.clone())]);
        let statuses = Statuses {
            resources: &output.resources,
            config: &output.config,
            translation: &output.translation,
            live: Some(&live),
            held: &HeldFleets::new(),
            served: &output.xds_build_report(),
        };

        for object in self.objects.values_mut() {
            let Some(kind) = object["kind"].as_str().and_then(StatusSubjectKind::named) else {
                continue;
            };
            let field = |name: &str| object["metadata"][name].as_str().unwrap_or_default();
            let key = ObjectKey::new(field("namespace"), field("name"));
            let is_admitted = output.resources.get(kind.names().kind, &key).is_some();
            assert!(is_admitted, "the CRD rejects {object}");

            let desired = statuses.desired_status(&StatusSubject::new(kind, key));
            let controller = &output.config.controller_name;
            let now = "2026-01-01T00:00:00Z";
            if let Some(status) = merge(kind.ownership(), object.get("status"), desired, controller, now) {
                object["status"] = status;
            }
        }
    }

    /// The names of the objects whose kind has a status.
    pub(super) fn names_with_status(&self) -> Vec<String> {
        let mut names = Vec::new();
        for (name, object) in &self.objects {
            if object["kind"].as_str().and_then(StatusSubjectKind::named).is_some() {
                names.push(name.clone());
            }
        }
        names
    }

    /// Asserts the health in both tools, and that Argo CD's message contains `message`.
    #[track_caller]
    pub(super) fn expect(&self, name: &str, health: Health, message: &str) {
        let object = &self.objects[name];
        let in_argo_cd = argo_cd(object);
        assert!(
            in_argo_cd.starts_with(&format!("STATUS: {health:?}\n")) && in_argo_cd.contains(message),
            "{in_argo_cd}\n{object:#}"
        );

        let in_flux = match health {
            Health::Healthy => "Current",
            Health::Degraded => "Failed",
            // CEL can't test whether the variable `status` exists. Flux waits for an unknown status too.
            Health::Progressing if object.get("status").is_none() => "Unknown",
            Health::Progressing => "InProgress",
        };
        assert_eq!(flux(object), in_flux, "{object:#}");
    }

    /// Asserts that the object is healthy although it has a condition of this type.
    #[track_caller]
    pub(super) fn expect_healthy_despite(&self, name: &str, condition: &str) {
        let status = self.objects[name]["status"].to_string();
        assert!(status.contains(&format!(r#""type":"{condition}""#)), "{status}");
        self.expect(name, Health::Healthy, "");
    }
}

fn running_fleet() -> LiveFleet {
    LiveFleet {
        service: Some(LiveService {
            addresses: vec![LiveAddress::Ip("192.0.2.1".to_owned())],
            ..LiveService::default()
        }),
        workload: Some(LiveWorkload {
            desired: 1,
            existing: 1,
            available: 1,
        }),
        ..LiveFleet::default()
    }
}
