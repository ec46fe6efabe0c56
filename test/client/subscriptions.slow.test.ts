import { expect, test } from 'vitest';
import { Subscriber } from '../../src/client/subscriber.js';
import { startKeyspan } from '../../src/testing/testing.js';

test('a listener knows the present state from the start, and after an outage', async () => {
  await using keyspan = await startKeyspan({ hsms: 1 });
  const client = await keyspan.client();
  const [heard, closed] = [[], []];
  const note = (states) => (event, data) => states.push(`${event} ${data.state}`);
  await client.subscribe(['cluster', 'hsm'], note(heard), { current: true });
  expect(heard).toEqual(['cluster READY', 'hsm ACTIVE']);
  (await client.subscribe(['cluster'], note(closed))).close();
  await keyspan.hsm('a').kill();
  await expect.poll(() => heard).toContain('cluster UNAVAILABLE');
  await keyspan.hsm('a').start();
  const findLast = (event) => heard.findLast((text) => text.startsWith(event));
  await expect
    .poll(() => ['cluster', 'hsm'].map(findLast))
    .toEqual(['cluster READY', 'hsm ACTIVE']);
  expect(closed).toEqual([]);
});

test('after a reconnection, a listener hears only what has changed', () => {
  const heard = [];
  const subscriber = new Subscriber(['hsm'], (_, { id, state }) => heard.push(id + state), false);
  const describe = (...texts) => ({ hsm: texts.map((text) => ({ id: text[0], state: text[1] })) });
  subscriber.catchUp(describe('a1', 'b1', 'c1'));
  expect(heard).toEqual([]);
  subscriber.catchUp(describe('a1', 'b2', 'd1'));
  expect(heard).toEqual(['cREMOVED', 'b2', 'd1']);
});
