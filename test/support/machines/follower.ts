import { inject, TestRunner } from 'vitest';

/** Whether the daemons of `DaemonFixture` are followers, as in `scripts/test --follower`. */
export const THROUGH_FOLLOWER = inject('isThroughFollower');

/** Differences from one machine (docs/guides/several-machines.md) that many tests meet. */
export const NO_SNAPSHOTS = 'snapshots are refused with etcd';
export const NO_FAULTS = "HSMs' faults are refused with etcd";
export const NO_RECOVERING_START = 'up --recover is refused with etcd';

/** Through a follower, skips the rest of the current test, with the reason. */
export function needsOneMachine(reason: string): void {
  if (!THROUGH_FOLLOWER) return;
  const test = TestRunner.getCurrentTest();
  if (!test) throw new Error('needsOneMachine was called outside a test');
  test.context.skip(`through a follower, ${reason}`);
}
