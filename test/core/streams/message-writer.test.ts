import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { createMessageWriter } from '../../../src/core/streams/message-writer.js';

/** @returns a writer, and the number of messages in each write to its socket */
function setup() {
  const batches: number[] = [];
  const socket = new Writable({
    writev(chunks, done) {
      batches.push(chunks.length);
      done();
    },
  });
  return { batches, write: createMessageWriter({ send: (one) => socket.write(one) }, socket) };
}

test('the messages of one event loop turn are written together', async () => {
  const { batches, write } = setup();
  write('a');
  write('b');
  expect(batches).toEqual([]);
  await nextTurn();
  write('c');
  await nextTurn();
  expect(batches).toEqual([2, 1]);
});

test('a full batch is written at once', async () => {
  const { batches, write } = setup();
  for (let i = 0; i < LIMITS.batch_messages_max + 3; i += 1) write('a');
  expect(batches).toEqual([LIMITS.batch_messages_max]);
  await nextTurn();
  expect(batches).toEqual([LIMITS.batch_messages_max, 3]);
});
