//! The embedded subset of DejaVu Sans that is used for all layout.
//!
//! Host fonts are never used, so label widths are identical on every machine. An SVG viewer without
//! DejaVu falls back to Verdana, which has the same widths, or to another font, which is almost
//! always narrower.

use std::sync::LazyLock;

use ab_glyph::{Font, FontRef, Glyph, PxScale, point};

static FONT: LazyLock<FontRef<'static>> = LazyLock::new(|| {
    FontRef::try_from_slice(include_bytes!("../assets/DejaVuSans-subset.ttf"))
        .expect("the embedded font is valid")
});

/// Returns the width of `text` in pixels at a font size of `size` pixels per em.
pub(crate) fn width(text: &str, size: f64) -> f64 {
    let units: f64 = text.chars().map(advance).sum();
    units / units_per_em() * size
}

/// Returns the glyph outlines of `text`, starting at the baseline point (`x`, `y`).
pub(crate) fn outlines(text: &str, size: f64, x: f64, y: f64) -> Vec<ab_glyph::OutlinedGlyph> {
    // The scale in `ab_glyph` is the distance from descent to ascent, not the em size.
    let height = f64::from(FONT.height_unscaled()) / units_per_em() * size;
    let mut glyphs = Vec::new();
    let mut right = x;
    for character in text.chars() {
        let glyph = Glyph {
            id: FONT.glyph_id(character),
            scale: PxScale::from(to_f32(height)),
            position: point(to_f32(right), to_f32(y)),
        };
        glyphs.extend(FONT.outline_glyph(glyph));
        right += advance(character) / units_per_em() * size;
    }
    glyphs
}

/// Wraps text at spaces to a width of `limit`. A longer word gets its own line.
pub(crate) fn wrap(text: &str, size: f64, limit: f64) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        match lines.last_mut() {
            Some(line) if width(&format!("{line} {word}"), size) <= limit => {
                line.push(' ');
                line.push_str(word);
            }
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

fn advance(character: char) -> f64 {
    f64::from(FONT.h_advance_unscaled(FONT.glyph_id(character)))
}

fn units_per_em() -> f64 {
    f64::from(FONT.units_per_em().expect("DejaVu defines units per em"))
}

/// Converts a coordinate to `f32` for glyph positioning.
#[expect(clippy::cast_possible_truncation, reason = "the precision loss is far below one pixel")]
pub(crate) fn to_f32(x: f64) -> f32 {
    x as f32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A missing glyph would be rendered as a box.
    #[test]
    fn font_covers_all_label_characters() {
        for character in "aZ09 éß µΩαλ →×·−±≤≥≈∞ √⌈⌉ ⁰¹²³⁴⁵⁶⁷⁸⁹⁻ ₀₁₂ …–—“”\u{202f}✔✘".chars()
        {
            assert_ne!(FONT.glyph_id(character).0, 0, "{character:?}");
        }
    }

    #[test]
    fn widths_match_dejavu_metrics() {
        // The digit 0 is 1303 of 2048 units wide.
        assert!((width("00", 2048.0) - 2606.0).abs() < 1e-9);
        assert_eq!(wrap("one two three", 10.0, width("one two", 10.0)), ["one two", "three"]);
    }
}
