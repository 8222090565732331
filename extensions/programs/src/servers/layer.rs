//! The protocol layer of a server or a client. It connects a [`Host`] to the engine.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use kernel::prelude::*;
use kernel::protocol::Hooks;
use macros::payload;

use super::ServersSettings;
use super::host::{Hardware, Host};
use super::transport::Packet;
use crate::maelstrom::MaelstromPort;

/// The effects of a [`Layer`].
pub type Fx<'a> = &'a mut dyn Emit<Layer>;

#[payload(Copy)]
pub enum Timer {
    /// The next deadline of the machine or its program.
    #[display("tick")]
    Tick,
    #[display("tcp")]
    Tcp,
    /// The timeout of the request with this message ID.
    #[display("timeout {_0}")]
    Timeout(u64),
}

/// A node's disk. It only keeps the machine alive between incarnations, because the files are real.
#[payload]
#[derive(Default)]
#[display("a new file system")]
pub struct Volume {
    #[serde(skip)]
    machine: Opaque<Option<Hardware>>,
}

impl Disk for Volume {
    type Write = Volume;

    fn apply(&mut self, write: Volume) {
        *self = write;
    }

    fn waits_for_device(_: &Volume) -> bool {
        false
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Layer {
    settings: Opaque<ServersSettings>,
    host: Opaque<Option<Rc<RefCell<Host>>>>,
}

impl Layer {
    pub const fn new(settings: ServersSettings) -> Layer {
        Layer { settings: Opaque(settings), host: Opaque(None) }
    }
}

impl Protocol for Layer {
    type Offers = MaelstromPort;
    type Needs = Link<Packet, FairLoss>;
    type Timer = Timer;
    type Disk = Volume;

    const IS_OPAQUE: bool = true;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Boot(boot) = &event {
            let hardware = boot.disk.machine.0.clone();
            let host = Host::boot(self.settings.0.clone(), hardware, boot.is_recovery(), fx);
            fx.persist(Volume { machine: Opaque(Some(host.hardware.clone())) });
            self.host.0 = Some(Rc::new(RefCell::new(host)));
        }
        self.host
            .0
            .as_ref()
            .expect("the first event should be `Boot`")
            .borrow_mut()
            .handle(event, fx);
    }

    fn hooks() -> Hooks<Self> {
        Hooks::with_lifecycle_timer(Some(Timer::Tick))
    }

    fn is_tick(timer: Timer) -> bool {
        timer == Timer::Tick
    }
}

/// A value that hashes and comparisons ignore. The engine never forks or compares an opaque layer.
#[derive(Clone, Default)]
struct Opaque<T>(T);

impl<T> fmt::Debug for Opaque<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(opaque)")
    }
}

impl<T> Hash for Opaque<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<T> PartialEq for Opaque<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Opaque<T> {}

impl<T> PartialOrd for Opaque<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Opaque<T> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}
