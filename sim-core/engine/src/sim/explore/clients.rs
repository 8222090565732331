//! Closed-loop clients, each of which waits for a response before its next request.

use kernel::id::NodeId;
use kernel::port_spec::Correlation;

/// The requests of one closed-loop job to one node.
pub(super) struct Group<R> {
    pub(super) node: NodeId,
    pub(super) clients: u32,
    /// The requests, in order.
    pub(super) requests: Vec<R>,
}

/// The progress of the clients of one node. It stays empty if the node has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Clients {
    /// The position of each group of the node, and the number of requests that it has issued.
    issued: Vec<(u32, usize)>,
    /// The number of requests to the current incarnation, which is the default ID of the next one.
    received: u64,
    /// The ID of each request without a response, and its group unless it is from an open loop.
    outstanding: Vec<(u64, Option<u32>)>,
}

impl Clients {
    pub(super) fn new<R>(node: NodeId, groups: &[Group<R>]) -> Clients {
        let own = (0..).zip(groups).filter(|(_, it)| it.node == node);
        Clients { issued: own.map(|(position, _)| (position, 0)).collect(), ..Clients::default() }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.issued.is_empty()
    }

    /// Returns the next request of a group, if one of its clients is ready on this node.
    pub(super) fn next_request<R: Copy>(&self, position: u32, group: &Group<R>) -> Option<R> {
        let (_, issued) = self.issued.iter().find(|it| it.0 == position)?;
        let waiting = self.outstanding.iter().filter(|it| it.1 == Some(position)).count();
        group.requests.get(*issued).copied().take_if(|_| waiting < group.clients as usize)
    }

    /// Records a request of a group, or of an open loop.
    pub(super) fn on_request(&mut self, group: Option<u32>) {
        if self.is_empty() {
            return;
        }
        if let Some((_, issued)) = self.issued.iter_mut().find(|it| Some(it.0) == group) {
            *issued += 1;
        }
        self.outstanding.push((self.received, group));
        self.received += 1;
    }

    pub(super) fn correlate(&mut self, correlation: Correlation) {
        match correlation {
            Correlation::Started(id) => {
                self.outstanding.last_mut().into_iter().for_each(|it| it.0 = id)
            }
            Correlation::Finished(id) => {
                if let Some(position) = self.outstanding.iter().position(|it| it.0 == id) {
                    self.outstanding.remove(position);
                }
            }
            Correlation::FinishedAll(id) => self.outstanding.retain(|request| request.0 != id),
            Correlation::Unsupported => (),
        }
    }

    /// Abandons the requests. The clients continue with their next ones after a restart.
    pub(super) fn on_crash(&mut self) {
        self.received = 0;
        self.outstanding.clear();
    }
}
