//! A member built on TiKV's `raft` crate.

use protobuf::Message as _;
use raft::eraftpb::{ConfState, Entry, EntryType, Message, MessageType};
use raft::storage::MemStorage;
use raft::{Config, RawNode};
use slog::{Discard, Logger, o};

use super::{COMMAND, MEMBERS, Member};

pub(super) struct Replica {
    raft: RawNode<MemStorage>,
    applied: usize,
}

/// The `raft` crate numbers members from 1.
const fn id(me: usize) -> u64 {
    me as u64 + 1
}

impl Replica {
    fn apply(&mut self, entries: &[Entry]) {
        let is_command = |entry: &&Entry| {
            entry.get_entry_type() == EntryType::EntryNormal && !entry.data.is_empty()
        };
        self.applied += entries.iter().filter(is_command).count();
    }
}

impl Member for Replica {
    type Packet = Vec<u8>;

    fn new(me: usize) -> Self {
        let voters: Vec<_> = (0..MEMBERS).map(id).collect();
        let storage = MemStorage::new_with_conf_state(ConfState::from((voters, vec![])));
        let config = Config {
            id: id(me),
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: 256,
            check_quorum: true,
            pre_vote: true,
            skip_bcast_commit: true,
            batch_append: true,
            ..Config::default()
        };
        let logger = Logger::root(Discard, o!());
        let raft = RawNode::new(&config, storage, &logger).expect("the configuration is valid");
        Self { raft, applied: 0 }
    }

    fn campaign(&mut self) {
        self.raft.campaign().expect("a voter can campaign");
    }

    fn heartbeat(&mut self) {
        self.raft.ping();
    }

    fn propose(&mut self, count: usize) {
        let entry = || Entry { data: COMMAND.to_vec().into(), ..Entry::default() };
        let mut message = Message { from: self.raft.raft.id, ..Message::default() };
        message.set_msg_type(MessageType::MsgPropose);
        message.set_entries((0..count).map(|_| entry()).collect());
        self.raft.step(message).expect("this member is the leader");
    }

    fn receive(&mut self, _from: usize, packet: &Vec<u8>) {
        let message = Message::parse_from_bytes(packet).expect("a peer encoded the message");
        self.raft.step(message).expect("the message is from a member");
    }

    fn end_turn(&mut self, out: &mut Vec<(usize, Vec<u8>)>) {
        let mut send = |messages: Vec<Message>| {
            for message in messages {
                let to = usize::try_from(message.to - 1).expect("there are only three members");
                out.push((to, message.write_to_bytes().expect("the message can be encoded")));
            }
        };
        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            send(ready.take_messages());
            let committed = ready.take_committed_entries();
            self.apply(&committed);
            let storage = self.raft.store().clone();
            if !ready.entries().is_empty() {
                storage.wl().append(ready.entries()).expect("the entries are contiguous");
            }
            if let Some(state) = ready.hs() {
                storage.wl().set_hardstate(state.clone());
            }
            send(ready.take_persisted_messages());
            let mut light = self.raft.advance(ready);
            if let Some(commit) = light.commit_index() {
                storage.wl().mut_hard_state().set_commit(commit);
            }
            send(light.take_messages());
            let committed = light.take_committed_entries();
            self.apply(&committed);
            self.raft.advance_apply();
        }
    }

    fn applied(&self) -> usize {
        self.applied
    }
}
