//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

#[deprecated]
#[doc(hidden)]
pub use self::hook_response_error as unfit;
#[deprecated]
#[doc(hidden)]
pub type Options = XdsBuildOptions;
#[deprecated]
#[doc(hidden)]
pub type Problem = XdsProblem;
#[deprecated]
#[doc(hidden)]
pub type Cache = XdsBuildCache;
#[deprecated]
#[doc(hidden)]
pub type Draft = DraftXds;
#[deprecated]
#[doc(hidden)]
pub type Translated = TranslatedXds;

pub mod message {
    pub use crate::message::*;

    pub mod json {
        pub use crate::message::json::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::FieldNaming as Naming;
    }
}

pub mod request_log {
    pub use crate::request_log::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::LogClass as Class;
    #[deprecated]
    #[doc(hidden)]
    pub use self::LogStream as Log;
    #[deprecated]
    #[doc(hidden)]
    pub type Line<'l> = RequestLogLine<'l>;
}

pub mod table {
    pub use crate::table::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::XdsResourceChange as Change;
    #[deprecated]
    #[doc(hidden)]
    pub type Table = XdsResources;
    #[deprecated]
    #[doc(hidden)]
    pub type TypeTable = ResourcesOfType;
}
