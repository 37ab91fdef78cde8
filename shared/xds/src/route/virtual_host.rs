//! The parts of a virtual host around its routes.

use std::borrow::Cow;

use gateway_ir::listener::http::HttpListener;

use crate::message::encode::{encode, put_field};
use crate::message::metadata::{MetadataOwner, with_metadata};
use crate::message::pb::matcher::StringMatcher;
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::route::header_matcher::HeaderMatchSpecifier;
use crate::message::pb::route::{HeaderMatcher, VirtualCluster, VirtualHost};
use crate::options::XdsBuildOptions;

/// Field numbers of `VirtualHost`, in wire order.
const NAME: u32 = 1;
const DOMAINS: u32 = 2;

/// What the virtual hosts of one listener have in common.
#[derive(Debug)]
pub(crate) struct VirtualHostTemplate {
    /// The prefix of their names.
    prefix: String,
    /// Encoded metadata, appended to each host.
    metadata: Vec<u8>,
    /// Whether virtual host statistics are enabled.
    has_stats: bool,
}

impl VirtualHostTemplate {
    pub(crate) fn new(listener: &HttpListener, has_stats: bool, options: &XdsBuildOptions) -> Self {
        let prefix = if options.name_scheme_v2 {
            String::new()
        } else {
            format!("{}/", listener.core.name)
        };
        let metadata = with_metadata(
            Vec::new(),
            MetadataOwner::VirtualHost,
            listener.core.metadata.as_deref(),
        );
        Self {
            prefix,
            metadata,
            has_stats,
        }
    }

    /// The fields before the routes. Names have no dots: Envoy splits statistics at them.
    pub(crate) fn head(&self, domain: &str) -> Vec<u8> {
        let mut head = Vec::with_capacity(self.prefix.len() + 2 * domain.len() + 8);
        put_field(
            &mut head,
            NAME,
            format!("{}{}", self.prefix, domain.replace('.', "_")).as_bytes(),
        );
        put_field(&mut head, DOMAINS, domain.as_bytes());
        head
    }

    /// The fields after the routes.
    pub(crate) fn tail(&self, domain: &str) -> Cow<'_, [u8]> {
        if !self.has_stats {
            return Cow::Borrowed(&self.metadata);
        }
        let authority = HeaderMatcher {
            name: ":authority".to_owned(),
            header_match_specifier: Some(HeaderMatchSpecifier::StringMatch(StringMatcher {
                match_pattern: Some(MatchPattern::Prefix(domain.to_owned())),
                ..StringMatcher::default()
            })),
            ..HeaderMatcher::default()
        };
        let cluster = VirtualCluster {
            name: domain.replace('.', "_"),
            headers: vec![authority],
        };
        let mut tail = encode(&VirtualHost {
            virtual_clusters: vec![cluster],
            ..VirtualHost::default()
        });
        tail.extend_from_slice(&self.metadata);
        Cow::Owned(tail)
    }
}
