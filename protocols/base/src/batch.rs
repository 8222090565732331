//! The size limit of a message that carries a list of items.
//!
//! A fair-loss link drops every message above 64 KiB. A sender that limits only the number of items
//! would retry an oversized batch forever.

use kernel::canonical::nominal_size;
use serde::Serialize;

/// The most bytes of items in one message, unless it has only one. This leaves room for headers,
/// and for a message that forwards the batch.
pub const BATCH_BYTES_MAX: u32 = 32 << 10;

/// Returns the length of the longest prefix of `items` that fits in one message. It includes the
/// first item whatever its size, so that the sender makes progress.
pub fn batch_len<'a, T: Serialize + 'a>(items: impl IntoIterator<Item = &'a T>) -> usize {
    let mut items = items.into_iter().peekable();
    let Some(first) = items.next() else {
        return 0;
    };
    // Most batches have one item, whose size is not needed.
    if items.peek().is_none() {
        return 1;
    }
    let mut bytes = nominal_size(first);
    let fitting = items.take_while(|item| {
        bytes = bytes.saturating_add(nominal_size(item));
        bytes <= BATCH_BYTES_MAX
    });
    1 + fitting.count()
}
