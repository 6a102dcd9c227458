// Adds the hooks for JSON, HTTP and channels to the standard library. Each one makes some packages
// compile again, so a program gets only those that it needs. If this version of Go lacks the text
// that a hook needs, the recording goes without its events.

package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
)

// patch is an insertion into a file of the standard library, after every occurrence of some text.
type patch struct{ file, after, text string }

// packageHooks are variables that patches of one package call, and that package main sets.
type packageHooks struct {
	patches      []patch
	declarations string
	setter       string // a call of the support, in which the package has the name _squallNAME
}

var (
	decodingPatch = patch{
		"encoding/json/decode.go", "func (d *decodeState) unmarshal(v any) error {",
		" if SquallDecoded != nil { defer SquallDecoded(d.data, v) };",
	}
	nodeJSONHooks = packageHooks{
		[]patch{decodingPatch},
		"var SquallDecoded func([]byte, any)",
		"CaptureDecoding(&_squalljson.SquallDecoded)",
	}
	serverJSONHooks = packageHooks{
		[]patch{
			decodingPatch,
			{"encoding/json/encode.go", "buf := append([]byte(nil), e.Bytes()...)",
				"; SquallEncoded(buf)"},
			{"encoding/json/encode.go", "b2, err = appendIndent(b2, b, prefix, indent)",
				"; SquallEncoded(b2)"},
			{"encoding/json/stream.go", "b := e.Bytes()", "; SquallEncoded(b)"},
			{"encoding/json/stream.go", "b = enc.indentBuf", "; SquallEncoded(b)"},
		},
		"var SquallDecoded func([]byte, any); var SquallEncoded = func([]byte) {}",
		"HookJSON(&_squalljson.SquallDecoded, &_squalljson.SquallEncoded)",
	}

	// Since Go 1.27, package encoding/json is built on encoding/json/v2.
	decodingPatchV2 = patch{
		"encoding/json/v2/arshal.go",
		"func Unmarshal(in []byte, out any, opts ...Options) (err error) {",
		" if SquallDecoded != nil { defer SquallDecoded(in, out) };",
	}
	nodeJSONHooksV2 = packageHooks{
		[]patch{decodingPatchV2},
		nodeJSONHooks.declarations,
		"CaptureDecoding(&_squallv2.SquallDecoded)",
	}
	serverJSONHooksV2 = packageHooks{
		[]patch{
			decodingPatchV2,
			{"encoding/json/v2/arshal.go",
				"func Marshal(in any, opts ...Options) (out []byte, err error) {",
				" defer func() { if err == nil { SquallEncoded(out) } }();"},
			{"encoding/json/v2_encode.go", "b, err = appendIndent(nil, b, prefix, indent)",
				"; jsonv2.SquallEncoded(b)"},
			{"encoding/json/v2_stream.go", "b = append(b, '\\n')", "; jsonv2.SquallEncoded(b)"},
		},
		serverJSONHooks.declarations,
		"HookJSON(&_squallv2.SquallDecoded, &_squallv2.SquallEncoded)",
	}

	httpHooks = packageHooks{
		[]patch{
			{"net/http/transport.go", "testHookEnterRoundTrip()", "; SquallRequesting(pc.conn)"},
			{"net/http/server.go", "func (w *response) WriteHeader(code int) {",
				" SquallResponding();"},
			{"net/http/server.go", "dataB []byte, dataS string) (n int, err error) {",
				" SquallResponding();"},
		},
		"var SquallRequesting = func(any) {}; var SquallResponding = func() {}",
		"HookHTTP(&_squallhttp.SquallRequesting, &_squallhttp.SquallResponding)",
	}
	channelPatches = []patch{
		{"runtime/chan.go",
			"func send(c *hchan, sg *sudog, ep unsafe.Pointer, unlockf func(), skip int) {",
			" squallServeReceiver(c, sg.g);"},
		{"runtime/chan.go",
			"func recv(c *hchan, sg *sudog, ep unsafe.Pointer, unlockf func(), skip int) {",
			" squallServeSender(c, sg.g);"},
		{"runtime/chan.go", "c.qcount++", "; squallEnqueued(c)"},
		{"runtime/chan.go", "c.qcount--", "; squallDequeued(c)"},
		{"runtime/select.go", "c.qcount++", "; squallEnqueued(c)"},
		{"runtime/select.go", "c.qcount--", "; squallDequeued(c)"},
	}
)

// hookPackages finds a program's messages, whoever encodes, decodes or sends them. squall's library
// reports its own.
func (p *program) hookPackages(files map[string][]byte, command *goCommand) {
	forServer, forNode := serverJSONHooks, nodeJSONHooks
	if p.usesJSONV2 {
		forServer, forNode = serverJSONHooksV2, nodeJSONHooksV2
	}

	usesJSON := p.usesJSON || p.usesJSONV2
	if usesJSON && p.isServer {
		p.addHooks(files, command, forServer)
	} else if usesJSON && len(p.libraries) == 0 {
		p.addHooks(files, command, forNode)
	}
	if p.usesHTTP && p.isServer {
		p.addHooks(files, command, httpHooks)
	}
}

func (p *program) addHooks(files map[string][]byte, command *goCommand, hooks packageHooks) {
	if !p.applyPatches(files, command, hooks.patches) {
		return
	}
	patched := filepath.Join(p.standardDir, hooks.patches[0].file)
	files[patched] = append(files[patched], "\n"+hooks.declarations+"\n"...)

	// Package main is initialized last, so another import does not change the order of the others.
	imported := filepath.Dir(hooks.patches[0].file)
	name := "_squall" + filepath.Base(imported)
	first := p.packages[len(p.packages)-1].files[0]
	first.insert(first.syntax.Name.End(), "; import %s %q", name, imported).rank = -1
	first.insert(first.importsEnd(), "; var _ = _squall.%s", hooks.setter)
}

// hookChannels installs ../runtime/channels.go.
func (p *program) hookChannels(files map[string][]byte, command *goCommand, dir string) error {
	if !p.hasSends || !p.applyPatches(files, command, channelPatches) {
		return nil
	}
	return p.addToStandardPackage(files, filepath.Join(dir, "runtime"), "runtime")
}

// applyPatches applies all patches, or else none, and reports which.
func (p *program) applyPatches(files map[string][]byte, command *goCommand, patches []patch) bool {
	patched := map[string][]byte{}
	for _, next := range patches {
		path := filepath.Join(p.standardDir, next.file)
		text := patched[path]
		if text == nil {
			text = command.readSource(path)
		}
		if !bytes.Contains(text, []byte(next.after)) {
			return false
		}
		patched[path] = bytes.ReplaceAll(text, []byte(next.after), []byte(next.after+next.text))
	}
	for path, text := range patched {
		files[path] = text
	}
	return true
}

// readSource returns a file as the command's overlay has it, or nil if it cannot be read.
func (c *goCommand) readSource(path string) []byte {
	var overlay struct{ Replace map[string]string }
	if list, err := os.ReadFile(c.overlay); err == nil && json.Unmarshal(list, &overlay) == nil {
		if replacement, isReplaced := overlay.Replace[path]; isReplaced {
			path = replacement
		}
	}
	text, _ := os.ReadFile(path)
	return text
}
