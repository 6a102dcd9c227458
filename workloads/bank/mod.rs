//! `bank`: transfers between accounts neither create nor destroy money. It tests only real servers.

mod check;
mod client;
mod ledger;

use squall_history::Value;
use squall_workload::Descriptor;
use squall_workload::wording::{format_field, format_list};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    checker: Some("bank"),
    wording: describe_operation,
    ..Descriptor::new(&client::BANK, &[])
};

fn describe_operation(f: &str, value: &Value) -> Option<String> {
    if f == "read" {
        let balances: Vec<_> = value.as_pairs()?.into_iter().map(|(_, it)| it.clone()).collect();
        return Some(format!("read the balances {}", format_list(&balances)));
    }
    let [amount, from, to] = ["amount", "from", "to"].map(|name| format_field(value, name));
    Some(format!("moved {} from account {} to account {}", amount?, from?, to?))
}
