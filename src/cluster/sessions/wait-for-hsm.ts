import { hasPassed, pause, type Deadline } from '../../core/deadline.js';
import type { Member } from '../records/member.js';

/** The parts of a Member that this file needs. */
type AwaitedMember = Pick<Member, 'channel'> & { readonly supervisor?: Member['supervisor'] };

const POLL_MS = 20;
let poll: Promise<void> | undefined;

/** All callers share one timer, because there may be thousands. */
function nextPoll(): Promise<void> {
  poll ??= pause(POLL_MS).then(() => {
    poll = undefined;
  });
  return poll;
}

/** Whether an HSM is not active but is expected to be soon, for example after it was killed. */
export const isExpected = ({ channel, supervisor }: AwaitedMember): boolean =>
  channel === undefined && supervisor?.isExpected === true;

/**
 * Polls a condition while HSMs are expected to start, so that requests wait for a restart instead
 * of failing.
 * @param isLoggingIn whether the caller is logging in on an HSM, which is worth waiting for too
 * @returns whether the condition is true
 */
export async function waitWhileExpected(
  members: () => readonly AwaitedMember[],
  isReady: () => boolean,
  deadline: Deadline,
  isLoggingIn = (): boolean => false,
): Promise<boolean> {
  while (!isReady()) {
    if (hasPassed(deadline) || !(isLoggingIn() || members().some(isExpected))) return false;
    await nextPoll();
  }
  return true;
}

/** Waits until at least one HSM is active. */
export const waitForAnyHsm = (
  members: () => readonly AwaitedMember[],
  deadline: Deadline,
): Promise<boolean> =>
  waitWhileExpected(
    members,
    () => members().some(({ channel }) => channel !== undefined),
    deadline,
  );
