//! The turns that squall and a simulated machine exchange, and their encoding.
//!
//! squall sends the time and the frames that have arrived. The machine runs until all its threads
//! wait, or for at most [`TURN_NS`], and replies with its own frames and its next deadline. Both
//! sides come from the same build, so the encoding is not stable.

mod primitives;

use alloc::string::String;
use alloc::vec::Vec;
use core::net::SocketAddrV4;

/// The deadline of a machine that waits only for input.
pub const NEVER: u64 = u64::MAX;
/// How far a machine's clock may run ahead within one turn. Its output must take at least this long
/// to arrive anywhere, so that no effect has an earlier timestamp than its cause.
pub const TURN_NS: u64 = 1_000_000;

trait Wire: Sized {
    fn put(&self, out: &mut Vec<u8>);
    fn take(input: &mut &[u8]) -> Option<Self>;

    fn put_all(items: &[Self], out: &mut Vec<u8>) {
        items.iter().for_each(|item| item.put(out));
    }

    fn take_all(count: usize, input: &mut &[u8]) -> Option<Vec<Self>> {
        (0..count).map(|_| Self::take(input)).collect()
    }
}

/// Defines a struct or an enum together with its encoding.
macro_rules! wire {
    ($(#[$meta:meta])* struct $name:ident {
        $($(#[$doc:meta])* $field:ident: $type:ty,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct $name { $($(#[$doc])* pub $field: $type,)* }

        impl Wire for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $(self.$field.put(out);)*
            }

            fn take(input: &mut &[u8]) -> Option<Self> {
                Some(Self { $($field: Wire::take(input)?,)* })
            }
        }
    };
    ($(#[$meta:meta])* enum $name:ident {
        $($(#[$doc:meta])* $variant:ident $({ $($field:ident: $type:ty),* })?,)*
    }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        #[allow(missing_docs, reason = "each variant's comment describes its fields")]
        pub enum $name { $($(#[$doc])* $variant $({ $($field: $type),* })?,)* }

        const _: () = {
            enum Tag { $($variant,)* }

            impl Wire for $name {
                fn put(&self, out: &mut Vec<u8>) {
                    match self {
                        $(Self::$variant $({ $($field),* })? => {
                            out.push(Tag::$variant as u8);
                            $($($field.put(out);)*)?
                        })*
                    }
                }

                fn take(input: &mut &[u8]) -> Option<Self> {
                    let tag = u8::take(input)?;
                    $(if tag == Tag::$variant as u8 {
                        return Some(Self::$variant $({ $($field: Wire::take(input)?),* })?);
                    })*
                    None
                }
            }
        };
    };
}

wire! {
    /// Half of an exchange.
    struct Turn {
        /// To a machine, the time in ns. From a machine, when it next needs a turn, or [`NEVER`].
        time: u64,
        /// To a machine, its wall clock at time 0, in ns since 1970.
        wall_offset: u64,
        /// The frames, in order.
        frames: Vec<Frame>,
    }
}

wire! {
    /// The identity of a machine.
    struct Config {
        /// A number that no other machine of the run has.
        index: u32,
        /// The seed of all random bytes and thread schedules.
        seed: u64,
        /// The host name.
        name: String,
        /// The address. Other addresses in its /24 network are routed through squall.
        ip: u32,
        /// The contents of `/etc/hosts`.
        hosts: String,
        /// The real directory that appears as [`DATA_DIR`](crate::DATA_DIR).
        data_dir: Vec<u8>,
        /// The real directory that holds the upper tree of the view, as
        /// [`UPPER_DIR`](crate::UPPER_DIR).
        temp_dir: Vec<u8>,
        /// While this directory exists, the data is copied into it before each change.
        checkpoint_dir: Option<Vec<u8>>,
        /// Whether to send a [`DiskEvent`] for each change to the data.
        reports_disk: bool,
        /// One call in this many lets another thread run first.
        preempt_one_in: u64,
        /// One wake-up in this many is delayed, in a process with several threads. 0 means none.
        stall_one_in: u64,
        /// The longest such delay, in ms.
        stall_max_ms: u64,
        /// Whether to send a [`Frame::CallLog`] for each call.
        logs_calls: bool,
        /// Directories that programs see under another path. The first match applies.
        mounts: Vec<Mount>,
        /// Whether to send a [`Frame::FileRead`] for the installed files that programs open.
        reports_files: bool,
        /// The real directory that programs see as `/`. If it is empty, they see the real root.
        root: Vec<u8>,
        /// Whether all changes go to the upper tree. Otherwise only new entries of `/tmp` do.
        is_copy_on_write: bool,
        /// Whether other machines use the same upper tree; see [`Frame::ViewChanged`].
        shares_view: bool,
        /// The time, in ns since 1970, that installed files seem to precede; see `disk/times.rs`.
        start_time: Option<u64>,
        /// Whether the seed also chooses addresses and the uptime, as it does for a test command.
        varies_layout: bool,
        /// The number of process IDs and ephemeral ports that are skipped at the start.
        id_offset: u32,
        /// Present if the root is a container's image.
        container: Option<Container>,
        /// Whether each request and file operation waits for squall; see `effects.rs`.
        reports_effects: bool,
        /// Whether to send a [`Frame::Checkpoint`] for each copy in `checkpoint_dir`.
        marks_checkpoints: bool,
    }
}

wire! {
    /// The settings of a machine that runs an image; see `container/`.
    struct Container {
        /// The user of its commands.
        user: u32,
        /// Their group, followed by their supplementary groups.
        groups: Vec<u32>,
        /// Its own upper tree, within [`Config::temp_dir`].
        upper_dir: Vec<u8>,
        /// A real directory that is always empty.
        empty_dir: Vec<u8>,
        /// Its volumes. An inner one precedes an outer one.
        volumes: Vec<Volume>,
        /// Whether process 1 is Docker's init, instead of the main command.
        has_init: bool,
    }
}

wire! {
    /// A name of a running container.
    struct NameRecord {
        /// The name, without a final dot.
        name: String,
        /// The container's address.
        ip: u32,
    }
}

wire! {
    /// A mount point of a container. Its changes are kept outside the container's upper tree.
    struct Volume {
        /// The path that programs see.
        target: Vec<u8>,
        /// The real location, within [`Config::data_dir`] if it is a disk, and otherwise within
        /// [`Config::temp_dir`].
        location: Vec<u8>,
        /// For a disk, the real directory with its initial contents. Any other volume is the upper
        /// tree of a [`Mount`].
        disk_contents: Option<Vec<u8>>,
        /// Whether other machines have it at the same path.
        is_shared: bool,
        /// Whether changes fail with `EROFS`.
        is_read_only: bool,
    }
}

wire! {
    /// A directory of installed files that programs see under another path.
    struct Mount {
        /// The real path, without symbolic links.
        source: Vec<u8>,
        /// The path that programs see.
        target: Vec<u8>,
    }
}

wire! {
    /// A program to start.
    struct Command {
        /// The number by which frames refer to it.
        id: u32,
        /// The program's path, followed by its arguments.
        args: Vec<Vec<u8>>,
        /// The environment, as `NAME=value`.
        env: Vec<Vec<u8>>,
        /// The working directory.
        cwd: Vec<u8>,
        /// The stream end that it reads as stdin. By default, stdin is empty.
        stdin: Option<u64>,
        /// The stream end that it writes as stdout. By default, stdout goes to its log.
        stdout: Option<u64>,
        /// Whether it is the command for which a container exists.
        is_main: bool,
    }
}

wire! {
    /// A message to one end of a stream. The ends of a stream differ only in their lowest bit.
    enum Segment {
        /// Opens a TCP connection.
        Connect { src: SocketAddrV4, dest: SocketAddrV4 },
        /// A listener has taken the connection.
        Accept,
        /// The next bytes.
        Data { bytes: Vec<u8> },
        /// The peer has read this many bytes, so as many more may be sent.
        Window { bytes: u64 },
        /// The peer sends no more data.
        Finish,
        /// The peer has refused or aborted the connection.
        Reset,
        /// The peer has lost power or timed out, which only a later segment can reveal.
        Vanish,
        /// A keep-alive probe.
        Probe,
        /// From squall: this end's segments, or only its probe, are not being acknowledged.
        Stalled { is_probe: bool },
        /// From squall: the stalled segment has been acknowledged.
        Acknowledged,
        /// To squall: the following data arrives later than the preceding data.
        Gap,
    }
}

wire! {
    /// A change to the data directory. Paths are relative to it.
    enum DiskEvent {
        /// An entry was created. `mode` includes its type, and `target` is that of a symbolic link.
        Create { path: Vec<u8>, mode: u32, target: Vec<u8> },
        /// A file or directory was opened. Later events refer to it as `file`.
        Open { path: Vec<u8>, file: u64 },
        /// Its last descriptor was closed.
        Close { file: u64 },
        /// A hard link was created.
        Link { from: Vec<u8>, to: Vec<u8> },
        /// An entry was renamed, or two were exchanged.
        Rename { from: Vec<u8>, to: Vec<u8>, exchanges: bool },
        /// An entry was removed.
        Remove { path: Vec<u8> },
        /// Bytes were written, and also synced if the file has `O_DSYNC`.
        Write { file: u64, offset: u64, bytes: Vec<u8>, is_synced: bool },
        /// The length was set.
        Resize { file: u64, length: u64 },
        /// A range was set to zero.
        Clear { file: u64, offset: u64, length: u64 },
        /// The file was mapped for writing, so that it can change without an event.
        Map { file: u64 },
        /// A sync of the file has completed.
        Sync { file: u64 },
        /// No longer sent; see [`DiskEvent::SyncPages`].
        SyncMapped,
        /// A sync of the whole file system has completed.
        SyncAll,
        /// A sync of these bytes of a mapped file has completed.
        SyncPages { file: u64, offset: u64, length: u64 },
        /// Programs see this inode number for an entry.
        Number { path: Vec<u8>, inode: u64 },
        /// The modification time of the file with that number has changed.
        Touch { inode: u64, modified: u64 },
        /// A sync of the file has failed. As on Linux, a later one does not retry its pages.
        SyncFailed { file: u64 },
    }
}

wire! {
    /// A change to a file of the view that can lose power; see `disk/view/durability.rs`. Paths are
    /// absolute.
    enum ViewEvent {
        /// An existing file is about to change for the first time. These contents are durable.
        Adopt { path: Vec<u8>, mode: u32, bytes: Vec<u8> },
        /// A file was created.
        Create { path: Vec<u8>, mode: u32 },
        /// Bytes were written, and also synced if the file has `O_DSYNC`.
        Write { path: Vec<u8>, offset: u64, bytes: Vec<u8>, is_synced: bool },
        /// The length was set.
        Resize { path: Vec<u8>, length: u64 },
        /// A file was renamed.
        Rename { from: Vec<u8>, to: Vec<u8> },
        /// A file was removed.
        Remove { path: Vec<u8> },
        /// A sync of a file has completed.
        Sync { path: Vec<u8> },
        /// A sync of a directory has completed.
        SyncDirectory { path: Vec<u8> },
        /// All changes are durable, and each file will be adopted again.
        Settle,
    }
}

wire! {
    /// The optional behaviors of a machine.
    struct Variations {
        /// The new seed of all its random choices.
        seed: u64,
        /// Replaces [`Config::preempt_one_in`].
        preempt_one_in: u64,
        /// One in this many calls and clock readings delays its thread. 0 means none.
        delay_one_in: u64,
        /// The longest such delay, in ms.
        delay_max_ms: u64,
        /// The longest additional time that a sync takes, in ms.
        sync_delay_max_ms: u64,
        /// Whether a TCP write that is larger than a segment can arrive in parts.
        splits_large_writes: bool,
        /// Whether any TCP write can.
        splits_small_writes: bool,
        /// Whether a large nonblocking TCP write accepts only a part of its bytes.
        shortens_writes: bool,
        /// Whether closed connections keep their ports in `TIME_WAIT`.
        keeps_time_wait: bool,
        /// Whether threads and ready descriptors are served in any order after a pause.
        shuffles_after_pause: bool,
        /// Whether the monotonic clock starts again after a power loss.
        restarts_clock: bool,
        /// Replaces the two hours of `tcp_keepalive_time`.
        keep_alive_seconds: Option<u64>,
        /// Whether directories are listed in an order that depends on the seed, instead of by name.
        shuffles_directories: bool,
        /// Whether threads can be delayed at locks; see `switches.rs`.
        switches_at_locks: bool,
    }
}

wire! {
    /// A delay of the thread that makes one visit to a site; see `delays.rs`.
    struct PinnedDelay {
        /// The site.
        site: u64,
        /// The number of the visit, starting at 1.
        visit: u64,
        /// The number of that visit among those to all sites.
        step: u64,
        /// The length of the delay.
        ms: u64,
    }
}

wire! {
    /// The delays of a machine that runs alone.
    struct DelayPlan {
        /// The seed of the random delays.
        seed: u64,
        /// One in this many first visits to a site gets one. 0 means none.
        one_in: u64,
        /// The longest random delay.
        ms_max: u64,
        /// Whether pinned delays are identified by their step, instead of their site and visit.
        counts_steps: bool,
        /// Further delays, sorted by that key.
        pinned: Vec<PinnedDelay>,
        /// Raises the limit on the total of the delays that begin within one second.
        ms_per_second_max: u64,
        /// Whether calls and clock readings get no delays.
        spares_calls: bool,
        /// Whether the thread with the highest priority runs, instead of a random one.
        has_priorities: bool,
        /// Whether the turn ends with [`Frame::Started`] once a runtime has started up.
        awaits_start_up: bool,
        /// The only addresses that may get breakpoints, in order.
        breakpoints: Option<Vec<u64>>,
        /// The step at which the machine acts as on [`Frame::Probe`], or 0.
        probed_step: u64,
        /// The step from which threads have fixed priorities.
        fixed_order_step: Option<u64>,
        /// Selects those priorities. If it is even, a thread also runs until it waits.
        fixed_order: u64,
    }
}

wire! {
    /// A copy of the stack of a thread.
    struct RawStack {
        /// The thread.
        thread: u32,
        /// Its next instruction.
        instruction: u64,
        /// Its stack pointer, which is the address of `bytes`.
        start: u64,
        /// Its frame pointer.
        frame: u64,
        /// Its link register, or 0 if the architecture has none.
        link: u64,
        /// The innermost part of the stack.
        bytes: Vec<u8>,
    }
}

wire! {
    /// A position in the output of one turn.
    struct EffectCounts {
        /// The bytes sent over connections that this machine has opened.
        request_bytes: u64,
        /// The changes to its data.
        file_operations: u64,
    }
}

wire! {
    /// A call that has used the data or a TCP connection, and the state of its thread.
    struct CallEffect {
        /// The start of its output.
        before: EffectCounts,
        /// The end of its output.
        after: EffectCounts,
        /// The ID of the real process.
        real_process: u32,
        /// The path of its program.
        executable: Vec<u8>,
        /// Its working directory.
        cwd: Vec<u8>,
        /// The next instruction.
        instruction: u64,
        /// The stack pointer.
        stack: u64,
        /// The frame pointer.
        frame: u64,
        /// The link register, or 0 if the architecture has none.
        link: u64,
        /// The address of the thread-local storage.
        thread_pointer: u64,
        /// The data file that it has begun to read, or else empty.
        read_path: Vec<u8>,
        /// The thread's ID.
        thread: u32,
        /// The time at which it has read a part of a request from `accepted_end`, or else 0.
        received_ns: u64,
        /// The end of the accepted connection that it has read or written, or else 0.
        accepted_end: u64,
        /// The file descriptor of its connection.
        descriptor: u32,
        /// Whether an epoll instance watches that connection, as that of an event loop does.
        is_polled: bool,
        /// Whether it has written all the bytes that it was given.
        is_whole_write: bool,
        /// Its use of SQLite, if that is the only reason for this report.
        sqlite: Option<SqliteEvent>,
    }
}

wire! {
    /// A step in a program's use of SQLite; see `disk/sqlite.rs`.
    enum SqliteEvent {
        /// It has read the header of a database that it is opening.
        Opened,
        /// It has changed the lock at `start`. `kind` is as for `fcntl`, `header` is the start of
        /// the file, and `data_path` its path in the data directory. `is_shared` means that the
        /// other nodes have the same file at `path`.
        Locked {
            path: Vec<u8>, data_path: Option<Vec<u8>>, is_shared: bool, kind: u32, start: u64,
            header: Vec<u8>
        },
        /// It has hit a breakpoint, with six arguments, a result and a float in its registers.
        BreakpointHit { registers: Vec<u64> },
        /// Another thread may run next, for the first time since a breakpoint was hit.
        Switching,
    }
}

wire! {
    /// The points at which a thread can stall.
    enum StallPoint {
        /// After any system call.
        Call,
        /// After a call that reads, writes or syncs.
        Transfer,
        /// After a reading of the wall clock.
        WallClock,
        /// After a reading of another clock.
        MonotonicClock,
        /// After a reading of the wall clock from this call site.
        Site { site: u32 },
        /// During a sync. This stalls every thread that syncs.
        Sync,
    }
}

wire! {
    /// The ways in which a disk can fail.
    enum DiskFailure {
        /// Some writes and syncs fail with `EIO`.
        Errors,
        /// Creating or extending a file fails with `ENOSPC`.
        Full,
    }
}

wire! {
    /// A record lock on a file that machines share; see `disk/peer_locks.rs`.
    struct SharedLock {
        /// The inode number that programs see.
        inode: u64,
        /// The offset of its first byte.
        start: u64,
        /// The offset after its last byte, or `u64::MAX` if it has no end.
        end: u64,
        /// Whether it is a write lock.
        is_exclusive: bool,
        /// The process that holds it, or `u32::MAX` if an open file does.
        process: u32,
    }
}

wire! {
    /// A copy of a private file or directory.
    struct CopiedFile {
        /// The real device of the original.
        old_device: u64,
        /// The real inode number of the original.
        old_inode: u64,
        /// The real device of the copy.
        device: u64,
        /// The real inode number of the copy.
        inode: u64,
        /// The real path of the copy.
        path: Vec<u8>,
    }
}

wire! {
    /// The differences between the real files of a snapshot's run and those of a new run.
    struct Relocation {
        /// The old and the new path of each directory that has moved.
        directories: Vec<Mount>,
        /// The files that have been copied.
        files: Vec<CopiedFile>,
    }
}

wire! {
    /// A message between squall and a machine.
    #[allow(clippy::large_enum_variant, reason = "`Configure` is part of the released API")]
    enum Frame {
        /// A segment for the stream end `end`.
        Segment { end: u64, segment: Segment },
        /// A UDP datagram.
        Datagram { src: SocketAddrV4, dest: SocketAddrV4, bytes: Vec<u8> },
        /// The first frame to a machine.
        Configure { config: Config },
        /// Starts a program.
        Spawn { command: Command },
        /// Kills all processes. With a power loss, their peers are not told.
        Kill { loses_power: bool },
        /// Stops all processes.
        Pause,
        /// Continues all processes.
        Resume,
        /// Stops all processes after this many changes to the data, of one of the `kinds`: a bit
        /// each for writes, syncs, renames and other changes to names. Zero cancels that.
        StopAfter { operations: u64, kinds: u32 },
        /// Keeps syncs from completing until the next kill.
        StallSyncs,
        /// The machine has stopped after a file operation, a sync has stalled, or a call has
        /// failed because of [`Frame::FailDisk`].
        Stopped { operation: String },
        /// Output of a command, or of one of the [`SDK_STREAMS`](crate::SDK_STREAMS).
        Log { command: u32, bytes: Vec<u8> },
        /// A command has ended, with a status as from `waitpid`.
        Exited { command: u32, status: u32 },
        /// A change to the data directory.
        Disk { event: DiskEvent },
        /// A program has read the wall clock, for the first time since its offset changed.
        ClockRead,
        /// A program asked for a feature that the machine lacks, and may be able to do without.
        Missing { feature: String },
        /// The machine has halted, because a program did something that cannot be simulated.
        Unsupported { what: String },
        /// After a power loss, the real inode `real` has this number and modification time.
        RestoreInode { real: u64, inode: u64, modified: u64 },
        /// A line of the log of system calls.
        CallLog { line: String },
        /// A program has opened an installed file for reading, or has executed it.
        FileRead { path: Vec<u8>, is_program: bool },
        /// Reseeds the machine, and sets its optional behaviors.
        Vary { variations: Variations },
        /// Stalls the thread that reaches such a point after `skip` others, or its process.
        Stall { point: StallPoint, skip: u64, whole_process: bool },
        /// A thread has stalled, as requested.
        Stalled { what: String },
        /// Lets all stalled threads continue.
        EndStall,
        /// The machine has passed a crash point, for the first time since [`Frame::Vary`].
        /// `exposure` counts the distinct operations since all written files were last synced.
        CrashPoint { point: String, exposure: u64 },
        /// A program has read the wall clock from this call site, for the first time since
        /// [`Frame::Vary`].
        ClockSite { site: u32 },
        /// Stops all processes when they reach that crash point for the `count`th time.
        StopAt { point: String, count: u64 },
        /// If the machine stops at a synchronous write before the next kill, it is not synced.
        InterruptWrites,
        /// Makes the disk fail until the next kill.
        FailDisk { failure: DiskFailure },
        /// For the loader, alone in its turn: writes a snapshot of the machine to this file.
        Save { path: Vec<u8> },
        /// For the loader, alone in the first turn of a machine that starts from a snapshot.
        Restore { relocation: Relocation },
        /// Announces that no further frame will arrive, and replaces the thread delays.
        RunAlone { delays: DelayPlan },
        /// A machine that runs alone has delayed the thread with this description, or could have.
        Delayed { delay: PinnedDelay, at: u64, what: String },
        /// A program on such a machine has read the wall clock.
        WallClockRead { at: u64 },
        /// A machine has changed a file in the upper tree, which now has this number and time.
        /// squall passes the frame on to the other machines.
        ViewChanged { path: Vec<u8>, inode: u64, modified: u64 },
        /// The machine has halted, because its files exceed a limit. `what` follows "the program".
        OverQuota { what: String },
        /// The two operations of the preceding [`Frame::CrashPoint`] are the same.
        RepeatedOperation,
        /// On a machine that runs alone, a program has found no server at a port or a Unix socket,
        /// or there has been one. Each such frame is sent once.
        Endpoint { name: String, is_served: bool },
        /// A runtime has started up, and its tests are about to begin.
        Started,
        /// On a machine that runs alone, a breakpoint has been hit, so it is at an instruction.
        BreakpointHit { address: u64 },
        /// Makes all processes report their stacks. The run cannot continue afterward.
        Probe,
        /// A probe has begun at a step of this thread, or else `thread` is 0.
        Probing { process: u32, thread: u32 },
        /// A part of the stack dump that a runtime has written for a probe.
        StackDump { process: u32, bytes: Vec<u8> },
        /// The stacks of a process without such a runtime, and the text of its `/proc/self/maps`.
        RawStacks { process: u32, maps: Vec<u8>, stacks: Vec<RawStack> },
        /// A wait during which a thread was delayed has reached its deadline, just before `step`.
        Expired { step: u64, began: u64, at: u64 },
        /// Python's hooks leave out some thread switches. They define a bit for each reason.
        HooksLimited { reasons: u32 },
        /// From the loader, alone and in the middle of a turn. It continues after an empty reply.
        Effect { effect: CallEffect },
        /// Follows a [`Frame::ViewChanged`] if the file's change time is not its modification time.
        ChangeTime { inode: u64, changed: u64 },
        /// Replaces the records of a container's name server.
        NameRecords { records: Vec<NameRecord> },
        /// Sends a signal to process 1 of a container.
        SignalContainer { signal: u32 },
        /// Gives a container without processes a new address. squall then removes its upper tree.
        Recreate { ip: u32 },
        /// The data has been copied. The earlier frames precede the change that follows the copy.
        Checkpoint,
        /// Stops the machine before the next change to its data that follows a message in one turn.
        StopAfterSending,
        /// From a machine, all its locks on shared files. To a machine, those of all the others.
        SharedLocks { locks: Vec<SharedLock> },
        /// The view counts as durable now. If it can lose power, its changes are reported.
        FollowView { can_lose_power: bool },
        /// Such a change.
        View { event: ViewEvent },
        /// A program has used a path at which it could keep data. Repetitions may be left out.
        ViewUsed { path: Vec<u8>, is_change: bool },
    }
}

impl Turn {
    /// Appends the turn's length, as four bytes, and the turn.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let start = out.len();
        0_u32.put(out);
        self.put(out);
        let length = (out.len() - start - 4) as u32;
        out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    }

    /// Decodes consecutive turns.
    pub fn decode_all(mut bytes: &[u8]) -> impl Iterator<Item = Self> {
        core::iter::from_fn(move || u32::take(&mut bytes).and_then(|_| Self::take(&mut bytes)))
    }

    /// Decodes what [`Turn::encode`] wrote. Returns `None` if that is incomplete.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let length = u32::take(&mut bytes)?;
        Self::take(&mut bytes.get(..length as usize)?)
    }
}
