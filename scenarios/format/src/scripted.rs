//! References to individual messages and timers, for scenarios that script deliveries, delays and
//! timeouts.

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

/// A scripted timer expiration, such as `0 election at 150ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptedTimer {
    /// The node that owns the timer.
    pub node: u32,
    /// The timer's name in a trace, or the first word of that name. May be empty.
    pub kind: String,
    /// The firing time, measured from the start of the run.
    pub at: SimDuration,
}

impl fmt::Display for ScriptedTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", self.node)?;
        if !self.kind.is_empty() {
            write!(f, "{} ", self.kind)?;
        }
        write!(f, "at {}", self.at)
    }
}

impl FromStr for ScriptedTimer {
    type Err = ();

    fn from_str(text: &str) -> Result<ScriptedTimer, ()> {
        let (timer, at) = text.rsplit_once(" at ").ok_or(())?;
        let (node, kind) = timer.trim().split_once(' ').unwrap_or((timer.trim(), ""));
        Ok(ScriptedTimer {
            node: node.parse().map_err(|_| ())?,
            kind: kind.trim().to_owned(),
            at: at.parse().map_err(|_| ())?,
        })
    }
}

/// A scripted message delivery, such as `0->2 Vote #1 at 5ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptedDelivery {
    /// The message to deliver.
    pub message: MessageSelector,
    /// The delivery time, measured from the start of the run. If `None`, the network model
    /// determines it.
    pub at: Option<SimDuration>,
}

impl fmt::Display for ScriptedDelivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)?;
        self.at.map_or(Ok(()), |at| write!(f, " at {at}"))
    }
}

impl FromStr for ScriptedDelivery {
    type Err = ();

    fn from_str(text: &str) -> Result<ScriptedDelivery, ()> {
        let (message, at) = match text.split_once(" at ") {
            Some((message, at)) => (message, Some(at.parse().map_err(|_| ())?)),
            None => (text, None),
        };
        let message = message.parse()?;
        Ok(ScriptedDelivery { message, at })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripted_timer_round_trips() {
        for text in ["3 heartbeat at 150ms", "0 at 5ms"] {
            let expiry: ScriptedTimer = text.parse().expect("the timer syntax should be valid");
            assert_eq!(expiry.to_string(), text);
        }
        for text in ["heartbeat at 5ms", "1 heartbeat", "1 heartbeat at noon"] {
            assert_eq!(text.parse::<ScriptedTimer>(), Err(()));
        }
    }
}
