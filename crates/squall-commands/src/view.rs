//! The `squall view` command, which shows a saved run in a browser or exports it as a single file.

use std::fs;
use std::path::Path;

use crate::cli::ViewArgs;
use crate::runs;
use crate::saved::Kept;
use squall_page::{Handle, Port, assets, open};
use squall_terminal::exit::Failure;
use squall_terminal::out::say;
use squall_terminal::stop;

/// Serves a run until the user stops the program, or exports it to a file.
pub fn run(args: &ViewArgs) -> Result<u8, Failure> {
    let folder = runs::find(Path::new(&args.store), &args.run)?;
    if let Some(file) = &args.out {
        let whole = assets::whole(&Kept::read(&folder)?.json())?;
        fs::write(file, &whole)
            .map_err(|error| Failure::cannot_create(format!("{}: {error}", file.display())))?;
        let size = squall_history::grouped(whole.len() as u64 / 1_000);
        return say(&format!("wrote {} ({size} kB), which opens in any browser", file.display()))
            .map(|()| 0);
    }
    let source = Handle::start(move || Kept::read(&folder))?;
    let address = open(args.page.map_or(Port::Usual, Port::Exactly), source)?;
    say(&format!("{address} shows the run; press Ctrl-C to stop"))?;
    stop::wait();
    Ok(0)
}
