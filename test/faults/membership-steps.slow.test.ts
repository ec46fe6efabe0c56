import { expect, test } from 'vitest';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { useFaultScene, type FaultScene } from '../support/faults/fault-scene.js';
import { expectRecovered, killDaemonAt, operate } from '../support/faults/stepped-fault.js';
import { sample } from '../support/sample.js';

let scene: FaultScene;
useFaultScene((made) => (scene = made), 5, { faults: true });

const getIds = (hsms: readonly HsmStatus[]): string[] => hsms.map(({ id }) => id);

test.each(
  sample(
    [
      'member.committed',
      'member.adopted',
      'rise.entered',
      'catch-up.examined',
      'catch-up.copied',
    ] as const,
    2,
  ),
)('the new HSM is a member after the daemon is killed at %s of a join', async (step) => {
  const before = getIds(await scene.daemon.hsms());
  await killDaemonAt(scene, step, () => operate(scene, 'HsmAdd'));
  await expectRecovered(scene);
  const joined = getIds(await scene.daemon.hsms()).filter((id) => !before.includes(id));
  expect(joined).toHaveLength(1);
  await operate(scene, 'HsmRemove', { id: joined[0] });
});

test.each(
  sample(
    [
      ['leave.proved', 'still'],
      ['member.committed', 'no more'],
      ['member.adopted', 'no more'],
      ['member.erased', 'no more'],
    ] as const,
    2,
  ),
)(
  'after the daemon is killed at %s of a removal, the cluster has that HSM %s',
  async (step, has) => {
    const { id } = await operate(scene, 'HsmAdd');
    await killDaemonAt(scene, step, () => operate(scene, 'HsmRemove', { id }));
    await expectRecovered(scene);
    const isMember = getIds(await scene.daemon.hsms()).includes(id);
    expect(isMember).toBe(has === 'still');
    if (isMember) await operate(scene, 'HsmRemove', { id });
  },
);

test.each([
  ['HsmReplace', 'member.adopted'],
  ['HsmWipe', 'member.committed'],
] as const)(
  'only the new HSM remains after the daemon is killed in %s at %s',
  async (action, step) => {
    const before = await scene.daemon.hsms();
    const old = before.at(-1) ?? expect.unreachable();
    await killDaemonAt(scene, step, () => operate(scene, action, { id: old.id }));
    await expectRecovered(scene);
    const after = await scene.daemon.hsms();
    expect(after).toHaveLength(before.length);
    expect(getIds(after)).not.toContain(old.id);
    expect(after.map(({ eniIp }) => eniIp)).toContain(old.eniIp);
  },
);
