//! A static space-time diagram of selected events, for papers and bug reports. Each node has a lane, time runs
//! downward, messages are arrows, and each event is labeled. To explore a whole run, use the trace viewer
//! ([`crate::view`]).

use std::collections::{BTreeMap, BTreeSet};

use plotters::style::text_anchor::HPos;
use sim_core::kernel::id::NodeId;
use sim_core::trace::{Trace, TraceEvent, TraceEventKind, text};

use crate::backend::{Coord, Painter};
use crate::chart::to_f64;
use crate::font;
use crate::png;
use crate::svg;
use crate::theme::{ColorRole, Theme};

/// The maximum number of events that fit in a printable diagram.
pub const EVENTS_MAX: usize = 500;

const BLUE: ColorRole = ColorRole::Series(0);
const RED: ColorRole = ColorRole::Series(1);
const GREEN: ColorRole = ColorRole::Series(2);
const SIZE: f64 = 12.0;
/// The font size of the role below a node's name.
const SMALL: f64 = 10.0;
const LINE: f64 = 24.0;
const MARGIN: f64 = 14.0;
const TIMES: f64 = 72.0;
const LANE: f64 = 64.0;

/// A space-time diagram of selected events.
#[derive(Clone, Debug)]
pub struct SpaceTimeDiagram<'t> {
    /// The accessible description of the image.
    pub title: String,
    /// The trace that contains the events.
    pub trace: &'t Trace,
    /// The events in order.
    pub events: Vec<&'t TraceEvent>,
}

impl SpaceTimeDiagram<'_> {
    /// Renders the diagram as an SVG file.
    #[must_use]
    pub fn svg(&self, theme: Theme) -> String {
        svg::render(&self.title, theme, |painter| self.draw(painter))
    }

    /// Renders the diagram as a PNG file, magnified by `scale`.
    #[must_use]
    pub fn png(&self, theme: Theme, scale: u32) -> Vec<u8> {
        png::drawn(theme, scale, |painter| self.draw(painter))
    }

    fn draw(&self, painter: &mut impl Painter) {
        let lanes = self.lanes();
        let words: Vec<String> = self.events.iter().map(|event| self.label(event)).collect();
        let beside = MARGIN + TIMES + LANE * to_f64(lanes.len());
        let widest = words
            .iter()
            .map(|words| font::width(words, SIZE))
            .fold(0.0, f64::max);
        let bottom = MARGIN + LINE * to_f64(self.events.len() + 1);
        let size = ((beside + widest + MARGIN).ceil(), bottom + MARGIN);
        painter.begin(size);
        let paper = [(0.0, 0.0), (size.0, 0.0), size, (0.0, size.1)];
        painter.polygon(&paper, ColorRole::Background, 1.0);
        let layout = Layout {
            lanes: &lanes,
            positions: (1..)
                .zip(&self.events)
                .map(|(row, event)| (event.id, (*event, MARGIN + LINE * (to_f64(row) + 0.5))))
                .collect(),
        };
        for node in lanes.keys() {
            let x = layout.x(*node);
            let down = self.events.iter().find(|event| {
                event.node == *node
                    && matches!(event.what, TraceEventKind::Crash(_) | TraceEventKind::Panic)
            });
            let end = down.map_or(bottom, |event| layout.positions[&event.id].1);
            painter.line(&[(x, MARGIN + LINE), (x, end)], ColorRole::Grid, 1.5, &[]);
            let role = self.trace.roles.get(node.0 as usize);
            let base = MARGIN + LINE * 0.6;
            let above = if role.is_some() { SIZE } else { 0.0 };
            let at = (x, base - above);
            painter.text(at, HPos::Center, SIZE, ColorRole::Muted, &node.to_string());
            if let Some(role) = role {
                painter.text((x, base), HPos::Center, SMALL, ColorRole::Muted, role);
            }
        }
        for event in &self.events {
            layout.draw_causal_edge(painter, event);
        }
        let mut before = None;
        for (event, words) in self.events.iter().zip(&words) {
            let (_, y) = layout.positions[&event.id];
            layout.draw_marker(painter, event);
            let base = y + SIZE * 0.36;
            if before != Some(event.at) {
                let at = (MARGIN + TIMES - 24.0, base);
                painter.text(
                    at,
                    HPos::Right,
                    SIZE,
                    ColorRole::Muted,
                    &event.at.to_string(),
                );
            }
            painter.text((beside, base), HPos::Left, SIZE, ColorRole::Text, words);
            before = Some(event.at);
        }
    }

    /// Returns the lane index of each participating node.
    fn lanes(&self) -> BTreeMap<NodeId, usize> {
        let events = self.events.iter();
        let named = events.flat_map(|event| [Some(event.node), event.what.fields().peer]);
        let nodes: BTreeSet<NodeId> = named
            .flatten()
            .filter(|node| *node != NodeId::ALL)
            .collect();
        nodes.into_iter().zip(0..).collect()
    }

    /// Returns an event's trace line without the timestamp.
    fn label(&self, event: &TraceEvent) -> String {
        let line = text::line(self.trace, event).to_string();
        let words: Vec<&str> = line.split_whitespace().skip(1).collect();
        words.join(" ")
    }
}

/// The positions of lanes and events.
struct Layout<'a> {
    lanes: &'a BTreeMap<NodeId, usize>,
    /// Each event and its y coordinate, by event ID.
    positions: BTreeMap<u64, (&'a TraceEvent, f64)>,
}

impl Layout<'_> {
    fn x(&self, node: NodeId) -> f64 {
        let lane = self.lanes.get(&node).copied().unwrap_or_default();
        MARGIN + TIMES + LANE * (to_f64(lane) + 0.5) - 12.0
    }

    /// Returns the position of an event's marker: on its lane, or between lanes for a message dropped in transit.
    fn position(&self, event: &TraceEvent) -> Coord {
        let (_, y) = self.positions[&event.id];
        let x = self.x(event.node);
        match event.what {
            TraceEventKind::Drop { peer, why, .. } if !why.is_at_receiver() => {
                ((x + self.x(peer)) / 2.0, y)
            }
            _ => (x, y),
        }
    }

    /// Draws the edge from an event's cause, if the cause is shown: an arrow for a message, otherwise a line along the
    /// lane.
    fn draw_causal_edge(&self, painter: &mut impl Painter, event: &TraceEvent) {
        let Some((cause, _)) = self.positions.get(&event.cause) else {
            return;
        };
        let (from, to) = (self.position(cause), self.position(event));
        match event.what {
            TraceEventKind::Recv { .. } => {
                painter.line(&[from, to], BLUE, 1.5, &[]);
                arrowhead(painter, from, to);
            }
            TraceEventKind::Drop { .. } => painter.line(&[from, to], BLUE, 1.5, &[4.0, 3.0]),
            _ if cause.node == event.node => painter.line(&[from, to], BLUE, 1.5, &[]),
            _ => (),
        }
    }

    fn draw_marker(&self, painter: &mut impl Painter, event: &TraceEvent) {
        let at = self.position(event);
        if event.node == NodeId::ALL {
            let left = MARGIN + TIMES - 12.0;
            let right = left + LANE * to_f64(self.lanes.len()) - 12.0;
            return painter.line(&[(left, at.1), (right, at.1)], RED, 1.5, &[]);
        }
        match event.what {
            TraceEventKind::Crash(_) | TraceEventKind::Panic => cross(painter, at, 5.0),
            TraceEventKind::Drop { .. } | TraceEventKind::Skip(_) => cross(painter, at, 3.5),
            TraceEventKind::Deliver(_) => painter.circle(at, 4.5, GREEN),
            TraceEventKind::Request(_) => {
                painter.circle(at, 4.5, ColorRole::Text);
                painter.circle(at, 3.0, ColorRole::Background);
            }
            _ => painter.circle(at, 2.5, ColorRole::Text),
        }
    }
}

fn cross(painter: &mut impl Painter, (x, y): Coord, size: f64) {
    for side in [size, -size] {
        painter.line(&[(x - size, y - side), (x + size, y + side)], RED, 2.0, &[]);
    }
}

/// Draws an arrowhead just before the marker at `to`.
fn arrowhead(painter: &mut impl Painter, from: Coord, to: Coord) {
    let (dx, dy) = (to.0 - from.0, to.1 - from.1);
    let length = (dx * dx + dy * dy).sqrt().max(1.0);
    let (dx, dy) = (dx / length, dy / length);
    let back = |far: f64, aside: f64| (to.0 - dx * far - dy * aside, to.1 - dy * far + dx * aside);
    painter.polygon(
        &[back(3.0, 0.0), back(11.0, 3.2), back(11.0, -3.2)],
        BLUE,
        1.0,
    );
}
