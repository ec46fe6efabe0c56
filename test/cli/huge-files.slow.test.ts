// No file ends a command or its daemon, even if both have a small heap.
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keyspan } from '../support/daemon/command.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-test-'));
const env = { NODE_OPTIONS: '--max-old-space-size=512' };
const run = (words: string) => {
  const args = words.split(' ').map((word) => word.replace('@', `${folder}/`));
  return keyspan(args, { home: join(folder, 'home'), env });
};

beforeAll(async () => {
  writeFileSync(join(folder, 'huge'), '');
  truncateSync(join(folder, 'huge'), 3 * 2 ** 30);
  writeFileSync(join(folder, 'deep'), '{"a":'.repeat(200_000));
  writeFileSync(join(folder, 'phrase'), 'a passphrase that is long enough');
  writeFileSync(join(folder, 'flat'), `keys: [${'a,'.repeat(8_000_000)}]`);
  expect((await run('up --detach --hsms 1 --port 0')).code).toBe(0);
  const backup = String((await run('backup create')).stdout).trim();
  await run(`backup export ${backup} --out @backup --passphrase-file @phrase`);
});
afterAll(async () => {
  await run('down');
  rmSync(folder, { recursive: true });
});

const COMMANDS = [
  'up --seed FILE',
  'run --seed FILE -- true',
  'run --module FILE -- true',
  'check --baseline FILE -- true',
  'drill --baseline FILE -- true',
  'cluster review --baseline FILE',
  'cluster review --aws-root FILE',
  'backup import FILE --passphrase-file @phrase',
  'backup import @backup --passphrase-file FILE',
  'key create --policy FILE',
  'call CreateKey file://FILE',
];

test.each(COMMANDS.flatMap((command) => ['huge', 'deep'].map((file) => [command, file])))(
  '%s refuses a %s file, and names it',
  async (command, file) => {
    const { code, stderr } = await run(command.replace('FILE', `@${file}`));
    expect(stderr).toContain(join(folder, file));
    expect(code).not.toBe(0);
  },
);

test('the daemon outlives a seed that needs more than its heap', async () => {
  const findPid = async () => JSON.parse(String((await run('status --json')).stdout)).pid;
  const pid = await findPid();
  expect((await run('up --seed @flat')).stderr).toContain('write it as JSON');
  expect(await findPid()).toBe(pid);
});
