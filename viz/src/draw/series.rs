//! Lines, points, steps and curves.

use plotters::prelude::{Color, EmptyElement, LineSeries, PathElement, Polygon, ShapeStyle};
use plotters::style::text_anchor::HPos;

use super::axis_mapping::{AxisLimits, AxisMapping, is_plottable};
use super::frame::{self, Decorations, Frame, X_AXIS_HEIGHT};
use super::legend::{self, Legend, Marker};
use super::{DrawResult, Plot};
use crate::backend::{Dash, Dashed, Painter, to_backend_units};
use crate::chart::{Axis, Chart, Point, Scale, Series, Shade, Shape, Unit, to_f64};
use crate::theme::ColorRole;

/// The size of a marker, by the number of series that cover it. The largest stays clear of the
/// labels of an axis.
const MARKER_SCALES: [f64; 5] = [1.0, 1.75, 1.9, 2.0, 2.0];
/// The additional width of a line in pixels, by the number of series that cover it.
const LINE_WIDENINGS: [f64; 5] = [0.0, 2.5, 4.0, 5.0, 6.0];

pub(crate) fn draw<P: Painter>(
    chart: &Chart,
    all_series: &[Series],
    painter: &mut P,
) -> DrawResult {
    let spread = chart.x.is_by_series.then(|| spread_series(all_series));
    let all_series = spread.as_deref().unwrap_or(all_series);
    let (x, y) = axis_mappings(chart, all_series);
    let legend = Legend::new(all_series, f64::from(chart.size.0));

    let needs_offset = has_overlapping_error_bars(chart, all_series);
    let decorations = Decorations {
        y_title: y.title.clone(),
        left_width: frame::max_label_width(&y.ticks),
        right_width: legend.right_width(),
        right_height: legend.right_height(),
        bottom_height: legend.bottom_height(),
        notes: notes(chart, all_series),
    };
    let (root, frame) = frame::draw_decorations(chart, &decorations, painter)?;
    let space = (decorations.left_width + 10.0, 0.0, X_AXIS_HEIGHT);
    let mut plot = frame::plot(&root, &frame, space, (x, y))?;
    frame::draw_axes(&mut plot, true, true)?;
    frame::draw_minor_ticks(&root, &plot)?;
    let offset = if needs_offset {
        series_offset(chart, all_series, &frame, plot.as_coord_spec().x_spec())
    } else {
        0.0
    };
    let mut renderer = SeriesRenderer {
        plot,
        series_offset: offset,
        first_offset: -offset * to_f64(all_series.len().saturating_sub(1)) / 2.0,
        steps_start_at_zero: chart.y.scale == Scale::Linear,
    };
    for shade in &chart.shades {
        renderer.draw_shade(shade)?;
    }
    for (index, series) in all_series.iter().enumerate() {
        renderer.draw_series(index, series, &all_series[index + 1..])?;
    }
    for (index, series) in all_series.iter().enumerate() {
        renderer.draw_theory_and_fit(index, series)?;
    }
    if all_series.iter().all(|series| series.points.is_empty()) {
        let middle =
            (f64::midpoint(frame.left, frame.right), f64::midpoint(frame.top, frame.bottom));
        let label = "no data";
        frame::draw_text(&root, middle, HPos::Center, frame::LABEL_SIZE, ColorRole::Muted, label)?;
    }
    legend.draw(&root, &frame)
}

/// Moves the point of each series to the category with its index.
fn spread_series(all_series: &[Series]) -> Vec<Series> {
    let mut spread = all_series.to_vec();
    for (index, series) in spread.iter_mut().enumerate() {
        let x = to_f64(index) + 0.5;
        series.points.iter_mut().for_each(|it| it.x = x);
        if let Some(theory) = &mut series.theory {
            // A single value would draw no line.
            let ends = theory.points.first().map(|(_, y)| [(x - 0.3, *y), (x + 0.3, *y)]);
            theory.points = ends.into_iter().flatten().collect();
        }
    }
    spread
}

/// Returns the notes of a chart in order of importance.
pub(super) fn notes(chart: &Chart, all_series: &[Series]) -> Vec<String> {
    let spread = chart.x.is_by_series.then(|| spread_series(all_series));
    let all_series = spread.as_deref().unwrap_or(all_series);
    let (x, y) = axis_mappings(chart, all_series);
    let mut notes = chart.warnings.clone();
    notes.extend(omission_notes(chart, all_series, &x, &y));
    notes.extend_from_slice(&chart.notes);
    notes
}

/// Returns whether the series should be shifted horizontally so that their error bars do not
/// overlap. Returns `false` if the chart has a theoretical or fitted curve, because shifted markers
/// would no longer line up with it.
fn has_overlapping_error_bars(chart: &Chart, all_series: &[Series]) -> bool {
    let has_bars = |series: &&Series| {
        legend::has_markers(series.shape) && series.points.iter().any(Point::has_interval)
    };
    let has_no_curves =
        all_series.iter().all(|series| series.theory.is_none() && series.fit.is_none());
    !chart.x.ticks.is_empty()
        && !chart.x.is_by_series
        && has_no_curves
        && all_series.iter().filter(has_bars).count() > 1
}

/// Returns the horizontal offset between series, as a fraction of the axis length. The offset is 5
/// pixels, or less if the x values are close together.
fn series_offset(chart: &Chart, all_series: &[Series], frame: &Frame, x: &AxisMapping) -> f64 {
    let positions: Vec<f64> = chart.x.ticks.iter().filter_map(|tick| x.fraction(*tick)).collect();
    let gaps = positions.windows(2).map(|pair| (pair[1] - pair[0]).abs());
    let space = gaps.fold(f64::INFINITY, f64::min) * 0.5;
    (space / to_f64(all_series.len())).min(5.0 / (frame.right - frame.left))
}

/// Returns both axis mappings, sized to cover every point, interval and curve.
fn axis_mappings(chart: &Chart, all_series: &[Series]) -> (AxisMapping, AxisMapping) {
    let is_visible = |point: &&Point| {
        is_plottable(chart.x.scale, point.x) && is_plottable(chart.y.scale, point.y)
    };
    let points = || all_series.iter().flat_map(|series| &series.points).filter(is_visible);
    let curves = || {
        let theory_and_fit = |series| -> [&Option<_>; 2] {
            let series: &Series = series;
            [&series.theory, &series.fit]
        };
        all_series.iter().flat_map(theory_and_fit).flatten().flat_map(|curve| &curve.points)
    };
    let is_curve = |series: &Series| series.shape == Shape::Curve;
    // The gaps at the ends of a curve are part of it.
    let with_gaps = all_series.iter().filter(|it| is_curve(it)).flat_map(|it| &it.points);
    let with_gaps = with_gaps.filter(|point| is_plottable(chart.x.scale, point.x));
    let xs = points().chain(with_gaps).map(|point| point.x).chain(curves().map(|(x, _)| *x));
    let is_fraction = chart.y.unit == Unit::Fraction;
    // A constant should not lie on the upper edge.
    let first = points().next().map(|it| it.y);
    let headroom = first.filter(|y| !is_fraction && points().all(|it| it.y == *y)).map(|y| 1.1 * y);
    let ys = points()
        .flat_map(|point| [point.y, point.low, point.high])
        .chain(curves().map(|(_, y)| *y))
        // Without zero, the noise of a count or a cost would look like a trend.
        .chain((!is_fraction).then_some(0.0))
        .chain(headroom);
    let x_limits =
        if all_series.iter().all(is_curve) { AxisLimits::Exact } else { AxisLimits::Padded };
    let x = if chart.x.is_by_series {
        let names = Vec::from_iter(all_series.iter().map(|it| it.name.clone()));
        AxisMapping::categorical(&names, &Axis::default())
    } else {
        AxisMapping::new(&chart.x, xs, x_limits)
    };
    (x, AxisMapping::new(&chart.y, ys, AxisLimits::AtTicks))
}

/// Returns notes about points and intervals that cannot be shown.
fn omission_notes(
    chart: &Chart,
    all_series: &[Series],
    x: &AxisMapping,
    y: &AxisMapping,
) -> Vec<String> {
    // Gaps in a curve are intentional.
    let is_reported =
        |series: &Series, point: &Point| series.shape != Shape::Curve || !point.y.is_nan();
    let reported = |series| {
        let series: &Series = series;
        let points = series.points.iter();
        points.filter(move |point| is_reported(series, point))
    };
    let points: Vec<&Point> = all_series.iter().flat_map(reported).collect();
    let count =
        |predicate: &dyn Fn(&Point) -> bool| points.iter().filter(|point| predicate(point)).count();
    let non_finite = count(&|point| !(point.x.is_finite() && point.y.is_finite()));
    let is_nonpositive_on_log_axis =
        |axis: &Axis, value: f64| axis.scale == Scale::Log && value <= 0.0;
    let zeros = count(&|point| {
        is_nonpositive_on_log_axis(&chart.x, point.x)
            || is_nonpositive_on_log_axis(&chart.y, point.y)
    });
    let is_plottable_point = |point: &Point| {
        is_plottable(chart.x.scale, point.x) && is_plottable(chart.y.scale, point.y)
    };
    let outside =
        count(&|point| is_plottable_point(point) && !(x.contains(point.x) && y.contains(point.y)));
    let clipped = count(&|point| {
        is_plottable_point(point)
            && point.has_interval()
            && is_nonpositive_on_log_axis(&chart.y, point.low)
    });
    let note = |count: usize, singular: &str, plural: &str, reason: &str| match count {
        0 => None,
        1 => Some(format!("1 {singular} {reason}")),
        _ => Some(format!("{count} {plural} {reason}")),
    };
    [
        note(zeros, "point is", "points are", "omitted: a log axis cannot show zero."),
        note(non_finite, "point is", "points are", "omitted: not a finite number."),
        note(outside, "point lies", "points lie", "outside the axes."),
        note(
            clipped,
            "interval reaches zero and is",
            "intervals reach zero and are",
            "clipped at the lower edge: a log axis cannot show zero.",
        ),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Returns the points that have a gap on both sides.
fn isolated_points(positions: &[Option<DataPoint>]) -> Vec<DataPoint> {
    let segments = positions.split(Option::is_none);
    let isolated = segments.filter(|segment| segment.len() == 1);
    isolated.flatten().flatten().copied().collect()
}

/// A point in data coordinates.
type DataPoint = (f64, f64);

struct SeriesRenderer<'a, P: Painter> {
    plot: Plot<'a, P>,
    /// The horizontal offset between consecutive series, which keeps their error bars
    /// distinguishable.
    series_offset: f64,
    /// The offset of the first series.
    first_offset: f64,
    /// Whether step functions start at zero.
    steps_start_at_zero: bool,
}

impl<P: Painter> SeriesRenderer<'_, P> {
    fn x(&self) -> &AxisMapping {
        self.plot.as_coord_spec().x_spec()
    }

    fn y(&self) -> &AxisMapping {
        self.plot.as_coord_spec().y_spec()
    }

    fn if_visible(&self, (x, y): DataPoint) -> Option<DataPoint> {
        (self.x().contains(x) && self.y().contains(y)).then_some((x, y))
    }

    /// Returns the position of a point of the given series, including its offset.
    fn position(&self, index: usize, point: &Point) -> Option<DataPoint> {
        let (x, y) = self.if_visible((point.x, point.y))?;
        let fraction = self.first_offset + self.series_offset * to_f64(index);
        Some((if fraction == 0.0 { x } else { self.x().shift(x, fraction) }, y))
    }

    fn draw_shade(&mut self, shade: &Shade) -> DrawResult {
        let [left, right] = [shade.from, shade.to].map(|x| self.x().clamp_to_range(x));
        let [low, high] = [f64::MIN, f64::MAX].map(|y| self.y().clamp_to_range(y));
        let corners = [(left, low), (left, high), (right, high), (right, low)];
        let style = ColorRole::Muted.mix(0.18);
        self.plot.draw_series([Polygon::new(corners, style)])?;
        Ok(())
    }

    fn draw_theory_and_fit(&mut self, index: usize, series: &Series) -> DrawResult {
        let style = frame::stroke(1.5, ColorRole::Series(index));
        for (curve, dash) in
            [(&series.theory, legend::THEORY_DASH), (&series.fit, legend::FIT_DASH)]
        {
            let Some(curve) = curve else { continue };
            let pairs = curve.points.iter().map(|pair| self.if_visible(*pair)).collect();
            self.draw_segments(pairs, style, dash)?;
        }
        Ok(())
    }

    /// Returns the number of the series after `index` that have a point on top of `position`.
    fn covering_series(&self, index: usize, position: DataPoint, later: &[Series]) -> usize {
        let (x, y) = self.plot.backend_coord(&position);
        let covers = |(index, series): &(usize, &Series)| {
            let positions = series.points.iter().filter_map(|point| self.position(*index, point));
            positions
                .map(|it| self.plot.backend_coord(&it))
                .any(|(u, v)| (x - u).abs().max((y - v).abs()) < to_backend_units(3.0))
        };
        (index + 1..).zip(later).filter(covers).count()
    }

    /// Draws a series. Where the `later` series will cover it, its markers are larger and its line
    /// is wider.
    fn draw_series(&mut self, index: usize, series: &Series, later: &[Series]) -> DrawResult {
        let (mut style, dash) = legend::stroke(index, series.shape);
        let points = &series.points;
        let positions: Vec<Option<DataPoint>> =
            points.iter().map(|point| self.position(index, point)).collect();
        let with_markers = if legend::has_markers(series.shape) { &positions[..] } else { &[] };
        let mut markers = Vec::new();
        for (number, position) in with_markers.iter().enumerate() {
            if let Some(position) = *position {
                let covering = self.covering_series(index, position, later).min(4);
                markers.push((position, covering, series.marked.contains(&number)));
            }
        }
        let covered_segments = markers.windows(2).map(|ends| ends[0].1.min(ends[1].1));
        style.stroke_width +=
            to_backend_units(LINE_WIDENINGS[covered_segments.max().unwrap_or(0)]).unsigned_abs();
        match series.shape {
            Shape::Line if legend::is_connected(series) => {
                self.draw_segments(positions.clone(), style, dash)?;
            }
            Shape::Curve => {
                self.draw_band(index, points)?;
                self.draw_segments(positions.clone(), style, dash)?;
                let marker =
                    |position| Marker { series: index, position, scale: 0.7, is_hollow: false };
                self.plot.draw_series(isolated_points(&positions).into_iter().map(marker))?;
            }
            Shape::Steps => {
                let corners = self.step_corners(points).into_iter().map(Some).collect();
                self.draw_segments(corners, style, dash)?;
            }
            Shape::Line | Shape::Points => {}
        }
        if legend::has_markers(series.shape) {
            for point in points.iter().filter(|point| point.has_interval()) {
                self.draw_error_bar(index, point)?;
            }
            let marker = |(position, covering, is_hollow): (_, usize, bool)| Marker {
                is_hollow,
                series: index,
                position,
                scale: MARKER_SCALES[covering],
            };
            self.plot.draw_series(markers.into_iter().map(marker))?;
        }
        Ok(())
    }

    /// Draws a line through the points, leaving a gap at each missing one.
    fn draw_segments(
        &mut self,
        pairs: Vec<Option<DataPoint>>,
        style: ShapeStyle,
        dash: Dash,
    ) -> DrawResult {
        for segment in pairs.split(Option::is_none) {
            let mut line: Vec<DataPoint> = segment.iter().flatten().copied().collect();
            // Drop points that are visually indistinguishable.
            line.dedup_by(|next, last| self.are_indistinguishable(*last, *next));
            let series = LineSeries::new(line, style).map(|line| Dashed(line, dash));
            self.plot.draw_series(series)?;
        }
        Ok(())
    }

    /// Returns whether two points are within 0.3 pixels of each other.
    fn are_indistinguishable(&self, point: DataPoint, other: DataPoint) -> bool {
        let (x, y) = self.plot.backend_coord(&point);
        let (u, v) = self.plot.backend_coord(&other);
        (x - u).abs().max((y - v).abs()) < to_backend_units(0.3)
    }

    fn step_corners(&self, points: &[Point]) -> Vec<DataPoint> {
        let mut corners: Vec<DataPoint> = Vec::new();
        let pairs = points.iter().map(|point| (point.x, point.y));
        for (x, y) in pairs.filter_map(|pair| self.if_visible(pair)) {
            match corners.last() {
                Some((_, previous_y)) => corners.push((x, *previous_y)),
                None if self.steps_start_at_zero => {
                    // Before the first value, the function is zero (clamped to the axis).
                    let baseline = self.y().clamp_to_range(0.0);
                    corners.extend([(self.x().clamp_to_range(f64::MIN), baseline), (x, baseline)]);
                }
                None => {}
            }
            corners.push((x, y));
        }
        if let Some((_, y)) = corners.last().copied() {
            corners.push((self.x().clamp_to_range(f64::MAX), y));
        }
        corners
    }

    /// Returns the endpoints of an interval, clipped to the plot.
    fn interval_endpoints(&self, index: usize, point: &Point) -> Option<[DataPoint; 2]> {
        let (x, _) = self.position(index, point)?;
        Some([point.low, point.high].map(|end| (x, self.y().clamp_to_range(end))))
    }

    /// Draws an error bar. Plotters' own error bar is unsuitable because it draws a circle over the
    /// marker.
    fn draw_error_bar(&mut self, index: usize, point: &Point) -> DrawResult {
        let style = frame::stroke(1.25, ColorRole::Series(index));
        let Some(ends) = self.interval_endpoints(index, point) else {
            return Ok(());
        };
        self.plot.draw_series(LineSeries::new(ends, style))?;
        let cap = [(-400, 0), (400, 0)];
        self.plot
            .draw_series(ends.map(|end| EmptyElement::at(end) + PathElement::new(cap, style)))?;
        Ok(())
    }

    fn draw_band(&mut self, index: usize, points: &[Point]) -> DrawResult {
        if points.iter().any(Point::has_interval) {
            let ends = points.iter().filter_map(|point| self.interval_endpoints(index, point));
            let ends: Vec<[DataPoint; 2]> = ends.collect();
            let lower = ends.iter().map(|[low, _]| *low);
            let upper = ends.iter().rev().map(|[_, high]| *high);
            let corners: Vec<DataPoint> = lower.chain(upper).collect();
            let style = ColorRole::Series(index).mix(0.18);
            self.plot.draw_series([Polygon::new(corners, style)])?;
        }
        Ok(())
    }
}
