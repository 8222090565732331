//! The chart data model, independent of layout.

use kernel::property::MetricUnit;

/// The name that distinguishes the only series of a chart from its curves.
pub(crate) const MEASURED: &str = "measured";

/// A chart with a title, two axes and a body. [`Chart::svg`] and [`Chart::png`] draw it.
#[derive(Clone, Debug, PartialEq)]
pub struct Chart {
    /// The title. Long titles are wrapped.
    pub title: String,
    /// Smaller text below the title, such as the protocol, parameters and number of runs. May be
    /// empty.
    pub subtitle: String,
    /// The horizontal axis.
    pub x: Axis,
    /// The vertical axis.
    pub y: Axis,
    /// The plotted data.
    pub body: Body,
    /// Shaded intervals of the horizontal axis.
    pub shades: Vec<Shade>,
    /// The first notes of the caption, which explain its marks and its missing data. A
    /// [plain](Chart::make_plain) chart keeps them.
    pub warnings: Vec<String>,
    /// Notes below the chart. The renderer adds a note if it omits values, such as a zero on a log
    /// axis.
    pub notes: Vec<String>,
    /// Width and height in pixels. A long legend or many notes increase the height.
    pub size: (u32, u32),
}

/// A shaded interval of the horizontal axis.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Shade {
    /// Start of the interval.
    pub from: f64,
    /// End of the interval.
    pub to: f64,
}

/// The content of the plot area.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// Lines, points, steps or curves.
    Series(Vec<Series>),
    /// A heat map.
    HeatMap(HeatMap),
}

/// The label, unit, scale and range of an axis.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Axis {
    /// Name of the quantity, without the unit.
    pub label: String,
    /// Unit of the values.
    pub unit: Unit,
    /// Linear or logarithmic scale.
    pub scale: Scale,
    /// The values at which the data was measured. They are used as ticks if there are at most 12.
    /// If the list is empty or longer than that, ticks are chosen automatically.
    pub ticks: Vec<f64>,
    /// The axis limits. If `None`, they are derived from the data.
    pub range: Option<(f64, f64)>,
    /// Whether each series has its own labeled position, because all points have the same value.
    pub is_by_series: bool,
    /// The value whose display unit the axis has. If `None`, it is the largest one.
    pub magnitude: Option<f64>,
}

/// The unit of an axis.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum Unit {
    /// A plain count, such as nodes or messages.
    #[default]
    None,
    /// Nanoseconds, displayed in ns, µs, ms or s depending on the largest value.
    Nanoseconds,
    /// Bytes, shown in B, kB, MB or GB (powers of 1000).
    Bytes,
    /// A fraction, displayed as a percentage.
    Fraction,
    /// A custom unit, such as `messages/s`.
    Named(String),
}

impl From<MetricUnit> for Unit {
    fn from(unit: MetricUnit) -> Unit {
        match unit {
            MetricUnit::Number => Unit::None,
            MetricUnit::Fraction => Unit::Fraction,
            MetricUnit::PerSecond => Unit::Named("per second".to_owned()),
            MetricUnit::Time => Unit::Nanoseconds,
            MetricUnit::Size => Unit::Bytes,
        }
    }
}

/// The scale of an axis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Scale {
    /// A linear scale.
    #[default]
    Linear,
    /// A logarithmic scale. Only positive values can be plotted.
    Log,
}

impl Scale {
    /// Returns the scale for an axis with these values: logarithmic if they are positive and span a
    /// factor of ten, and otherwise linear.
    #[must_use]
    pub fn for_values(values: &[f64]) -> Scale {
        let low = values.iter().copied().fold(f64::INFINITY, f64::min);
        let high = values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
        // A tolerance lets 0.07 and 0.7 count.
        if low > 0.0 && high / low >= 10.0 - 1e-9 { Scale::Log } else { Scale::Linear }
    }
}

/// A data series with its own name, color and marker.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The legend label. If empty, the series has no legend entry.
    pub name: String,
    /// The points, in drawing order.
    pub points: Vec<Point>,
    /// The drawing style.
    pub shape: Shape,
    /// The theoretical curve, drawn dashed in the same color.
    pub theory: Option<Curve>,
    /// The fitted curve, drawn dotted in the same color.
    pub fit: Option<Curve>,
    /// The indexes of the points that a warning qualifies. Their markers are hollow.
    pub marked: Vec<usize>,
}

/// A data point with an interval, such as a confidence interval. If there is no interval, `low` and
/// `high` equal `y`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Point {
    /// The horizontal coordinate.
    pub x: f64,
    /// The value, usually a mean. NaN marks a gap in a curve.
    pub y: f64,
    /// The lower end of the interval.
    pub low: f64,
    /// The upper end of the interval.
    pub high: f64,
}

/// The drawing style of a series.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Markers with error bars, connected by a line unless the series has a theoretical or fitted
    /// curve.
    Line,
    /// Markers with error bars and no line.
    Points,
    /// A step function, such as a CDF. Each value holds until the next `x`.
    Steps,
    /// A line without markers; the interval is a band.
    Curve,
}

/// A computed curve with a legend label.
#[derive(Clone, Debug, PartialEq)]
pub struct Curve {
    /// The legend label, such as `n·(n−1)` or `n^1.98`.
    pub label: String,
    /// The points, from left to right.
    pub points: Vec<(f64, f64)>,
}

/// A heat map with one value for each combination of two parameters.
#[derive(Clone, Debug, PartialEq)]
pub struct HeatMap {
    /// The columns, from left to right.
    pub columns: Vec<String>,
    /// The rows, from the bottom up.
    pub rows: Vec<String>,
    /// `values[row][column]`; `None` where nothing was measured.
    pub values: Vec<Vec<Option<f64>>>,
    /// The rows and columns of the values that a warning qualifies. They have an asterisk.
    pub marked: Vec<(usize, usize)>,
    /// The axis of the color bar.
    pub value: Axis,
}

impl Chart {
    /// Creates a 760 × 460 pixel chart of the given series.
    #[must_use]
    pub fn from_series(title: &str, x: Axis, y: Axis, series: Vec<Series>) -> Chart {
        Chart::new(title, x, y, Body::Series(series))
    }

    /// Creates a 760 × 460 pixel heat map. Only the labels and units of `x` and `y` are used.
    #[must_use]
    pub fn from_heat_map(title: &str, x: Axis, y: Axis, heat_map: HeatMap) -> Chart {
        Chart::new(title, x, y, Body::HeatMap(heat_map))
    }

    /// Removes the fitted curves and the notes, and returns the notes.
    pub fn make_plain(&mut self) -> Vec<String> {
        if let Body::Series(all_series) = &mut self.body {
            for series in all_series {
                series.fit = None;
                if series.name == MEASURED && series.theory.is_none() {
                    series.name.clear();
                }
            }
        }
        std::mem::take(&mut self.notes)
    }

    fn new(title: &str, x: Axis, y: Axis, body: Body) -> Chart {
        Chart {
            title: title.to_owned(),
            subtitle: String::new(),
            x,
            y,
            body,
            shades: Vec::new(),
            warnings: Vec::new(),
            notes: Vec::new(),
            size: (760, 460),
        }
    }
}

impl Axis {
    /// Creates a linear axis without a unit.
    #[must_use]
    pub fn linear(label: &str) -> Axis {
        Axis { label: label.to_owned(), ..Axis::default() }
    }

    /// Creates a log axis without a unit.
    #[must_use]
    pub fn log(label: &str) -> Axis {
        Axis { scale: Scale::Log, ..Axis::linear(label) }
    }

    /// Sets the unit.
    #[must_use]
    pub fn with_unit(self, unit: Unit) -> Axis {
        Axis { unit, ..self }
    }

    /// Sets the values at which the data was measured. See [`Axis::ticks`].
    #[must_use]
    pub fn with_ticks(self, ticks: Vec<f64>) -> Axis {
        Axis { ticks, ..self }
    }

    /// Sets the axis limits.
    #[must_use]
    pub fn with_range(self, low: f64, high: f64) -> Axis {
        Axis { range: Some((low, high)), ..self }
    }
}

impl Series {
    /// Creates a series without a theoretical or fitted curve.
    #[must_use]
    pub fn new(name: &str, shape: Shape, points: Vec<Point>) -> Series {
        Series { name: name.to_owned(), points, shape, theory: None, fit: None, marked: Vec::new() }
    }

    /// Returns the empirical CDF of `samples`.
    #[must_use]
    pub fn cdf(name: &str, samples: &[f64]) -> Series {
        let mut sorted: Vec<f64> = samples.iter().copied().filter(|x| x.is_finite()).collect();
        sorted.sort_by(f64::total_cmp);
        let mut points: Vec<Point> = Vec::new();
        for (index, x) in sorted.iter().enumerate() {
            let fraction = to_f64(index + 1) / to_f64(sorted.len());
            match points.last_mut() {
                Some(last) if last.x == *x => *last = Point::exact(*x, fraction),
                _ => points.push(Point::exact(*x, fraction)),
            }
        }
        Series::new(name, Shape::Steps, points)
    }

    /// Adds a theoretical curve (dashed).
    #[must_use]
    pub fn with_theory(self, label: &str, points: Vec<(f64, f64)>) -> Series {
        Series { theory: Some(Curve::new(label, points)), ..self }
    }

    /// Adds a fitted curve (dotted).
    #[must_use]
    pub fn with_fit(self, label: &str, points: Vec<(f64, f64)>) -> Series {
        Series { fit: Some(Curve::new(label, points)), ..self }
    }
}

impl Point {
    /// Creates a point without an interval.
    #[must_use]
    pub fn exact(x: f64, y: f64) -> Point {
        Point { x, y, low: y, high: y }
    }

    pub(crate) fn has_interval(&self) -> bool {
        self.low < self.y || self.high > self.y
    }
}

impl Curve {
    fn new(label: &str, points: Vec<(f64, f64)>) -> Curve {
        Curve { label: label.to_owned(), points }
    }
}

/// Converts a count to `f64`.
#[expect(clippy::cast_precision_loss, reason = "numbers of points and rows are far below 2^53")]
pub(crate) fn to_f64(count: usize) -> f64 {
    count as f64
}
