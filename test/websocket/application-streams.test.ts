import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { ApplicationStreams } from '../../src/websocket/application-streams.js';
import { readPrincipal, type Principal } from '../../src/auth/principal.js';
import { ResumableStream } from '../../src/core/streams/resumable-stream.js';

const alice = readPrincipal('arn:aws:iam::111122223333:user/alice') as Principal;
const bob = readPrincipal('arn:aws:iam::111122223333:user/bob') as Principal;
const headers = (id: string, isResumed = false): Record<string, string> => ({
  'keyspan-stream': id,
  ...(isResumed && { 'keyspan-resume': 'yes' }),
});

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

test('a stream can be resumed only by its own principal, and only while the server still knows it', async () => {
  const opened: ResumableStream[] = [];
  const streams = new ApplicationStreams();
  const keep = (stream: ResumableStream): void => void opened.push(stream);
  const id = randomBytes(32).toString('base64url');
  expect(streams.find(headers(id, true), alice, keep)).toBeUndefined();
  expect(streams.find(headers('guessable'), alice, keep)).toBeUndefined();
  expect(streams.find({}, alice, keep)).toBeUndefined();
  expect(opened).toEqual([]);
  expect(streams.find(headers(id), alice, keep)).toBeTypeOf('function');
  expect(streams.find(headers(id, true), bob, keep)).toBeUndefined();
  expect(streams.find(headers(id), bob, keep)).toBeUndefined();
  expect(streams.find(headers(id, true), alice, keep)).toBeTypeOf('function');
  expect(opened).toHaveLength(1);
  vi.advanceTimersByTime(LIMITS.p11_resume_timeout_ms);
  await new Promise((resolve) => setImmediate(resolve));
  expect(opened[0]?.destroyed).toBe(true);
  expect(streams.find(headers(id, true), alice, keep)).toBeUndefined();
});

test('all streams are destroyed when their endpoint closes', () => {
  const opened: ResumableStream[] = [];
  const streams = new ApplicationStreams();
  const keep = (stream: ResumableStream): void => void opened.push(stream);
  for (let i = 0; i < 3; i += 1) {
    streams.find(headers(randomBytes(32).toString('base64url')), alice, keep);
  }
  streams[Symbol.dispose]();
  expect(opened.map(({ destroyed }) => destroyed)).toEqual([true, true, true]);
});
