//! The datagram format: a version byte, the packet in MessagePack, and the first 16 bytes of an
//! HMAC-SHA-256 of both. Without a secret, the key is empty and the HMAC is only a checksum.

use std::fmt;
use std::net::SocketAddr;

use ring::hmac;
use serde::{Deserialize, Serialize};
use squall_swim::{Body, Claim, Identity, Packet, State, TEXT_BYTES_MAX};

const VERSION: u8 = 1;
const TAG_BYTES: usize = 16;
const STATES: [State; 4] = [State::Alive, State::Suspect, State::Dead, State::Left];

/// A member's address, as the protocol carries it: `IP:PORT`, or `IP:PORT/SERVICE_PORT`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint {
    pub(crate) gossip: SocketAddr,
    pub(crate) service_port: Option<u16>,
}

impl Endpoint {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (gossip, service_port) = match text.split_once('/') {
            Some((gossip, port)) => (gossip, Some(port.parse().ok()?)),
            None => (text, None),
        };
        Some(Self { gossip: gossip.parse().ok()?, service_port })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.gossip)?;
        self.service_port.map_or(Ok(()), |port| write!(f, "/{port}"))
    }
}

/// Returns whether a name is short, and safe to print in a log.
pub(crate) fn is_valid_name(text: &str) -> bool {
    text.len() <= TEXT_BYTES_MAX
        && text.chars().all(|c| c.is_alphanumeric() || c.is_ascii_graphic())
}

/// The reason why a datagram is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DropReason {
    Unauthenticated,
    Malformed,
}

/// The keys that are accepted. The first one also signs.
#[derive(Debug)]
pub(crate) struct Keyring(Vec<hmac::Key>);

impl Keyring {
    pub(crate) fn new(secrets: &[String]) -> Self {
        Self(secrets.iter().map(|it| hmac::Key::new(hmac::HMAC_SHA256, it.as_bytes())).collect())
    }

    pub(crate) fn seal(&self, packet: &Packet) -> Vec<u8> {
        let mut datagram = vec![VERSION];
        let claims =
            [&packet.sender].into_iter().chain(&packet.claims).map(WireMemberUpdate::from_claim);
        let message = (WireBody::from_body(&packet.body), claims.collect::<Vec<_>>());
        rmp_serde::encode::write(&mut datagram, &message).expect("memory can be written to");
        datagram.extend(compute_tag(&self.0[0], &datagram).to_be_bytes());
        datagram
    }

    /// Authenticates a datagram, and only then decodes it.
    pub(crate) fn open(&self, datagram: &[u8]) -> Result<Packet, DropReason> {
        let (signed, received) = datagram.split_last_chunk().ok_or(DropReason::Unauthenticated)?;
        // Comparing integers takes the same time wherever they differ.
        if !self.0.iter().any(|key| compute_tag(key, signed) == u128::from_be_bytes(*received)) {
            return Err(DropReason::Unauthenticated);
        }
        signed.strip_prefix(&[VERSION]).and_then(decode).ok_or(DropReason::Malformed)
    }
}

fn compute_tag(key: &hmac::Key, signed: &[u8]) -> u128 {
    let tag = hmac::sign(key, signed);
    u128::from_be_bytes(*tag.as_ref().first_chunk::<TAG_BYTES>().expect("an HMAC has 32 bytes"))
}

fn decode(bytes: &[u8]) -> Option<Packet> {
    let (body, claims): (WireBody<'_>, Vec<WireMemberUpdate<'_>>) =
        rmp_serde::from_slice(bytes).ok()?;
    let mut claims = claims.iter().map(WireMemberUpdate::to_claim);
    Some(Packet {
        sender: claims.next()??,
        body: body.into_body()?,
        claims: claims.collect::<Option<_>>()?,
    })
}

fn parse_identity(name: &str, address: &str) -> Option<Identity> {
    Identity::new(name, address)
        .filter(|_| is_valid_name(name) && Endpoint::parse(address).is_some())
}

/// The name, address, incarnation, state and accuser.
#[derive(Serialize, Deserialize)]
struct WireMemberUpdate<'a>(&'a str, &'a str, u64, u8, Option<&'a str>);

impl<'a> WireMemberUpdate<'a> {
    fn from_claim(Claim { member, incarnation, state, accuser }: &'a Claim) -> Self {
        Self(member.name(), member.address(), *incarnation, *state as u8, accuser.as_deref())
    }

    fn to_claim(&self) -> Option<Claim> {
        let Self(name, address, incarnation, state, accuser) = *self;
        let (member, state) = (parse_identity(name, address)?, *STATES.get(usize::from(state))?);
        let claim = Claim { member, incarnation, state, accuser: accuser.map(Into::into) };
        accuser.is_none_or(is_valid_name).then_some(claim)
    }
}

/// See [`Body`].
#[derive(Serialize, Deserialize)]
enum WireBody<'a> {
    Ping(u32, &'a str),
    PingFor(u32, &'a str, &'a str),
    Ack(u32),
    Nack(u32),
    Gossip,
    Pull(&'a str, u64),
    Page(&'a str, Option<&'a str>),
}

impl<'a> WireBody<'a> {
    fn from_body(body: &'a Body) -> Self {
        match body {
            Body::Ping(number, name) => Self::Ping(*number, name),
            Body::PingFor(number, to) => Self::PingFor(*number, to.name(), to.address()),
            Body::Ack(number) => Self::Ack(*number),
            Body::Nack(number) => Self::Nack(*number),
            Body::Gossip => Self::Gossip,
            Body::Pull(after, digest) => Self::Pull(after, *digest),
            Body::Page(after, next) => Self::Page(after, next.as_deref()),
        }
    }

    fn into_body(self) -> Option<Body> {
        let name = |text: &str| is_valid_name(text).then(|| text.into());
        Some(match self {
            Self::Ping(number, to) => Body::Ping(number, name(to)?),
            Self::PingFor(number, to, address) => {
                Body::PingFor(number, parse_identity(to, address)?)
            }
            Self::Ack(number) => Body::Ack(number),
            Self::Nack(number) => Body::Nack(number),
            Self::Gossip => Body::Gossip,
            Self::Pull(after, digest) => Body::Pull(name(after)?, digest),
            Self::Page(after, None) => Body::Page(name(after)?, None),
            Self::Page(after, Some(next)) => Body::Page(name(after)?, Some(name(next)?)),
        })
    }
}
