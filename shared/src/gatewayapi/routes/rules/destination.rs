//! A backendRef of a route as a part of the rule's destination: with name, weight and filters of its own.

use std::sync::Arc;

use crate::gatewayapi::backends::{self, Target};
use crate::gatewayapi::decision::RouteFault;
use crate::gatewayapi::routes::filters::of_backend as filters;
use crate::gatewayapi::routes::scope::Scope;
use crate::ir::destination::DestinationSetting;

/// A translated backendRef.
#[derive(Clone, Debug, PartialEq)]
pub struct Destination {
    /// The setting; name and weight alone where there is a fault.
    pub setting: DestinationSetting,
    /// Why the reference can't be used. The path is relative to the reference.
    pub fault: Option<RouteFault>,
}

/// The setting `name` for a backendRef. With weight 0 it has only a name and a weight.
#[must_use]
pub fn destination(scope: &Scope<'_, '_>, target: &Target<'_>, name: Arc<str>) -> Destination {
    let weight = target.weight.map_or(1, |weight| u32::try_from(weight).unwrap_or(0));
    let bare = DestinationSetting { name, weight: Some(weight), ..DestinationSetting::default() };
    match behind(scope, target) {
        Ok(Some(setting)) => {
            Destination { setting: DestinationSetting { name: bare.name, weight: bare.weight, ..setting }, fault: None }
        }
        Ok(None) => Destination { setting: bare, fault: None },
        Err(fault) => Destination { setting: bare, fault: Some(fault) },
    }
}

fn behind(scope: &Scope<'_, '_>, target: &Target<'_>) -> Result<Option<DestinationSetting>, RouteFault> {
    filters::check_kinds(target.filters)?;
    let Some(setting) = backends::resolve(scope.view, &scope.referrer(), target)? else { return Ok(None) };
    let filters = filters::filters(scope, target.filters)?;
    Ok(Some(DestinationSetting { filters: filters.map(Box::new), ..setting }))
}
