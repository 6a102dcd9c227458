//! Messages in transit between actors.

use std::borrow::Cow;
use std::sync::Arc;

use squall_collections::SortedMap;
use squall_node::{ActorId, Bytes, Form, Lineage, hash_text};

use crate::journal::NameFragment;

/// An interned message name. Only the World creates symbols. Random draws use the hash of the name
/// instead, because symbol numbers depend on the order in which names first appear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Symbol(u32);

/// Maximum number of distinct message names in a run. Any further names are replaced by `other`.
pub(crate) const SYMBOLS_MAX: usize = 10_000;

/// A message in the network. The body holds the exact wire bytes; the id fields are parsed copies.
#[derive(Clone, Debug)]
pub struct Envelope {
    /// A network-wide counter starting at 0, like Maelstrom's `id`.
    pub id: u64,
    /// The sender.
    pub src: ActorId,
    /// The recipient.
    pub dest: ActorId,
    /// The key for all random draws about this message.
    pub lineage: Lineage,
    /// The message's id, if it is a request.
    pub msg_id: Option<u64>,
    /// The id of the request that this message replies to.
    pub in_reply_to: Option<u64>,
    /// The message name: the `type` of a JSON body, or the `Wire::name` of a binary one.
    pub name: Symbol,
    /// The encoding of the body.
    pub form: Form,
    /// The body.
    pub body: Bytes,
}

/// A message name, with its cached hash and trace text.
#[derive(Clone, Debug)]
struct InternedName {
    text: Arc<str>,
    hash: u64,
    trace_fragment: NameFragment,
}

/// The table of interned message names.
#[derive(Clone, Debug, Default)]
pub(crate) struct SymbolTable {
    names: Vec<InternedName>,
    by_name: SortedMap<Arc<str>, Symbol>,
    /// The addresses and lengths of recently used static names, so that most lookups only compare
    /// two words.
    recent: [Option<(usize, usize, Symbol)>; 8],
}

impl SymbolTable {
    #[allow(clippy::ptr_arg, reason = "only a static string is identified by its address")]
    pub(crate) fn intern_cached(&mut self, text: &Cow<'static, str>) -> Symbol {
        let Cow::Borrowed(fixed) = text else { return self.intern(text) };
        let place = (fixed.as_ptr() as usize, fixed.len());
        let slot = (place.0 >> 3) & 7;
        if let Some((at, len, symbol)) = self.recent[slot]
            && (at, len) == place
        {
            return symbol;
        }
        let symbol = self.intern(fixed);
        self.recent[slot] = Some((place.0, place.1, symbol));
        symbol
    }

    pub(crate) fn intern(&mut self, text: &str) -> Symbol {
        if let Some(&symbol) = self.by_name.get(text) {
            return symbol;
        }
        let text = if self.names.len() < SYMBOLS_MAX { text } else { "other" };
        if let Some(&symbol) = self.by_name.get(text) {
            return symbol;
        }
        let symbol = Symbol(u32::try_from(self.names.len()).expect("bounded by SYMBOLS_MAX"));
        let text: Arc<str> = Arc::from(text);
        let (hash, trace_fragment) = (hash_text(&text), NameFragment::new(&text));
        self.names.push(InternedName { text: Arc::clone(&text), hash, trace_fragment });
        self.by_name.insert(text, symbol);
        symbol
    }

    pub(crate) fn text(&self, symbol: Symbol) -> &str {
        &self.names[symbol.0 as usize].text
    }

    pub(crate) fn hash(&self, symbol: Symbol) -> u64 {
        self.names[symbol.0 as usize].hash
    }

    pub(crate) fn trace_fragment(&self, symbol: Symbol) -> &NameFragment {
        &self.names[symbol.0 as usize].trace_fragment
    }
}
