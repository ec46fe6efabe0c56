// When there is a newer release, this file moves to test/conformance, and that one takes its place.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
  VECTORS,
} from '../conformance/released-suite.js';
import { keyspan } from '../support/daemon/command.js';
import { unpackHome } from '../support/daemon/released-home.js';

const FOLDER = join(VECTORS, 'home-0.8.0');
const saved = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8'));

describe('a home of 0.8.0', () => void testReleasedHome('0.8.0'));

test('a home of 0.8.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.8.0'));

test("the check's baseline of 0.8.0 keeps its findings", () => expectBaselineKept('0.8.0'));

test('a review that 0.8.0 has saved still matches its baseline', async () => {
  const review = ['cluster', 'review', join(FOLDER, 'review'), '--production'];
  const at = ['--at', saved.reviewedAt];
  const baseline = ['--baseline', join(FOLDER, 'review-baseline.json')];
  expect((await keyspan([...review, ...at])).code).toBe(1);
  expect((await keyspan([...review, ...at, ...baseline])).code).toBe(0);
});

test('an external key store and a saved run of xks check keep their ciphertexts', async () => {
  await using daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  const home = daemon.home.root;
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(home, name), content);
    return join(home, name);
  };
  const run = async (...command: string[]): Promise<string> =>
    (await keyspan(command, { home })).stdout.toString();
  const { store, certificate, privateKey, encryptedNote, credential } = saved.external;
  const ca = write('proxy.crt', certificate);
  const env = {
    KEYSPAN_XKS_CERTIFICATE: ca,
    KEYSPAN_XKS_PRIVATE_KEY: write('proxy.key', privateKey),
    KEYSPAN_KEY_STORE_TIMEOUT_MS: '10000',
  };
  const { xks = '' } = (await daemon.up({ port: 0, xksPort: 0, env })).endpoints;

  // the proxy has a new port, and only the store's own CA vouches for it
  const moved = { CustomKeyStoreId: store, XksProxyUriEndpoint: xks };
  await run('call', 'UpdateCustomKeyStore', JSON.stringify(moved));
  await run('key-store', 'connect', 'orders');
  const note = write('note.enc', Buffer.from(encryptedNote, 'base64'));
  expect(await run('decrypt', note)).toBe(saved.note);

  const access = ['--credential', write('xks.json', JSON.stringify(credential)), '--ca', ca];
  const verify = ['--key', 'orders', '--verify', join(FOLDER, 'xks-run.json')];
  const report = await run('xks', 'check', xks, ...access, ...verify);
  expect(report).toMatch(/^passed .*ciphertexts of an earlier run/m);
});
