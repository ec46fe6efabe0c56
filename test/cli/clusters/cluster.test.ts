import { describe, expect, test } from 'vitest';
import type { ClusterCheck } from '../../../src/protocol/keyspan/check-actions.js';
import type { Outcome } from '../../support/daemon/command.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

const ID = 'hsm-aaaaaaaaaaa';
const installation = useFakeInstallation();

const run = (...args: readonly string[]): Promise<Outcome> =>
  quickKeyspan(args, { home: installation.home.root });
const json = ({ stdout }: Outcome): unknown => JSON.parse(stdout.toString());

describe('membership', () => {
  const hsm = { id: ID, state: 'ACTIVE', eniIp: '127.0.0.9' };

  test.each([
    [[], {}],
    [['--az', 'us-east-1b'], { az: 'us-east-1b' }],
  ])('hsm add %j', async (options, params) => {
    installation.admin = () => hsm;
    const outcome = await run('hsm', 'add', ...options);
    expect(outcome.code).toBe(0);
    expect(outcome.stdout.toString()).toBe(`${ID} is ACTIVE at 127.0.0.9\n`);
    expect(installation.calls).toEqual([
      { action: 'HsmAdd', params },
      { action: 'Status', params: {} },
    ]);
    expect(json(await run('hsm', 'add', '--json'))).toEqual(hsm);
  });

  test('hsm remove', async () => {
    installation.admin = () => ({ id: ID });
    const outcome = await run('hsm', 'remove', ID);
    expect(outcome).toMatchObject({ code: 0, stderr: '' });
    expect(outcome.stdout.toString()).toBe(`${ID} has left the cluster\n`);
    expect(installation.calls).toEqual([{ action: 'HsmRemove', params: { id: ID } }]);
    expect(json(await run('hsm', 'remove', ID, '--json'))).toEqual({ id: ID });
  });

  test.each([
    ['replace', 'HsmReplace'],
    ['wipe', 'HsmWipe'],
  ])('hsm %s prints the new HSM', async (verb, action) => {
    installation.admin = () => ({ ...hsm, id: 'hsm-bbbbbbbbbbb' });
    const outcome = await run('hsm', verb, ID);
    expect(outcome.stdout.toString()).toBe('hsm-bbbbbbbbbbb is ACTIVE\n');
    expect(installation.calls).toEqual([{ action, params: { id: ID } }]);
  });

  test('a refusal by the daemon exits with 254', async () => {
    installation.admin = () => ({ error: { code: 'KeyspanRefused', message: 'keys' } });
    expect(await run('hsm', 'remove', ID)).toMatchObject({ code: 254 });
  });
});

describe('cluster check', () => {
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
    buried: 0,
    scarce: 0,
    lost: 0,
    hsms: [{ id: ID, state: 'ACTIVE', answered: true, held: 7, ...counts }],
  };

  test('finds no problem in a healthy cluster', async () => {
    installation.admin = () => check;
    const outcome = await run('cluster', 'check');
    expect(outcome.code).toBe(0);
    const text = outcome.stdout.toString();
    expect(text).toMatch(/^HSM +STATE +HELD +MISSING +DAMAGED +SUPERSEDED +AHEAD +CONFLICTING/m);
    expect(text).toMatch(new RegExp(`^${ID} +ACTIVE +7 +0 +0 +0 +0 +0 +0 +0$`, 'm'));
    expect(text).toContain('7 live keys, 0 on too few HSMs, 0 on no HSM that responded\n');
    expect(text).toMatch(/All HSMs match the ledger\.\n$/);
    expect(installation.calls).toEqual([{ action: 'ClusterCheck', params: { repair: false } }]);
    expect(json(await run('cluster', 'check', '--json'))).toEqual({
      ...check,
      destroyed: 0,
      underReplicated: 0,
    });
  });

  test('names the damage to a token', async () => {
    const damaged = { ...check.hsms[0], tokenDamage: ['user alice is missing'] };
    installation.admin = () => ({ ...check, clean: false, hsms: [damaged] });
    const { stdout } = await run('cluster', 'check');
    expect(stdout.toString()).toContain(`damage on ${ID}: user alice is missing\n`);
  });

  test('names what is lost, and advises no repair for it', async () => {
    const token = { serial: '0123456789abcdef', label: 'test' };
    const lostKeys = [
      { key: 'a1', kind: 'token-object', token },
      { key: 'b2', kind: 'token', token },
    ];
    const hsms = [{ ...check.hsms[0], missing: 2 }];
    installation.admin = () => ({ ...check, clean: false, lost: 2, lostKeys, hsms });
    const text = (await run('cluster', 'check')).stdout.toString();
    expect(text).toContain('lost: a1, an object of the token test\n');
    expect(text).toContain('keyspan cluster discard-lost\n');
    expect(text).toContain('delete the token test with all its objects');
    expect(text).not.toContain('--repair');
  });

  test('exits with 1 and gives advice if repair is needed', async () => {
    const away = { id: 'hsm-b', state: 'KILLED', answered: false, held: 0, ...counts } as const;
    const torn = { ...check.hsms[0], missing: 2, unknownKeys: ['a'.repeat(32)] };
    installation.admin = () => ({
      ...check,
      clean: false,
      buried: 1,
      scarce: 2,
      hsms: [torn, away],
    });
    const outcome = await run('cluster', 'check', '--repair');
    expect(outcome.code).toBe(1);
    const text = outcome.stdout.toString();
    expect(text).toMatch(new RegExp(`^${ID} +ACTIVE +7 +2 +0 +0 +0 +0 +0 +0$`, 'm'));
    expect(text).toMatch(/^hsm-b +KILLED +\? +\? +\? +\? +\? +\? +\? +\?$/m);
    expect(text).toContain('7 live keys, 2 on too few HSMs');
    expect(text).toContain('1 destroyed keys still in the ledger');
    expect(text).toContain(`unknown on ${ID}: ${'a'.repeat(32)}\n`);
    expect(text).toContain('keyspan cluster check --repair');
    expect(installation.calls).toEqual([{ action: 'ClusterCheck', params: { repair: true } }]);
    const asJson = await run('cluster', 'check', '--json');
    expect(asJson.code).toBe(1);
    expect(json(asJson)).toMatchObject({ destroyed: 1, underReplicated: 2 });
  });
});

describe('cluster discard-unknown', () => {
  const KEY = 'a'.repeat(32);

  test.each([
    [[KEY], { keys: [KEY] }],
    [['--all'], {}],
  ])('%j', async (options, params) => {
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

  test('reports when there are no unknown copies', async () => {
    installation.admin = () => ({ discarded: [], unasked: [] });
    const { stdout } = await run('cluster', 'discard-unknown', '--all');
    expect(stdout.toString()).toBe('No active HSM has an unknown copy.\n');
  });

  test.each([[[]], [[KEY, '--all']]])('refuses the arguments %j', async (options) => {
    expect(await run('cluster', 'discard-unknown', ...options)).toMatchObject({ code: 252 });
    expect(installation.calls).toEqual([]);
  });

  test('refuses a key that is in the ledger', async () => {
    installation.admin = () => ({ error: { code: 'KeyspanRefused', message: 'known' } });
    expect(await run('cluster', 'discard-unknown', KEY)).toMatchObject({ code: 254 });
  });
});

describe('fault', () => {
  test.each([
    [['--crash'], { do: 'crash' }],
    [['--drop'], { do: 'drop' }],
    [['--delay', '250'], { do: 'delay', ms: 250 }],
    [['--error', 'CKR_DEVICE_ERROR'], { do: 'error', ckr: 'CKR_DEVICE_ERROR' }],
  ])('add %j', async (options, action) => {
    installation.admin = () => ({ id: 4 });
    const outcome = await run('fault', 'add', '--hsm', ID, ...options);
    expect(outcome.code).toBe(0);
    expect(outcome.stdout.toString()).toBe(`Added fault 4 to ${ID} for *.\n`);
    const rule = { operation: '*', when: 'before', nth: 1, times: 1, action };
    expect(installation.calls).toEqual([{ action: 'FaultAdd', params: { hsm: ID, rule } }]);
  });

  test('add with all options', async () => {
    installation.admin = () => ({ id: 1 });
    const options = '--hsm next --operation insert --when after --nth 3 --times 2 --drop --json';
    expect(json(await run('fault', 'add', ...options.split(' ')))).toEqual({ id: 1 });
    const rule = { operation: 'insert', when: 'after', nth: 3, times: 2, action: { do: 'drop' } };
    expect(installation.calls).toEqual([{ action: 'FaultAdd', params: { hsm: 'next', rule } }]);
  });

  test('list and clear', async () => {
    const rule = { operation: 'insert', when: 'after', nth: 3, times: 2, id: 1, seen: 0 };
    const faults = [
      { ...rule, hsm: ID, action: { do: 'delay', ms: 9 } },
      { ...rule, hsm: 'next', action: { do: 'error', ckr: 'CKR_DEVICE_ERROR' } },
      { ...rule, hsm: 'daemon', action: { do: 'crash' } },
    ];
    installation.admin = () => ({ faults });
    const text = (await run('fault', 'list')).stdout.toString();
    const rest = 'after insert number 3, 2 times, 0 seen';
    expect(text).toBe(
      `${ID} 1: delay 9 ms ${rest}\nnext 1: CKR_DEVICE_ERROR ${rest}\ndaemon 1: crash ${rest}\n`,
    );
    expect(json(await run('fault', 'list', '--json'))).toEqual(faults);
    expect((await run('fault', 'clear')).code).toBe(0);
    expect(installation.calls.at(-1)).toEqual({ action: 'FaultClear', params: {} });
  });

  test('exits with 254 without `up --faults`', async () => {
    installation.admin = () => ({ error: { code: 'KeyspanRefused', message: 'no faults' } });
    expect(await run('fault', 'list')).toMatchObject({ code: 254 });
  });
});
