//! Links as standalone protocols. The workload sends point-to-point messages, and the checkers
//! verify the link's properties.
//!
//! As with any protocol, the scenario chooses the link implementation. For example, a scenario can
//! use `links: Weaker(..)` to show how a weaker link violates the properties.

use kernel::prelude::*;

use crate::{IdentityLink, PointToPoint};

/// The workload of a new scenario.
const WORKLOAD: &[&str] = &[r#"(every: "2ms", count: 3, node: 1, do: Send(2, "hello"))"#];

/// Declares a protocol without parameters that exposes a link directly.
macro_rules! link {
    ($name:ident, $guarantee:ident, $model:ident, $description:literal, $messages:literal, $source:literal) => {
        #[doc = $description]
        #[derive(Clone, Copy, Debug, macros::Settings)]
        pub struct $name;

        impl ProtocolSpec for $name {
            const INFO: ProtocolInfo = ProtocolInfo {
                name: stringify!($name),
                description: $description,
                messages: MessageComplexity::Approximate($messages),
                source: $source,
                layers: &[],
                fault_model: FaultModel::$model,
                template: Template { workload: WORKLOAD, ..Template::DEFAULT },
                ..ProtocolInfo::DEFAULT
            };
            type Port = PointToPoint<$guarantee>;
            type Links = $guarantee;

            fn instrumentation(&self) -> Instrumentation {
                Instrumentation { tests_links: true, ..Instrumentation::default() }
            }

            fn layers(self, _: NodeId) -> impl Layers<Self> {
                IdentityLink::new().offering()
            }
        }
    };
}

link!(
    FairLossLink,
    FairLoss,
    CrashStop,
    "fair-loss link: may lose, duplicate and reorder",
    "1",
    "CGR 2.1 (module)"
);
link!(
    StubbornLink,
    Stubborn,
    CrashStop,
    "stubborn link: retransmit forever",
    "1 per period",
    "CGR 2.2 (module)"
);
link!(
    ReliableLink,
    Reliable,
    CrashStop,
    "reliable link: exactly-once delivery despite loss",
    "1 + 1 ack",
    "CGR 2.3 (module)"
);
link!(
    LoggedLink,
    Logged,
    CrashRecovery,
    "logged reliable link: survives restarts, replays its last delivery",
    "1 + 1 ack",
    "CGR 2.4 (module)"
);
link!(
    FifoLink,
    Fifo,
    CrashStop,
    "FIFO reliable link: exactly-once delivery in order",
    "1 + 1 ack",
    "CGR 2.11 (algorithm)"
);
link!(
    AuthenticatedLink,
    Authenticated,
    Byzantine,
    "authenticated reliable link: senders cannot be forged",
    "1 + 1 ack",
    "CGR 2.5 (module)"
);
