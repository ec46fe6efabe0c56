// @module-tag etcd
import { expect, test } from 'vitest';
import { Machines } from '../../support/machines/machines.js';

test('a report names the machines whose clients it does not cover', async () => {
  await using machines = await Machines.open();
  const [first, second] = [machines.add('first'), machines.add('second')];
  await first.up(...machines.options(first));
  await second.up(...machines.options(second), '--join', await machines.invite(first));
  await second.run('call', 'ListKeys');
  for (const [asked, other] of [
    [first, 'second'],
    [second, 'first'],
  ] as const) {
    const { stdout, stderr } = await asked.run('report');
    expect(String(stdout) + stderr).toContain(`The clients of the machine ${other}, which keeps`);
  }
});
