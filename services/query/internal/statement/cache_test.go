package statement

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/services/query/internal/sqlfront"
)

func TestTheParseCacheIsBoundedBySize(t *testing.T) {
	c, err := newTextCache(sqlfront.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	padding := strings.Repeat("x", cachedTextBytesMax-100)
	for i := range 2 * cachedSizeMax / len(padding) {
		if _, err := c.parse(fmt.Sprintf("SELECT %d, '%s'", i, padding)); err != nil {
			t.Fatal(err)
		}
	}
	if bytes := c.texts.Len() * len(padding); bytes > cachedSizeMax || bytes < cachedSizeMax/2 {
		t.Errorf("the cache holds %d bytes of text, and its limit is %d", bytes, cachedSizeMax)
	}
}
