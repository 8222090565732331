//! Optional message properties.
//!
//! As in the content header of AMQP 0-9-1 (§4.2.6), flags mark the parts that are present, so
//! absent parts take no space.

use alloc::vec::Vec;
use core::fmt;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

use super::body::MessageBody;

/// The optional properties of a message. Most messages have none.
#[payload]
pub struct MessageProperties {
    /// The exchange that routes the message. An empty name selects the default exchange.
    pub exchange: Text,
    /// The headers that a `Headers` exchange uses for routing, such as `format=pdf`.
    pub headers: Vec<Text>,
    /// Whether the broker rejects the message if it cannot route it to any queue.
    pub mandatory: bool,
    /// The delivery delay: the time that the message waits in a queue before consumers can receive
    /// it.
    pub delay: SimDuration,
    /// The queue for the reply. Empty unless the message is a request.
    pub reply_to: Text,
    /// The opaque payload.
    #[serde(skip)]
    // `Publish` serializes the body separately, so that an empty body takes no space.
    pub body: MessageBody,
}

impl MessageProperties {
    /// Returns whether any property other than the body is set.
    pub(crate) fn has_metadata(&self) -> bool {
        !self.exchange.as_str().is_empty()
            || !self.headers.is_empty()
            || self.mandatory
            || self.delay > SimDuration::ZERO
            || !self.reply_to.as_str().is_empty()
    }
}

impl Default for MessageProperties {
    fn default() -> Self {
        MessageProperties {
            exchange: Text::from(""),
            headers: Vec::new(),
            mandatory: false,
            delay: SimDuration::ZERO,
            reply_to: Text::from(""),
            body: MessageBody(0),
        }
    }
}

/// Formats the properties that are set, each preceded by a space.
impl fmt::Display for MessageProperties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.exchange.as_str().is_empty() {
            write!(f, " to exchange {}", self.exchange)?;
        }
        for header in &self.headers {
            write!(f, " {header}")?;
        }
        if self.delay > SimDuration::ZERO {
            write!(f, " after {}", self.delay)?;
        }
        if !self.reply_to.as_str().is_empty() {
            write!(f, " reply to {}", self.reply_to)?;
        }
        if self.body > MessageBody(0) {
            write!(f, " of {} bytes", self.body.0)?;
        }
        Ok(())
    }
}

/// Splits a header such as `total=120` into its name and its optional value.
pub fn split_header(header: &Text) -> (&str, Option<&str>) {
    match header.as_str().split_once('=') {
        Some((name, value)) => (name.trim(), Some(value.trim())),
        None => (header.as_str().trim(), None),
    }
}
