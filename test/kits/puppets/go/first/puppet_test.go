// Each test does with the kit what scenarios.ts tells it to.
package puppet

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"keyspan.test/keyspan"
)

func describe(aws keyspan.AWS) string {
	return strings.Join([]string{aws.Endpoint, aws.Region, aws.AccessKeyID, aws.SecretAccessKey}, " ")
}

func describeToken(token keyspan.Token) string {
	return fmt.Sprintf("%s %s %d %s", token.Module, token.Label, token.Slot, token.PIN)
}

func describeRequest(sent keyspan.Request) string {
	words := []string{sent.Action, sent.Key, sent.EncryptionContext["tenant"], sent.Caller, sent.Error}
	for i, word := range words {
		words[i] = cmp.Or(word, "-")
	}
	return strings.Join(words, " ")
}

func number(text string) int {
	value, _ := strconv.Atoi(text)
	return value
}

func perform(ks *keyspan.Keyspan, verb string, words []string) any {
	switch verb {
	case "aws":
		return describe(ks.AWS)
	case "default-key":
		ks.Setenv()
		return os.Getenv("AWS_ACCESS_KEY_ID")
	case "account":
		return describe(ks.NewAccount().AWS)
	case "pkcs11":
		return describeToken(ks.PKCS11)
	case "token":
		return describeToken(ks.NewToken())
	case "seed":
		ks.Seed(words[0])
	case "snapshot":
		return ks.Snapshot()
	case "restore":
		ks.Restore(words[0])
	case "restore-after-test":
		ks.RestoreAfterTest()
	case "hsm":
		hsm := ks.HSM(words[0])
		if words[1] == "state" {
			return hsm.State()
		}
		map[string]func(){
			"kill": hsm.Kill, "stop": hsm.Stop, "pause": hsm.Pause, "crash": hsm.Crash, "start": hsm.Start,
		}[words[1]]()
	case "now":
		return ks.Clock().Now().Unix()
	case "advance":
		return ks.Clock().Advance(time.Duration(number(words[0])) * 24 * time.Hour).Unix()
	case "set":
		return ks.Clock().Set(time.Unix(int64(number(words[0])), 0)).Unix()
	case "reset":
		return ks.Clock().Reset().Unix()
	case "fault":
		target := map[string]string{words[0]: words[1]}
		ks.Fault(keyspan.Fault{
			Call: target["call"], Action: target["action"], Error: words[2], Times: number(words[3]),
			Optional: len(words) > 4,
		})
	case "fired":
		fired := 0
		for _, fault := range ks.Faults() {
			fired += fault.Fired
		}
		return fired
	case "requests":
		var described []string
		for _, sent := range ks.Requests() {
			described = append(described, describeRequest(sent))
		}
		return strings.Join(described, ",")
	case "clear-faults":
		ks.ClearFaults()
	}
	return nil
}

// A forgiving test tells the scenario of the kit's errors, instead of ending.
type forgiving struct{ testing.TB }

func (forgiving) Fatal(args ...any) { panic(args[0]) }

func answer(ks *keyspan.Keyspan, words []string) (result any) {
	defer func() {
		if refusal := recover(); refusal != nil {
			result = refusal
		}
	}()
	return perform(ks, words[0], words[1:])
}

func TestObeys(t *testing.T) {
	for i := 0; i < number(os.Getenv("PUPPET_TESTS")); i++ {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			ks := keyspan.Start(forgiving{t}, strings.Fields(os.Getenv("PUPPET_OPTIONS"))...)
			connection, err := net.Dial("tcp", "127.0.0.1:"+os.Getenv("PUPPET_PORT"))
			if err != nil {
				t.Fatal(err)
			}
			defer connection.Close()
			for lines := bufio.NewScanner(connection); lines.Scan(); {
				if lines.Text() == "fail" {
					t.Fatal("told to fail")
				}
				if lines.Text() == "skip" {
					t.Skip("told to skip")
				}
				fmt.Fprintln(connection, answer(ks, strings.Fields(lines.Text())))
			}
		})
	}
}
