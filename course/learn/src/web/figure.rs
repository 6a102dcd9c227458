//! The element from which `ui/figures/` builds a live figure.

use maud::{Html, html};
use serde_json::json;
use squall_terminal::exit::Failure;

use super::Site;
use crate::figures::{Figure, FigureRun};

/// Renders a `figure` block, or the reason why it is invalid.
pub(super) fn render(block: &str, site: Site<'_>) -> Html {
    try_render(block, site).unwrap_or_else(|failure| html! { p.notice { (failure.text()) } })
}

fn try_render(block: &str, site: Site<'_>) -> Result<Html, Failure> {
    let figure = Figure::from_block(block)?;
    let solution = figure.solution_controls()?;

    // The embedded run lets a page draw the figure before its engine has loaded. Without an engine,
    // it is a recording of the solution.
    let controls = if site.engine().is_some() { &figure.initial_controls() } else { &solution };
    let run = FigureRun::replay(&figure, controls)?.to_json()?;
    let data = format!(
        r#"{{"figure":{},"solution":{},"controls":{},"run":{run}}}"#,
        json!(figure),
        json!(solution),
        json!(controls)
    );

    Ok(html! {
        figure.live id={ "figure-" (figure.name) } {
            figcaption { strong { "Goal: " } (figure.goal) }
            p.in-terminal { "In a terminal: " code { (figure.command()) } }
            script type="application/json" {
                (Html::from_already_escaped(data.replace('<', "\\u003c")))
            }
        }
    })
}
