//! Where a part of a cluster lives, and its sockets before anybody does.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;

use abstractions::link::Keyring;
use sim_core::kernel::id::NodeId;
use sim_core::sim::AnyEngine;

use super::Drive;
use crate::clock::Clock;
use crate::post::{Post, Waker};
use crate::wire::Bounds;

/// Where a part of a cluster lives.
#[derive(Clone, Debug)]
pub struct Site {
    /// The name of the cluster: datagrams of others fall out.
    pub cluster: String,
    /// The keys that authenticate all datagrams, if a single node runs here. Group sends then use unicast.
    pub keys: Option<Keyring>,
    /// The address of each process, by its number.
    pub addresses: Vec<SocketAddr>,
    /// The address to which group sends go, if they go by IP multicast.
    pub group: Option<SocketAddr>,
    /// Who lives here.
    pub here: BTreeSet<NodeId>,
    /// How large messages and tables may be.
    pub bounds: Bounds,
}

/// The sockets of a part of a cluster, before anybody lives there.
pub struct Bound {
    site: Site,
    post: Post,
}

impl Bound {
    /// Binds the sockets of all who live at `site`. Port 0 stands for any free port.
    ///
    /// # Errors
    /// If a socket cannot be had: the text says which, and why.
    pub fn new(mut site: Site) -> io::Result<Bound> {
        if site.keys.is_some() {
            // A tag is valid for one receiver only.
            site.group = None;
        }
        let local: Vec<(NodeId, SocketAddr)> = site
            .here
            .iter()
            .map(|node| (*node, site.addresses[node.index()]))
            .collect();
        let post = Post::bind(&local, site.group)?;
        for (node, _) in local {
            if let Some(bound) = post.address(node) {
                site.addresses[node.index()] = bound;
            }
        }
        Ok(Bound { site, post })
    }

    /// The address of a process that lives here.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<SocketAddr> {
        self.post.address(node)
    }

    /// Ends the wait of the loop, from another thread or a signal handler.
    #[must_use]
    pub fn waker(&self) -> Waker {
        self.post.waker()
    }

    /// The loop of this engine, by this clock.
    pub fn drive<'a>(self, engine: &'a mut AnyEngine<'static>, clock: Clock) -> Drive<'a> {
        Drive::new(self.site, self.post, engine, clock)
    }
}
