// @module-tag etcd
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { Election } from '../../../src/machines/leases/election.js';
import { ReadLease } from '../../../src/machines/leases/read-lease.js';
import type { Term } from '../../../src/machines/leases/term.js';
import { MACHINE } from '../../../src/machines/records/records.js';
import { Roster } from '../../../src/machines/records/roster.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { openEtcdStore, startEtcd } from '../../support/machines/etcd.js';
import { silentLog } from '../../support/silent-log.js';

/** One machine that holds its lease and leads. */
async function open() {
  const etcd = await startEtcd();
  onTestFinished(() => etcd[Symbol.asyncDispose]());
  const store = await openEtcdStore(etcd.url());
  const record = { id: 'a', name: 'a', zone: 'a', isFirst: true, needsHsm: false };
  const [key, value] = [KEYSPACE.machineRecord('a'), MACHINE.encode(record)];
  await store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
  const roster = await Roster.open(store);
  const log = silentLog();
  const parts = { store, roster, machine: 'a', log };
  const at = { host: '127.0.0.1', port: 1, network: 'n' };
  const presence = { ...at, version: '1', leaseMs: 60_000, settings: {} };
  const reach = (revision: number) => roster.waitFor(revision);
  const lease = new ReadLease({ ...parts, presence, reach, refused: () => {} });
  await lease.start();
  const terms: Term[] = [];
  const lead = async (term: Term) => {
    terms.push(term);
    await once(term.ending.signal, 'abort');
  };
  const election = new Election({ ...parts, lease, lead });
  onTestFinished(async () => {
    for (const part of [election, lease, roster, store]) await part[Symbol.asyncDispose]();
  });
  await expect.poll(() => terms.length).toBe(1);
  return { store, lease, terms, log };
}

test('a leader that could not resign says why it has no lease, and later leads again', async () => {
  const { store, lease, terms, log } = await open();
  const warn = vi.spyOn(log, 'warn');
  const err = new KeyspanError('StoreFull');
  const commit = vi.spyOn(store, 'commit').mockRejectedValue(err);
  terms[0]?.ending.abort();
  await expect.poll(() => commit.mock.calls.length).toBeGreaterThan(3);
  expect(lease.isHeld).toBe(false);
  const reasons = warn.mock.calls.filter(([, message]) => String(message).includes('its lease'));
  expect(reasons).toEqual([[{ err }, 'this machine cannot take its lease in etcd']]);
  commit.mockRestore();
  await expect.poll(() => terms.length).toBe(2);
  await expect.poll(() => lease.isHeld).toBe(true);
});
