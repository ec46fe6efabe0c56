// A script repeats these tests if one has failed (test/kits/failed-attempts.ts).
package retried

import (
	"os/exec"
	"testing"

	"keyspan.test/keyspan"
)

func send(aws keyspan.AWS, action, body string) error {
	return exec.Command("curl", "-fsS", "--aws-sigv4", "aws:amz:"+aws.Region+":kms",
		"-u"+aws.AccessKeyID+":"+aws.SecretAccessKey, "-HX-Amz-Target: TrentService."+action,
		"-HContent-Type: application/x-amz-json-1.1", "-d"+body, aws.Endpoint).Run()
}

func TestFails(t *testing.T) {
	if err := send(keyspan.Start(t).AWS, "ListKeys", "{}"); err != nil {
		t.Fatal(err)
	}
}

func TestFailsInASubtest(t *testing.T) {
	aws := keyspan.Start(t).AWS
	t.Run("aliases", func(t *testing.T) {
		if err := send(aws, "ListAliases", "{}"); err != nil {
			t.Fatal(err)
		}
	})
}

func TestRetriesAndSkips(t *testing.T) {
	aws := keyspan.Start(t).AWS
	random := func() error { return send(aws, "GenerateRandom", `{"NumberOfBytes": 1}`) }
	if random() != nil && random() == nil {
		t.Skip()
	}
}
