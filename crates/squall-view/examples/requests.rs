//! Prints the request of each line of a run's activity, for `benches/attribution`. Its arguments
//! are a `trace.jsonl` and an `activity.jsonl`.

use std::error::Error;
use std::fmt::Write as _;
use std::fs;
use std::io::{self, Write as _};

fn main() -> Result<(), Box<dyn Error>> {
    let [_, trace, activity] = &Vec::from_iter(std::env::args())[..] else {
        return Err("expected the paths of a trace and of its activity".into());
    };
    let requests = squall_view::find_requests(&fs::read(trace)?, &fs::read(activity)?);

    let to_json = |index: Option<u64>| index.map_or("null".to_owned(), |index| index.to_string());
    let mut text = String::new();
    for [certain, likely] in requests.into_iter().map(|pair| pair.map(to_json)) {
        writeln!(text, r#"{{"certain": {certain}, "likely": {likely}}}"#)?;
    }
    Ok(io::stdout().write_all(text.as_bytes())?)
}
