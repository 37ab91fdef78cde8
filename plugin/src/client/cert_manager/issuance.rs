//! How far cert-manager is with a Secret: its Certificate, the latest CertificateRequest, and ACME's Order and Challenges.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;
use gateway_findings::fix::Fix;
use gateway_findings::report::Fact;
use gateway_findings::shell::ShellCommand;
use gateway_plugin_input::exit::Failure;
use kube::ResourceExt as _;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams};
use serde_json::Value;

use crate::cluster::Cluster;

const GROUP: &str = "cert-manager.io";
const ACME_GROUP: &str = "acme.cert-manager.io";

/// The label of the evidence from cert-manager.
pub(super) const ISSUANCE: &str = "issuance";

/// The annotation that numbers the requests of a Certificate.
const REVISION: &str = "cert-manager.io/certificate-revision";

/// Whether cert-manager issues a Secret.
#[derive(Debug)]
pub(super) enum SecretIssuer {
    /// The cluster has no Certificate API.
    NotInstalled,
    /// No Certificate has this `secretName`.
    NoCertificate,
    /// One has.
    CertManager(Issuance),
}

/// What cert-manager reports on a Certificate.
#[derive(Debug, Default)]
pub(super) struct Issuance {
    /// What the last object that isn't ready reports; `None` if nothing is being issued.
    pub(super) problem: Option<String>,
    /// The state of each object.
    pub(super) evidence: Vec<Fact>,
    /// Where to look, the most specific first.
    pub(super) fixes: Vec<Fix>,
}

/// Finds the Certificate of `secret`.
pub(super) async fn issuer_of(cluster: &Cluster, secret: &ObjectKey) -> Result<SecretIssuer, Failure> {
    // Every user may read the discovery API. A list is forbidden even if its kind doesn't exist.
    let discovery = async {
        match cluster.client.list_api_group_resources("cert-manager.io/v1").await {
            Ok(_) => Ok(true),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(false),
            Err(error) => Err(error),
        }
    };
    if !cluster.request("discover the API of cert-manager", discovery).await? {
        return Ok(SecretIssuer::NotInstalled);
    }

    let certificates = list(cluster, GROUP, "Certificate", &secret.namespace).await?;
    let found = certificates
        .iter()
        .find(|certificate| string_at(&certificate.data, "/spec/secretName") == &*secret.name);
    let Some(certificate) = found else {
        return Ok(SecretIssuer::NoCertificate);
    };

    let mut issuance = Issuance::of_certificate(certificate);
    if issuance.problem.is_some()
        && let Err(failure) = issuance.add_request(cluster, certificate).await
    {
        let why = format!("not checked further: {}", failure.short_reason());
        issuance.evidence.push(Fact::new(ISSUANCE, why));
    }
    Ok(SecretIssuer::CertManager(issuance))
}

impl Issuance {
    fn of_certificate(certificate: &DynamicObject) -> Self {
        let mut issuance = Self::default();
        let ready = condition(certificate, "Ready");
        let issuing = condition(certificate, "Issuing");
        // `Issuing` is true during a renewal, false after a failed one, and otherwise absent.
        if issuing.is_none() && ready.is_some_and(is_true) {
            let name = certificate.name_any();
            let namespace = certificate.namespace().unwrap_or_default();
            let renew = ShellCommand::new("cmctl renew").argument(&name).namespace(&namespace);
            let fix = format!("check that cert-manager runs, and let it issue the certificate again: {renew}");
            issuance
                .evidence
                .push(Fact::new(ISSUANCE, format!("Certificate {name}: Ready=True")));
            issuance.fixes.push(fix.into());
            return issuance;
        }

        let state = match (issuing, ready) {
            (Some(failed), _) if !is_true(failed) => describe(failed),
            (_, Some(ready)) if !is_true(ready) => describe(ready),
            (Some(renewing), _) => describe(renewing),
            (None, _) => "it has no status, so check that cert-manager runs".to_owned(),
        };
        issuance.add_unready("Certificate", certificate, &state);

        let issuer_field = |field: &str| string_at(&certificate.data, &format!("/spec/issuerRef/{field}"));
        let kind = match issuer_field("kind") {
            "" => "Issuer",
            kind => kind,
        };
        let issuer = format!("{kind} {}", issuer_field("name"));
        let fix = format!("check that {issuer} exists and is ready");
        issuance.fixes.push(fix.into());
        issuance
    }

    async fn add_request(&mut self, cluster: &Cluster, certificate: &DynamicObject) -> Result<(), Failure> {
        let requests = owned_by(cluster, GROUP, "CertificateRequest", certificate).await?;
        let Some(request) = requests.iter().max_by_key(|request| revision(request)) else {
            return Ok(());
        };
        let ready = condition(request, "Ready");
        // This is the request of the previous certificate, or cert-manager is about to write the Secret.
        if ready.is_some_and(is_true) {
            return Ok(());
        }
        for refusal in ["Denied", "InvalidRequest"] {
            if let Some(found) = condition(request, refusal)
                && is_true(found)
            {
                self.add_unready("CertificateRequest", request, &describe(found));
                return Ok(());
            }
        }
        let state = match ready {
            Some(ready) => describe(ready),
            None if condition(request, "Approved").is_some() => "its issuer hasn't responded".to_owned(),
            None => "it isn't approved yet".to_owned(),
        };
        self.add_unready("CertificateRequest", request, &state);

        for order in owned_by(cluster, ACME_GROUP, "Order", request).await? {
            self.add_acme_object("Order", &order);
            for challenge in owned_by(cluster, ACME_GROUP, "Challenge", &order).await? {
                self.add_acme_object("Challenge", &challenge);
            }
        }
        Ok(())
    }

    fn add_acme_object(&mut self, kind: &str, object: &DynamicObject) {
        let state = string_at(&object.data, "/status/state");
        let reason = string_at(&object.data, "/status/reason");
        if state != "valid" && !reason.is_empty() {
            self.add_unready(kind, object, reason);
        }
    }

    /// Records an object that isn't ready. It explains the objects that were recorded before it.
    fn add_unready(&mut self, kind: &str, object: &DynamicObject, state: &str) {
        let name = object.name_any();
        let command = ShellCommand::new("kubectl describe")
            .argument(&kind.to_lowercase())
            .argument(&name)
            .namespace(&object.namespace().unwrap_or_default());
        let fix = format!("correct what the {kind} reports: {command}");
        let problem = format!("{kind} {name}: {state}");
        self.evidence.push(Fact::new(ISSUANCE, &problem));
        self.problem = Some(problem);
        self.fixes.insert(0, fix.into());
    }
}

/// The objects of a kind in `namespace`; none if the cluster doesn't have the kind.
async fn list(cluster: &Cluster, group: &str, kind: &str, namespace: &str) -> Result<Vec<DynamicObject>, Failure> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind));
    let what = format!("list {}.{group} in namespace {namespace}", resource.plural);
    let api = cluster.objects(&resource, namespace);
    let listing = async {
        match api.list(&ListParams::default()).await {
            Ok(found) => Ok(found.items),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    };
    cluster.request(&what, listing).await
}

async fn owned_by(
    cluster: &Cluster,
    group: &str,
    kind: &str,
    owner: &DynamicObject,
) -> Result<Vec<DynamicObject>, Failure> {
    let uid = owner.uid().unwrap_or_default();
    let mut objects = list(cluster, group, kind, &owner.namespace().unwrap_or_default()).await?;
    objects.retain(|object| object.owner_references().iter().any(|reference| reference.uid == uid));
    Ok(objects)
}

/// The number of a request. One without a valid number sorts first.
fn revision(request: &DynamicObject) -> Option<u64> {
    request.annotations().get(REVISION)?.parse().ok()
}

fn condition<'o>(object: &'o DynamicObject, wanted: &str) -> Option<&'o Value> {
    let conditions = object.data.pointer("/status/conditions")?.as_array()?;
    conditions.iter().find(|found| string_at(found, "/type") == wanted)
}

fn is_true(condition: &Value) -> bool {
    string_at(condition, "/status") == "True"
}

/// `Ready=False (Pending): Referenced "Issuer" not found`.
fn describe(condition: &Value) -> String {
    format!(
        "{}={} ({}): {}",
        string_at(condition, "/type"),
        string_at(condition, "/status"),
        string_at(condition, "/reason"),
        string_at(condition, "/message")
    )
}
