import { callOperator } from '../../../src/installation/operator-client.js';
import type { DaemonFixture } from '../daemon/daemon-fixture.js';

/** Like `keyspan fault add --call CALL --error CKR_CODE --when WHEN`, without a process. */
export async function failNextCall(
  { home }: DaemonFixture,
  { call, code, when = 'before' }: { call: string; code: string; when?: string },
): Promise<void> {
  const action = { do: 'error', code: `CKR_${code}` };
  const rule = { operation: call, when, nth: 1, times: 1, action };
  await callOperator(home, 'FaultAdd', { hsm: 'application', rule });
}
