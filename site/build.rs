//! Passes the module's settings to Emscripten's linker.

const LINKER_ARGS: &[&str] = &[
    "-O1",
    "-Wl,--compress-relocations,--strip-all",
    "-g0",
    "-sMODULARIZE",
    "-sEXPORT_ES6",
    "-sENVIRONMENT=web,worker",
    // The pages' content security policy forbids `eval`.
    "-sDYNAMIC_EXECUTION=0",
    "-sALLOW_MEMORY_GROWTH",
    "-sSTACK_SIZE=8MB",
    "-sASSERTIONS=0",
    // Rust's standard library refers to functions for processes, which are never called.
    "-sERROR_ON_UNDEFINED_SYMBOLS=0",
    "-sEXPORTED_FUNCTIONS=_main,_handle_request",
    "-sEXPORTED_RUNTIME_METHODS=FS,ENV",
];

fn main() {
    println!("cargo::rerun-if-changed=src/imports.js");
    println!("cargo::rustc-link-arg=--js-library={}/src/imports.js", env!("CARGO_MANIFEST_DIR"));
    for arg in LINKER_ARGS {
        println!("cargo::rustc-link-arg={arg}");
    }
}
