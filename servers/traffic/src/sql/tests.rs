use squall_node::Random;

use super::Dialect::{Mysql, Postgres};
use super::{Dialect, Field, Lock, Query, Rows, Secrecy, Statement, Value};
use crate::CallKind;

fn query(sql: &str, dialect: Dialect) -> Query {
    Query::new(sql, dialect, &["'1007'".to_owned(), "'hunter2'".to_owned()])
}

/// Returns the verb, the tables, the assignments and the conditions of each statement.
fn outline(sql: &str, dialect: Dialect) -> String {
    let field = |Field { column, value }: &Field| match value {
        Value::Literal(text) => format!("{column}={text}"),
        Value::Relative => format!("{column}+"),
        Value::Unknown => format!("{column}?"),
    };
    let describe = |it: &Statement| {
        let [set, filter] = [&it.assignments, &it.conditions]
            .map(|it| Vec::from_iter(it.iter().map(field)).join(" "));
        format!("{:?} {} [{set}] [{filter}]", it.verb, it.tables.join(" "))
    };
    Vec::from_iter(query(sql, dialect).statements.iter().map(describe)).join("; ")
}

#[test]
fn statements_have_their_tables_and_values() {
    for (sql, expected) in [
        (
            r#"UPDATE "s"."T" SET n = ("T".n + 1) WHERE ("T".id = $1::int)"#,
            "Update t [n+] [id=1007]",
        ),
        (
            "INSERT INTO t (a, b) VALUES (-1, 'it''s'), (f(1, 2), NULL)",
            "Insert t [a=-1 b=it's a? b=NULL] []",
        ),
        (
            "INSERT INTO t VALUES (1) ON CONFLICT (a) DO UPDATE SET n = excluded.n",
            "Insert t [=1 n?] []",
        ),
        ("DELETE FROM t USING u WHERE a IN (1, 2) AND b < 3", "Delete t u [] [a=1 a=2 b?]"),
        ("SELECT 1 FROM t WHERE a = 1 AND b = 2 OR c = 3", "Select t [] [a? b? c?]"),
        ("SELECT 1 FROM t WHERE NOT a = 1 AND (b = 2 OR c = 3)", "Select t [] [a? b? c?]"),
        ("SELECT extract(day FROM at), (SELECT 1 FROM v) FROM t a, u", "Select t u v [] []"),
        ("SELECT 1 FROM t JOIN u USING (id) WHERE a IS DISTINCT FROM b", "Select t u [] [a? b?]"),
        ("SELECT count(*) FROM (SELECT a FROM t WHERE id = 1) AS anon", "Select t [] [id=1]"),
        (
            "WITH d AS (DELETE FROM t WHERE id = 1) INSERT INTO u SELECT * FROM d",
            "Delete t [] [id=1]; Insert u t [] []",
        ),
        ("BEGIN; ROLLBACK TO a; END;", "Begin  [] []; Savepoint  [] []; Commit  [] []"),
    ] {
        assert_eq!(outline(sql, Postgres), expected, "{sql}");
    }
    let upsert = "INSERT `t` (a) VALUES (?) ON DUPLICATE KEY UPDATE a = VALUES(a), n = n + 1";
    assert_eq!(outline(upsert, Mysql), "Insert t [a=1007 a? n+] []");
}

#[test]
fn comments_and_strings_do_not_mislead() {
    for (sql, dialect) in [
        ("-- name: it's $1\nUPDATE t SET a = ';FROM u' WHERE id = $1", Postgres),
        ("/* /* SELECT */ FOR UPDATE */ UPDATE t SET a = $q$;FROM u$q$ WHERE id = $1", Postgres),
        ("# why?\nUPDATE t /* /* ? */ SET a = \";FROM u\" WHERE id = ?", Mysql),
    ] {
        assert_eq!(outline(sql, dialect), "Update t [a=;FROM u] [id=1007]");
        assert!(query(sql, dialect).text.starts_with("UPDATE t SET"));
    }

    let job = query("/* poll */ SELECT * FROM job FOR UPDATE SKIP LOCKED", Postgres);
    assert_eq!((job.kind, job.statements[0].lock), (CallKind::Dequeue, Lock::Exclusive));
    let read = query("SELECT 'FOR UPDATE SKIP LOCKED' FROM job", Postgres);
    assert_eq!((read.kind, read.statements[0].lock), (CallKind::Read, Lock::None));
}

#[test]
fn fencing_tokens_and_ordinary_words_are_not_masked() {
    for sql in [
        "UPDATE lease SET owner = 'a', token = 1007 WHERE name = 'x' AND token < '1007'",
        "INSERT INTO writes (fencing_token, body) VALUES ('a-1007', 'text')",
        "UPDATE cases SET state = 'unidentified', identified = 0 WHERE id = 1234",
        "SET SESSION innodb_lock_wait_timeout = 100",
    ] {
        assert_eq!(query(sql, Mysql).text, sql);
    }

    let insert = query("INSERT INTO users (id, password) VALUES (?, ?)", Mysql);
    assert_eq!(insert.text, "INSERT INTO users (id, password) VALUES ('1007', ***)");
    assert_eq!(insert.describe_error(b"deadlock detected"), "ERROR: deadlock detected");
    assert_eq!(insert.describe_error(b"Duplicate entry 'hunt'"), "ERROR: Duplicate entry ***");
}

#[test]
fn secrets_are_in_neither_the_text_nor_the_statements() {
    for sql in [
        "UPDATE users SET token = $2",
        "UPDATE users SET reset_token = $1",
        "UPDATE users SET (a, password) = (1, crypt($2))",
        r"UPDATE users SET a = E'\'', password = 'hunter2'",
        "UPDATE settings SET value = $2 WHERE name = 'smtp.password'",
        "SELECT * FROM sessions WHERE id = $2",
        "INSERT INTO users (password) SELECT a FROM (VALUES ($2)) v",
        r#"INSERT INTO events VALUES ('{"password": "hunter2"}')"#,
        "DO $$ BEGIN ALTER ROLE app PASSWORD 'hunter2'; END $$",
        "SELECT 1 -- password hunter2",
    ] {
        let Query { text, statements, .. } = query(sql, Postgres);
        let shown = format!("{text} {statements:?}");
        assert!(!shown.contains("hunter2") && !shown.contains("1007"), "{shown}");
    }
}

#[test]
fn a_result_hides_only_the_columns_that_may_be_secret() {
    let describe = |sql| {
        let row = [("a", "'x'"), ("token", "1007"), ("password", "'y'")];
        let mut rows = Rows::default();
        rows.push(
            &row.map(|(name, it)| (name, Secrecy::of(name), it.to_owned())),
            &query(sql, Postgres),
        );
        rows.finish().unwrap().text
    };
    assert_eq!(describe("SELECT a, token, password FROM t"), "('x', 1007, ***)");
    assert_eq!(describe("SELECT secret AS a, token, password FROM t"), "(***, 1007, ***)");
}

#[test]
fn a_wide_selection_keeps_its_condition() {
    let sql = format!("SELECT {}a FROM t WHERE id = $1 FOR UPDATE", "t.some_column, ".repeat(200));
    assert_eq!(query(&sql, Postgres).text, "SELECT … FROM t WHERE id = '1007' FOR UPDATE");
}

#[test]
fn malformed_statements_do_not_panic() {
    let words = "SELECT INSERT UPDATE WITH AS FROM WHERE SET VALUES IN AND CASE END token t é \
                 ON CONFLICT JOIN UNION OR USING \
                 ( ( ) ) , . = ; :: ' \" ` \\ $ $$ $0 $2 ? /* /*! */ -- e' 1";
    let words = Vec::from_iter(words.split(' '));
    for seed in 0..5_000 {
        let mut random = Random::new(seed);
        let mut sql = String::from(*random.pick(&words[..4]).unwrap());
        for _ in 0..random.below(12) {
            sql.extend([*random.pick(&["", " ", " "]).unwrap(), *random.pick(&words).unwrap()]);
        }
        query(&sql, *random.pick(&[Mysql, Postgres]).unwrap());
    }
}
