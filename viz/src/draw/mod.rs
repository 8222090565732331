//! Lays out a chart and draws it on a painter, using plotters.

mod axis_mapping;
mod frame;
mod heat_map;
mod legend;
mod panels;
mod series;
#[cfg(test)]
mod tests;

use std::convert::Infallible;

use plotters::coord::Shift;
use plotters::prelude::{Cartesian2d, ChartContext, DrawingArea, DrawingAreaErrorKind};

use crate::backend::{Backend, Painter};
use crate::chart::{Body, Chart};
use axis_mapping::AxisMapping;
pub(crate) use panels::draw_panels;

/// The drawing area of the whole image.
type Root<'a, P> = DrawingArea<Backend<'a, P>, Shift>;
/// The plot area, which contains the data.
type Plot<'a, P> = ChartContext<'a, Backend<'a, P>, Cartesian2d<AxisMapping, AxisMapping>>;
type DrawResult<T = ()> = Result<T, DrawingAreaErrorKind<Infallible>>;

impl Chart {
    /// Returns the notes that do not fit in the four lines of the caption. The caller should show
    /// them next to the chart.
    #[must_use]
    pub fn omitted_notes(&self) -> Vec<String> {
        let mut notes = match &self.body {
            Body::Series(all_series) => series::notes(self, all_series),
            Body::HeatMap(heat) => heat_map::notes(self, heat),
        };
        notes.split_off(frame::caption(self, &notes).1)
    }
}

/// Draws a chart.
fn draw<P: Painter>(chart: &Chart, painter: &mut P) {
    let result = match &chart.body {
        Body::Series(all_series) => series::draw(chart, all_series, painter),
        Body::HeatMap(heat) => heat_map::draw(chart, heat, painter),
    };
    result.expect("painters are infallible");
}
