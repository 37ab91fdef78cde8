//! What the guard of a filter chain depends on.

/// Which filters of a chain can recompute the route. It decides where each protection is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RouteGuard {
    /// The indexes in `PROTECTIONS` of the first and the last such kind.
    pub(super) first: usize,
    pub(super) last: usize,
    /// Whether `filterOrder` moves a protection, so that any of them may come before or after another.
    pub(super) is_reordered: bool,
}
