//! Draws heat maps: one cell per parameter pair, labeled with its value if it fits, and a color bar.

use plotters::prelude::{Color, Rectangle, Text};
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::backend::Painter;
use crate::chart::{Axis, Chart, HeatMap, Scale, to_f64};
use crate::font;
use crate::theme::ColorRole;

use super::axis_mapping::{AxisLimits, AxisMapping, is_plottable};
use super::frame::{self, Frame, Surroundings, TICK_LABEL_SIZE, X_AXIS_HEIGHT};
use super::{DrawResult, Plot, Root};

const COLOR_BAR_WIDTH: f64 = 14.0;
/// The gap between the plot and the color bar.
const COLOR_BAR_GAP: f64 = 18.0;

pub(crate) fn draw<P: Painter>(chart: &Chart, heat: &HeatMap, painter: &mut P) -> DrawResult {
    let values = heat.values.iter().flatten().flatten().copied();
    let mapping = AxisMapping::new(&heat.value, values.clone(), AxisLimits::Exact);
    let mut notes = chart.notes.clone();
    let without = values
        .filter(|value| !is_plottable(heat.value.scale, *value))
        .count();
    if without > 0 && heat.value.scale == Scale::Log {
        notes.push(format!(
            "{without} of the values are not colored: a log scale cannot show zero."
        ));
    }
    let x = AxisMapping::categorical(&heat.columns, &chart.x);
    let y = AxisMapping::categorical(&heat.rows, &chart.y);
    let bar_title = font::width(&mapping.title, TICK_LABEL_SIZE);
    let numbers = (frame::widest(&mapping.ticks) + 8.0).max(bar_title - COLOR_BAR_WIDTH);
    let around = Surroundings {
        y_title: y.title.clone(),
        left: frame::widest(&y.ticks),
        right: COLOR_BAR_GAP + COLOR_BAR_WIDTH + numbers,
        height: 0.0,
        below: 0.0,
        notes,
    };
    let (root, frame) = frame::begin(chart, &around, painter)?;
    let mut plot = frame::plot(
        &root,
        &frame,
        (around.left + 10.0, 0.0, X_AXIS_HEIGHT),
        (x, y),
    )?;
    cells(&plot, &frame, heat, &mapping)?;
    frame::axes(&mut plot, false, false)?;
    color_bar(&root, &frame, mapping, numbers)
}

fn cells<P: Painter>(
    plot: &Plot<P>,
    frame: &Frame,
    heat: &HeatMap,
    mapping: &AxisMapping,
) -> DrawResult {
    let width = (frame.right - frame.left) / to_f64(heat.columns.len().max(1));
    let height = (frame.bottom - frame.top) / to_f64(heat.rows.len().max(1));
    let mut all = heat.values.iter().flatten().flatten();
    let all_whole = all.all(|value| value.fract() == 0.0);
    let words = |value: &f64| mapping.format_cell(*value, all_whole);
    let texts = heat.values.iter().flatten().flatten().map(words);
    let widest = texts
        .map(|text| font::width(&text, TICK_LABEL_SIZE))
        .fold(0.0, f64::max);
    // Label all cells or none, because unlabeled cells would look like missing values.
    let room = widest + 6.0 <= width && TICK_LABEL_SIZE + 5.0 <= height;
    // Leave a thin gap between cells unless they are small.
    let gap = if width.min(height) > 8.0 { 100 } else { 0 };
    // Snap to whole pixels to avoid seams.
    let area = plot.plotting_area().use_screen_coord();
    let corner = |column: usize, row: usize| {
        let (x, y) = plot.backend_coord(&(to_f64(column), to_f64(row)));
        ((x + 50) / 100 * 100, (y + 50) / 100 * 100)
    };
    for row in 0..heat.rows.len() {
        for column in 0..heat.columns.len() {
            let value = heat.values.get(row).and_then(|values| *values.get(column)?);
            let amount = value
                .and_then(|value| mapping.fraction(value))
                .map(ColorRole::colormap);
            let style = amount.unwrap_or(ColorRole::Grid).filled();
            let corners = [corner(column, row), corner(column + 1, row + 1)];
            let mut cell = Rectangle::new(corners, style);
            cell.set_margin(gap, 0, 0, gap);
            area.draw(&cell)?;
            if room {
                let text = value.as_ref().map_or("–".to_owned(), words);
                let ink = amount.map_or(ColorRole::Muted, ColorRole::contrasting_text);
                let style = frame::text_style(TICK_LABEL_SIZE, ink)
                    .pos(Pos::new(HPos::Center, VPos::Center));
                let middle = (to_f64(column) + 0.5, to_f64(row) + 0.5);
                plot.plotting_area().draw(&Text::new(text, middle, style))?;
            }
        }
    }
    Ok(())
}

fn color_bar<P: Painter>(
    root: &Root<P>,
    frame: &Frame,
    mapping: AxisMapping,
    numbers: f64,
) -> DrawResult {
    const STEPS: usize = 64;
    let left = frame.right + COLOR_BAR_GAP;
    let bar = Frame {
        left,
        right: left + COLOR_BAR_WIDTH,
        ..*frame
    };
    let place = (left, frame.top - 16.0);
    frame::write(
        root,
        place,
        HPos::Left,
        TICK_LABEL_SIZE,
        ColorRole::Text,
        &mapping.title,
    )?;
    let across = AxisMapping::categorical(&[], &Axis::default());
    let (low, high) = (
        mapping.clamp_to_range(f64::MIN),
        mapping.clamp_to_range(f64::MAX),
    );
    let steps: Vec<Rectangle<(f64, f64)>> = (0..STEPS)
        .map(|step| {
            // Each rectangle extends to the top and is partly covered by the next, which avoids seams.
            let from = mapping.shifted(low, to_f64(step) / to_f64(STEPS));
            let ink = ColorRole::colormap((to_f64(step) + 0.5) / to_f64(STEPS));
            Rectangle::new([(0.0, from), (1.0, high)], ink.filled())
        })
        .collect();
    let mut plot = frame::plot(root, &bar, (0.0, numbers, 0.0), (across, mapping))?;
    plot.draw_series(steps)?;
    frame::axes(&mut plot, false, true)
}
