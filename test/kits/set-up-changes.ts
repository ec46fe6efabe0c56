// Each kit has a suite whose hooks and test make one change each.
import { join } from 'node:path';
import { expect } from 'vitest';
import { readReport } from '../support/faults/drill-command.js';

/** The arguments of a drill that ends after its normal run, because its failure does not apply. */
export const NORMAL_RUN = ['drill', '--hsms=1', '--only=hsm-degraded', '--report=drill.json', '--'];

const OF_HOOKS = ['CreateAlias', 'CreateKey', 'DeleteAlias', 'ScheduleKeyDeletion'];

/** Only the test's own change, `EnableKey`, is left to the drill. */
export function expectHooksLeftOut(project: string): void {
  const { normal, untried } = readReport(join(project, 'drill.json'));
  expect(normal, normal.output).toMatchObject({ code: 0, calls: { 'kms:EnableKey': 2 } });
  const leftOut = untried.filter(({ reason }) => reason === 'set-up').map(({ call }) => call);
  expect(leftOut).toEqual(OF_HOOKS.map((action) => `kms:${action}`));
}

/** For vitest and Jest. It needs `connectKeyspan`. */
export const JAVASCRIPT_SUITE = `
let connected, client, KeyId;
const send = async (action, params) => void (await client.call(action, params));
beforeAll(async () => {
  connected = await connectKeyspan();
  client = await connected.client();
  ({ KeyId } = (await client.call('CreateKey')).KeyMetadata);
}, 60_000);
beforeEach(() => send('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId }));
for (const name of 'ab') test(name, () => send('EnableKey', { KeyId }));
afterEach(() => send('DeleteAlias', { AliasName: 'alias/a' }));
afterAll(() => send('ScheduleKeyDeletion', { KeyId }).then(() => connected.stop()));`;
