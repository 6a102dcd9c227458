//! [`Canvas`]: a picture as a list of shapes, from which both SVG and PNG are written.

use crate::color::Rgb;

/// Shapes on a white background, drawn in order. All lengths are in pixels.
#[derive(Clone, Debug)]
pub(crate) struct Canvas {
    pub(crate) size: (u16, u16),
    /// An accessible description of the picture.
    pub(crate) title: String,
    pub(crate) shapes: Vec<Shape>,
}

#[derive(Clone, Debug)]
pub(crate) enum Shape {
    /// A rectangle: left, top, width, height.
    Rect { at: [f32; 4], ink: Rgb, opacity: f32 },
    /// Lines with round caps.
    Lines { steps: Vec<PathSegment>, pen: Pen },
    /// One line of text, positioned by its baseline.
    Text { at: (f32, f32), anchor: Anchor, size: f32, ink: Rgb, text: String },
}

/// One segment of a path.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum PathSegment {
    /// Starts a new line at this point. Without a following `LineTo`, it is drawn as a dot.
    MoveTo(f32, f32),
    /// Extends the line to this point.
    LineTo(f32, f32),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Pen {
    pub(crate) color: Rgb,
    pub(crate) width: f32,
    /// The dash and gap lengths, or `None` for a solid line.
    pub(crate) dash: Option<[f32; 2]>,
}

/// The horizontal alignment of text relative to its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Anchor {
    Start,
    Middle,
    End,
}

impl Canvas {
    pub(crate) fn fill_rect(&mut self, at: [f32; 4], ink: Rgb, opacity: f32) {
        self.shapes.push(Shape::Rect { at, ink, opacity });
    }

    pub(crate) fn draw_path(&mut self, steps: Vec<PathSegment>, pen: Pen) {
        if !steps.is_empty() {
            self.shapes.push(Shape::Lines { steps, pen });
        }
    }

    pub(crate) fn draw_text(
        &mut self,
        at: (f32, f32),
        anchor: Anchor,
        (size, ink): (f32, Rgb),
        text: impl Into<String>,
    ) {
        self.shapes.push(Shape::Text { at, anchor, size, ink, text: text.into() });
    }
}
