//! Your first node. It says hello when it is started, and answers nothing else yet.

use std::error::Error;
use std::io::stdin;

use serde_json::{Value, json};

fn main() -> Result<(), Box<dyn Error>> {
    let mut name = Value::Null; // who this node is: the first message tells it

    // One line, one message.
    for line in stdin().lines() {
        let message: Value = serde_json::from_str(&line?)?;
        let body = &message["body"];

        if body["type"] == "init" {
            name.clone_from(&body["node_id"]);
            let answer = json!({ "type": "init_ok", "in_reply_to": body["msg_id"] });
            send(&name, &message["src"], answer);
        }
    }
    Ok(())
}

/// Every line on stdout is a message. Notes for yourself: `eprintln!(…)`
fn send(src: &Value, dest: &Value, body: Value) {
    println!("{}", json!({ "src": src, "dest": dest, "body": body }));
}
