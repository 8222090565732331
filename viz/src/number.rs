//! Number formatting for axis labels.

use crate::chart::{Scale, Unit};
use crate::math::{floor_log10, pow10};

/// The format shared by all numbers on an axis.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NumberFormat {
    /// The divisor applied before formatting.
    divisor: f64,
    /// The suffix of each number: `k`, `M`, `G`, `%` or empty.
    suffix: &'static str,
    /// The unit shown in the axis title, or an empty string.
    pub(crate) unit: String,
}

impl NumberFormat {
    /// Returns the format for an axis whose largest magnitude is `largest`.
    pub(crate) fn new(unit: &Unit, largest: f64) -> NumberFormat {
        let plain =
            |divisor, unit: &str| NumberFormat { divisor, suffix: "", unit: unit.to_owned() };
        match unit {
            Unit::Nanoseconds => match largest {
                x if x >= 2e9 => plain(1e9, "s"),
                x if x >= 2e6 => plain(1e6, "ms"),
                x if x >= 2e3 => plain(1e3, "µs"),
                _ => plain(1.0, "ns"),
            },
            Unit::Bytes => match largest {
                x if x >= 2e9 => plain(1e9, "GB"),
                x if x >= 2e6 => plain(1e6, "MB"),
                x if x >= 2e3 => plain(1e3, "kB"),
                _ => plain(1.0, "B"),
            },
            Unit::Fraction => {
                NumberFormat { divisor: 0.01, suffix: "\u{202f}%", unit: String::new() }
            }
            Unit::None | Unit::Named(_) => {
                let unit = match unit {
                    Unit::Named(name) => name.as_str(),
                    _ => "",
                };
                let (divisor, suffix) = match largest {
                    x if x >= 1e10 => (1e9, "G"),
                    x if x >= 1e7 => (1e6, "M"),
                    x if x >= 1e4 => (1e3, "k"),
                    _ => (1.0, ""),
                };
                NumberFormat { suffix, ..plain(divisor, unit) }
            }
        }
    }

    /// Returns the format for parameter values, such as node counts, which are never abbreviated.
    pub(crate) fn unabbreviated(unit: &Unit, largest: f64) -> NumberFormat {
        match unit {
            Unit::None | Unit::Named(_) => NumberFormat::new(unit, 0.0),
            _ => NumberFormat::new(unit, largest),
        }
    }

    pub(crate) fn is_percentage(&self) -> bool {
        self.divisor == 0.01
    }

    pub(crate) fn has_suffix(&self) -> bool {
        !self.suffix.is_empty()
    }

    /// Disables abbreviation, for an axis labeled with powers of ten.
    pub(crate) fn drop_suffix(&mut self) {
        if self.has_suffix() {
            self.divisor = 1.0;
            self.suffix = "";
        }
    }

    /// Converts a value to the display unit.
    pub(crate) fn to_display_unit(&self, value: f64) -> f64 {
        value / self.divisor
    }

    /// Formats a tick label for a linear axis with the given tick spacing.
    pub(crate) fn format_tick(&self, value: f64, step: f64) -> String {
        let decimals =
            usize::try_from(-floor_log10(self.to_display_unit(step) * 1.000_001)).unwrap_or(0);
        let text = format!("{:.decimals$}", self.to_display_unit(value));
        let text = use_minus_sign(&text);
        if value == 0.0 && self.suffix.len() == 1 {
            return text;
        }
        format!("{text}{}", self.suffix)
    }

    /// Formats a value with `digits` significant digits.
    pub(crate) fn format_value(&self, value: f64, digits: i32) -> String {
        if value == 0.0 {
            return "0".to_owned();
        }
        format!("{}{}", format_significant(self.to_display_unit(value), digits), self.suffix)
    }

    /// Returns the axis title, including the unit and any logarithmic scale.
    pub(crate) fn title(&self, label: &str, scale: Scale) -> String {
        let unit = match (self.unit.as_str(), scale) {
            (unit, Scale::Linear) => unit.to_owned(),
            ("", Scale::Log) => "log scale".to_owned(),
            (unit, Scale::Log) => format!("{unit}, log scale"),
        };
        match (label, unit.as_str()) {
            (label, "") => label.to_owned(),
            ("", unit) => unit.to_owned(),
            (label, unit) => format!("{label} ({unit})"),
        }
    }
}

/// Formats a power of ten: 1, 10, 10², 10³ and so on.
pub(crate) fn format_power_of_ten(exponent: i32) -> String {
    match exponent {
        0 => "1".to_owned(),
        1 => "10".to_owned(),
        _ => format!("10{}", superscript(&exponent.to_string())),
    }
}

/// Converts digits and minus signs to superscript.
pub(crate) fn superscript(digits: &str) -> String {
    let raise = |character| match character {
        '0' => '⁰',
        '1' => '¹',
        '2' => '²',
        '3' => '³',
        '4' => '⁴',
        '5' => '⁵',
        '6' => '⁶',
        '7' => '⁷',
        '8' => '⁸',
        '9' => '⁹',
        '-' | '−' => '⁻',
        // The font has no superscript period, so use a middle dot.
        '.' => '·',
        other => other,
    };
    digits.chars().map(raise).collect()
}

/// Formats a value with `digits` significant digits and no trailing zeros. Digits are grouped from
/// 10,000 up.
pub(crate) fn format_significant(value: f64, digits: i32) -> String {
    if value == 0.0 || !value.is_finite() {
        return format!("{value}").replace("inf", "∞");
    }
    let decimals = usize::try_from(digits - 1 - floor_log10(value.abs())).unwrap_or(0);
    let exponent = floor_log10(value.abs());
    if decimals > 9 && exponent < 0 {
        let mantissa =
            format_fixed(value / pow10(exponent), usize::try_from(digits - 1).unwrap_or(0));
        return format!("{mantissa}·{}", format_power_of_ten(exponent));
    }
    format_fixed(value, decimals)
}

/// Formats a value with at most `decimals` decimals.
fn format_fixed(value: f64, decimals: usize) -> String {
    let mut text = format!("{value:.decimals$}");
    if text.contains('.') {
        text.truncate(text.trim_end_matches('0').trim_end_matches('.').len());
    }
    use_minus_sign(&group_thousands(&text))
}

/// Separates thousands with narrow spaces if the integer part has more than four digits.
fn group_thousands(text: &str) -> String {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits),
        None => ("", text),
    };
    let integer_part = digits.split('.').next().unwrap_or_default();
    if integer_part.len() < 5 {
        return text.to_owned();
    }
    let mut out = sign.to_owned();
    for (index, digit) in integer_part.chars().enumerate() {
        if index > 0 && (integer_part.len() - index) % 3 == 0 {
            out.push('\u{202f}');
        }
        out.push(digit);
    }
    out + &digits[integer_part.len()..]
}

fn use_minus_sign(text: &str) -> String {
    text.replacen('-', "−", 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_significant_digits_are_supported() {
        assert_eq!([12.0, -3.0, 1.0].map(|it| format_significant(it, 15)), ["12", "−3", "1"]);
        assert_eq!(format_significant(0.25, 15), "2.5·10⁻¹");
    }

    #[test]
    fn axis_labels_share_one_format() {
        let style = NumberFormat::new(&Unit::None, 20_000.0);
        let labels = [0.0, 5e3, 1e4, 2e4].map(|x| style.format_tick(x, 5e3));
        assert_eq!(labels, ["0", "5k", "10k", "20k"]);
        let small = NumberFormat::new(&Unit::None, 1.0);
        assert_eq!([0.0, 0.2, 1.0].map(|x| small.format_tick(x, 0.2)), ["0.0", "0.2", "1.0"]);
        assert_eq!(NumberFormat::new(&Unit::Fraction, 1.0).format_tick(0.2, 0.2), "20\u{202f}%");
        let time = NumberFormat::new(&Unit::Nanoseconds, 7.3e6);
        assert_eq!((time.format_tick(2e6, 2e6).as_str(), time.unit.as_str()), ("2", "ms"));
        assert_eq!(time.title("latency", Scale::Linear), "latency (ms)");
    }

    #[test]
    fn formats_significant_digits() {
        let labels = [1234.0, 12_345.0, 0.123_456, 3971.04, 1.0, -2.5, 1e-12]
            .map(|x| format_significant(x, 4));
        let expected = ["1234", "12\u{202f}345", "0.1235", "3971", "1", "−2.5", "1·10⁻¹²"];
        assert_eq!(labels, expected);
        assert_eq!(
            [format_power_of_ten(0), format_power_of_ten(3), format_power_of_ten(-2)],
            ["1", "10³", "10⁻²"]
        );
    }
}
