//! The options that scenarios can set, and their translation into foca's configuration.

use foca::Config;
use stormglass::adapter::host;
use stormglass::detectors::{Detector, EventuallyAccurate};
use stormglass::prelude::*;

use crate::Node;

/// Changes to `Config::new_lan`.
#[derive(Clone, Debug, Settings)]
#[marks(renewed_identity = "the node renewed its identity, which stops its timers until a peer \
    addresses the new one")]
pub struct Foca {
    /// Interval between announcements to live members and to down members. Default: 30s and 65s.
    #[setting(positive)]
    announce_every: Option<SimDuration>,
    /// Time until a suspected member is declared down. Default: 4s or more, depending on the
    /// cluster size.
    #[setting(positive, vary = ["2s", "6s"])]
    suspect_to_down_after: Option<SimDuration>,
    /// Time until a down member is forgotten. Default: 24h.
    #[setting(positive, vary = ["15s"])]
    remove_down_after: Option<SimDuration>,
    /// Number of times that an update is sent. Default: depends on the cluster size.
    #[setting(range = 1..=255, vary = [2, 10])]
    max_transmissions: Option<u32>,
    /// Number of members that are asked to probe an unresponsive member.
    #[setting(default = 3, range = 1..=100, vary = [1])]
    num_indirect_probes: u32,
    /// Gossip periodically, instead of only piggybacking updates on probes.
    #[setting(default = true, vary = [false])]
    periodic_gossip: bool,
    /// Apply an empty list of updates after renewing the identity. This workaround restarts foca's
    /// timers.
    #[setting(default = false)]
    pub(crate) reconnect: bool,
    /// A planted integration bug.
    bug: Option<Bug>,
}

#[derive(Clone, Copy, Debug, PartialEq, Settings)]
pub enum Bug {
    /// A node announces itself at startup and never again.
    AnnouncesOnce,
}

impl Foca {
    /// Returns the interval between attempts to join the cluster.
    pub(crate) fn join_interval(&self) -> SimDuration {
        match self.bug {
            Some(Bug::AnnouncesOnce) => SimDuration::MAX,
            None => SimDuration::from_secs(2),
        }
    }

    pub(crate) fn config(&self, nodes: u32) -> Config {
        let mut config = Config::new_lan(nodes.try_into().unwrap());
        if let Some(interval) = self.announce_every {
            let announcements =
                [&mut config.periodic_announce, &mut config.periodic_announce_to_down_members];
            announcements.into_iter().flatten().for_each(|it| it.frequency = interval.into());
        }
        if let Some(time) = self.suspect_to_down_after {
            config.suspect_to_down_after = time.into();
        }
        if let Some(time) = self.remove_down_after {
            config.remove_down_after = Some(time.into());
        }
        if let Some(count) = self.max_transmissions {
            config.max_transmissions = (count as u8).try_into().unwrap();
        }
        config.num_indirect_probes = (self.num_indirect_probes as usize).try_into().unwrap();
        config.periodic_gossip.take_if(|_| !self.periodic_gossip);
        config
    }
}

impl ProtocolSpec for Foca {
    const INFO: ProtocolInfo = ProtocolInfo {
        warning_marks: &["renewed_identity"],
        ..ProtocolInfo::new("Foca", "SWIM membership from foca 2.0")
    };
    type Port = Detector<EventuallyAccurate>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Node>(self)
    }
}
