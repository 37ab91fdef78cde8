//! A response that nginx makes itself.

use super::url::{Url, is_hostname, is_plain_path};
use crate::syntax::is_header_value;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    /// `url` is absolute, or a path.
    Redirect { status: u16, url: String, kept: Kept },
    /// A 302 to `url`, with `$1` to `$9` for the groups of the location's path, and with the request's query.
    RedirectByPattern { url: String },
    Respond {
        status: u16,
        body: Option<String>,
        content_type: Option<String>,
    },
    /// It can't be converted, so the request gets 500.
    Closed,
}

/// What of the request a redirect appends to its URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kept {
    Nothing,
    Query,
    PathAndQuery,
}

/// The parts of a URL, as a RequestRedirect filter has them.
pub(crate) struct RedirectParts {
    /// The scheme, host and port; `None` for those of the request.
    pub(crate) origin: Option<Url>,
    /// `None` for that of the request.
    pub(crate) path: Option<String>,
}

impl Reply {
    /// `None` if it can't be converted.
    pub(crate) fn redirect(status: u16, url: &str, kept: Kept) -> Option<Self> {
        let is_fixed = !url.contains('$') && url.chars().all(|c| c.is_ascii_graphic());
        if !is_fixed || url.is_empty() || url.len() > 1024 {
            return None;
        }
        let reply = Self::Redirect {
            status,
            url: url.to_owned(),
            kept,
        };
        // A direct response has a fixed Location, so only a RequestRedirect filter can keep a part of the request.
        if kept != Kept::Nothing && reply.filter_parts().is_none() {
            return None;
        }
        Some(reply)
    }

    /// The redirect to `url` from a location with the expression `path`, if it only keeps the request's path.
    pub(crate) fn redirect_with_same_path(path: &str, url: &str) -> Option<Self> {
        let beginning = path.trim_end_matches('$').strip_suffix("(.*)")?;
        let origin = url.strip_suffix("$1")?.strip_suffix(beginning)?;
        if !beginning
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "/_-".contains(c))
        {
            return None;
        }
        Self::redirect(302, origin, Kept::PathAndQuery)
    }

    pub(crate) const fn status(status: u16) -> Self {
        Self::Respond {
            status,
            body: None,
            content_type: None,
        }
    }

    /// The response of a `return` directive; `None` if it can't be converted.
    pub(crate) fn from_return(arguments: &[&str], content_type: Option<&str>) -> Option<Self> {
        let (status, text) = match arguments {
            [url] if Url::parse(url).is_some() => (302, Some(*url)),
            [status] => (status.parse().ok()?, None),
            [status, text] => (status.parse().ok()?, Some(*text)),
            _ => return None,
        };
        match (status, text) {
            (301..=303 | 307 | 308, Some(url)) => match url.strip_suffix("$request_uri") {
                Some(origin) => Self::redirect(status, origin, Kept::PathAndQuery),
                None => Self::redirect(status, url, Kept::Nothing),
            },
            // nginx closes the connection without a response.
            (444, _) => Some(Self::status(403)),
            (200..=599, body) => Self::respond(status, body, content_type),
            _ => None,
        }
    }

    /// `None` if a direct response can't have this body or content type.
    fn respond(status: u16, body: Option<&str>, content_type: Option<&str>) -> Option<Self> {
        if content_type.is_some_and(|value| !is_header_value(value) || value.contains('%')) {
            return None;
        }
        if body.is_some_and(|body| body.contains(['$', '%']) || body.len() > 4096) {
            return None;
        }
        Some(Self::Respond {
            status,
            body: body.map(str::to_owned),
            content_type: content_type.map(str::to_owned),
        })
    }

    /// The fields of the RequestRedirect filter for it; `None` if it needs a direct response.
    pub(crate) fn filter_parts(&self) -> Option<RedirectParts> {
        let Self::Redirect {
            status: 301..=303 | 307 | 308,
            url,
            kept,
        } = self
        else {
            return None;
        };

        let origin = Url::parse(url);
        if let Some(origin) = &origin
            && (!is_hostname(&origin.host) || origin.host.starts_with('*'))
        {
            return None;
        }

        let written_path = origin.as_ref().map_or(url, |origin| &origin.rest);
        let path = match (kept, written_path.as_str()) {
            (Kept::PathAndQuery, "") => None,
            (Kept::PathAndQuery, _) => return None,
            (_, "") => Some("/".to_owned()),
            (_, path) if is_plain_path(path) => Some(path.to_owned()),
            _ => return None,
        };
        Some(RedirectParts { origin, path })
    }

    pub(crate) const fn denies(&self) -> bool {
        matches!(self, Self::Respond { status: 400.., .. })
    }

    /// Whether Envoy appends the request's query, and nginx doesn't.
    pub(crate) fn adds_query(&self) -> bool {
        matches!(
            self,
            Self::Redirect {
                kept: Kept::Nothing,
                ..
            }
        ) && self.filter_parts().is_some()
    }
}
