//! One object of any kind the gateway reads.

use std::sync::Arc;

use crate::kinds::ObjectKind;
use crate::kubernetes::metadata::{Object, ObjectKey, ObjectMeta, manifest};
use crate::raw_object::RawObject;
use crate::unknown_fields::UnknownFields;

/// Generates the enum, its conversions and the accessors common to all kinds.
macro_rules! any_object {
    (built { $($kind:ident: $($type:ident)::+ => $table:ident, $names:expr;)+ } raw $raw:tt) => {
        /// An object of one of the kinds the gateway reads.
        #[derive(Clone, Debug, PartialEq)]
        pub enum AnyObject {
            $(#[doc = concat!("A ", stringify!($kind), ".")] $kind(Arc<crate::$($type)::+>),)+
            /// An object of a kind that is stored as raw JSON.
            Raw(Arc<RawObject>),
        }

        $(impl From<crate::$($type)::+> for AnyObject {
            fn from(object: crate::$($type)::+) -> Self {
                Self::$kind(Arc::new(object))
            }
        })+

        impl From<RawObject> for AnyObject {
            fn from(object: RawObject) -> Self {
                Self::Raw(Arc::new(object))
            }
        }

        impl AnyObject {
            /// Which kind it is.
            pub fn row(&self) -> ObjectKind {
                match self {
                    $(Self::$kind(_) => ObjectKind::$kind,)+
                    Self::Raw(object) => object.id.kind.row(),
                }
            }

            /// The metadata.
            pub fn metadata(&self) -> &ObjectMeta {
                match self {
                    $(Self::$kind(object) => object.metadata(),)+
                    Self::Raw(object) => &object.metadata,
                }
            }

            /// The object with the fields at `paths` recorded as unknown. Policies keep their whole `spec` instead.
            #[must_use]
            pub fn with_unknown_fields(mut self, paths: Vec<String>) -> Self {
                let fields = UnknownFields::new(self.row(), paths);
                match &mut self {
                    $(Self::$kind(object) => Arc::make_mut(object).metadata.unknown_fields = fields,)+
                    Self::Raw(_) => {}
                }
                self
            }

            /// The object, marked as rejected by Envoy. Translation closes what it covers, and its status says why.
            #[must_use]
            pub fn with_rejection(mut self, error: crate::kubernetes::metadata::AdmissionError) -> Self {
                let refused = Some(Box::new(error.clone()));
                match &mut self {
                    $(Self::$kind(object) => Arc::make_mut(object).metadata.refused = refused,)+
                    Self::Raw(policy) => {
                        let policy = Arc::make_mut(policy);
                        policy.metadata.refused = refused;
                        policy.refusals.push(error);
                    }
                }
                self
            }

            /// The identity among objects of the kind.
            pub fn key(&self) -> ObjectKey {
                match self {
                    $(Self::$kind(object) => object.key(),)+
                    Self::Raw(object) => object.id.key.clone(),
                }
            }

            /// The object as a whole manifest, with `apiVersion` and `kind`.
            ///
            /// # Errors
            /// Only where the object holds something JSON cannot express; none of the kinds here does.
            pub fn manifest(&self) -> serde_json::Result<serde_json::Value> {
                match self {
                    $(Self::$kind(object) => manifest(object.as_ref()),)+
                    Self::Raw(object) => Ok(object.manifest()),
                }
            }
        }
    };
}

crate::with_kinds!(any_object);

impl AnyObject {
    /// Kind, as in a manifest.
    pub fn kind(&self) -> &'static str {
        self.row().names().kind
    }

    /// API group; empty for the core group.
    pub fn group(&self) -> &'static str {
        self.row().names().group
    }
}
