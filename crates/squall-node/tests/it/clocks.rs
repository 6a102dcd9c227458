//! Checks logical clocks against the definition of happened-before (Lamport 1978), on random runs
//! of four actors with skewed wall clocks.

use proptest::collection::vec;
use proptest::prelude::*;
use squall_node::ActorId;
use squall_node::clock::{Hybrid, Lamport, Vector};

const ACTORS: usize = 4;

/// One step: the actor, the earlier event whose message it receives (if any), and the change in its
/// wall clock.
type Step = (usize, Option<prop::sample::Index>, i64);

fn arb_steps() -> impl Strategy<Value = Vec<Step>> {
    let news = proptest::option::of(any::<prop::sample::Index>());
    vec((0..ACTORS, news, -50_i64..100), 1..60)
}

/// An event, with the set of events that happened before it.
struct Event {
    before: Vec<bool>,
    lamport: Lamport,
    vector: Vector,
    hybrid: Hybrid,
    /// The actor's wall clock reading at the time of the event.
    wall: u64,
}

fn run(steps: &[Step]) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    let mut last = [None; ACTORS];
    let mut walls = [1_000_u64, 1_010, 900, 5_000];
    for (place, (at, news, moves)) in steps.iter().enumerate() {
        let sent = news.filter(|_| place > 0).map(|index| index.index(place));
        let mine = last[*at].map(|event: usize| &events[event]);
        walls[*at] = walls[*at].saturating_add_signed(*moves);
        let mut lamport = mine.map_or(Lamport(0), |event| event.lamport);
        let mut vector = mine.map_or_else(Vector::default, |event| event.vector.clone());
        let mut hybrid = mine.map_or_else(Hybrid::default, |event| event.hybrid);
        let mut before = vec![false; steps.len()];
        for cause in [last[*at], sent].into_iter().flatten() {
            before[cause] = true;
            let earlier = &events[cause].before;
            before.iter_mut().zip(earlier).for_each(|(here, there)| *here |= there);
        }
        vector.tick(ActorId(u32::try_from(*at).expect("few")));
        if let Some(sent) = sent.map(|sent| &events[sent]) {
            lamport.receive(sent.lamport);
            vector.merge(&sent.vector);
            hybrid.receive(walls[*at], sent.hybrid);
        } else {
            lamport.tick();
            hybrid.tick(walls[*at]);
        }
        last[*at] = Some(place);
        events.push(Event { before, lamport, vector, hybrid, wall: walls[*at] });
    }
    events
}

proptest! {
    /// Checks the clock condition (Lamport 1978), its converse for vector clocks (Fidge 1988,
    /// Mattern 1989), and requirement 1 of Kulkarni et al. 2014.
    #[test]
    fn clocks_respect_causality(steps in arb_steps()) {
        let events = run(&steps);
        for (at, b) in events.iter().enumerate() {
            for (place, a) in events[..at].iter().enumerate() {
                let is_before = b.before[place];
                prop_assert!(!is_before || a.lamport < b.lamport);
                prop_assert!(!is_before || a.hybrid < b.hybrid);
                prop_assert_eq!(is_before, a.vector < b.vector);
                prop_assert!(is_before || a.vector.partial_cmp(&b.vector).is_none());
            }
        }
    }

    /// Kulkarni et al. 2014, requirement 3: a timestamp is never behind the local wall clock or
    /// ahead of the fastest clock in its causal past, and its logical counter stays small.
    #[test]
    fn hybrid_clocks_stay_close_to_wall_clocks(steps in arb_steps()) {
        let events = run(&steps);
        for (at, event) in events.iter().enumerate() {
            let heard = events[..at].iter().enumerate().filter(|(place, _)| event.before[*place]);
            let fastest = heard.map(|(_, earlier)| earlier.wall).max().unwrap_or(0);
            prop_assert!(event.hybrid.wall_ns >= event.wall);
            prop_assert!(event.hybrid.wall_ns <= fastest.max(event.wall));
            prop_assert!((event.hybrid.count as usize) <= at);
        }
    }
}
