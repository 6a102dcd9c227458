//! The clients of `bank`. Half of their requests are transfers, and the rest read all accounts.

use serde_json::{Map, Value, json};
use squall_node::Random;
use squall_workload::{
    Body, Function, Machine, ProbeRequests, Request, Turn, Workload, typed_field,
};

use super::ledger::{ACCOUNTS, OPENING_BALANCE};

/// The largest amount of a transfer.
const AMOUNT_MAX: u64 = 20;

pub(super) static BANK: Workload = Workload {
    name: "bank",
    help: "transfers between accounts neither create nor destroy money",
    functions: &[
        Function { name: "transfer", is_idempotent: false },
        Function { name: "read", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: true,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(BankClients),
    check: super::check::check,
    figures: &[],
    options: &[],
    promise: "the balances always add up to the same total, and reflect every transfer",
    rpcs: "transfer {\"from\":int,\"to\":int,\"amount\":int} -> transfer_ok, or error 22 if the \
           balance would become negative; read -> read_ok {\"balances\":[int]}: accounts 0 to 7 \
           in order, which each start with 100",
};

#[derive(Clone)]
struct BankClients;

fn transfer_request(from: u64, to: u64, amount: u64) -> Request {
    let accounts = u64::from(ACCOUNTS);
    let fields = json!({ "from": from % accounts, "to": to % accounts, "amount": amount });
    Request::from_map("transfer", &fields)
}

impl Machine for BankClients {
    fn next(&mut self, _at: Turn, random: &mut Random) -> Option<Request> {
        let (from, distance) = (random.below(ACCOUNTS.into()), random.range(1..ACCOUNTS.into()));
        Some(match random.below(2) {
            0 => Request::without_fields("read"),
            _ => transfer_request(from, from + distance, 1 + random.below(AMOUNT_MAX)),
        })
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(Request::without_fields("read"))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "transfer" {
            return reply.deny_unknown_keys(&[]).map(|()| request.value.clone());
        }
        let mut balances: Vec<Option<i64>> = typed_field(reply, "balances", "a list of integers")?;
        reply.deny_unknown_keys(&["balances"])?;
        balances.resize(balances.len().max(ACCOUNTS.into()), None);
        let accounts = balances.iter().enumerate().map(|(at, it)| (at.to_string(), json!(it)));
        Ok(Value::from(accounts.collect::<Map<_, _>>()).to_string())
    }

    fn may_repeat(&self, f: &str) -> bool {
        f == "read"
    }

    fn is_result(&self, f: &str, error: &str) -> bool {
        f == "transfer" && matches!(error, "precondition-failed" | "txn-conflict" | "abort")
    }

    fn probes(&self) -> Option<ProbeRequests> {
        let has_data = |reply: &Value| {
            reply["balances"].as_array().into_iter().flatten().any(|it| *it != OPENING_BALANCE)
        };
        let read = |_| Request::without_fields("read");
        // With different amounts, the transfers around the ring of accounts cannot cancel out.
        let transfer = |key| transfer_request(key, key + 1, 1 + key % 16);
        let probes = ProbeRequests::new([read(0)], has_data, transfer);
        Some(
            probes
                .with_read_backs(read, |_, before, after| before["balances"] != after["balances"]),
        )
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(Self)
    }
}
