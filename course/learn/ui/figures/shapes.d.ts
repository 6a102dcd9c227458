// The types of `shapes.js`, which `bundle.rs` takes from `squall-page`.

export * from "../../../../crates/squall-page/ui/drawing/shapes.js";
