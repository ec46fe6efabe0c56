import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { isUsedUp } from '../../../src/core/faults/fault-rules.js';
import { CKR, CKU } from '../../../src/core/pkcs11.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { needsOneMachine, NO_FAULTS } from '../../support/machines/follower.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import {
  dataObject,
  listLabels,
  PIN,
  SO_PIN,
  SoftHsmFixture,
} from '../../support/pkcs11/softhsm-fixture.js';
import { sample } from '../../support/sample.js';

let fixture: SoftHsmFixture;
beforeAll(async () => {
  fixture = await SoftHsmFixture.start({ faults: true });
});
beforeEach(() => needsOneMachine(NO_FAULTS));
afterAll(() => fixture[Symbol.asyncDispose]());

const NEW_PIN = '4321';
const CRASH = { nth: 1, times: 1, action: { do: 'crash' } };

/** A change of a token that is ready to be made. */
interface Change {
  run(): Promise<number>;
  /** describes the token as a new application finds it */
  observe(): Promise<string>;
  readonly before: string;
  readonly after: string;
}

/** The label, the PIN that works, and the objects of a token. */
async function describeToken(slot: number | undefined): Promise<string> {
  const token = slot === undefined ? undefined : await fixture.findToken(slot);
  if (!token) return 'no token';
  const opened = await fixture.open(token.slot, null);
  const { client, session } = opened;
  await client.login(session, SO_PIN, CKU.SO);
  const pins = [];
  for (const pin of [PIN, NEW_PIN]) {
    await client.logout(session);
    if ((await refusal(client.login(session, pin))) === CKR.OK)
      pins.push(pin, await listLabels(opened));
  }
  await client.close();
  return [token.label, token.objects, ...pins].join(' ');
}

async function prepareToken(): Promise<number> {
  const { client, slot, session } = await fixture.openNew();
  await client.create(session, dataObject('a'));
  await client.create(session, dataObject('b'));
  await client.close();
  return slot;
}

let created = 0;
const CHANGES: Readonly<Record<string, () => Promise<Change>>> = {
  initializing: async () => {
    const client = await fixture.connect();
    const free = (await client.slots()).at(-1) ?? 0;
    const label = `new-${(created += 1)}`;
    const observe = async (): Promise<string> => {
      const found = (await fixture.operate('TokenList')).tokens.filter(
        (one) => one.label === label,
      );
      return found.length > 1 ? 'two tokens' : await describeToken(found[0]?.slot);
    };
    const run = (): Promise<number> =>
      client.code('C_InitToken2', [free, Buffer.from(SO_PIN), label]);
    return { run, observe, before: 'no token', after: `${label} 0` };
  },
  reinitializing: async () => {
    const [slot, client] = await Promise.all([prepareToken(), fixture.connect()]);
    return {
      run: () => client.code('C_InitToken2', [slot, Buffer.from(SO_PIN), 'erased']),
      observe: () => describeToken(slot),
      before: `test 2 ${PIN} a,b`,
      after: 'erased 0',
    };
  },
  'changing a PIN': async () => {
    const { client, slot, session } = await fixture.open(await prepareToken());
    return {
      run: () => client.code('C_SetPIN', [session, Buffer.from(PIN), Buffer.from(NEW_PIN)]),
      observe: () => describeToken(slot),
      before: `test 2 ${PIN} a,b`,
      after: `test 2 ${NEW_PIN} a,b`,
    };
  },
};

/** Waits until every HSM holds exactly the ledger's files, and so the same token. */
async function waitUntilAllAgree(): Promise<void> {
  await eventually(async () => {
    await fixture.daemon.allActive();
    const { clean, intents, destroyed, hsms } = await fixture.operate('ClusterCheck');
    return (clean && intents + destroyed === 0 && hsms.every((hsm) => hsm.answered)) || undefined;
  }, 'all HSMs match the ledger');
}

const DAEMON_STEPS = [
  ['create.intended', 'before'],
  ['create.made', 'before'],
  ['partition.copied', 'before'],
  ['partition.committed', 'after'],
] as const;

describe.each(Object.entries(CHANGES))('while %s', (name, prepare) => {
  test.each(sample(DAEMON_STEPS, 2))('the daemon is killed at %s', async (step, expected) => {
    const change = await prepare();
    const rule = { operation: step, when: 'after', ...CRASH };
    await fixture.operate('FaultAdd', { hsm: 'daemon', rule });
    await expect(change.run()).rejects.toThrow(/connection|ECONNRESET/);
    await fixture.daemon.kill();
    await fixture.daemon.up(fixture.options);
    expect(await change.observe()).toBe(change[expected]);
    await waitUntilAllAgree();
  });

  const own = name === 'changing a PIN' ? ['partition-call'] : ['partition-open', 'partition-init'];
  const copies = name === 'initializing' ? ['insert'] : ['insert', 'discard'];
  const steps = [...own, 'partition-seal', ...copies].flatMap((operation) =>
    ['before', 'after'].map((when) => ({ operation, when })),
  );

  test.each([...own.slice(-1), 'partition-seal', 'insert'])(
    'the change succeeds although one HSM is killed after %s',
    async (operation) => {
      const change = await prepare();
      const { tokens } = await fixture.operate('TokenList');
      const hsms = await fixture.daemon.allActive();
      const loads = hsms.map(({ id }) => tokens.filter(({ hsm }) => hsm === id).length);
      // the HSM that serves the token, or the idlest one, which gets a new working directory
      const idlest = hsms[loads.indexOf(Math.min(...loads))]?.id;
      const hsm = name === 'changing a PIN' ? tokens.at(-1)?.hsm : idlest;
      await fixture.operate('FaultAdd', { hsm, rule: { operation, when: 'after', ...CRASH } });
      expect(await change.run()).toBe(CKR.OK);
      // two copies are enough for the answer, so this HSM may reach the step afterwards
      await expect
        .poll(async () => (await fixture.operate('FaultList')).faults.every(isUsedUp))
        .toBe(true);
      expect(await change.observe()).toBe(change.after);
      await waitUntilAllAgree();
    },
  );

  // every HSM that reaches the step dies: the one that serves the token, and those that follow it
  test.each(sample(steps, 3))('each HSM is killed $when $operation', async (step) => {
    const change = await prepare();
    await waitUntilAllAgree();
    const hsms = await fixture.daemon.hsms();
    for (const { id } of hsms)
      await fixture.operate('FaultAdd', { hsm: id, rule: { ...step, ...CRASH } });
    const rv = await change.run();
    await eventually(async () => {
      const now = await fixture.daemon.hsms();
      return now.some(({ pid }, at) => pid !== hsms[at]?.pid) || undefined;
    }, 'an HSM is killed');
    await fixture.daemon.allActive();
    await fixture.operate('FaultClear');
    expect(await change.observe()).toBe(rv === CKR.OK ? change.after : change.before);
    await waitUntilAllAgree();
  });
});
