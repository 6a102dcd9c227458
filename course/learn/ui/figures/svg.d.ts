// The types of `svg.js`, which `bundle.rs` takes from `squall-page`.

export * from "../../../../crates/squall-page/ui/drawing/svg.js";
