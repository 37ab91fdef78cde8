//! The released paths below `convert`.

pub mod conversion {
    pub use gateway_convert::conversion::{Conversion, convert};
}

pub mod decisions {
    pub use gateway_convert::decisions::{ID_LENGTH, ReviewableDecision, review};
}

pub mod input {
    pub use gateway_convert::input::{ChartRelease, Input, SelectionError, is_controller_config};
}

pub mod manifests {

    pub mod objects {
        pub use gateway_convert::manifests::objects::Manifest;
    }
}

pub mod options {
    pub use gateway_convert::options::Options;
}

pub mod proof {
    pub use gateway_convert::proof::{Difference, Expectation, Proof, prove, prove_with_progress, translate};

    pub mod outcome {
        pub use gateway_convert::proof::outcome::{
            KnownDifference, Outcome, Prediction, Protections, ServerName, TestRequest,
        };
    }

    pub mod requests {
        pub use gateway_convert::proof::requests::Probe;
    }

    pub mod stand_ins {
        pub use gateway_convert::proof::stand_ins::{StandInCertificate, stand_ins};
    }
}

pub mod report {
    pub use gateway_convert::report::{ConversionReport, ReviewedReport};
}

pub mod summary {
    pub use gateway_convert::summary::{IngressSummary, Note, Notes, Summary, Treatment};
}
