import { onTestFinished, vi } from 'vitest';
import type { Member } from '../../../src/cluster/records/member.js';
import type { Channel } from '../../../src/cluster/supervision/channel.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { HoldPoint } from '../faults/hold-point.js';

const WAIT = { timeout: 20_000, interval: 1 };

type Send = () => Promise<unknown>;

/** Passes the next request for an operation to these HSMs through `intercept`. */
export function interceptNext(
  members: readonly Member[],
  operation: HsmOperation,
  intercept: (send: Send) => Promise<unknown>,
): void {
  let isDone = false;
  for (const channel of members.flatMap((member) => member.channel ?? [])) {
    const original = channel.request.bind(channel);
    const request = (asked: Parameters<Channel['request']>[0]): Promise<unknown> => {
      if (isDone || asked.operation !== operation) return original(asked);
      isDone = true;
      return intercept(() => original(asked));
    };
    Object.assign(channel, { request });
    onTestFinished(() => void Reflect.deleteProperty(channel, 'request'));
  }
}

/** Holds the next request for an operation before one of these HSMs gets it. */
export function holdRequest(members: readonly Member[], operation: HsmOperation): HoldPoint {
  const hold = new HoldPoint();
  interceptNext(members, operation, (send) => hold.wait().then(send));
  return hold;
}

/** Holds the answer to the next request for an operation to one of these HSMs. */
export function holdAnswer(members: readonly Member[], operation: HsmOperation): HoldPoint {
  const hold = new HoldPoint();
  interceptNext(members, operation, (send) => send().finally(() => hold.wait()));
  return hold;
}

/** Returns once these HSMs have answered all that the daemon can send without further events. */
export async function drainRequests(members: readonly Member[]): Promise<void> {
  const channels = members.flatMap(({ channel }) => channel ?? []);
  await vi.waitUntil(async () => {
    await new Promise(setImmediate);
    return channels.every(({ inflight }) => inflight === 0);
  }, WAIT);
}
