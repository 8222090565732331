//! Timers, tasks, storage and messages of hosted nodes. Each case reports its observations as
//! decisions.

use std::future::{pending, poll_fn};
use std::io::Write;
use std::task::Poll;

use run::{Run, Verdict};
use stormglass::adapter::{Async, AsyncContext, AsyncProtocol, Elapsed, host, select};
use stormglass::consensus::{Consensus, Decide, Uniform};
use stormglass::prelude::*;

use crate::{lines, parse, simulate};

#[derive(Clone, Debug, Settings)]
struct Probe {
    /// The code to run.
    case: Case,
}

#[derive(Clone, Copy, Debug, Settings)]
enum Case {
    Tasks,
    Syncs,
    Counter,
    Greeting,
    Untagged,
    Spin,
    Destructor,
}

#[derive(Debug, Serialize, Deserialize)]
enum Message {
    Hello(f32),
    Untagged(Untagged),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Number(u8),
}

const fn ms(millis: u64) -> SimDuration {
    SimDuration::from_millis(millis)
}

fn report(cx: &AsyncContext<Probe>, text: &str) {
    cx.indicate(Decide(text.into()));
}

impl AsyncProtocol for Probe {
    type Msg = Message;

    async fn main(self, cx: AsyncContext<Self>) {
        match self.case {
            Case::Tasks => {
                let child = cx.clone();
                let task = cx.spawn(async move {
                    child.sleep(ms(30)).await;
                    "joined"
                });
                assert_eq!(cx.timeout(ms(10), pending::<()>()).await, Err(Elapsed));
                report(&cx, "timed out");
                assert_eq!(select(cx.sleep(ms(900)), cx.sleep(ms(5))).await, Either::Right(()));
                report(&cx, "selected");
                report(&cx, cx.timeout(ms(900), task).await.unwrap());
            }
            Case::Syncs => {
                let mut file = cx.storage().open("a");
                file.write_all(b"1").unwrap();
                report(&cx, "wrote");
                file.sync();
                report(&cx, "synced");
                cx.sleep(ms(1)).await;
                let child = cx.clone();
                cx.spawn(async move {
                    child.sleep(ms(2)).await;
                    report(&child, "not blocked");
                });
                cx.sync(&file).await;
                report(&cx, "synced in the background");
            }
            Case::Counter => {
                let found = cx.storage().read("a").unwrap_or_default().len();
                report(&cx, &found.to_string());
                let mut file = cx.storage().open("a");
                for _ in 0..3 {
                    file.write_all(b"x").unwrap();
                    cx.sync(&file).await;
                }
            }
            Case::Greeting => {
                cx.send(Group::Others, Message::Hello(0.5));
                cx.recv().await;
            }
            Case::Untagged => cx.send(Group::Others, Message::Untagged(Untagged::Number(1))),
            Case::Destructor => {
                struct PanicOnDrop;

                impl Drop for PanicOnDrop {
                    fn drop(&mut self) {
                        panic!("dropped");
                    }
                }

                let _guard = PanicOnDrop;
                report(&cx, "started");
                pending().await
            }
            Case::Spin => {
                poll_fn(|task| {
                    task.waker().wake_by_ref();
                    Poll::Pending
                })
                .await
            }
        }
    }
}

impl ProtocolSpec for Probe {
    const INFO: ProtocolInfo = ProtocolInfo::new("Probe", "test cases");
    type Port = Consensus<Text, Uniform>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Async<Self>>(self)
    }
}

fn probe(case: &str, nodes: u32, fields: &str) -> Run {
    simulate::<Probe>(&format!("nodes: {nodes}, protocol: Probe(case: {case}), {fields}"))
}

/// Returns the reports of a run, each after its time in milliseconds.
fn reports(run: &Run) -> Vec<String> {
    let shorten = |line: String| {
        let time = line.split('.').next().unwrap();
        let text = line.split('"').nth(1).unwrap();
        format!("{time} {text}")
    };
    lines(run, "output").into_iter().map(shorten).collect()
}

#[test]
fn tasks_sleep_time_out_select_and_join() {
    let run = probe("Tasks", 1, "");
    assert_eq!(reports(&run), ["10 timed out", "15 selected", "30 joined"]);
    assert_eq!(lines(&run, "cancel").len(), 2, "dropped sleeps should be canceled");
}

#[test]
fn slow_disk_delays_syncs_but_not_writes() {
    let run = probe("Syncs", 1, r#"faults: [SlowDisk(node: 0, latency: Fixed("10ms"))]"#);
    assert_eq!(
        reports(&run),
        ["0 wrote", "10 synced", "13 not blocked", "21 synced in the background"]
    );
    assert_eq!(run.faults[0].fired, 2);
}

#[test]
fn disk_faults_apply_to_files() {
    // Returns the possible numbers of bytes that the second incarnation finds.
    let survivors = |faults: &str| {
        let fields = |seed| {
            format!(
                r#"seed: {seed}, faults: [SlowDisk(node: 0, latency: Fixed("10ms")), {faults}]"#
            )
        };
        let found = (0..40).map(|seed| reports(&probe("Counter", 1, &fields(seed))).remove(1));
        let mut found: Vec<String> =
            found.map(|it| it.split(' ').nth(1).unwrap().to_owned()).collect();
        found.sort();
        found.dedup();
        found.join(" ")
    };
    let crash = r#"Crash(node: 0, at: "50ms", for: "1ms")"#;
    assert_eq!(survivors(crash), "3");
    assert_eq!(survivors(r#"Crash(node: 0, at: "15ms", for: "1ms")"#), "1 2");
    assert_eq!(survivors(r#"Crash(node: 0, at: "50ms", for: "1ms", disk: Lost)"#), "0");
    assert_eq!(survivors(&format!("LostWrites(node: 0, writes: 1), {crash}")), "2 3");
    assert_eq!(survivors(&format!("LostWrites(node: 0, writes: 4), {crash}")), "1");
    for fault in [r#"FullDisk(node: 0, capacity: "10B")"#, "FailingDisk(node: 0, p: 1)"] {
        let run = probe("Counter", 1, &format!("faults: [{fault}]"));
        assert_eq!(run.crashed.len(), 1, "{fault}");
    }
}

#[test]
fn foreign_messages_have_readable_kinds() {
    let fields = r#"expect: ["messages(Hello) == 2"], faults: [Crash(node: 1, when: AfterRecv("Hello", 1))]"#;
    let run = probe("Greeting", 2, fields);
    assert_eq!((run.verdict, run.crashed.len()), (Verdict::Pass, 1));
    assert_eq!(lines(&run, "n0 send"), ["0.000 n0 send #1 -> n1 Hello(0.5)"]);
}

#[test]
fn destructors_do_not_affect_the_run() {
    let run = probe("Destructor", 2, r#"faults: [Crash(node: 0, at: "1ms", for: "1ms")]"#);
    assert_eq!(reports(&run), ["0 started", "0 started", "2 started"]);
    assert_eq!(run.panicked, None);
}

#[test]
fn misuse_is_reported() {
    let panic_message = |case| probe(case, 2, "").panicked.unwrap().message;
    assert!(panic_message("Untagged").contains("postcard cannot encode and decode"));
    assert!(panic_message("Spin").contains("without waiting"));
    let errors = parse::<Probe>(
        r#"nodes: 1, protocol: Probe(case: Tasks), expect: ["max(memory) <= 1KiB"]"#,
    );
    assert!(errors.err().unwrap().contains("the size of opaque state is unknown"));
}
