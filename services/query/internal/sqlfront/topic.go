package sqlfront

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	catalogv1 "github.com/kalamdb/kalamdb-go/proto/catalog/v1"
	storagev1 "github.com/kalamdb/kalamdb-go/proto/storage/v1"
	"github.com/kalamdb/kalamdb-go/services/query/internal/ast"
)

// CreateTopic is CREATE TOPIC [IF NOT EXISTS] name [PARTITIONS n] [WITH (retention_seconds = n, retention_max_bytes = n)].
type CreateTopic struct {
	Source
	Topic ast.Name
	// Written is the topic's own name as it was written.
	Written     string
	IfNotExists bool
	Partitions  uint32
	Retention   TopicRetention
}

// TopicRetention is how long messages are kept, and how many bytes of them; nil: not said, 0: there is no limit.
type TopicRetention struct{ Seconds, MaxBytes *uint64 }

// AlterTopic is ALTER TOPIC name with ADD SOURCE, DROP SOURCE or SET (…).
type AlterTopic struct {
	Source
	Topic ast.Name
	// Add and Drop are nil where the statement does something else, and then Retention is set.
	Add, Drop *TopicSource
	Retention TopicRetention
}

// GrantTopic is GRANT CONSUME ON TOPIC name TO grantee, … or REVOKE CONSUME ON TOPIC name FROM grantee, ….
type GrantTopic struct {
	Source
	Topic    ast.Name
	Revoke   bool
	Grantees []string
}

// Command is GRANT or REVOKE.
func (s *GrantTopic) Command() string {
	if s.Revoke {
		return "REVOKE"
	}
	return "GRANT"
}

// TopicSource is table ON operation [WHERE condition] [WITH (payload = …)].
type TopicSource struct {
	Table ast.Name
	// Operation is 0 for all, which only DROP SOURCE takes.
	Operation catalogv1.TopicOperation
	Payload   catalogv1.TopicPayload
	// Condition is as it was written; empty: there is none.
	Condition string
}

// DropTopic is DROP TOPIC [IF EXISTS] name.
type DropTopic struct {
	Source
	Topic    ast.Name
	IfExists bool
}

// ClearTopic is CLEAR TOPIC name.
type ClearTopic struct {
	Source
	Topic ast.Name
}

// ShowTopics is SHOW TOPICS.
type ShowTopics struct{ Source }

// Consume is CONSUME FROM name [GROUP 'g'] [PARTITION p] [FROM LATEST | EARLIEST | n] [LIMIT n].
type Consume struct {
	Source
	Topic ast.Name
	// Group is empty for reading without one.
	Group     string
	Partition *uint32
	Start     storagev1.TopicStart
	// First is the offset that an explicit start names.
	First uint64
	// Limit is 0 when the statement has none.
	Limit uint32
}

// Ack is ACK name GROUP 'g' [PARTITION p] UPTO OFFSET n, or OFFSETS (n, …) for messages one by one.
type Ack struct {
	Source
	Topic     ast.Name
	Group     string
	Partition *uint32
	Upto      uint64
	Offsets   []uint64
}

// ResetGroup is RESET CONSUMER GROUP 'g' ON name [PARTITION p] TO LATEST | EARLIEST | n.
type ResetGroup struct {
	Source
	Topic     ast.Name
	Group     string
	Partition *uint32
	Start     storagev1.TopicStart
	// First is the offset that an explicit start names.
	First uint64
}

func (*CreateTopic) Command() string { return "CREATE TOPIC" }
func (*AlterTopic) Command() string  { return "ALTER TOPIC" }
func (*DropTopic) Command() string   { return "DROP TOPIC" }
func (*ClearTopic) Command() string  { return "CLEAR TOPIC" }
func (*ShowTopics) Command() string  { return "SHOW TOPICS" }
func (*Consume) Command() string     { return "CONSUME" }
func (*Ack) Command() string         { return "ACK" }
func (*ResetGroup) Command() string  { return "RESET CONSUMER GROUP" }

const nameOfTopic = "the name of a topic"

// topic reads the statements about messages.
func (r *reader) topic() (Statement, error) {
	switch first := r.word(0); {
	case first == "consume":
		return r.consume()
	case first == "ack":
		return r.ack()
	case first == "clear" && r.word(1) == "topic":
		return r.clearTopic()
	case first == "reset" && r.word(1) == "consumer" && r.word(2) == "group":
		return r.resetGroup()
	case (first == "grant" || first == "revoke") && (r.word(1) == "consume" || r.word(2) == "on" && r.word(3) == "topic"):
		return r.grantTopic()
	}
	return r.other()
}

func (r *reader) grantTopic() (Statement, error) {
	s := &GrantTopic{Source: r.source(), Revoke: r.word(0) == "revoke"}
	r.pos++
	err := r.expect("consume", "on", "topic")
	if err != nil {
		return nil, err
	}
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	preposition := "to"
	if s.Revoke {
		preposition = "from"
	}
	if err := r.expect(preposition); err != nil {
		return nil, err
	}
	for more := true; more; more = r.acceptPunct(",") {
		grantee, err := r.written("an account or the role service")
		if err != nil {
			return nil, err
		}
		s.Grantees = append(s.Grantees, grantee)
	}
	return r.end(s)
}

func (r *reader) createTopic() (Statement, error) {
	s := &CreateTopic{Source: r.source(), Partitions: 1}
	r.pos += 2
	s.IfNotExists = r.ifNotExists()
	var err error
	if s.Topic, err = r.nameOf(NewName, nameOfTopic); err != nil {
		return nil, err
	}
	r.pos-- // the last part once more, with its letters
	if s.Written, err = r.newName("topic", func(name string) error { return catalog.CheckWrittenName("topic", name) }); err != nil {
		return nil, err
	}
	if r.accept("partitions") {
		n, err := r.small("PARTITIONS")
		if err != nil {
			return nil, err
		}
		s.Partitions = n
	}
	if r.accept("with") {
		if s.Retention, err = r.topicRetention(); err != nil {
			return nil, err
		}
	}
	return r.end(s)
}

// small reads a whole number of 32 bits.
func (r *reader) small(what string) (uint32, error) {
	n, err := r.count(what)
	if err == nil && n != uint64(uint32(n)) {
		err = r.fail(dberr.InvalidSQL, -1, "%s is too large", what)
	}
	return uint32(n), err
}

// topicRetention reads (retention_seconds = n, retention_max_bytes = n).
func (r *reader) topicRetention() (t TopicRetention, err error) {
	if err := r.expectPunct("("); err != nil {
		return t, err
	}
	for {
		var to **uint64
		switch {
		case r.accept("retention_seconds"):
			to = &t.Seconds
		case r.accept("retention_max_bytes"):
			to = &t.MaxBytes
		default:
			return t, r.unexpected("retention_seconds or retention_max_bytes")
		}
		if err := r.expectPunct("="); err != nil {
			return t, err
		}
		n, err := r.count("the option")
		if err != nil {
			return t, err
		}
		if *to = &n; r.acceptPunct(")") {
			return t, nil
		}
		if err := r.expectPunct(","); err != nil {
			return t, err
		}
	}
}

func (r *reader) alterTopic() (Statement, error) {
	s := &AlterTopic{Source: r.source()}
	r.pos += 2
	var err error
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	switch {
	case r.accept("add", "source"):
		s.Add, err = r.topicSource(true)
	case r.accept("drop", "source"):
		s.Drop, err = r.topicSource(false)
	case r.accept("set"):
		s.Retention, err = r.topicRetention()
	default:
		err = r.unexpected("ADD SOURCE, DROP SOURCE or SET")
	}
	if err != nil {
		return nil, err
	}
	return r.end(s)
}

var topicOperations = map[string]catalogv1.TopicOperation{"insert": catalogv1.TopicOperation_TOPIC_OPERATION_INSERT,
	"update": catalogv1.TopicOperation_TOPIC_OPERATION_UPDATE, "delete": catalogv1.TopicOperation_TOPIC_OPERATION_DELETE}

var topicPayloads = map[string]catalogv1.TopicPayload{"full": catalogv1.TopicPayload_TOPIC_PAYLOAD_FULL, "key": catalogv1.TopicPayload_TOPIC_PAYLOAD_KEY,
	"diff": catalogv1.TopicPayload_TOPIC_PAYLOAD_DIFF}

// topicSource reads what follows ADD SOURCE (whole) or DROP SOURCE.
func (r *reader) topicSource(whole bool) (s *TopicSource, err error) {
	s = &TopicSource{Payload: catalogv1.TopicPayload_TOPIC_PAYLOAD_FULL}
	if s.Table, err = r.name("the name of a table"); err != nil {
		return nil, err
	}
	if !r.accept("on") {
		if whole {
			return nil, r.unexpected("ON")
		}
		return s, nil
	}
	known := false
	if s.Operation, known = topicOperations[r.word(0)]; !known {
		return nil, r.unexpected("INSERT, UPDATE or DELETE")
	}
	if r.pos++; !whole {
		return s, nil
	}
	if r.accept("where") {
		if s.Condition, err = r.topicCondition(); err != nil {
			return nil, err
		}
	}
	if r.accept("with") {
		s.Payload, err = r.topicPayload()
	}
	return s, err
}

// topicCondition reads up to WITH or the end.
func (r *reader) topicCondition() (string, error) {
	from, depth := r.pos, 0
	for ; !r.done(); r.pos++ {
		switch r.raw(r.at(0)) {
		case "(", "[":
			depth++
		case ")", "]":
			depth--
		}
		if depth == 0 && r.word(0) == "with" {
			break
		}
	}
	inner := r.tokens[from:r.pos]
	if len(inner) == 0 {
		return "", r.unexpected("a condition")
	}
	for _, t := range inner {
		if t.kind == tokParam {
			return "", dberr.New(dberr.InvalidSQL, "the condition of a topic has no parameters: write the value")
		}
	}
	if _, err := parseCondition(r.request, inner); err != nil {
		return "", err
	}
	return r.request[inner[0].start:inner[len(inner)-1].end], nil
}

// topicPayload reads (payload = 'full').
func (r *reader) topicPayload() (catalogv1.TopicPayload, error) {
	if err := r.expectPunct("("); err != nil {
		return 0, err
	}
	if err := r.expect("payload"); err != nil {
		return 0, err
	}
	if err := r.expectPunct("="); err != nil {
		return 0, err
	}
	name, err := r.nameOrText("'full', 'key' or 'diff'")
	if err != nil {
		return 0, err
	}
	p, known := topicPayloads[catalog.FoldName(name)]
	if !known {
		return 0, r.fail(dberr.InvalidSQL, -1, "payload is 'full', 'key' or 'diff', not '%s'", name)
	}
	return p, r.expectPunct(")")
}

func (r *reader) dropTopic() (Statement, error) {
	s := &DropTopic{Source: r.source()}
	r.pos += 2
	s.IfExists = r.ifExists()
	var err error
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	return r.end(s)
}

func (r *reader) clearTopic() (Statement, error) {
	s := &ClearTopic{Source: r.source()}
	r.pos += 2
	var err error
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	return r.end(s)
}

func (r *reader) consume() (Statement, error) {
	s := &Consume{Source: r.source()}
	r.pos++
	if err := r.expect("from"); err != nil {
		return nil, err
	}
	var err error
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	for err == nil && !r.done() {
		switch {
		case r.accept("group") && s.Group == "":
			s.Group, err = r.group()
		case r.accept("partition") && s.Partition == nil:
			s.Partition, err = r.topicPartition()
		case r.accept("from") && s.Start == 0:
			s.Start, s.First, err = r.topicStart()
		case r.accept("limit") && s.Limit == 0:
			s.Limit, err = r.small("LIMIT")
			if err == nil && s.Limit == 0 {
				err = r.fail(dberr.InvalidSQL, -1, "LIMIT must be at least 1")
			}
		default:
			err = r.unexpected("GROUP, PARTITION, FROM or LIMIT, each once")
		}
	}
	return s, err
}

func (r *reader) group() (string, error) {
	name, err := r.nameOrText("the name of a consumer group")
	if err == nil && name == "" {
		err = r.fail(dberr.InvalidSQL, -1, "the name of a consumer group is empty")
	}
	return name, err
}

func (r *reader) topicPartition() (*uint32, error) {
	n, err := r.small("PARTITION")
	return &n, err
}

// topicStart reads LATEST, EARLIEST or an offset.
func (r *reader) topicStart() (storagev1.TopicStart, uint64, error) {
	switch {
	case r.accept("latest"):
		return storagev1.TopicStart_TOPIC_START_LATEST, 0, nil
	case r.accept("earliest"):
		return storagev1.TopicStart_TOPIC_START_EARLIEST, 0, nil
	}
	r.accept("offset")
	n, err := r.offset()
	return storagev1.TopicStart_TOPIC_START_OFFSET, n, err
}

// offset reads an offset, as a number or as the text that results have.
func (r *reader) offset() (uint64, error) {
	if t := r.at(0); t.kind == tokString {
		text, _ := unquoteString(r.raw(t))
		if n, err := strconv.ParseUint(text, 10, 63); err == nil {
			r.pos++
			return n, nil
		}
	}
	return r.count("the offset")
}

func (r *reader) ack() (Statement, error) {
	s := &Ack{Source: r.source()}
	r.pos++
	var err error
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	if err = r.expect("group"); err == nil {
		s.Group, err = r.group()
	}
	if err == nil && r.accept("partition") {
		s.Partition, err = r.topicPartition()
	}
	if err != nil {
		return nil, err
	}
	if r.accept("offsets") {
		if err := r.offsets(s); err != nil {
			return nil, err
		}
		return r.end(s)
	}
	if err := r.expect("upto", "offset"); err != nil {
		return nil, err
	}
	if s.Upto, err = r.offset(); err != nil {
		return nil, err
	}
	return r.end(s)
}

func (r *reader) offsets(s *Ack) error {
	if err := r.expectPunct("("); err != nil {
		return err
	}
	for {
		n, err := r.offset()
		if err != nil {
			return err
		}
		if s.Offsets = append(s.Offsets, n); r.acceptPunct(")") {
			return nil
		}
		if err := r.expectPunct(","); err != nil {
			return err
		}
	}
}

func (r *reader) resetGroup() (Statement, error) {
	s := &ResetGroup{Source: r.source()}
	r.pos += 3
	var err error
	if s.Group, err = r.group(); err != nil {
		return nil, err
	}
	if err := r.expect("on"); err != nil {
		return nil, err
	}
	if s.Topic, err = r.nameOf(TopicName, nameOfTopic); err != nil {
		return nil, err
	}
	if r.accept("partition") {
		if s.Partition, err = r.topicPartition(); err != nil {
			return nil, err
		}
	}
	if err := r.expect("to"); err != nil {
		return nil, err
	}
	if s.Start, s.First, err = r.topicStart(); err != nil {
		return nil, err
	}
	return r.end(s)
}
