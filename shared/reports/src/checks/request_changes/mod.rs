//! Changes of a request on its way to the backend that don't give the request which their author expects.

pub(super) mod headers;
pub(super) mod paths;
