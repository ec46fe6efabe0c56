// The first tests of docs/guides/test-kits.md, which says how to install each kit.

const ABOUT = 'The test starts a temporary installation, and leaves this one alone.';

const PYTHON = `def test_decrypts_while_an_hsm_is_down(keyspan):
    kms = keyspan.client("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    blob = kms.encrypt(KeyId=key, Plaintext=b"hello")["CiphertextBlob"]
    keyspan.hsm("a").kill()
    assert kms.decrypt(CiphertextBlob=blob)["Plaintext"] == b"hello"`;

const JAVA = `import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.security.SecureRandom;
import java.security.Security;
import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanTest;
import org.junit.jupiter.api.Test;

@KeyspanTest
class FailoverTest {
  @Test
  void worksWhileAnHsmIsDown(Keyspan keyspan) throws Exception {
    // as with AWS's provider, a second instance would be refused
    if (Security.getProvider("CloudHSM") == null) Security.addProvider(new CloudHsmProvider());
    SecureRandom random = SecureRandom.getInstance("AES-CTR-DRBG", "CloudHSM");
    keyspan.hsm("a").kill();
    random.nextBytes(new byte[16]);
  }
}`;

const GO = `package app

import (
\t"testing"

\t"example.com/app/internal/keyspan"
)

func TestWorksWhileAnHSMIsDown(t *testing.T) {
\tks := keyspan.Start(t)
\tks.Setenv() // now config.LoadDefaultConfig finds Keyspan
\tks.HSM("a").Kill()
\t// call your code here
}`;

const VITEST =
  "import { startKeyspan } from 'keyspan/testing';\n" +
  `import { expect, onTestFinished, test } from 'vitest';

test('works while an HSM is down', { timeout: 60_000 }, async () => {
  const keyspan = await startKeyspan();
  onTestFinished(() => keyspan.stop());
  const { kms } = await keyspan.client();
  await keyspan.hsm('a').kill();
  expect((await kms.createKey()).KeyState).toBe('Enabled');
});`;

export const KITS = [
  {
    id: 'pytest',
    title: 'pytest',
    summary: `${ABOUT} It needs the wheel of a release, or of ./scripts/package.`,
    file: { name: 'test_failover.py', text: PYTHON },
    command: 'pip install ./keyspan-*.whl pytest boto3\nKEYSPAN_HOME= pytest',
  },
  {
    id: 'junit',
    title: 'JUnit',
    summary: `${ABOUT} It needs the lines of docs/guides/test-kits.md in your pom.xml.`,
    file: { name: 'src/test/java/FailoverTest.java', text: JAVA },
    command: 'tar -xzf maven-keyspan-*.tar.gz\nKEYSPAN_HOME= mvn test',
  },
  {
    id: 'go',
    title: 'go test',
    summary:
      `${ABOUT} It needs the Go kit of a release, and keyspan on the PATH. ` +
      'Replace example.com/app with your module.',
    file: { name: 'failover_test.go', text: GO },
    command: [
      'mkdir -p internal/keyspan',
      'tar -xzf go-keyspan-*.tar.gz -C internal/keyspan --strip-components 1 --exclude go.mod',
      'KEYSPAN_HOME= go test ./...',
    ].join('\n'),
  },
  {
    id: 'vitest',
    title: 'vitest',
    summary: `${ABOUT} It needs the npm tarball of a release, or of npm pack.`,
    file: { name: 'failover.test.js', text: VITEST },
    command: 'npm install --save-dev ./keyspan-*.tgz vitest\nnpx --no vitest run',
  },
] as const;
