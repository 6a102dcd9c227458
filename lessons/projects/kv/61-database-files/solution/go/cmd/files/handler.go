package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"regexp"
	"strconv"
)

const (
	fileBytesMax = 64 << 20 // A larger upload gets status 413.
	keyPrefix    = "file:"  // Precedes a file's name in the database.
)

var pathPattern = regexp.MustCompile(`^/files/([A-Za-z0-9][A-Za-z0-9._-]{0,99})$`)

// Metadata describes one version of a file.
type Metadata struct {
	Size   int64     `json:"size"`
	Chunks []ChunkID `json:"chunks"`
}

// A Handler serves the HTTP requests. Each holds only one chunk in memory at a time.
type Handler struct {
	ring     *Ring
	database *Database
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	match := pathPattern.FindStringSubmatch(r.URL.Path)
	if match == nil {
		http.NotFound(w, r)
		return
	}
	key := keyPrefix + match[1]

	var err error
	switch r.Method {
	case http.MethodPut:
		err = h.upload(w, r, key)
	case http.MethodGet:
		err = h.download(w, r, key)
	case http.MethodDelete:
		err = h.database.Delete(r.Context(), key)
	default:
		w.Header().Set("Allow", "GET, PUT, DELETE")
		http.Error(w, "unsupported method", http.StatusMethodNotAllowed)
	}

	if err != nil {
		log.Printf("%s %s: %v", r.Method, r.URL.Path, err)
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (h *Handler) upload(w http.ResponseWriter, r *http.Request, key string) error {
	if r.ContentLength < 0 {
		http.Error(w, "Content-Length is missing", http.StatusLengthRequired)
		return nil
	}
	if r.ContentLength > fileBytesMax {
		http.Error(w, "the file is too large", http.StatusRequestEntityTooLarge)
		return nil
	}

	// Consecutive chunks start at consecutive servers, which spreads a file evenly.
	position := h.ring.RandomPosition()
	metadata := Metadata{Size: r.ContentLength}
	for rest := metadata.Size; rest > 0; rest -= chunkBytes {
		data := make([]byte, min(rest, chunkBytes))
		if _, err := io.ReadFull(r.Body, data); err != nil {
			http.Error(w, "the body is incomplete", http.StatusBadRequest)
			return nil
		}

		chunk := NewChunk(position, data)
		if err := h.ring.Store(r.Context(), chunk); err != nil {
			return err
		}
		metadata.Chunks = append(metadata.Chunks, chunk.ID)
		position = h.ring.NextPosition(position)
	}

	encoded, err := json.Marshal(metadata)
	if err != nil {
		return err
	}
	return h.database.Set(r.Context(), key, string(encoded))
}

func (h *Handler) download(w http.ResponseWriter, r *http.Request, key string) error {
	encoded, exists, err := h.database.Get(r.Context(), key)
	if err != nil {
		return err
	}
	if !exists {
		http.NotFound(w, r)
		return nil
	}
	var metadata Metadata
	if err := json.Unmarshal([]byte(encoded), &metadata); err != nil {
		return fmt.Errorf("invalid metadata: %w", err)
	}

	for i, id := range metadata.Chunks {
		data, err := h.ring.Fetch(r.Context(), id)
		if err != nil && i == 0 {
			return err
		}
		if err != nil {
			// The status has been sent, so only a broken connection can signal the failure.
			log.Printf("GET %s: %v", r.URL.Path, err)
			panic(http.ErrAbortHandler)
		}

		if i == 0 {
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Header().Set("Content-Length", strconv.FormatInt(metadata.Size, 10))
		}
		if _, err := w.Write(data); err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	return nil
}
