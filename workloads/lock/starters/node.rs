//! ABOUT

use serde_json::json;
use squall_node::{ActorId, Ctx, Input, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Default)]
struct Lock {
    holder: Option<ActorId>,
}

impl Node for Lock {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match body.kind() {
            "lock" if self.holder.is_some_and(|holder| holder != from.actor) => {
                ctx.refuse(from, code::TEMPORARILY_UNAVAILABLE, "another client holds the lock");
            }
            "lock" => {
                self.holder = Some(from.actor);
                ctx.reply(from, &Json(json!({ "type": "lock_ok" })));
            }
            "unlock" => {
                self.holder = self.holder.filter(|holder| *holder != from.actor);
                ctx.reply(from, &Json(json!({ "type": "unlock_ok" })));
            }
            _ => ctx.refuse(from, code::NOT_SUPPORTED, "unknown type"),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Lock::default, &Options::from_environment()?)
}
