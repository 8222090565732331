//! Lets a handler see when its messages will leave a limited uplink, like `SIOCOUTQ` in Linux. A
//! link then starts a retransmission timeout only at that time.

use std::rc::Rc;

use kernel::env::Env;
use kernel::id::NodeId;
use kernel::port::Group;
use kernel::time::{SimDuration, SimTime};

use super::NetworkState;
use super::model::{Bandwidth, NetworkModel};
use crate::sim::value::ErasedValue;

/// The uplink of a node, as it will be once the effects of the current handler are executed.
#[derive(Clone, Debug)]
pub(crate) struct UplinkForecast {
    network: Rc<NetworkModel>,
    limit: Bandwidth,
}

impl UplinkForecast {
    /// Adds the copies of a message of `size` bytes to `env.host.uplink_backlog`.
    #[cold]
    pub(crate) fn add(&self, to: Group, message: &dyn ErasedValue, size: u32, env: &mut Env) {
        let overlay = &self.network.overlay;
        let copies = overlay.count_neighbors(env.me, &to.receivers(env.me, overlay));
        let frames = if self.network.shared_medium { copies.min(1) } else { copies };
        let header_bytes = self.network.header_bytes_of(message);
        let bytes = self.network.packets(size.into(), header_bytes).total_bytes;
        let mut backlog = env.host.uplink_backlog.as_nanos();
        for _ in 0..frames {
            backlog = self.limit.finish_time(0, backlog, bytes).unwrap_or(backlog);
        }
        env.host.uplink_backlog = SimDuration::from_nanos(backlog);
    }
}

impl NetworkState {
    /// Sets `env.host.uplink_backlog` for a handler of `node`. Returns a forecast if its uplink is
    /// limited.
    #[cold]
    pub(crate) fn expose_uplink(
        &self,
        node: NodeId,
        now: SimTime,
        env: &mut Env,
    ) -> Option<UplinkForecast> {
        let busy_until = self.channels.busy_until((node, NodeId::ALL));
        env.host.uplink_backlog =
            SimDuration::from_nanos(busy_until.saturating_sub(now.as_nanos()));
        let limit = self.model.uplinks.of(node)?;
        Some(UplinkForecast { network: Rc::clone(&self.model), limit })
    }
}
