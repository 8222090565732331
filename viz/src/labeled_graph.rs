//! A drawing of a labeled graph, with text on each vertex and on each edge.
//!
//! The layout follows Sugiyama, Tagawa and Toda 1981. Edges lead from left to right. An edge
//! has a slot in every column that it crosses, so it never passes through a box or a label.

use kernel::protocol_spec::{Label, LabeledGraph};
use plotters::style::text_anchor::HPos;

use crate::backend::{Coord, Painter};
use crate::chart::to_f64;
use crate::theme::{ColorRole, Theme};
use crate::{font, png, svg};

const FONT_SIZE: f64 = 12.0;
const NAME_FONT_SIZE: f64 = 14.0;
const LINE_HEIGHT: f64 = 16.0;
const PADDING: f64 = 10.0;
const GAP: f64 = 26.0;
const MARGIN: f64 = 16.0;
const HEADER_HEIGHT: f64 = 52.0;

/// A graph that can be drawn.
#[derive(Clone, Copy, Debug)]
pub struct Diagram<'g>(pub &'g LabeledGraph);

/// A position in a column: a vertex, the label of an edge, or a place where an edge passes.
struct Slot<'g> {
    column: usize,
    label: Option<&'g Label>,
    /// The slots from which an edge leads here.
    predecessors: Vec<usize>,
    center: Coord,
    size: Coord,
}

impl Diagram<'_> {
    /// Renders the graph as an SVG file.
    #[must_use]
    pub fn svg(&self, theme: Theme) -> String {
        svg::render(&self.0.title, theme, |painter| self.draw(painter))
    }

    /// Renders the graph as a PNG file, magnified by `scale`.
    #[must_use]
    pub fn png(&self, theme: Theme, scale: u32) -> Vec<u8> {
        png::render(theme, scale, |painter| self.draw(painter))
    }

    /// Returns the slots, starting with those of the vertices, and the slots along each edge.
    fn slots(&self) -> (Vec<Slot<'_>>, Vec<Vec<usize>>) {
        let mut depths = vec![0; self.0.vertices.len()];
        for _ in &self.0.vertices {
            for (from, to, _) in &self.0.edges {
                depths[*to] = depths[*to].max(depths[*from] + 1);
            }
        }
        let slot = |column, label: Option<_>, predecessors| Slot {
            column,
            label,
            predecessors,
            center: (0.0, 0.0),
            size: label.map_or((0.0, 0.0), label_size),
        };
        let vertices = self.0.vertices.iter().zip(&depths);
        let mut slots: Vec<Slot<'_>> =
            vertices.map(|(label, depth)| slot(2 * depth, Some(label), Vec::new())).collect();
        let mut paths = Vec::new();
        for (from, to, label) in &self.0.edges {
            let mut path = vec![*from];
            let mut previous = *from;
            for column in 2 * depths[*from] + 1..2 * depths[*to] {
                let label = (column + 1 == 2 * depths[*to]).then_some(label);
                slots.push(slot(column, label, vec![previous]));
                previous = slots.len() - 1;
                path.push(previous);
            }
            slots[*to].predecessors.push(previous);
            path.push(*to);
            paths.push(path);
        }
        (slots, paths)
    }

    fn draw(&self, painter: &mut impl Painter) {
        let (mut slots, paths) = self.slots();
        let (width, height) = arrange(&mut slots);
        let header = font::width(&self.0.title, 16.0).max(font::width(&self.0.subtitle, FONT_SIZE));
        let size = (width.max(header + 2.0 * MARGIN).ceil(), height.ceil());
        painter.begin(size);
        painter.polygon(&corners((size.0 / 2.0, size.1 / 2.0), size), ColorRole::Background, 1.0);
        painter.text((MARGIN, MARGIN + 14.0), HPos::Left, 16.0, ColorRole::Text, &self.0.title);
        painter.text(
            (MARGIN, MARGIN + 34.0),
            HPos::Left,
            FONT_SIZE,
            ColorRole::Muted,
            &self.0.subtitle,
        );
        for ((.., label), path) in self.0.edges.iter().zip(paths) {
            draw_edge(painter, label, &path.iter().map(|it| &slots[*it]).collect::<Vec<_>>());
        }
        for (label, slot) in self.0.vertices.iter().zip(&slots) {
            let size = label_size(label);
            let outline = corners(slot.center, (slot.size.0, size.1));
            painter.polygon(&outline, label_color(label), 0.1);
            painter.line(&[&outline[..], &outline[..2]].concat(), label_color(label), 1.5, &[]);
            let x = slot.center.0;
            let top = slot.center.1 - size.1 / 2.0 + PADDING + FONT_SIZE;
            for (row, line) in label.lines.iter().enumerate() {
                let (font_size, color) = match row {
                    0 => (NAME_FONT_SIZE, ColorRole::Text),
                    _ => (FONT_SIZE, ColorRole::Muted),
                };
                painter.text(
                    (x, top + LINE_HEIGHT * to_f64(row)),
                    HPos::Center,
                    font_size,
                    color,
                    line,
                );
            }
        }
    }
}

fn label_size(label: &Label) -> Coord {
    let widths = label.lines.iter().enumerate();
    let widths = widths
        .map(|(row, line)| font::width(line, if row == 0 { NAME_FONT_SIZE } else { FONT_SIZE }));
    (
        widths.fold(0.0, f64::max) + 2.0 * PADDING,
        LINE_HEIGHT * to_f64(label.lines.len()) + 2.0 * PADDING,
    )
}

const fn label_color(label: &Label) -> ColorRole {
    ColorRole::Series(label.is_unhealthy as usize)
}

/// Positions the slots, widens each to its column, and returns the size of the drawing. Within a
/// column, slots are ordered by the mean position of their predecessors, and centered on it.
fn arrange(slots: &mut [Slot<'_>]) -> Coord {
    let mut left = MARGIN;
    for column in 0..=slots.iter().map(|slot| slot.column).max().unwrap_or(0) {
        let barycenter = |slot: &Slot<'_>| {
            let sum: f64 = slot.predecessors.iter().map(|it| slots[*it].center.1).sum();
            sum / to_f64(slot.predecessors.len().max(1))
        };
        let members = slots.iter().enumerate().filter(|(_, slot)| slot.column == column);
        let mut members: Vec<(f64, usize)> =
            members.map(|(index, slot)| (barycenter(slot), index)).collect();
        members.sort_by(|a, b| a.0.total_cmp(&b.0));
        let width = members.iter().map(|(_, it)| slots[*it].size.0).fold(0.0, f64::max);
        let mut bottom = f64::MIN;
        let mut shift = 0.0;
        for (preferred, index) in &members {
            let slot = &mut slots[*index];
            let y = preferred.max(bottom + slot.size.1 / 2.0);
            slot.center = (left + width / 2.0, y);
            slot.size.0 = width;
            bottom = y + slot.size.1 / 2.0 + GAP / 2.0;
            shift += (y - preferred) / to_f64(members.len());
        }
        members.iter().for_each(|(_, it)| slots[*it].center.1 -= shift);
        left += width + GAP;
    }
    let top = slots.iter().map(|it| it.center.1 - it.size.1 / 2.0).fold(0.0, f64::min);
    slots.iter_mut().for_each(|it| it.center.1 += MARGIN + HEADER_HEIGHT - top);
    let bottom = slots.iter().map(|it| it.center.1 + it.size.1 / 2.0).fold(HEADER_HEIGHT, f64::max);
    (left - GAP + MARGIN, bottom + MARGIN)
}

/// Draws an edge along `path`. The first line of the label is above the edge, and the others are
/// below it.
fn draw_edge(painter: &mut impl Painter, label: &Label, path: &[&Slot<'_>]) {
    let [caller, between @ .., callee] = path else {
        return;
    };
    let baseline = |slot: &Slot<'_>| match slot.label {
        Some(_) => slot.center.1 - slot.size.1 / 2.0 + PADDING + LINE_HEIGHT,
        None => slot.center.1,
    };
    let across = |slot: &&Slot<'_>| {
        [-0.5, 0.5].map(|side| (slot.center.0 + side * slot.size.0, baseline(slot)))
    };
    let mut points: Vec<Coord> = between.iter().flat_map(across).collect();
    let (Some(&first), Some(&last), Some(labeled)) =
        (points.first(), points.last(), between.last())
    else {
        return;
    };
    let on_box = |slot: &Slot<'_>, side: f64, y: f64| {
        let reach = slot.size.1 / 2.0 - PADDING;
        (slot.center.0 + side * slot.size.0, y.clamp(slot.center.1 - reach, slot.center.1 + reach))
    };
    let (x, y) = on_box(callee, -0.5, last.1);
    points.insert(0, on_box(caller, 0.5, first.1));
    points.extend([(x - 12.0, y), (x - 6.0, y)]);
    painter.line(&points, label_color(label), 1.5, &[]);
    painter.polygon(&[(x, y), (x - 9.0, y - 4.0), (x - 9.0, y + 4.0)], label_color(label), 1.0);
    for (row, line) in label.lines.iter().enumerate() {
        let (y, color) = match row {
            0 => (last.1 - 6.0, ColorRole::Text),
            _ => (last.1 + LINE_HEIGHT * to_f64(row), ColorRole::Muted),
        };
        painter.text((labeled.center.0, y), HPos::Center, FONT_SIZE, color, line);
    }
}

fn corners((x, y): Coord, (width, height): Coord) -> [Coord; 4] {
    [(-0.5, -0.5), (0.5, -0.5), (0.5, 0.5), (-0.5, 0.5)]
        .map(|(dx, dy)| (x + dx * width, y + dy * height))
}
