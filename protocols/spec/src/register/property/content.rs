//! The content of a register in reports.

use alloc::string::String;
use alloc::vec::Vec;

use sim_core::kernel::port::Payload;
use sim_core::kernel::summary::summary;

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
