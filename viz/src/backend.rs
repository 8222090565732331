//! A plotters backend that reduces all drawing calls to four primitives, which `svg` and `png`
//! implement.
//!
//! Plotters backends use integer coordinates. This backend's unit is 1/100 pixel, which gives
//! positions, widths and text subpixel precision.

use std::convert::Infallible;

use plotters::element::{Drawable, DynElement, PointCollection};
use plotters::style::text_anchor::{HPos, VPos};
use plotters_backend::{
    BackendColor, BackendCoord, BackendStyle, BackendTextStyle, DrawingBackend, DrawingErrorKind,
};

use crate::font;
use crate::theme::ColorRole;

/// A position in pixels, relative to the top left corner.
pub(crate) type Coord = (f64, f64);

/// Alternating dash and gap lengths in pixels. Empty for a solid line.
pub(crate) type Dash = &'static [f64];

/// An output format. Later calls paint over earlier ones. All lengths are in pixels.
pub(crate) trait Painter {
    /// Sets the width and height. Called before any other method.
    fn begin(&mut self, size: Coord);

    /// Draws a polyline.
    fn line(&mut self, points: &[Coord], color_role: ColorRole, width: f64, dash: Dash);

    /// Fills a polygon with an opacity between 0 and 1.
    fn polygon(&mut self, corners: &[Coord], color_role: ColorRole, opacity: f64);

    /// Draws a filled circle.
    fn circle(&mut self, center: Coord, radius: f64, color_role: ColorRole);

    /// Draws text whose baseline passes through `position`.
    fn text(&mut self, position: Coord, anchor: HPos, size: f64, color_role: ColorRole, text: &str);
}

/// An adapter from a [`Painter`] to a plotters backend.
pub(crate) struct Backend<'a, P> {
    painter: &'a mut P,
    size: (u32, u32),
    dash: Dash,
}

impl<'a, P: Painter> Backend<'a, P> {
    /// Creates a backend for an image of the given size in pixels.
    pub(crate) fn new(painter: &'a mut P, (width, height): Coord) -> Backend<'a, P> {
        painter.begin((width, height));
        let size =
            (to_backend_units(width).unsigned_abs(), to_backend_units(height).unsigned_abs());
        Backend { painter, size, dash: &[] }
    }
}

/// Converts pixels to backend units.
#[expect(
    clippy::cast_possible_truncation,
    reason = "images are a few thousand pixels wide, and the cast saturates"
)]
pub(crate) fn to_backend_units(pixels: f64) -> i32 {
    (pixels * 100.0).round() as i32
}

fn pixels(length: impl Into<f64>) -> f64 {
    length.into() / 100.0
}

fn to_coord((x, y): BackendCoord) -> Coord {
    (pixels(x), pixels(y))
}

type DrawResult = Result<(), DrawingErrorKind<Infallible>>;

impl<P: Painter> DrawingBackend for Backend<'_, P> {
    type ErrorType = Infallible;

    fn get_size(&self) -> (u32, u32) {
        self.size
    }

    fn ensure_prepared(&mut self) -> DrawResult {
        Ok(())
    }

    fn present(&mut self) -> DrawResult {
        Ok(())
    }

    fn draw_pixel(&mut self, (x, y): BackendCoord, color: BackendColor) -> DrawResult {
        self.draw_rect((x, y), (x + 1, y + 1), &color, true)
    }

    fn draw_line<S: BackendStyle>(
        &mut self,
        from: BackendCoord,
        to: BackendCoord,
        style: &S,
    ) -> DrawResult {
        self.draw_path([from, to], style)
    }

    fn draw_rect<S: BackendStyle>(
        &mut self,
        (left, top): BackendCoord,
        (right, bottom): BackendCoord,
        style: &S,
        fill: bool,
    ) -> DrawResult {
        let corners = [(left, top), (right, top), (right, bottom), (left, bottom)];
        if fill {
            self.fill_polygon(corners, style)
        } else {
            self.draw_path(corners.into_iter().chain([(left, top)]), style)
        }
    }

    fn draw_path<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        path: I,
        style: &S,
    ) -> DrawResult {
        let points: Vec<Coord> = path.into_iter().map(to_coord).collect();
        if let (Some(color_role), true) = (ColorRole::decode(style.color()), points.len() > 1) {
            let width = pixels(style.stroke_width());
            self.painter.line(&points, color_role, width, self.dash);
        }
        Ok(())
    }

    fn draw_circle<S: BackendStyle>(
        &mut self,
        center: BackendCoord,
        radius: u32,
        style: &S,
        _fill: bool,
    ) -> DrawResult {
        if let Some(color_role) = ColorRole::decode(style.color()) {
            self.painter.circle(to_coord(center), pixels(radius), color_role);
        }
        Ok(())
    }

    fn fill_polygon<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        vertices: I,
        style: &S,
    ) -> DrawResult {
        let corners: Vec<Coord> = vertices.into_iter().map(to_coord).collect();
        if let Some(color_role) = ColorRole::decode(style.color()) {
            self.painter.polygon(&corners, color_role, style.color().alpha);
        }
        Ok(())
    }

    fn draw_text<S: BackendTextStyle>(
        &mut self,
        text: &str,
        style: &S,
        pos: BackendCoord,
    ) -> DrawResult {
        let size = pixels(style.size());
        let (x, y) = to_coord(pos);
        // The font's cap height is 0.73 em, and its longest descenders are 0.24 em.
        let baseline = match style.anchor().v_pos {
            VPos::Top => y + size * 0.76,
            VPos::Center => y + size * 0.365,
            VPos::Bottom => y - size * 0.24,
        };
        if let (Some(color_role), false) = (ColorRole::decode(style.color()), text.is_empty()) {
            let anchor = style.anchor().h_pos;
            self.painter.text((x, baseline), anchor, size, color_role, text);
        }
        Ok(())
    }

    fn estimate_text_size<S: BackendTextStyle>(
        &self,
        text: &str,
        style: &S,
    ) -> Result<(u32, u32), DrawingErrorKind<Infallible>> {
        let size = pixels(style.size());
        let width = to_backend_units(font::width(text, size)).unsigned_abs();
        Ok((width, to_backend_units(size).unsigned_abs()))
    }
}

/// An element with a dash pattern. This type is needed because plotters' dashed lines support only
/// one dash length and emit each dash as a separate line.
pub(crate) struct Dashed<'b, P: Painter, C: Clone>(
    pub(crate) DynElement<'static, Backend<'b, P>, C>,
    pub(crate) Dash,
);

impl<'a, P: Painter, C: Clone> PointCollection<'a, C> for &'a Dashed<'_, P, C> {
    type Point = &'a C;
    type IntoIter = &'a Vec<C>;

    fn point_iter(self) -> Self::IntoIter {
        self.0.point_iter()
    }
}

impl<'b, P: Painter, C: Clone> Drawable<Backend<'b, P>> for Dashed<'b, P, C> {
    fn draw<I: Iterator<Item = BackendCoord>>(
        &self,
        points: I,
        backend: &mut Backend<'b, P>,
        parent: (u32, u32),
    ) -> DrawResult {
        backend.dash = self.1;
        let result = self.0.draw(points, backend, parent);
        backend.dash = &[];
        result
    }
}
