// @module-tag long
// @module-tag etcd
import { expect, test } from 'vitest';
import { Machines } from '../../support/machines/machines.js';

test('a report fails, and names the machines whose clients it does not cover', async () => {
  await using machines = await Machines.open();
  const [first, second] = [machines.add('first'), machines.add('second')];
  await first.up(...machines.options(first));
  await second.up(...machines.options(second), '--join', await machines.invite(first));
  await second.run('call', 'ListKeys');
  for (const [asked, other] of [
    [first, 'second'],
    [second, 'first'],
  ] as const) {
    for (const options of [[], ['--policy']]) {
      const { code, stdout, stderr } = await asked.run('report', ...options);
      expect(String(stdout) + stderr).toContain(`The machine ${other} keeps a record of its own`);
      expect(code).toBe(1);
    }
  }
});
