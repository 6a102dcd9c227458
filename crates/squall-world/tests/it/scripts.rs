//! Runs `tests/world/*`. The first lines of each script explain what it demonstrates and why.
//!
//! ```text
//! cluster nodes=3 latency=100 sync=4 rule=off seed=7    times in ms
//! say put 7 at=10 node=1
//! cut n0,n1 n2 at=50 for=100                     partition into two groups
//! deaf n1 n0 at=50 for=100                       drop messages from n0 to n1
//! kill n1 at=20 for=10 power=yes
//! kill n1 sent=vote_ok nth=2 for=10              right after the second vote_ok is sent
//! lose vote n0 n1 k=0                            drop one message
//! run end=300 from=40                            print the transcript, starting at `from`
//! ```
//!
//! `UPDATE_GOLDENFILES=1 cargo test -p squall-world --test it` regenerates the expected output.

use std::error::Error;
use std::path::Path;

use goldenscript::{ArgumentConsumer, Command, Context};
use serde_json::{Value, json};

use crate::fixture::{Scenario, scripted_request};
use crate::transcript::transcript;

#[test]
fn scripts_produce_their_expected_output() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/world");
    let mut scripts: Vec<_> = std::fs::read_dir(dir).unwrap().map(|f| f.unwrap().path()).collect();
    scripts.sort();
    assert!(scripts.len() >= 5, "only {} scripts", scripts.len());
    for script in scripts {
        goldenscript::run(&mut Runner::default(), &script).unwrap();
    }
}

#[derive(Default)]
struct Runner(Scenario);

type Args<'a> = ArgumentConsumer<'a>;

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &Context) -> Result<String, Box<dyn Error>> {
        let mut args = command.consume_args();
        let said = match command.name.as_str() {
            "cluster" => self.configure_cluster(&mut args),
            "say" => self.add_request(&mut args),
            "cut" => self.add_partition(&mut args),
            "deaf" => self.add_one_way_partition(&mut args),
            "kill" => self.add_kill(&mut args),
            "lose" => self.add_drop_edit(&mut args),
            "run" => return self.run_scenario(&mut args),
            other => Err(format!("there is no command {other}").into()),
        };
        said?;
        args.reject_next()?;
        Ok(String::new())
    }
}

impl Runner {
    fn configure_cluster(&mut self, args: &mut Args<'_>) -> Result<(), Box<dyn Error>> {
        self.0.seed = parse_number(args, "seed")?.unwrap_or(1);
        self.0.nodes = usize::try_from(parse_number(args, "nodes")?.unwrap_or(2))?;
        self.0.latency_us = 1_000 * parse_number(args, "latency")?.unwrap_or(0);
        self.0.sync_us = [1_000 * parse_number(args, "sync")?.unwrap_or(4); 2];
        self.0.read_us = [1_000 * parse_number(args, "read")?.unwrap_or(0); 2];
        self.0.rules.release_before_sync = args.take_key("rule") == Some("off");
        Ok(())
    }

    fn add_request(&mut self, args: &mut Args<'_>) -> Result<(), Box<dyn Error>> {
        let name = args.next_pos().ok_or("say what?")?;
        let n = args.next_pos().unwrap_or("0").parse()?;
        let node = usize::try_from(parse_number(args, "node")?.unwrap_or(0))?;
        self.0.requests.push(scripted_request(
            parse_number(args, "at")?.unwrap_or(0),
            node,
            name,
            n,
        ));
        Ok(())
    }

    fn add_partition(&mut self, args: &mut Args<'_>) -> Result<(), Box<dyn Error>> {
        let groups = [parse_names(args)?, parse_names(args)?];
        self.add_fault(args, json!({ "do": "partition", "kind": "groups", "groups": groups }))
    }

    fn add_one_way_partition(&mut self, args: &mut Args<'_>) -> Result<(), Box<dyn Error>> {
        let deaf = args.next_pos().ok_or("who?")?.to_owned();
        let blocked = json!({ deaf: parse_names(args)? });
        self.add_fault(
            args,
            json!({ "do": "partition-one-way", "kind": "one", "blocked": blocked }),
        )
    }

    fn add_kill(&mut self, args: &mut Args<'_>) -> Result<(), Box<dyn Error>> {
        let power = args.take_key("power") == Some("yes");
        let nodes = parse_names(args)?;
        self.add_fault(args, json!({ "do": "kill", "kind": "one", "nodes": nodes, "power": power }))
    }

    fn add_drop_edit(&mut self, args: &mut Args<'_>) -> Result<(), Box<dyn Error>> {
        let mut word = || args.next_pos().map(str::to_owned).ok_or("NAME FROM TO");
        let (name, from, to) = (word()?, word()?, word()?);
        let k = parse_number(args, "k")?.unwrap_or(0);
        self.0.edits.push(json!({ "drop": { "from": from, "to": to, "name": name, "k": k } }));
        Ok(())
    }

    fn add_fault(&mut self, args: &mut Args<'_>, mut event: Value) -> Result<(), Box<dyn Error>> {
        event["id"] = json!(self.0.events.len() + 1);
        if let Some(name) = args.take_key("sent") {
            event["when"] = json!({ "sent": name, "nth": parse_number(args, "nth")?.unwrap_or(1) });
        } else {
            event["at_us"] = json!(1_000 * parse_number(args, "at")?.unwrap_or(0));
        }
        event["for_us"] = json!(1_000 * parse_number(args, "for")?.ok_or("for how long?")?);
        self.0.events.push(event);
        Ok(())
    }

    fn run_scenario(&mut self, args: &mut Args<'_>) -> Result<String, Box<dyn Error>> {
        self.0.end_us = 1_000 * parse_number(args, "end")?.unwrap_or(1_000);
        let from = 1_000_000 * parse_number(args, "from")?.unwrap_or(0);
        args.reject_next()?;
        let mut lines = self.0.run().trace_lines();
        // Earlier lines are hidden rather than removed, because later lines refer to them.
        for line in lines.iter_mut().filter(|line| line["t"].as_u64() < Some(from)) {
            line["k"] = json!("untold");
        }
        Ok(transcript(&lines))
    }
}

fn parse_names(args: &mut Args<'_>) -> Result<Vec<String>, Box<dyn Error>> {
    let names = args.next_pos().ok_or("which nodes?")?;
    Ok(names.split(',').map(str::to_owned).collect())
}

fn parse_number(args: &mut Args<'_>, key: &str) -> Result<Option<u64>, Box<dyn Error>> {
    Ok(args.take_key(key).map(str::parse).transpose()?)
}
