//! Failure detectors. They accept no requests, so their workloads have no operations.

use protocols::detectors::{
    AccrualSettings, Accurate, Detector, EventuallyAccurate, ExcludeOnTimeout, FixedTimeout,
    Heartbeat, HeartbeatMessage, Heartbeats, IncreasingTimeout, InterArrivalModel, MAX_PHI,
    MAX_WINDOW_SIZE, PhiAccrual,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::SimDuration;

use super::crash_detection::PROCESS_DETECTED;
use scenarios::format::{
    Fields, Form, MarkInfo, MessageComplexity, ProtocolInfo, integer, one_of, positive_time, time,
};
use scenarios::protocol_spec::ProtocolSpec;

const SECOND: SimDuration = SimDuration::from_secs(1);

const SUSPICION_REVOKED: MarkInfo = MarkInfo {
    name: "suspicion_revoked",
    description: "a heartbeat arrived from a suspected node, which was restored",
};

/// Parameters of `PerfectDetector`, which declares a node crashed if it does not respond within one period.
#[derive(Clone, Copy, Debug)]
pub struct PerfectDetector {
    period: SimDuration,
}

impl ProtocolSpec for PerfectDetector {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PerfectDetector",
        description: "perfect failure detector: exclude on timeout",
        messages: MessageComplexity::Approximate("2*n*(n-1) per period"),
        source: "CGR 2.5",
        layers: &["ExcludeOnTimeout"],
    };
    const MARKS: &'static [MarkInfo] = &[PROCESS_DETECTED];
    const FAULT_FREE_ONLY: &'static [&'static str] = &["strong_accuracy"];
    type Port = Detector<Accurate>;
    type Message = HeartbeatMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        PerfectDetector {
            period: args.field(
                "period",
                positive_time().or(SECOND).vary(&[r#""500ms""#]),
                "Heartbeat timeout; must exceed every round trip",
            ),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<HeartbeatMessage, Perfect>> {
        ExcludeOnTimeout::new(self.period)
    }
}

/// Parameters of `EventuallyPerfectDetector`, which increases its timeout after each false suspicion.
#[derive(Clone, Copy, Debug)]
pub struct EventuallyPerfectDetector {
    period: SimDuration,
    step: SimDuration,
}

impl ProtocolSpec for EventuallyPerfectDetector {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "EventuallyPerfectDetector",
        description: "eventually perfect failure detector: increasing timeout",
        messages: MessageComplexity::Approximate("2*n*(n-1) per period"),
        source: "CGR 2.7",
        layers: &["IncreasingTimeout"],
    };
    const MARKS: &'static [MarkInfo] = &[MarkInfo {
        name: "timeout_increased",
        description: "a node increased its timeout after a false suspicion",
    }];
    type Port = Detector<EventuallyAccurate>;
    type Message = HeartbeatMessage;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "Initial heartbeat timeout";
        let period = args.field(
            "period",
            positive_time()
                .or(SECOND)
                .vary(&[r#""100ms""#, r#""500ms""#]),
            doc,
        );
        let doc = "Increase of the timeout after each false suspicion; 0s keeps it fixed";
        let step = args.field(
            "step",
            time().or(SECOND).vary(&[r#""500ms""#, r#""2s""#]),
            doc,
        );
        EventuallyPerfectDetector { period, step }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<HeartbeatMessage, Perfect>> {
        IncreasingTimeout::new(self.period, self.step)
    }
}

/// Parameters of `HeartbeatDetector`, which suspects a node after a fixed time without a heartbeat.
#[derive(Clone, Copy, Debug)]
pub struct HeartbeatDetector {
    heartbeat_interval: SimDuration,
    timeout: SimDuration,
}

impl ProtocolSpec for HeartbeatDetector {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "HeartbeatDetector",
        description: "heartbeat failure detector with a fixed timeout",
        messages: MessageComplexity::Approximate("n*(n-1) per interval"),
        source: "Chen et al. 2002",
        layers: &["Heartbeats"],
    };
    const MARKS: &'static [MarkInfo] = &[SUSPICION_REVOKED];
    type Port = Detector<EventuallyAccurate>;
    type Message = Heartbeat;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        HeartbeatDetector {
            heartbeat_interval: read_heartbeat_interval(args),
            timeout: args.field(
                "timeout",
                positive_time()
                    .or(SimDuration::from_secs(5))
                    .vary(&[r#""3s""#]),
                "Time without a heartbeat before a node is suspected",
            ),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Heartbeat, FairLoss>> {
        Heartbeats::new(self.heartbeat_interval, FixedTimeout(self.timeout))
    }
}

/// Parameters of `PhiAccrualDetector`, which estimates its timeout from heartbeat inter-arrival times.
#[derive(Clone, Copy, Debug)]
pub struct PhiAccrualDetector {
    heartbeat_interval: SimDuration,
    settings: AccrualSettings,
}

impl ProtocolSpec for PhiAccrualDetector {
    // After one long gap between heartbeats, the estimated timeout can be arbitrarily large, so a crash may not be
    // detected in time.
    const FAULT_FREE_ONLY: &'static [&'static str] = &["strong_completeness"];
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "PhiAccrualDetector",
        description: "phi accrual failure detector with an adaptive timeout",
        messages: MessageComplexity::Approximate("n*(n-1) per interval"),
        source: "Hayashibara et al. 2004",
        layers: &["Heartbeats"],
    };
    const MARKS: &'static [MarkInfo] = &[SUSPICION_REVOKED];
    type Port = Detector<EventuallyAccurate>;
    type Message = Heartbeat;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let heartbeat_interval = read_heartbeat_interval(args);
        let doc = "Distribution assumed for heartbeat inter-arrival times";
        let model = one_of([InterArrivalModel::Normal, InterArrivalModel::Exponential])
            .or(InterArrivalModel::Normal);
        let model = args.field(
            "model",
            model
                .vary(&["Exponential"])
                .forfeits(&["strong_completeness"]),
            doc,
        );
        let doc = "Suspicion threshold: a node is suspected once the probability of a later heartbeat drops to 10^-phi";
        let phi = args.field("phi", integer(1..=MAX_PHI).or(8).vary(&["6", "12"]), doc);
        let doc = "Number of inter-arrival times in the sampling window";
        let window_size = args.field(
            "window",
            integer(1..=MAX_WINDOW_SIZE).or(1_000).vary(&["10", "100"]),
            doc,
        );
        let doc = "Minimum number of samples before the estimate is used";
        let min_samples = args.field(
            "min_samples",
            integer(1..=MAX_WINDOW_SIZE).or(3).vary(&["2", "10"]),
            doc,
        );
        let doc = "Timeout until there are enough samples";
        let initial_timeout = args.field(
            "initial_timeout",
            positive_time().or(SimDuration::from_secs(5)),
            doc,
        );
        let doc =
            "Acceptable heartbeat pause, added to the estimate; needed if all intervals are equal";
        let acceptable_pause = args.field(
            "acceptable_pause",
            time()
                .or(SimDuration::from_millis(1))
                .vary(&[r#""100ms""#, r#""1s""#]),
            doc,
        );
        PhiAccrualDetector {
            heartbeat_interval,
            settings: AccrualSettings {
                model,
                phi,
                window_size,
                min_samples,
                initial_timeout,
                acceptable_pause,
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Heartbeat, FairLoss>> {
        Heartbeats::new(self.heartbeat_interval, PhiAccrual::new(self.settings))
    }
}

fn read_heartbeat_interval(args: &mut Fields<'_>) -> SimDuration {
    let doc = "Heartbeat interval";
    args.field(
        "every",
        positive_time()
            .or(SECOND)
            .vary(&[r#""250ms""#, r#""500ms""#]),
        doc,
    )
}
