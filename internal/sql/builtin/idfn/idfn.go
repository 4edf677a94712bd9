// Package idfn declares the functions that generate ids, and those that identify the caller.
package idfn

import (
	"crypto/rand"

	"github.com/google/uuid"
	"github.com/oklog/ulid/v2"

	"github.com/kalamdb/kalamdb-go/internal/datum"
	"github.com/kalamdb/kalamdb-go/internal/dberr"
	"github.com/kalamdb/kalamdb-go/internal/sql/builtin"
	"github.com/kalamdb/kalamdb-go/internal/sql/eval"
	"github.com/kalamdb/kalamdb-go/internal/sql/types"
)

// Generator is what snowflake_id needs of Env.Session.
type Generator interface {
	// NextID returns an id that is unique in the cluster.
	NextID() int64
}

func init() {
	builtin.Register(
		builtin.Function{Name: "snowflake_id", Result: types.Int8, Volatility: builtin.Volatile, NeedsSession: true, Eval: snowflakeID},
		builtin.Function{Name: "gen_random_uuid", Aliases: []string{"uuid_generate_v4", "uuid"}, Result: types.UUID,
			Volatility: builtin.Volatile, Eval: randomUUID},
		// Released versions return text, which fits both TEXT and UUID columns.
		builtin.Function{Name: "uuid_v7", Aliases: []string{"uuidv7"}, Result: types.Text, Volatility: builtin.Volatile, Eval: uuidV7},
		builtin.Function{Name: "ulid", Result: types.Text, Volatility: builtin.Volatile, Eval: newULID},

		fromEnv("current_user", func(e *builtin.Env) string { return e.Identity.UserID }, "current_user_id", "session_user", "user"),
		fromEnv("current_role", func(e *builtin.Env) string { return e.Identity.Role.String() }),
	)
	schema := fromEnv("current_schema", func(e *builtin.Env) string { return e.Namespace })
	schema.NeedsSession = true // a stored expression has no current schema
	builtin.Register(schema)
	// Released versions compare and combine UUIDs with text, such as the results of uuid_v7 and current_user_id.
	builtin.RegisterCasts(builtin.Cast{From: types.Text, To: types.UUID, Context: builtin.Implicit,
		Eval: func(_ *builtin.Call, args []datum.Datum) (datum.Datum, error) {
			d, err := types.UUID.Parse(args[0].AsText())
			return d, eval.ConversionError(err)
		}})
}

func fromEnv(name string, value func(e *builtin.Env) string, aliases ...string) builtin.Function {
	return builtin.Function{Name: name, Aliases: aliases, Result: types.Text, Volatility: builtin.Stable,
		Eval: func(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) { return datum.Text(value(c.Env)), nil }}
}

func snowflakeID(c *builtin.Call, _ []datum.Datum) (datum.Datum, error) {
	generator, ok := c.Session.(Generator)
	if !ok {
		return datum.Null, dberr.New(dberr.Unsupported, "SNOWFLAKE_ID() is not available here")
	}
	return datum.Int(generator.NextID()), nil
}

func randomUUID(*builtin.Call, []datum.Datum) (datum.Datum, error) {
	id, err := uuid.NewRandom()
	if err != nil {
		return datum.Null, dberr.New(dberr.Internal, "generate a UUID: %w", err)
	}
	return datum.UUID(id), nil
}

func uuidV7(*builtin.Call, []datum.Datum) (datum.Datum, error) {
	id, err := uuid.NewV7()
	if err != nil {
		return datum.Null, dberr.New(dberr.Internal, "generate a UUID: %w", err)
	}
	return datum.Text(id.String()), nil
}

func newULID(*builtin.Call, []datum.Datum) (datum.Datum, error) {
	id, err := ulid.New(ulid.Now(), rand.Reader)
	if err != nil {
		return datum.Null, dberr.New(dberr.Internal, "generate a ULID: %w", err)
	}
	return datum.Text(id.String()), nil
}
