//! Reads YAML and JSON documents, whatever they describe: limits on their size, typed decoding and field paths.

mod aliases;
pub mod archive_headers;
pub mod field_path;
pub mod field_pattern;
pub mod pointer;
pub mod reading;
pub mod similar;
pub mod yaml;
