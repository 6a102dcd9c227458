//! Programs that make no system call for a while. The tests compile this file by itself.

use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

static IS_SET: AtomicBool = AtomicBool::new(false);
const DELAY: Duration = Duration::from_millis(3);

fn recurse(depth: u64) -> u64 {
    if black_box(true) { recurse(depth + 1) + black_box(1) } else { depth }
}

fn main() {
    let begun = Instant::now();
    thread::spawn(|| {
        thread::sleep(DELAY);
        IS_SET.store(true, Ordering::SeqCst);
    });
    match std::env::args().nth(1).as_deref() {
        Some("spin") => while !IS_SET.load(Ordering::SeqCst) {},
        Some("spin-lock") => while !IS_SET.swap(false, Ordering::SeqCst) {},
        Some("poll-clock") => while begun.elapsed() < 2 * DELAY {},
        // A long computation is not a spin, and takes no time.
        Some("counter") => {
            println!("{}", (0..5_000_000_u64).map(black_box).sum::<u64>());
            thread::sleep(DELAY);
        }
        _ => println!("{}", recurse(0)),
    }
    println!("{:?}", begun.elapsed());
}
