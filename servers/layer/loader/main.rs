//! The loader as an executable: its entry point, and what the C library would otherwise provide.

#![no_std]
#![no_main]

extern crate alloc;

#[path = "mod.rs"]
mod loader;

#[global_allocator]
static ALLOCATOR: loader::SharedHeap = loader::SharedHeap;

#[panic_handler]
fn panic(info: &core::panic::PanicInfo<'_>) -> ! {
    loader::die(&alloc::format!("made the layer fail: {info}"))
}

#[cfg(target_arch = "aarch64")]
core::arch::global_asm!(include_str!("arch/aarch64/runtime.s"), start = sym loader::start);
#[cfg(target_arch = "x86_64")]
core::arch::global_asm!(include_str!("arch/x86_64/runtime.s"), start = sym loader::start);
