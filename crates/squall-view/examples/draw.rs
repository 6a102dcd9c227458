//! Redraws the diagrams of a saved run: `cargo run -p squall-view --example draw -- store/latest`.

use std::error::Error;
use std::fs::{self, File};
use std::io::BufReader;
use std::path::PathBuf;

use squall_history::formats::edn;
use squall_view::{PICTURES, Run};

fn main() -> Result<(), Box<dyn Error>> {
    let dir = PathBuf::from(std::env::args().nth(1).ok_or("expected the path of a saved run")?);
    let history = edn::read(&fs::read(dir.join("history.edn"))?)?.history;
    let run = Run::read(&history, BufReader::new(File::open(dir.join("trace.jsonl"))?), drop)?;
    for picture in PICTURES {
        fs::write(dir.join(picture.file), picture.draw(&run)?)?;
    }
    Ok(())
}
