//! Strings that are stored beside their keys, in one page or in several.

use squall_node::Random;
use squall_raft_kv::state::Store;

use super::{below, call, execute, parse};
use crate::store::{read_snapshot, write_snapshot};

fn near_boundary(random: &mut Random, boundaries: &[usize]) -> usize {
    boundaries[below(random, boundaries.len())] - 4 + below(random, 8)
}

fn assert_bulk_reply(store: &mut Store, line: &str, bytes: &[u8]) {
    let expected = [format!("${}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n"].concat();
    assert!(execute(store, &parse(line)) == expected, "{line}");
}

#[test]
fn edits_across_pages_match_a_vector_and_leave_views_unchanged() {
    let mut random = Random::new(1);
    for round in 0..24 {
        let boundaries = &[4, 4 << 10, 32 << 10, 64 << 10, 128 << 10][..2 + round % 4];
        let mut model = vec![b'a'; near_boundary(&mut random, boundaries) + 1];
        let mut store = Store::default();
        call(&mut store, &format!("SET k {}", "a".repeat(model.len())));
        let mut view = store.clone();
        let original = model.clone();

        for _ in 0..12 {
            let at = near_boundary(&mut random, boundaries);
            let (line, at, bytes): (_, _, &[u8]) = match random.below(4) {
                0 => ("APPEND k xy".to_owned(), model.len(), b"xy"),
                1 => (format!("SETRANGE k {at} 12345"), at, b"12345"),
                2 => (format!("BITFIELD k SET u16 {} 258", 8 * at), at, &[1, 2]),
                _ => (format!("SETBIT k {} 1", 8 * at), at, &[model.get(at).unwrap_or(&0) | 0x80]),
            };
            call(&mut store, &line);
            model.resize(model.len().max(at + bytes.len()), 0);
            model[at..][..bytes.len()].copy_from_slice(bytes);

            let start = at.saturating_sub(9);
            let end = model.len().min(at + 9);
            assert_bulk_reply(
                &mut store,
                &format!("GETRANGE k {start} {}", end - 1),
                &model[start..end],
            );

            let ones =
                (8 * start + 3..8 * end - 2).filter(|bit| model[bit / 8] & 0x80 >> (bit % 8) != 0);
            let range = format!("{} {} BIT", 8 * start + 3, 8 * end - 3);
            let first = ones.clone().next().map_or(-1, usize::cast_signed);
            assert_eq!(call(&mut store, &format!("BITPOS k 1 {range}")), format!(":{first}"));
            assert_eq!(
                call(&mut store, &format!("BITCOUNT k {range}")),
                format!(":{}", ones.count())
            );
        }

        call(&mut store, "BITOP XOR copy k missing");
        assert_bulk_reply(&mut store, "GET copy", &model);
        assert_bulk_reply(&mut view, "GET k", &original);
        assert!(read_snapshot(&write_snapshot(&store)) == store);
    }
}
