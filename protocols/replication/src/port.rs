//! The register port and its consistency guarantees.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;

/// A request to write or read the register: `<r, Write | v>` or `<r, Read>`.
#[payload]
pub enum RegisterOperation<V> {
    /// Writes a value. Completes with [`Reply::Wrote`].
    #[display("Write {_0}")]
    Write(V),
    /// Reads the register. Completes with a [`Reply::Value`] that repeats the ID.
    #[display("{_0}")]
    Read(ReadId),
}

/// The ID of a read, such as `Read 2`. Overlapping reads of one process can complete in any order.
#[payload]
#[display("{}", _0.unpadded())]
pub struct ReadId(pub Text);

impl Default for ReadId {
    fn default() -> ReadId {
        ReadId("Read".into())
    }
}

/// An indication from a register.
///
/// The *content* of a register at a process is a sorted list without duplicates. The list is empty
/// before the first write and normally holds one value. It holds several values (siblings) if the
/// register keeps concurrent writes.
///
/// [`Reply::Changed`] reports every change of the content, including those from local writes. A
/// read normally returns the local content. In a register that queries other processes before it
/// responds, a read can return newer content.
#[payload]
pub enum Reply<V> {
    /// The write of the given value completed. If the local content does not contain the value, the
    /// write had no local effect.
    Wrote(V),
    /// The read with this ID completed and returned this content.
    Value(ReadId, Vec<V>),
    /// The local content changed to these values.
    Changed(Vec<V>),
}

impl<V: fmt::Display> fmt::Display for Reply<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let content = match self {
            Reply::Wrote(value) => return write!(f, "Wrote {value}"),
            Reply::Value(id, content) => write!(f, "{id} returned").map(|()| content)?,
            Reply::Changed(content) => f.write_str("Changed to").map(|()| content)?,
        };
        if content.is_empty() {
            f.write_str(" nothing")?;
        }
        for (index, value) in content.iter().enumerate() {
            write!(f, "{} {value}", if index == 0 { "" } else { " |" })?;
        }
        Ok(())
    }
}

/// The port of a register with value type `V` and guarantee `G`.
///
/// A scenario's workload has the operations `Write("a")` and `Read`. An [`Atomic`] register
/// guarantees `linearizability` and `termination`.
///
/// # Examples
///
/// ```
/// use stormglass::replication::{ReadId, RegisterOperation, Register, Reply};
/// use stormglass::prelude::*;
///
/// let request: Req<Register<u32>> = RegisterOperation::Write(7);
/// assert_eq!(request.to_string(), "Write 7");
///
/// // After concurrent writes, a read can return several siblings.
/// let reply: Ind<Register<u32>> = Reply::Value(ReadId::default(), vec![7, 8]);
/// assert_eq!(reply.to_string(), "Read returned 7 | 8");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Register<V, G = EventuallyConsistent>(PhantomData<fn() -> (V, G)>);

impl<V: Payload, G: Guarantee> Port for Register<V, G> {
    type Request = RegisterOperation<V>;
    type Indication = Reply<V>;
}

/// Eventual consistency: once writes stop, all replicas converge to the same content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventuallyConsistent;

/// A multi-writer, multi-reader atomic register, CGR module 4.3: reads and writes are linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Atomic;

impl Guarantee for EventuallyConsistent {}
impl Guarantee for Atomic {}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString;
    use alloc::vec;

    #[test]
    fn display_lists_all_siblings() {
        assert_eq!(RegisterOperation::Write(7).to_string(), "Write 7");
        assert_eq!(
            Reply::<u8>::Value(ReadId::default(), vec![]).to_string(),
            "Read returned nothing"
        );
        assert_eq!(Reply::Changed(vec![7, 8]).to_string(), "Changed to 7 | 8");
    }
}
