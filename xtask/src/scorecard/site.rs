//! The size and the speed of the course in a browser.

use serde_json::Value;

use super::benchmark::{Benchmark, last_json_line};
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::measure::{Program, ScratchDir, build_release_binary};
use crate::{Error, root, site};

const SLOWDOWN: Target = Target::at_most(1.5, "x");

pub(super) const TOPIC: Topic = Topic {
    name: "site",
    title: "The course in a browser",
    method: "Sizes are after gzip. A lesson's text includes its images, the style sheets and the \
             script of a plain page. A check earns three stars for the sample solution, once in \
             Chromium and once with `squall learn check`. Its CPU time includes all processes, \
             but not the loading of squall and the interpreter. The native TypeScript check needs \
             Node.js 26 or newer.",
    rows: &[
        row("largest lesson text", Target::at_most(200.0, "kB"), |it| SITE.figure(it, "/text_kb")),
        row("squall's module", Target::at_most(6.0, "MB"), |it| SITE.figure(it, "/module_mb")),
        row("CPU time of lesson 7 in Python", SLOWDOWN, |it| slowdown(it, "python/07")),
        row("CPU time of lesson 14 in Python", SLOWDOWN, |it| slowdown(it, "python/14")),
        row("CPU time of lesson 22 in Python", SLOWDOWN, |it| slowdown(it, "python/22")),
        row("CPU time of lesson 7 in TypeScript", SLOWDOWN, |it| slowdown(it, "typescript/07")),
        row("CPU time of lesson 14 in TypeScript", SLOWDOWN, |it| slowdown(it, "typescript/14")),
        row("CPU time of lesson 22 in TypeScript", SLOWDOWN, |it| slowdown(it, "typescript/22")),
    ],
};

static SITE: Benchmark = Benchmark::new(measure);

fn measure(_: Effort) -> Result<Value, Error> {
    let squall = build_release_binary()?;
    let dir = ScratchDir::new("site")?;
    let bin = Some(squall.clone());
    site::build(&site::Options { out: dir.path().into(), quick: true, bin, packages: None })?;

    let script = Program::new("node").args([root().join("site/tests/measure.js")]);
    last_json_line(script.env("SQUALL_SITE", dir.path()).env("SQUALL_BIN", squall))
}

fn slowdown(effort: Effort, check: &str) -> Result<Figure, Error> {
    SITE.ratio(effort, [&format!("/{check}/browser"), &format!("/{check}/native")], "native", "s")
}
