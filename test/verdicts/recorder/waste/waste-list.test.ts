import { expect, test } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { describeSighting, keepWorst } from '../../../../src/protocol/keyspan/waste.js';
import { OpenResources } from '../../../../src/verdicts/recorder/waste/open-resources.js';
import { identifyProcess } from '../../../../src/verdicts/recorder/waste/process-ids.js';
import { WasteList, type Tally } from '../../../../src/verdicts/recorder/waste/waste-list.js';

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

function offerLogins(list: WasteList, { pid, count }: { pid?: number; count: number }): Tally {
  const scope = { program: 'python3', pid };
  const tally: Tally = { rule: 'repeated-login', scope, count, describe: (text) => `${text}.` };
  list.offer(tally);
  return tally;
}

test.for([
  { pids: [1, 1], seen: '61.' },
  { pids: [undefined, undefined], seen: '61.' },
  { pids: [1, 2], seen: '61. At least 1 other process has this habit too.' },
  { pids: [1, 2, 2, 3], seen: '63. At least 2 other processes have this habit too.' },
  {
    pids: [1, ...Array.from({ length: 30 }, () => 2)],
    seen: '90. At least 1 other process has this habit too.',
  },
])('a note says how many processes have its habit: $seen', ({ pids, seen }) => {
  const list = new WasteList();
  for (const [index, pid] of pids.entries()) offerLogins(list, { pid, count: 60 + index });
  expect(list.report.notes.map(describeSighting)).toEqual([seen]);
  expect(list.report.notes).toMatchObject([{ subject: 'python repeats its login' }]);
});

test('a process that has used several installations is listed once', () => {
  const listNotes = (pids: number[]) => {
    const list = new WasteList();
    for (const pid of pids) offerLogins(list, { pid, count: 60 + pid });
    return list.report.notes;
  };
  const merged = keepWorst([...listNotes([1, 2]), ...listNotes([2, 3])]);
  expect(merged).toMatchObject([{ pid: 3, count: 63, otherPids: [2, 1] }]);
});

test('a count that was evicted returns when it grows', () => {
  const list = new WasteList();
  const slow = offerLogins(list, { pid: 1, count: 50 });
  for (let pid = 2; pid < 2 * LIMITS.waste_tallies_max; pid += 1) {
    offerLogins(list, { pid, count: 60 });
  }
  slow.count = 900;
  list.offer(slow);
  expect(list.report.notes).toMatchObject([{ pid: 1, count: 900 }]);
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
