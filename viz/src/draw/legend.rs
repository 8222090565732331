//! The legend. It is placed beside the plot, or below the plot if the labels are long. It never
//! covers data.

use plotters::element::{Drawable, PointCollection};
use plotters::prelude::{Color, IntoDynElement, PathElement, ShapeStyle};
use plotters::style::text_anchor::HPos;
use plotters_backend::{BackendCoord, DrawingBackend, DrawingErrorKind};

use super::frame::{self, Frame, LABEL_SIZE, LINE_HEIGHT, MARGIN, X_AXIS_HEIGHT};
use super::{DrawResult, Root};
use crate::backend::{Coord, Dash, Dashed, Painter, to_backend_units};
use crate::chart::{Curve, Series, Shape, to_f64};
use crate::font;
use crate::theme::{ColorRole, SERIES_COLORS};

/// Theoretical curves are dashed, and fitted curves are dotted.
pub(crate) const THEORY_DASH: Dash = &[7.0, 4.0];
pub(crate) const FIT_DASH: Dash = &[1.5, 3.0];
/// Dash patterns that distinguish series without markers.
const DASHES: [Dash; 5] =
    [&[], &[9.0, 3.0], &[3.0, 2.5], &[10.0, 3.0, 2.0, 3.0], &[14.0, 3.0, 2.0, 3.0, 2.0, 3.0]];
const SWATCH_WIDTH: f64 = 28.0;
const GAP: f64 = 8.0;

/// One line of the legend.
struct Entry {
    label: String,
    swatch: Swatch,
}

enum Swatch {
    Series(usize, Shape, bool),
    Line(ColorRole, Dash),
    /// A continuation line of the previous entry.
    None,
}

/// A legend with its computed layout.
pub(crate) struct Legend {
    entries: Vec<Entry>,
    is_beside_plot: bool,
    /// The width of the widest entry.
    width: f64,
    columns: usize,
}

impl Legend {
    /// Lays out the legend for an image of the given width.
    pub(crate) fn new(all_series: &[Series], image_width: f64) -> Legend {
        let inner_width = image_width - 2.0 * MARGIN;
        let entries = wrap_entries(entries(all_series), inner_width - SWATCH_WIDTH - GAP);
        let widths = entries.iter().map(|entry| font::width(&entry.label, LABEL_SIZE));
        let width = SWATCH_WIDTH + GAP + widths.fold(0.0, f64::max);
        let is_beside_plot = width <= image_width * 0.3;
        let mut columns = 1;
        while to_f64(columns + 1) * (width + 2.0 * GAP) <= inner_width + 2.0 * GAP {
            columns += 1;
        }
        Legend { entries, is_beside_plot, width, columns }
    }

    /// Returns the width needed to the right of the plot.
    pub(crate) fn right_width(&self) -> f64 {
        if self.is_beside_plot && !self.entries.is_empty() { self.width + 2.0 * GAP } else { 0.0 }
    }

    /// Returns the height if the legend is beside the plot, and 0 otherwise.
    pub(crate) fn right_height(&self) -> f64 {
        if self.is_beside_plot { to_f64(self.entries.len()) * LINE_HEIGHT } else { 0.0 }
    }

    /// Returns the height needed below the plot.
    pub(crate) fn bottom_height(&self) -> f64 {
        if self.is_beside_plot || self.entries.is_empty() {
            return 0.0;
        }
        to_f64(self.entries.len().div_ceil(self.columns)) * LINE_HEIGHT + GAP
    }

    pub(crate) fn draw<P: Painter>(&self, root: &Root<P>, frame: &Frame) -> DrawResult {
        for (index, entry) in self.entries.iter().enumerate() {
            let (x, y) = if self.is_beside_plot {
                (frame.right + 2.0 * GAP, frame.top + 8.0 + to_f64(index) * LINE_HEIGHT)
            } else {
                let row = index / self.columns;
                let column = index % self.columns;
                let x = MARGIN + to_f64(column) * (self.width + 2.0 * GAP);
                (x, frame.bottom + X_AXIS_HEIGHT + GAP + to_f64(row) * LINE_HEIGHT + 6.0)
            };
            let line = |style: ShapeStyle, dash| {
                let ends = [
                    (to_backend_units(x), to_backend_units(y)),
                    (to_backend_units(x + SWATCH_WIDTH), to_backend_units(y)),
                ];
                root.draw(&Dashed(PathElement::new(ends, style).into_dyn(), dash))
            };
            match entry.swatch {
                Swatch::Series(series, shape, connected) => {
                    let (style, dash) = stroke(series, shape);
                    if connected {
                        line(style, dash)?;
                    }
                    if has_markers(shape) {
                        let position =
                            (to_backend_units(x + SWATCH_WIDTH / 2.0), to_backend_units(y));
                        root.draw(&Marker { series, position, scale: 1.0, is_hollow: false })?;
                    }
                }
                Swatch::Line(color, dash) => line(frame::stroke(1.5, color), dash)?,
                Swatch::None => {}
            }
            let label_position = (x + SWATCH_WIDTH + GAP, y);
            frame::draw_text(
                root,
                label_position,
                HPos::Left,
                LABEL_SIZE,
                ColorRole::Text,
                &entry.label,
            )?;
        }
        Ok(())
    }
}

/// Wraps labels wider than `limit` into continuation entries. The legend then has a single column.
fn wrap_entries(entries: Vec<Entry>, limit: f64) -> Vec<Entry> {
    let mut lines = Vec::new();
    for entry in entries {
        let mut swatch = entry.swatch;
        for label in font::wrap(&entry.label, LABEL_SIZE, limit) {
            let swatch = std::mem::replace(&mut swatch, Swatch::None);
            lines.push(Entry { label, swatch });
        }
    }
    lines
}

/// Builds the entries. A curve label shared by several series appears only once.
fn entries(all_series: &[Series]) -> Vec<Entry> {
    let shared_theory = shared_label(all_series, |series| series.theory.as_ref());
    let shared_fit = shared_label(all_series, |series| series.fit.as_ref());
    let mut entries = Vec::new();
    for (index, series) in all_series.iter().enumerate() {
        if !series.name.is_empty() {
            entries.push(Entry {
                label: series.name.clone(),
                swatch: Swatch::Series(index, series.shape, is_connected(series)),
            });
        }
        let curves =
            [(&series.theory, &shared_theory, THEORY_DASH), (&series.fit, &shared_fit, FIT_DASH)];
        for (curve, common_label, dash) in curves {
            if let (Some(curve), None) = (curve, common_label) {
                entries.push(Entry {
                    label: curve.label.clone(),
                    swatch: Swatch::Line(ColorRole::Series(index), dash),
                });
            }
        }
    }
    for (label, dash) in [(shared_theory, THEORY_DASH), (shared_fit, FIT_DASH)] {
        entries.extend(
            label.map(|label| Entry { label, swatch: Swatch::Line(ColorRole::Muted, dash) }),
        );
    }
    entries.retain(|entry| !entry.label.is_empty());
    entries
}

/// Returns the label shared by all curves that `curve` selects. Returns `None` if the labels differ
/// or there are fewer than two curves.
fn shared_label<'a>(
    all_series: &'a [Series],
    curve: impl Fn(&'a Series) -> Option<&'a Curve>,
) -> Option<String> {
    let labels: Vec<&str> =
        all_series.iter().filter_map(curve).map(|curve| curve.label.as_str()).collect();
    let all_equal = labels.iter().all(|label| *label == labels[0]);
    (labels.len() > 1 && all_equal).then(|| labels[0].to_owned())
}

/// Returns the line style and dash pattern of a series.
pub(crate) fn stroke(series: usize, shape: Shape) -> (ShapeStyle, Dash) {
    let color = ColorRole::Series(series);
    if has_markers(shape) {
        (frame::stroke(1.75, color), &[])
    } else {
        (frame::stroke(2.0, color), DASHES[series % DASHES.len()])
    }
}

/// Returns whether a line connects the points. A series with a theoretical or fitted curve has no
/// connecting line, because that line would hide the curve.
pub(crate) fn is_connected(series: &Series) -> bool {
    match series.shape {
        Shape::Points => false,
        Shape::Line => series.theory.is_none() && series.fit.is_none(),
        Shape::Steps | Shape::Curve => true,
    }
}

pub(crate) fn has_markers(shape: Shape) -> bool {
    matches!(shape, Shape::Line | Shape::Points)
}

/// The marker of a series. Eight shapes and seven colors give 56 combinations.
pub(crate) struct Marker<C> {
    pub(crate) series: usize,
    pub(crate) position: C,
    /// The size relative to a normal marker.
    pub(crate) scale: f64,
    pub(crate) is_hollow: bool,
}

impl<'a, C> PointCollection<'a, C> for &'a Marker<C> {
    type Point = &'a C;
    type IntoIter = std::iter::Once<&'a C>;

    fn point_iter(self) -> Self::IntoIter {
        std::iter::once(&self.position)
    }
}

impl<C, B: DrawingBackend> Drawable<B> for Marker<C> {
    fn draw<I: Iterator<Item = BackendCoord>>(
        &self,
        positions: I,
        backend: &mut B,
        _: (u32, u32),
    ) -> Result<(), DrawingErrorKind<B::ErrorType>> {
        let color = ColorRole::Series(self.series);
        let solid = [(color, 1.0)];
        let hollow = [(color, 1.35), (ColorRole::Background, 0.85)];
        let layers = if self.is_hollow { &hollow[..] } else { &solid };
        let corners = marker_shape(self.series);
        for (x, y) in positions {
            for (color, factor) in layers {
                let length = |pixels: f64| to_backend_units(pixels * self.scale * factor);
                if corners.is_empty() {
                    backend.draw_circle(
                        (x, y),
                        length(4.0).unsigned_abs(),
                        &color.filled(),
                        true,
                    )?;
                } else {
                    let corners =
                        corners.iter().map(|(right, down)| (x + length(*right), y + length(*down)));
                    backend.fill_polygon(corners, &color.filled())?;
                }
            }
        }
        Ok(())
    }
}

/// Returns a marker's vertices relative to its center, or an empty slice for a circle.
fn marker_shape(series: usize) -> &'static [Coord] {
    const SHAPES: usize = SERIES_COLORS + 1;
    match series % SHAPES {
        0 => &[],
        1 => &[(-3.6, -3.6), (3.6, -3.6), (3.6, 3.6), (-3.6, 3.6)],
        2 => &[(0.0, -5.0), (4.6, 3.2), (-4.6, 3.2)],
        3 => &[(0.0, -5.0), (5.0, 0.0), (0.0, 5.0), (-5.0, 0.0)],
        4 => &[(0.0, 5.0), (-4.6, -3.2), (4.6, -3.2)],
        5 => &[
            (-1.4, -4.8),
            (1.4, -4.8),
            (1.4, -1.4),
            (4.8, -1.4),
            (4.8, 1.4),
            (1.4, 1.4),
            (1.4, 4.8),
            (-1.4, 4.8),
            (-1.4, 1.4),
            (-4.8, 1.4),
            (-4.8, -1.4),
            (-1.4, -1.4),
        ],
        6 => &[
            (-4.4, -2.4),
            (-2.4, -4.4),
            (0.0, -2.0),
            (2.4, -4.4),
            (4.4, -2.4),
            (2.0, 0.0),
            (4.4, 2.4),
            (2.4, 4.4),
            (0.0, 2.0),
            (-2.4, 4.4),
            (-4.4, 2.4),
            (-2.0, 0.0),
        ],
        _ => &[(-4.8, -2.2), (4.8, -2.2), (4.8, 2.2), (-4.8, 2.2)],
    }
}
