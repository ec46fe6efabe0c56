// @module-tag long
// @module-tag etcd
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { startEtcd } from '../../support/machines/etcd.js';

const SLOW_AUDIT = packageFile('test/support/daemon/slow-audit-daemon-program.cjs');

test('audit tail shows a request that another machine has just answered', async () => {
  await using etcd = await startEtcd();
  await using first = DaemonFixture.prepare();
  await using second = DaemonFixture.prepare();
  const shared = join(first.home.root, 'shared');
  const common = { hsms: 1, port: 0, store: etcd.url(), shared, advertise: '127.0.0.1:0' };
  await first.launch({ ...common, machine: 'first', program: SLOW_AUDIT });
  const invitation = join(second.home.root, 'invitation');
  writeFileSync(invitation, (await callOperator(first.home, 'MachineInvite')).invitation);
  await second.launch({ ...common, machine: 'second', join: invitation });

  const { kms } = await first.client();
  const { KeyId } = await kms.createKey();
  const tail = ['audit', 'tail', '--event', 'CreateKey'];
  const { stdout } = await quickKeyspan(tail, { home: second.home.root });
  expect(stdout.toString()).toContain(KeyId);
});
