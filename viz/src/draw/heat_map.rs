//! Draws heat maps: one cell per parameter pair, labeled with its value if it fits, and a color
//! bar.

use plotters::prelude::{Color, Rectangle, Text};
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::axis_mapping::{AxisLimits, AxisMapping, is_plottable};
use super::frame::{self, Decorations, Frame, TICK_LABEL_SIZE, X_AXIS_HEIGHT};
use super::{DrawResult, Plot, Root};
use crate::backend::Painter;
use crate::chart::{Axis, Chart, HeatMap, Scale, to_f64};
use crate::font;
use crate::theme::ColorRole;

const COLOR_BAR_WIDTH: f64 = 14.0;
/// The gap between the plot and the color bar.
const COLOR_BAR_GAP: f64 = 18.0;

pub(crate) fn draw<P: Painter>(chart: &Chart, heat_map: &HeatMap, painter: &mut P) -> DrawResult {
    let values = heat_map.values.iter().flatten().flatten().copied();
    let mapping = AxisMapping::new(&heat_map.value, values, AxisLimits::Exact);
    let notes = notes(chart, heat_map);
    let x = AxisMapping::categorical(&heat_map.columns, &chart.x);
    let y = AxisMapping::categorical(&heat_map.rows, &chart.y);
    let bar_title_width = font::width(&mapping.title, TICK_LABEL_SIZE);
    let label_width =
        (frame::max_label_width(&mapping.ticks) + 8.0).max(bar_title_width - COLOR_BAR_WIDTH);
    let decorations = Decorations {
        y_title: y.title.clone(),
        left_width: frame::max_label_width(&y.ticks),
        right_width: COLOR_BAR_GAP + COLOR_BAR_WIDTH + label_width,
        right_height: 0.0,
        bottom_height: 0.0,
        notes,
    };
    let (root, frame) = frame::draw_decorations(chart, &decorations, painter)?;
    let mut plot =
        frame::plot(&root, &frame, (decorations.left_width + 10.0, 0.0, X_AXIS_HEIGHT), (x, y))?;
    draw_cells(&plot, &frame, heat_map, &mapping)?;
    frame::draw_axes(&mut plot, false, false)?;
    draw_color_bar(&root, &frame, mapping, label_width)
}

fn draw_cells<P: Painter>(
    plot: &Plot<P>,
    frame: &Frame,
    heat_map: &HeatMap,
    mapping: &AxisMapping,
) -> DrawResult {
    let width = (frame.right - frame.left) / to_f64(heat_map.columns.len().max(1));
    let height = (frame.bottom - frame.top) / to_f64(heat_map.rows.len().max(1));
    let mut values_iter = heat_map.values.iter().flatten().flatten();
    let all_integers = values_iter.all(|value| value.fract() == 0.0);
    let format_value = |value: &f64| mapping.format_cell(*value, all_integers);
    let texts = heat_map.values.iter().flatten().flatten().map(format_value);
    let max_text_width = texts.map(|text| font::width(&text, TICK_LABEL_SIZE)).fold(0.0, f64::max);
    // Label all cells or none, because unlabeled cells would look like missing values.
    let labels_fit = max_text_width + 6.0 <= width && TICK_LABEL_SIZE + 5.0 <= height;
    // Leave a thin gap between cells unless they are small.
    let gap = if width.min(height) > 8.0 { 100 } else { 0 };
    // Snap to whole pixels to avoid seams.
    let area = plot.plotting_area().use_screen_coord();
    let corner = |column: usize, row: usize| {
        let (x, y) = plot.backend_coord(&(to_f64(column), to_f64(row)));
        ((x + 50) / 100 * 100, (y + 50) / 100 * 100)
    };
    for row in 0..heat_map.rows.len() {
        for column in 0..heat_map.columns.len() {
            let value = heat_map.values.get(row).and_then(|values| *values.get(column)?);
            let fill_color =
                value.and_then(|value| mapping.fraction(value)).map(ColorRole::colormap);
            let style = fill_color.unwrap_or(ColorRole::Grid).filled();
            let corners = [corner(column, row), corner(column + 1, row + 1)];
            let mut cell = Rectangle::new(corners, style);
            cell.set_margin(gap, 0, 0, gap);
            area.draw(&cell)?;
            let is_marked = heat_map.marked.contains(&(row, column));
            if labels_fit || is_marked {
                let label = value.as_ref().map_or("–".to_owned(), format_value);
                let mut text = if labels_fit { label } else { String::new() };
                text.extend(is_marked.then_some('*'));
                let color = fill_color.map_or(ColorRole::Muted, ColorRole::contrasting_text);
                let style = frame::text_style(TICK_LABEL_SIZE, color)
                    .pos(Pos::new(HPos::Center, VPos::Center));
                let middle = (to_f64(column) + 0.5, to_f64(row) + 0.5);
                plot.plotting_area().draw(&Text::new(text, middle, style))?;
            }
        }
    }
    Ok(())
}

fn draw_color_bar<P: Painter>(
    root: &Root<P>,
    frame: &Frame,
    mapping: AxisMapping,
    label_width: f64,
) -> DrawResult {
    const STEPS: usize = 64;
    let left = frame.right + COLOR_BAR_GAP;
    let bar = Frame { left, right: left + COLOR_BAR_WIDTH, ..*frame };
    let position = (left, frame.top - 16.0);
    frame::draw_text(root, position, HPos::Left, TICK_LABEL_SIZE, ColorRole::Text, &mapping.title)?;
    let x_axis = AxisMapping::categorical(&[], &Axis::default());
    let low = mapping.clamp_to_range(f64::MIN);
    let high = mapping.clamp_to_range(f64::MAX);
    let steps: Vec<Rectangle<(f64, f64)>> = (0..STEPS)
        .map(|step| {
            // Each rectangle extends to the top and is partly covered by the next, which avoids
            // seams.
            let from = mapping.shift(low, to_f64(step) / to_f64(STEPS));
            let color = ColorRole::colormap((to_f64(step) + 0.5) / to_f64(STEPS));
            Rectangle::new([(0.0, from), (1.0, high)], color.filled())
        })
        .collect();
    let mut plot = frame::plot(root, &bar, (0.0, label_width, 0.0), (x_axis, mapping))?;
    plot.draw_series(steps)?;
    frame::draw_axes(&mut plot, false, true)
}

/// Returns the notes of a heat map.
pub(super) fn notes(chart: &Chart, heat_map: &HeatMap) -> Vec<String> {
    let values = heat_map.values.iter().flatten().flatten().copied();
    let mut notes = [&chart.warnings[..], &chart.notes].concat();
    let uncolored_count =
        values.filter(|value| !is_plottable(heat_map.value.scale, *value)).count();
    if uncolored_count > 0 && heat_map.value.scale == Scale::Log {
        notes.push(format!(
            "{uncolored_count} of the values are not colored: a log scale cannot show zero."
        ));
    }
    notes
}
