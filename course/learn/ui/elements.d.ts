// The types of `elements.js`, which `squall-page` provides.

export * from "../../../crates/squall-page/ui/debugger/elements.js";
