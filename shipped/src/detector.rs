//! Failure detectors, as scenarios see them. Nobody asks them for anything: a workload has no operations.

use protocols::detector::{
    Accrual, AccrualSettings, Accurate, Alive, Detector, EventuallyAccurate, ExcludeOnTimeout,
    FixedTimeout, Heartbeat, Heartbeats, IncreasingTimeout, Model, PHI_MAX, WINDOW_MAX,
};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{FairLoss, Link, Perfect};
use sim_core::kernel::protocol::Protocol;
use sim_core::kernel::time::Span;

use super::crash_detection::PROCESS_DETECTED;
use scenarios::format::{
    About, Fields, Form, Mark, Messages, one_of, time, time_above_zero, whole,
};
use scenarios::recipe::Recipe;

const SECOND: Span = Span::from_secs(1);

const SUSPICION_TAKEN_BACK: Mark = Mark {
    name: "suspicion_taken_back",
    what: "a node that had been suspected was heard of again",
};

/// `PerfectDetector`: who does not answer within a period has crashed.
#[derive(Clone, Copy, Debug)]
pub struct PerfectDetector {
    period: Span,
}

impl Recipe for PerfectDetector {
    const ABOUT: About = About {
        name: "PerfectDetector",
        what: "who does not answer within a period has crashed",
        messages: Messages::About("2*n*(n-1) a period"),
        source: "CGR 2.5",
        layers: &["ExcludeOnTimeout"],
    };
    const MARKS: &'static [Mark] = &[PROCESS_DETECTED];
    const WHILE_CALM: &'static [&'static str] = &["strong_accuracy"];
    type Port = Detector<Accurate>;
    type Message = Heartbeat;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        PerfectDetector {
            period: args.field(
                "period",
                time_above_zero().or(SECOND).vary(&[r#""500ms""#]),
                "how long a node has to answer; it must be longer than any round trip",
            ),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Heartbeat, Perfect>> {
        ExcludeOnTimeout::every(self.period)
    }
}

/// `EventuallyPerfectDetector`: the same with a period that grows with every mistake.
#[derive(Clone, Copy, Debug)]
pub struct EventuallyPerfectDetector {
    period: Span,
    step: Span,
}

impl Recipe for EventuallyPerfectDetector {
    const ABOUT: About = About {
        name: "EventuallyPerfectDetector",
        what: "who does not answer is suspected, and given more time after a mistake",
        messages: Messages::About("2*n*(n-1) a period"),
        source: "CGR 2.7",
        layers: &["IncreasingTimeout"],
    };
    const MARKS: &'static [Mark] = &[Mark {
        name: "timeout_increased",
        what: "a node had been wrong, and waits longer from now on",
    }];
    type Port = Detector<EventuallyAccurate>;
    type Message = Heartbeat;
    type Links = Perfect;

    fn read(args: &mut Fields<'_>) -> Self {
        let doc = "how long a node has to answer at first";
        let period = args.field(
            "period",
            time_above_zero()
                .or(SECOND)
                .vary(&[r#""100ms""#, r#""500ms""#]),
            doc,
        );
        let doc = "how much longer after each mistake; 0s: it learns nothing";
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
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Heartbeat, Perfect>> {
        IncreasingTimeout::new(self.period, self.step)
    }
}

/// `HeartbeatDetector`: everybody sends heartbeats, and a timeout is agreed.
#[derive(Clone, Copy, Debug)]
pub struct HeartbeatDetector {
    every: Span,
    timeout: Span,
}

impl Recipe for HeartbeatDetector {
    const ABOUT: About = About {
        name: "HeartbeatDetector",
        what: "who sends no heartbeat for a fixed time is suspected",
        messages: Messages::About("n*(n-1) an interval"),
        source: "Chen et al. 2002",
        layers: &["Heartbeats"],
    };
    const MARKS: &'static [Mark] = &[SUSPICION_TAKEN_BACK];
    type Port = Detector<EventuallyAccurate>;
    type Message = Alive;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        HeartbeatDetector {
            every: heartbeat_every(args),
            timeout: args.field(
                "timeout",
                time_above_zero().or(Span::from_secs(5)).vary(&[r#""3s""#]),
                "how long a node may be silent",
            ),
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Alive, FairLoss>> {
        Heartbeats::new(self.every, FixedTimeout(self.timeout))
    }
}

/// `PhiAccrualDetector`: everybody sends heartbeats, and the timeout is learned from them.
#[derive(Clone, Copy, Debug)]
pub struct PhiAccrualDetector {
    every: Span,
    settings: AccrualSettings,
}

impl Recipe for PhiAccrualDetector {
    // One long gap between heartbeats raises the timeout without bound.
    const WHILE_CALM: &'static [&'static str] = &["strong_completeness"];
    const ABOUT: About = About {
        name: "PhiAccrualDetector",
        what: "who is silent for improbably long is suspected",
        messages: Messages::About("n*(n-1) an interval"),
        source: "Hayashibara et al. 2004",
        layers: &["Heartbeats"],
    };
    const MARKS: &'static [Mark] = &[SUSPICION_TAKEN_BACK];
    type Port = Detector<EventuallyAccurate>;
    type Message = Alive;
    type Links = FairLoss;

    fn read(args: &mut Fields<'_>) -> Self {
        let every = heartbeat_every(args);
        let doc = "what the gaps between heartbeats are taken for";
        let model = one_of([Model::Normal, Model::Exponential]).or(Model::Normal);
        let model = args.field(
            "model",
            model
                .vary(&["Exponential"])
                .forfeits(&["strong_completeness"]),
            doc,
        );
        let doc = "suspect if a heartbeat that comes later is as improbable as 1 in 10^phi";
        let phi = args.field("phi", whole(1..=PHI_MAX).or(8).vary(&["6", "12"]), doc);
        let doc = "from how many gaps it learns";
        let window = args.field(
            "window",
            whole(1..=WINDOW_MAX).or(1_000).vary(&["10", "100"]),
            doc,
        );
        let doc = "how many gaps it must have seen to go by them";
        let samples = args.field(
            "samples",
            whole(1..=WINDOW_MAX).or(3).vary(&["2", "10"]),
            doc,
        );
        let doc = "how long a node may be silent before that";
        let first = args.field("first", time_above_zero().or(Span::from_secs(5)), doc);
        let doc = "a pause on top that is acceptable whatever it has learned: without, gaps of equal length leave no patience";
        let pause = args.field(
            "pause",
            time()
                .or(Span::from_millis(1))
                .vary(&[r#""100ms""#, r#""1s""#]),
            doc,
        );
        PhiAccrualDetector {
            every,
            settings: AccrualSettings {
                model,
                phi,
                window,
                samples,
                first,
                pause,
            },
        }
    }

    fn layers(
        self,
        _: NodeId,
    ) -> impl Protocol<Offers = Self::Port, Needs = Link<Alive, FairLoss>> {
        Heartbeats::new(self.every, Accrual::new(self.settings))
    }
}

fn heartbeat_every(args: &mut Fields<'_>) -> Span {
    let doc = "how often a node sends a heartbeat";
    args.field(
        "every",
        time_above_zero()
            .or(SECOND)
            .vary(&[r#""250ms""#, r#""500ms""#]),
        doc,
    )
}
