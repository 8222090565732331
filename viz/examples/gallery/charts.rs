//! One example chart of each kind, with data that resembles sweep results.

use viz::{Axis, Chart, HeatMap, Point, Scale, Series, Shape, Unit};

/// Returns every example chart with its file stem.
pub fn all() -> Vec<(&'static str, Chart)> {
    vec![
        ("messages", messages()),
        ("latencies", latencies()),
        ("infection", infection()),
        ("load", load()),
        ("heat", heat()),
    ]
}

/// Returns a line chart with error bars, theoretical curves and a fitted curve. One point is zero,
/// which the log axis must omit.
pub fn messages() -> Chart {
    let sizes = [4.0, 8.0, 16.0, 32.0, 64.0, 128.0];
    let line = |name: &str, theory: &str, cost: fn(f64) -> f64, relative_error: f64| {
        let points = sizes.iter().enumerate().map(|(index, n)| {
            let sign = if index % 2 == 0 { 1.0 } else { -1.0 };
            let y = cost(*n) * (1.0 + sign * relative_error / 4.0);
            let low = y * (1.0 - relative_error);
            let high = y * (1.0 + relative_error);
            Point { x: *n, y, low, high }
        });
        let theory_points = sizes.iter().map(|n| (*n, cost(*n))).collect();
        Series::new(name, Shape::Line, points.collect()).with_theory(theory, theory_points)
    };
    let mut lossy = line("push gossip, 20% loss", "n·log₂ n", |n| n * 3.5, 0.2);
    lossy.theory = None;
    lossy.points.insert(0, Point::exact(2.0, 0.0));
    let eager = line("eager", "n·(n−1)", |n| n * (n - 1.0), 0.0);
    let fit = vec![(4.0, 11.6), (128.0, 16_400.0)];
    let eager = eager.with_fit("0.64·n^2.09", fit);
    let bracha = line("Bracha", "(n−1)·(2n+1)", |n| (n - 1.0) * (2.0 * n + 1.0), 0.0);
    let best_effort = line("best effort", "n−1", |n| n - 1.0, 0.05);
    Chart {
        subtitle: "one multicast, no faults, 20 seeds per point; error bars: 95% CI".to_owned(),
        ..Chart::from_series(
            "Messages vs. cluster size",
            Axis::log("cluster size n").with_ticks(sizes.to_vec()),
            Axis::log("messages"),
            vec![bracha, eager, lossy, best_effort],
        )
    }
}

/// Returns the CDFs of three latency distributions.
pub fn latencies() -> Chart {
    let samples = |median: f64, tail: f64| -> Vec<f64> {
        let fraction = |index: u32| f64::from(index) / 60.0;
        (1..60)
            .map(|index| 1e6 * (median + tail * fraction(index) / (1.02 - fraction(index))))
            .collect()
    };
    Chart {
        subtitle: "59 deliveries per protocol, log-normal delays".to_owned(),
        ..Chart::from_series(
            "Delivery latency",
            Axis::linear("latency").with_unit(Unit::Nanoseconds),
            Axis::linear("cumulative fraction of deliveries")
                .with_unit(Unit::Fraction)
                .with_range(0.0, 1.0),
            vec![
                Series::cdf("best effort", &samples(1.0, 0.4)),
                Series::cdf("majority ack", &samples(2.5, 0.5)),
                Series::cdf("fixed sequencer", &samples(2.0, 0.8)),
            ],
        )
    }
}

/// Returns curves over time with confidence bands.
pub fn infection() -> Chart {
    let curve = |name: &str, fanout: f64, relative_error: f64| {
        let mut infected = 1.0;
        let mut points = vec![Point::exact(0.0, 1.0)];
        for round in 1..=16 {
            infected +=
                fanout * infected * (1.0 - infected / 1000.0) / (1.0 + fanout * infected / 1000.0);
            let band = relative_error * infected * (1.0 - infected / 1000.0);
            points.push(Point {
                x: f64::from(round),
                y: infected,
                low: infected - band,
                high: infected + band,
            });
        }
        Series::new(name, Shape::Curve, points)
    };
    Chart {
        subtitle: "1000 nodes; bands: 95% CI of the mean over 50 seeds".to_owned(),
        ..Chart::from_series(
            "Gossip dissemination of one message",
            Axis::linear("round"),
            Axis::linear("infected nodes"),
            vec![
                curve("push, fanout 1", 0.8, 0.3),
                curve("push–pull, fanout 1", 1.4, 0.2),
                curve("push, fanout 3", 2.2, 0.15),
            ],
        )
    }
}

/// Returns a chart of latency against throughput, with points connected in order of offered load.
/// Its legend is too wide to fit beside the plot.
pub fn load() -> Chart {
    let line = |name: &str, capacity: f64, base: f64| {
        let points = (1..=9).map(|step| {
            let offered = f64::from(step) / 8.0;
            let throughput = capacity * (offered - 0.06 * offered * offered * offered);
            let latency = base / (1.12 - offered.min(1.0)) + 40.0 * (offered - 1.0).max(0.0);
            Point { x: throughput, y: 1e6 * latency, low: 0.93e6 * latency, high: 1.07e6 * latency }
        });
        Series::new(name, Shape::Line, points.collect())
    };
    Chart::from_series(
        "Latency vs. throughput under overload",
        Axis::linear("throughput").with_unit(Unit::Named("calls/s".to_owned())),
        Axis::linear("p99 call latency").with_unit(Unit::Nanoseconds),
        vec![
            line("one server, retries after 50 ms, unbounded queue", 12_000.0, 2.0),
            line("one server, retries with backoff, queue limit of 64", 14_500.0, 2.5),
            line("two servers with a load balancer, backoff", 27_000.0, 3.0),
        ],
    )
}

/// Returns a heat map of the fraction of nodes reached, by loss rate and fanout.
pub fn heat() -> Chart {
    let losses = [0.0, 0.05, 0.1, 0.2, 0.3, 0.4, 0.5];
    let fanouts = [1.0, 2.0, 3.0, 4.0, 6.0, 8.0];
    let coverage = |fanout: f64, loss: f64| {
        let mut fraction = 0.9;
        for _ in 0..30 {
            let missed = fanout * (1.0 - loss) * fraction;
            fraction = 1.0 - 1.0 / (1.0 + missed * (1.0 + missed / 2.0 * (1.0 + missed / 3.0)));
        }
        fraction
    };
    let mut values: Vec<Vec<Option<f64>>> = fanouts
        .iter()
        .map(|fanout| losses.iter().map(|loss| Some(coverage(*fanout, *loss))).collect())
        .collect();
    values[5][6] = None;
    let value =
        Axis { scale: Scale::Linear, ..Axis::linear("nodes reached").with_unit(Unit::Fraction) };
    let heat_map = HeatMap {
        marked: Vec::new(),
        columns: losses.iter().map(|loss| format!("{loss}")).collect(),
        rows: fanouts.iter().map(|fanout| format!("{fanout}")).collect(),
        values,
        value,
    };
    Chart {
        subtitle: "push gossip, 1000 nodes, mean of 20 seeds".to_owned(),
        ..Chart::from_heat_map(
            "Gossip coverage by loss rate and fanout",
            Axis::linear("loss"),
            Axis::linear("fanout"),
            heat_map,
        )
    }
}
