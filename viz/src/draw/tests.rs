//! Layout tests: text must not overlap or extend beyond the image.

use plotters::style::text_anchor::HPos;
use viz::{Axis, Chart, Point, Series, Shape};

use crate::backend::{Coord, Dash, Painter};
use crate::font;
use crate::theme::ColorRole;

#[path = "../../examples/gallery/charts.rs"]
mod charts;

/// The bounding box (left, top, right, bottom) and content of a label.
struct Label(f64, f64, f64, f64, String);

/// A painter that records calls instead of drawing.
#[derive(Default)]
struct RecordingPainter {
    size: Coord,
    texts: Vec<Label>,
    /// The number of series lines drawn.
    series_lines: usize,
    /// The center and the radius of each circle.
    circles: Vec<(Coord, f64)>,
}

impl Painter for RecordingPainter {
    fn begin(&mut self, size: Coord) {
        self.size = size;
    }

    fn line(&mut self, _: &[Coord], color: ColorRole, _: f64, _: Dash) {
        self.series_lines += usize::from(matches!(color, ColorRole::Series(_)));
    }

    fn polygon(&mut self, _: &[Coord], _: ColorRole, _: f64) {}

    fn circle(&mut self, center: Coord, radius: f64, _: ColorRole) {
        self.circles.push((center, radius));
    }

    fn text(&mut self, (x, y): Coord, anchor: HPos, size: f64, _: ColorRole, text: &str) {
        let width = font::width(text, size);
        let left = match anchor {
            HPos::Left => x,
            HPos::Center => x - width / 2.0,
            HPos::Right => x - width,
        };
        let top = y - size * 0.75;
        let bottom = y + size * 0.2;
        self.texts.push(Label(left, top, left + width, bottom, text.to_owned()));
    }
}

/// Legends, long titles and notes get enough space.
#[test]
fn labels_do_not_overlap_or_overflow() {
    let mut all_charts = charts::all();
    all_charts.push(("crowded", crowded_chart()));
    all_charts
        .push(("nothing", Chart::from_series("", Axis::log("x"), Axis::linear("y"), Vec::new())));
    for (name, chart) in all_charts {
        let mut recorder = RecordingPainter::default();
        super::draw(&chart, &mut recorder);
        let (width, height) = recorder.size;
        for (index, Label(left, top, right, bottom, text)) in recorder.texts.iter().enumerate() {
            let is_inside = *left >= 0.0 && *right <= width && *top >= 0.0 && *bottom <= height;
            assert!(is_inside, "{name}: `{text}` extends beyond the image");
            for Label(other_left, other_top, other_right, other_bottom, other) in
                &recorder.texts[..index]
            {
                let is_disjoint = left > other_right
                    || right < other_left
                    || top > other_bottom
                    || bottom < other_top;
                assert!(is_disjoint, "{name}: `{text}` overlaps `{other}`");
            }
        }
    }
}

/// Lines do not cross gaps, and isolated values are visible.
#[test]
fn curve_has_gaps_at_missing_values() {
    let values = [1.0, 2.0, f64::NAN, 3.0, f64::NAN, 2.0, 1.0];
    let xs = (0..).map(crate::chart::to_f64);
    let points = xs.zip(values).map(|(x, y)| Point::exact(x, y));
    let curve = Series::new("", Shape::Curve, points.collect());
    let chart = |series| Chart::from_series("", Axis::linear("x"), Axis::linear("y"), vec![series]);
    let lines = |chart: &Chart| {
        let mut recorder = RecordingPainter::default();
        super::draw(chart, &mut recorder);
        let notes = recorder.texts.iter().filter(|text| text.4.contains("omitted"));
        (recorder.series_lines, recorder.circles.len(), notes.count())
    };
    assert_eq!(lines(&chart(curve)), (2, 1, 0));
}

#[test]
fn markers_of_equal_series_do_not_cover_labels() {
    let xs = vec![4.0, 8.0, 16.0];
    let series = |name: char| {
        let y = |x: f64| if name == 'h' { x } else { 0.0 };
        let points = xs.iter().map(|x| Point::exact(*x, y(*x)));
        Series::new(&name.to_string(), Shape::Line, points.collect())
    };
    let x = Axis::linear("x").with_ticks(xs.clone());
    let chart = Chart::from_series("", x, Axis::linear("y"), ('a'..='h').map(series).collect());
    let mut recorder = RecordingPainter::default();
    super::draw(&chart, &mut recorder);
    for ((x, y), radius) in recorder.circles {
        for Label(left, top, right, bottom, text) in &recorder.texts {
            let (dx, dy) = (x - x.clamp(*left, *right), y - y.clamp(*top, *bottom));
            assert!(dx * dx + dy * dy >= radius * radius, "a marker covers `{text}`");
        }
    }
}

fn crowded_chart() -> Chart {
    let ns: Vec<f64> = (1..=12).map(|n| f64::from(n) * 1000.0).collect();
    let series = (0..9_usize).map(|index| {
        let points = ns.iter().map(|n| Point::exact(*n, n * crate::chart::to_f64(index + 1)));
        let name =
            format!("protocol number {index} with a long list of parameters in its legend label")
                .repeat(index / 4 + 1);
        Series::new(&name, Shape::Line, points.collect())
    });
    let title = "A title that is too long to fit on one line of the image, because it describes \
        every measured metric and the method of measurement";
    Chart {
        subtitle: "a long subtitle that must be wrapped: ".repeat(6),
        notes: vec!["A long note to wrap. ".repeat(8); 3],
        ..Chart::from_series(
            title,
            Axis::linear("nodes").with_ticks(ns.clone()),
            Axis::log("messages"),
            series.collect(),
        )
    }
}
