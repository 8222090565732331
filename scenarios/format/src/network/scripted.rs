//! References to individual messages, for scenarios that delay or lose them.

use std::fmt;
use std::str::FromStr;

use kernel::time::SimDuration;

/// A reference to one message. For example, `0->2 Vote #1` is the first `Vote` from node 0 to
/// node 2. The reference stays valid when messages of other kinds or on other channels are added or
/// removed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MessageSelector {
    /// The sender.
    pub from: u32,
    /// The receiver.
    pub to: u32,
    /// The kind of the message or of its link frame. May be empty.
    pub kind: String,
    /// The one-based position among the messages with this sender, receiver and kind.
    pub number: u64,
}

impl fmt::Display for MessageSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}->{} ", self.from, self.to)?;
        if !self.kind.is_empty() {
            write!(f, "{} ", self.kind)?;
        }
        write!(f, "#{}", self.number)
    }
}

impl FromStr for MessageSelector {
    type Err = ();

    fn from_str(text: &str) -> Result<MessageSelector, ()> {
        let (channel, rest) = text.trim().split_once(char::is_whitespace).ok_or(())?;
        let (from, to) = channel.split_once("->").ok_or(())?;
        let (kind, number) = rest.split_once('#').ok_or(())?;
        let number = number.trim().parse().map_err(|_| ())?;
        if number == 0 {
            return Err(());
        }
        Ok(MessageSelector {
            from: from.parse().map_err(|_| ())?,
            to: to.parse().map_err(|_| ())?,
            kind: kind.trim().to_owned(),
            number,
        })
    }
}

/// A message with an extra delay, such as `0->2 Vote #1 by 200ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelayedMessage {
    /// The message to delay.
    pub message: MessageSelector,
    /// The extra delay. [`SimDuration::MAX`] loses the message, and is written as in
    /// `0->2 Vote #1 lost`.
    pub extra_delay: SimDuration,
}

impl fmt::Display for DelayedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.extra_delay {
            SimDuration::MAX => write!(f, "{} lost", self.message),
            delay => write!(f, "{} by {delay}", self.message),
        }
    }
}

impl FromStr for DelayedMessage {
    type Err = ();

    fn from_str(text: &str) -> Result<DelayedMessage, ()> {
        if let Some(message) = text.strip_suffix(" lost") {
            return Ok(DelayedMessage { message: message.parse()?, extra_delay: SimDuration::MAX });
        }
        let (message, by) = text.split_once(" by ").ok_or(())?;
        Ok(DelayedMessage { message: message.parse()?, extra_delay: by.parse().map_err(|_| ())? })
    }
}
