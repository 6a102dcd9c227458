//! PostgreSQL. A transaction's reads and writes are separate statements, so the isolation level
//! alone decides what concurrent transactions see.

mod bank;
mod stream;

use std::cell::Cell;
use std::rc::Rc;

use serde_json::{Value, json};
use squall_config::{Entry, Error};
use squall_node::{Refusal, code};
use squall_terminal::suggestions::unknown_name_message as unknown_name;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Config, NoTls, SimpleQueryMessage};

use self::stream::LimitedStream;
use crate::{
    Client, Pending, Protocol, SendOutcome, Session, Target, indeterminate_error,
    parse_stored_value, refusal, run_key_prefix, to_plain_text, unavailable_error,
    unsupported_error,
};

pub(crate) static POSTGRES: Client = Client {
    name: "postgres",
    port: 5432,
    workloads: &["txn-list-append", "txn-rw-register", "bank"],
    options: &["isolation", "user", "password", "database"],
    configure,
};

const ISOLATION_LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];
const CREATE_TABLE: &str =
    "CREATE TABLE IF NOT EXISTS squall (key text PRIMARY KEY, value text NOT NULL)";

#[derive(Clone)]
struct PostgresProtocol {
    config: Config,
    isolation: String,
    prefix: String,
}

fn configure(options: &Entry) -> Result<Box<dyn Protocol>, Error> {
    let isolation =
        options.text_or("isolation", "serializable")?.to_lowercase().replace(['-', '_'], " ");
    if let Some(entry) =
        options.get("isolation").filter(|_| !ISOLATION_LEVELS.contains(&&*isolation))
    {
        return Err(entry.error(unknown_name("isolation level", &isolation, &ISOLATION_LEVELS)));
    }
    let (mut config, user) = (Config::new(), options.text_or("user", "postgres")?);
    config.dbname(options.text_or("database", &user)?).password(options.text_or("password", "")?);
    config.user(user).application_name("squall");
    Ok(Box::new(PostgresProtocol { config, isolation, prefix: run_key_prefix() }))
}

impl Protocol for PostgresProtocol {
    fn can_find_leader(&self) -> bool {
        true
    }

    fn new_session(&self, target: Target) -> Box<dyn Session> {
        Box::new(Connection {
            postgres: self.clone(),
            target,
            idle_client: None,
            limit_error: Rc::default(),
        })
    }
}

struct Connection {
    postgres: PostgresProtocol,
    target: Target,
    /// A connection that is not in a transaction.
    idle_client: Option<tokio_postgres::Client>,
    /// The cause of the next error, if a response has exceeded a limit.
    limit_error: Rc<Cell<Option<Refusal>>>,
}

fn describe_error(error: &tokio_postgres::Error) -> String {
    error.as_db_error().map_or_else(|| error.to_string(), |error| error.message().to_owned())
}

/// Classifies an error. Unless the server aborted the transaction, `otherwise` decides.
fn classify_error(error: &tokio_postgres::Error, otherwise: fn(String) -> Refusal) -> Refusal {
    let conflicts = [SqlState::T_R_SERIALIZATION_FAILURE, SqlState::T_R_DEADLOCK_DETECTED];
    match error.code() {
        Some(state) if conflicts.contains(state) => {
            refusal(code::TXN_CONFLICT, describe_error(error))
        }
        _ => otherwise(describe_error(error)),
    }
}

fn quote_literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

/// Runs a statement that has no effect until its transaction commits, and returns its first value.
async fn query(client: &tokio_postgres::Client, sql: &str) -> Result<Option<String>, Refusal> {
    let messages = client
        .simple_query(sql)
        .await
        .map_err(|error| classify_error(&error, unavailable_error))?;
    Ok(messages.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        _ => None,
    }))
}

impl Connection {
    async fn connect(&mut self) -> Result<tokio_postgres::Client, Refusal> {
        if let Some(client) = self.idle_client.take().filter(|client| !client.is_closed()) {
            return Ok(client);
        }
        let stream = self.target.connect(self.target.node_address()).await?;
        let stream = LimitedStream::new(stream, Rc::clone(&self.limit_error));
        let opened = self.postgres.config.connect_raw(stream, NoTls).await;
        let (client, connection) =
            opened.map_err(|error| unavailable_error(describe_error(&error)))?;
        tokio::task::spawn_local(connection);
        Ok(client)
    }

    /// Runs a transaction's statements, and returns the fields of its response.
    async fn execute_statements(
        &self,
        client: &tokio_postgres::Client,
        request: &Value,
    ) -> Result<Value, Refusal> {
        query(client, &format!("BEGIN ISOLATION LEVEL {}", self.postgres.isolation)).await?;
        if self.target.workload == "bank" {
            return bank::execute(client, &self.postgres.prefix, request).await;
        }
        let mut steps =
            request["txn"].as_array().ok_or_else(|| unsupported_error(request))?.clone();
        let is_list = self.target.workload == "txn-list-append";
        for step in &mut steps {
            let key =
                quote_literal(&format!("{}:{}", self.postgres.prefix, to_plain_text(&step[1])));
            let value = quote_literal(&step[2].to_string());
            if step[0] == "r" {
                let text =
                    query(client, &format!("SELECT value FROM squall WHERE key = {key}")).await?;
                let text = text.map(|text| if is_list { format!("[{text}]") } else { text });
                step[2] = text.map_or(Value::Null, |text| parse_stored_value(text.as_bytes()));
            } else {
                let before = if is_list { "squall.value || ',' || " } else { "" };
                let sql = format!(
                    "INSERT INTO squall VALUES ({key}, {value}) ON CONFLICT (key) DO UPDATE SET \
                     value = {before}excluded.value"
                );
                query(client, &sql).await?;
            }
        }
        Ok(json!({ "txn": steps }))
    }

    async fn run_transaction(&mut self, request: &Value) -> Result<SendOutcome, Refusal> {
        let client = self.connect().await?;
        let fields = match self.execute_statements(&client, request).await {
            Ok(fields) => fields,
            Err(error) => {
                self.idle_client = client.simple_query("ROLLBACK").await.is_ok().then_some(client);
                return Err(error);
            }
        };
        let committed = client.simple_query("COMMIT").await;
        self.idle_client = Some(client);
        committed.map_err(|error| classify_error(&error, indeterminate_error))?;
        Ok(SendOutcome::Done(fields))
    }

    /// Names the limit that has closed the connection, if one has. The outcome stays the same.
    fn explain(&self, error: Refusal) -> Refusal {
        match self.limit_error.take() {
            Some(cause) => refusal(error.code, cause.text),
            None => error,
        }
    }
}

impl Session for Connection {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async {
            let result = self.run_transaction(request).await;
            result.map_err(|error| self.explain(error))
        })
    }

    /// Creates the table. A standby gets it from its primary.
    fn prepare(&mut self) -> Pending<'_, ()> {
        Box::pin(async {
            if self.is_leader().await? {
                let client = self.connect().await?;
                query(&client, CREATE_TABLE).await?;
                if self.target.workload == "bank" {
                    bank::open_accounts(&client, &self.postgres.prefix).await?;
                }
            }
            Ok(())
        })
    }

    fn is_leader(&mut self) -> Pending<'_, bool> {
        Box::pin(async {
            let client = self.connect().await.map_err(|error| self.explain(error))?;
            let is_standby = query(&client, "SELECT pg_is_in_recovery()").await;
            let is_standby = is_standby.map_err(|error| self.explain(error))?;
            self.idle_client = Some(client);
            Ok(is_standby.as_deref() != Some("t"))
        })
    }
}
