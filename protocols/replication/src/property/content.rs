//! The content of a register in reports.

use alloc::string::String;
use alloc::vec::Vec;

use kernel::port::Payload;
use kernel::summary::summary;

/// Formats the content of a register for a violation message.
pub(super) fn format_content<V: Payload>(content: &[V]) -> String {
    match content {
        [] => "nothing".into(),
        content => {
            let values: Vec<String> = content.iter().map(summary).collect();
            values.join(" | ")
        }
    }
}
