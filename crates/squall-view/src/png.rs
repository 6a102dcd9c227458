//! Renders a [`Canvas`] as PNG.

use squall_history::escape_for_display;
use tiny_skia::{
    Color, FillRule, LineCap, LineJoin, Paint, PathBuilder, Pixmap, Rect, Stroke, StrokeDash,
    Transform,
};

use crate::DrawError;
use crate::canvas::{Canvas, PathSegment, Pen, Shape};
use crate::color::{BACKGROUND, Rgb};
use crate::font::Font;

/// Returns the contents of the PNG file.
pub(crate) fn write(sheet: &Canvas) -> Result<Vec<u8>, DrawError> {
    let (width, height) = sheet.size;
    let mut pixels = Pixmap::new(width.into(), height.into())
        .ok_or_else(|| DrawError(format!("invalid image size {width}x{height}")))?;
    pixels.fill(Color::from_rgba8(BACKGROUND.0, BACKGROUND.1, BACKGROUND.2, 255));
    let font = Font::new()?;
    for shape in &sheet.shapes {
        draw_shape(shape, &font, &mut pixels);
    }
    encode(&pixels).map_err(|error| DrawError(error.to_string()))
}

/// Encodes the pixels. They are opaque, so their premultiplied colors need no conversion.
fn encode(pixels: &Pixmap) -> Result<Vec<u8>, png::EncodingError> {
    let mut bytes = Vec::new();
    let mut encoder = png::Encoder::new(&mut bytes, pixels.width(), pixels.height());
    encoder.set_color(png::ColorType::Rgba);
    encoder.set_compression(png::Compression::Fast);
    // By default, the encoder tries every filter on each row, which takes longer than the drawing.
    encoder.set_filter(png::Filter::Paeth);

    let mut writer = encoder.write_header()?;
    writer.write_image_data(pixels.data())?;
    writer.finish()?;
    Ok(bytes)
}

/// Draws one shape. Empty shapes are skipped, as in SVG.
fn draw_shape(shape: &Shape, font: &Font, pixels: &mut Pixmap) {
    let still = Transform::identity();
    match shape {
        Shape::Rect { at: [x, y, width, height], ink, opacity } => {
            if let Some(area) = Rect::from_xywh(*x, *y, *width, *height) {
                pixels.fill_rect(area, &to_paint(*ink, *opacity), still, None);
            }
        }
        Shape::Lines { steps, pen } => {
            let mut path = PathBuilder::new();
            for (at, step) in steps.iter().enumerate() {
                match *step {
                    PathSegment::MoveTo(x, y) => {
                        path.move_to(x, y);
                        if !matches!(steps.get(at + 1), Some(PathSegment::LineTo(..))) {
                            path.line_to(x, y);
                        }
                    }
                    PathSegment::LineTo(x, y) => path.line_to(x, y),
                }
            }
            if let Some(path) = path.finish() {
                pixels.stroke_path(&path, &to_paint(pen.color, 1.0), &to_stroke(*pen), still, None);
            }
        }
        Shape::Text { at, anchor, size, ink, text } => {
            if let Some(path) = font.outline(&escape_for_display(text), *at, *anchor, *size) {
                pixels.fill_path(&path, &to_paint(*ink, 1.0), FillRule::Winding, still, None);
            }
        }
    }
}

fn to_paint(Rgb(red, green, blue): Rgb, opacity: f32) -> Paint<'static> {
    let mut paint = Paint::default();
    paint.set_color_rgba8(red, green, blue, 255);
    if let tiny_skia::Shader::SolidColor(color) = &mut paint.shader {
        color.apply_opacity(opacity);
    }
    paint
}

fn to_stroke(pen: Pen) -> Stroke {
    Stroke {
        width: pen.width,
        line_cap: LineCap::Round,
        line_join: LineJoin::Round,
        dash: pen.dash.and_then(|dash| StrokeDash::new(dash.to_vec(), 0.0)),
        ..Stroke::default()
    }
}
