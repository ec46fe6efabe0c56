import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { OpenResources } from '../../../src/recorder/waste/open-resources.js';
import { identifyProcess } from '../../../src/recorder/waste/process-ids.js';
import { WasteList } from '../../../src/recorder/waste/waste-list.js';

test('any number of processes share one note, but a full list says so', () => {
  const list = new WasteList();
  const offer = (program: string, count: number) =>
    list.offer({ rule: 'repeated-login', scope: { program }, count, describe: String });
  for (let count = 2_000; count > 0; count -= 1) offer('worker', count);
  expect(list.report).toMatchObject({ notes: [{ seen: '2,000' }], isIncomplete: false });
  for (let index = 0; index < LIMITS.p11_check_findings_max; index += 1) offer(`p${index}`, 50);
  expect(list.report.notes).toHaveLength(LIMITS.p11_check_findings_max);
  expect(list.report.isIncomplete).toBe(true);
});

test.for(['python', 'python3', 'python3.11'])('%s has one note for similar habits', (program) => {
  const list = new WasteList();
  const scope = { program };
  for (const count of [50, 70]) {
    list.offer({ rule: 'repeated-search', scope, count, describe: String });
  }
  expect(list.report.notes).toMatchObject([
    { subject: 'python repeats a search', seen: '70 It did the same for at least 1 more.' },
  ]);
});

test.for([
  { pairs: 49, collectEvery: Infinity, usesLater: false, seen: undefined },
  { pairs: 50, collectEvery: Infinity, usesLater: false, seen: '50 generations left 100 ' },
  { pairs: 60, collectEvery: Infinity, usesLater: true, seen: undefined },
  { pairs: 300, collectEvery: 20, usesLater: false, seen: undefined },
  { pairs: 300, collectEvery: 60, usesLater: false, seen: '300 generations left up to 120 ' },
])('the peak of session key pairs: %j', ({ pairs, collectEvery, usesLater, seen }) => {
  const list = new WasteList();
  const resources = new OpenResources({}, list);
  const privateKeys = Array.from({ length: pairs }, (_, index) => index + 1);
  for (const key of privateKeys) {
    resources.createKeys([key + pairs, key], 1);
    resources.keys.noteUse(key, 'generations');
    resources.keys.noteOperation();
    if (key % collectEvery === 0) resources.destroyAllKeys();
  }
  for (const key of usesLater ? privateKeys : []) resources.keys.noteUse(key, 'signatures');
  expect(list.report.notes[0]?.seen.split('session keys')[0]).toBe(seen);
});

test.for([
  [7, 2],
  [70_000, 1],
])('two connections of an unseen process with the id %i count as %i', ([pid, processes]) => {
  const ids = [1, 2].map((id) =>
    identifyProcess({ id, program: { pid, program: 'job' } } as never),
  );
  expect(new Set(ids).size).toBe(processes);
});
