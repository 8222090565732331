//! Snapshot tests for every kind of chart, and invariants of all rendered charts.

#[path = "../examples/gallery/charts.rs"]
mod charts;

use viz::report::{PointLinks, RunLinks, Section, render_html};
use viz::{Axis, Chart, HeatMap, Point, Series, Shape, Theme, Unit};

/// Before accepting a changed snapshot, inspect the images from
/// `cargo run -p stormglass-viz --example gallery`.
#[test]
fn charts_match_svg_snapshots() {
    for (name, chart) in charts::all() {
        insta::assert_snapshot!(name, chart.svg(Theme::Light));
    }
}

#[test]
fn rendering_is_deterministic() {
    for (_, chart) in charts::all() {
        for theme in [Theme::Light, Theme::Dark] {
            assert_eq!(chart.svg(theme), chart.svg(theme));
        }
    }
}

/// These checksums would differ between hosts if rendering used a system font or a
/// platform-dependent function.
#[test]
fn golden_pixels() {
    let mut sums = String::new();
    for (name, chart) in charts::all() {
        let (_, _, pixels) = decode(&chart.png(Theme::Light, 1));
        // FNV-1a.
        let sum = pixels.iter().fold(0xcbf2_9ce4_8422_2325_u64, |sum, byte| {
            (sum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
        });
        sums += &format!("{name} {sum:016x}\n");
    }
    insta::assert_snapshot!(sums);
}

/// Decodes a PNG into its width, height and pixel bytes.
fn decode(png: &[u8]) -> (u32, u32, Vec<u8>) {
    let mut reader =
        png::Decoder::new(std::io::Cursor::new(png)).read_info().expect("the PNG header is valid");
    let mut pixels = vec![0; reader.output_buffer_size().expect("the image fits in memory")];
    let info = reader.next_frame(&mut pixels).expect("the PNG data is complete");
    (info.width, info.height, pixels)
}

#[test]
fn png_size_is_chart_size_times_scale() {
    let chart = charts::infection();
    for scale in [1, 2] {
        let (width, height, pixels) = decode(&chart.png(Theme::Light, scale));
        assert_eq!((width, height), (760 * scale, 460 * scale));
        assert_eq!(&pixels[..3], [255, 255, 255], "the margin is white");
        assert!(
            pixels.chunks(3).any(|pixel| pixel == [0x00, 0x72, 0xb2]),
            "the first series is blue"
        );
    }
}

#[test]
fn log_axis_notes_omitted_values() {
    let points = vec![
        Point::exact(1.0, 0.0),
        Point::exact(2.0, f64::NAN),
        Point { x: 4.0, y: 3.0, low: -1.0, high: 7.0 },
    ];
    let series = vec![Series::new("a", Shape::Line, points)];
    let chart = Chart::from_series("t", Axis::log("n"), Axis::log("m"), series);
    let svg = chart.svg(Theme::Light);
    assert!(svg.contains("1 point is omitted: a log axis cannot show zero."));
    assert!(svg.contains("1 point is omitted: not a finite number."));
    assert!(svg.contains("1 interval reaches zero"));
    assert!(!svg.contains("NaN") && !svg.contains("inf"));
}

/// A confidence interval that reaches 100% does not extend a percentage axis.
#[test]
fn percentage_axis_ends_at_100() {
    let points = vec![Point::exact(1.0, 0.9), Point { x: 2.0, y: 0.999, low: 0.99, high: 1.0 }];
    let y = Axis::linear("reached").with_unit(Unit::Fraction);
    let series = vec![Series::new("", Shape::Line, points)];
    let svg = Chart::from_series("", Axis::linear("n"), y, series).svg(Theme::Light);
    assert!(svg.contains(">100\u{202f}%<") && !svg.contains(">102\u{202f}%<"), "{svg}");
}

/// Ragged or empty input may produce a poor chart, but must not panic.
#[test]
fn degenerate_charts_render_without_panic() {
    let heat = |columns: usize, rows: usize, values: Vec<Vec<Option<f64>>>| HeatMap {
        marked: Vec::new(),
        columns: vec!["c".to_owned(); columns],
        rows: vec!["r".to_owned(); rows],
        values,
        value: Axis::log("v"),
    };
    let heat_maps = [
        heat(0, 0, vec![]),
        heat(2, 1, vec![vec![Some(0.0), None, Some(3.0)], vec![Some(1.0)]]),
        heat(300, 300, vec![vec![Some(1.0); 300]; 300]),
    ];
    for heat in heat_maps {
        let chart = Chart::from_heat_map("", Axis::linear("x"), Axis::linear("y"), heat);
        assert!(chart.svg(Theme::Dark).ends_with("</svg>\n"));
    }
    for shape in [Shape::Line, Shape::Points, Shape::Steps, Shape::Curve] {
        for values in [vec![], vec![(0.0, 0.0)], vec![(1e300, -1e300), (5.0, f64::INFINITY)]] {
            let points = values.iter().map(|(x, y)| Point::exact(*x, *y)).collect();
            let series = vec![Series::new("<&>", shape, points)];
            let tiny = Chart {
                size: (0, 0),
                ..Chart::from_series("", Axis::linear(""), Axis::log(""), series)
            };
            let svg = tiny.svg(Theme::Light);
            assert!(roxmltree::Document::parse(&svg).is_ok(), "{svg}");
            assert!(!tiny.png(Theme::Dark, 0).is_empty());
        }
    }
}

#[test]
fn chart_data_exports_as_table() {
    let csv = charts::messages().table().csv();
    let lines: Vec<&str> = csv.lines().collect();
    assert_eq!(lines[0], "series,cluster size n,messages,ci_low,ci_high,theory");
    assert_eq!(lines[1], "Bracha,4,27,27,27,27");
    assert!(lines.contains(&"\"push gossip, 20% loss\",2,0,0,0,"));
    let load = charts::load().table();
    let units = ["throughput (calls/s)", "p99 call latency (ns)"];
    assert_eq!(load.header[1..3], units);
    let heat = charts::heat().table();
    assert_eq!((heat.header.len(), heat.rows.len()), (3, 42));
    assert_eq!(heat.rows[41], ["0.5", "8", ""], "a missing value is an empty cell");
}

/// A report is a single file that fetches no resources, runs no scripts, and escapes names from
/// input files.
#[test]
fn report_is_self_contained() {
    let mut sections: Vec<Section> = charts::all()
        .into_iter()
        .map(|(name, chart)| Section { chart, caption: format!("caption for {name}") })
        .collect();
    sections[0].chart.title = "</svg><script>alert(1)</script>".to_owned();
    let runs = [RunLinks {
        title: "<b>".to_owned(),
        header: vec!["n".to_owned()],
        points: vec![PointLinks {
            values: vec!["4".to_owned()],
            links: vec![("passing run".to_owned(), "report.runs/\"x.html".to_owned())],
        }],
    }];
    let html = render_html("A report & more", "<b>introduction</b>", &sections, &runs);
    for word in ["<script", "http://", "https://", "url(", "<b>", "src="] {
        assert!(!html.contains(word), "{word}");
    }
    assert_eq!(html.matches("<svg").count(), 5);
    assert_eq!(html.matches("<table>").count(), 6);
    assert!(html.contains("<a href=\"report.runs/&quot;x.html\">passing run</a>"));
    assert!(html.contains("prefers-color-scheme:dark"));
    // Every color variable that is used is defined in both themes.
    for piece in html.split("var(--").skip(1) {
        let name = piece.split(')').next().expect("var( should have a closing parenthesis");
        assert_eq!(
            html.matches(&format!("--{name}:")).count(),
            2,
            "{name} should be defined in both themes"
        );
    }
    assert_eq!(html, render_html("A report & more", "<b>introduction</b>", &sections, &runs));
}
