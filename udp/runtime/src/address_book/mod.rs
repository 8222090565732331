//! The current addresses of the peers of an event loop.
//!
//! A name is looked up in a thread of its own: while it does not resolve, and while the node sends
//! to a peer that is silent at its addresses. A name can have several addresses, of which the peer
//! listens on one. Datagrams go to all of them until the peer has been heard from one.

mod status;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::thread::{self, Builder};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, bounded};
use kernel::id::NodeId;

use crate::peers::Address;

pub use status::PeerStatus;

/// The silence after which a name is looked up again, and the time between two lookups.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which a starting node waits for its first lookups.
const FIRST_LOOKUP_TIME: Duration = Duration::from_secs(2);
/// The number of addresses that are used of one name.
const CANDIDATES_MAX: usize = 8;

/// A function that returns the addresses of a host name.
type Resolver = fn(&str, u16) -> io::Result<Vec<SocketAddr>>;
type LookupResult = io::Result<Vec<SocketAddr>>;

fn resolve(host: &str, port: u16) -> LookupResult {
    Ok((host, port).to_socket_addrs()?.collect())
}

/// Blocks until an address is no name, or resolves. Calls `on_wait` with the reason before each
/// further attempt.
///
/// # Errors
/// Returns the first error of `on_wait`.
pub fn wait_for_name(
    address: &Address,
    mut on_wait: impl FnMut(io::Error) -> io::Result<()>,
) -> io::Result<()> {
    while let Address::Name(host, port) = address
        && let Err(error) = resolve(host, *port)
    {
        on_wait(error)?;
        thread::park_timeout(LOOKUP_INTERVAL / 4);
    }
    Ok(())
}

/// The addresses of all nodes of a cluster.
pub(crate) struct AddressBook {
    /// The entries, indexed by node id.
    entries: Vec<Entry>,
    /// The nodes whose address is a name.
    named: BTreeSet<usize>,
    /// Whether the sockets use IPv4. It is `None` until the first lookups have ended.
    uses_ipv4: Option<bool>,
    resolver: Resolver,
}

#[derive(Default)]
struct Entry {
    address: Option<Address>,
    /// The IP addresses in ascending order, which is the same on every host.
    candidates: Vec<SocketAddr>,
    /// The candidate from which the peer was last heard, and the time.
    confirmed: Option<(SocketAddr, Instant)>,
    /// The time of the last valid datagram, from any address.
    heard_at: Option<Instant>,
    undecodable: u64,
    lookup: Option<Receiver<LookupResult>>,
    looked_up_at: Option<Instant>,
    lookup_error: Option<String>,
    /// Whether a datagram has been sent since the last lookup.
    is_in_use: bool,
}

impl AddressBook {
    /// Creates the table, and waits briefly for its names.
    pub(crate) fn new(addresses: Vec<Option<Address>>) -> AddressBook {
        AddressBook::with_resolver(addresses, resolve)
    }

    fn with_resolver(addresses: Vec<Option<Address>>, resolver: Resolver) -> AddressBook {
        let entries = addresses.iter().map(|_| Entry::default()).collect();
        let literal = addresses.iter().flatten().find_map(Address::ip);
        let mut book = AddressBook { entries, named: BTreeSet::new(), uses_ipv4: None, resolver };
        for (node, address) in (0..).map(NodeId).zip(addresses) {
            address.into_iter().for_each(|address| book.set(node, address));
        }
        let now = Instant::now();
        book.refresh(now);
        for entry in &mut book.entries {
            entry.await_lookup(FIRST_LOOKUP_TIME.saturating_sub(now.elapsed()), None);
        }
        let mut resolved = book.entries.iter().filter(|it| !it.candidates.is_empty());
        let all_have_ipv4 = resolved.all(|it| it.candidates.iter().any(SocketAddr::is_ipv4));
        book.uses_ipv4 = Some(literal.map_or(all_have_ipv4, |it| it.is_ipv4()));
        for &index in &book.named {
            let entry = &mut book.entries[index];
            if !entry.candidates.is_empty() {
                entry.finish_lookup(Ok(entry.candidates.clone()), book.uses_ipv4);
            }
        }
        book
    }

    pub(crate) const fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the address on which a local node listens: the first of its own that this host has. If
    /// its name resolves to loopback, and a peer may be on another host, it listens on all of them.
    pub(crate) fn local_address(&self, node: NodeId) -> io::Result<SocketAddr> {
        let candidates = &self.entries[node.index()].candidates;
        let is_local = |it: &&SocketAddr| UdpSocket::bind((it.ip(), 0)).is_ok();
        let local = candidates.iter().filter(|_| candidates.len() > 1).find(is_local);
        let error = || io::Error::other(format!("cannot listen as {}", self.status(node)));
        let mut address = local.or(candidates.first()).copied().ok_or_else(error)?;
        // Debian maps a host's own name to 127.0.1.1, while other hosts know it by a real address.
        let is_named = matches!(
            &self.entries[node.index()].address,
            Some(Address::Name(host, _)) if !host.eq_ignore_ascii_case("localhost")
        );
        if address.ip().is_loopback() && is_named && !self.entries.iter().all(Entry::is_loopback) {
            let any: IpAddr = if address.is_ipv4() {
                Ipv4Addr::UNSPECIFIED.into()
            } else {
                Ipv6Addr::UNSPECIFIED.into()
            };
            address.set_ip(any);
        }
        Ok(address)
    }

    /// Sets the address of a node.
    pub(crate) fn set(&mut self, node: NodeId, address: Address) {
        let entry = &mut self.entries[node.index()];
        if entry.address.as_ref() == Some(&address) {
            return;
        }
        match address {
            Address::Ip(_) => self.named.remove(&node.index()),
            Address::Name(..) => self.named.insert(node.index()),
        };
        *entry = Entry {
            candidates: Vec::from_iter(address.ip()),
            address: Some(address),
            heard_at: entry.heard_at,
            undecodable: entry.undecodable,
            ..Entry::default()
        };
    }

    /// Takes the results of the lookups that have ended, and starts those that are due.
    pub(crate) fn refresh(&mut self, now: Instant) {
        for &index in &self.named {
            let entry = &mut self.entries[index];
            entry.await_lookup(Duration::ZERO, self.uses_ipv4);
            let is_old = |at: Instant| now.saturating_duration_since(at) >= LOOKUP_INTERVAL;
            let is_silent = entry.is_in_use && entry.confirmed.is_none_or(|(_, at)| is_old(at));
            let is_due = entry.lookup.is_none() && entry.looked_up_at.is_none_or(is_old);
            if is_due && (is_silent || entry.candidates.is_empty()) {
                entry.start_lookup(self.resolver, now);
            }
        }
    }

    /// Returns the addresses to which a datagram for `node` is about to be sent.
    pub(crate) fn destinations(&mut self, node: NodeId) -> &[SocketAddr] {
        let Some(entry) = self.entries.get_mut(node.index()) else { return &[] };
        entry.is_in_use = true;
        match &entry.confirmed {
            Some((address, _)) => std::slice::from_ref(address),
            None => &entry.candidates,
        }
    }

    /// Returns the node that has this address.
    pub(crate) fn node_at(&self, address: SocketAddr) -> Option<NodeId> {
        let mut entries = (0..).map(NodeId).zip(&self.entries);
        entries.find(|(_, it)| it.candidates.contains(&address)).map(|(node, _)| node)
    }

    /// Returns whether a node has neither an IP address nor a name.
    pub(crate) fn is_empty_slot(&self, node: NodeId) -> bool {
        self.entries.get(node.index()).is_some_and(|it| it.address.is_none())
    }

    /// Notes a valid datagram from a node. Its source can only select among the node's addresses.
    pub(crate) fn on_datagram(&mut self, from: NodeId, source: SocketAddr, now: Instant) {
        if let Some(entry) = self.entries.get_mut(from.index()) {
            entry.heard_at = Some(now);
            if entry.candidates.contains(&source) {
                entry.confirmed = Some((source, now));
            }
        }
    }

    /// Notes a message from a node that the protocol cannot decode.
    pub(crate) fn on_undecodable(&mut self, from: NodeId) {
        if let Some(entry) = self.entries.get_mut(from.index()) {
            entry.undecodable += 1;
        }
    }

    /// Returns the status of a node of the cluster.
    pub(crate) fn status(&self, node: NodeId) -> PeerStatus {
        let entry = &self.entries[node.index()];
        PeerStatus {
            id: node,
            address: entry.address.as_ref().map(Address::to_string),
            resolved: entry.candidates.clone(),
            lookup_error: entry.lookup_error.clone(),
            send_error: None,
            silence: entry.heard_at.map(|at| at.elapsed()),
            undecodable: entry.undecodable,
        }
    }
}

impl Entry {
    /// Returns whether the node is known to be on this host.
    fn is_loopback(&self) -> bool {
        !self.candidates.is_empty()
            && self.candidates.iter().all(|address| address.ip().is_loopback())
    }

    fn start_lookup(&mut self, resolver: Resolver, now: Instant) {
        let Some(Address::Name(host, port)) = self.address.clone() else { return };
        self.looked_up_at = Some(now);
        self.is_in_use = false;
        // The peer may have moved to another of its addresses.
        self.confirmed = None;
        let (sender, receiver) = bounded(1);
        let look_up = move || _ = sender.send(resolver(&host, port));
        match Builder::new().name("lookup".to_owned()).spawn(look_up) {
            Ok(_) => self.lookup = Some(receiver),
            Err(error) => self.lookup_error = Some(error.to_string()),
        }
    }

    /// Takes the result of the current lookup, if it ends within `timeout`.
    fn await_lookup(&mut self, timeout: Duration, uses_ipv4: Option<bool>) {
        if let Some(result) = self.lookup.as_ref().and_then(|it| it.recv_timeout(timeout).ok()) {
            self.lookup = None;
            self.finish_lookup(result, uses_ipv4);
        }
    }

    fn finish_lookup(&mut self, result: LookupResult, uses_ipv4: Option<bool>) {
        let found = match result {
            Ok(found) => BTreeSet::from_iter(found),
            // The peer may still be at its last address.
            Err(error) => return self.lookup_error = Some(error.to_string()),
        };
        let is_usable = |it: &SocketAddr| {
            uses_ipv4.is_none_or(|is_ipv4| it.is_ipv4() == is_ipv4)
                && Address::Ip(*it).check().is_ok()
        };
        self.candidates = found.into_iter().filter(is_usable).take(CANDIDATES_MAX).collect();
        self.confirmed.take_if(|(address, _)| !self.candidates.contains(address));
        let version = if uses_ipv4 == Some(false) { 6 } else { 4 };
        self.lookup_error =
            self.candidates.is_empty().then(|| format!("it has no IPv{version} address"));
    }
}
