//! squall's end of the connection to a holder.

use std::cell::{Cell, RefCell};
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::rc::Rc;

use squall_collections::SortedMap;
use squall_world::{LockedSpawn, with_spawn_lock};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader, DuplexStream};
use tokio::net::UnixStream;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::mpsc::{self, Receiver, Sender, UnboundedSender};
use tokio::sync::oneshot;
use tokio::task::{spawn_local, yield_now};

use crate::Exit;
use crate::protocol::{CHUNK_BYTES, ControlMessage, Frame, Status};
use crate::switch::Switch;

/// Maximum number of frames that wait for a holder. Further packets are dropped.
const QUEUE_MAX: usize = 4_096;
/// Maximum number of chunks that wait for a client to read them. Beyond that, the stream is closed.
const BACKLOG_MAX: usize = 4_096;
/// With more chunks than this in a stream's backlog, clients get a turn before the next frame.
const YIELD_BACKLOG: usize = 16;

type CallResult = Result<serde_json::Value, Status>;

/// A running holder.
#[derive(Debug)]
pub(crate) struct HolderConnection {
    frames: Sender<Frame>,
    child: RefCell<Child>,
    /// Another handle to the holder's stdin and stdout, for shutting them down.
    socket: std::os::unix::net::UnixStream,
    last_id: Cell<u32>,
    is_closed: Cell<bool>,
    requests: RefCell<SortedMap<u32, oneshot::Sender<CallResult>>>,
    streams: RefCell<SortedMap<u32, Sender<Vec<u8>>>>,
}

impl HolderConnection {
    /// Starts a holder as the next machine on the switch.
    pub(crate) fn spawn(
        mut command: Command,
        switch: &Rc<Switch>,
        exits: UnboundedSender<Exit>,
    ) -> io::Result<Rc<Self>> {
        let (socket, theirs) = with_spawn_lock(std::os::unix::net::UnixStream::pair)?;
        let theirs = OwnedFd::from(theirs);
        command.stdin(theirs.try_clone()?).stdout(theirs).stderr(Stdio::piped());
        // In its own process group, the holder gets no Ctrl-C, and so always cleans up.
        let child = RefCell::new(command.process_group(0).spawn_locked()?);
        socket.set_nonblocking(true)?;
        let (reader, writer) = UnixStream::from_std(socket.try_clone()?)?.into_split();
        let (frames, outbox) = mpsc::channel(QUEUE_MAX);
        let machine = switch.add_port(frames.clone());
        let (last_id, is_closed, requests, streams) = Default::default();
        let remote = Rc::new(Self { frames, child, socket, last_id, is_closed, requests, streams });
        spawn_local(write_frames(writer, outbox));
        let (this, switch) = (Rc::clone(&remote), Rc::clone(switch));
        spawn_local(async move {
            this.read_frames(reader, (&switch, machine), &exits).await.ok();
            this.is_closed.set(true);
            this.requests.borrow_mut().clear();
            this.streams.borrow_mut().clear();
        });
        Ok(remote)
    }

    async fn read_frames(
        &self,
        reader: OwnedReadHalf,
        (switch, node): (&Rc<Switch>, usize),
        exits: &UnboundedSender<Exit>,
    ) -> io::Result<()> {
        let (mut reader, mut header) = (BufReader::with_capacity(CHUNK_BYTES, reader), [0; 4]);
        loop {
            reader.read_exact(&mut header).await?;
            let mut body = Frame::allocate_body(header)?;
            reader.read_exact(&mut body).await?;
            match Frame::decode(&body)? {
                Frame::Packet(packet) => switch.route(node, packet),
                Frame::Data(id, data) => {
                    // Frames can arrive faster than a client reads them. Endless responses would
                    // then fill their backlogs long before they reach the client's limits.
                    if self.enqueue_chunk(id, data) > YIELD_BACKLOG {
                        yield_now().await;
                    }
                }
                Frame::Control(ControlMessage::Close { id }) => {
                    self.streams.borrow_mut().remove(&id);
                }
                Frame::Control(ControlMessage::Done { id, result }) => {
                    self.requests.borrow_mut().remove(&id).map(|request| request.send(result));
                }
                Frame::Control(ControlMessage::Exited { incarnation, index, status }) => {
                    exits.send(Exit { node, incarnation, command: index, status }).ok();
                }
                Frame::Control(_) => {}
            }
        }
    }

    /// Adds a chunk to a stream's backlog, and returns the backlog's length, or 0 if it is closed.
    fn enqueue_chunk(&self, id: u32, chunk: Vec<u8>) -> usize {
        let mut streams = self.streams.borrow_mut();
        let Some(stream) = streams.get(&id) else { return 0 };
        if stream.try_send(chunk).is_ok() {
            return BACKLOG_MAX - stream.capacity();
        }
        streams.remove(&id);
        0
    }

    pub(crate) async fn send(&self, control: ControlMessage) {
        self.frames.send(Frame::Control(control)).await.ok();
    }

    fn next_id(&self) -> u32 {
        self.last_id.update(|id| id + 1);
        self.last_id.get()
    }

    /// Sends the request that `request` builds for an id, and waits for its result.
    pub(crate) async fn call(&self, request: impl FnOnce(u32) -> ControlMessage) -> CallResult {
        let id = self.next_id();
        self.call_with_id(id, request(id)).await
    }

    async fn call_with_id(&self, id: u32, request: ControlMessage) -> CallResult {
        let gone = || Status::Failed("the machine is gone".to_owned());
        if self.is_closed.get() {
            return Err(gone());
        }
        let (sender, result) = oneshot::channel();
        self.requests.borrow_mut().insert(id, sender);
        self.send(request).await;
        result.await.map_err(|_| gone())?
    }

    /// Opens the stream that `request` describes. Dropping it closes the stream at both ends.
    pub(crate) async fn open_stream(
        &self,
        request: impl FnOnce(u32) -> ControlMessage,
    ) -> io::Result<DuplexStream> {
        let (id, frames) = (self.next_id(), self.frames.clone());
        let (ours, theirs) = tokio::io::duplex(CHUNK_BYTES);
        let (mut reader, mut writer) = tokio::io::split(ours);
        let (sender, mut chunks) = mpsc::channel::<Vec<u8>>(BACKLOG_MAX);
        self.streams.borrow_mut().insert(id, sender);
        spawn_local(async move {
            while let Some(chunk) = chunks.recv().await {
                writer.write_all(&chunk).await?;
            }
            writer.shutdown().await
        });
        spawn_local(async move {
            let mut buffer = vec![0; CHUNK_BYTES];
            while let Ok(count @ 1..) = reader.read(&mut buffer).await {
                frames.send(Frame::Data(id, buffer[..count].to_vec())).await.ok();
            }
            frames.send(Frame::Control(ControlMessage::Close { id })).await.ok();
        });
        if let Err(status) = self.call_with_id(id, request(id)).await {
            self.streams.borrow_mut().remove(&id);
            return Err(io::Error::other(status.to_string()));
        }
        Ok(theirs)
    }

    /// Waits until the holder has set up its machine. If it fails, returns its error message.
    pub(crate) async fn wait_ready(&self) -> Result<(), String> {
        if self.call(|id| ControlMessage::Sync { id }).await.is_ok() {
            return Ok(());
        }
        self.shutdown();
        let mut text = String::new();
        if let Some(mut stderr) = self.child.borrow_mut().stderr.take() {
            stderr.read_to_string(&mut text).ok();
        }
        Err(text.trim().trim_start_matches("squall: ").to_owned())
    }

    /// Tells the holder to kill its processes and exit.
    pub(crate) fn shutdown(&self) {
        self.socket.shutdown(std::net::Shutdown::Both).ok();
    }

    /// Blocks until the holder has exited.
    pub(crate) fn wait_for_exit(&self) {
        self.child.borrow_mut().wait().ok();
    }
}

async fn write_frames(mut writer: OwnedWriteHalf, mut frames: Receiver<Frame>) -> io::Result<()> {
    while let Some(frame) = frames.recv().await {
        writer.write_all(&frame.encode()).await?;
    }
    Ok(())
}
