//go:build unix

package keyspan

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
)

// isChosen says whether a run of `keyspan drill` needs a test. A subtest needs its parent, and a
// parent needs all of its subtests. Every test runs if this process cannot read the drill's file.
func isChosen(name string) bool {
	var chosen struct{ Tests []string }
	content, err := os.ReadFile(os.Getenv("KEYSPAN_DRILL_TESTS"))
	if err != nil || json.Unmarshal(content, &chosen) != nil {
		return true
	}
	return slices.ContainsFunc(chosen.Tests, func(test string) bool {
		return test == name || strings.HasPrefix(test, name+"/") || strings.HasPrefix(name, test+"/")
	})
}
