// Package squall is a node of a distributed system that speaks JSON lines on stdin and stdout.
//
//	node := squall.New()
//	node.On("echo", func(msg *squall.Message) {
//		node.Reply(msg, squall.Body{"type": "echo_ok", "echo": squall.Get[any](msg, "echo")})
//	})
//	node.Run()
//
// One file, standard library only. It works under squall and under Maelstrom. Handlers, timers and
// what follows a call run one after the other, so that they need no locks.
//
// The loop runs in turns. A turn handles one message, fires the timers that are due, syncs every
// DurableLog, and only then writes the messages that were sent.
//
// The library does not limit the size of its input. It uses the system clock, unless the harness
// provides a timer service and sets SQUALL_TIMER=1. With SQUALL_TURNS=1, it also reports the end of
// each turn, so that time can be virtual. math/rand then depends only on the run's seed and the
// node's ID, while math/rand/v2 and map order stay random. Use Now, After and Every: a program that
// uses the clock or the timers of package time needs squall's shim, or else runs in real time.
package squall

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"go/scanner"
	"go/token"
	"hash/fnv"
	"math"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The protocol's error codes. All but Timeout and Crash say that the request had no effect.
const (
	Timeout                = 0
	NodeNotFound           = 1
	NotSupported           = 10
	TemporarilyUnavailable = 11
	MalformedRequest       = 12
	Crash                  = 13
	Abort                  = 14
	NotYet                 = 15
	KeyDoesNotExist        = 20
	KeyAlreadyExists       = 21
	PreconditionFailed     = 22
	TxnConflict            = 30
)

// Body is what a message says. Numbers that came are json.Number, whatever their size.
type Body map[string]any

// Error refuses a request: panic with it in a handler or in what follows a call.
type Error struct {
	Code int
	Text string
}

func (e *Error) Error() string { return fmt.Sprintf("error %d: %s", e.Code, e.Text) }

// Body returns the error as the body of a response, for use with Reply.
func (e *Error) Body() Body { return Body{"type": "error", "code": e.Code, "text": e.Text} }

// Message is what came.
type Message struct {
	Src, Dest string
	Body      Body
	fields    map[string]json.RawMessage
	answered  bool
}

// Type is what the message is about.
func (m *Message) Type() string { text, _ := m.Body["type"].(string); return text }

// Get is a field that has to be there, as a value of this type. Else the request is refused.
func Get[T any](msg *Message, field string) T {
	var value T
	raw, ok := msg.fields[field]
	text := fmt.Sprintf("missing field %q", field)
	if ok {
		err := decode(raw, &value)
		if err == nil {
			return value
		}
		text = fmt.Sprintf("field %q: %v", field, err)
	}
	text += placeOfAuthor()
	Log(text+":", msg.Body)
	panic(&Error{MalformedRequest, text})
}

// placeOfAuthor is the line of the author's program that led here, for the end of a sentence.
func placeOfAuthor() string {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	library, more := frames.Next()
	for more {
		var frame runtime.Frame
		frame, more = frames.Next()
		if frame.File != library.File && !strings.HasPrefix(frame.Function, "runtime.") {
			return fmt.Sprintf(" (%s, line %d)", filepath.Base(frame.File), frame.Line)
		}
	}
	return ""
}

// Timer is what After and Every return.
type Timer struct {
	due  float64
	call func()
}

// Cancel lets the timer never fire.
func (t *Timer) Cancel() { t.call = nil }

// Node is one node. ID, IDs (everybody) and Peers (everybody else) are known once init came.
type Node struct {
	ID    string
	IDs   []string
	Peers []string

	// Random is this node's random number generator. Under squall, it depends only on the seed of
	// the run and the ID of the node, in real time too. Elsewhere, it differs in every process.
	Random *rand.Rand

	handlers   map[string]func(*Message)
	calls      map[int64]func(*Message)
	nextID     int64
	out        *bufio.Writer
	request    *Message // what is being handled
	timers     []*Timer // by the time at which they are due
	hasService bool
	started    time.Time
	told       [2]float64 // the service's time, ms: when it was first told, and last
	wasTold    bool
	wakeAt     float64 // the service will say something by then,
	wakeID     int64   // in answer to this request
	saysTurns  bool
	readCount  int64  // lines
	ownClock   string // where the program uses the machine's clock, if it does

	goals map[string]bool // whether each Sometimes has been true

	stateSource func() Body
	shown       map[string]string // the offset and the JSON that were last shown for each name

	logs []*logFile
	held []byte // messages that wait for the logs to be synced
}

// New makes a node.
func New() *Node {
	node := &Node{
		handlers: map[string]func(*Message){},
		calls:    map[int64]func(*Message){},
		goals:    map[string]bool{},
		// Elsewhere only the clock tells the lives of a node apart. This is below 2^53 until 2039.
		nextID:     time.Now().UnixMilli() << 12,
		out:        bufio.NewWriter(os.Stdout),
		hasService: os.Getenv("SQUALL_TIMER") == "1",
		started:    time.Now(),
		wakeAt:     math.Inf(1),
	}
	// Who waits by the machine's clock has no virtual time.
	node.saysTurns = node.hasService && os.Getenv("SQUALL_TURNS") == "1"
	if life, err := strconv.ParseInt(os.Getenv("SQUALL_LIFE"), 10, 32); err == nil {
		node.nextID = (life + 1) << 32
	}
	node.Random = rand.New(rand.NewSource(time.Now().UnixNano() ^ int64(os.Getpid())<<32))
	node.seedRandom(os.Getenv("SQUALL_NODE"))
	return node
}

// What an author uses.

// Log writes a line to the node's log. Stdout is the wire; this goes to stderr.
func Log(words ...any) { fmt.Fprintln(os.Stderr, words...) }

// On calls the handler with every message of this type. A handler of "init" runs just before
// init_ok, which is sent for it.
func (n *Node) On(kind string, handler func(*Message)) { n.handlers[kind] = handler }

// Send sends a message that may be lost and that nobody answers.
func (n *Node) Send(dest string, body Body) { n.post(dest, body, "", nil) }

// Reply answers a request.
func (n *Node) Reply(request *Message, body Body) {
	if id, ok := request.fields["msg_id"]; ok {
		n.post(request.Src, body, "in_reply_to", id)
	} else {
		n.post(request.Src, body, "", nil)
	}
	request.answered = true
}

// RPC sends a request and calls then once: with the answer, or with an error, which is an *Error.
// After so many seconds without an answer the error is a Timeout. What then panics with goes to the
// client whose request was being handled when the call was made.
func (n *Node) RPC(dest string, body Body, seconds float64, then func(*Message, error)) {
	id, request := n.Fresh(), n.request
	var timer *Timer
	finish := func(answer *Message, err error) {
		timer.Cancel()
		delete(n.calls, id)
		n.guard(request, func() { then(answer, err) })
	}
	timer = n.After(seconds, func() { finish(nil, &Error{Timeout, "no answer from " + dest}) })
	n.calls[id] = func(answer *Message) {
		if answer.Type() != "error" {
			finish(answer, nil)
			return
		}
		refusal := &Error{Code: Crash}
		_ = decode(answer.fields["code"], &refusal.Code)
		refusal.Text, _ = answer.Body["text"].(string)
		finish(nil, refusal)
	}
	n.post(dest, body, "msg_id", id)
}

// After calls once, so many seconds from now and not before init.
func (n *Node) After(seconds float64, call func()) *Timer {
	timer := &Timer{due: n.Now() + seconds, call: call}
	n.arm(timer)
	return timer
}

// Every calls again and again, so many seconds apart.
func (n *Node) Every(seconds float64, call func()) *Timer {
	timer := n.After(seconds, nil)
	timer.call = func() {
		now, late := n.Now(), 0.0
		if seconds > 0 && !n.saysTurns {
			// Delays must not add up, or nodes that share a processor fall into step.
			late = math.Mod(now-timer.due, seconds)
		}
		timer.due = now + seconds - late
		n.arm(timer)
		call()
	}
	return timer
}

// Now is the time in seconds on a clock that never goes back.
func (n *Node) Now() float64 {
	if n.hasService {
		return (n.told[1] - n.told[0]) / 1000
	}
	return time.Since(n.started).Seconds()
}

// Fresh is an integer that this node never had before, not even in a former life.
func (n *Node) Fresh() int64 {
	n.nextID++
	return n.nextID
}

// Always fails the run if the condition is false. Unlike a panic, it does not end the handler.
func (n *Node) Always(condition bool, name string) {
	if !condition && !n.assert(Body{"type": "always", "name": name, "holds": false}) {
		Log("assertion violated:", name)
	}
}

// Sometimes states that the condition should be true in some run. Reports list it if it never was.
func (n *Node) Sometimes(condition bool, name string) {
	if held, known := n.goals[name]; !known || (condition && !held) {
		n.goals[name] = condition
		n.assert(Body{"type": "sometimes", "name": name, "holds": condition})
	}
}

// Agree fails the run if two calls, on any nodes, give one key different values. For example,
// Agree("leader", term, node.ID). Keys and values are compared as JSON.
func (n *Node) Agree(name string, key, value any) {
	n.assert(Body{"type": "agree", "name": name, "key": key, "value": value})
}

// shownItemsMax is the number of items of a slice that squall shows.
const shownItemsMax = 64

// Show publishes state for squall's page and reports, as in Show(Body{"role": "leader"}).
func (n *Node) Show(state Body) {
	if os.Getenv("SQUALL_ASSERTIONS") != "1" {
		return
	}
	if n.shown == nil {
		n.shown = map[string]string{}
	}
	values, offsets := Body{}, Body{}
	for name, value := range state {
		offset := 0
		if list := reflect.ValueOf(value); list.Kind() == reflect.Slice && list.Len() > shownItemsMax {
			offset = list.Len() - shownItemsMax
			value = list.Slice(offset, list.Len()).Interface()
		}
		text, err := json.Marshal(value)
		if err != nil {
			text, _ = json.Marshal(fmt.Sprint(value)) // a string always has a JSON form
		}
		if key := strconv.Itoa(offset) + " " + string(text); n.shown[name] != key {
			n.shown[name], values[name], offsets[name] = key, json.RawMessage(text), offset
		}
	}
	if len(values) > 0 {
		n.assert(Body{"type": "show", "values": values, "offsets": offsets})
	}
}

// ShowEachStep passes the result of a function to Show after every step.
func (n *Node) ShowEachStep(source func() Body) { n.stateSource = source }

// showState must not change what the node does, even if the author's function panics.
func (n *Node) showState() {
	if n.stateSource == nil || n.ID == "" {
		return
	}
	defer func() {
		_, hasFailed := n.shown["show failed"]
		if failure := recover(); failure != nil {
			if !hasFailed {
				Log("show failed:", failure)
			}
			n.Show(Body{"show failed": fmt.Sprint(failure)})
		} else if hasFailed {
			n.Show(Body{"show failed": nil})
		}
	}()
	n.Show(n.stateSource())
}

// assert sends an assertion. It returns false if the harness does not check assertions.
func (n *Node) assert(body Body) bool {
	isChecked := os.Getenv("SQUALL_ASSERTIONS") == "1"
	if isChecked {
		n.post("timer", body, "", nil)
	}
	return isChecked
}

// Run serves until stdin ends.
func (n *Node) Run() {
	if n.saysTurns {
		if _, file, _, ok := runtime.Caller(1); ok {
			n.ownClock = findClock(filepath.Dir(file))
		}
		n.runTurns()
		return
	}
	lines := make(chan []byte)
	go read(lines)
	for {
		var due <-chan time.Time
		if seconds, ok := n.fireDueTimers(); ok {
			due = time.After(time.Duration(seconds * float64(time.Second)))
		}
		n.showState()
		if n.flush() != nil {
			return // the harness is gone
		}
		select {
		case line, ok := <-lines:
			if !ok {
				return
			}
			n.receive(line)
		case <-due:
		}
	}
}

// runTurns serves in virtual time, where only input can wake the node. Reading it in a second
// goroutine would double the cost of a turn.
func (n *Node) runTurns() {
	in := bufio.NewReader(os.Stdin)
	for {
		n.fireDueTimers()
		n.showState()
		n.endTurn()
		if n.flush() != nil {
			return // the harness is gone
		}
		line, err := in.ReadBytes('\n')
		if len(bytes.TrimSpace(line)) > 0 {
			n.readCount++
			n.receive(line)
		} else if err != nil {
			return
		}
	}
}

// endTurn lets time pass, where it is virtual: whatever else keeps time has to be known.
func (n *Node) endTurn() {
	own := n.ownClock
	for tries := 0; runtime.NumGoroutine() > 1; tries++ {
		if tries == 20 {
			own = "it has a goroutine that goes on after the handler"
			break
		}
		time.Sleep(time.Millisecond) // most are over soon
	}
	if own != "" {
		n.post("timer", Body{"type": "turn", "read": n.readCount, "own": own}, "", nil)
		return
	}
	line := append(n.out.AvailableBuffer(), `{"src":"","dest":"timer","body":{"type":"turn","read":`...)
	n.write(append(strconv.AppendInt(line, n.readCount, 10), "}}\n"...))
}

// machineClock has the functions of package time that virtual time would cheat.
var machineClock = map[string]bool{
	"Now": true, "Since": true, "Until": true, "After": true, "AfterFunc": true,
	"Tick": true, "NewTimer": true, "NewTicker": true,
}

// findClock names the first use of the machine's clock in the sources of a folder. Go can neither
// replace that clock nor tell who reads it, so the sources are the only evidence.
func findClock(folder string) string {
	paths, _ := filepath.Glob(filepath.Join(folder, "*.go"))
	for _, path := range paths {
		source, err := os.ReadFile(path)
		if err != nil || strings.HasSuffix(path, "_test.go") || !bytes.Contains(source, []byte(`"time"`)) {
			continue
		}
		file := token.NewFileSet().AddFile(path, -1, len(source))
		var tokens scanner.Scanner
		tokens.Init(file, source, nil, 0)
		var before [2]string
		for {
			at, kind, text := tokens.Scan()
			if kind == token.EOF {
				break
			}
			if before == [2]string{"time", "."} && machineClock[text] {
				name, line := filepath.Base(path), file.Line(at)
				return fmt.Sprintf("it calls time.%s (%s, line %d)", text, name, line)
			}
			if kind != token.IDENT {
				text = kind.String()
			}
			before = [2]string{before[1], text}
		}
	}
	return ""
}

// In the order of a message's life.

func read(lines chan<- []byte) {
	in := bufio.NewReader(os.Stdin)
	for {
		line, err := in.ReadBytes('\n')
		if len(bytes.TrimSpace(line)) > 0 {
			lines <- line
		}
		if err != nil {
			close(lines)
			return
		}
	}
}

func (n *Node) receive(line []byte) {
	var envelope struct {
		Src, Dest string
		Body      map[string]json.RawMessage
		Now       *float64
	}
	if err := json.Unmarshal(line, &envelope); err != nil || envelope.Body == nil {
		Log("not a message with an object as its body:", err)
		return
	}
	msg := &Message{Src: envelope.Src, Dest: envelope.Dest, Body: Body{}, fields: envelope.Body}
	for name, raw := range msg.fields {
		msg.Body[name] = decodeValue(raw)
	}
	if envelope.Now != nil {
		n.hear(*envelope.Now)
	}
	if msg.Body["in_reply_to"] == nil {
		n.guard(msg, func() { n.handle(msg) })
		return
	}
	var id int64
	if decode(msg.fields["in_reply_to"], &id) == nil && n.calls[id] != nil {
		n.calls[id](msg)
	} // else it answers a call that is over
}

// What a program draws before init is the same in each run, too.
func init() {
	if os.Getenv("SQUALL_TURNS") == "1" {
		seedChance(os.Getenv("SQUALL_NODE"))
	}
}

func seedChance(node string) {
	seed := fnv.New64a()
	seed.Write([]byte(os.Getenv("SQUALL_SEED") + "/" + node))
	rand.Seed(int64(seed.Sum64()))
}

// seedRandom gives Random a sequence that is independent of the one in math/rand.
func (n *Node) seedRandom(id string) {
	if runSeed, ok := os.LookupEnv("SQUALL_SEED"); ok {
		seed := fnv.New64a()
		seed.Write([]byte(runSeed + "/" + id + "/random"))
		n.Random.Seed(int64(seed.Sum64()))
	}
}

func (n *Node) handle(msg *Message) {
	handler, ok := n.handlers[msg.Type()]
	switch {
	case msg.Type() == "init":
		n.ID, n.IDs = Get[string](msg, "node_id"), Get[[]string](msg, "node_ids")
		for _, id := range n.IDs {
			if id != n.ID {
				n.Peers = append(n.Peers, id)
			}
		}
		if n.saysTurns {
			seedChance(n.ID)
		}
		n.seedRandom(n.ID)
		if n.hasService { // from the answer on, every message tells the time
			n.post("timer", Body{"type": "hello", "v": 1}, "msg_id", 0)
		}
		if ok {
			handler(msg)
		}
		n.Reply(msg, Body{"type": "init_ok"})
	case ok:
		handler(msg)
	case msg.Type() == "error":
		Log("an error from", msg.Src, msg.Body)
	default:
		panic(&Error{NotSupported, fmt.Sprintf("unknown type %q", msg.Type())})
	}
}

// guard calls; a panic goes to whoever made the request and still waits.
func (n *Node) guard(request *Message, call func()) {
	outer := n.request
	n.request = request
	defer func() {
		n.request = outer
		reason := recover()
		if reason == nil {
			return
		}
		refusal, ok := reason.(*Error)
		if !ok {
			Log(reason, string(debug.Stack()))
			refusal = &Error{Crash, fmt.Sprint(reason) + placeOfAuthor()}
		}
		if request != nil && !request.answered && request.fields["msg_id"] != nil {
			n.Reply(request, refusal.Body())
		} else {
			Log("refused, but nobody waits for it:", refusal)
		}
	}()
	call()
}

func (n *Node) post(dest string, body Body, idName string, id any) {
	said := body
	_, hasID := body["msg_id"]
	if _, isReply := body["in_reply_to"]; hasID || isReply || idName != "" || body == nil {
		said = Body{}
		for key, value := range body {
			if key != "msg_id" && key != "in_reply_to" {
				said[key] = value
			}
		}
	}
	if idName != "" {
		said[idName] = id
	}
	line, err := json.Marshal(struct {
		Body Body   `json:"body"`
		Dest string `json:"dest"`
		Src  string `json:"src"`
	}{said, dest, n.ID})
	if err != nil {
		panic(err) // the body has something in it that has no JSON form
	}
	n.write(append(line, '\n'))
}

func (n *Node) write(line []byte) {
	n.held = append(n.held, line...) // a full n.out would write it before the end of the turn
}

// flush syncs the logs, and then writes the messages of this turn.
func (n *Node) flush() error {
	for _, log := range n.logs {
		log.sync()
	}
	n.out.Write(n.held) // Flush returns any error
	n.held = n.held[:0]
	return n.out.Flush()
}

// Durable storage.

// DurableLog is an append-only list of records that survives a crash. A record reaches the disk
// before any message of the same turn leaves, even a message that was sent before Append.
//
// Records are stored as JSON, one per line, so only the exported fields of a struct are kept.
type DurableLog[T any] struct {
	file *logFile
}

// OpenLog opens or creates the log of this name in the directory SQUALL_DATA. It discards a last
// record that a crash left incomplete. Without SQUALL_DATA, the log is kept in memory only.
//
// Open each log once. OpenLog panics if the disk fails, and so does Run if a later write fails.
func OpenLog[T any](node *Node, name string) *DurableLog[T] {
	file := &logFile{}
	if dir := os.Getenv("SQUALL_DATA"); dir != "" {
		file.open(filepath.Join(dir, name))
	}
	node.logs = append(node.logs, file)
	return &DurableLog[T]{file}
}

// Append adds a copy of the record to the end of the log. It panics if the record has no JSON form.
func (l *DurableLog[T]) Append(record T) {
	line, err := json.Marshal(&record)
	must(err)
	l.file.data = append(append(l.file.data, line...), '\n')
}

// Records returns a copy of all records, oldest first, including those from before a restart.
// It panics if a record is not a T.
func (l *DurableLog[T]) Records() []T {
	records := make([]T, bytes.Count(l.file.data, []byte{'\n'}))
	rest := l.file.data
	for i := range records {
		var line []byte
		line, rest, _ = bytes.Cut(rest, []byte{'\n'})
		must(decode(line, &records[i]))
	}
	return records
}

// logFile is the part of a DurableLog that does not depend on the type of its records.
type logFile struct {
	file   *os.File // nil if the log is in memory only
	data   []byte   // complete lines
	synced int      // length of the prefix of data that is on disk
}

func (f *logFile) open(path string) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o644)
	must(err)
	data, err := os.ReadFile(path)
	must(err)
	// A torn line was never synced, so nothing after it can have been acknowledged.
	valid := 0
	for {
		line, _, complete := bytes.Cut(data[valid:], []byte{'\n'})
		if !complete || !json.Valid(line) {
			break
		}
		valid += len(line) + 1
	}
	must(file.Truncate(int64(valid)))
	f.file, f.data, f.synced = file, data[:valid], valid

	// The previous incarnation may have crashed between a write and its sync.
	fsync(file)
	dir, err := os.Open(filepath.Dir(path))
	must(err)
	defer dir.Close()
	fsync(dir) // makes the name of a new file durable
}

func (f *logFile) sync() {
	if f.file == nil || f.synced == len(f.data) {
		return
	}
	_, err := f.file.Write(f.data[f.synced:])
	must(err)
	fsync(f.file)
	f.synced = len(f.data)
}

// fsync does nothing in virtual time, where no fault discards what the operating system holds.
func fsync(file *os.File) {
	if os.Getenv("SQUALL_TURNS") != "1" {
		must(file.Sync())
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Time.

func (n *Node) hear(now float64) {
	if !n.wasTold {
		n.told[0], n.wasTold = now, true
	}
	n.told[1] = now
}

func (n *Node) arm(timer *Timer) {
	at := sort.Search(len(n.timers), func(i int) bool { return n.timers[i].due > timer.due })
	n.timers = append(n.timers, nil)
	copy(n.timers[at+1:], n.timers[at:])
	n.timers[at] = timer
}

// fireDueTimers says how long to wait for the next one, unless the service does that for us.
func (n *Node) fireDueTimers() (seconds float64, ok bool) {
	if n.ID == "" {
		return 0, false
	}
	now, count := n.Now(), 0
	for count < len(n.timers) && n.timers[count].due <= now {
		count++
	}
	// What is armed meanwhile waits for the next turn: others want to be heard, too.
	due := n.timers[:count]
	n.timers = n.timers[count:]
	for _, timer := range due {
		if timer.call != nil {
			n.guard(nil, timer.call)
		}
	}
	if len(n.timers) == 0 {
		return 0, false
	}
	next := n.timers[0].due
	if n.hasService {
		n.askToBeWoken(next)
		return 0, false
	}
	return math.Max(0, next-n.Now()), true
}

func (n *Node) askToBeWoken(due float64) {
	if due >= n.wakeAt {
		return
	}
	id := n.Fresh()
	n.wakeAt, n.wakeID = due, id
	n.calls[id] = func(*Message) {
		delete(n.calls, id)
		if n.wakeID == id { // else an earlier call has replaced it
			n.wakeAt = math.Inf(1)
		}
	}
	ms := math.Max(1, math.Ceil((due-n.Now())*1000))
	n.post("timer", Body{"type": "sleep", "ms": int64(ms)}, "msg_id", id)
}

// decodeValue decodes valid JSON, without the cost of a decoder for the commonest values.
func decodeValue(text []byte) (value any) {
	switch first := text[0]; {
	case first == '-' || '0' <= first && first <= '9':
		return json.Number(text)
	case first == '"' && bytes.IndexByte(text, '\\') < 0:
		return string(text[1 : len(text)-1])
	case first == 't' || first == 'f':
		return first == 't'
	case first == 'n':
		return nil
	case string(text) == "[]":
		return []any{}
	}
	_ = decode(text, &value)
	return value
}

func decode(text []byte, into any) error {
	switch into := into.(type) {
	case *int:
		if number, err := strconv.Atoi(string(text)); err == nil {
			*into = number
			return nil
		}
		return json.Unmarshal(text, into)
	case *int64:
		if number, err := strconv.ParseInt(string(text), 10, 64); err == nil {
			*into = number
			return nil
		}
		return json.Unmarshal(text, into)
	case *float64, *bool, *string:
		return json.Unmarshal(text, into)
	}
	reused := decoders.Get().(*reusableDecoder)
	reused.input.Reset(text)
	if err := reused.decoder.Decode(into); err != nil {
		return err // a decoder remembers its error, so this one is dropped
	}
	decoders.Put(reused)
	return nil
}

// reusableDecoder keeps its buffers from one value to the next.
type reusableDecoder struct {
	input   bytes.Reader
	decoder *json.Decoder
}

var decoders = sync.Pool{New: func() any {
	reused := &reusableDecoder{}
	reused.decoder = json.NewDecoder(&reused.input)
	reused.decoder.UseNumber()
	return reused
}}
