import { expect, test } from 'vitest';
import type { ClientEvent } from '../../src/protocol/keyspan/client-frames.js';
import { Broadcast } from '../../src/websocket/broadcast.js';

test('an event is delivered once to each subscriber of its topic, until it unsubscribes', () => {
  const broadcast = new Broadcast();
  const received: [string, ClientEvent][] = [];
  const listener = (name: string) => (event: ClientEvent) => void received.push([name, event]);
  const [one, two] = [listener('one'), listener('two')];
  broadcast.subscribe('hsm', one);
  broadcast.subscribe('hsm', one);
  broadcast.subscribe('cluster', two);
  broadcast.publish('hsm', { id: 'a' });
  broadcast.publish('cluster', {});
  broadcast.unsubscribe(one);
  broadcast.publish('hsm', { id: 'b' });
  expect(received).toEqual([
    ['one', { event: 'hsm', data: { id: 'a' } }],
    ['two', { event: 'cluster', data: {} }],
  ]);
});
