//! The scenario parameters and layers of `Pbft`.

use base::signature::{DEALER_SECRET, SignatureKeys, SignatureScheme};
use kernel::prelude::*;
use kernel::text::Text;

use super::{Bug, Pbft, Settings};
use crate::replicated_log::ReplicatedLog;
use crate::request_ids::RequestIds;

/// The settings of `Pbft`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(
    view_change = "a replica started a view change because a command was not executed in time",
    view_entered = "a replica entered a new view",
    checkpoint_stable = "a checkpoint became stable, so the log before it can be discarded",
    signature_rejected = "a signature was invalid, or a certificate had too few signatures",
    request_not_supported = "a node received a request for compaction or a membership change, \
        which is not supported",
    pbft_message_rejected = "a node received an unexpected message"
)]
pub struct PbftSettings {
    #[setting(flatten)]
    settings: Settings,
    /// Signature scheme: fast symbolic signatures, or real Ed25519.
    #[setting(name = "signatures", default = Symbolic)]
    scheme: SignatureScheme,
    /// Bug to plant in the protocol.
    bug: Option<Bug>,
}

impl ProtocolSpec for PbftSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Pbft",
        description: "Byzantine fault-tolerant state machine replication",
        messages: MessageComplexity::Approximate("2*n*(n-1) per command"),
        source: "Castro, Liskov 1999",
        layers: &["Pbft"],
        fault_model: FaultModel::Byzantine,
        template: Template {
            workload: &[r#"(at: "1ms", node: 0, do: Append("hello"))"#],
            ..Template::LONG_DEADLINE
        },
        // A replica that a Byzantine node has left behind may never catch up.
        not_guaranteed: &["log_convergence", "quiescent"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = ReplicatedLog<Text>;
    type Links = Authenticated;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        self.settings.quorums.fault_model(nodes).into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let settings = Settings { bug: self.bug, ..self.settings };
        let keys = SignatureKeys::from_dealer_secret(self.scheme, DEALER_SECRET);
        RequestIds::default().over(Pbft::new(settings, keys))
    }
}
