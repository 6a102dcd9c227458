//! `squall test --seeds A..B --double`: checks only that runs are deterministic.

use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{StatusLine, print_stdout};
use squall_terminal::stop;
use squall_workbench::{RunVerdict, sweep_plans_twice};

use super::{SAVED_MAX, TestRequest, json_start_line};

/// Runs every seed twice and compares the two runs event by event.
pub(super) fn run(request: &TestRequest) -> Result<u8, Failure> {
    let seeds = request.seeds.clone().unwrap_or(0..0);
    let total = seeds.end - seeds.start;
    if request.is_json {
        print_stdout(&json_start_line(request, &seeds))?;
    }
    let (mut done, mut different) = (0_u64, Vec::new());
    let mut status = StatusLine::new();
    sweep_plans_twice(
        &|seed| request.generate_plan(seed),
        seeds,
        request.jobs,
        stop::flag(),
        |seed, ended| {
            done += 1;
            if let Err(divergence) = ended {
                different.push((seed, divergence));
            }
            if done.is_multiple_of(50) {
                status.set(&format!("{done} of {total} seeds run twice"));
            }
        },
    )?;
    status.clear();
    let (count, is_cut) = (different.len(), done < total);
    let exit = match (is_cut, count) {
        (true, _) => INTERRUPTED,
        (false, 0) => 0,
        (false, _) => 1,
    };
    let mut text = String::new();
    for (seed, divergence) in different.iter().take(SAVED_MAX) {
        if request.is_json {
            let line = serde_json::json!({
                "v": 1, "type": "node_error", "code": "SQ08", "seed": format!("0x{seed:x}"),
                "event": divergence.event, "what": divergence.to_string(),
            });
            text.push_str(&format!("{line}\n"));
        } else {
            text.push_str(&format!("SQ08 seed 0x{seed:x}: {divergence}\n"));
        }
    }
    if request.is_json {
        let verdict = if count > 0 { RunVerdict::Broken } else { RunVerdict::Held };
        let verdict = if is_cut && count == 0 { RunVerdict::Unknown } else { verdict };
        let line = serde_json::json!({
            "v": 1, "type": "verdict", "verb": "test", "verdict": verdict.as_str(), "exit": exit,
            "workload": request.settings.workload.name,
            "double_runs": { "asked": total, "tried": done, "differed": count },
        });
        text.push_str(&line.to_string());
    } else if is_cut {
        text.push_str(&format!(
            "{count} of {done} seeds differed when run twice; interrupted before the remaining {}",
            total - done
        ));
    } else {
        text.push_str(&format!("{count} of {total} seeds differed when run twice"));
        text.push_str("; --double does not check guarantees");
    }
    print_stdout(&text).map(|()| exit)
}
