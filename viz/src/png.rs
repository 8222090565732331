//! Renders charts as PNG with an anti-aliasing rasterizer that does not depend on the host.

use ab_glyph_rasterizer::{Rasterizer, point};
use plotters::style::text_anchor::HPos;

use crate::backend::{Coord, Dash, Painter};
use crate::chart::Chart;
use crate::draw::draw_panels;
use crate::font::{self, to_f32};
use crate::theme::{ColorRole, Rgb, Theme};

impl Chart {
    /// Renders the chart as a PNG file, magnified by `scale` relative to [`Chart::size`]. A scale
    /// of 2 is sharp on most screens and in print. The scale is clamped to between 1 and 8.
    #[must_use]
    pub fn png(&self, theme: Theme, scale: u32) -> Vec<u8> {
        png_of_panels(std::slice::from_ref(self), theme, scale)
    }
}

/// Renders charts below each other as one PNG file. See [`Chart::png`].
#[must_use]
pub fn png_of_panels(charts: &[Chart], theme: Theme, scale: u32) -> Vec<u8> {
    render(theme, scale, |canvas| draw_panels(charts, canvas))
}

/// Renders the output of `draw` as a PNG file.
pub(crate) fn render(theme: Theme, scale: u32, draw: impl FnOnce(&mut Canvas)) -> Vec<u8> {
    let scale = scale.clamp(1, 8);
    let mut canvas =
        Canvas { width: 0, height: 0, pixels: Vec::new(), theme, scale: f64::from(scale) };
    draw(&mut canvas);
    canvas.encode(scale)
}

/// A painter that rasterizes to an RGB buffer.
pub(crate) struct Canvas {
    width: u32,
    height: u32,
    pixels: Vec<u8>,
    theme: Theme,
    scale: f64,
}

impl Painter for Canvas {
    fn begin(&mut self, (width, height): Coord) {
        self.width = ceil_to_u32(width * self.scale);
        self.height = ceil_to_u32(height * self.scale);
        self.pixels = vec![0; self.width as usize * self.height as usize * 3];
    }

    fn line(&mut self, points: &[Coord], role: ColorRole, width: f64, dash: Dash) {
        let outlines: Vec<Vec<Coord>> =
            dashes(points, dash).iter().flat_map(|stroke| outlines(stroke, width / 2.0)).collect();
        self.fill(&outlines, role, 1.0);
    }

    fn polygon(&mut self, corners: &[Coord], role: ColorRole, opacity: f64) {
        self.fill(&[corners.to_vec()], role, opacity);
    }

    fn circle(&mut self, center: Coord, radius: f64, role: ColorRole) {
        self.fill(&[circle(center, radius)], role, 1.0);
    }

    fn text(&mut self, position: Coord, anchor: HPos, size: f64, role: ColorRole, text: &str) {
        let anchor_offset = match anchor {
            HPos::Left => 0.0,
            HPos::Center => font::width(text, size) / 2.0,
            HPos::Right => font::width(text, size),
        };
        let x = (position.0 - anchor_offset) * self.scale;
        let y = position.1 * self.scale;
        let color = self.theme.color(role);
        for glyph in font::outlines(text, size * self.scale, x, y) {
            let corner = glyph.px_bounds().min;
            glyph.draw(|x, y, fraction| {
                let x = f64::from(corner.x) + f64::from(x);
                let y = f64::from(corner.y) + f64::from(y);
                self.blend(x, y, color, f64::from(fraction).min(1.0));
            });
        }
    }
}

impl Canvas {
    /// Fills the union of the outlines, which must all have the same winding direction.
    fn fill(&mut self, outlines: &[Vec<Coord>], role: ColorRole, opacity: f64) {
        let mut left = f64::INFINITY;
        let mut top = f64::INFINITY;
        let mut right = f64::NEG_INFINITY;
        let mut bottom = f64::NEG_INFINITY;
        for (x, y) in outlines.iter().flatten() {
            left = left.min(*x);
            right = right.max(*x);
            top = top.min(*y);
            bottom = bottom.max(*y);
        }
        if left > right {
            return;
        }
        let left = (left * self.scale).floor();
        let top = (top * self.scale).floor();
        let width = ceil_to_u32(right * self.scale - left) + 2;
        let height = ceil_to_u32(bottom * self.scale - top) + 2;
        let mut rasterizer = Rasterizer::new(width as usize, height as usize);
        let position =
            |(x, y): Coord| point(to_f32(x * self.scale - left), to_f32(y * self.scale - top));
        for outline in outlines {
            let next = outline.iter().cycle().skip(1);
            for (from, to) in outline.iter().zip(next) {
                rasterizer.draw_line(position(*from), position(*to));
            }
        }
        let color = self.theme.color(role);
        rasterizer.for_each_pixel_2d(|x, y, fraction| {
            let fraction = f64::from(fraction).min(1.0) * opacity;
            self.blend(left + f64::from(x), top + f64::from(y), color, fraction);
        });
    }

    fn blend(&mut self, x: f64, y: f64, Rgb(red, green, blue): Rgb, fraction: f64) {
        if fraction <= 0.0 || x < 0.0 || y < 0.0 {
            return;
        }
        let x = ceil_to_u32(x);
        let y = ceil_to_u32(y);
        if x >= self.width || y >= self.height {
            return;
        }
        let start = (y as usize * self.width as usize + x as usize) * 3;
        // Most pixels belong to the opaque background.
        if fraction == 1.0 {
            let pixels = self.pixels.as_mut_slice();
            pixels[start] = red;
            pixels[start + 1] = green;
            pixels[start + 2] = blue;
            return;
        }
        for (old, new) in self.pixels[start..start + 3].iter_mut().zip([red, green, blue]) {
            let mixed = f64::from(*old) + (f64::from(new) - f64::from(*old)) * fraction;
            *old = u8::try_from(ceil_to_u32(mixed.round())).unwrap_or(u8::MAX);
        }
    }

    fn encode(&self, scale: u32) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut encoder = png::Encoder::new(&mut bytes, self.width, self.height);
        encoder.set_color(png::ColorType::Rgb);
        encoder.set_depth(png::BitDepth::Eight);
        encoder.set_compression(png::Compression::Balanced);
        // Use 96 DPI, as SVG does, so that both formats print at the same size.
        let pixels_per_meter = 3780 * scale;
        encoder.set_pixel_dims(Some(png::PixelDimensions {
            xppu: pixels_per_meter,
            yppu: pixels_per_meter,
            unit: png::Unit::Meter,
        }));
        encoder
            .add_text_chunk("Software".to_owned(), "Stormglass".to_owned())
            .expect("the text chunk is ASCII");
        let mut writer = encoder.write_header().expect("writing to a Vec cannot fail");
        writer.write_image_data(&self.pixels).expect("the buffer has three bytes per pixel");
        writer.finish().expect("writing to a Vec cannot fail");
        bytes
    }
}

/// Splits a polyline into dashes.
fn dashes(points: &[Coord], dash: &[f64]) -> Vec<Vec<Coord>> {
    if dash.is_empty() {
        return vec![points.to_vec()];
    }
    let mut strokes = Vec::new();
    let mut lengths = dash.iter().copied().cycle();
    let mut dash_remaining = lengths.next().unwrap_or(1.0);
    let mut pen_is_down = true;
    let mut stroke = vec![points[0]];
    for pair in points.windows(2) {
        let (x, y) = pair[0];
        let (to_x, to_y) = pair[1];
        let length = ((to_x - x) * (to_x - x) + (to_y - y) * (to_y - y)).sqrt();
        let mut distance = 0.0;
        while length - distance > dash_remaining {
            distance += dash_remaining;
            let fraction = distance / length;
            let dash_end = (x + (to_x - x) * fraction, y + (to_y - y) * fraction);
            stroke.push(dash_end);
            if pen_is_down {
                strokes.push(std::mem::take(&mut stroke));
            }
            stroke = vec![dash_end];
            pen_is_down = !pen_is_down;
            dash_remaining = lengths.next().unwrap_or(1.0);
        }
        dash_remaining -= length - distance;
        stroke.push((to_x, to_y));
    }
    if pen_is_down && stroke.len() > 1 {
        strokes.push(stroke);
    }
    strokes
}

/// Converts a stroke to polygons: a rectangle per segment and a circle per joint.
fn outlines(stroke: &[Coord], half: f64) -> Vec<Vec<Coord>> {
    let mut polygons = Vec::new();
    for pair in stroke.windows(2) {
        let (x, y) = pair[0];
        let (to_x, to_y) = pair[1];
        let length = ((to_x - x) * (to_x - x) + (to_y - y) * (to_y - y)).sqrt();
        if length > 0.0 {
            let across_x = (y - to_y) / length * half;
            let across_y = (to_x - x) / length * half;
            polygons.push(vec![
                (x + across_x, y + across_y),
                (x - across_x, y - across_y),
                (to_x - across_x, to_y - across_y),
                (to_x + across_x, to_y + across_y),
            ]);
        }
    }
    let joints = stroke.iter().skip(1).take(stroke.len().saturating_sub(2));
    polygons.extend(joints.map(|joint| circle(*joint, half)));
    polygons
}

/// Approximates a circle by a 32-gon with the same winding direction as [`outlines`].
fn circle((x, y): Coord, radius: f64) -> Vec<Coord> {
    // Compute the cosine and sine of 11.25° by halving a right angle three times, avoiding the
    // host's math library.
    let half = |cosine: f64| f64::midpoint(1.0, cosine).sqrt();
    let cosine = half(half(half(0.0)));
    let sine = (1.0 - cosine * cosine).sqrt();
    let mut direction = (1.0, 0.0);
    (0..32)
        .map(|_| {
            let corner = (x + radius * direction.0, y + radius * direction.1);
            let (right, down) = direction;
            direction = (right * cosine - down * sine, right * sine + down * cosine);
            corner
        })
        .collect()
}

/// Rounds up to a nonnegative number of pixels.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "images have far fewer than 2^32 pixels, and the cast saturates"
)]
fn ceil_to_u32(x: f64) -> u32 {
    x.ceil() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signed_area(outline: &[Coord]) -> f64 {
        let next = outline.iter().cycle().skip(1);
        let pairs = outline.iter().zip(next);
        pairs.map(|((x, y), (u, v))| x * v - u * y).sum()
    }

    /// Polygons with opposite winding would cancel where they overlap.
    #[test]
    fn stroke_polygons_have_consistent_winding() {
        let ring = circle((0.0, 0.0), 1.0);
        for to in &ring {
            for polygon in outlines(&[(0.0, 0.0), *to, (0.0, 3.0)], 0.5) {
                assert!(signed_area(&polygon) > 0.0, "{polygon:?}");
            }
        }
        assert!((ring[8].0).abs() < 1e-12 && (ring[8].1 - 1.0).abs() < 1e-12);
    }

    #[test]
    fn dash_pattern_continues_around_corners() {
        let strokes = dashes(&[(0.0, 0.0), (5.0, 0.0), (5.0, 5.0)], &[4.0, 2.0]);
        let expected = [vec![(0.0, 0.0), (4.0, 0.0)], vec![(5.0, 1.0), (5.0, 5.0)]];
        assert_eq!(strokes, expected);
    }
}
