// Checks of the files that the verdicts of a release have saved.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { VECTORS } from './released-suite.js';

export async function expectRecordKept(release: string): Promise<void> {
  const folder = join(VECTORS, `home-${release}`);
  const report = async (...options: string[]) => {
    const { code, stdout } = await quickKeyspan(['report', folder, ...options]);
    return { code, stdout: stdout.toString() };
  };
  expect(await report()).toEqual({ code: 1, stdout: expect.stringContaining('[grant-principal]') });
  expect((await report('--baseline', join(folder, 'record-baseline.json'))).code).toBe(0);
  expect((await report('--policy')).stdout).toContain('kms:CreateGrant');
}

export async function expectReviewKept(release: string): Promise<void> {
  const folder = join(VECTORS, `home-${release}`);
  const saved = JSON.parse(readFileSync(join(folder, 'expect.json'), 'utf8'));
  const review = ['cluster', 'review', join(folder, 'review'), '--production'];
  const at = ['--at', saved.reviewedAt];
  const baseline = ['--baseline', join(folder, 'review-baseline.json')];
  expect((await quickKeyspan([...review, ...at])).code).toBe(1);
  expect((await quickKeyspan([...review, ...at, ...baseline])).code).toBe(0);
}

export async function expectExternalKeysKept(release: string): Promise<void> {
  const folder = join(VECTORS, `home-${release}`);
  const saved = JSON.parse(readFileSync(join(folder, 'expect.json'), 'utf8'));
  await using daemon = unpackHome(join(folder, 'home.tar.gz'));
  const home = daemon.home.root;
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(home, name), content);
    return join(home, name);
  };
  const run = async (...command: string[]): Promise<string> =>
    (await quickKeyspan(command, { home })).stdout.toString();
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
  const verify = ['--key', 'orders', '--verify', join(folder, 'xks-run.json')];
  const report = await run('xks', 'check', xks, ...access, ...verify);
  expect(report).toMatch(/^passed .*ciphertexts of an earlier run/m);
}
