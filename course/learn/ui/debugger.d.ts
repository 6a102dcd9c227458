// The types of `debugger.js`, which `squall-page` provides.

export * from "../../../crates/squall-page/ui/debugger/main.js";
export * from "../../../crates/squall-page/ui/debugger/protocol.js";
export * from "../../../crates/squall-page/ui/debugger/types.js";
