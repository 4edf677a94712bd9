package idfn

import (
	"regexp"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin/calltest"
)

type fixedGenerator int64

func (g fixedGenerator) NextID() int64 { return int64(g) }

func TestResults(t *testing.T) {
	env := &builtin.Env{Context: t.Context(), Identity: catalog.Identity{UserID: "ada"}, Namespace: "app", Session: fixedGenerator(7)}
	for name, pattern := range map[string]string{
		"snowflake_id": "7", "session_user": "ada", "current_schema": "app", "ulid": "[0-9A-Z]{26}",
		"uuid_v7": ".{14}7.{21}", "gen_random_uuid": ".{14}4.{21}",
	} {
		if got, err := calltest.Run(t, env, name); err != nil || !regexp.MustCompile("^"+pattern+"$").MatchString(got) {
			t.Errorf("%s() = %s, %v; want %s", name, got, err, pattern)
		}
	}
}

func TestSnowflakeIDNeedsAGenerator(t *testing.T) {
	calltest.Check(t, calltest.C("snowflake_id", "error: not available here"))
}
