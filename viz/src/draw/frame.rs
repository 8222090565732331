//! Layout of everything around the data: title, axes, tick labels and notes.

use plotters::prelude::{
    ChartBuilder, Color, IntoDrawingArea, IntoFont, PathElement, ShapeStyle, TRANSPARENT, TextStyle,
};
use plotters::style::text_anchor::{HPos, Pos, VPos};

use super::axis_mapping::{AxisMapping, Tick};
use super::{DrawResult, Plot, Root};
use crate::backend::{Backend, Coord, Painter, to_backend_units};
use crate::chart::Chart;
use crate::font;
use crate::theme::ColorRole;

/// Font sizes in pixels.
pub(crate) const TITLE_SIZE: f64 = 16.0;
pub(crate) const LABEL_SIZE: f64 = 12.0;
pub(crate) const TICK_LABEL_SIZE: f64 = 11.0;

/// The outer margin of the image.
pub(crate) const MARGIN: f64 = 16.0;
/// The line height of small text.
pub(crate) const LINE_HEIGHT: f64 = 17.0;
/// The height of the horizontal axis's tick labels and title.
pub(crate) const X_AXIS_HEIGHT: f64 = 40.0;
/// The minimum plot height. The image grows to maintain it.
const MIN_PLOT_HEIGHT: f64 = 180.0;

/// The rectangle in which data are drawn.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Frame {
    pub(crate) left: f64,
    pub(crate) top: f64,
    pub(crate) right: f64,
    pub(crate) bottom: f64,
}

/// The text and space to lay out around the plot.
pub(crate) struct Decorations {
    /// The vertical axis title, drawn above the plot.
    pub(crate) y_title: String,
    /// The width of the widest tick label on the vertical axis.
    pub(crate) left_width: f64,
    /// The width to reserve on the right for a legend or color bar.
    pub(crate) right_width: f64,
    /// The height of the legend on the right, which may extend below the plot.
    pub(crate) right_height: f64,
    /// The height to reserve for a legend below the horizontal axis title.
    pub(crate) bottom_height: f64,
    /// The notes of the caption, in order of importance.
    pub(crate) notes: Vec<String>,
}

/// Draws the background, title and notes. Returns the drawing area and the remaining frame for the
/// plot.
pub(crate) fn draw_decorations<'a, P: Painter>(
    chart: &Chart,
    decorations: &Decorations,
    painter: &'a mut P,
) -> DrawResult<(Root<'a, P>, Frame)> {
    let width = f64::from(chart.size.0.max(240));
    let inner_width = width - 2.0 * MARGIN;
    let mut lines = Vec::new();
    let mut y = MARGIN;
    for line in font::wrap(&chart.title, TITLE_SIZE, inner_width) {
        lines.push((y + 10.0, TITLE_SIZE, ColorRole::Text, line));
        y += 20.0;
    }
    for line in font::wrap(&chart.subtitle, LABEL_SIZE, inner_width) {
        lines.push((y + 8.0, LABEL_SIZE, ColorRole::Muted, line));
        y += LINE_HEIGHT;
    }
    y += 8.0;
    if !decorations.y_title.is_empty() {
        lines.push((y + 8.0, LABEL_SIZE, ColorRole::Text, decorations.y_title.clone()));
        y += LINE_HEIGHT;
    }
    let top = y + 7.0;
    let notes = caption(chart, &decorations.notes).0;
    let notes_height = match notes.len() {
        0 => 0.0,
        lines => 6.0 + crate::chart::to_f64(lines) * 15.0,
    };
    let bottom_margin = X_AXIS_HEIGHT + decorations.bottom_height + notes_height + MARGIN;
    let min_height = MIN_PLOT_HEIGHT.max(decorations.right_height - X_AXIS_HEIGHT);
    let bottom = (f64::from(chart.size.1) - bottom_margin).max(top + min_height);
    let mut y = bottom + X_AXIS_HEIGHT + decorations.bottom_height + 6.0;
    for line in notes {
        lines.push((y + 7.0, TICK_LABEL_SIZE, ColorRole::Muted, line));
        y += 15.0;
    }

    let root = Backend::new(painter, (width, bottom + bottom_margin)).into_drawing_area();
    root.fill(&ColorRole::Background)?;
    for (y, size, role, line) in lines {
        draw_text(&root, (MARGIN, y), HPos::Left, size, role, &line)?;
    }
    let frame = Frame {
        left: MARGIN + decorations.left_width + 10.0,
        top,
        right: width - MARGIN - decorations.right_width,
        bottom,
    };
    Ok((root, frame))
}

/// Returns at most four lines with as many of the first notes as fit, and the number of those notes.
pub(super) fn caption(chart: &Chart, notes: &[String]) -> (Vec<String>, usize) {
    let width = f64::from(chart.size.0.max(240)) - 2.0 * MARGIN;
    let lines = |shown: usize| {
        let rest = match notes.len() - shown {
            0 => String::new(),
            1 => "(1 more note in the text output)".to_owned(),
            count => format!("({count} more notes in the text output)"),
        };
        font::wrap(format!("{} {rest}", notes[..shown].join(" ")).trim(), TICK_LABEL_SIZE, width)
    };
    (0..=notes.len())
        .rev()
        .map(|shown| (lines(shown), shown))
        .find(|it| it.0.len() <= 4)
        .unwrap_or_default()
}

/// Returns the width of the widest label.
pub(crate) fn max_label_width(ticks: &[Tick]) -> f64 {
    let widths = ticks.iter().map(|tick| font::width(&tick.label, TICK_LABEL_SIZE));
    widths.fold(0.0, f64::max)
}

/// Returns a plotters text style.
pub(crate) fn text_style(size: f64, role: ColorRole) -> TextStyle<'static> {
    ("DejaVu Sans", size * 100.0).into_font().color(&role)
}

/// Returns a plotters line style.
pub(crate) fn stroke(width: f64, role: ColorRole) -> ShapeStyle {
    role.stroke_width(to_backend_units(width).unsigned_abs())
}

/// Draws text, vertically centered on the given position.
pub(crate) fn draw_text<P: Painter>(
    root: &Root<P>,
    (x, y): Coord,
    anchor: HPos,
    size: f64,
    role: ColorRole,
    text: &str,
) -> DrawResult {
    let style = text_style(size, role).pos(Pos::new(anchor, VPos::Center));
    root.draw_text(text, &style, (to_backend_units(x), to_backend_units(y)))
}

/// Creates a plot in `frame`, with space for labels on the left, right and bottom. Omits
/// overlapping labels.
pub(crate) fn plot<'a, P: Painter>(
    root: &Root<'a, P>,
    frame: &Frame,
    (left, right, below): (f64, f64, f64),
    (mut x, mut y): (AxisMapping, AxisMapping),
) -> DrawResult<Plot<'a, P>> {
    let extent = |label: &str| font::width(label, TICK_LABEL_SIZE);
    x.remove_overlapping_labels(frame.right - frame.left, extent, 6.0);
    y.remove_overlapping_labels(frame.bottom - frame.top, |_| TICK_LABEL_SIZE, 3.0);
    let (width, height) = root.dim_in_pixel();
    let margin_after =
        |total: u32, edge: f64| total.saturating_sub(to_backend_units(edge).unsigned_abs());
    ChartBuilder::on(root)
        .margin_top(to_backend_units(frame.top))
        .margin_left(to_backend_units(frame.left - left))
        .y_label_area_size(to_backend_units(left))
        .margin_right(margin_after(width, frame.right + right))
        .right_y_label_area_size(to_backend_units(right))
        .margin_bottom(margin_after(height, frame.bottom + below))
        .x_label_area_size(to_backend_units(below))
        .build_cartesian_2d(x, y)
}

/// Draws the tick labels and axis title, and optionally the grid and axis lines.
pub(crate) fn draw_axes<P: Painter>(
    plot: &mut Plot<P>,
    has_grid: bool,
    has_lines: bool,
) -> DrawResult {
    let x_title = plot.as_coord_spec().x_spec().title.clone();
    let axis = stroke(1.0, ColorRole::Frame);
    let mut mesh = plot.configure_mesh();
    mesh.bold_line_style(stroke(1.0, ColorRole::Grid))
        .axis_style(if has_lines { axis } else { TRANSPARENT.into() })
        .set_all_tick_mark_size(to_backend_units(4.0))
        .label_style(text_style(TICK_LABEL_SIZE, ColorRole::Muted))
        .axis_desc_style(text_style(LABEL_SIZE, ColorRole::Text))
        .x_desc(x_title);
    if !has_grid {
        mesh.disable_mesh();
    }
    mesh.draw()
}

/// Draws the minor ticks on the left and bottom axes.
pub(crate) fn draw_minor_ticks<P: Painter>(root: &Root<P>, plot: &Plot<P>) -> DrawResult {
    const LENGTH: i32 = 250;
    let x = plot.as_coord_spec().x_spec();
    let y = plot.as_coord_spec().y_spec();
    let corner = (x.clamp_to_range(f64::MIN), y.clamp_to_range(f64::MIN));
    let below = x.minor_ticks().map(|x| ((x, corner.1), (0, LENGTH)));
    let left = y.minor_ticks().map(|y| ((corner.0, y), (-LENGTH, 0)));
    for (position, (right, down)) in below.chain(left) {
        let (x, y) = plot.backend_coord(&position);
        let ends = [(x, y), (x + right, y + down)];
        root.draw(&PathElement::new(ends, stroke(1.0, ColorRole::Frame)))?;
    }
    Ok(())
}
