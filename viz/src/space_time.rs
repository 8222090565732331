//! A static space-time diagram of selected events, for papers and bug reports. Each node has a
//! lane, time runs downward, messages are arrows, and each event is labeled. To explore a whole
//! run, use the trace viewer ([`crate::view`]).

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{Trace, TraceEvent, TraceEventKind, text};
use kernel::id::NodeId;
use plotters::style::text_anchor::HPos;

use crate::backend::{Coord, Painter};
use crate::chart::to_f64;
use crate::font;
use crate::png;
use crate::svg;
use crate::theme::{ColorRole, Theme};
use crate::twins::Senders;

/// The maximum number of events that fit in a printable diagram.
pub const EVENTS_MAX: usize = 500;

const BLUE: ColorRole = ColorRole::Series(0);
const RED: ColorRole = ColorRole::Series(1);
const GREEN: ColorRole = ColorRole::Series(2);
const FONT_SIZE: f64 = 12.0;
/// The font size of the role below a node's name.
const ROLE_FONT_SIZE: f64 = 10.0;
const ROW_HEIGHT: f64 = 24.0;
const MARGIN: f64 = 14.0;
const TIME_COLUMN_WIDTH: f64 = 72.0;
const LANE_WIDTH: f64 = 64.0;

/// A space-time diagram of selected events.
#[derive(Clone, Debug)]
pub struct SpaceTimeDiagram<'t> {
    /// The accessible description of the image.
    pub title: String,
    /// The trace that contains the events.
    pub trace: &'t Trace,
    /// The events in order.
    pub events: Vec<&'t TraceEvent>,
    /// The nodes that have a lane even if they take part in none of the events.
    pub nodes: Vec<NodeId>,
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
        png::render(theme, scale, |painter| self.draw(painter))
    }

    fn draw(&self, painter: &mut impl Painter) {
        let lanes = self.lanes();
        let twins = Senders::new(self.trace);
        let labels =
            Vec::from_iter(self.events.iter().map(|it| self.label(it) + &twins.suffix(it)));
        let label_x = MARGIN + TIME_COLUMN_WIDTH + LANE_WIDTH * to_f64(lanes.len());
        let max_label_width =
            labels.iter().map(|labels| font::width(labels, FONT_SIZE)).fold(0.0, f64::max);
        let bottom = MARGIN + ROW_HEIGHT * to_f64(self.events.len() + 1);
        let size = ((label_x + max_label_width + MARGIN).ceil(), bottom + MARGIN);
        painter.begin(size);
        let background = [(0.0, 0.0), (size.0, 0.0), size, (0.0, size.1)];
        painter.polygon(&background, ColorRole::Background, 1.0);
        let layout = Layout {
            lanes: &lanes,
            positions: (1..)
                .zip(&self.events)
                .map(|(row, event)| (event.id, (*event, MARGIN + ROW_HEIGHT * (to_f64(row) + 0.5))))
                .collect(),
        };
        for node in lanes.keys() {
            let x = layout.x(*node);
            let crash = self.events.iter().find(|event| {
                event.node == *node
                    && matches!(event.kind, TraceEventKind::Crash(_) | TraceEventKind::Panic)
            });
            let end = crash.map_or(bottom, |event| layout.positions[&event.id].1);
            painter.line(&[(x, MARGIN + ROW_HEIGHT), (x, end)], ColorRole::Grid, 1.5, &[]);
            let role = self.trace.roles.get(node.0 as usize);
            let baseline = MARGIN + ROW_HEIGHT * 0.6;
            let name_offset = if role.is_some() { FONT_SIZE } else { 0.0 };
            let position = (x, baseline - name_offset);
            painter.text(position, HPos::Center, FONT_SIZE, ColorRole::Muted, &node.to_string());
            if let Some(role) = role {
                painter.text((x, baseline), HPos::Center, ROLE_FONT_SIZE, ColorRole::Muted, role);
            }
        }
        for event in &self.events {
            layout.draw_causal_edge(painter, event);
        }
        let mut previous_time = None;
        for (event, labels) in self.events.iter().zip(&labels) {
            let (_, y) = layout.positions[&event.id];
            layout.draw_marker(painter, event);
            let baseline = y + FONT_SIZE * 0.36;
            if previous_time != Some(event.at) {
                let position = (MARGIN + TIME_COLUMN_WIDTH - 24.0, baseline);
                painter.text(
                    position,
                    HPos::Right,
                    FONT_SIZE,
                    ColorRole::Muted,
                    &event.at.to_string(),
                );
            }
            painter.text((label_x, baseline), HPos::Left, FONT_SIZE, ColorRole::Text, labels);
            previous_time = Some(event.at);
        }
    }

    /// Returns the lane index of each participating node.
    fn lanes(&self) -> BTreeMap<NodeId, usize> {
        let events = self.events.iter();
        let participants = events.flat_map(|event| [Some(event.node), event.kind.fields().peer]);
        let nodes: BTreeSet<NodeId> = participants
            .flatten()
            .chain(self.nodes.iter().copied())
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
        MARGIN + TIME_COLUMN_WIDTH + LANE_WIDTH * (to_f64(lane) + 0.5) - 12.0
    }

    /// Returns the position of an event's marker. The marker is on the node's lane, except that a
    /// message dropped in transit is marked between two lanes, about halfway to the receiver.
    fn position(&self, event: &TraceEvent) -> Coord {
        let (_, y) = self.positions[&event.id];
        let x = self.x(event.node);
        match event.kind {
            TraceEventKind::Drop { peer, reason, .. } if !reason.is_at_receiver() => {
                (x + LANE_WIDTH * lanes_until_loss((self.x(peer) - x) / LANE_WIDTH), y)
            }
            _ => (x, y),
        }
    }

    /// Draws the edge from an event's cause, if the diagram includes the cause. A message is an
    /// arrow, and any other edge is a line along the lane.
    fn draw_causal_edge(&self, painter: &mut impl Painter, event: &TraceEvent) {
        let Some((cause, _)) = self.positions.get(&event.cause) else {
            return;
        };
        let from = self.position(cause);
        let to = self.position(event);
        match event.kind {
            TraceEventKind::Recv { .. } => {
                painter.line(&[from, to], BLUE, 1.5, &[]);
                draw_arrowhead(painter, from, to);
            }
            TraceEventKind::Drop { .. } => painter.line(&[from, to], BLUE, 1.5, &[4.0, 3.0]),
            _ if cause.node == event.node => painter.line(&[from, to], BLUE, 1.5, &[]),
            _ => (),
        }
    }

    fn draw_marker(&self, painter: &mut impl Painter, event: &TraceEvent) {
        let position = self.position(event);
        if event.node == NodeId::ALL {
            let left = MARGIN + TIME_COLUMN_WIDTH - 12.0;
            let right = left + LANE_WIDTH * to_f64(self.lanes.len()) - 12.0;
            return painter.line(&[(left, position.1), (right, position.1)], RED, 1.5, &[]);
        }
        match event.kind {
            TraceEventKind::Crash(_) | TraceEventKind::Panic => draw_cross(painter, position, 5.0),
            TraceEventKind::Drop { .. } | TraceEventKind::Skip(_) => {
                draw_cross(painter, position, 3.5)
            }
            TraceEventKind::Deliver(_) => painter.circle(position, 4.5, GREEN),
            TraceEventKind::Request(_) => {
                painter.circle(position, 4.5, ColorRole::Text);
                painter.circle(position, 3.0, ColorRole::Background);
            }
            _ => painter.circle(position, 2.5, ColorRole::Text),
        }
    }
}

/// Returns the number of lanes after which a message is drawn as lost, if its receiver is `lanes`
/// away. Both are negative to the left.
fn lanes_until_loss(lanes: f64) -> f64 {
    if lanes == 0.0 { 0.0 } else { ((lanes.abs() / 2.0).floor() + 0.5).copysign(lanes) }
}

fn draw_cross(painter: &mut impl Painter, (x, y): Coord, size: f64) {
    for side in [size, -size] {
        painter.line(&[(x - size, y - side), (x + size, y + side)], RED, 2.0, &[]);
    }
}

/// Draws an arrowhead just before the marker at `to`.
fn draw_arrowhead(painter: &mut impl Painter, from: Coord, to: Coord) {
    let dx = to.0 - from.0;
    let dy = to.1 - from.1;
    let length = (dx * dx + dy * dy).sqrt().max(1.0);
    let dx = dx / length;
    let dy = dy / length;
    let behind_tip = |distance: f64, lateral_offset: f64| {
        (to.0 - dx * distance - dy * lateral_offset, to.1 - dy * distance + dx * lateral_offset)
    };
    painter.polygon(
        &[behind_tip(3.0, 0.0), behind_tip(11.0, 3.2), behind_tip(11.0, -3.2)],
        BLUE,
        1.0,
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_message_ends_between_two_lanes() {
        for lanes in [-4.0, -3.0, -2.0, -1.0, 1.0, 2.0, 3.0, 4.0] {
            let fraction = lanes_until_loss(lanes) / lanes;
            assert_eq!(lanes_until_loss(lanes).abs().fract(), 0.5);
            assert!((0.5..1.0).contains(&fraction));
        }
    }
}
