//go:build unix

package keyspan

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

const howToInstall = "Unpack Keyspan's archive, keyspan-VERSION-PLATFORM.tar.gz, and put its bin " +
	"folder on the PATH, or set KEYSPAN_COMMAND to its bin/keyspan. In a checkout of Keyspan, " +
	"`./scripts/package out` builds the archive"

const defaultTimeout = 30 * time.Minute

// An engine is a connection to `keyspan kit`, which has all the logic. Its process ends when this
// one does.
type engine struct {
	mutex   sync.Mutex
	pid     int
	timeout time.Duration
	input   io.WriteCloser
	output  *bufio.Reader
	id      int
	err     error
	started struct {
		Home      string
		Files     []string
		Variables []string
		PKCS11    Token
		Account   describedAccount
	}
}

type params map[string]any

var (
	enginesMutex sync.Mutex
	engines      = map[string]*engine{}
	// what Setenv changes later must not look like a surrounding `keyspan run`
	environment = os.Environ()
)

// findEngine starts an engine for each list of options, once.
func findEngine(options []string) (*engine, error) {
	dependOnVariables("KEYSPAN_HOME")
	enginesMutex.Lock()
	defer enginesMutex.Unlock()
	key := strings.Join(options, "\x00")
	if engines[key] == nil {
		e := &engine{}
		e.err = e.start(options)
		engines[key] = e
	}
	return engines[key], engines[key].err
}

func (e *engine) start(options []string) error {
	e.timeout = readTimeout()
	name := cmp.Or(os.Getenv("KEYSPAN_COMMAND"), "keyspan")
	// the packages of one `go test` have the same parent
	run := strconv.Itoa(os.Getppid())
	command := exec.Command(name, append([]string{"kit", "--protocol", "1", "--share", run}, options...)...)
	command.Env = environment
	// it must outlive a killed process group, to clean up
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	output, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	command.Stderr = command.Stdout
	if e.input, err = command.StdinPipe(); err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return fmt.Errorf("%w. %s", err, howToInstall)
	}
	e.output = bufio.NewReader(output)
	e.pid = command.Process.Pid
	err = e.withTimeout(func() error { return e.receive(&e.started) })
	dependOn(append(e.started.Files, command.Path)...)
	dependOnVariables(e.started.Variables...)
	return err
}

// readTimeout leaves it to Keyspan to report an invalid factor.
func readTimeout() time.Duration {
	factor, err := strconv.ParseFloat(os.Getenv("KEYSPAN_TIMEOUT_FACTOR"), 64)
	if err == nil && factor >= 0.01 && factor <= 100 {
		return time.Duration(float64(defaultTimeout) * factor)
	}
	return defaultTimeout
}

// withTimeout kills a process that does not answer, which ends the exchange with it.
func (e *engine) withTimeout(exchange func() error) error {
	watchdog := time.AfterFunc(e.timeout, func() { _ = syscall.Kill(-e.pid, syscall.SIGKILL) })
	err := exchange()
	if !watchdog.Stop() {
		return fmt.Errorf("KeyspanDeadlineExceeded: Keyspan did not answer within %.0f s. "+
			"To wait longer, set KEYSPAN_TIMEOUT_FACTOR", e.timeout.Seconds())
	}
	return err
}

func (e *engine) call(method string, given params, result any) error {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.id++
	request, err := json.Marshal(params{"id": e.id, "method": method, "params": given})
	if err != nil {
		return err
	}
	return e.withTimeout(func() error {
		// if the process has gone, its last words say why
		_, _ = e.input.Write(append(request, '\n'))
		return e.receive(result)
	})
}

func (e *engine) receive(result any) error {
	notes := ""
	for {
		line, err := e.output.ReadString('\n')
		if err != nil {
			if notes = strings.TrimSpace(notes + line); notes == "" {
				notes = "Keyspan's process has ended"
			}
			return errors.New(notes)
		}
		if !strings.HasPrefix(line, `{"id"`) {
			notes += line
			continue
		}
		fmt.Fprint(os.Stderr, notes)
		reply := struct {
			Result any
			Error  *struct{ Code, Message string }
		}{Result: result}
		if err := json.Unmarshal([]byte(line), &reply); err != nil {
			return err
		}
		if reply.Error != nil {
			return fmt.Errorf("%s: %s", reply.Error.Code, reply.Error.Message)
		}
		return nil
	}
}
