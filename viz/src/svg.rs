//! Renders charts as SVG with editable paths and text.

use std::fmt::Write;
use std::slice;

use kernel::text::is_printable;
use plotters::style::text_anchor::HPos;

use crate::backend::{Coord, Dash, Painter};
use crate::chart::Chart;
use crate::draw::draw_panels;
use crate::theme::{ColorRole, Rgb, SERIES_COLORS, Theme};

impl Chart {
    /// Renders the chart as an SVG file.
    #[must_use]
    pub fn svg(&self, theme: Theme) -> String {
        svg_of_panels(slice::from_ref(self), theme)
    }

    /// Renders an inline SVG element whose colors are CSS variables, such as `--text` and
    /// `--series-0`.
    pub(crate) fn inline_svg(&self) -> String {
        let paint = |role| match name(role) {
            Some(name) => format!("var(--{name})"),
            None => hex(Theme::Light.color(role)),
        };
        write(&self.title, &paint, "", |svg| draw_panels(slice::from_ref(self), svg))
    }
}

/// Renders charts below each other as one SVG file.
#[must_use]
pub fn svg_of_panels(charts: &[Chart], theme: Theme) -> String {
    let title = charts.first().map_or("", |chart| &chart.title);
    render(title, theme, |svg| draw_panels(charts, svg))
}

/// Renders the output of `draw` as a standalone SVG file.
pub(crate) fn render(title: &str, theme: Theme, draw: impl FnOnce(&mut Svg<'_>)) -> String {
    let paint = |role| hex(theme.color(role));
    let namespace = r#" xmlns="http://www.w3.org/2000/svg""#;
    write(title, &paint, namespace, draw)
}

/// Returns the CSS declarations of the variables that [`Chart::inline_svg`] uses.
pub(crate) fn css_variables(theme: Theme) -> String {
    let fixed_roles = [
        ColorRole::Background,
        ColorRole::Text,
        ColorRole::Muted,
        ColorRole::Frame,
        ColorRole::Grid,
    ];
    let roles = fixed_roles.into_iter().chain((0..SERIES_COLORS).map(ColorRole::Series));
    roles
        .filter_map(|role| Some(format!("--{}:{};", name(role)?, hex(theme.color(role)))))
        .collect()
}

/// Returns the CSS variable name of a role, or `None` if its color does not depend on the theme.
fn name(role: ColorRole) -> Option<String> {
    let name = match role {
        ColorRole::Background => "paper",
        ColorRole::Text => "text",
        ColorRole::Muted => "muted",
        ColorRole::Frame => "frame",
        ColorRole::Grid => "grid",
        ColorRole::Series(index) => return Some(format!("series-{}", index % SERIES_COLORS)),
        ColorRole::Black | ColorRole::White | ColorRole::Colormap(_) => return None,
    };
    Some(name.to_owned())
}

fn hex(Rgb(red, green, blue): Rgb) -> String {
    format!("#{red:02x}{green:02x}{blue:02x}")
}

fn write(
    title: &str,
    paint: &dyn Fn(ColorRole) -> String,
    namespace: &str,
    draw: impl FnOnce(&mut Svg<'_>),
) -> String {
    let title = escape(title);
    let out = format!("<svg{namespace} role=\"img\" aria-label=\"{title}\"");
    let mut svg = Svg { out, paint };
    draw(&mut svg);
    svg.out + "</svg>\n"
}

/// A painter that writes SVG.
pub(crate) struct Svg<'a> {
    out: String,
    paint: &'a dyn Fn(ColorRole) -> String,
}

impl Painter for Svg<'_> {
    fn begin(&mut self, (width, height): Coord) {
        let width = format_number(width);
        let height = format_number(height);
        let _ = writeln!(
            self.out,
            " width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\" \
             font-family=\"DejaVu Sans, Verdana, sans-serif\">"
        );
    }

    fn line(&mut self, points: &[Coord], role: ColorRole, width: f64, dash: Dash) {
        let lengths: Vec<String> = dash.iter().map(|length| format_number(*length)).collect();
        let dashes = if lengths.is_empty() {
            String::new()
        } else {
            format!(" stroke-dasharray=\"{}\"", lengths.join(" "))
        };
        let _ = writeln!(
            self.out,
            "<path d=\"{}\" fill=\"none\" stroke=\"{}\" stroke-width=\"{}\" \
             stroke-linejoin=\"round\"{dashes}/>",
            path(points),
            (self.paint)(role),
            format_number(width),
        );
    }

    fn polygon(&mut self, corners: &[Coord], role: ColorRole, opacity: f64) {
        let opacity = if opacity < 1.0 {
            format!(" fill-opacity=\"{}\"", format_number(opacity))
        } else {
            String::new()
        };
        let _ = writeln!(
            self.out,
            "<path d=\"{}Z\" fill=\"{}\"{opacity}/>",
            path(corners),
            (self.paint)(role)
        );
    }

    fn circle(&mut self, center: Coord, radius: f64, role: ColorRole) {
        let _ = writeln!(
            self.out,
            "<circle cx=\"{}\" cy=\"{}\" r=\"{}\" fill=\"{}\"/>",
            format_coordinate(center.0),
            format_coordinate(center.1),
            format_number(radius),
            (self.paint)(role)
        );
    }

    fn text(&mut self, position: Coord, anchor: HPos, size: f64, role: ColorRole, text: &str) {
        let anchor = match anchor {
            HPos::Left => "",
            HPos::Center => " text-anchor=\"middle\"",
            HPos::Right => " text-anchor=\"end\"",
        };
        let _ = writeln!(
            self.out,
            "<text x=\"{}\" y=\"{}\" font-size=\"{}\"{anchor} fill=\"{}\">{}</text>",
            format_coordinate(position.0),
            format_coordinate(position.1),
            format_number(size),
            (self.paint)(role),
            escape(text)
        );
    }
}

fn path(points: &[Coord]) -> String {
    let mut out = String::new();
    for (index, (x, y)) in points.iter().enumerate() {
        out.push(if index == 0 { 'M' } else { 'L' });
        out.push_str(&format_coordinate(*x));
        out.push(' ');
        out.push_str(&format_coordinate(*y));
    }
    out
}

/// Formats a coordinate to 0.1 pixel. The rounding also hides an off-by-one in plotters, which ends
/// each plot one backend unit early.
fn format_coordinate(x: f64) -> String {
    format_number((x * 10.0).round() / 10.0)
}

/// Formats a number with at most two decimals.
fn format_number(x: f64) -> String {
    let text = format!("{x:.2}");
    let text = text.trim_end_matches('0').trim_end_matches('.');
    if text == "-0" { "0" } else { text }.to_owned()
}

/// Escapes text for XML and HTML. Characters that XML forbids become spaces.
pub(crate) fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\u{fffe}' | '\u{ffff}' => out.push(' '),
            control if control.is_control() => out.push(' '),
            other if !is_printable(other) => out.extend(other.escape_unicode()),
            other => out.push(other),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escape_prevents_markup_injection() {
        assert_eq!(
            escape("</text><script>\"&\u{1}\u{202e}"),
            "&lt;/text&gt;&lt;script&gt;&quot;&amp; \\u{202e}"
        );
    }

    #[test]
    fn numbers_have_at_most_two_decimals() {
        let all = [1.0, 1.5, -0.001, 0.126].map(format_number);
        assert_eq!(all, ["1", "1.5", "0", "0.13"]);
    }
}
