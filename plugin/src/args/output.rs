//! How an answer is printed: `-o`.

use clap::ValueEnum;

/// The formats of a document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DocumentFormat {
    /// YAML
    Yaml,
    /// JSON, indented
    Json,
}

/// The formats of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Human-readable text
    Table,
    /// Human-readable text with more detail
    Wide,
    /// The report as JSON
    Json,
    /// The report as YAML
    Yaml,
    /// Object names, one per line
    Name,
}

impl Format {
    /// The format of documents that it is.
    pub const fn document(self) -> Option<DocumentFormat> {
        match self {
            Self::Json => Some(DocumentFormat::Json),
            Self::Yaml => Some(DocumentFormat::Yaml),
            Self::Table | Self::Wide | Self::Name => None,
        }
    }
}

/// The least severity that makes a command fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FailOn {
    /// Errors only
    Error,
    /// Errors and warnings
    Warning,
}
