//! Tests of `store` that need no sockets.

mod relay;
