import { expect, test } from 'vitest';
import { runScript, seedRole } from '../support/aws/role-project.js';

const SIGN = `
  p11() { pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" "$@"; }
  p11 --pin "$PIN" --keypairgen --key-type rsa:2048 --usage-sign --id 01
  echo hello > message
  p11 --pin "$PIN" --sign --id 01 --mechanism SHA256-RSA-PKCS -i message -o signature
  p11 --pin "$PIN" --read-object --type pubkey --id 01 -o key.der
  openssl dgst -sha256 -keyform DER -verify key.der -signature signature message
  ! p11 --pin "$PIN-wrong" --login --list-objects || exit
  p11 --pin "$PIN" --keypairgen --key-type rsa:1024 && echo 'has a short key' || true`;

test.each([
  ["CloudHSM's rules, which refuse a short key", 'run', '$KEYSPAN_P11_PIN', false],
  ['a token that behaves as SoftHSM2', 'run --token app:1234', '1234', true],
])('OpenSC signs, and OpenSSL verifies, with %s', async (_, command, pin, hasShortKey) => {
  const { code, stdout, stderr } = await runScript(command, seedRole(), `PIN=${pin}\n${SIGN}`);
  expect(code, stderr).toBe(0);
  expect(stdout).toContain('Verified OK');
  expect(stderr).toContain('CKR_PIN_INCORRECT');
  expect(stdout.includes('has a short key')).toBe(hasShortKey);
});
