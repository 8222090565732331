//! Maps values to axis positions. Wraps the linear and logarithmic axes of plotters with custom
//! tick placement.

use std::ops::Range;

use kernel::random::detmath::{exp, ln};
use plotters::coord::ranged1d::{KeyPointHint, NoDefaultFormatting, Ranged, ValueFormatter};
use plotters::coord::types::RangedCoordf64;
use plotters::prelude::{IntoLogRange, LogCoord};

use crate::chart::{Axis, Scale, to_f64};
use crate::math::{floor_log10, pow10};
use crate::number::{NumberFormat, format_power_of_ten};

/// The multiples of each power of ten that a logarithmic axis can label, from coarse to fine.
const LOG_FACTORS: [&[f64]; 3] = [&[1.0], &[1.0, 2.0, 5.0], &[1.0, 1.5, 2.0, 3.0, 5.0, 7.0]];
/// The number of labels that a logarithmic axis needs, because a reader cannot interpolate on it.
const LOG_LABELS_MIN: usize = 5;
/// The fraction of an axis that must separate two sampled values for both to have a label.
const SAMPLED_TICK_DISTANCE: f64 = 0.05;

/// An axis with resolved limits and ticks.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct AxisMapping {
    scale: Scale,
    low: f64,
    high: f64,
    /// The tick spacing of a linear axis.
    step: f64,
    number_format: NumberFormat,
    pub(crate) title: String,
    pub(crate) ticks: Vec<Tick>,
}

/// A tick mark. Minor ticks have an empty label.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Tick {
    pub(crate) value: f64,
    pub(crate) label: String,
}

/// The rule for choosing axis limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AxisLimits {
    /// Round outward to a tick, so that the largest value is easy to read.
    AtTicks,
    /// Add a small margin around the data.
    Padded,
    /// Use the exact range of the data.
    Exact,
}

impl AxisMapping {
    /// Creates a mapping that covers `values`, ignoring those that the scale cannot represent.
    pub(crate) fn new(
        axis: &Axis,
        values: impl Iterator<Item = f64>,
        limits: AxisLimits,
    ) -> AxisMapping {
        let mut low = f64::INFINITY;
        let mut high = f64::NEG_INFINITY;
        for value in values.filter(|value| is_plottable(axis.scale, *value)) {
            low = low.min(value);
            high = high.max(value);
        }
        let explicit_range = axis.range.filter(|(from, to)| {
            from != to && is_plottable(axis.scale, from.min(*to)) && to.is_finite()
        });
        let limits = if explicit_range.is_some() { AxisLimits::Exact } else { limits };
        if let Some((from, to)) = explicit_range {
            low = from.min(to);
            high = from.max(to);
        }
        let mut mapping = AxisMapping {
            scale: axis.scale,
            low,
            high,
            step: 1.0,
            number_format: NumberFormat::new(
                &axis.unit,
                axis.magnitude.unwrap_or(if low < 0.0 { high.max(-low) } else { high }),
            ),
            title: String::new(),
            ticks: Vec::new(),
        };
        match axis.scale {
            Scale::Linear => mapping.add_linear_ticks(limits),
            Scale::Log => mapping.add_log_ticks(limits),
        }
        mapping.use_sampled_ticks(axis);
        mapping.title = mapping.number_format.title(&axis.label, axis.scale);
        mapping
    }

    /// Creates a categorical axis. Categories are centered at 0.5, 1.5 and so on.
    pub(crate) fn categorical(names: &[String], axis: &Axis) -> AxisMapping {
        let number_format = NumberFormat::new(&axis.unit, 0.0);
        let tick = |(index, name): (usize, &String)| Tick {
            value: to_f64(index) + 0.5,
            label: name.clone(),
        };
        AxisMapping {
            scale: Scale::Linear,
            low: 0.0,
            high: to_f64(names.len().max(1)),
            step: 1.0,
            title: number_format.title(&axis.label, Scale::Linear),
            number_format,
            ticks: names.iter().enumerate().map(tick).collect(),
        }
    }

    /// Returns whether a value is within the limits, allowing for rounding error.
    pub(crate) fn contains(&self, value: f64) -> bool {
        let margin = match self.scale {
            Scale::Linear => (self.high - self.low) * 1e-9,
            Scale::Log => value.abs() * 1e-9,
        };
        is_plottable(self.scale, value) && (self.low - margin..=self.high + margin).contains(&value)
    }

    /// Clamps a value to the axis limits.
    pub(crate) fn clamp_to_range(&self, value: f64) -> f64 {
        value.clamp(self.low, self.high)
    }

    /// Returns a value's relative position from 0 to 1, or `None` if it is out of range.
    pub(crate) fn fraction(&self, value: f64) -> Option<f64> {
        const LENGTH: i32 = 1 << 20;
        let position = self.map(&self.clamp_to_range(value), (0, LENGTH));
        self.contains(value).then_some(f64::from(position) / f64::from(LENGTH))
    }

    /// Shifts a value up by a fraction of the axis length.
    pub(crate) fn shift(&self, value: f64, fraction: f64) -> f64 {
        match self.scale {
            Scale::Linear => value + fraction * (self.high - self.low),
            Scale::Log => exp(ln(value) + fraction * (ln(self.high) - ln(self.low))),
        }
    }

    /// Removes overlapping labels. `length` is the length of the axis, and `extent` returns the
    /// size of a label along the axis. If the labels are evenly spaced, every nth one is kept.
    pub(crate) fn remove_overlapping_labels(
        &mut self,
        length: f64,
        extent: impl Fn(&str) -> f64,
        gap: f64,
    ) {
        let labeled = self.ticks.iter().filter(|tick| !tick.label.is_empty());
        let positions: Vec<(f64, f64)> = labeled
            .map(|tick| {
                let fraction = self.fraction(tick.value).unwrap_or(0.0);
                (fraction * length, extent(&tick.label))
            })
            .collect();
        let steps = || positions.windows(2).map(|pair| pair[1].0 - pair[0].0);
        let shortest = steps().fold(f64::INFINITY, f64::min);
        let widest = positions.iter().map(|(_, extent)| *extent).fold(0.0, f64::max);
        let mut stride = 1;
        if steps().all(|step| step - shortest < 0.1) {
            while shortest * to_f64(stride) < widest + gap {
                stride += 1;
            }
        }
        let mut next_free_position = f64::NEG_INFINITY;
        let labels = self.ticks.iter_mut().map(|tick| &mut tick.label);
        let labeled = labels.filter(|label| !label.is_empty());
        for (index, (label, (position, extent))) in labeled.zip(positions).enumerate() {
            if index % stride == 0 && position - extent / 2.0 > next_free_position {
                next_free_position = position + extent / 2.0 + gap;
            } else {
                label.clear();
            }
        }
    }

    /// Returns the positions of the minor ticks.
    pub(crate) fn minor_ticks(&self) -> impl Iterator<Item = f64> {
        let is_minor = |tick: &&Tick| tick.label.is_empty() && self.contains(tick.value);
        self.ticks.iter().filter(is_minor).map(|tick| tick.value)
    }

    /// Formats a heat map value. A linear scale uses a fixed number of decimals, and a log scale
    /// uses three significant digits.
    pub(crate) fn format_cell(&self, value: f64, all_integers: bool) -> String {
        match self.scale {
            Scale::Log => self.number_format.format_value(value, 3),
            Scale::Linear if all_integers && !self.number_format.has_suffix() => {
                self.number_format.format_value(value, 15)
            }
            Scale::Linear => self.number_format.format_tick(value, (self.high - self.low) / 500.0),
        }
    }

    fn add_linear_ticks(&mut self, limits: AxisLimits) {
        if self.low > self.high {
            self.low = 0.0;
            self.high = 1.0;
        }
        // Start at zero unless that would squeeze the data into the upper half.
        if limits != AxisLimits::Exact && self.low > 0.0 && self.low <= self.high / 2.0 {
            self.low = 0.0;
        }
        if limits != AxisLimits::Exact && self.high < 0.0 && self.high >= self.low / 2.0 {
            self.high = 0.0;
        }
        if self.is_single_value() {
            let margin = if self.low == 0.0 { 1.0 } else { self.low.abs() / 4.0 };
            (self.low, self.high) = match self.low {
                0.0 => (0.0, margin),
                middle => (middle - margin, middle + margin),
            };
        }
        let span = self.high - self.low;
        let steps = if limits == AxisLimits::AtTicks { 7.0 } else { 8.0 };
        self.step = nice_step(span / steps);
        match limits {
            AxisLimits::AtTicks => self.round_limits(),
            AxisLimits::Padded => {
                self.low -= if self.low == 0.0 { 0.0 } else { span * 0.03 };
                self.high += span * 0.03;
            }
            AxisLimits::Exact => {}
        }
        self.push_even_ticks();
    }

    /// Returns whether the limits differ by no more than rounding errors.
    fn is_single_value(&self) -> bool {
        self.high - self.low <= self.high.abs() * 1e-6
    }

    /// Extends the limits to multiples of the step.
    fn round_limits(&mut self) {
        self.low = (self.low / self.step + 1e-9).floor() * self.step;
        self.high = (self.high / self.step - 1e-9).ceil() * self.step;
    }

    /// Adds a labeled tick at each multiple of the step.
    fn push_even_ticks(&mut self) {
        let span = self.high - self.low;
        let mut index = (self.low / self.step - 1e-9).ceil();
        while index * self.step <= self.high + span * 1e-9 {
            // Adding 0.0 normalizes negative zero.
            let value = index * self.step + 0.0;
            let label = self.number_format.format_tick(value, self.step);
            self.ticks.push(Tick { value, label });
            index += 1.0;
        }
    }

    /// Adds the coarsest ticks that have enough labels.
    fn add_log_ticks(&mut self, limits: AxisLimits) {
        if self.low > self.high || self.low <= 0.0 {
            self.low = 1.0;
            self.high = 10.0;
        }
        if self.is_single_value() {
            self.low /= 1.25;
            self.high *= 1.25;
        }
        if limits == AxisLimits::Padded {
            let margin = (ln(self.high) - ln(self.low)) * 0.05;
            self.low = exp(ln(self.low) - margin);
            self.high = exp(ln(self.high) + margin);
        }
        for factors in LOG_FACTORS {
            let mut values = log_ticks(self.low, self.high, factors);
            if limits != AxisLimits::AtTicks {
                values.retain(|value| self.contains(*value));
            }
            if values.len() < LOG_LABELS_MIN {
                continue;
            }
            if limits == AxisLimits::AtTicks {
                self.low = values[0];
                self.high = values[values.len() - 1];
            }
            return match factors {
                [_] => self.add_decade_ticks(),
                _ => self.add_subdecade_ticks(&values),
            };
        }
        // The axis is so short that it is almost linear.
        self.step = nice_step((self.high - self.low) / 8.0);
        let is_first_tick_positive = self.low > self.step;
        if limits == AxisLimits::AtTicks && is_first_tick_positive {
            self.round_limits();
        }
        self.push_even_ticks();
    }

    /// Adds labeled ticks at powers of ten, and minor ticks if there is room.
    fn add_decade_ticks(&mut self) {
        let first = floor_log10(self.low * (1.0 - 1e-9)) + 1;
        let last = floor_log10(self.high * (1.0 + 1e-9));
        let stride = (last - first) / 10 + 1;
        let use_exponents = self.choose_exponent_labels(first, last);
        for exponent in first - 1..=last {
            let value = pow10(exponent);
            let labeled = (exponent - first) % stride == 0;
            if exponent >= first && (labeled || stride < 6) {
                let label = if !labeled {
                    String::new()
                } else if use_exponents {
                    format_power_of_ten(floor_log10(
                        self.number_format.to_display_unit(value) * (1.0 + 1e-9),
                    ))
                } else {
                    self.number_format.format_value(value, 3)
                };
                self.ticks.push(Tick { value, label });
            }
            if stride == 1 {
                self.push_minor_ticks(exponent, &[2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0]);
            }
        }
    }

    /// Adds labeled ticks at `values`, and minor ticks at the other multiples of powers of ten.
    fn add_subdecade_ticks(&mut self, values: &[f64]) {
        if self.number_format.to_display_unit(values[0]) < 1.0
            && !self.number_format.is_percentage()
        {
            self.number_format.drop_suffix();
        }
        for value in
            log_ticks(self.low, self.high, &[1.0, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0])
        {
            if values.contains(&value) {
                self.ticks.push(Tick { value, label: self.number_format.format_value(value, 3) });
            } else if self.contains(value) && value != 1.5 * pow10(floor_log10(value)) {
                self.ticks.push(Tick { value, label: String::new() });
            }
        }
    }

    fn push_minor_ticks(&mut self, exponent: i32, factors: &[f64]) {
        for factor in factors {
            let value = factor * pow10(exponent);
            if self.fraction(value).is_some() {
                self.ticks.push(Tick { value, label: String::new() });
            }
        }
    }

    /// Returns whether the labels should use exponents (10², 10³) because plain numbers would be
    /// too long. If so, also disables suffixes such as `k`.
    fn choose_exponent_labels(&mut self, first: i32, last: i32) -> bool {
        let scaled = |exponent| {
            floor_log10(self.number_format.to_display_unit(pow10(exponent)) * (1.0 + 1e-9))
        };
        if self.number_format.is_percentage() {
            return false;
        }
        let is_too_long = scaled(first) < -2
            || scaled(last) > 3
            || self.high >= 1e4 && self.number_format.has_suffix();
        if is_too_long {
            self.number_format.drop_suffix();
        }
        is_too_long
    }

    /// Replaces the automatic ticks with the values in `axis.ticks`, unless there are none or more
    /// than 12, or some are too close to each have a label.
    fn use_sampled_ticks(&mut self, axis: &Axis) {
        let samples: Vec<f64> =
            axis.ticks.iter().copied().filter(|value| self.fraction(*value).is_some()).collect();
        let positions: Vec<f64> = samples.iter().filter_map(|it| self.fraction(*it)).collect();
        let is_crowded =
            positions.windows(2).any(|it| (it[1] - it[0]).abs() < SAMPLED_TICK_DISTANCE);
        if samples.is_empty() || samples.len() > 12 || is_crowded {
            return;
        }
        let number_format = NumberFormat::unabbreviated(&axis.unit, self.high);
        self.ticks = samples
            .into_iter()
            .map(|value| Tick { value, label: number_format.format_value(value, 6) })
            .collect();
        self.number_format = number_format;
    }
}

impl Ranged for AxisMapping {
    type FormatOption = NoDefaultFormatting;
    type ValueType = f64;

    /// Maps a value to backend units. Plotters uses the host's logarithm function, whose last bit
    /// may differ between hosts. Rounding to backend units removes that difference.
    fn map(&self, value: &f64, limit: (i32, i32)) -> i32 {
        match self.scale {
            Scale::Linear => RangedCoordf64::from(self.low..self.high).map(value, limit),
            Scale::Log => LogCoord::from((self.low..self.high).log_scale()).map(value, limit),
        }
    }

    /// Returns the labeled ticks. Minor ticks have no grid lines.
    fn key_points<Hint: KeyPointHint>(&self, hint: Hint) -> Vec<f64> {
        if hint.weight().allow_light_points() {
            return Vec::new();
        }
        let labeled = self.ticks.iter().filter(|tick| !tick.label.is_empty());
        labeled.map(|tick| tick.value).collect()
    }

    fn range(&self) -> Range<f64> {
        self.low..self.high
    }
}

impl ValueFormatter<f64> for AxisMapping {
    fn format_ext(&self, value: &f64) -> String {
        let tick = self.ticks.iter().find(|tick| tick.value == *value);
        tick.map_or_else(String::new, |tick| tick.label.clone())
    }
}

/// Returns whether a value can be plotted on this scale. The bounds prevent overflow in axis
/// arithmetic and are far beyond any real measurement.
pub(crate) fn is_plottable(scale: Scale, value: f64) -> bool {
    value.abs() < 1e150 && (scale == Scale::Linear || value > 1e-150)
}

/// Returns the products of `factors` and powers of ten, from the last one that is not above `low`
/// to the first one that is not below `high`.
fn log_ticks(low: f64, high: f64, factors: &[f64]) -> Vec<f64> {
    let exponents = floor_log10(low) - 1..=floor_log10(high) + 1;
    let all: Vec<f64> =
        exponents.flat_map(|it| factors.iter().map(move |factor| factor * pow10(it))).collect();
    let first = all.iter().rposition(|it| *it <= low * (1.0 + 1e-10)).unwrap_or(0);
    let last = all.iter().position(|it| *it >= high * (1.0 - 1e-10)).unwrap_or(all.len() - 1);
    all[first..=last.max(first)].to_vec()
}

/// Rounds `minimum` up to 1, 2 or 5 times a power of ten.
fn nice_step(minimum: f64) -> f64 {
    let magnitude = pow10(floor_log10(minimum));
    let multiplier =
        [1.0, 2.0, 5.0].into_iter().find(|factor| factor * magnitude >= minimum * (1.0 - 1e-9));
    multiplier.unwrap_or(10.0) * magnitude
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chart::Unit;

    fn labels(axis: &Axis, values: &[f64]) -> Vec<String> {
        let mapping = AxisMapping::new(axis, values.iter().copied(), AxisLimits::AtTicks);
        let labels = mapping.ticks.into_iter().map(|tick| tick.label);
        labels.filter(|label| !label.is_empty()).collect()
    }

    #[test]
    fn log_axis_labels_use_one_notation() {
        let axis = Axis::log("messages");
        assert_eq!(labels(&axis, &[3.0, 300.0]), ["2", "5", "10", "20", "50", "100", "200", "500"]);
        assert_eq!(labels(&axis, &[1.0, 1500.0]), ["1", "10", "10²", "10³", "10⁴"]);
        assert_eq!(labels(&axis, &[12.0, 1e6]), ["10", "10²", "10³", "10⁴", "10⁵", "10⁶"]);
        assert_eq!(labels(&axis, &[12e3, 60e3]), ["10k", "15k", "20k", "30k", "50k", "70k"]);
    }

    #[test]
    fn duration_axis_scales_its_unit() {
        let axis = Axis::linear("latency").with_unit(Unit::Nanoseconds);
        assert_eq!(labels(&axis, &[1e6, 9.5e6]), ["0", "2", "4", "6", "8", "10"]);
        let mapping = AxisMapping::new(&axis, [1e6, 9.5e6].into_iter(), AxisLimits::AtTicks);
        assert_eq!(mapping.title, "latency (ms)");
    }

    #[test]
    fn sampled_values_become_ticks() {
        let axis = Axis::log("n").with_ticks(vec![4.0, 64.0, 16_384.0]);
        assert_eq!(labels(&axis, &[4.0, 16_384.0]), ["4", "64", "16\u{202f}384"]);
    }

    #[test]
    fn overlapping_labels_are_removed() {
        let remaining_labels = |mut mapping: AxisMapping| {
            mapping.remove_overlapping_labels(100.0, |_| 15.0, 5.0);
            let labels = mapping.ticks.into_iter().map(|tick| tick.label);
            labels.filter(|label| !label.is_empty()).collect::<String>()
        };
        let names: Vec<String> = "abcdefgh".chars().map(String::from).collect();
        assert_eq!(remaining_labels(AxisMapping::categorical(&names, &Axis::default())), "aceg");
        let axis = Axis::linear("n").with_ticks(vec![1.0, 5.0, 6.0, 9.0]);
        let mapping = AxisMapping::new(&axis, [0.0, 10.0].into_iter(), AxisLimits::Exact);
        assert_eq!(remaining_labels(mapping), "159");
    }

    #[test]
    fn log_axis_excludes_zero() {
        let mapping =
            AxisMapping::new(&Axis::log("n"), [0.0, 1.0, 100.0].into_iter(), AxisLimits::Padded);
        assert_eq!(mapping.fraction(0.0), None);
        assert!(mapping.fraction(1.0).is_some_and(|fraction| fraction > 0.0 && fraction < 0.1));
    }

    /// Every value lies between two of at least four distinct labels, and a logarithmic axis has
    /// its scale in its title.
    #[test]
    fn every_range_has_enough_labels() {
        let units = [Unit::None, Unit::Nanoseconds, Unit::Bytes, Unit::Fraction];
        let ratios = [1.0, 1.0 + 1e-15, 1.0001, 1.01, 1.3, 2.0, 3.3, 9.99, 10.0, 47.0, 1e3, 1e7];
        for step in 0..300 {
            for ratio in ratios {
                let low = exp(f64::from(step) * 0.113 - 9.0);
                let high = low * ratio;
                let is_log = Scale::for_values(&[low, high]) == Scale::Log;
                assert_eq!(is_log, ratio >= 10.0, "{low} {high}");
                let unit = &units[step as usize % units.len()];
                check_labels(Axis::log("y").with_unit(unit.clone()), [low, high]);
                for values in [[low, high], [-high, -low], [-low, high], [0.0, high]] {
                    assert!(values[0] > 0.0 || Scale::for_values(&values) == Scale::Linear);
                    check_labels(Axis::linear("y").with_unit(unit.clone()), values);
                }
            }
        }
    }

    fn check_labels(axis: Axis, values: [f64; 2]) {
        for limits in [AxisLimits::AtTicks, AxisLimits::Padded, AxisLimits::Exact] {
            let mut mapping = AxisMapping::new(&axis, values.into_iter(), limits);
            mapping.remove_overlapping_labels(280.0, |_| 11.0, 3.0);
            let context = format!("{values:?} {limits:?} {mapping:?}");
            assert_eq!(mapping.title.contains("log scale"), axis.scale == Scale::Log, "{context}");
            assert!(values.iter().all(|it| mapping.contains(*it)), "{context}");
            let ticks = Vec::from_iter(mapping.ticks.iter().filter(|it| !it.label.is_empty()));
            assert!(ticks.windows(2).all(|it| it[0].label != it[1].label), "{context}");
            assert!(ticks.len() >= 3, "{context}");
            if limits == AxisLimits::AtTicks {
                assert!(ticks.len() >= 4, "{context}");
                let ends = [ticks[0], ticks[ticks.len() - 1]].map(|it| mapping.fraction(it.value));
                assert!(ends[0] < Some(0.01) && ends[1] > Some(0.99), "{context}");
            }
        }
    }

    /// Empty, single-value and constant data must not cause a division by zero.
    #[test]
    fn degenerate_data_produces_valid_axis() {
        for axis in [Axis::linear("x"), Axis::log("x")] {
            for values in [
                &[][..],
                &[0.0],
                &[5.0, 5.0],
                &[f64::NAN],
                &[-3.0],
                &[1e-300, 1e-140, 1e140, 1e300],
            ] {
                for limits in [AxisLimits::AtTicks, AxisLimits::Padded, AxisLimits::Exact] {
                    let mapping = AxisMapping::new(&axis, values.iter().copied(), limits);
                    assert!(mapping.ticks.len() < 300, "{axis:?} {values:?}");
                    for value in values.iter().filter(|value| is_plottable(axis.scale, **value)) {
                        assert!(
                            mapping.fraction(*value).is_some(),
                            "{axis:?} {values:?} {limits:?}"
                        );
                    }
                }
            }
        }
    }
}
