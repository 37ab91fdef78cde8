//! `gateway-api`, with the earlier names of renamed items.

// The crate has a module of its own name.
pub use ::gateway_api::*;

#[doc(hidden)]
pub use crate::api as aliases;

pub mod config {
    pub use gateway_api::config::*;

    #[expect(hidden_glob_reexports, dead_code, reason = "not released")]
    enum AgentMode {}
}

pub mod extension_server {
    pub use gateway_api::extension_server::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::HookResponse as Answer;
    #[deprecated]
    #[doc(hidden)]
    pub type Answers = HookResponses;
    #[deprecated]
    #[doc(hidden)]
    pub type Everything = HookResourceTypes;
    #[deprecated]
    #[doc(hidden)]
    pub type Question = HookRequest;
    #[deprecated]
    #[doc(hidden)]
    pub use self::HookRequestId as QuestionId;
    #[deprecated]
    #[doc(hidden)]
    pub type Questions = HookRequests;
}

pub mod isolation {
    pub use gateway_api::isolation::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Rules = IsolationRules;
}

pub mod kubernetes {
    pub use gateway_api::kubernetes::*;

    pub mod metadata {
        pub use gateway_api::kubernetes::metadata::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Refusal = AdmissionError;
    }
}

pub mod raw_object {
    pub use gateway_api::raw_object::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::PolicyTarget as Target;
    #[deprecated]
    #[doc(hidden)]
    pub use self::split_extension_key as of_extension_key;
}

pub mod status {
    pub use gateway_api::status::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::false_condition as fails;
    #[deprecated]
    #[doc(hidden)]
    pub use self::true_condition as holds;
}
