use super::super::Decoder;
use super::super::accesses::{self, Boundary};
use super::*;

fn statement(sql: &str, parameters: &[i64]) -> SqliteStatement {
    SqliteStatement {
        sql: sql.into(),
        parameters: parameters.iter().copied().map(SqliteValue::Integer).collect(),
        result: Some(SqliteResult::default()),
        ..SqliteStatement::default()
    }
}

fn decode(statements: &[SqliteStatement]) -> Vec<Call> {
    let mut decoder = Decoder::default();
    for (mark, statement) in statements.iter().enumerate() {
        decoder.add_sqlite_statement(mark, 0, statement);
    }
    decoder.finish()
}

#[test]
fn parameters_are_numbered_as_sqlite_numbers_them() {
    let sql = "SELECT :a, ?, @b, :a, ?5, ?, '?', $c FROM t";
    let calls = decode(&[statement(sql, &[1, 2, 3, 4, 5, 6])]);
    assert_eq!(calls[0].request.text.as_deref(), Some("SELECT 1, 2, 3, 1, 5, 6, '?', $c FROM t"));
}

#[test]
fn a_whole_float_selects_the_same_row_as_an_integer() {
    let mut select = statement("SELECT n FROM item WHERE id = ?", &[]);
    select.parameters = vec![SqliteValue::Real(20.0)];
    let keys = &accesses::of(&decode(&[select])[0])[0].keys;
    assert_eq!(*keys, [("id".to_owned(), "20".to_owned())]);
}

#[test]
fn a_conflict_clause_is_not_taken_for_the_table() {
    for sql in [
        "INSERT OR IGNORE INTO [item] (id) VALUES (?)",
        "INSERT OR REPLACE INTO item (id) VALUES (?)",
        "UPDATE OR FAIL item SET n = 1 WHERE id = ?",
    ] {
        let accesses = accesses::of(&decode(&[statement(sql, &[7])])[0]);
        let tables = Vec::from_iter(accesses.iter().map(|own| (&*own.collection, own.writes)));
        assert_eq!(tables, [("item", true)], "{sql}");
    }
}

#[test]
fn the_outermost_savepoint_is_a_transaction() {
    let script =
        ["SAVEPOINT a", "SAVEPOINT b", "RELEASE b", "RELEASE SAVEPOINT a", "DELETE FROM t"];
    let calls = decode(&script.map(|sql| statement(sql, &[])));
    assert_eq!(
        Vec::from_iter(calls.iter().map(|call| (call.transaction, Boundary::of(call)))),
        [(0, Some(Boundary::Begin)), (0, None), (0, None), (0, Some(Boundary::Commit)), (4, None)]
    );
}

#[test]
fn a_commit_that_finds_the_database_locked_leaves_its_transaction_open() {
    let mut script = ["BEGIN", "COMMIT", "COMMIT"].map(|sql| statement(sql, &[]));
    script[1].result.as_mut().unwrap().error_code = Some(5);
    let calls = decode(&script);

    let error = calls[1].response.as_ref().unwrap().text.as_deref();
    assert_eq!(error, Some("ERROR: database is locked"));
    assert_eq!((calls[2].transaction, Boundary::of(&calls[2])), (0, Some(Boundary::Commit)));
}

#[test]
fn a_column_without_a_name_is_masked_if_it_may_be_secret() {
    for (sql, expected) in [("SELECT * FROM t", "(***)"), ("SELECT name FROM t", "('ann')")] {
        let mut select = statement(sql, &[]);
        select.result.as_mut().unwrap().rows = vec![vec![SqliteValue::Text("ann".to_owned())]];
        assert_eq!(decode(&[select])[0].response.as_ref().unwrap().text.as_deref(), Some(expected));
    }
}

#[test]
fn a_database_key_and_the_values_that_django_quotes_are_left_out() {
    let script = ["PRAGMA key = 'opensesame'", "PRAGMA foreign_keys = ON", "SELECT QUOTE('x')"];
    let calls = decode(&script.map(|sql| statement(sql, &[])));
    let texts = Vec::from_iter(calls.iter().map(|call| call.request.text.as_deref()));
    assert_eq!(texts, [Some(script[1])]);
}
