import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DirectPermits } from '../../../src/cluster/supervision/direct-permits.js';
import { PermitFile } from '../../../src/core/processes/permit-file.js';

const issue = (permits: DirectPermits): number =>
  (permits.prepare('direct-use', {}) as { generation: number }).generation;

const REVOKING = ['record-apply', 'discard', 'hide'] as const;

test.each(REVOKING)('permits end as soon as %s is sent, and later ones are valid', (operation) => {
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-permits-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const permits = new DirectPermits(join(folder, 'hsm.sock'));
  using file = new PermitFile(join(folder, 'hsm.app'));
  const first = issue(permits);
  permits.prepare('insert', {});
  expect(issue(permits)).toBe(first);
  expect(file.isValid(first)).toBe(true);
  permits.prepare(operation, {});
  expect(file.isValid(first)).toBe(false);
  const second = issue(permits);
  expect([first, second].map((one) => file.isValid(one))).toEqual([false, true]);
  permits.revoke();
  expect(file.isValid(second)).toBe(false);
});

test('no permit is issued if it could not be revoked', () => {
  const permits = new DirectPermits(join(tmpdir(), 'keyspan-no-such-folder', 'hsm.sock'));
  expect(() => issue(permits)).toThrow('applications cannot connect');
});
