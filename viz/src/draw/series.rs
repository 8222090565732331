//! Lines, points, steps and curves.

use plotters::prelude::{
    Color, EmptyElement, LineSeries, PathElement, PointSeries, Polygon, ShapeStyle,
};
use plotters::style::text_anchor::HPos;

use crate::backend::{Dash, Dashed, Painter, to_backend_units};
use crate::chart::{Axis, Chart, Point, Scale, Series, Shade, Shape, Unit, to_f64};
use crate::theme::ColorRole;

use super::axis_mapping::{AxisLimits, AxisMapping, is_plottable};
use super::frame::{self, Frame, Surroundings, X_AXIS_HEIGHT};
use super::legend::{self, Legend, Marker};
use super::{DrawResult, Plot};

pub(crate) fn draw<P: Painter>(chart: &Chart, all: &[Series], painter: &mut P) -> DrawResult {
    let (x, y) = axis_mappings(chart, all);
    let legend = Legend::of(all, f64::from(chart.size.0));
    let mut notes = chart.notes.clone();
    notes.extend(omission_notes(chart, all, &x, &y));
    let crowded = is_crowded(chart, all);
    if crowded {
        notes.push(format!(
            "Points with the same {} are offset horizontally.",
            chart.x.label
        ));
    }
    let around = Surroundings {
        y_title: y.title.clone(),
        left: frame::widest(&y.ticks),
        right: legend.right(),
        height: legend.height(),
        below: legend.below(),
        notes,
    };
    let (root, frame) = frame::begin(chart, &around, painter)?;
    let room = (around.left + 10.0, 0.0, X_AXIS_HEIGHT);
    let mut plot = frame::plot(&root, &frame, room, (x, y))?;
    frame::axes(&mut plot, true, true)?;
    frame::draw_minor_ticks(&root, &plot)?;
    let apart = if crowded {
        series_offset(chart, all, &frame, plot.as_coord_spec().x_spec())
    } else {
        0.0
    };
    let mut pen = SeriesRenderer {
        plot,
        series_offset: apart,
        first: -apart * to_f64(all.len().saturating_sub(1)) / 2.0,
        to_zero: chart.y.scale == Scale::Linear,
    };
    for shade in &chart.shades {
        pen.shade(shade)?;
    }
    for (index, series) in all.iter().enumerate() {
        pen.theory_and_fit(index, series)?;
    }
    for (index, series) in all.iter().enumerate() {
        pen.series(index, series)?;
    }
    if all.iter().all(|series| series.points.is_empty()) {
        let middle = (
            f64::midpoint(frame.left, frame.right),
            f64::midpoint(frame.top, frame.bottom),
        );
        let words = "no data";
        frame::write(
            &root,
            middle,
            HPos::Center,
            frame::LABEL_SIZE,
            ColorRole::Muted,
            words,
        )?;
    }
    legend.draw(&root, &frame)
}

/// Returns whether the error bars of several series would overlap and can be offset. Markers are never offset from a
/// theoretical or fitted curve.
fn is_crowded(chart: &Chart, all: &[Series]) -> bool {
    let has_bars = |series: &&Series| {
        legend::has_markers(series.shape) && series.points.iter().any(Point::has_interval)
    };
    let free = all
        .iter()
        .all(|series| series.theory.is_none() && series.fit.is_none());
    !chart.x.ticks.is_empty() && free && all.iter().filter(has_bars).count() > 1
}

/// Returns the offset between series as a fraction of the axis: 5 pixels, or less if the sampled values are close.
fn series_offset(chart: &Chart, all: &[Series], frame: &Frame, x: &AxisMapping) -> f64 {
    let places: Vec<f64> = chart
        .x
        .ticks
        .iter()
        .filter_map(|tick| x.fraction(*tick))
        .collect();
    let gaps = places.windows(2).map(|pair| (pair[1] - pair[0]).abs());
    let room = gaps.fold(f64::INFINITY, f64::min) * 0.5;
    (room / to_f64(all.len())).min(5.0 / (frame.right - frame.left))
}

/// Returns both axis mappings, sized to cover every point, interval and curve.
fn axis_mappings(chart: &Chart, all: &[Series]) -> (AxisMapping, AxisMapping) {
    let shown = |point: &&Point| {
        is_plottable(chart.x.scale, point.x) && is_plottable(chart.y.scale, point.y)
    };
    let points = || all.iter().flat_map(|series| &series.points).filter(shown);
    let curves = || {
        let both = |series| -> [&Option<_>; 2] {
            let series: &Series = series;
            [&series.theory, &series.fit]
        };
        all.iter()
            .flat_map(both)
            .flatten()
            .flat_map(|curve| &curve.points)
    };
    let xs = points()
        .map(|point| point.x)
        .chain(curves().map(|(x, _)| *x));
    // The interval of a fraction may extend beyond 0 or 1, but the axis should not.
    let is_share = chart.y.unit == Unit::Fraction;
    let at_most_all = |point: &Point, end: f64| match is_share && (0.0..=1.0).contains(&point.y) {
        true => end.clamp(0.0, 1.0),
        false => end,
    };
    let ys = points()
        .flat_map(|point| {
            [
                point.y,
                at_most_all(point, point.low),
                at_most_all(point, point.high),
            ]
        })
        .chain(curves().map(|(_, y)| *y));
    let up_to_the_edge = |series: &Series| series.shape == Shape::Curve;
    let x_ends = if all.iter().all(up_to_the_edge) {
        AxisLimits::Exact
    } else {
        AxisLimits::Padded
    };
    (
        AxisMapping::new(&chart.x, xs, x_ends),
        AxisMapping::new(&chart.y, ys, AxisLimits::AtTicks),
    )
}

/// Returns notes about points and intervals that cannot be shown.
fn omission_notes(chart: &Chart, all: &[Series], x: &AxisMapping, y: &AxisMapping) -> Vec<String> {
    // Gaps in a curve are intentional.
    let is_reported =
        |series: &Series, point: &Point| series.shape != Shape::Curve || !point.y.is_nan();
    let reported = |series| {
        let series: &Series = series;
        let points = series.points.iter();
        points.filter(move |point| is_reported(series, point))
    };
    let points: Vec<&Point> = all.iter().flat_map(reported).collect();
    let count = |is: &dyn Fn(&Point) -> bool| points.iter().filter(|point| is(point)).count();
    let not_numbers = count(&|point| !(point.x.is_finite() && point.y.is_finite()));
    let not_above_zero = |axis: &Axis, value: f64| axis.scale == Scale::Log && value <= 0.0;
    let zeros =
        count(&|point| not_above_zero(&chart.x, point.x) || not_above_zero(&chart.y, point.y));
    let placed = |point: &Point| {
        is_plottable(chart.x.scale, point.x) && is_plottable(chart.y.scale, point.y)
    };
    let outside = count(&|point| placed(point) && !(x.contains(point.x) && y.contains(point.y)));
    let cut = count(&|point| {
        placed(point) && point.has_interval() && not_above_zero(&chart.y, point.low)
    });
    let note = |count: usize, one: &str, many: &str, why: &str| match count {
        0 => None,
        1 => Some(format!("1 {one} {why}")),
        _ => Some(format!("{count} {many} {why}")),
    };
    [
        note(
            zeros,
            "point is",
            "points are",
            "omitted: a log axis cannot show zero.",
        ),
        note(
            not_numbers,
            "point is",
            "points are",
            "omitted: not a finite number.",
        ),
        note(outside, "point lies", "points lie", "outside the axes."),
        note(
            cut,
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
fn isolated_points(spots: &[Option<Pair>]) -> Vec<Pair> {
    let pieces = spots.split(Option::is_none);
    let alone = pieces.filter(|piece| piece.len() == 1);
    alone.flatten().flatten().copied().collect()
}

/// A point in data coordinates.
type Pair = (f64, f64);

struct SeriesRenderer<'a, P: Painter> {
    plot: Plot<'a, P>,
    /// The horizontal offset between consecutive series, which keeps their error bars distinguishable.
    series_offset: f64,
    /// The offset of the first series.
    first: f64,
    /// Whether step functions start at zero.
    to_zero: bool,
}

impl<P: Painter> SeriesRenderer<'_, P> {
    fn x(&self) -> &AxisMapping {
        self.plot.as_coord_spec().x_spec()
    }

    fn y(&self) -> &AxisMapping {
        self.plot.as_coord_spec().y_spec()
    }

    fn visible(&self, (x, y): Pair) -> Option<Pair> {
        (self.x().contains(x) && self.y().contains(y)).then_some((x, y))
    }

    /// Returns the position of a point of the given series, including its offset.
    fn position(&self, index: usize, point: &Point) -> Option<Pair> {
        let (x, y) = self.visible((point.x, point.y))?;
        let share = self.first + self.series_offset * to_f64(index);
        Some((
            if share == 0.0 {
                x
            } else {
                self.x().shifted(x, share)
            },
            y,
        ))
    }

    fn shade(&mut self, shade: &Shade) -> DrawResult {
        let [left, right] = [shade.from, shade.to].map(|x| self.x().clamp_to_range(x));
        let [low, high] = [f64::MIN, f64::MAX].map(|y| self.y().clamp_to_range(y));
        let corners = [(left, low), (left, high), (right, high), (right, low)];
        let style = ColorRole::Muted.mix(0.18);
        self.plot.draw_series([Polygon::new(corners, style)])?;
        Ok(())
    }

    fn theory_and_fit(&mut self, index: usize, series: &Series) -> DrawResult {
        let style = frame::stroke(1.5, ColorRole::Series(index));
        for (curve, dash) in [(&series.theory, legend::THEORY), (&series.fit, legend::FIT)] {
            let Some(curve) = curve else { continue };
            let pairs = curve
                .points
                .iter()
                .map(|pair| self.visible(*pair))
                .collect();
            self.segments(pairs, style, dash)?;
        }
        Ok(())
    }

    fn series(&mut self, index: usize, series: &Series) -> DrawResult {
        let (style, dash) = legend::stroke(index, series.shape);
        let points = &series.points;
        let spots: Vec<Option<Pair>> = points
            .iter()
            .map(|point| self.position(index, point))
            .collect();
        match series.shape {
            Shape::Line if legend::is_joined(series) => {
                self.segments(spots.clone(), style, dash)?;
            }
            Shape::Curve => {
                self.band(index, points)?;
                self.segments(spots.clone(), style, dash)?;
                for spot in isolated_points(&spots) {
                    self.dash(spot, style)?;
                }
            }
            Shape::Steps => {
                let corners = self.steps(points).into_iter().map(Some).collect();
                self.segments(corners, style, dash)?;
            }
            Shape::Line | Shape::Points => {}
        }
        if legend::has_markers(series.shape) {
            for point in points.iter().filter(|point| point.has_interval()) {
                self.error_bar(index, point)?;
            }
            let make = |at, _, _| Marker { series: index, at };
            let spots = spots.into_iter().flatten();
            self.plot
                .draw_series(PointSeries::of_element(spots, 0, style, &make))?;
        }
        Ok(())
    }

    /// Draws a line through the points, leaving a gap at each missing one.
    fn segments(&mut self, pairs: Vec<Option<Pair>>, style: ShapeStyle, dash: Dash) -> DrawResult {
        for piece in pairs.split(Option::is_none) {
            let mut line: Vec<Pair> = piece.iter().flatten().copied().collect();
            // Drop points that are visually indistinguishable.
            line.dedup_by(|next, last| self.near(*last, *next));
            let series = LineSeries::new(line, style).map(|line| Dashed(line, dash));
            self.plot.draw_series(series)?;
        }
        Ok(())
    }

    /// Draws an isolated point of a curve as a short dash.
    fn dash(&mut self, (x, y): Pair, style: ShapeStyle) -> DrawResult {
        let ends = [-0.002, 0.002].map(|share| (self.x().shifted(x, share), y));
        self.plot.draw_series(LineSeries::new(ends, style))?;
        Ok(())
    }

    /// Returns whether two points are within 0.3 pixels of each other.
    fn near(&self, one: Pair, other: Pair) -> bool {
        let ((x, y), (u, v)) = (
            self.plot.backend_coord(&one),
            self.plot.backend_coord(&other),
        );
        (x - u).abs().max((y - v).abs()) < to_backend_units(0.3)
    }

    fn steps(&self, points: &[Point]) -> Vec<Pair> {
        let mut corners: Vec<Pair> = Vec::new();
        let pairs = points.iter().map(|point| (point.x, point.y));
        for (x, y) in pairs.filter_map(|pair| self.visible(pair)) {
            match corners.last() {
                Some((_, before)) => corners.push((x, *before)),
                None if self.to_zero => {
                    // Before the first value, the function is zero (clamped to the axis).
                    let ground = self.y().clamp_to_range(0.0);
                    corners.extend([(self.x().clamp_to_range(f64::MIN), ground), (x, ground)]);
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
    fn ends(&self, index: usize, point: &Point) -> Option<[Pair; 2]> {
        let (x, _) = self.position(index, point)?;
        Some([point.low, point.high].map(|end| (x, self.y().clamp_to_range(end))))
    }

    /// Draws an error bar. The one in plotters is unsuitable because it draws a circle over the marker.
    fn error_bar(&mut self, index: usize, point: &Point) -> DrawResult {
        let style = frame::stroke(1.25, ColorRole::Series(index));
        let Some(ends) = self.ends(index, point) else {
            return Ok(());
        };
        self.plot.draw_series(LineSeries::new(ends, style))?;
        let cap = [(-400, 0), (400, 0)];
        self.plot
            .draw_series(ends.map(|end| EmptyElement::at(end) + PathElement::new(cap, style)))?;
        Ok(())
    }

    fn band(&mut self, index: usize, points: &[Point]) -> DrawResult {
        if points.iter().any(Point::has_interval) {
            let ends = points.iter().filter_map(|point| self.ends(index, point));
            let ends: Vec<[Pair; 2]> = ends.collect();
            let lower = ends.iter().map(|[low, _]| *low);
            let upper = ends.iter().rev().map(|[_, high]| *high);
            let corners: Vec<Pair> = lower.chain(upper).collect();
            let style = ColorRole::Series(index).mix(0.18);
            self.plot.draw_series([Polygon::new(corners, style)])?;
        }
        Ok(())
    }
}
