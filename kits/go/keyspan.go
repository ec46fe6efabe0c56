//go:build unix

// Package keyspan runs Keyspan, an emulator of AWS CloudHSM and KMS, for Go's tests.
//
//	func TestDecryptsWhileAnHSMIsDown(t *testing.T) {
//		ks := keyspan.Start(t)
//		ks.Setenv() // for config.LoadDefaultConfig
//		ks.HSM("a").Kill()
//	}
//
// If Keyspan refuses a method of this package, the test fails at once, as with t.Fatal.
package keyspan

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Keyspan is an installation as one test sees it.
type Keyspan struct {
	// AWS, AccountID and Env are those of the installation's own account, which has a seed's keys.
	AWS       AWS
	AccountID string
	Env       map[string]string
	// PKCS11 is the installation's first token.
	PKCS11 Token
	// Home is the directory for `keyspan --home`.
	Home string

	t      testing.TB
	engine *engine
	test   int
}

// AWS has the settings for a client of the AWS SDK.
type AWS struct {
	Endpoint, Region, AccessKeyID, SecretAccessKey string
}

// A Token has what a PKCS #11 application needs. The module's path alone leads to the installation.
type Token struct {
	Module, Label, PIN string
	Slot               uint
}

// Start returns the installation, and starts it if no test has done so. The options are those of
// `keyspan run`, and tests with equal options share an installation. Inside `keyspan run`, it joins
// that command's.
//
// Kills, faults and changes to the clock end with the test. They wait for the tests of other
// packages, but not for those of this one, so a test that uses them must not call t.Parallel.
// If the test fails, its log says what Keyspan refused, and why.
func Start(t testing.TB, options ...string) *Keyspan {
	t.Helper()
	if !isChosen(t.Name()) {
		t.Skip("this run of keyspan drill does not need the test")
	}
	e, err := findEngine(options)
	if err != nil {
		t.Fatalf("Keyspan did not start: %v", err)
	}
	root := e.started.Account
	k := &Keyspan{
		AWS: root.AWS, AccountID: root.ID, Env: root.Env,
		PKCS11: e.started.PKCS11, Home: e.started.Home, t: t, engine: e,
	}
	var begun struct{ Test int }
	k.call("begin", params{"name": t.Name()}, &begun)
	k.test = begun.Test
	t.Cleanup(func() {
		t.Helper()
		var refusals struct{ Text string }
		if t.Failed() && e.call("refusals", params{"test": k.test}, &refusals) == nil && refusals.Text != "" {
			t.Log(refusals.Text)
		}
		outcome := params{"test": k.test, "passed": !t.Failed() && !t.Skipped()}
		if t.Failed() {
			// the package testing does not show what a test has logged
			outcome["failure"] = ""
		}
		if err := e.call("end", outcome, nil); err != nil {
			t.Error(err)
		}
		// Go has no hook after the last test, so each test reports what is new
		var closing struct{ Text string }
		if e.call("closingLine", params{}, &closing) == nil && closing.Text != "" {
			fmt.Fprintf(os.Stderr, "%s: %s\n", t.Name(), closing.Text)
		}
	})
	return k
}

func (k *Keyspan) call(method string, given params, result any) {
	k.t.Helper()
	if k.test != 0 {
		given["test"] = k.test
	}
	if err := k.engine.call(method, given, result); err != nil {
		k.t.Fatal(err)
	}
}

// An Account is an AWS account, with the access key of its root, or of the role that As named.
type Account struct {
	ID  string
	AWS AWS
	// Env has the variables for programs that use this account.
	Env map[string]string

	k     *Keyspan
	unset []string
}

type describedAccount struct {
	ID    string
	AWS   AWS
	Env   map[string]string
	Unset []string
}

func (d describedAccount) in(k *Keyspan) *Account {
	return &Account{ID: d.ID, AWS: d.AWS, Env: d.Env, k: k, unset: d.Unset}
}

// NewAccount creates an empty account. No other account can see its keys.
func (k *Keyspan) NewAccount() *Account {
	k.t.Helper()
	var described describedAccount
	k.call("account", params{}, &described)
	return described.in(k)
}

// As has exactly the permissions of "role/NAME", a user or an ARN: ks.As("role/backend").Setenv().
func (k *Keyspan) As(who string) *Account {
	k.t.Helper()
	return k.engine.started.Account.in(k).As(who)
}

// As is like Keyspan.As, for a role or user of this account.
func (a *Account) As(who string) *Account {
	a.k.t.Helper()
	var described describedAccount
	a.k.call("as", params{"who": who, "account": a.ID}, &described)
	return described.in(a.k)
}

// Setenv points the environment at this account until the test ends, with t.Setenv.
func (a *Account) Setenv() {
	for _, name := range a.unset {
		a.k.t.Setenv(name, "")
		os.Unsetenv(name)
	}
	for name, value := range a.Env {
		a.k.t.Setenv(name, value)
	}
}

// Setenv points the environment at the installation until the test ends, with t.Setenv.
func (k *Keyspan) Setenv() { k.engine.started.Account.in(k).Setenv() }

// NewToken creates an empty token, or in CloudHSM's profiles a crypto user who has no keys.
func (k *Keyspan) NewToken() (token Token) {
	k.t.Helper()
	k.call("token", params{}, &token)
	return token
}

// Seed applies a seed, given as a path or as a value that marshals to its JSON.
func (k *Keyspan) Seed(seed any) {
	k.t.Helper()
	if path, ok := seed.(string); ok {
		if absolute, err := filepath.Abs(path); err == nil {
			seed = absolute
			dependOn(absolute)
		}
	}
	var applied struct{ Files []string }
	k.call("seed", params{"seed": seed}, &applied)
	dependOn(applied.Files...)
}

// Snapshot saves keys, policies, users, tokens and the clock for Restore.
func (k *Keyspan) Snapshot() string {
	k.t.Helper()
	var taken struct{ Snapshot string }
	k.call("snapshot", params{}, &taken)
	return taken.Snapshot
}

// Restore undoes everything since a snapshot.
func (k *Keyspan) Restore(snapshot string) {
	k.t.Helper()
	k.call("restore", params{"snapshot": snapshot}, nil)
}

// RestoreAfterTest undoes, when the test ends, all that it does from now on.
func (k *Keyspan) RestoreAfterTest() { k.t.Helper(); k.call("restoreAfterTest", params{}, nil) }

// Refusals says what Keyspan has refused during the test, and why. It is empty if nothing was.
func (k *Keyspan) Refusals() string {
	k.t.Helper()
	var refusals struct{ Text string }
	k.call("refusals", params{}, &refusals)
	return refusals.Text
}

// A Request is an AWS or WebSocket request that a test has sent.
type Request struct {
	Action            string // such as "kms:Decrypt"
	Key               string // the key's ARN, or what the request has named if there is no such key
	EncryptionContext map[string]string
	Caller            string // the ARN of the sender, unless its credentials were refused
	Error             string // such as "AccessDeniedException", or empty
}

// Requests lists the AWS and WebSocket requests of the test and its subtests, oldest first. Beside
// parallel tests or other packages, it needs NewAccount, and lists only its accounts' requests.
func (k *Keyspan) Requests() []Request {
	k.t.Helper()
	var listed struct{ Requests []Request }
	k.call("requests", params{}, &listed)
	return listed.Requests
}

// An HSM is a member of the cluster. It is back in service when the test has ended.
type HSM struct {
	k    *Keyspan
	name string
}

// HSM selects an HSM by its zone, such as "a", or by its id.
func (k *Keyspan) HSM(name string) HSM { return HSM{k, name} }

// State returns ACTIVE, KILLED, PAUSED or another state of `keyspan hsm list`.
func (h HSM) State() string {
	h.k.t.Helper()
	var status struct{ State string }
	h.k.call("hsm", params{"name": h.name}, &status)
	return status.State
}

// Kill kills its process. It stays down until Start.
func (h HSM) Kill() { h.k.t.Helper(); h.change("kill") }

// Stop stops it cleanly.
func (h HSM) Stop() { h.k.t.Helper(); h.change("stop") }

// Pause suspends it, like a machine that hangs.
func (h HSM) Pause() { h.k.t.Helper(); h.change("pause") }

// Crash kills its process, which then restarts by itself.
func (h HSM) Crash() { h.k.t.Helper(); h.change("crash") }

// Start starts or resumes it, and returns when it is in service.
func (h HSM) Start() { h.k.t.Helper(); h.change("start") }

func (h HSM) change(action string) {
	h.k.t.Helper()
	h.k.call("hsm", params{"name": h.name, "action": action}, nil)
}

// Clock is the simulated clock, which governs deletion, rotation and dates in policies.
type Clock struct{ k *Keyspan }

// Clock returns the simulated clock.
func (k *Keyspan) Clock() Clock { return Clock{k} }

// Now returns the simulated time.
func (c Clock) Now() time.Time { c.k.t.Helper(); return c.call("now", params{}) }

// Advance moves the clock, and returns when all that has become due is processed.
func (c Clock) Advance(by time.Duration) time.Time {
	c.k.t.Helper()
	return c.call("advance", params{"by": by.Milliseconds()})
}

// Set is like Advance, but moves the clock to a given time.
func (c Clock) Set(to time.Time) time.Time {
	c.k.t.Helper()
	return c.call("setClock", params{"time": to.UnixMilli()})
}

// Reset returns the clock to the machine's time.
func (c Clock) Reset() time.Time { c.k.t.Helper(); return c.call("resetClock", params{}) }

func (c Clock) call(method string, given params) time.Time {
	c.k.t.Helper()
	var result struct{ Time int64 }
	c.k.call(method, given, &result)
	return time.UnixMilli(result.Time)
}

// A Fault has the options of `keyspan fault add`. It needs one of Call, Action and HSM, and one of
// Error, Delay, Drop and Crash. By default it fires once, before the next match.
type Fault struct {
	Call      string // a PKCS #11 function, such as "C_Sign"
	Action    string // an AWS action, such as "kms:Decrypt"
	HSM       string
	Operation string // with HSM
	When      string // "before" or "after"
	Nth       int
	Times     int
	Error     string // such as "CKR_DEVICE_ERROR" or "ThrottlingException"
	Delay     time.Duration
	Drop      bool
	Crash     bool
	Optional  bool // lets the test pass even if the fault never fires
}

// FaultStatus says how many calls a fault has seen, and how often it has fired.
type FaultStatus struct {
	Operation   string
	Seen, Fired int
}

// Fault injects a fault until the test ends. The test fails if the fault never fires, unless it is
// Optional or the test calls ClearFaults.
func (k *Keyspan) Fault(f Fault) {
	k.t.Helper()
	given := params{
		"call": f.Call, "action": f.Action, "hsm": f.HSM, "operation": f.Operation,
		"when": f.When, "nth": f.Nth, "times": f.Times, "optional": f.Optional,
		"error": f.Error, "delay": int(f.Delay.Milliseconds()), "drop": f.Drop, "crash": f.Crash,
	}
	for name, value := range given {
		if value == "" || value == 0 {
			delete(given, name)
		}
	}
	k.call("fault", given, nil)
}

// Faults lists the injected faults.
func (k *Keyspan) Faults() []FaultStatus {
	k.t.Helper()
	var listed struct{ Faults []FaultStatus }
	k.call("faults", params{}, &listed)
	return listed.Faults
}

// ClearFaults removes all faults.
func (k *Keyspan) ClearFaults() { k.t.Helper(); k.call("clearFaults", params{}, nil) }
