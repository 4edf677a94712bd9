package statement

import (
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/kalamdb/kalamdb-go/services/query/internal/dml"
	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

const (
	// cachedTextsMax and cachedTextBytesMax bound the parse cache. Longer texts are mostly literals
	// that never come again.
	cachedTextsMax     = 4096
	cachedTextBytesMax = 8 << 10
	// cachedSizeMax bounds sqlfront.Size of all cached statements together. A unit takes up to 200 bytes.
	cachedSizeMax = 1 << 20
)

// parsed is a request's text in statements. It is shared by all requests with the same text, and
// nobody changes it.
type parsed struct {
	statements []sqlfront.Statement
	// plans are those of the statements that write.
	plans dml.Plans
	// size is the sum of sqlfront.Size.
	size int
}

// is reports whether a text is one statement, s.
func (p *parsed) is(s sqlfront.Statement) bool {
	return len(p.statements) == 1 && p.statements[0] == s
}

// textCache remembers parsed texts.
type textCache struct {
	limits sqlfront.Limits
	texts  *lru.Cache[string, *parsed]
	size   atomic.Int64
}

func newTextCache(limits sqlfront.Limits) (_ *textCache, err error) {
	c := &textCache{limits: limits}
	c.texts, err = lru.NewWithEvict(cachedTextsMax, func(_ string, p *parsed) { c.size.Add(-int64(p.size)) })
	return c, err
}

func (c *textCache) add(text string, p *parsed) {
	for _, s := range p.statements {
		p.size += sqlfront.Size(s)
	}
	if p.size > cachedSizeMax/16 { // it would evict too many others
		return
	}
	if present, _ := c.texts.ContainsOrAdd(text, p); !present {
		c.size.Add(int64(p.size))
	}
	for more := true; more && c.size.Load() > cachedSizeMax; {
		_, _, more = c.texts.RemoveOldest()
	}
}

func (c *textCache) parse(text string) (*parsed, error) {
	if p, ok := c.texts.Get(text); ok {
		return p, nil
	}
	statements, err := sqlfront.Parse(text, c.limits)
	if err != nil {
		return nil, err
	}
	p := &parsed{statements: statements}
	if len(text) <= cachedTextBytesMax && !secret(statements) {
		c.add(text, p)
	}
	return p, nil
}

// secret reports whether a text holds a password or other credentials, which must not stay in memory.
func secret(statements []sqlfront.Statement) bool {
	for _, s := range statements {
		switch s := s.(type) {
		case *sqlfront.CreateUser, *sqlfront.AlterUser, *sqlfront.CreateStorage, *sqlfront.AlterStorage:
			return true
		case *sqlfront.ExecuteAs:
			if secret([]sqlfront.Statement{s.Inner}) {
				return true
			}
		}
	}
	return false
}
