//! The glossary that `explain` prints and searches.

use frontend::console::wrap_words;

/// Keywords of assertions and node sets, and terms that appear in reports.
pub(super) const TERMS: [(&str, &str); 18] = [
    (
        "Marked",
        "`Crash(node: Marked(\"leader_elected\"), at: \"1s\")`: the node that most recently \
         recorded this mark when the fault fires. `stormglass list marks` lists all marks.",
    ),
    ("First", "`node: First(3)`: nodes 0, 1 and 2."),
    (
        "Random",
        "`node: Random(count: 2)`: two nodes chosen by the seed. `Random(fraction: 0.1)`: a tenth \
         of the nodes.",
    ),
    ("always", "`always no_duplication`: the safety property is never violated during the run."),
    (
        "eventually",
        "`eventually agreement within 1s`: the liveness property is satisfied before its deadline. \
         See `within`.",
    ),
    (
        "inconclusive",
        "The result of an assertion that the run could not decide: an obligation was still pending \
         when the run ended, or the property was never exercised. Extend the run (`stop: (at: \
         ..)`) or the workload. `check` prints the first inconclusive run and the command that \
         reproduces it.",
    ),
    (
        "link_overhead",
        "The acknowledgments, retransmissions and forwarded messages that the links add, per \
         request. It equals `(messages - sends) / requests`, so it is negative if the links \
         combine messages.",
    ),
    (
        "chaos",
        "`stormglass check FILE` injects random faults into its runs, within the \
         protocol's fault model: crashes, restarts, partitions, pauses, delays, reordering, \
         message loss, clock faults, disk faults and Byzantine nodes. `--run 7` repeats run 7. \
         `--chaos crashes,delays` selects families, and `--chaos none` varies only the seed.",
    ),
    (
        "within",
        "`eventually agreement within 1s`: the time limit for each obligation, counted from the \
         event that creates the obligation, such as a multicast. If a temporary fault occurs \
         before the deadline, the time limit starts again when the fault ends. It also starts \
         again at the global stabilization time. A fault does not extend the deadline if it never \
         fires, fires after the deadline, or recurs forever. A partition fires when it blocks its \
         first message. If an obligation was pending when the last fault ended, the report shows \
         how much longer it remained pending.",
    ),
    (
        "for",
        "`for nodes [0, 2..=5]: always strong_accuracy` checks a property only for these nodes. \
         `for 90% of nodes: always ..` requires it for any 90% of the nodes.",
    ),
    (
        "sometimes",
        "`sometimes delivered_via_relay`: the mark is recorded, or the property is exercised, at \
         least once. Otherwise the run is inconclusive.",
    ),
    (
        "outputs",
        "`node 3 outputs 'a'`: the node has an output that matches the pattern. The subject can \
         also be `every node`, `some node` or `no node`. A pattern can name a kind or fields, as \
         in `Decide('x')` or `(balance: 40)`. Add `2 times` for an exact count, and `within 1s` \
         for a deadline that is measured from the start of the run.",
    ),
    (
        "program_assertions",
        "No Antithesis SDK assertion fails, and no client exits with an error. Every `Servers` \
         scenario checks it.",
    ),
    (
        "where",
        "`messages <= 20 where n == 5`: the assertion applies only if the parameters satisfy this \
         condition.",
    ),
    (
        "after",
        "`success_ratio after 20s >= 0.9`: the metric over the part of the run after this time. \
         For a metric that describes a state, such as `residue`, this is the final value.",
    ),
    (
        "before",
        "`messages before 5s <= 100`: the metric over the part of the run before this time.",
    ),
    ("between", "`messages between 5s and 10s <= 100`: the metric over this interval."),
    (
        "recovery",
        "`recovery(success_ratio >= 0.9) <= 3s`: the condition holds again within this time after \
         the last fault, and keeps holding. The condition is evaluated over windows of one tenth \
         of that time. A window does not count as recovered if calls are pending and none \
         completes.",
    ),
];

/// Explains one of the [`TERMS`].
pub(super) fn explain_term(query: &str) -> Option<String> {
    let (name, text) = TERMS.iter().find(|(name, _)| *name == query)?;
    let text = wrap_words(text.split_whitespace(), 96).replace('\n', "\n  ");
    let of = match *name {
        "inconclusive" => "a result in reports",
        "link_overhead" => "a column of a sweep",
        "program_assertions" => "a property of real servers",
        "chaos" => "a flag of `check`",
        "Marked" | "First" | "Random" => "a set of nodes",
        _ => "a keyword of assertions",
    };
    Some(format!("{name}, {of}\n  {text}\n"))
}
