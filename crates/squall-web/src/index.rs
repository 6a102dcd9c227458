//! The list of an API's routes, for a person who opens its root URL.

use axum::Router;
use axum::routing::get;
use serde_json::json;

/// Returns a router whose `GET /` lists `routes`, each a method and a path with its purpose.
pub fn route_index<S: Clone + Send + Sync + 'static>(routes: &[(&str, &str)]) -> Router<S> {
    let width = routes.iter().map(|(route, _)| route.len()).max().unwrap_or(0);
    let lines = routes.iter().map(|(route, purpose)| format!("{route:width$}  {purpose}"));
    let body = format!("{:#}\n", json!({ "routes": lines.collect::<Vec<_>>() }));
    Router::new().route("/", get(([("content-type", "application/json")], body)))
}
