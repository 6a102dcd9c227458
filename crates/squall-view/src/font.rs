//! The font for measuring and rasterizing text. It is embedded in the binary, so that images do not
//! depend on the installed fonts.

use tiny_skia::{Path, PathBuilder};
use ttf_parser::{Face, OutlineBuilder};

use crate::DrawError;
use crate::canvas::Anchor;

pub(crate) struct Font(Face<'static>);

impl Font {
    pub(crate) fn new() -> Result<Self, DrawError> {
        Face::parse(notosans::REGULAR_TTF, 0)
            .map(Self)
            .map_err(|error| DrawError(error.to_string()))
    }

    /// Returns the width of `text` in pixels.
    pub(crate) fn width(&self, text: &str, size: f32) -> f32 {
        text.chars().map(|char| self.glyph_advance(char)).sum::<f32>() * self.scale(size)
    }

    /// Returns the longest prefix of `text` that fits in `width_max`.
    pub(crate) fn truncate_to_width(&self, text: &str, size: f32, width_max: f32) -> String {
        let mut text = text.to_owned();
        while self.width(&text, size) > width_max && text.pop().is_some() {}
        text
    }

    /// Wraps `text` to `width_max`, breaking at spaces where possible.
    pub(crate) fn wrap(&self, text: &str, size: f32, width_max: f32) -> Vec<String> {
        let (mut lines, mut rest) = (Vec::new(), text);
        while !rest.is_empty() {
            let fitting = self.truncate_to_width(rest, size, width_max).len();
            // Take at least one character, however narrow the line is.
            let fitting = fitting.max(rest.chars().next().map_or(0, char::len_utf8));
            let end = if fitting == rest.len() {
                fitting
            } else {
                rest[..fitting].rfind(' ').filter(|at| *at > 0).unwrap_or(fitting)
            };
            lines.push(rest[..end].to_owned());
            rest = rest[end..].trim_start();
        }
        lines
    }

    /// Returns the outline of `text`, or `None` if it has no visible glyphs.
    pub(crate) fn outline(
        &self,
        text: &str,
        (x, y): (f32, f32),
        anchor: Anchor,
        size: f32,
    ) -> Option<Path> {
        let x = match anchor {
            Anchor::Start => x,
            Anchor::Middle => x - self.width(text, size) / 2.0,
            Anchor::End => x - self.width(text, size),
        };
        let mut glyph_path =
            GlyphPath { path: PathBuilder::new(), at: (x, y), scale: self.scale(size) };
        for char in text.chars() {
            self.0.outline_glyph(self.0.glyph_index(char).unwrap_or_default(), &mut glyph_path);
            glyph_path.at.0 += self.glyph_advance(char) * glyph_path.scale;
        }
        glyph_path.path.finish()
    }

    fn scale(&self, size: f32) -> f32 {
        size / f32::from(self.0.units_per_em())
    }

    fn glyph_advance(&self, char: char) -> f32 {
        let glyph = self.0.glyph_index(char).unwrap_or_default();
        f32::from(self.0.glyph_hor_advance(glyph).unwrap_or_default())
    }
}

/// Builds a path from glyph outlines, flipping the font's upward y axis.
struct GlyphPath {
    path: PathBuilder,
    at: (f32, f32),
    scale: f32,
}

impl GlyphPath {
    fn transform_point(&self, x: f32, y: f32) -> (f32, f32) {
        (self.at.0 + x * self.scale, self.at.1 - y * self.scale)
    }
}

impl OutlineBuilder for GlyphPath {
    fn move_to(&mut self, x: f32, y: f32) {
        let (x, y) = self.transform_point(x, y);
        self.path.move_to(x, y);
    }

    fn line_to(&mut self, x: f32, y: f32) {
        let (x, y) = self.transform_point(x, y);
        self.path.line_to(x, y);
    }

    fn quad_to(&mut self, x1: f32, y1: f32, x: f32, y: f32) {
        let ((x1, y1), (x, y)) = (self.transform_point(x1, y1), self.transform_point(x, y));
        self.path.quad_to(x1, y1, x, y);
    }

    fn curve_to(&mut self, x1: f32, y1: f32, x2: f32, y2: f32, x: f32, y: f32) {
        let ((x1, y1), (x2, y2)) = (self.transform_point(x1, y1), self.transform_point(x2, y2));
        let (x, y) = self.transform_point(x, y);
        self.path.cubic_to(x1, y1, x2, y2, x, y);
    }

    fn close(&mut self) {
        self.path.close();
    }
}
