import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Mount } from '../../../src/cluster/partitions/mount.js';
import type { Partition } from '../../../src/cluster/partitions/partition.js';
import { CKA, CKF, CKR } from '../../../src/core/pkcs11.js';
import type { CallOutcome } from '../../../src/protocol/hsm/partition-frames.js';
import type { P11Args, P11CallName } from '../../../src/protocol/p11/calls.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { writeRequest } from '../../support/pkcs11/p11-client-codec.js';

const DH_PKCS_PARAMETER_GEN = 0x2001;
const PRIME_BITS = 0x133;
/** the frame's header, and the client's name */
const FRAME_HEAD_BYTES = 12 + 'client'.length;

let fixture: ClusterFixture;
let partition: Partition;
beforeAll(async () => {
  fixture = await ClusterFixture.start(1);
  partition = await fixture.cluster.partitions.create({ label: 'a', soPin: Buffer.from('5678') });
});
afterAll(() => fixture[Symbol.asyncDispose]());

/** Makes a call in a new session of a new instance. */
async function callInSession<N extends P11CallName>(
  mount: Mount,
  request: readonly [N, P11Args<N>],
  timeoutMs?: number,
): Promise<CallOutcome> {
  const { instance } = await mount.ask('partition-attach', { mount: mount.id });
  const send = (frame: Buffer, session: number, timeoutMs?: number): Promise<CallOutcome> => {
    const body = frame.subarray(FRAME_HEAD_BYTES);
    return mount.call({ instance, version: P11_DIALECT, body, handles: [session] }, { timeoutMs });
  };
  const opened = await send(
    writeRequest(1, 'C_OpenSession', [0, CKF.SERIAL_SESSION], P11_DIALECT),
    0,
  );
  return await send(
    writeRequest(2, ...request, P11_DIALECT),
    opened.values[0] as number,
    timeoutMs,
  );
}

function generateParameters(mount: Mount, bits: number, timeoutMs: number): Promise<CallOutcome> {
  const attributes = [
    { type: PRIME_BITS, value: bits },
    { type: CKA.PRIVATE, value: false },
  ];
  const mechanism = { type: DH_PKCS_PARAMETER_GEN };
  return callInSession(mount, ['C_GenerateKey', [0, mechanism, attributes]], timeoutMs);
}

const readPid = (): number | undefined => fixture.cluster.members[0]?.supervisor.pid;

test('a generation that reaches its time limit is stopped, and the token works again', async () => {
  const pid = readPid();
  let attempts = 0;
  const slow = partition.run('exclusive', (mount) => {
    attempts += 1;
    return generateParameters(mount, 8_192, 300);
  });
  await expect(slow).rejects.toMatchObject({ code: 'HsmDeadlineExceeded' });
  expect(attempts).toBe(1);
  const next = await partition.run('exclusive', (mount) => generateParameters(mount, 512, 30_000));
  expect(next.rv).toBe(CKR.OK);
  await eventually(async () => readPid() !== pid || undefined, 'the computing process has ended');
});
