import type { ClientSocket } from '../faults/application-faults.js';

/**
 * What an endpoint knows about the program that has sent a request. A client may state any process,
 * so this only tells the workers of a test run apart, and never grants access.
 */
export interface Sender {
  readonly pid?: number | undefined;
  /** Node.js's id of the thread, unless it is the main one */
  readonly thread?: number | undefined;
  /** leads to the process of a client that does not state it */
  readonly socket?: ClientSocket | undefined;
}

/** Names the client's process as `PID`, or one of its threads as `PID-THREAD`. */
export const SENDER_HEADER = 'keyspan-sender';

export const formatSender = (pid: number, thread = 0): string =>
  thread === 0 ? String(pid) : `${pid}-${thread}`;

export function readSender(header: string | readonly string[] | undefined): Sender {
  const [, pid, thread] = /^(\d{1,10})(?:-(\d{1,10}))?$/.exec(String(header)) ?? [];
  if (pid === undefined) return {};
  return { pid: Number(pid), thread: thread === undefined ? undefined : Number(thread) };
}
