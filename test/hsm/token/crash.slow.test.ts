// @module-tag disk
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, test } from 'vitest';
import { newMaskingKeyId } from '../../../src/core/ids.js';
import { packageFile } from '../../../src/core/package-file.js';
import { proveKey } from '../../../src/hsm/token/cryptography/mac.js';
import { findMaskingKeys, createMaskingKeys } from '../../../src/hsm/token/keys/masking-keys.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';
import { listData, listKeys } from '../../support/hsm/token-state.js';
import { killDice } from '../../support/faults/kill-moments.js';

const KILLS = 15;

/** Lets a writer acknowledge a few objects, and kills it `delayMs` after that. */
async function writeAndKill(
  directory: string,
  acknowledged: Set<string>,
  delayMs: number,
): Promise<void> {
  const program = packageFile('test/support/hsm/token-writer.mjs');
  const writer = spawn(process.execPath, [program, directory], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let lines = 0;
  let timer: NodeJS.Timeout | undefined;
  const kill = (): void => void writer.kill('SIGKILL');
  for await (const line of createInterface({ input: writer.stdout })) {
    // a line that the kill cut short does not count as an acknowledgement
    if (/^(key|data) [0-9a-f]{32} ([0-9a-f]{32}|[0-9a-f]{64})$/.test(line)) acknowledged.add(line);
    lines += 1;
    if (lines === 4) timer = setTimeout(kill, delayMs);
  }
  clearTimeout(timer);
  if (writer.exitCode === null && writer.signalCode === null) await once(writer, 'exit');
  expect(writer.signalCode).toBe('SIGKILL');
}

test('kill -9 loses no acknowledged object, and torn files are quarantined', async () => {
  using fixture = new TokenFixture();
  fixture.token.initialize({ label: 'crash', ...fixture.pins });
  const id = newMaskingKeyId();
  createMaskingKeys(fixture.token, fixture, id);
  fixture.token[Symbol.dispose]();

  const acknowledged = new Set<string>();
  const dice = killDice();
  for (let kill = 0; kill < KILLS; kill += 1) {
    await writeAndKill(fixture.directory, acknowledged, dice.roll() * 20);
  }
  fixture.reopen();
  // most kills hit a file that is being written; without such a hit the test would prove nothing
  expect(readdirSync(join(fixture.directory, 'torn')).length).toBeGreaterThan(0);

  const found = new Set<string>();
  for (const { handle, recordBytes, label } of listKeys(fixture.token)) {
    expect(recordBytes.subarray(1, 33).toString()).toBe(label);
    found.add(`key ${label} ${proveKey(fixture.token, handle, label).toString('hex')}`);
  }
  for (const { label, value } of listData(fixture.token, 'writer')) {
    found.add(`data ${label} ${createHash('sha256').update(value).digest('hex')}`);
  }
  expect(acknowledged.size).toBeGreaterThanOrEqual(4 * KILLS);
  expect([...acknowledged].filter((line) => !found.has(line))).toEqual([]);
  // each kill interrupts at most one object, which may be complete but unacknowledged
  expect(found.size).toBeLessThanOrEqual(acknowledged.size + KILLS);
  expect(findMaskingKeys(fixture.token)?.id).toBe(id);
});
