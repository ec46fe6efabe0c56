// A daemon whose memory the system limits, as `ulimit -d` and systemd's LimitDATA do.
// @module-tag linux
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { keyspan } from '../support/daemon/command.js';
import { Installation } from '../support/daemon/installation.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('a YAML seed never ends the daemon', async () => {
  await using installation = await Installation.up('--port', '0', '--hsms', '1');
  const readStatus = async () =>
    JSON.parse(String((await installation.keyspan('status', '--json')).stdout));
  const { pid } = await readStatus();
  const seed = join(temporaryDirectory(), 'seed.yaml');
  writeFileSync(seed, `x-note: ${'x'.repeat(100_000)}\nkeys: [{ aliases: [app] }]\n`);
  const usedKib = Number(/VmData:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  // too little for another instance of V8
  execFileSync('prlimit', [`--pid=${pid}`, `--data=${(usedKib + 100_000) * 1024}`]);

  const { code, stderr } = await installation.keyspan('up', '--detach', '--seed', seed);
  expect(code, stderr).toBe(0);
  expect(await readStatus()).toMatchObject({ pid, state: 'READY' });
  expect(String((await installation.keyspan('key', 'list')).stdout)).toContain('alias/app');
});

test('YAML that needs too much memory is refused', async () => {
  const home = temporaryDirectory();
  const seed = join(temporaryDirectory(), 'seed.yaml');
  writeFileSync(seed, `x-note:\n${'  - [a, b]\n'.repeat(100_000)}`);
  const env = { NODE_OPTIONS: '--max-old-space-size=40' };
  const { stderr } = await keyspan(['run', '--seed', seed, '--', 'true'], { home, env });
  expect(stderr).toContain('write it as JSON');
});
