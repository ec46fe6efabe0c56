import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { awsCli } from '../support/aws-cli.js';
import { DaemonFixture } from '../support/daemon-fixture.js';
import { blocksByHeading, RecipeFolder } from '../support/recipes.js';

/** Runs the commands of the key store documentation page in order, exactly as written. */
let outputs: ReadonlyMap<string, string>;
let daemon: DaemonFixture;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  using folder = new RecipeFolder(daemon.home.root);
  symlinkSync(join(await awsCli(), 'aws'), join(folder.path, 'aws'));
  const blocks = [...blocksByHeading('docs/key-stores.md', 'sh')];
  const script = blocks.map(([heading, own]) => [`echo '## ${heading}'`, ...own].join('\n'));
  const parts = folder.run(script.join('\n')).split(/^## /m);
  outputs = new Map(
    parts.map((part) => [part.slice(0, part.indexOf('\n')), part.slice(part.indexOf('\n') + 1)]),
  );
}, 400_000);
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

const CONNECTED = String.raw`^CONNECTED\tNone$`;

test('a key store is connected, and decrypts with one HSM killed', () => {
  const output = outputs.get('On a CloudHSM cluster');
  expect(output).toMatch(new RegExp(`${CONNECTED}[^]*^dear bob$[^]*^dear bob$`, 'm'));
});

test.each([
  'INVALID_CREDENTIALS',
  'USER_LOCKED_OUT',
  'USER_LOGGED_IN',
  'USER_NOT_FOUND',
  'INSUFFICIENT_CLOUDHSM_HSMS',
  'CLUSTER_NOT_FOUND',
])('%s can be caused and then repaired', (code) => {
  expect(outputs.get(code)).toMatch(new RegExp(`^FAILED\t${code}$[^]*${CONNECTED}`, 'm'));
});

test('a key is unusable after its material is deleted', () => {
  const output = outputs.get('Material that somebody deleted');
  expect(output).toMatch(/KMSInvalidStateException[^]*^gone$/m);
});

test('the store is deleted after its keys', () => {
  expect(outputs.get('Deleting a key store')).toContain('PendingDeletion');
});
