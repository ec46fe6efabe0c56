import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SEAL_START } from '../../../src/core/audit-seal.js';
import { LIMITS } from '../../../src/core/limits.js';
import { searchAudit } from '../../../src/console/server/audit-search.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ALL = { text: '', errorsOnly: false, withoutLoad: false, after: undefined };

/** Writes 3,000 records of about 1 kB into two files. The last line is still being written. */
function writeLog(): string {
  const directory = temporaryDirectory();
  const lines = Array.from({ length: 3_000 }, (_, at) => {
    const sequence = at + 1;
    const error = sequence === 7 ? { errorCode: 'AccessDenied' } : { context: { code: 'x' } };
    const [door, tag] = [sequence > 10 ? 'load' : 'aws', sequence % 40 === 0 ? 'Wanted' : 'other'];
    return `${JSON.stringify({ door, tag, ...error, padding: 'é'.repeat(500), sequence })}\n`;
  });
  writeFileSync(join(directory, 'audit.1.jsonl'), lines.slice(0, 1_000).join(''));
  const end = `${SEAL_START},"sequence":3001}\n{"door":"aws","sequence":3002`;
  writeFileSync(join(directory, 'audit.jsonl'), lines.slice(1_000).join('') + end);
  return directory;
}

async function search(wanted: object) {
  const { records, ...rest } = await searchAudit(writeLog(), { ...ALL, ...wanted });
  return { found: records.map(({ sequence }) => sequence), ...rest };
}

test('finds every match across chunks and files, newest first', async () => {
  const found = Array.from({ length: 75 }, (_, at) => 3_000 - 40 * at);
  expect(await search({ text: ' wANTED  éé' })).toMatchObject({
    found,
    newest: 3_001,
    unsearched: 0,
  });
});

test('filters errors and generated load', async () => {
  expect((await search({ errorsOnly: true })).found).toEqual([7]);
  expect((await search({ withoutLoad: true })).found).toHaveLength(10);
});

test('returns only later records, and counts those that it had no room for', async () => {
  expect(await search({ after: 2_998 })).toMatchObject({ found: [3_000, 2_999], unsearched: 0 });
  const { found, unsearched } = await search({ after: 2_000 });
  expect(found).toHaveLength(LIMITS.console_audit_lines_max);
  expect(found.length + unsearched).toBe(1_000);
});

test('reads a limited amount for an update, and says what it left out', async () => {
  const { found, unsearched } = await search({ after: 0, errorsOnly: true });
  expect(found).toEqual([]);
  expect(unsearched).toBeGreaterThan(7);
});
