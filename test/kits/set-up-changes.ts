// Each kit has a suite whose hooks and test make one change each. Its set-up also sends
// ListKeys, and its tear-down ListAliases and ListGrants.
import { join } from 'node:path';
import { expect } from 'vitest';
import { readReport } from '../support/faults/drill-command.js';

/** The arguments of a drill that only lists its places, because none has this name. */
export const NORMAL_RUN =
  'drill --hsms=1 --only=response-lost --place=none --report=drill.json --'.split(' ');

const OF_HOOKS = [
  'CreateAlias',
  'CreateKey',
  'DeleteAlias',
  'ListAliases',
  'ListGrants',
  'ScheduleKeyDeletion',
];

/** Only the test's own change, `EnableKey`, is left to the drill's `response-lost`. */
export function expectHooksLeftOut(project: string): void {
  const { normal, untried } = readReport(join(project, 'drill.json'));
  expect(normal, normal.output).toMatchObject({ code: 0, calls: { 'kms:EnableKey': 2 } });
  expect(normal.calls).toHaveProperty('kms:ListKeys');
  const leftOut = untried.filter(({ reason }) => reason === 'set-up').map(({ call }) => call);
  expect(leftOut).toEqual(OF_HOOKS.map((action) => `kms:${action}`));
  const drilled = untried.filter(({ reason }) => reason !== 'set-up').map(({ call }) => call);
  expect([...new Set(drilled)]).toEqual(['kms:EnableKey']);
}

/** For vitest and Jest. It needs `connectKeyspan`. */
export const JAVASCRIPT_SUITE = `
let connected, client, KeyId;
const send = async (action, params) => void (await client.call(action, params));
beforeAll(async () => {
  connected = await connectKeyspan();
  client = await connected.client();
  ({ KeyId } = (await client.call('CreateKey')).result.KeyMetadata);
}, 60_000);
beforeEach(() => send('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId }));
beforeEach(() => send('ListKeys'));
test('a', () => send('EnableKey', { KeyId }));
test('follows another test', () => {});
describe('inner', () => {
  beforeAll(() => send('ListKeys'));
  beforeEach(() => send('CreateKey'));
  afterEach(() => send('CreateKey'));
  test('b', () => send('EnableKey', { KeyId }));
});
afterEach(() => send('DeleteAlias', { AliasName: 'alias/a' }));
afterEach(() => send('ListAliases'));
afterAll(async () => {
  await send('ListGrants', { KeyId });
  await send('ScheduleKeyDeletion', { KeyId });
  await connected.stop();
});`;
