import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findHome } from '../../../src/home/find-home.js';
import { findStatus } from '../../../src/installation/operator-client.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

interface Reply {
  readonly id: number | null;
  readonly result: { home: string; account: { aws: { region: string } } };
  readonly error?: { code: string; message: string };
}

/** Starts an engine, and returns a function that sends a line, if any, and reads a reply. */
function startEngine(place: RunDirectory, cwd: string): (line?: string) => Promise<Reply> {
  const words = [packageFile('dist/cli/keyspan.cjs'), 'kit', '--protocol=1', '--share=run'];
  const { stdin, stdout } = spawn(process.execPath, words, { cwd, env: place.environment });
  const replies = createInterface(stdout)[Symbol.asyncIterator]();
  return async (line) => {
    if (line !== undefined) stdin.write(`${line}\n`);
    return JSON.parse(String((await replies.next()).value)) as Reply;
  };
}

function createProject(region: string): string {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'keyspan.config.yaml'), `hsms: 1\nregion: ${region}\n`);
  return folder;
}

test("workers share an installation only if they read the same project's settings", async () => {
  using place = new RunDirectory();
  const [first, second] = [createProject('eu-west-1'), createProject('eu-west-2')];
  const engines = [first, first, second].map((folder) => startEngine(place, folder));
  const results = await Promise.all(engines.map(async (ask) => (await ask()).result));
  const regions = results.map(({ account }) => account.aws.region);
  expect(regions).toEqual(['eu-west-1', 'eu-west-1', 'eu-west-2']);
  expect(results[1]?.home).toBe(results[0]?.home);
});

test('says that a request is not JSON, and that the daemon has ended', async () => {
  using place = new RunDirectory();
  const ask = startEngine(place, createProject('eu-west-1'));
  const home = findHome((await ask()).result.home);
  expect(await ask('{"id":1,"method":"advance","params":{"by":NaN}}')).toEqual({
    id: null,
    error: { code: 'KeyspanUsage', message: 'The request is not valid JSON.' },
  });

  const { pid } = (await findStatus(home)) ?? expect.unreachable();
  process.kill(pid, 'SIGKILL');
  await expect
    .poll(async () => (await ask('{"id":2,"method":"now"}')).error?.message)
    .toMatch(/^Keyspan's daemon has ended during the tests/);
});
