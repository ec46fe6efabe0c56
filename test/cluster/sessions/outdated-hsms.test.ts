import { expect, test } from 'vitest';
import type { MemberLogin } from '../../../src/cluster/sessions/member-login.js';
import { sendToCurrentFirst } from '../../../src/cluster/sessions/outdated-hsms.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';

/** @param answers how each current HSM answers the change */
async function reachesOutdated(answers: readonly (ErrorCode | 'done')[]): Promise<boolean> {
  const logins = ['outdated', ...answers].map((id) => ({ id }) as MemberLogin);
  const sent: string[] = [];
  const send = async ({ id }: { id: string }): Promise<void> => {
    sent.push(id);
    if (id !== 'done' && id !== 'outdated') throw new KeyspanError(id as ErrorCode);
  };
  await sendToCurrentFirst(logins, (login) => login === logins[0], send).catch(() => undefined);
  return sent.includes('outdated');
}

test.each<[(ErrorCode | 'done')[], boolean]>([
  [['done'], true],
  [['KeyspanConnection', 'done'], true],
  [['HsmQuorumRequired'], false],
  [['HsmAlreadyExists'], false],
  [['HsmUserNotFound'], false],
  [['KeyspanConnection'], false],
  [[], false],
])('if the current HSMs answer %j, an outdated HSM gets the change: %s', async (answers, gets) => {
  expect(await reachesOutdated(answers)).toBe(gets);
});
