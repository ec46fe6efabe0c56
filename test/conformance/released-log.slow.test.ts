// A killed daemon of 0.15.0 has left a home with one key in its database, and one only in its log.
import { KMS } from '@aws-sdk/client-kms';
import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { keyspan } from '../support/daemon/command.js';
import { unpackHome } from '../support/daemon/released-home.js';

const FOLDER = packageFile('test/vectors/home-0.15.0-killed');
const UP = ['up', '--detach', '--port', '0', '--json'];

function unpack() {
  const fixture = unpackHome(join(FOLDER, 'home.tar.gz'));
  const run = (...words: string[]) => keyspan(words, { home: fixture.home.root });
  onTestFinished(async () => {
    await run('down');
    await fixture[Symbol.asyncDispose]();
  });
  return { run, database: join(fixture.home.store, 'store.db') };
}

async function expectBothKeys(started: { stdout: Buffer }): Promise<void> {
  const endpoint = JSON.parse(String(started.stdout)).endpoints.aws;
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const kms = new KMS({ endpoint, region: 'us-east-1', credentials });
  const ciphertexts = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8'));
  for (const name of ['merged', 'logged']) {
    const CiphertextBlob = Buffer.from(ciphertexts[name], 'base64');
    expect(String(Buffer.from((await kms.decrypt({ CiphertextBlob })).Plaintext!))).toBe(name);
  }
}

test('a start applies the log, and says how to return to the database alone', async () => {
  const { run, database } = unpack();
  const started = await run(...UP);
  await expectBothKeys(started);
  const [, copy, target] = /copy (\S+) over (\S+)\. /.exec(started.stderr) ?? [];
  expect(target).toBe(database);

  await run('down');
  copyFileSync(copy!, database);
  expect((await run(...UP)).stderr).not.toContain('.stale-');
  expect(String((await run('key', 'list')).stdout).match(/alias\/\w+/g)).toEqual(['alias/merged']);

  await run('down');
  copyFileSync(copy!, database);
  copyFileSync(copy!.replace('store.db', 'store.db-wal'), `${database}-wal`);
  await expectBothKeys(await run(...UP));
});

test.each(['missing', 'empty'])('a log whose database is %s stays for it', async (state) => {
  const { run, database } = unpack();
  renameSync(database, `${database}.saved`);
  if (state === 'empty') writeFileSync(database, '');
  const { code, stderr } = await run(...UP);
  expect([code, stderr]).toEqual([1, expect.stringContaining(`Keep ${database}-wal`)]);
  renameSync(`${database}.saved`, database);
  await expectBothKeys(await run(...UP));
});
