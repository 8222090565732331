//! Color palettes: Okabe–Ito for series (Okabe and Ito 2008) and cividis for continuous values
//! (Nuñez et al. 2018). Both are colorblind-safe. Each series also has its own marker and dash
//! pattern.

use plotters::style::Color;
use plotters_backend::BackendColor;

/// The color theme of a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Theme {
    /// Dark on white, suitable for print.
    #[default]
    Light,
    /// Light on nearly black.
    Dark,
}

/// The purpose of a color. The theme maps each role to an RGB value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ColorRole {
    /// The background.
    Background,
    /// Titles and labels.
    Text,
    /// Secondary text, such as tick labels and notes.
    Muted,
    /// The frame of the plot and its ticks.
    Frame,
    /// Grid lines.
    Grid,
    /// The series with this index.
    Series(usize),
    /// Text on light heat map cells.
    Black,
    /// Text on dark heat map cells.
    White,
    /// A position on the colormap, from 0 to 255. Identical in both themes.
    Colormap(u8),
}

/// The roles that have no parameter.
const FIXED_ROLES: [ColorRole; 7] = [
    ColorRole::Background,
    ColorRole::Text,
    ColorRole::Muted,
    ColorRole::Frame,
    ColorRole::Grid,
    ColorRole::Black,
    ColorRole::White,
];

/// Encodes the role in two of the three RGB bytes, so that plotters passes it through unchanged.
/// [`ColorRole::decode`] recovers the role. HTML reports need roles because their colors are chosen
/// only when the page is displayed.
impl Color for ColorRole {
    fn to_backend_color(&self) -> BackendColor {
        let to_byte = |index: usize| u8::try_from(index).unwrap_or_default();
        let (kind, payload) = match self {
            ColorRole::Series(index) => (1, to_byte(index % SERIES_COLORS)),
            ColorRole::Colormap(level) => (2, *level),
            fixed_role => {
                let index = FIXED_ROLES.iter().position(|role| role == fixed_role);
                (0, to_byte(index.unwrap_or_default()))
            }
        };
        BackendColor { rgb: (kind, payload, 0), alpha: 1.0 }
    }
}

impl ColorRole {
    /// Decodes a role from a plotters color. Returns `None` if the color is transparent.
    pub(crate) fn decode(color: BackendColor) -> Option<ColorRole> {
        let (kind, payload, _) = color.rgb;
        match kind {
            _ if color.alpha <= 0.0 => None,
            0 => FIXED_ROLES.get(usize::from(payload)).copied(),
            1 => Some(ColorRole::Series(usize::from(payload))),
            _ => Some(ColorRole::Colormap(payload)),
        }
    }

    /// Returns the colormap entry for a value between 0 and 1.
    pub(crate) fn colormap(fraction: f64) -> ColorRole {
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the cast saturates"
        )]
        let level = (fraction * 255.0).round() as u8;
        ColorRole::Colormap(level)
    }

    /// Returns black or white, whichever has more contrast with this color (approximating WCAG).
    pub(crate) fn contrasting_text(self) -> ColorRole {
        let Rgb(red, green, blue) = Theme::Light.color(self);
        let square = |byte: u8| {
            let fraction = f64::from(byte) / 255.0;
            fraction * fraction
        };
        let light = 0.2126 * square(red) + 0.7152 * square(green) + 0.0722 * square(blue);
        if light > 0.18 { ColorRole::Black } else { ColorRole::White }
    }
}

/// Red, green and blue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rgb(pub(crate) u8, pub(crate) u8, pub(crate) u8);

/// The number of series colors. Further series reuse the colors with different markers.
pub(crate) const SERIES_COLORS: usize = 7;

const LIGHT_PALETTE: [Rgb; SERIES_COLORS] = [
    Rgb(0x00, 0x72, 0xb2), // blue
    Rgb(0xd5, 0x5e, 0x00), // vermilion
    Rgb(0x00, 0x9e, 0x73), // bluish green
    Rgb(0xcc, 0x79, 0xa7), // reddish purple
    Rgb(0xe6, 0x9f, 0x00), // orange
    Rgb(0x56, 0xb4, 0xe9), // sky blue
    Rgb(0x00, 0x00, 0x00), // black
];

/// The dark theme's series colors, with the lighter ones first. Unlike the light palette, it
/// includes yellow, which is illegible on white.
const DARK_PALETTE: [Rgb; SERIES_COLORS] = [
    Rgb(0x56, 0xb4, 0xe9), // sky blue
    Rgb(0xe6, 0x9f, 0x00), // orange
    Rgb(0x00, 0x9e, 0x73), // bluish green
    Rgb(0xcc, 0x79, 0xa7), // reddish purple
    Rgb(0xf0, 0xe4, 0x42), // yellow
    Rgb(0xd5, 0x5e, 0x00), // vermilion
    Rgb(0xff, 0xff, 0xff), // white
];

/// Every 16th color of cividis, from low to high.
const CIVIDIS: [Rgb; 17] = [
    Rgb(0, 34, 78),
    Rgb(0, 45, 103),
    Rgb(18, 54, 111),
    Rgb(42, 65, 109),
    Rgb(59, 75, 108),
    Rgb(73, 86, 108),
    Rgb(87, 96, 110),
    Rgb(100, 107, 113),
    Rgb(113, 117, 117),
    Rgb(127, 128, 121),
    Rgb(142, 140, 120),
    Rgb(157, 151, 118),
    Rgb(172, 163, 113),
    Rgb(188, 176, 106),
    Rgb(205, 189, 96),
    Rgb(222, 202, 82),
    Rgb(254, 232, 56),
];

impl Theme {
    pub(crate) fn color(self, role: ColorRole) -> Rgb {
        let by_theme = |light, dark| match self {
            Theme::Light => light,
            Theme::Dark => dark,
        };
        match role {
            ColorRole::Background => by_theme(Rgb(0xff, 0xff, 0xff), Rgb(0x16, 0x19, 0x1d)),
            ColorRole::Text => by_theme(Rgb(0x1a, 0x1a, 0x1a), Rgb(0xec, 0xec, 0xec)),
            ColorRole::Muted => by_theme(Rgb(0x55, 0x5b, 0x61), Rgb(0xa9, 0xb1, 0xb8)),
            ColorRole::Frame => by_theme(Rgb(0x6b, 0x72, 0x78), Rgb(0x8a, 0x92, 0x99)),
            ColorRole::Grid => by_theme(Rgb(0xe6, 0xe8, 0xea), Rgb(0x2d, 0x33, 0x39)),
            ColorRole::Series(index) => {
                by_theme(LIGHT_PALETTE[index % SERIES_COLORS], DARK_PALETTE[index % SERIES_COLORS])
            }
            ColorRole::Black => Rgb(0, 0, 0),
            ColorRole::White => Rgb(0xff, 0xff, 0xff),
            ColorRole::Colormap(level) => cividis(level),
        }
    }
}

/// Interpolates the cividis colormap.
fn cividis(level: u8) -> Rgb {
    let position = u16::from(level) * 16;
    let segment = (position / 255).min(15);
    let index = usize::from(segment);
    let remainder = position - segment * 255;
    let mix = |from: u8, to: u8| {
        let mixed = (u16::from(from) * (255 - remainder) + u16::from(to) * remainder + 127) / 255;
        u8::try_from(mixed).unwrap_or(u8::MAX)
    };
    let Rgb(r, g, b) = CIVIDIS[index];
    let Rgb(red, green, blue) = CIVIDIS[index + 1];
    Rgb(mix(r, red), mix(g, green), mix(b, blue))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colormap_luminance_is_monotonic() {
        let light = |Rgb(r, g, b): Rgb| u32::from(r) * 2 + u32::from(g) * 7 + u32::from(b);
        for level in 0..255 {
            assert!(light(cividis(level)) <= light(cividis(level + 1)), "{level}");
        }
    }

    #[test]
    fn color_roles_round_trip_through_plotters() {
        let others = [ColorRole::Series(3), ColorRole::colormap(0.0), ColorRole::colormap(1.0)];
        for role in FIXED_ROLES.into_iter().chain(others) {
            assert_eq!(ColorRole::decode(role.to_backend_color()), Some(role));
        }
        assert_eq!(ColorRole::decode(ColorRole::Text.mix(0.0).to_backend_color()), None);
    }

    #[test]
    fn series_colors_are_distinct() {
        for theme in [Theme::Light, Theme::Dark] {
            let all: Vec<Rgb> =
                (0..SERIES_COLORS).map(|i| theme.color(ColorRole::Series(i))).collect();
            for (index, color) in all.iter().enumerate() {
                assert!(!all[..index].contains(color));
                assert_ne!(*color, theme.color(ColorRole::Background));
            }
        }
    }
}
