import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { awsRequest } from '../support/aws/aws-request.js';
import type { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';

/** A home of 0.2.0, which added records for every key type and for key stores. */
const FOLDER = join(import.meta.dirname, '../vectors/home-0.2.0');
const saved = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8'));
const HI = Buffer.from('hi').toString('base64');

let daemon: DaemonFixture;
let endpoint: string;

beforeAll(async () => {
  daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  endpoint = (await daemon.up({ port: 0, xksPort: 0 })).endpoints.aws;
  await daemon.allActive();
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

async function kms(action: string, body: object, region = 'us-east-1'): Promise<unknown> {
  const target = `TrentService.${action}`;
  return (await awsRequest(endpoint, { target, service: 'kms', region, body })).json;
}

async function succeed(...command: string[]): Promise<string> {
  const { code, stdout, stderr } = await quickKeyspan(command, { home: daemon.home.root });
  expect([command, code, stderr]).toEqual([command, 0, '']);
  return stdout.toString();
}

function writeFile(name: string, content: string | Buffer): string {
  const path = join(daemon.home.root, name);
  writeFileSync(path, content);
  return path;
}

test('ciphertexts of rotated, RSA, imported and replicated keys decrypt', async () => {
  for (const [index, CiphertextBlob] of saved.letters.entries()) {
    const request = { CiphertextBlob, EncryptionContext: { n: String(index) } };
    expect(await kms('Decrypt', request)).toMatchObject({ Plaintext: btoa(`letter ${index}`) });
  }
  const rsa = { KeyId: saved.rsa.key, EncryptionAlgorithm: 'RSAES_OAEP_SHA_256' };
  for (const response of [
    await kms('Decrypt', { ...rsa, CiphertextBlob: saved.rsa.ciphertext }),
    await kms('Decrypt', { CiphertextBlob: saved.imported }),
    await kms('Decrypt', { CiphertextBlob: saved.replica }, 'eu-west-1'),
  ]) {
    expect(response).toMatchObject({ Plaintext: HI });
  }
});

test.each(Object.keys(saved.signatures))('a key of %s verifies and signs', async (spec) => {
  const { key, signature } = saved.signatures[spec];
  const message = writeFile('message', Buffer.from(saved.message, 'base64'));
  const old = writeFile('old.sig', Buffer.from(signature, 'base64'));
  const fresh = join(daemon.home.root, `${spec}.sig`);
  await succeed('sign', message, '--key', key, '-o', fresh);
  for (const path of [old, fresh]) {
    await succeed('verify', message, '--key', key, '--signature', path);
  }
});

test('an HMAC key gives the same MAC', async () => {
  const request = { KeyId: saved.hmac.key, Message: HI, MacAlgorithm: 'HMAC_SHA_256' };
  expect(await kms('GenerateMac', request)).toMatchObject({ Mac: saved.hmac.mac });
});

test('the custom key store reconnects, and the XKS credential remains', async () => {
  await expect
    .poll(() => kms('Decrypt', { CiphertextBlob: saved.keyStore }))
    .toMatchObject({ Plaintext: HI });
  expect(await succeed('xks', 'credential', 'list')).toContain(saved.xksAccessKeyId);
});

test('the backup can be imported, and the audit log and the cluster pass their checks', async () => {
  const passphrase = writeFile('passphrase', saved.passphrase);
  await succeed('backup', 'import', join(FOLDER, 'backup.ksb'), '--passphrase-file', passphrase);
  await succeed('audit', 'verify');
  await succeed('cluster', 'check');
});
