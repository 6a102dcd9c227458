//! The statements of the `bank` workload. As in many applications, a transfer reads the balances,
//! computes new ones, and writes them back without locking the rows first.

use serde_json::{Value, json};
use squall_collections::sort;
use squall_node::{Refusal, code};
use tokio_postgres::Client;

use super::{query, quote_literal};
use crate::{refusal, request_type, unavailable_error, unsupported_error};

const ACCOUNTS: i64 = 8;
const OPENING_BALANCE: i64 = 100;

fn account_key(prefix: &str, account: i64) -> String {
    quote_literal(&format!("{prefix}:account:{account}"))
}

pub(super) async fn open_accounts(client: &Client, prefix: &str) -> Result<(), Refusal> {
    let rows =
        (0..ACCOUNTS).map(|it| format!("({}, '{OPENING_BALANCE}')", account_key(prefix, it)));
    let rows = rows.collect::<Vec<_>>().join(", ");
    query(client, &format!("INSERT INTO squall VALUES {rows} ON CONFLICT DO NOTHING"))
        .await
        .map(drop)
}

async fn read_balance(client: &Client, prefix: &str, account: i64) -> Result<Option<i64>, Refusal> {
    let sql = format!("SELECT value FROM squall WHERE key = {}", account_key(prefix, account));
    Ok(query(client, &sql).await?.and_then(|text| text.parse().ok()))
}

/// Executes a request inside an open transaction.
pub(super) async fn execute(
    client: &Client,
    prefix: &str,
    request: &Value,
) -> Result<Value, Refusal> {
    if request_type(request) == "read" {
        let mut balances = Vec::new();
        for account in 0..ACCOUNTS {
            balances.push(read_balance(client, prefix, account).await?);
        }
        return Ok(json!({ "balances": balances }));
    }
    let fields = ["from", "to", "amount"].map(|name| request[name].as_i64());
    let [Some(from), Some(to), Some(amount)] = fields else {
        return Err(unsupported_error(request));
    };
    let mut updates = Vec::new();
    for (account, change) in [(from, -amount), (to, amount)] {
        let missing = || unavailable_error(format!("account {account} does not exist"));
        let balance = read_balance(client, prefix, account).await?.ok_or_else(missing)? + change;
        if balance < 0 {
            return Err(refusal(code::PRECONDITION_FAILED, "insufficient funds"));
        }
        updates.push((account_key(prefix, account), balance));
    }
    // A fixed order prevents deadlocks.
    sort::ascending(&mut updates);
    for (key, balance) in updates {
        query(client, &format!("UPDATE squall SET value = '{balance}' WHERE key = {key}")).await?;
    }
    Ok(Value::Null)
}
