import { afterEach, describe, expect, test } from 'vitest';
import type { ClusterCheck } from '../../../src/protocol/keyspan/repair-actions.js';
import type { Outcome } from '../../support/daemon/command.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { callOperator } from '../../../src/installation/operator-client.js';

const KEY = 'a'.repeat(32);

describe('a healthy cluster', () => {
  const { daemon, run, text, json } = useCommands({ faults: true });
  const onlyHsm = async (): Promise<string> => (await daemon.hsms())[0]?.id ?? '';

  test('gains, replaces and loses HSMs', async () => {
    const line = await text('hsm add --zone c');
    const added = (await daemon.hsms()).find(({ az }) => az === 'us-east-1c');
    expect(line).toBe(`${added?.id} is ACTIVE at ${added?.eniIp} in us-east-1c`);
    let id = added?.id;
    for (const verb of ['replace', 'wipe']) {
      const [, successor] = /^(hsm-\w+) is ACTIVE$/.exec(await text(`hsm ${verb} ${id}`)) ?? [];
      const ids = (await daemon.hsms()).map((hsm) => hsm.id);
      expect([ids.includes(successor ?? ''), ids.includes(id ?? '')]).toEqual([true, false]);
      id = successor;
    }
    expect(await text(`hsm remove ${id}`)).toBe(`${id} has left the cluster`);

    const another = await json('hsm add');
    expect(another).toMatchObject({ state: 'ACTIVE', eniIp: expect.any(String) });
    expect(await json(`hsm remove ${another.id}`)).toEqual({ id: another.id });
    expect(await run(`hsm remove ${await onlyHsm()}`)).toMatchObject({ code: 254 });
  });

  test('shows its certificates, and when they expire', async () => {
    const { id, certificates, warnings } = await json('cluster show');
    expect([certificates, warnings]).toMatchObject([
      [
        { role: 'cluster', validity: 'valid' },
        { role: 'ca', validity: 'valid', pem: daemon.pems().ca },
      ],
      [],
    ]);
    expect(await text(`cluster show ${id}`)).toMatch(
      new RegExp(`^cluster +${certificates[0].notAfter} +valid .*CN=HSM:${id}`, 'm'),
    );
    expect((await run('cluster show none')).stderr).toContain('there is no cluster none');
  });

  test('passes cluster check', async () => {
    const shown = await text('cluster check');
    expect(shown).toMatch(/^HSM +STATE +KEYS +PROBLEMS$/m);
    expect(shown).toMatch(new RegExp(`^${await onlyHsm()} +ACTIVE +1 +none$`, 'm'));
    expect(shown).toContain('1 live keys, 0 on too few HSMs, 0 on no HSM that responded\n');
    expect(shown).toMatch(/All HSMs match the ledger\.$/);
    const check = await callOperator(daemon.home, 'ClusterCheck');
    expect(await json('cluster check')).toEqual({ ...check, destroyed: 0, underReplicated: 0 });
  });

  test('has no unknown copies to discard', async () => {
    expect(await text('cluster discard-unknown --all')).toBe('No active HSM has an unknown copy.');
    for (const rest of ['', ` ${KEY} --all`, ` ${KEY} --claim-s3-directory`]) {
      expect(await run(`cluster discard-unknown${rest}`)).toMatchObject({ code: 252 });
    }
  });

  describe('fault', () => {
    afterEach(() => text('fault clear'));

    test.each([
      ['--crash', { do: 'crash' }, 'kills the process'],
      ['--drop', { do: 'drop' }, 'drops its reply'],
      ['--delay 250', { do: 'delay', ms: 250 }, 'delays it by 250 ms'],
      [
        '--error CKR_DEVICE_ERROR',
        { do: 'error', ckr: 'CKR_DEVICE_ERROR' },
        'fails it with CKR_DEVICE_ERROR',
      ],
    ])('add %s, list and clear', async (options, action, shown) => {
      const hsm = await onlyHsm();
      const when = '--operation insert --when after --nth 3 --times 2';
      const { id } = await json(`fault add --hsm ${hsm} ${when} ${options}`);
      const rule = { operation: 'insert', when: 'after', nth: 3, times: 2, action };
      expect(await json('fault list')).toEqual([{ ...rule, id, hsm, seen: 0, fired: 0 }]);
      expect(await text('fault list')).toBe(
        `Fault ${id}, for insert on ${hsm}\n` +
          `  It fires 2 times, from call number 3, and ${shown}, after the work is done.\n` +
          '  Matching calls so far: 0. Times fired: 0.',
      );
      await text('fault clear');
      expect(await json('fault list')).toEqual([]);
    });

    test('add strikes once, before the next operation of any kind', async () => {
      const added = await text('fault add --hsm next --drop');
      expect(added).toMatch(/^Added fault \d+ to next for \*\.\nIt fires once, at the next call, /);
      const rule = { hsm: 'next', operation: '*', when: 'before', nth: 1, times: 1 };
      expect(await json('fault list')).toMatchObject([rule]);
    });
  });
});

// the tests in test/faults cause such damage; these check how each kind is shown
describe('a damaged cluster', () => {
  const ID = 'hsm-aaaaaaaaaaa';
  const installation = useFakeInstallation();
  const run = (...args: readonly string[]): Promise<Outcome> =>
    quickKeyspan(args, { home: installation.home.root });
  const json = ({ stdout }: Outcome): unknown => JSON.parse(stdout.toString());
  const counts = {
    missing: 0,
    damaged: 0,
    superseded: 0,
    ahead: 0,
    conflicting: 0,
    unknown: 0,
    toDiscard: 0,
    unknownKeys: [],
  };
  const check: ClusterCheck = {
    clean: true,
    live: 7,
    intents: 0,
    destroyed: 0,
    underReplicated: 0,
    lost: 0,
    hsms: [{ id: ID, state: 'ACTIVE', answered: true, held: 7, ...counts }],
  };

  test('cluster check names the damage to a token', async () => {
    const damaged = { ...check.hsms[0], tokenDamage: ['user alice is missing'] };
    installation.admin = () => ({ ...check, clean: false, hsms: [damaged] });
    const { stdout } = await run('cluster', 'check');
    expect(stdout.toString()).toContain(`damage on ${ID}: user alice is missing\n`);
  });

  test('cluster check names what is lost, and advises no repair for it', async () => {
    const token = { serial: '0123456789abcdef', label: 'test' };
    const lostKeys = [
      { key: 'a1', kind: 'token-object', token },
      { key: 'b2', kind: 'token', token },
    ];
    const hsms = [{ ...check.hsms[0], missing: 2 }];
    const plan = { step: 'give-up' };
    installation.admin = () => ({ ...check, clean: false, lost: 2, lostKeys, hsms, plan });
    const text = (await run('cluster', 'check')).stdout.toString();
    expect(text).toContain('lost: a1, an object of the token test\n');
    expect(text).toContain('keyspan cluster discard-lost\n');
    expect(text).toContain('delete the token test with all its objects');
    expect(text).not.toContain('--repair');
  });

  test('cluster check exits with 1 and gives advice if repair is needed', async () => {
    const away = { id: 'hsm-b', state: 'KILLED', answered: false, held: 0, ...counts } as const;
    const torn = { ...check.hsms[0], missing: 2, unknownKeys: ['a'.repeat(32)] };
    installation.admin = () => ({
      ...check,
      clean: false,
      destroyed: 1,
      underReplicated: 2,
      hsms: [torn, away],
    });
    const outcome = await run('cluster', 'check', '--repair');
    expect(outcome.code).toBe(1);
    const text = outcome.stdout.toString();
    expect(text).toMatch(new RegExp(`^${ID} +ACTIVE +7 +2 missing$`, 'm'));
    expect(text).toMatch(/^hsm-b +KILLED +\? +did not respond$/m);
    expect(text).toContain('7 live keys, 2 on too few HSMs');
    expect(text).toContain('1 destroyed keys still in the ledger');
    expect(text).toContain(`unknown on ${ID}: ${'a'.repeat(32)}\n`);
    expect(text).toContain('keyspan cluster check --repair');
    expect(installation.calls).toEqual([{ action: 'ClusterCheck', params: { repair: true } }]);
    const asJson = await run('cluster', 'check', '--json');
    expect(asJson.code).toBe(1);
    expect(json(asJson)).toMatchObject({ destroyed: 1, underReplicated: 2 });
  });

  test.each([
    [[KEY], { keys: [KEY] }],
    [['--all'], {}],
  ])('cluster discard-unknown %j says what it destroyed', async (options, params) => {
    const outcome = { discarded: [{ hsm: ID, key: KEY }], unasked: ['hsm-b'] };
    installation.admin = () => outcome;
    const { code, stdout } = await run('cluster', 'discard-unknown', ...options);
    expect(code).toBe(0);
    expect(stdout.toString()).toBe(
      `destroyed ${KEY} on ${ID}\nskipped hsm-b, which is not active\n`,
    );
    expect(installation.calls).toEqual([{ action: 'ClusterDiscardUnknown', params }]);
    expect(json(await run('cluster', 'discard-unknown', ...options, '--json'))).toEqual(outcome);
  });
});
