// Checks a history of records for lost, resurrected and stale values.
//
// A record is `{name, writes, reads}`. Each write and read has a `value` and the times of its
// request and answer, `start` and `end`. The writes are in sequence and begin with the initial
// value. A write without an answer has no `end`: it may take effect at any later time, or never, so
// it is always the last. A read also names its `machine`, and `isFinal` marks those after the last
// fault. Keyspan promises that a read returns the last acknowledged value or that of a later write.

/** The value of a record that does not exist or grants nothing. */
export const ABSENT = 'absent';

/** @returns the anomalies, each `{kind, record, read, expected}` */
export function checkHistory(records) {
  return records.flatMap((record) => [
    ...record.reads.flatMap((read) => checkRead(record, read)),
    ...checkAgreement(record),
  ]);
}

function checkRead({ name, writes }, read) {
  const acknowledged = writes.findLastIndex(({ end = Infinity }) => end < read.start);
  const begun = writes.findLastIndex(({ start }) => start < read.end);
  const values = writes.slice(0, begun + 1).map(({ value }) => value);
  const expected = values.slice(acknowledged);
  if (expected.includes(read.value)) return [];
  return { kind: classify(read.value, expected, values), record: name, read, expected };
}

function classify(value, expected, written) {
  if (value === ABSENT) return 'lost';
  if (!written.includes(value)) return 'invented';
  return expected.includes(ABSENT) ? 'resurrected' : 'stale';
}

/** Whatever became of a write without an answer, all machines must end up with the same value. */
function checkAgreement({ name, reads }) {
  const [first, ...others] = reads.filter(({ isFinal }) => isFinal);
  const read = others.find(({ value }) => value !== first.value);
  return read ? [{ kind: 'diverged', record: name, read, expected: [first.value] }] : [];
}
