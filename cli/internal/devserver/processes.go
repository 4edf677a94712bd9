//go:build unix

package devserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/supervise"
)

// processGrace is how long a process may take for its end: what docker compose gives.
const processGrace = 10 * time.Second

// run starts processes of kalam.toml.
func (d *Dev) run(names []string) error {
	if len(names) == 0 {
		return nil
	}
	env, err := d.environ()
	if err != nil {
		return err
	}
	for _, name := range names {
		printed := func(line string) { d.processLine(name, line) }
		r, err := d.Keeper.Start(supervise.Program{Args: []string{"/bin/sh", "-c", d.Project.Dev.Processes[name]}, Dir: d.Project.Root, Env: env, Grace: processGrace, Out: printed, Err: printed}, d.session.programs)
		if err != nil {
			return err
		}
		d.processes[name], d.session.state.Processes[name] = r, running
		d.Out.Say("started %s: %s", name, d.Project.Dev.Processes[name])
		d.Out.Event("KALAM_APP_STARTED", "name", name)
		go func() {
			<-r.Done()
			d.ended <- end{name, r.Code()}
		}()
	}
	return d.session.write()
}

func (d *Dev) processLine(name, line string) {
	if !d.Project.Logging.CaptureOutput {
		d.Out.show(name, line)
		return
	}
	d.Out.Line(name, line)
}

// end is that of a process.
type end struct {
	name string
	code int
}

// running is what the session's file says of a process that has not ended.
const running = "running"

// tell says that a process has ended. The others go on.
func (d *Dev) tell(e end) {
	d.session.state.Processes[e.name] = supervise.Ended(e.code)
	again := ""
	if d.Typed != nil {
		again = ". Enter starts it again"
	}
	d.Out.Say("%s %s%s", e.name, supervise.Ended(e.code), again)
	d.Out.Event("KALAM_APP_ENDED", "name", e.name, "code", fmt.Sprint(e.code))
	if err := d.session.write(); err != nil {
		d.Out.Say("%v", err)
	}
}

// over are the processes that have ended, or only those that did not end well.
func (d *Dev) over(failed bool) (names []string) {
	for name, how := range d.session.state.Processes {
		if how != running && (!failed || d.processes[name].Code() != 0) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// install installs the packages of a project that was just made or fetched.
func (d *Dev) install(ctx context.Context) error {
	manager := d.Project.Project.PackageManager
	if manager == "" || len(d.Project.Dev.Processes) == 0 || !exists(d.Project.Path("package.json")) || exists(d.Project.Path("node_modules")) {
		return nil
	}
	if _, err := exec.LookPath(manager); errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%s is not on this machine, and the project's packages are not installed: install Node.js 20 or newer (https://nodejs.org)", manager)
	}
	d.Out.Say("%s install: this happens once", manager)
	printed := func(line string) { d.processLine(manager, line) }
	r, err := d.Keeper.Start(supervise.Program{Args: []string{manager, "install"}, Dir: d.Project.Root, Env: os.Environ(), Grace: processGrace, Out: printed, Err: printed}, d.session.programs)
	if err != nil {
		return err
	}
	select {
	case <-r.Done():
	case <-ctx.Done():
		r.Stop()
		<-r.Done()
		return context.Cause(ctx)
	}
	if r.Code() != 0 {
		return fmt.Errorf("%s install %s", manager, supervise.Ended(r.Code()))
	}
	return nil
}
