//! When two IR routes on one listener match exactly the same requests (`RouteRulesOverlap`).

use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::values::RegularExpression;
use xxhash_rust::xxh3::Xxh3;

/// A hash of a route's normalized matches, equal for two routes that match exactly the same requests. With 128 bits,
/// collisions are negligible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct OverlapKey(u128);

/// The overlap key of one IR route. Its traffic policy matters too: a CONNECT upgrade replaces the path match.
pub fn overlap_key(route: &HttpRoute) -> OverlapKey {
    let mut hash = Xxh3::new();
    hash_string(&mut hash, &route.hostname);

    let has_connect_upgrade = route
        .traffic
        .as_ref()
        .is_some_and(|traffic| traffic.has_connect_upgrade());
    if has_connect_upgrade {
        hash.update(b"C");
    } else {
        hash_path(&mut hash, route.path_match.as_ref());
    }

    hash_conditions(&mut hash, &route.header_matches, NameCase::Ignored);
    hash_conditions(&mut hash, &route.query_param_matches, NameCase::Significant);
    hash_conditions(&mut hash, &route.cookie_matches, NameCase::Significant);
    OverlapKey(hash.digest128())
}

/// Whether upper and lower case differ in the name of a condition.
#[derive(Clone, Copy)]
enum NameCase {
    Ignored,
    Significant,
}

/// Hashes a string with a length prefix, so that its end is unambiguous.
fn hash_string(hash: &mut Xxh3, text: &str) {
    hash.update(&text.len().to_le_bytes());
    hash.update(text.as_bytes());
}

/// Hashes a path match. A missing path equals the prefix `/`, and a prefix's trailing slash is ignored.
fn hash_path(hash: &mut Xxh3, path: Option<&StringMatch>) {
    let Some(path) = path else {
        let root = StringMatch {
            prefix: Some("/".to_owned()),
            ..StringMatch::default()
        };
        hash_condition(hash, &root, NameCase::Significant);
        return;
    };

    if let Some(prefix) = &path.prefix
        && prefix != "/"
        && let Some(trimmed) = prefix.strip_suffix('/')
    {
        let without_slash = StringMatch {
            prefix: Some(trimmed.to_owned()),
            ..path.clone()
        };
        hash_condition(hash, &without_slash, NameCase::Significant);
    } else {
        hash_condition(hash, path, NameCase::Significant);
    }
}

/// Hashes conditions of one type. Their order is irrelevant, so their hashes are sorted.
fn hash_conditions(hash: &mut Xxh3, conditions: &[StringMatch], case: NameCase) {
    hash.update(&conditions.len().to_le_bytes());
    if let [only] = conditions {
        hash_condition(hash, only, case);
        return;
    }

    let mut digests = Vec::with_capacity(conditions.len());
    for condition in conditions {
        let mut condition_hash = Xxh3::new();
        hash_condition(&mut condition_hash, condition, case);
        digests.push(condition_hash.digest128());
    }
    digests.sort_unstable();
    for digest in digests {
        hash.update(&digest.to_le_bytes());
    }
}

fn hash_condition(hash: &mut Xxh3, condition: &StringMatch, case: NameCase) {
    let StringMatch {
        name,
        exact,
        prefix,
        suffix,
        safe_regex,
        distinct,
        invert,
    } = condition;
    match case {
        NameCase::Ignored => hash_string(hash, &name.to_ascii_lowercase()),
        NameCase::Significant => hash_string(hash, name),
    }

    let expression = safe_regex.as_ref().map(RegularExpression::as_str);
    for value in [exact.as_deref(), prefix.as_deref(), suffix.as_deref(), expression] {
        match value {
            None => hash.update(&[0]),
            Some(value) => {
                hash.update(&[1]);
                hash_string(hash, value);
            }
        }
    }
    hash.update(&[u8::from(*distinct), u8::from(*invert == Some(true))]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header(name: &str, value: &str) -> StringMatch {
        StringMatch {
            name: name.to_owned(),
            exact: Some(value.to_owned()),
            ..StringMatch::default()
        }
    }

    fn prefix(prefix: &str) -> HttpRoute {
        let path = StringMatch {
            prefix: Some(prefix.to_owned()),
            ..StringMatch::default()
        };
        HttpRoute {
            path_match: Some(path),
            ..HttpRoute::default()
        }
    }

    #[test]
    fn equivalent_matches_have_the_same_overlap_key() {
        assert_eq!(overlap_key(&HttpRoute::default()), overlap_key(&prefix("/")));
        assert_eq!(overlap_key(&prefix("/a")), overlap_key(&prefix("/a/")));
        let with = |headers: Vec<StringMatch>| {
            overlap_key(&HttpRoute {
                header_matches: headers,
                ..prefix("/a")
            })
        };
        assert_eq!(
            with(vec![header("A", "1"), header("b", "2")]),
            with(vec![header("B", "2"), header("a", "1")])
        );
    }

    #[test]
    fn different_matches_have_different_overlap_keys() {
        assert_ne!(overlap_key(&prefix("/a")), overlap_key(&prefix("/b")));
        assert_ne!(
            overlap_key(&prefix("/a")),
            overlap_key(&HttpRoute {
                hostname: "a.com".into(),
                ..prefix("/a")
            })
        );
        let header_route = HttpRoute {
            header_matches: vec![header("a", "1")],
            ..prefix("/a")
        };
        let query_route = HttpRoute {
            query_param_matches: vec![header("a", "1")],
            ..prefix("/a")
        };
        assert_ne!(overlap_key(&header_route), overlap_key(&query_route));
        let upper = HttpRoute {
            query_param_matches: vec![header("A", "1")],
            ..prefix("/a")
        };
        assert_ne!(overlap_key(&query_route), overlap_key(&upper), "parameters have case");
    }
}
