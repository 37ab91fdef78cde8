//! The format of an access log, a header or a body is accepted or rejected in linear time.

#![no_main]

#[path = "../../../../shared/ir/src/values/cel.rs"]
mod cel;
#[path = "../../../../shared/ir/src/values/formatter_commands.rs"]
mod formatter_commands;
#[expect(dead_code, reason = "CEL only checks the syntax of its patterns")]
#[path = "../../../../shared/ir/src/values/re2.rs"]
mod re2;
#[path = "../../../../shared/ir/src/values/substitution_format.rs"]
mod substitution_format;
#[path = "../../../../shared/ir/src/values/unicode_groups.rs"]
mod unicode_groups;

use gateway_fuzz::sometimes_enlarged;
use substitution_format::{SubstitutionFormat, cel_expressions, check_body_format, check_log_format};

libfuzzer_sys::fuzz_target!(|input: &str| {
    let text = sometimes_enlarged(input, 1000);
    let log = check_log_format(&text);
    let header = SubstitutionFormat::new(&*text);
    let expressions = cel_expressions(&text);
    assert!(expressions.is_empty() || text.contains("CEL") || text.contains("COALESCE"));
    // A body supports only the commands that all formats support.
    if check_body_format(&text).is_ok() {
        assert_eq!(log, Ok(()));
        assert_eq!(header.as_ref().map(SubstitutionFormat::as_str), Ok(&*text));
    }
});
