//! Renders a [`Canvas`] as SVG.

use std::fmt::{self, Write};

use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Shape};
use crate::text::EscapedText;

/// A length that is displayed to a tenth of a pixel, without trailing zeros.
pub(crate) struct Px(pub(crate) f32);

impl fmt::Display for Px {
    #[allow(clippy::cast_possible_truncation, reason = "no picture is that large")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenths = (f64::from(self.0) * 10.0).round_ties_even() as i64;
        let sign = if tenths < 0 { "-" } else { "" };
        match (tenths.unsigned_abs() / 10, tenths.unsigned_abs() % 10) {
            (whole, 0) => write!(f, "{sign}{whole}"),
            (whole, tenth) => write!(f, "{sign}{whole}.{tenth}"),
        }
    }
}

/// Returns the contents of the SVG file.
pub(crate) fn render(sheet: &Canvas) -> Result<Vec<u8>, DrawError> {
    let mut out = String::new();
    write_document(sheet, &mut out).map_err(|error| DrawError(error.to_string()))?;
    Ok(out.into_bytes())
}

fn write_document(sheet: &Canvas, out: &mut String) -> fmt::Result {
    let (width, height) = sheet.size;
    let title = EscapedText(&sheet.title);
    writeln!(
        out,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" role=\"img\" fill=\"none\" stroke-linecap=\"round\" \
         stroke-linejoin=\"round\" font-family=\"Noto Sans, system-ui, sans-serif\">\n\
         <title>{title}</title>\n<rect width=\"{width}\" height=\"{height}\" fill=\"#fff\"/>"
    )?;
    for shape in &sheet.shapes {
        write_shape(shape, out)?;
    }
    out.write_str("</svg>\n")
}

fn write_shape(shape: &Shape, out: &mut String) -> fmt::Result {
    match shape {
        Shape::Rect { at: [x, y, width, height], ink, opacity } => {
            let ([x, y], [width, height]) = ([Px(*x), Px(*y)], [Px(*width), Px(*height)]);
            write!(out, "<rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\"")?;
            writeln!(out, " fill=\"{ink}\" fill-opacity=\"{opacity}\"/>")
        }
        Shape::Lines { steps, pen } => {
            write!(out, "<path stroke=\"{}\" stroke-width=\"{}\"", pen.color, Px(pen.width))?;
            if let Some([dash, gap]) = pen.dash {
                write!(out, " stroke-dasharray=\"{} {}\"", Px(dash), Px(gap))?;
            }
            out.write_str(" d=\"")?;
            for (at, step) in steps.iter().enumerate() {
                let is_dot = !matches!(steps.get(at + 1), Some(PathSegment::LineTo(..)));
                match step {
                    PathSegment::MoveTo(x, y) if is_dot => write!(out, "M{} {}h0", Px(*x), Px(*y))?,
                    PathSegment::MoveTo(x, y) => write!(out, "M{} {}", Px(*x), Px(*y))?,
                    PathSegment::LineTo(x, y) => write!(out, "L{} {}", Px(*x), Px(*y))?,
                }
            }
            out.write_str("\"/>\n")
        }
        Shape::Text { at: (x, y), anchor, size, ink, text } => {
            let (x, y, size) = (Px(*x), Px(*y), Px(*size));
            let anchor = match anchor {
                Anchor::Start => "",
                Anchor::Middle => " text-anchor=\"middle\"",
                Anchor::End => " text-anchor=\"end\"",
            };
            write!(out, "<text x=\"{x}\" y=\"{y}\" font-size=\"{size}\" fill=\"{ink}\"{anchor}>")?;
            writeln!(out, "{}</text>", EscapedText(text))
        }
    }
}
