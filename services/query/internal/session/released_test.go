package session

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/catalog"
)

const releasedConversation = `
	SET statement_timeout = 5s -> SET
	SHOW statement_timeout -> SHOW 5s
	/* a */ set session statement_timeout /* b */ to 2 min; -- c -> SET
	SHOW statement_timeout -> SHOW 2min
	SET statement_timeout 1500 -> SET
	SHOW statement_timeout -> SHOW 1500ms
	SET statement_timeout default -> SET
	SHOW statement_timeout -> SHOW 0
	SET statement_timeout = '365d' -> SET
	SELECT set_config('statement_timeout', 'default', false) -> SELECT 1 0
	SET statement_timeout = 5parsecs -> 42601
	SET application_name = My-App/1.0 -> SET
	SHOW application_name -> SHOW My-App/1.0
	SET application_name 'it''s; -- all' -> SET
	SHOW application_name -> SHOW it's; -- all
	SET application_name = 'open -> 42601
	SET app.id = 550e8400-e29b-41d4-a716-446655440000 -> SET
	SHOW app.id -> SHOW 550e8400-e29b-41d4-a716-446655440000
	SET app.id = user -> SET
	SHOW app.id -> SHOW user
	SET app.id = "" -> SET
	SHOW app.id -> SHOW
	SELECT set_config('app.id', 'x', off) -> SELECT 1 x
	SELECT set_config('app.id', 'y', on) AS v -> SELECT 1 y
	SHOW app.id -> SHOW x
	SELECT set_config('app.id', NULL, false) -> SELECT 1
	SHOW app.id -> SHOW
	SET NAMES utf8 -> SET
	SET client_encoding = UTF-8 -> SET
	SET TIME ZONE +00:00 -> SET
	SET TIME ZONE TO 'UTC' -> SET
	SET timezone = Etc/UTC -> SET
	SET timezone = INTERVAL '+00:00' HOUR TO MINUTE -> SET
	SET search_path = $user, "app" -> SET
	SHOW search_path -> SHOW app
	SET search_path = default, app -> SET
	SHOW search_path -> SHOW default
	SET app.id = $user; SET app.other = 1 -> 42601
	SET ROLE DEFAULT -> SET
	SET SESSION AUTHORIZATION TO ann -> SET
	SET SESSION AUTHORIZATION = root -> 42501
	SET LOCAL work_mem = '64MB' -> SET WARNING 25P01
	SET TRANSACTION nonsense -> 42601
	PREPARE user () AS SELECT 1 -> PREPARE SELECT 1
	PREPARE 1a(int) AS SELECT $1 -> PREPARE SELECT $1
	EXECUTE user() -> no step
	EXECUTE 1a (1) -> no step
	DEALLOCATE PREPARE 1a -> DEALLOCATE
	BEGIN -> BEGIN
	SAVEPOINT End -> SAVEPOINT
	ROLLBACK TO SAVEPOINT end -> ROLLBACK
	RELEASE end -> RELEASE
	DECLARE order CURSOR FOR SELECT 1 -> DECLARE CURSOR SELECT 1
	FETCH FORWARD 9999999999 FROM order -> FETCH
	MOVE NEXT order -> MOVE
	CLOSE order -> CLOSE CURSOR
	COMMIT -> COMMIT
	UNLISTEN -> UNLISTEN`

func TestReleasedSpellings(t *testing.T) {
	c, _ := connect(t, nil)
	c.check(releasedConversation)
}

// Drivers encode a value by the type that they are told, and postgres.js would send the string 'true' as false.
func TestSetConfigTakesTextParameters(t *testing.T) {
	c, _ := connect(t, nil)
	for sql, want := range map[string]uint32{"SELECT set_config($1, $2, $3)": catalog.OIDText, "SELECT set_config($1, $2, $3::bool)": catalog.OIDBool} {
		if resp, err := c.prepare(sql, false); resp.GetParamOids()[2] != want || err != nil {
			t.Errorf("%s: %v, %v", sql, resp.GetParamOids(), err)
		}
	}
}
