import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readDrillBaseline } from '../../../src/verdicts/drill/baseline.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const row = (call: string, result: string) => ({
  failure: 'kms-throttles',
  injected: { call },
  result,
});

test.each([
  ['0.6.0', {}],
  ['a later release', { gaps: [] }],
])('a baseline of %s accepts only the failures that it lists', (_, fields) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const rows = [row('kms:Decrypt', 'passed'), row('kms:Sign', 'failed')];
  writeFileSync(path, JSON.stringify({ version: 1, rows, ...fields }));
  const accepts = readDrillBaseline(path).isAccepted;
  const calls = ['kms:GenerateDataKey', 'kms:Encapsulate', 'kms:Decrypt', 'kms:Sign'];
  expect(calls.filter((call) => accepts(row(call, 'failed')))).toEqual(['kms:Sign']);
});

test('a baseline does not accept a server that now exits', () => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const failed = row('kms:Sign', 'failed');
  writeFileSync(path, JSON.stringify({ version: 1, rows: [failed], gaps: [] }));
  const rows = [failed, { ...failed, symptom: 'server exits' }];
  expect(rows.map(readDrillBaseline(path, { probe: 'true' }).isAccepted)).toEqual([true, false]);
});

test("a released version's baseline accepts only a server that still exits", () => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const failed = row('kms:Sign', 'failed');
  const saved = { ...failed, reason: 'The server exited.' };
  writeFileSync(path, JSON.stringify({ version: 1, rows: [saved], gaps: [] }));
  const rows = [failed, { ...failed, symptom: 'server exits' }];
  expect(rows.map(readDrillBaseline(path, { probe: 'true' }).isAccepted)).toEqual([false, true]);
});

test.each([
  [{ first: 1, later: 1 }, true],
  [{ first: 0, second: 1 }, true],
  [{ first: 2 }, false],
  [{ first: 1, second: 1 }, false],
  [{ first: 1, later: 2 }, false],
])("0.14.0's baseline accepts the unread pages %j: %s", (counts, isAccepted) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const failed = { ...row('kms:ListKeys', 'failed'), failure: 'short-pages' };
  const saved = { ...failed, unreadPages: { first: 1, firstOfOne: 0, later: 1 } };
  writeFileSync(path, JSON.stringify({ version: 1, rows: [saved], gaps: [] }));
  const unreadPages = { firstOfOne: 0, second: 0, later: 0, ...counts };
  expect(readDrillBaseline(path).isAccepted({ ...failed, unreadPages })).toBe(isAccepted);
});

test.each([
  ['its own place', { hitAt: 'Sign with alias/a in job' }, true],
  ['another place', { hitAt: 'Sign with alias/b in job' }, false],
  ['only the call', { hitAt: 'Sign' }, true],
  ['another violation', { place: 'Sign with alias/a in job', violation: 'hidden error' }, false],
])('a saved row that names %s is matched rightly', (_, fields, isAccepted) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const failed = { ...row('kms:Sign', 'failed'), injected: { call: 'kms:Sign', nth: 3 } };
  writeFileSync(path, JSON.stringify({ version: 1, rows: [{ ...failed, ...fields }] }));
  const hitPlace = { name: 'Sign with alias/a in job', isOnlyPlaceAt: (nth) => nth === 3 };
  expect(readDrillBaseline(path).isAccepted({ ...failed, hitPlace })).toBe(isAccepted);
});

test("a plain drill's baseline accepts a failure only at the places that it lists", () => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const places = ['a in job', 'b in job', 'a in worker'].map((end) => `Sign with alias/${end}`);
  const failed = { ...row('kms:Sign', 'failed'), injected: { call: 'kms:Sign', nth: 1 } };
  const hitPlaces = places.map((name) => ({ name, isOnlyPlaceAt: () => true }));
  for (const place of places) {
    writeFileSync(path, JSON.stringify({ version: 1, rows: [{ ...failed, place }] }));
    const accepts = readDrillBaseline(path).isAccepted;
    const accepted = hitPlaces.filter((hitPlace) => accepts({ ...failed, hitPlace }));
    expect(accepted.map(({ name }) => name)).toEqual([place]);
  }
});

test.each([
  ['leaves the waiting to another job', { violation: 'unread state' }],
  ['has failed an attempt', { failedAttempt: true }],
])('a baseline of a job that %s does not accept one that ignores the failure', (_, saved) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  const ignoring = { ...row('kms:ConnectCustomKeyStore', 'failed'), run: { code: 0 } };
  const known = { ...ignoring, ...saved };
  writeFileSync(path, JSON.stringify({ version: 1, rows: [known] }));
  expect([known, ignoring].map(readDrillBaseline(path).isAccepted)).toEqual([true, false]);
});
