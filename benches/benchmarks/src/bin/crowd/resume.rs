//! Kills a member and measures how quickly its clients resume on another one.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::connect_async;
use tokio_tungstenite::tungstenite::Message;

use super::servers::{ServerKind, Servers};

const MEMBERS: usize = 3;
/// The number of messages sent before the member is killed, and in total.
const MESSAGE_COUNTS: [i64; 2] = [20, 120];
const PAUSE: Duration = Duration::from_millis(50);
const TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Statistics aggregated over all clients.
#[derive(Default)]
struct Report {
    ready: usize,
    /// The longest time from the kill until a client received its next message.
    slowest: Duration,
    resumed: usize,
    gaps: usize,
    duplicates: usize,
}

struct SharedState {
    servers: Vec<String>,
    killed_at: Mutex<Option<Instant>>,
    report: Mutex<Report>,
}

/// Reads until the last message arrives, reconnecting to the next server after a failure.
async fn run_client(watch: Arc<SharedState>, number: usize) {
    let (mut last, mut at, mut is_new, mut is_lost) = (0, number, true, false);
    while last < MESSAGE_COUNTS[1] {
        let server = &watch.servers[at % watch.servers.len()];
        at += 1;
        let Ok((mut socket, _)) = connect_async(server).await else {
            sleep(RETRY_DELAY).await;
            continue;
        };
        let resume = json!({ "type": "resume", "room": "r", "last_seq": last }).to_string();
        if socket.send(Message::text(resume)).await.is_err() {
            continue;
        }
        while let Some(Ok(frame)) = socket.next().await {
            let frame: Value = frame
                .to_text()
                .map_or(Value::Null, |text| serde_json::from_str(text).unwrap_or_default());
            let mut report = watch.report.lock().expect("no client panics");
            if frame["type"] == "resumed" && std::mem::take(&mut is_new) {
                report.ready += 1;
            }
            let Some(sequence) = frame["data"]["sequence"].as_i64() else { continue };
            if std::mem::take(&mut is_lost) {
                let killed = watch.killed_at.lock().expect("no client panics");
                report.slowest = report.slowest.max(killed.map_or(TIMEOUT, |it| it.elapsed()));
                report.resumed += 1;
            }
            report.gaps += usize::from(sequence > last + 1);
            report.duplicates += usize::from(sequence <= last);
            last = last.max(sequence);
            if last == MESSAGE_COUNTS[1] {
                return;
            }
        }
        is_lost = true;
    }
}

pub(crate) async fn measure_resume(squall: &str, data: &Path, clients: usize) -> Value {
    let data = data.join(format!("resume{clients}"));
    let mut servers = Servers::start(ServerKind::Squall, squall, MEMBERS, &data);
    let places = servers.addresses.iter().map(|address| format!("ws://{address}/ws")).collect();
    let watch =
        SharedState { servers: places, killed_at: Mutex::default(), report: Mutex::default() };
    let watch = Arc::new(watch);
    let mut all = JoinSet::new();
    for number in 0..clients {
        all.spawn(run_client(Arc::clone(&watch), number));
        if number % 100 == 0 {
            sleep(RETRY_DELAY).await;
        }
    }
    let is_ready = || watch.report.lock().expect("no client panics").ready == clients;
    while !is_ready() {
        sleep(RETRY_DELAY).await;
    }
    let (mut speaker, _) =
        connect_async(&watch.servers[0]).await.expect("the first member is running");
    let join = json!({ "type": "join", "room": "r" }).to_string();
    speaker.send(Message::text(join)).await.expect("the first member is running");
    let mut sender = tokio::spawn(async move {
        for number in 1..=MESSAGE_COUNTS[1] {
            let payload = json!({ "type": "message", "data": {
                "room": "r", "content": "hi", "clientMsgId": number.to_string(),
            }});
            let payload = payload.to_string();
            // Retry until the message is acknowledged, which takes a while if there is no leader.
            'payload: loop {
                speaker
                    .send(Message::text(payload.clone()))
                    .await
                    .expect("the first member is running");
                while let Some(Ok(frame)) = speaker.next().await {
                    let text = frame.to_text().unwrap_or_default();
                    let frame: Value = serde_json::from_str(text).unwrap_or_default();
                    match frame["type"].as_str() {
                        Some("ack") => break 'payload,
                        Some("error") => break,
                        _ => {}
                    }
                }
                sleep(RETRY_DELAY).await;
            }
            sleep(PAUSE).await;
        }
    });
    sleep(PAUSE * u32::try_from(MESSAGE_COUNTS[0]).expect("the count fits in a u32")).await;
    *watch.killed_at.lock().expect("no client panics") = Some(Instant::now());
    servers.kill(1);
    let is_done = timeout(TIMEOUT, async {
        while all.join_next().await.is_some() {}
        (&mut sender).await.ok();
    });
    let is_done = is_done.await.is_ok();
    let report = watch.report.lock().expect("no client panics");
    json!({
        "seconds": report.slowest.as_secs_f64(), "resumed": report.resumed, "gaps": report.gaps,
        "repeats": report.duplicates, "all_have_all": is_done,
    })
}
