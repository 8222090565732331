//! Charts and HTML reports: the output is deterministic and has the expected content.

use std::fs;
use std::path::Path;

use crate::common::{library_path, repository_root, run_in, run_successfully, temp_dir, to_text};

fn expect_usage_error(dir: &Path, arguments: &[&str]) -> String {
    let output = run_in(dir, arguments);
    assert_eq!(output.status.code(), Some(2), "{arguments:?}");
    to_text(&output.stderr)
}

/// Renders a file twice, asserts that the bytes are identical, and returns them.
fn render_twice(dir: &Path, arguments: &[&str], name: &str) -> Vec<u8> {
    let with_output = |name| [arguments, &["-o", name]].concat();
    let second_name = format!("again-{name}");
    run_successfully(dir, &with_output(name));
    run_successfully(dir, &with_output(&second_name));
    let bytes = fs::read(dir.join(name)).expect("the chart should be readable");
    assert!(
        bytes == fs::read(dir.join(second_name)).expect("the chart should be readable"),
        "{name} should be identical on both renders"
    );
    bytes
}

#[test]
fn sweep_chart_includes_theory_and_fit() {
    let directory = temp_dir();
    let dir = directory.path();
    let file = library_path("sweeps/eager-messages.ron");
    run_successfully(dir, &["sweep", &file, "-s", "n=16,32,64", "--seeds", "3"]);
    let svg = render_twice(dir, &["plot", "latest", "--log"], "plot.svg");
    let svg = String::from_utf8(svg).expect("the output should be UTF-8");
    for fragment in [
        "eager-messages: messages per request vs. number of nodes",
        "theory: n(n−1), matched exactly",
        ">64<",
    ] {
        assert!(svg.contains(fragment), "{fragment} is missing from {svg}");
    }
    assert!(
        !svg.contains("http://") || svg.matches("http").count() == 1,
        "the chart should contain no URL except the SVG namespace"
    );
    let png = render_twice(dir, &["plot", "latest", "--log-x", "--dark"], "plot.png");
    assert!(png.starts_with(b"\x89PNG"));
    let page =
        render_twice(dir, &["view", "latest", "-y", "messages", "-y", "bytes"], "report.html");
    let page = String::from_utf8(page).expect("the output should be UTF-8");
    assert_eq!(page.matches("<svg").count(), 2);
    assert!(
        !page.contains("<script") && !page.contains("src="),
        "the report should be self-contained"
    );
    // Each point links to a run, and none of these runs failed.
    let links: Vec<&str> = page.split("href=\"view.runs/").skip(1).collect();
    assert_eq!(links.len(), 3);
    for link in links {
        let (name, rest) = link.split_once('"').expect("the link should have a closing quote");
        assert!(rest.starts_with(">a passing run<"));
        let run = fs::read_to_string(dir.join("view.runs").join(name))
            .expect("the file should be readable");
        assert!(run.contains("<script class=\"run\""));
    }
    let file = library_path("sweeps/best-effort-messages.ron");
    run_successfully(dir, &["sweep", &file, "--seeds", "2", "--plot", "one.svg"]);
    let chart = fs::read_to_string(dir.join("one.svg")).expect("the chart should be readable");
    assert!(
        chart.contains("n−1") && chart.contains("best-effort-messages: messages per request vs. n")
    );
    let error = expect_usage_error(dir, &["plot", "latest", "-y", "mesages"]);
    assert!(error.contains("messages"), "{error}");
    let error = run_in(dir, &["plot", "nowhere"]);
    assert_eq!(error.status.code(), Some(2));
    let printed = String::from_utf8_lossy(&error.stderr);
    assert!(printed.contains("no completed sweep found"), "{printed}");
}

#[test]
fn service_graph_shows_load_and_errors_within_a_window() {
    let directory = temp_dir();
    let dir = directory.path();
    let scenario = r#"Scenario(name: "shop", network: (latency: Fixed("1ms")),
        services: {
            "api": (replicas: 2, on: {"get": [Call("db")]}, calls: {"db": [Timeout("20ms")]}),
            "db": (on: {"get": [Cpu("5ms")]}),
        },
        workload: [(every: "100ms", at: "50ms", count: 20, do: Call("api"))],
        faults: [Crash(node: "db", at: "1s")], expect: ["calls > 0"], stop: (at: "2s", when: Never))"#;
    fs::write(dir.join("shop.ron"), scenario).expect("writing the file should succeed");
    run_successfully(dir, &["run", "shop.ron"]);
    let plot = |options: &[&'static str]| [&["plot", "latest", "--graph"], options].concat();
    for (window, name, rate, errors) in [
        // The 20 requests span 1.9 s.
        (&[][..], "whole.svg", "11 calls/s", "50% errors"),
        (&["--until", "1s"], "before.svg", "10 calls/s", "0% errors"),
        (&["--from", "1s"], "after.svg", "10 calls/s", "100% errors"),
    ] {
        let svg = to_text(&render_twice(dir, &plot(window), name));
        for text in ["client", "api", "db", "2 nodes", rate, errors] {
            assert!(svg.contains(&format!(">{text}<")), "{text} is missing from {svg}");
        }
    }
    assert!(render_twice(dir, &plot(&["--dark"]), "graph.png").starts_with(b"\x89PNG"));
    let error = expect_usage_error(dir, &plot(&["--from", "2s", "--until", "1s"]));
    assert!(error.contains("must be earlier"), "{error}");
    run_successfully(dir, &["run", &library_path("multicast/eager.ron")]);
    let error = expect_usage_error(dir, &plot(&[]));
    assert!(error.contains("consists of components"), "{error}");
}

/// The report links each point to its runs, even if the shards ran in separate directories and were
/// merged afterward.
#[test]
fn merged_sweep_links_to_its_runs() {
    let directory = temp_dir();
    let dir = directory.path();
    let file = library_path("sweeps/eager-messages.ron");
    for shard in ["1", "2"] {
        let part = format!("{shard}/2");
        let sweep = ["sweep", &file, "-s", "n=16,32,64", "--seeds", "3"];
        run_successfully(dir, &[&sweep[..], &["--shard", &part, "--runs-dir", shard]].concat());
    }
    run_successfully(dir, &["merge", "1", "2", "--runs-dir", "all"]);
    run_successfully(dir, &["view", "latest", "--runs-dir", "all", "-o", "report.html"]);
    let page = fs::read_to_string(dir.join("report.html")).expect("the report should be readable");
    assert_eq!(page.matches("href=\"view.runs/").count(), 3, "each point should have one link");
}

/// Each run appears once in the table and has its own page.
#[test]
fn directory_of_runs_renders_as_a_report() {
    let directory = temp_dir();
    let dir = directory.path();
    let scenario = library_path("multicast/eager-sender-crash.ron");
    run_successfully(dir, &["run", &scenario]);
    let failing = ["--variant", "no-relay", "--no-expect-violation"];
    for _ in 0..2 {
        run_in(dir, &[&["run", &scenario][..], &failing].concat());
    }
    run_successfully(dir, &["view", "runs", "-o", "report.html"]);
    let page = fs::read_to_string(dir.join("report.html")).expect("the report should be readable");
    assert!(page.contains("eventually agreement within 1s"), "{page}");
    let links: Vec<&str> = page.split("href=\"").skip(1).collect();
    assert_eq!(links.len(), 2, "{page}");
    for link in links {
        let (run, _) = link.split_once('"').expect("the link should have a closing quote");
        assert!(dir.join(run).is_file(), "{run}");
    }
    assert!(
        expect_usage_error(dir, &["view", "runs", "-y", "sends"]).contains("applies to sweeps")
    );
}

#[test]
fn protocols_are_compared_on_the_same_seeds() {
    let directory = temp_dir();
    let dir = directory.path();
    let eager = library_path("multicast/eager.ron");
    let push = library_path("gossip/push.ron");
    let compare_args =
        ["sweep", &eager, &push, "-s", "n=8,16,32", "--seeds", "4", "--plot", "compare.svg"];
    let printed = run_successfully(dir, &compare_args);
    assert!(printed.contains("difference from EagerMulticast on the same seeds"), "{printed}");
    assert!(printed.contains(" 32             992 "), "{printed}");
    assert!(printed.contains("messages_per_request  exactly n*(n-1)"), "{printed}");
    let svg = fs::read_to_string(dir.join("compare.svg")).expect("the chart should be readable");
    for fragment in ["EagerMulticast", "PushGossip", "n(n−1)"] {
        assert!(svg.contains(fragment), "{fragment} is missing from the chart");
    }
    let seeds = |name: &str| -> Vec<String> {
        let sweeps =
            fs::read_dir(dir.join("runs").join(name)).expect("the sweep directory should exist");
        let sweep = sweeps
            .last()
            .expect("there should be one sweep")
            .expect("the directory entry should be readable")
            .path();
        let runs = fs::read_to_string(sweep.join("runs.csv")).expect("runs.csv should be readable");
        let cell = |line: &str| {
            line.split(',').nth(3).expect("the row should have a seed column").to_owned()
        };
        runs.lines().skip(1).map(cell).collect()
    };
    assert_eq!(seeds("eager"), seeds("push"), "paired runs should have the same seed");
    assert_eq!(
        run_successfully(dir, &compare_args),
        printed,
        "the reused results should give the same output"
    );
    let latency =
        run_successfully(dir, &[&compare_args[..], &["-y", "p99(delivery_latency)"]].concat());
    assert!(latency.contains("\np99(delivery_latency)\n"), "{latency}");
    assert!(
        expect_usage_error(dir, &[&compare_args[..], &["-y", "latencies"]].concat())
            .contains("latencies")
    );
    // A violated assertion determines the exit code.
    let eager = library_path("sweeps/eager-messages.ron");
    let bracha = library_path("sweeps/bracha-messages.ron");
    let linear = r#"--set=sweep.expect=["exponent(messages_per_request, n) in 0.9..=1.1"]"#;
    let failing = run_in(dir, &["sweep", &eager, &bracha, "-s", "n=4,5,6", "--seeds=2", linear]);
    let printed = String::from_utf8_lossy(&failing.stdout);
    assert_eq!(failing.status.code(), Some(1), "{printed}");
    assert!(printed.contains("✘ exponent(messages_per_request, n) in 0.9..=1.1"), "{printed}");
}

#[test]
fn runs_are_plotted_from_their_traces() {
    let directory = temp_dir();
    let dir = directory.path();
    run_successfully(dir, &["run", &library_path("gossip/rumor-mongering.ron"), "-p", "n=100"]);
    let curve = render_twice(dir, &["plot", "latest", "--spread", "--round", "50ms"], "curve.svg");
    let curve = String::from_utf8(curve).expect("the output should be UTF-8");
    assert!(curve.contains("nodes that have delivered") && curve.contains(">round<"), "{curve}");
    let latency = render_twice(dir, &["plot", "latest", "--latency"], "latency.svg");
    let latency = String::from_utf8(latency).expect("the output should be UTF-8");
    assert!(latency.contains("delivery latency at other nodes (ms)"), "{latency}");
    let error = expect_usage_error(dir, &["plot", "nowhere", "--latency"]);
    assert!(error.contains("no such run"), "{error}");
}

/// The images in the README and the guide match the output of the documented commands.
#[test]
#[ignore = "slow: sweeps of thousands of runs"]
fn guide_images_match_their_commands() {
    let directory = temp_dir();
    let dir = directory.path();
    run_successfully(dir, &["sweep", "multicast-cost", "--all-variants", "--plot", "cost.svg"]);
    let compare = "sweep best-effort eager push bracha sequencer isis -s n=16,32,64..=256 --seeds \
        10 --plot compare.svg";
    run_successfully(dir, &compare.split(' ').collect::<Vec<_>>());
    for (name, axes) in [
        ("demers-counter", ["-x", "k", "-y", "residue", "--log-y"]),
        ("frieze-grimmett", ["-x", "n", "-y", "rounds", "--log-x"]),
    ] {
        run_successfully(dir, &["sweep", &library_path(&format!("published/{name}.ron"))]);
        let image = format!("{name}.svg");
        run_successfully(dir, &[&["plot", "latest", "-o", &image], &axes[..]].concat());
    }
    run_successfully(dir, &["run", "-q", &library_path("rpc/brown-out.ron")]);
    let over_time = ["--over-time", "success_ratio", "-o", "brown-out.svg"];
    run_successfully(dir, &[&["plot", "latest"], &over_time[..]].concat());
    run_successfully(dir, &["run", "-q", &library_path("rpc/checkout.ron")]);
    let graph = "plot latest --graph --from 9s --until 12s -o checkout.svg";
    run_successfully(dir, &graph.split(' ').collect::<Vec<_>>());
    let mut images =
        vec!["brown-out", "checkout", "compare", "cost", "demers-counter", "frieze-grimmett"];
    for (name, variant, metric, image) in [
        ("rpc/cap", "", "success_ratio", "cap"),
        ("rpc/cap", "slow-clock", "success_ratio", "cap-slow-clock"),
        ("consensus/asymmetric-partition", "no-pre-vote", "terms", "asymmetric-partition"),
        ("consensus/leader-flapping", "no-pre-vote", "terms", "leader-flapping"),
        ("messaging/catch-up", "busy", "max(lag)", "lag"),
    ] {
        let file = library_path(&format!("{name}.ron"));
        let run_args = ["run", "-q", &file, "--variant", variant];
        let count = if variant.is_empty() { 3 } else { 5 };
        run_successfully(dir, &run_args[..count]);
        let rendered = format!("{image}.svg");
        run_successfully(dir, &["plot", "latest", "--over-time", metric, "-o", &rendered]);
        images.push(image);
    }
    let plot = "plot latest -y messages_per_request -y bytes_per_request -y p99(completion_latency) \
        -y incomplete_ratio --plain -o";
    for (options, image) in [("--without faults", "review"), ("", "review-partition")] {
        for command in
            [format!("sweep design-review --all-variants {options}"), format!("{plot} {image}.svg")]
        {
            run_successfully(dir, &Vec::from_iter(command.split_whitespace()));
        }
        images.push(image);
    }
    for name in images {
        assert_image_is_current(dir, &format!("{name}.svg"));
    }
}

#[test]
#[ignore = "slow: repeats the commands of the tutorials"]
fn tutorial_images_match_their_commands() {
    let tutorials = "links multicast gossip clocks byzantine rpc".split(' ');
    for page in tutorials.map(|it| format!("tutorial-{it}")).chain(["tutorial".to_owned()]) {
        let directory = temp_dir();
        let page = fs::read_to_string(repository_root().join(format!("docs/{page}.md")))
            .expect("the page should be readable");
        // A run over UDP never gives the same picture twice.
        let lines = page.lines().take_while(|line| *line != "## Switching to real UDP");
        for line in lines.filter_map(|line| line.strip_prefix("$ stormglass ")) {
            let words = shlex::split(line).expect("the quotes should be balanced");
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            run_in(directory.path(), &words);
            for image in words.iter().filter(|word| word.ends_with(".svg")) {
                assert_image_is_current(directory.path(), image);
            }
        }
    }
}

/// Compares an image in `dir` with the committed one.
fn assert_image_is_current(dir: &Path, name: &str) {
    let path = repository_root().join("viz/pictures").join(name);
    let rendered = fs::read_to_string(dir.join(name)).expect("the image should be readable");
    if std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always") {
        fs::write(&path, &rendered).expect("writing the file should succeed");
    }
    let committed = fs::read_to_string(path).expect("the image should be readable");
    assert!(
        rendered == committed.replace("\r\n", "\n"),
        "{name} is out of date (set INSTA_UPDATE=always to update it)"
    );
}

/// The library's sweeps reproduce the values from the papers that they cite.
#[test]
#[ignore = "slow: statistical"]
fn published_values_appear_next_to_measured_values() {
    let directory = temp_dir();
    let dir = directory.path();
    let printed = run_successfully(
        dir,
        &["sweep", &library_path("published/demers-counter.ron"), "--seeds", "100"],
    );
    for fragment in ["residue  theory", "0.037", "✔ mean(residue) <= 0.040 where k == 2"] {
        assert!(printed.contains(fragment), "{fragment} is missing from {printed}");
    }
    let svg =
        render_twice(dir, &["plot", "latest", "-x", "k", "-y", "residue", "--log-y"], "demers.svg");
    let svg = String::from_utf8(svg).expect("the output should be UTF-8");
    assert!(svg.contains("Demers et al. 1987, table 1") && svg.contains(">measured<"), "{svg}");
}

/// A generated chart can be overwritten, but other files cannot.
#[test]
fn chart_does_not_overwrite_unrelated_files() {
    let directory = temp_dir();
    let dir = directory.path();
    let file = library_path("sweeps/eager-messages.ron");
    run_successfully(dir, &["sweep", &file, "-s", "n=16,32,64", "--seeds", "1"]);
    for (name, foreign_content) in [
        ("a.svg", "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"1\"></svg>\n"),
        ("a.png", "\u{89}PNG"),
        ("thesis.svg", "x"),
    ] {
        fs::write(dir.join(name), foreign_content).expect("writing the file should succeed");
        let printed = expect_usage_error(dir, &["plot", "latest", "-o", name]);
        assert!(printed.contains("--force"), "{printed}");
        let content = fs::read_to_string(dir.join(name)).expect("the file should be readable");
        assert_eq!(content, foreign_content);
        run_successfully(dir, &["plot", "latest", "--force", "-o", name]);
        run_successfully(dir, &["plot", "latest", "-o", name]);
    }
    run_successfully(dir, &["view", "latest", "-o", "a.html"]);
    run_successfully(dir, &["view", "latest", "-o", "a.html"]);
    fs::write(dir.join("a.html"), "<!DOCTYPE html><title>Mine</title>")
        .expect("writing the file should succeed");
    expect_usage_error(dir, &["view", "latest", "-o", "a.html"]);
}

#[test]
fn runs_that_were_cut_short_are_neither_plotted_nor_fitted() {
    let directory = temp_dir();
    let sweep = "sweep eager-messages -s n=4,8,64 --seeds 1 --set stop.events=500 --plot cut.svg";
    let output = run_in(directory.path(), &sweep.split(' ').collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    assert!(to_text(&output.stdout).contains("cut 1 of the runs short"));
    let chart =
        fs::read_to_string(directory.path().join("cut.svg")).expect("the chart should be readable");
    assert!(chart.contains("omitted") && !chart.contains("log n"));
}

#[test]
fn a_heat_map_of_integers_is_drawn() {
    let directory = temp_dir();
    for command in ["sweep push -s n=4,8 -s fanout=2,3", "plot latest -y messages --heat fanout"] {
        run_successfully(directory.path(), &command.split(' ').collect::<Vec<_>>());
    }
}
