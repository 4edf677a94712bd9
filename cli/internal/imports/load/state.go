package load

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// State is how far an import has come. It is kept until the import is done.
type State struct {
	// Rows of the file are stored, and Sum is their checksum.
	Rows uint64 `json:"rows"`
	Sum  uint64 `json:"sum"`
	// Position is the _seq behind which later rows of the import are.
	Position uint64 `json:"position"`
	// Made: the import has made the table.
	Made bool `json:"made,omitempty"`
	// Ahead counts rows that are stored behind one that was refused, by their checksums.
	Ahead map[uint64]int `json:"ahead,omitempty"`
	// Keep: it stays when all rows are stored, as other files of the same command are still to come.
	Keep bool `json:"-"`

	path string
}

// folderMode and fileMode keep states from others.
const folderMode, fileMode = 0o700, 0o600

// ReadState reads the state of the import that the words describe, such as the server, the table and the file.
func ReadState(folder string, words ...string) (*State, error) {
	name := sha256.Sum256([]byte(strings.Join(words, "\x00")))
	const bytes = 12 // are enough to tell imports apart
	s := &State{path: filepath.Join(folder, hex.EncodeToString(name[:bytes])+".json")}
	raw, err := os.ReadFile(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	return s, json.Unmarshal(raw, s)
}

// Begun reports whether a part of the file may be stored.
func (s *State) Begun() bool { return s.path != "" && exists(s.path) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Save replaces the state on the disk.
func (s *State) Save() error {
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.path), folderMode); err != nil {
		return err
	}
	if err := os.WriteFile(s.path+".new", raw, fileMode); err != nil {
		return err
	}
	return os.Rename(s.path+".new", s.path)
}

// Forget removes the state.
func (s *State) Forget() error {
	*s = State{path: s.path, Keep: s.Keep}
	if err := os.Remove(s.path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
