//! Counts requests by path. Paths that differ only in an ID share a row.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use gateway_evidence::traffic_counts::Counts;

use super::request::AccessLogRequest;
use crate::traffic::{Latency, PathFlow, per_second};

/// What replaces a segment that looks like an ID.
const ID: &str = "{id}";

/// What replaces the rare segments among many.
const OTHERS: &str = "*";

/// The most segments that are told apart, including the host.
const MAX_DEPTH: usize = 9;

/// A path with more different segments after it than this has the rare ones folded.
const MAX_CHILDREN: usize = 20;

/// How many of those segments are kept at most, and how many requests each of them needs.
const KEPT_CHILDREN: usize = 10;
const MIN_REQUESTS: u64 = 3;

/// A request with its host and the segments of its path.
struct Segmented<'r> {
    request: &'r AccessLogRequest,
    segments: Vec<&'r str>,
}

/// The requests of one row or segment.
#[derive(Default)]
struct Tally {
    counts: Counts,
    /// How often each failure occurred.
    failures: BTreeMap<String, u64>,
}

impl Tally {
    fn add(&mut self, request: &AccessLogRequest) {
        self.counts.total += 1;
        if let Some(milliseconds) = request.milliseconds {
            *self.counts.times.entry(milliseconds).or_default() += 1;
        }
        if !request.has_failed() {
            return;
        }
        if request.is_error() {
            self.counts.failed += 1;
        } else {
            self.counts.refused += 1;
        }
        let failure = match request.status {
            0 => format!("no response {}", request.why()),
            status => format!("{status} {}", request.why()),
        };
        *self.failures.entry(failure.trim_end().to_owned()).or_default() += 1;
    }

    /// Sorts errors first, then other failures, then the busiest.
    const fn rank(&self) -> Reverse<(u64, u64, u64)> {
        Reverse((self.counts.failed, self.counts.refused, self.counts.total))
    }
}

/// One row for each method, host and path of `requests`, which span `milliseconds`. Failing paths come first.
pub fn by_path(requests: &[AccessLogRequest], milliseconds: u64) -> Vec<PathFlow> {
    let with_path = requests.iter().filter(|request| !request.path.is_empty());
    let mut segmented: Vec<Segmented<'_>> = with_path.map(segment).collect();
    for depth in 0..MAX_DEPTH {
        fold_rare_segments(&mut segmented, depth);
    }

    let mut tallies: BTreeMap<(&[&str], &str), Tally> = BTreeMap::new();
    for Segmented { request, segments } in &segmented {
        let row = (segments.as_slice(), request.method.as_str());
        tallies.entry(row).or_default().add(request);
    }
    let mut rows: Vec<_> = tallies.into_iter().collect();
    rows.sort_by_key(|(_, tally)| tally.rank());

    let mut flows = Vec::new();
    for ((segments, method), Tally { counts, failures }) in rows {
        let Some((host, path)) = segments.split_first() else {
            continue;
        };
        let most_frequent = failures.into_iter().max_by_key(|(_, count)| *count);
        flows.push(PathFlow {
            method: method.to_owned(),
            host: (*host).to_owned(),
            path: format!("/{}", path.join("/")),
            count: counts.total,
            per_second: per_second(counts.total, milliseconds),
            client_errors: counts.refused,
            errors: counts.failed,
            latency: Latency::of(&counts),
            failure: most_frequent.map(|(failure, _)| failure),
        });
    }
    flows
}

fn segment(request: &AccessLogRequest) -> Segmented<'_> {
    let path = request.path.strip_prefix('/').unwrap_or(&request.path);
    let mut segments = vec![request.host.as_str()];
    for segment in path.split('/') {
        if segments.len() == MAX_DEPTH {
            segments.push(OTHERS);
            break;
        }
        segments.push(if is_id(segment) { ID } else { segment });
    }
    Segmented { request, segments }
}

/// Whether `segment` is a number, a UUID, a hash or a long token. `v2` and `oauth2` are not.
fn is_id(segment: &str) -> bool {
    let digits = segment.bytes().filter(u8::is_ascii_digit).count();
    let is_number = digits == segment.len();
    let is_hex = segment.len() >= 8 && segment.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    let is_token = segment.len() >= 16 && digits >= 4 && !segment.contains('.');
    digits > 0 && (is_number || is_hex || is_token)
}

/// Where a path continues in many ways at `depth`, keeps the failing and the busy segments, and folds the others.
fn fold_rare_segments<'r>(segmented: &mut [Segmented<'r>], depth: usize) {
    let mut children: BTreeMap<&[&'r str], BTreeMap<&'r str, Tally>> = BTreeMap::new();
    for Segmented { request, segments } in segmented.iter() {
        if let Some((parent, [child, ..])) = segments.split_at_checked(depth) {
            children
                .entry(parent)
                .or_default()
                .entry(*child)
                .or_default()
                .add(request);
        }
    }

    let mut kept: BTreeMap<Vec<&'r str>, BTreeSet<&'r str>> = BTreeMap::new();
    for (parent, tallies) in children {
        if tallies.len() > MAX_CHILDREN {
            kept.insert(parent.to_vec(), notable_segments(&tallies));
        }
    }
    for Segmented { request: _, segments } in segmented {
        if let Some((parent, [child, ..])) = segments.split_at_mut_checked(depth)
            && kept.get(&*parent).is_some_and(|kept| !kept.contains(*child))
        {
            *child = OTHERS;
        }
    }
}

fn notable_segments<'r>(tallies: &BTreeMap<&'r str, Tally>) -> BTreeSet<&'r str> {
    let frequent = tallies.iter().filter(|(_, tally)| tally.counts.total >= MIN_REQUESTS);
    let mut ranked: Vec<(&&str, &Tally)> = frequent.collect();
    ranked.sort_by_key(|(_, tally)| tally.rank());
    ranked
        .iter()
        .take(KEPT_CHILDREN)
        .map(|(segment, _)| **segment)
        .collect()
}

#[cfg(test)]
mod tests {
    use gateway_evidence::cause::Cause;

    use super::*;

    fn request(path: &str, status: u16) -> AccessLogRequest {
        AccessLogRequest {
            status,
            path: path.to_owned(),
            cause: (status >= 500).then_some(Cause::Application),
            ..AccessLogRequest::default()
        }
    }

    #[test]
    fn a_rare_failing_path_comes_first_and_ids_and_many_names_are_folded() {
        let mut requests = vec![request("/checkout", 500); 4];
        for number in 0..100 {
            requests.push(request(&format!("/v2/orders/{number}"), 200));
            requests.push(request(
                &format!("/v2/orders/7c9e6679-7425-40de-944b-{number:012}"),
                200,
            ));
            requests.push(request(&format!("/shoe-{number}"), 200));
        }

        let flows = by_path(&requests, 10_000);
        let rows: Vec<(&str, u64)> = flows.iter().map(|flow| (flow.path.as_str(), flow.count)).collect();
        assert_eq!(rows, [("/checkout", 4), ("/v2/orders/{id}", 200), ("/*", 100)]);
        assert_eq!(flows[0].failure.as_deref(), Some("500 from the backend"));
    }
}
