//! Docker's name server, which every container reaches over UDP on its loopback network.
//!
//! It knows only the running containers. The messages are those of RFC 1035, section 4.1.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::{Ipv4Addr, SocketAddrV4};

use crate::kernel::{INTERNET, Kernel};

pub(super) const NAME_SERVER: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 11), 53);
/// Docker lets clients cache an answer for this long.
const TTL_SECONDS: u32 = 600;
/// The maximum size of a response. Records that do not fit are omitted, since TCP is unsupported.
const RESPONSE_BYTES_MAX: usize = 512;
const HEADER_BYTES: usize = 12;
const LABEL_BYTES_MAX: u8 = 63;

const TYPE_A: u16 = 1;
const TYPE_PTR: u16 = 12;
const CLASS_INTERNET: u16 = 1;
const RESPONSE: u16 = 0x8000;
const RECURSION_DESIRED: u16 = 0x100;
const RECURSION_AVAILABLE: u16 = 0x80;
const NO_SUCH_NAME: u16 = 3;
/// A compressed name that refers to the name in the question.
const QUESTION_NAME: u16 = 0xc000 | HEADER_BYTES as u16;

struct Question<'a> {
    name: String,
    kind: u16,
    /// Its encoding, which the response repeats.
    bytes: &'a [u8],
}

impl<'a> Question<'a> {
    fn decode(body: &'a [u8]) -> Option<Self> {
        let mut rest = body;
        let mut labels = Vec::new();
        loop {
            match *rest.split_off_first()? {
                0 => break,
                length @ ..=LABEL_BYTES_MAX => labels.push(rest.split_off(..usize::from(length))?),
                _ => return None,
            }
        }

        let kind_and_class = rest.split_off(..4)?;
        Some(Self {
            name: String::from_utf8_lossy(&labels.join(&b'.')).to_ascii_lowercase(),
            kind: u16::from_be_bytes(*kind_and_class.first_chunk()?),
            bytes: &body[..body.len() - rest.len()],
        })
    }
}

fn encode_name(name: &str) -> Vec<u8> {
    let labels = name.split('.').chain([""]);
    labels.flat_map(|label| [label.len() as u8].into_iter().chain(label.bytes())).collect()
}

fn encode_answer(kind: u16, data: &[u8]) -> Vec<u8> {
    let head = [QUESTION_NAME, kind, CLASS_INTERNET].map(u16::to_be_bytes);
    let length = (data.len() as u16).to_be_bytes();
    [head.as_flattened(), &TTL_SECONDS.to_be_bytes(), &length, data].concat()
}

impl Kernel {
    /// Returns a file that directs a container's resolver to the name server.
    pub(crate) fn resolver_file(&self, path: &[u8]) -> Option<String> {
        Some(match path {
            _ if !self.is_container() => return None,
            b"/etc/hosts" => format!("127.0.0.1 localhost\n{} {}\n", self.ip(), self.config.name),
            b"/etc/resolv.conf" => format!("nameserver {}\noptions ndots:0\n", NAME_SERVER.ip()),
            b"/etc/nsswitch.conf" => "passwd: files\ngroup: files\nhosts: files dns\n".into(),
            _ => return None,
        })
    }

    /// Returns the response to a query, unless that is malformed.
    pub(super) fn answer_query(&mut self, query: &[u8]) -> Option<Vec<u8>> {
        let (header, body) = query.split_at_checked(HEADER_BYTES)?;
        let [id, flags] = [0, 2].map(|at| u16::from_be_bytes([header[at], header[at + 1]]));
        let question = Question::decode(body)?;

        let found = self.find_answers(&question);
        let mut flags = flags & RECURSION_DESIRED | RESPONSE | RECURSION_AVAILABLE;
        if found.is_none() {
            flags |= NO_SUCH_NAME;
            if question.kind == TYPE_A && question.name.contains('.') {
                self.report_missing(INTERNET);
            }
        }

        // Docker shuffles the answers, which spreads the clients over the replicas.
        let mut answers = found.unwrap_or_default();
        let mut body = question.bytes.to_vec();
        let mut count = 0;
        while !answers.is_empty() {
            let answer = answers.swap_remove(self.schedule.below(answers.len() as u64) as usize);
            if HEADER_BYTES + body.len() + answer.len() <= RESPONSE_BYTES_MAX {
                body.extend(answer);
                count += 1;
            }
        }

        let header = [id, flags, 1, count, 0, 0].map(u16::to_be_bytes);
        Some([header.as_flattened(), &body].concat())
    }

    /// Returns `None` if the name is unknown, and no answers if it has none of that type.
    fn find_answers(&self, question: &Question<'_>) -> Option<Vec<Vec<u8>>> {
        let mut records = self.network.name_records.iter();
        if question.kind == TYPE_PTR {
            let reversed: Ipv4Addr = question.name.strip_suffix(".in-addr.arpa")?.parse().ok()?;
            let record = records.find(|it| it.ip == reversed.to_bits().swap_bytes())?;
            return Some(Vec::from([encode_answer(TYPE_PTR, &encode_name(&record.name))]));
        }

        let named = records.filter(|it| it.name.eq_ignore_ascii_case(&question.name));
        let answers = Vec::from_iter(named.map(|it| encode_answer(TYPE_A, &it.ip.to_be_bytes())));
        match question.kind {
            _ if answers.is_empty() => None,
            TYPE_A => Some(answers),
            _ => Some(Vec::new()),
        }
    }
}
