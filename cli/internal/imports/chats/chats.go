// Package chats reads the conversations that people export from ChatGPT, Slack, WhatsApp, Telegram and Discord. All give the same columns.
package chats

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/imports/table"
)

// message is one message of any program.
type message struct {
	conversation, id, replyTo, author, body string
	// at is when it was sent; spelled is the same as the export has it.
	at      time.Time
	spelled string
	// details are the rest that the export knows, such as attachments.
	details map[string]any
}

// columns are those of every export.
var columns = []table.Column{{Name: "conversation", Type: "TEXT"}, {Name: "id", Type: "TEXT"}, {Name: "reply_to", Type: "TEXT"}, {Name: "sent_at", Type: "TIMESTAMP"}, {Name: "author", Type: "TEXT"},
	{Name: "body", Type: "TEXT"}, {Name: "details", Type: "JSON"}}

// Source reads one export.
type Source struct {
	next   func() (message, error, bool)
	stop   func()
	format string
	line   int
	values []table.Value
	// left counts messages that are not imported, as their branches were given up.
	left int
	// orderOf is what else tells the order of day and month in a chat of WhatsApp.
	orderOf func(dateForm) [3]int
}

func newSource(format string) *Source {
	return &Source{format: format, orderOf: func(dateForm) [3]int { return [3]int{} }} // nothing else tells it
}

// from has the messages given by read, one by one.
func (s *Source) from(read func(give func(message) error) error) *Source {
	s.next, s.stop = iter.Pull2(produce(read))
	return s
}

// Columns implements table.Source.
func (s *Source) Columns() []table.Column { return columns }

// Place implements table.Source.
func (s *Source) Place(line int) string { return fmt.Sprintf("message %d", line) }

// Format names the program, for a person.
func (s *Source) Format() string { return s.format }

// Notes implements table.Source.
func (s *Source) Notes() []string {
	if s.left == 0 {
		return nil
	}
	return []string{"Left out: " + table.Count(s.left, "message", "messages") + " of branches that were given up, by editing a question or asking again."}
}

// Close implements table.Source.
func (s *Source) Close() error {
	s.stop()
	return nil
}

// Next implements table.Source.
func (s *Source) Next() (table.Row, error) {
	m, err, ok := s.next()
	if !ok {
		return table.Row{}, io.EOF
	}
	s.line++
	if known := (*table.Error)(nil); errors.As(err, &known) {
		return table.Row{}, err
	}
	if err != nil {
		return table.Row{}, &table.Error{Place: "behind " + s.Place(s.line-1), Problem: "this is no export of " + s.format + ", or it is damaged: " + err.Error()}
	}
	at := table.Value{}
	if m.spelled != "" {
		at = table.Value{Kind: table.Spelled, Text: []byte(m.spelled)}
	} else if !m.at.IsZero() {
		at = table.Value{Kind: table.Time, Text: []byte(m.at.UTC().Format("2006-01-02T15:04:05.999999"))}
	}
	details := table.Value{}
	if len(m.details) > 0 {
		text, err := json.Marshal(m.details)
		if err != nil {
			return table.Row{}, err
		}
		details = table.Value{Kind: table.JSON, Text: text}
	}
	s.values = append(s.values[:0], text(m.conversation), text(m.id), text(m.replyTo), at, text(m.author), table.Value{Kind: table.Text, Text: []byte(m.body)}, details)
	return table.Row{Values: s.values, Line: s.line}, nil
}

func text(s string) table.Value {
	if s == "" {
		return table.Value{}
	}
	return table.Value{Kind: table.Text, Text: []byte(s)}
}

// errStop ends the reading of an export whose reader has left.
var errStop = errors.New("stopped")

// produce makes messages of a function that gives them one by one.
func produce(read func(give func(message) error) error) iter.Seq2[message, error] {
	return func(yield func(message, error) bool) {
		err := read(func(m message) error {
			if !yield(m, nil) {
				return errStop
			}
			return nil
		})
		if err != nil && !errors.Is(err, errStop) {
			yield(message{}, err)
		}
	}
}

// object reads an object: field reads the value of each key.
func object(d *json.Decoder, field func(key string) error) error {
	if err := expect(d, '{'); err != nil {
		return err
	}
	for d.More() {
		key, err := d.Token()
		if err != nil {
			return err
		}
		if err := field(fmt.Sprint(key)); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

// list reads a list, of any length: element reads each.
func list(d *json.Decoder, element func() error) error {
	if err := expect(d, '['); err != nil {
		return err
	}
	for d.More() {
		if err := element(); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}

func expect(d *json.Decoder, delim json.Delim) error {
	t, err := d.Token()
	if err != nil {
		return err
	}
	if t != delim {
		return fmt.Errorf("%v stands where %v was expected, at byte %d", t, delim, d.InputOffset())
	}
	return nil
}

func skip(d *json.Decoder) error {
	var v json.RawMessage
	return d.Decode(&v)
}

// filled are the details that say something.
func filled(details map[string]any) map[string]any {
	for key, v := range details {
		switch v := v.(type) {
		case nil:
			delete(details, key)
		case string:
			if v == "" {
				delete(details, key)
			}
		case []any:
			if len(v) == 0 {
				delete(details, key)
			}
		}
	}
	return details
}
