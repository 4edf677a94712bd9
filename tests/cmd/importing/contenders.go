package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/measure"
	"github.com/kalamdb/kalamdb-go/tests/pgserver"
	"github.com/kalamdb/kalamdb-go/tests/process"
)

// sample is what one import cost.
type sample struct {
	wall, client time.Duration
	// server is the processor time of KalamDB's server.
	server time.Duration
	// clientBytes is the client's peak resident memory.
	clientBytes int64
}

// timed runs a client to its end.
func timed(cmd *exec.Cmd) (sample, error) {
	begin := time.Now()
	if _, err := output(cmd); err != nil {
		return sample{}, err
	}
	s := sample{wall: time.Since(begin), client: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()}
	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		s.clientBytes = usage.Maxrss << 10
	}
	return s, nil
}

func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

const countRows = "SELECT count(*) FROM messages"

// hasRows checks the answer of a client that counts the table's rows.
func hasRows(count *exec.Cmd, rows int) error {
	got, err := output(count)
	if err == nil && got != strconv.Itoa(rows) {
		err = fmt.Errorf("the table has %s rows, the file %d", got, rows)
	}
	return err
}

// intoKalam imports a file into a new table of a new server, with the programs of the folder bin and a kept login.
func intoKalam(ctx context.Context, bin, dir, file string, rows int) (s sample, err error) {
	server, err := process.Start(ctx, process.Options{Binary: filepath.Join(bin, "kalamdb"), DataDir: filepath.Join(dir, "data")})
	if err != nil {
		return s, err
	}
	defer server.Kill()
	kalam := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, filepath.Join(bin, "kalam"), args...)
		cmd.Env = []string{"HOME=" + dir}
		return cmd
	}
	login := kalam("login", "--url", "http://"+server.HTTPAddr, "--user", "root")
	login.Env = append(login.Env, "KALAM_PASSWORD="+server.RootPassword)
	if _, err := output(login); err != nil {
		return s, err
	}
	before, err := measure.ProcessTime(server.PID())
	if err != nil {
		return s, err
	}
	if s, err = timed(kalam("import", file, "--table", "messages", "--yes", "--grpc", server.GRPCAddr)); err != nil {
		return s, err
	}
	after, err := measure.ProcessTime(server.PID())
	if err != nil {
		return s, err
	}
	s.server = after - before
	return s, hasRows(kalam("-A", "-t", "-c", countRows), rows)
}

// intoPostgres copies a CSV file into a table without any index, of a new server.
func intoPostgres(ctx context.Context, dir, file string, rows int) (s sample, err error) {
	server, err := pgserver.Start(ctx, filepath.Join(dir, "postgres"), "shared_buffers=2GB", "max_wal_size=4GB")
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	psql := func(command string) *exec.Cmd {
		return exec.CommandContext(ctx, "psql", "-X", "-A", "-t", "-c", command, server.ConnString())
	}
	if _, err := output(psql("CREATE TABLE messages (channel text, at timestamp, nick text, kind text, text text)")); err != nil {
		return s, err
	}
	if s, err = timed(psql(fmt.Sprintf(`\copy messages from '%s' csv header`, file))); err != nil {
		return s, err
	}
	return s, hasRows(psql(countRows), rows)
}

// inNewFolder gives a run a folder of its own below dir, and leaves the disk idle for the next one.
func inNewFolder(dir string, run func(dir string) (sample, error)) (sample, error) {
	own, err := os.MkdirTemp(dir, "run-")
	if err != nil {
		return sample{}, err
	}
	s, err := run(own)
	err = errors.Join(err, os.RemoveAll(own))
	syscall.Sync()
	return s, err
}
