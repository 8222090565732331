//! IVY: page-based distributed shared memory with write invalidation.
//!
//! Source: the fixed distributed manager algorithm of Li and Hudak 1989, in which the manager of a
//! page keeps its copy set and locks the page until the faulting process confirms the transfer.
//! Page p is managed, and initially owned, by process p mod N. A page has either one writer or any
//! number of readers.
//!
//! * Requires reliable links. Provides sequential consistency.
//! * Cost: an access to a local page takes no message. A read fault takes 4 (`Fault`, `Forward`,
//!   `Page`, `Confirmation`). A write fault takes 4 + 2c, where c is the number of other read
//!   copies besides the owner's. These counts include the messages that a process with several
//!   roles sends to itself.
//! * Fault model: asynchronous, no crashes. A page is unavailable after its owner or its manager
//!   crashes.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use crate::shared_memory::{Access, Completion, SharedMemory};

/// The access that a process has to a page. Each permission includes the earlier ones.
#[payload(Copy)]
#[derive(Display)]
pub enum Permission {
    /// The process has no valid copy.
    Nil,
    /// The process has a read copy.
    Read,
    /// The process has the only copy.
    Write,
}

/// The words of a page that have been written, by address.
type Words = BTreeMap<u32, u64>;

/// A message about a page. The first field is the page number.
#[payload]
pub enum Message {
    /// To the manager: the sender needs this permission.
    #[display("Fault page {_0} for {_1}")]
    Fault(u32, Permission),
    /// From the manager to the copy set: discard the read copy.
    #[display("Invalidate page {_0}")]
    Invalidate(u32),
    /// To the manager: the sender has discarded its read copy.
    #[display("Invalidated page {_0}")]
    Invalidated(u32),
    /// From the manager to the owner: send the page to the given process.
    #[display("Forward page {_0} for {_1} to {_2}")]
    Forward(u32, Permission, NodeId),
    /// From the owner to the faulting process: the permission and the content.
    #[display("Page {_0} for {_1}")]
    Page(u32, Permission, Words),
    /// To the manager: the page has arrived.
    #[display("Confirmation page {_0}")]
    Confirmation(u32),
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Ivy(bug: ..)")]
pub enum Bug {
    /// The manager grants write access without invalidating the read copies, so their holders read
    /// stale values.
    SkipsInvalidation,
}

/// A process's entry for one page (`PTable` in the paper).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PageEntry {
    access: Permission,
    words: Words,
}

/// The manager's entry for one page (`Info` in the paper).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PageInfo {
    owner: NodeId,
    /// The processes other than the owner that have a read copy.
    copy_set: BTreeSet<NodeId>,
    /// The faults in arrival order. The first one holds the page's lock.
    faults: VecDeque<(NodeId, Permission)>,
}

/// One process of the shared memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ivy {
    settings: IvySettings,
    page_table: BTreeMap<u32, PageEntry>,
    info: BTreeMap<u32, PageInfo>,
    /// The pending accesses in program order. The first one is blocked on a page fault.
    accesses: VecDeque<Access>,
}

impl Protocol for Ivy {
    type Offers = SharedMemory;
    type Needs = Link<Message, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(access) => {
                self.accesses.push_back(access);
                if self.accesses.len() == 1 {
                    self.execute(fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
        }
    }
}

impl Ivy {
    /// Executes the pending accesses until one causes a page fault.
    fn execute(&mut self, fx: &mut impl Effects<Self>) {
        while let Some(&access) = self.accesses.front() {
            let page = access.address() / self.settings.page_size;
            let (needed, mark) = match access {
                Access::Read(_) => (Permission::Read, "read_fault"),
                Access::Write(..) => (Permission::Write, "write_fault"),
            };
            let entry = self.entry(page, fx);
            if entry.access < needed {
                fx.mark(mark);
                let manager = manager(page, fx);
                return fx.send(manager, Message::Fault(page, needed));
            }
            fx.indicate(match access {
                Access::Read(address) => {
                    Completion::Value(entry.words.get(&address).copied().unwrap_or(0))
                }
                Access::Write(address, value) => {
                    entry.words.insert(address, value);
                    Completion::Written
                }
            });
            self.accesses.pop_front();
        }
    }

    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        match msg {
            Message::Fault(page, permission) => {
                let faults = &mut self.info(page, fx).faults;
                faults.push_back((from, permission));
                if faults.len() == 1 {
                    self.serve_fault(page, fx);
                }
            }
            Message::Invalidate(page) => {
                self.entry(page, fx).access = Permission::Nil;
                fx.send(from, Message::Invalidated(page));
            }
            Message::Invalidated(page) => {
                let copy_set = &mut self.info(page, fx).copy_set;
                if copy_set.remove(&from) && copy_set.is_empty() {
                    self.serve_fault(page, fx);
                }
            }
            Message::Forward(page, permission, requester) => {
                let entry = self.entry(page, fx);
                entry.access = match permission {
                    Permission::Write => Permission::Nil,
                    _ => Permission::Read,
                };
                fx.send(requester, Message::Page(page, permission, entry.words.clone()));
            }
            Message::Page(page, access, words) => {
                self.page_table.insert(page, PageEntry { access, words });
                let manager = manager(page, fx);
                fx.send(manager, Message::Confirmation(page));
                self.execute(fx);
            }
            Message::Confirmation(page) => {
                let info = self.info(page, fx);
                match info.faults.pop_front() {
                    Some((writer, Permission::Write)) => info.owner = writer,
                    Some((reader, _)) => _ = info.copy_set.insert(reader),
                    None => (),
                }
                self.serve_fault(page, fx);
            }
        }
    }

    /// Forwards the oldest fault on `page` to the owner. A write fault first waits until the copy
    /// set is invalidated.
    fn serve_fault(&mut self, page: u32, fx: &mut impl Effects<Self>) {
        let invalidates = self.settings.bug != Some(Bug::SkipsInvalidation);
        let info = self.info(page, fx);
        let Some(&(requester, permission)) = info.faults.front() else {
            return;
        };
        if permission == Permission::Write {
            info.copy_set.retain(|node| invalidates && *node != requester);
            for reader in &info.copy_set {
                fx.send(*reader, Message::Invalidate(page));
            }
            if !info.copy_set.is_empty() {
                return;
            }
        }
        fx.send(info.owner, Message::Forward(page, permission, requester));
    }

    fn entry(&mut self, page: u32, fx: &mut impl Effects<Self>) -> &mut PageEntry {
        self.page_table.entry(page).or_insert_with(|| PageEntry {
            access: if manager(page, fx) == fx.me() { Permission::Write } else { Permission::Nil },
            words: Words::new(),
        })
    }

    fn info(&mut self, page: u32, fx: &mut impl Effects<Self>) -> &mut PageInfo {
        self.info.entry(page).or_insert_with(|| PageInfo {
            owner: fx.me(),
            copy_set: BTreeSet::new(),
            faults: VecDeque::new(),
        })
    }
}

fn manager(page: u32, fx: &mut impl Effects<Ivy>) -> NodeId {
    NodeId(page % fx.nodes())
}

/// The settings of `Ivy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[marks(
    read_fault = "a node read a page of which it had no copy",
    write_fault = "a node wrote to a page without write access"
)]
pub struct IvySettings {
    /// Page size, in words.
    #[setting(default = 128, range = 1..=1024, vary = [1, 2])]
    page_size: u32,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for IvySettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Ivy",
        description: "page-based distributed shared memory with write invalidation",
        messages: MessageComplexity::Approximate("4 per page fault, +2 per invalidated copy"),
        source: "Li and Hudak 1989",
        layers: &["Ivy"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = SharedMemory;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Ivy {
            settings: self,
            page_table: BTreeMap::new(),
            info: BTreeMap::new(),
            accesses: VecDeque::new(),
        }
    }
}
