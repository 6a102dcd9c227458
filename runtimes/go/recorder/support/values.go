// The values that are not objects, and the visible parts of each type.

package ring

import (
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
	"unsafe"
)

const (
	// textCharsMax is the length after which a string is cut.
	textCharsMax = 1000
	// binaryBytesMax is the length after which data in hexadecimal is cut.
	binaryBytesMax = 64
	// exactIntegerMax is the largest integer that every reader of JSON keeps exact.
	exactIntegerMax = 1 << 53
	// indirectionsMax ends a chain of pointers and interfaces that leads back to itself.
	indirectionsMax = 16
)

// value is a mirrored value. Equal values have the same JSON.
type value struct {
	kind   valueKind
	number int64
	text   string
	object *object

	version int // see cells.go
}

type valueKind uint8

const (
	absent  valueKind = iota
	literal           // text is JSON
	integer
	quoted
	textual // {"text": …}
	opaque
	reference
)

// layout describes the objects of a type.
type layout struct {
	kind    string // as in the new event
	name    string
	fields  []field
	renames string // the members of the layout event's object

	wrapped  string // the field that stands for the whole struct, if any
	isOpaque bool
}

type field struct {
	name     string
	key      string // JSON
	index    int
	jsonName string // "" if package encoding/json ignores the field
}

var (
	layouts      map[reflect.Type]*layout
	stringType   = reflect.TypeOf("")
	timeType     = reflect.TypeOf(time.Time{})
	durationType = reflect.TypeOf(time.Second)
)

func layoutOf(typ reflect.Type) *layout {
	if known := layouts[typ]; known != nil {
		return known
	}
	made := &layout{kind: "list"}
	made.name, _, _ = strings.Cut(typ.Name(), "[")
	layouts[typ] = made

	switch typ.Kind() {
	case reflect.Map:
		made.kind = "map"
		if typ.Elem().Size() == 0 {
			made.kind = "set"
		}
	case reflect.Struct:
		made.kind = "object"
		for i := 0; i < typ.NumField(); i++ {
			declared := typ.Field(i)
			if declared.Name != "_" &&
				(declared.IsExported() || findPackage(declared.PkgPath) != nil) {
				made.addField(declared, i)
			}
		}
		made.wrapped = wrappedField(typ.PkgPath(), made.name)

		// The exported fields of locks, timers and contexts are not the program's state.
		path := typ.PkgPath()
		made.isOpaque = len(made.fields) == 0 ||
			path == "sync" || path == "time" || path == "context" || isServersLibrary(path)
	}
	return made
}

func wrappedField(path, name string) string {
	switch {
	case path == "sync/atomic":
		return "v"
	case path == "errors" && name == "errorString":
		return "s"
	case path == "fmt" && strings.HasPrefix(name, "wrapError"):
		return "msg"
	case path == "strings" && name == "Builder":
		return "buf"
	}
	return ""
}

// dereference removes interfaces, pointers and wrappers, and reports whether it passed a pointer.
func dereference(live reflect.Value) (_ reflect.Value, isIndirect bool) {
	for i := 0; i < indirectionsMax; i++ {
		switch live.Kind() {
		case reflect.Pointer:
			live, isIndirect = live.Elem(), true
		case reflect.Interface:
			live = live.Elem()
		case reflect.Struct:
			wrapper := layoutOf(live.Type())
			if wrapper.wrapped == "" {
				return live, isIndirect
			}
			live = live.FieldByName(wrapper.wrapped)
			if wrapper.name == "Bool" && live.CanUint() {
				live = reflect.ValueOf(live.Uint() != 0)
			}
		default:
			return live, isIndirect
		}
	}
	return live, isIndirect
}

// describeScalar returns an absent value if live must be mirrored as an object.
func describeScalar(live reflect.Value) value {
	switch kind := live.Kind(); {
	case kind == reflect.String:
		if typ := live.Type(); typ != stringType && typ.String() == "json.Number" {
			return describeNumber(live.String())
		}
		return value{kind: quoted, text: live.String()}
	case live.CanInt() && live.Type() == durationType:
		return value{kind: textual, text: time.Duration(live.Int()).String()}
	case live.CanInt():
		return describeInteger(live.Int())
	case kind == reflect.Bool:
		return value{kind: literal, text: strconv.FormatBool(live.Bool())}
	case live.CanUint() && live.Uint() <= exactIntegerMax:
		return describeInteger(int64(live.Uint()))
	case live.CanUint():
		return value{kind: textual, text: strconv.FormatUint(live.Uint(), 10)}
	case live.CanFloat():
		return describeFloat(live.Float(), live.Type().Bits())
	case live.CanComplex():
		return value{kind: textual, text: strconv.FormatComplex(live.Complex(), 'g', -1, 128)}
	case kind == reflect.Struct:
		return describeOpaqueStruct(live)
	case kind == reflect.Invalid || kind != reflect.Array && live.IsNil():
		return value{kind: literal, text: "null"}
	case (kind == reflect.Slice || kind == reflect.Array) &&
		live.Type().Elem().Kind() == reflect.Uint8:
		return describeBytes(live)
	case kind == reflect.Slice || kind == reflect.Array || kind == reflect.Map:
		return value{}
	case kind == reflect.Func:
		return value{kind: opaque, text: "function"}
	case kind == reflect.Chan:
		return value{kind: opaque, text: "channel"}
	}
	return value{kind: opaque, text: "pointer"}
}

func describeInteger(number int64) value {
	if number < -exactIntegerMax || number > exactIntegerMax {
		return value{kind: textual, text: strconv.FormatInt(number, 10)}
	}
	return value{kind: integer, number: number}
}

func describeFloat(number float64, bits int) value {
	if number == math.Trunc(number) && math.Abs(number) <= exactIntegerMax {
		return value{kind: integer, number: int64(number)}
	}
	text := strconv.FormatFloat(number, 'g', -1, bits)
	if math.IsNaN(number) || math.IsInf(number, 0) {
		return value{kind: textual, text: text}
	}
	return value{kind: literal, text: text}
}

func describeNumber(text string) value {
	if number, err := strconv.ParseInt(text, 10, 64); err == nil {
		return describeInteger(number)
	}
	if number, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, ".eE") {
		return describeFloat(number, 64)
	}
	return value{kind: textual, text: text}
}

func describeOpaqueStruct(live reflect.Value) value {
	switch {
	case live.Type() == timeType:
		// A value from an unexported field cannot be converted with Interface.
		parts := struct {
			wall uint64
			ext  int64
			loc  *time.Location
		}{wall: live.Field(0).Uint(), ext: live.Field(1).Int()}
		moment := (*time.Time)(unsafe.Pointer(&parts))
		return value{kind: textual, text: moment.Format(time.RFC3339Nano)}
	case live.NumField() == 0:
		return value{kind: textual, text: live.Type().Name() + "{}"}
	case layoutOf(live.Type()).isOpaque:
		return value{kind: opaque, text: layoutOf(live.Type()).name}
	}
	return value{}
}

// describeBytes returns text as a string, and other data in hexadecimal.
func describeBytes(live reflect.Value) value {
	const bytesMax = (textCharsMax + 1) * utf8.UTFMax
	var data []byte
	if live.Kind() == reflect.Slice || live.CanAddr() {
		data = live.Bytes()
	}
	for i := len(data); i < live.Len() && i < bytesMax; i++ {
		data = append(data, byte(live.Index(i).Uint()))
	}
	if len(data) > bytesMax {
		data = data[:bytesMax]
	}

	if isText(data) {
		return value{kind: quoted, text: cut(string(data))}
	}
	if server != nil {
		if text := formatBuffer(data, live.Len()); text != "" {
			return value{kind: textual, text: text}
		}
	}

	text := []byte("0x")
	for i := 0; i < len(data) && i < binaryBytesMax; i++ {
		text = append(text, hexDigits[data[i]>>4], hexDigits[data[i]&15])
	}
	if len(data) > binaryBytesMax {
		text = append(text, "… of "+groupDigits(live.Len())+" bytes"...)
	}
	return value{kind: textual, text: string(text)}
}

// isText reports whether data is text, as far as a string would show it.
func isText(data []byte) bool {
	for count := 0; len(data) > 0 && count < textCharsMax; count++ {
		char, size := utf8.DecodeRune(data)
		if char < '\t' || char == utf8.RuneError {
			return false
		}
		data = data[size:]
	}
	return true
}
