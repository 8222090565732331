//! Diagnostic codes and the explanations that `stormglass explain S110` prints.

use std::fmt;
use std::str::FromStr;

/// The explanation of a diagnostic code.
#[derive(Clone, Copy, Debug)]
pub struct Explanation {
    /// One-line summary.
    pub title: &'static str,
    /// Detailed description.
    pub text: &'static str,
    /// A scenario fragment that triggers the diagnostic.
    pub wrong: &'static str,
    /// The corrected fragment.
    pub right: &'static str,
}

/// Declares the codes, each with its explanation.
macro_rules! codes {
    ($($code:ident: $title:literal, $text:literal, $wrong:literal, $right:literal,)+) => {
        /// A diagnostic code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $(#[doc = $title] $code,)+
        }

        impl Code {
            /// All codes, in ascending order.
            pub const ALL: [Code; [$($title),+].len()] = [$(Code::$code,)+];

            /// Returns the explanation, with an incorrect and a corrected example.
            #[must_use]
            pub const fn explanation(self) -> Explanation {
                let (title, text, wrong, right) = match self {
                    $(Code::$code => ($title, $text, $wrong, $right),)+
                };
                Explanation { title, text, wrong, right }
            }
        }
    };
}

codes! {
    S001:
        "missing comma",
        "Fields, list items and map entries are separated by commas. A trailing comma is allowed.",
        "network: (loss: 0.1 duplicate: 0.1),",
        "network: (loss: 0.1, duplicate: 0.1),",
    S002:
        "braces around fields",
        "Fields are enclosed in parentheses, as in `(loss: 0.1)` and `Crash(node: 0)`. Braces are \
         for maps, whose keys are quoted strings: `params: { \"n\": 5 }`.",
        "network: { loss: 0.1 },",
        "network: (loss: 0.1),",
    S003:
        "syntax error",
        "The file is not valid RON: a bracket or quote is missing, or a token is unexpected. If \
         the error has no suggested fix, it can hide later errors.",
        "network: (loss: 0.1],",
        "network: (loss: 0.1),",
    S004:
        "input too long or nested too deeply",
        "A scenario is limited to 16 MiB, 32 levels of nesting, 200 parameters and 50 variants. \
         Typical scenarios stay far below these limits.",
        "expect: [[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]],",
        "expect: [],",
    S101:
        "unknown field",
        "Unknown fields are always errors, because a misspelled name would otherwise silently \
         leave the default in effect. `stormglass explain scenario` lists all fields and their \
         defaults.",
        "network: (los: 0.1),",
        "network: (loss: 0.1),",
    S102:
        "unknown name",
        "Protocols, operations, delay distributions, faults and variants are selected by name. The \
         message lists the valid names, and `stormglass list` describes them.",
        "network: (latency: Unifrom(\"1ms\", \"5ms\")),",
        "network: (latency: Uniform(min: \"1ms\", max: \"5ms\")),",
    S103:
        "missing required field",
        "Most fields have a default. A scenario requires a name, nodes and a protocol. A fault \
         requires a target and a trigger. A workload entry requires a start time, a node and an \
         operation.",
        "faults: [Crash(at: \"1ms\")],",
        "faults: [Crash(node: 0, at: \"1ms\")],",
    S104:
        "mismatched types",
        "The value has the wrong type for this field. A quoted string is parsed as an expression \
         in a numeric field and as a duration in a duration field. Option names are not quoted.",
        "trace: \"Full\",",
        "trace: Full,",
    S105:
        "value out of range",
        "The value has the right type but is too small, too large or otherwise invalid for this \
         field. The message gives the limits.",
        "network: (loss: 1.5),",
        "network: (loss: 0.15),",
    S106:
        "conflicting fields",
        "A field is specified twice, or two mutually exclusive fields are both specified.",
        "faults: [Crash(node: 0, at: \"1ms\", when: AfterSends(2))],",
        "faults: [Crash(node: 0, when: AfterSends(2))],",
    S107:
        "invalid topology",
        "Some topologies constrain the number of nodes: a hypercube needs 2^k nodes, and a regular \
         graph of odd degree needs an even number. A graph file must mention every node, numbered \
         from 0. Its path is relative to the scenario file.",
        "topology: Hypercube, routing: Flooding,",
"topology: Ring, routing: Flooding,",
    S110:
        "duration without a unit",
        "Durations have a unit (ns, us, ms, s, min, h). A bare number is an error, because \
            seconds, milliseconds and nanoseconds are easily confused.",
        "faults: [Crash(node: 0, at: 5)],",
        "faults: [Crash(node: 0, at: \"5ms\")],",
    S111:
        "invalid duration",
        "A duration is a decimal number followed by one of the units ns, us, ms, s, min, h. The \
         resolution is one nanosecond and the maximum is about 584 years. Only clock offsets can \
         have a sign.",
        "stop: (at: \"5 parsecs\"),",
        "stop: (at: \"5s\"),",
    S112:
        "invalid expression",
        "A string in a numeric field is an expression over `params`. Expressions support + - * / \
         %, comparisons, and, or, not, parentheses, and the functions min max abs floor ceil round \
         sqrt log2 ln. Unknown parameters, division by zero and cyclic parameter definitions are \
         errors.",
        "params: { \"k\": \"2 * k\" },",
        "params: { \"f\": 1, \"k\": \"2 * f\" },",
    S113:
        "size or rate without a unit",
        "Sizes have one of the units B, kB, MB, GB, KiB, MiB, GiB, TiB. Rates have one of the \
         units bit/s, kbit/s, Mbit/s, Gbit/s, B/s, kB/s, MB/s, GB/s, KiB/s, MiB/s, GiB/s.",
        "stop: (memory: 2),",
        "stop: (memory: \"2GiB\"),",
    S120:
        "node does not exist",
        "Nodes are numbered from 0, so the last of 5 nodes is node 4. If the number of nodes is a \
         parameter, refer to nodes with expressions: `\"n - 1\"`, `First(\"f\")`.",
        "faults: [Crash(node: 64, at: \"1ms\")],",
        "faults: [Crash(node: 4, at: \"1ms\")],",
    S121:
        "incompatible links",
        "Each protocol declares the link guarantees that it requires. `links: Reliable` and \
         similar options implement those guarantees over any network. `Assumed(Reliable)` assumes \
         a perfect network, so it cannot be combined with loss, duplication or corruption. Links \
         weaker than the protocol requires are an error, because its properties may not hold. To \
         use them deliberately, write `links: Weaker(FairLoss)`.",
        "network: (loss: 0.1), links: Assumed(Reliable),",
        "links: Assumed(Reliable),",
    S130:
        "unknown property, metric or mark",
        "Assertions refer to the properties, metrics and marks of the protocol. The message lists \
         the valid names, and `stormglass list properties` describes the properties.",
        "expect: [\"eventually agreemnt within 1s\"],",
        "expect: [\"eventually agreement within 1s\"],",
    S131:
        "wrong temporal operator for the property",
        "A safety property states that nothing bad ever happens. Assert it with `always P`. A \
         liveness property states that something good eventually happens. Assert it with \
         `eventually P within T`.",
        "expect: [\"always agreement\"],",
        "expect: [\"eventually agreement within 1s\"],",
    S132:
        "invalid assertion",
        "An assertion has the form `always P`, `eventually P within T`, `sometimes P` or `METRIC \
         op EXPR`, where op is one of < <= > >= == != and METRIC is listed by `stormglass list \
         metrics`. A metric with many samples per run, such as a latency, needs a statistic: min, \
         mean, max or a nearest-rank percentile (p1 .. p99, p999), as in `p99(delivery_latency) <= \
         4s`. To restrict a metric to a time window, write `METRIC after 5s op EXPR`, `before` or \
         `between 5s and 10s`. `recovery(METRIC op EXPR) <= 2s` bounds the recovery time after the \
         last fault. To restrict an assertion to some nodes, write `for nodes [0, 2..=5]: always \
         P` or `for 90% of nodes: always P`. `node 3 outputs 'a'` matches an output by its fields. \
         Any assertion can end with `where EXPR`.",
        "expect: [\"messages are few\"],",
        "expect: [\"messages <= 20\"],",
    S140:
        "invalid sweep axis",
        "An axis is a list of values, such as `[4, 8, 16, 32]`. A range in the list continues the \
         preceding progression: `[4, 8, 16..=1024]` doubles, and `[4, 7, 10..=31]` steps by 3. The \
         progression needs three terms and must be exactly arithmetic or geometric. `0..=7` steps \
         by 1. `Lin(0.0, 0.2, 5)` gives 5 linearly spaced values, and `Log(1, 1000, 7)` gives 7 \
         logarithmically spaced values. Ranges include their last value.",
        "params: { \"k\": 1 }, sweep: (vary: { \"k\": [1, 2, 5..=9] }),",
        "params: { \"k\": 1 }, sweep: (vary: { \"k\": [1, 3, 5..=9] }),",
    S141:
        "invalid sweep assertion",
        "A sweep assertion has one of two forms. `exponent(METRIC, PARAMETER) in A..=B` bounds how \
         a metric grows with a parameter. The exponent is the degree of the formula that fits all \
         points exactly (2 for n(n-1)), or otherwise the slope of a log-log fit. `mean(METRIC) <= \
         EXPR` bounds a statistic over the runs of each point: mean, min, max or a nearest-rank \
         percentile (p1 .. p99, p999). METRIC is listed by `stormglass list metrics`. If it has \
         many samples per run, it needs its own statistic, as in `p99(delivery_latency)`. Any \
         assertion can end with `where EXPR`.",
        "sweep: (seeds: 20, expect: [\"messages <= 20\"]),",
        "sweep: (seeds: 20, expect: [\"mean(messages) <= 20\"]),",
    W201:
        "fault or workload entry never runs",
        "A fault or workload entry is scheduled after the end of the run, or a workload entry \
         targets nodes that accept no requests. The scenario therefore does not test what it \
         appears to test.",
        "faults: [Crash(node: 0, at: \"50s\")], stop: (at: \"10s\"),",
        "faults: [Crash(node: 0, at: \"5s\")], stop: (at: \"10s\"),",
    W202:
        "expected violation is never checked",
        "`expect_violation` inverts the assertions in `expect` for the properties that it names. \
         If `expect` has no assertion for a property, that property is not checked.",
        "expect_violation: [\"agreement\"],",
        "expect: [\"eventually agreement within 1s\"], expect_violation: [\"agreement\"],",
    W203:
        "part of an input file is ignored",
        "Self-loops and duplicate edges in a graph file are ignored. The run continues without the \
         ignored data. `validate` and the editor also skip the operations and assertions of a \
         Python protocol, because they do not run its code.",
        "topology: File(\"graph.txt\"), routing: Flooding, // with the line `3 3`",
        "topology: File(\"graph.txt\"), routing: Flooding, // without it",
    W204:
        "upgrades overlap",
        "An upgrade starts before an earlier rollout has ended, so some nodes may get the two in \
         another order. Each node of a rollout takes its `drain` and its downtime `for`, and the \
         next one waits for `for` again.",
        "faults: [Upgrade(node: All, at: \"1s\"), Upgrade(node: All, at: \"3s\")],",
        "faults: [Upgrade(node: All, at: \"1s\"), Upgrade(node: All, at: \"30s\")],",
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

/// The error returned when parsing an unknown diagnostic code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownCode;

impl FromStr for Code {
    type Err = UnknownCode;

    fn from_str(text: &str) -> Result<Code, UnknownCode> {
        let matches_text = |code: &Code| code.to_string().eq_ignore_ascii_case(text);
        Code::ALL.into_iter().find(matches_text).ok_or(UnknownCode)
    }
}
