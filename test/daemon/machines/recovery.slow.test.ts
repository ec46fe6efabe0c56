// The procedure that `up --recover` names on several machines.
// @module-tag etcd
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Machines, type Machine } from '../../support/machines/machines.js';
import { MANY_STEPS } from '../../support/step.js';

async function text(machine: Machine, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await machine.run(...words);
  expect(code, stderr).toBe(0);
  return stdout.toString().trim();
}

test("one machine's old tokens are enough to recover all keys", MANY_STEPS, async () => {
  await using machines = await Machines.open({ hsms: 1, leaseSeconds: 3 });
  const [a, b] = [machines.add('a'), machines.add('b')];
  const copy = join(machines.folder, 'earlier');
  await a.up(...machines.options(a));
  await text(a, 'down');
  cpSync(join(a.home, 'hsms'), copy, { recursive: true });
  await a.up(...machines.options(a));
  await b.up(...machines.options(b), '--join', await machines.invite(a));
  await expect.poll(async () => (await a.run('key', 'create', '--alias', 'saved')).code).toBe(0);
  const encrypt = ['call', 'Encrypt', '{"KeyId": "alias/saved", "Plaintext": "aGk="}'];
  const { CiphertextBlob } = JSON.parse(await text(a, ...encrypt));
  await text(a, 'backup', 'create');
  for (const machine of [b, a]) {
    await text(machine, 'down');
    rmSync(join(machine.home, 'hsms'), { recursive: true });
  }

  const { stderr } = await a.run('up', '--detach', '--recover', ...machines.options(a));
  expect(stderr).toContain('keyspan cluster recover-lost');
  cpSync(copy, join(a.home, 'hsms'), { recursive: true });
  await a.up(...machines.options(a));
  await b.up(...machines.options(b));
  await expect.poll(async () => (await b.run('cluster', 'recover-lost')).code).toBe(0);
  expect(await text(a, 'call', 'Decrypt', JSON.stringify({ CiphertextBlob }))).toContain('aGk=');
});

test('a start without tokens names a procedure that works with etcd', MANY_STEPS, async () => {
  await using machines = await Machines.open({ hsms: 1, leaseSeconds: 3 });
  const only = machines.add('a');
  await only.up(...machines.options(only));
  await text(only, 'backup', 'create');
  await text(only, 'down');
  rmSync(join(only.home, 'hsms'), { recursive: true });
  const { stderr } = await only.run('up', '--detach', ...machines.options(only));
  expect(stderr).toMatch(/keyspan store move --to sqlite.*keyspan cluster recover-lost/);
  await text(only, 'store', 'move', '--to', 'sqlite');
  await only.up('--recover', '--port', '0');
  await text(only, 'cluster', 'check');
});
