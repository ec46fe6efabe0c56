// @module-tag etcd
import { existsSync, rmSync } from 'node:fs';
import { CreateKeyCommand, ListKeysCommand } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { Machines } from '../../support/machines/machines.js';
import { MANY_STEPS } from '../../support/step.js';

test('the only machine refuses changes once its home is deleted', async () => {
  await using machines = await Machines.open({ hsms: 1 });
  const only = machines.add('a');
  await only.up(...machines.options(only));
  await only.kms.send(new CreateKeyCommand({}));
  rmSync(only.home, { recursive: true });
  await expect(only.kms.send(new CreateKeyCommand({}))).rejects.toThrow('home was deleted');
  expect((await only.kms.send(new ListKeysCommand({}))).Keys).toHaveLength(1);
  expect((await only.run('down')).stderr).toContain('whose home had been deleted');
  expect(existsSync(only.home)).toBe(false);
});

test('a leader whose home is deleted resigns, and the others go on', MANY_STEPS, async () => {
  await using machines = await Machines.open();
  const [a, b, c] = [machines.add('a'), machines.add('b'), machines.add('c')];
  await a.up(...machines.options(a));
  for (const next of [b, c]) {
    await next.up(...machines.options(next), '--join', await machines.invite(a));
  }
  rmSync(a.home, { recursive: true });
  await machines.leader(b, a);
  const createKey = () => b.kms.send(new CreateKeyCommand({})).catch(() => undefined);
  await eventually(createKey, 'a new key');
  const statuses = await Promise.all([a, b, c].map((machine) => machine.operate('Status')));
  expect(statuses.map(({ homeChange }) => homeChange)).toEqual(['deleted', undefined, undefined]);
  await a.run('down');
  expect(existsSync(a.home)).toBe(false);
});
