//! The former names of public methods, which released programs still use.

use std::sync::mpsc::Receiver;

use squall_node::Node;

use crate::{Channel, Handle, Member, MemberList, Options, Protocol, ServeError, TlsConfig};

#[doc(hidden)]
impl Handle {
    #[deprecated = "use `suppress_status_logs`"]
    pub fn follow(&self) {
        self.suppress_status_logs();
    }

    #[deprecated = "use `drop_messages_from`"]
    pub fn deafen(&self, to: Vec<String>) {
        self.drop_messages_from(to);
    }

    #[deprecated = "use `enable_tls`"]
    pub fn secure(&self, security: TlsConfig) {
        self.enable_tls(security);
    }

    #[deprecated = "use `accept_operator_connections`"]
    pub fn operators(&self) -> Receiver<Channel> {
        self.accept_operator_connections()
    }

    #[deprecated = "use `adopt_member_list`"]
    pub fn adopt(&self, list: MemberList) -> Option<()> {
        self.adopt_member_list(list)
    }
}

#[doc(hidden)]
impl<N: Node, D: Protocol<Message = N::Message>> Member<N, D> {
    #[deprecated = "use `open_with_founders`"]
    pub fn open_with_seats(
        system: &str,
        options: Options,
        founders: usize,
        node: impl FnOnce(bool) -> N,
        door: D,
    ) -> Result<Self, ServeError> {
        Self::open_with_founders(system, options, founders, node, door)
    }
}
