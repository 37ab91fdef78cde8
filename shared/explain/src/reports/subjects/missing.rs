//! Explains a missing object: is it in a broken file, or was another object meant?

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::of_extension_key;
use gateway_documents::similar::similar;

use crate::reports::extension_kind::EXTENSION;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::sources::broken_file_finding as broken_file;
use crate::reports::findings as catalogue;
use crate::reports::fix::Fix;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject};
use crate::reports::shell::ShellCommand;
use crate::reports::words::list;

/// The layers of an object that doesn't exist.
pub(in crate::reports) fn layers(
    context: &ExplainContext<'_>,
    kind: ExplainKind,
    subject: &ReportedObject,
) -> Vec<Layer> {
    let broken = context.sources.faults_of(&subject.kind, &subject.object_key());
    let (summary, findings) = if broken.is_empty() {
        (
            format!("there is no {subject}"),
            vec![not_found(context, kind, subject)],
        )
    } else {
        let findings = broken.iter().map(|fault| broken_file(fault, subject)).collect();
        (format!("{subject} is in an invalid file"), findings)
    };
    let mut layers = vec![Layer::no(LayerName::Attachment, summary, findings)];
    let rest = LayerName::ALL.into_iter().skip(1);
    layers.extend(rest.map(|name| Layer::unknown(name, "there is no such object")));
    layers
}

/// The finding for an object that doesn't exist, with suggestions.
fn not_found(context: &ExplainContext<'_>, kind: ExplainKind, subject: &ReportedObject) -> Finding {
    let finding = catalogue::NO_SUCH_OBJECT.found(subject.clone(), format!("{subject} was not found"));
    let keys = context.visible(kind.plural(), context.outcome.resources.keys(kind.kind()).into_iter());
    let keys: Vec<ObjectKey> = keys
        .into_iter()
        .filter_map(|key| as_named(kind, subject, key))
        .collect();
    let wanted = subject.object_key();
    let elsewhere: Vec<&ObjectKey> = keys.iter().filter(|key| key.name == wanted.name).collect();
    if let Some(key) = elsewhere.first() {
        let suggestions = elsewhere.iter().map(|key| explain_instead(&subject.kind, key));
        return finding
            .fact("seen", format!("{} {key}", subject.kind))
            .fixes(suggestions);
    }
    let near = similar(
        &wanted.name,
        keys.iter()
            .filter(|key| key.namespace == wanted.namespace)
            .map(|key| &*key.name),
    );
    let near = if near.is_empty() {
        similar(&wanted.name, keys.iter().map(|key| &*key.name))
    } else {
        near
    };
    if let Some(key) = near
        .first()
        .and_then(|name| keys.iter().find(|key| &*key.name == *name))
    {
        return finding.fix(explain_instead(&subject.kind, key));
    }
    let seen = if keys.is_empty() {
        context.no_object_message(&subject.kind)
    } else {
        list(keys.iter().map(ToString::to_string), "and")
    };
    finding.fact("seen", seen).fix(catalogue::NO_SUCH_OBJECT.fix)
}

/// The key that users know an object by; `None` if its kind isn't that of `subject`. Extension resources are all one
/// kind internally, so their real kind has to be checked.
fn as_named(kind: ExplainKind, subject: &ReportedObject, key: ObjectKey) -> Option<ObjectKey> {
    if kind != EXTENSION {
        return Some(key);
    }
    let (_, own_kind, name) = of_extension_key(&key)?;
    (own_kind == subject.kind).then(|| ObjectKey::new(&key.namespace, name))
}

/// A "did you mean" fix that runs `explain` on another object.
fn explain_instead(kind: &str, key: &ObjectKey) -> Fix {
    let command = ShellCommand::explain(kind, &key.namespace, &key.name);
    let text = format!("did you mean {kind} {key}? `{command}`");
    Fix {
        text,
        ..Fix::command(command)
    }
}
