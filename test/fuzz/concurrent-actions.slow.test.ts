import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { pause } from '../../src/core/deadline.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { Dice, fuzzSeed } from '../support/faults/mutation.js';
import { OTHER_REGION, PASSWORD, RaceScene } from '../support/kms/race-scene.js';
import { ACTION_GROUPS, type RacingAction } from '../support/kms/racing-actions.js';

/** Errors that no request may get on a healthy cluster, whatever runs beside it. */
const INTERNAL = /Internal|ServiceFailure|Unavailable|^Store|^Vault|Device|DEVICE_|GENERAL_ERROR/;
/** `RACE_ROUNDS` asks for more, and `FUZZ_SEED` for other actions. */
const ROUNDS = Number(process.env['RACE_ROUNDS'] ?? 15);
const DELAY_MAX_MS = 30;
const WRAP = { mechanism: { name: 'aes-no-pad' } };
const RESTORE: RacingAction = ['restore a snapshot', (scene) => scene.restore()];

const daemon = DaemonFixture.prepare();
let scene: RaceScene;

beforeAll(async () => {
  await daemon.up({ hsms: 2, port: 0, faults: true });
  await daemon.allActive();
  scene = await RaceScene.create(daemon);
});
afterAll(() => daemon[Symbol.asyncDispose]());

/** @returns `ok`, or the code of the error */
const outcome = (request: Promise<unknown>): Promise<string> =>
  request.then(
    () => 'ok',
    (error: unknown) => RaceScene.errorCode(error),
  );

/** @returns a description of the round if it had an internal error */
async function racePair(actions: readonly RacingAction[], dice: Dice): Promise<string[]> {
  await scene.reset();
  // gives a restore something to undo, and the pair another state to start from
  const before = Array.from({ length: dice.below(3) }, () => dice.pick(actions));
  const codes: string[] = [];
  for (const [, run] of before) codes.push(await outcome(run(scene)));
  const pair = [dice.pick(actions), dice.chance(0.3) ? RESTORE : dice.pick(actions)];
  const [late, delay] = [dice.below(2), dice.chance(0.4) ? 0 : dice.below(DELAY_MAX_MS)];
  const racing = pair.map(async ([, run], at) => {
    if (at === late && delay > 0) await pause(delay);
    return await outcome(run(scene));
  });
  codes.push(...(await Promise.all(racing)));
  if (!codes.some((code) => INTERNAL.test(code))) return [];
  return [[...before, ...pair].map(([name], at) => `${name}: ${codes[at]}`).join(', ')];
}

/**
 * Runs actions back to back, like one of several busy clients.
 * @returns the internal errors
 */
async function runClient(actions: readonly RacingAction[], dice: Dice): Promise<string[]> {
  const failures: string[] = [];
  for (let step = 0; step < ROUNDS; step += 1) {
    const [name, run] = dice.chance(0.15) ? RESTORE : dice.pick(actions);
    const code = await outcome(run(scene));
    if (INTERNAL.test(code)) failures.push(`among four clients, ${name}: ${code}`);
  }
  return failures;
}

test.each(Object.entries(ACTION_GROUPS))(
  'concurrent actions on %s give no internal error',
  async (_, actions) => {
    const logStart = daemon.log().length;
    // an action that is refused on its own would test nothing
    for (const [name, run] of actions) {
      await scene.reset();
      expect(await outcome(run(scene)), name).toBe('ok');
    }
    const seed = fuzzSeed();
    const dice = new Dice(seed);
    const failures: string[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      failures.push(...(await racePair(actions, dice)));
    }
    const clients = [1, 2, 3, 4].map((at) => runClient(actions, new Dice(seed + at)));
    failures.push(...(await Promise.all(clients)).flat());
    const logged =
      daemon
        .log()
        .slice(logStart)
        .match(/^.*"level":[56]0.*$/gm) ?? [];
    expect([...failures, ...logged], `FUZZ_SEED=${seed}`).toEqual([]);
    await scene.reset();
    await expect
      .poll(() => callOperator(daemon.home, 'ClusterCheck', { repair: false }))
      .toMatchObject({ clean: true });
  },
);

describe('the loser of a race gets an ordinary error', () => {
  /** Starts a request, and runs `meanwhile` while the HSMs delay one of its operations. */
  async function overtake(
    operation: string,
    request: () => Promise<unknown>,
    meanwhile: () => Promise<unknown>,
  ): Promise<string> {
    const action = { do: 'delay', ms: 1_500 } as const;
    const rule = { operation, when: 'after', nth: 1, times: 1, action } as const;
    for (const { id } of await daemon.hsms()) {
      await callOperator(daemon.home, 'FaultAdd', { hsm: id, rule });
    }
    const result = outcome(request());
    await pause(300);
    await meanwhile();
    const code = await result;
    await callOperator(daemon.home, 'FaultClear');
    return code;
  }

  test('when a restore removes the multi-Region key that it rotates', async () => {
    await scene.reset();
    const created = await scene.kms('CreateKey', { MultiRegion: true });
    const { KeyId } = created['KeyMetadata'] as { KeyId: string };
    await scene.kms('ReplicateKey', { KeyId, ReplicaRegion: OTHER_REGION });
    const rotate = (): Promise<unknown> => scene.kms('RotateKeyOnDemand', { KeyId });
    expect(await overtake('generate', rotate, () => scene.restore())).not.toMatch(INTERNAL);
  });

  test.each([
    ['KeyDelete', {}],
    ['KeySetAttribute', { name: 'label', value: 'new' }],
    ['KeyShare', { username: 'dave' }],
    ['KeyUnshare', { username: 'bob' }],
  ])('when a key is deleted during %s', async (action, params) => {
    await scene.reset();
    const key = scene.hsmKeys.aes;
    const requests = [
      scene.hsm('alice', 'KeyDelete', { key }),
      scene.hsm('alice', action, { key, ...params }),
    ];
    const codes = await Promise.all(requests.map(outcome));
    expect(codes).toContain('ok');
    expect(codes.filter((code) => code !== 'ok' && code !== 'HsmKeyNotFound')).toEqual([]);
    expect(await outcome(scene.hsm('alice', 'KeyDelete', { key }))).toBe('HsmKeyNotFound');
  });

  test.each([
    ['KeyDelete', (key) => ({ key })],
    ['KeySetAttribute', (key) => ({ key, name: 'label', value: 'new' })],
    ['KeyWrap', (key) => ({ payload: key, wrapping: scene.hsmKeys.wrapping, ...WRAP })],
  ])('when %s names a deleted key that a restore is bringing back', async (action, toParams) => {
    await scene.reset();
    const key = scene.hsmKeys.aes;
    // a second session remembers the key's id from this call
    const alice = { username: 'alice', role: 'crypto-user', password: PASSWORD };
    const { session } = await scene.hsm('alice', 'UserLogin', { ...alice, session: undefined });
    await scene.hsm('alice', 'KeyShare', { session, key, username: 'dave' });
    await scene.hsm('alice', 'KeyDelete', { key });
    let code = '';
    const restored = await overtake(
      'insert',
      () => scene.restore(),
      async () => {
        code = await outcome(scene.hsm('alice', action, { session, ...toParams(key) }));
      },
    );
    expect(restored).toBe('ok');
    expect(code).not.toMatch(INTERNAL);
  });

  const bob = { username: 'bob', role: 'crypto-user' };
  const deleteBob = (): Promise<unknown> => scene.hsm('admin', 'UserDelete', bob);

  test('when its user is deleted while it logs in', async () => {
    await scene.reset();
    expect(await overtake('login', () => scene.logIn('bob'), deleteBob)).not.toMatch(INTERNAL);
  });

  test('when its user is deleted while it waits for its turn', async () => {
    await scene.reset();
    let code = '';
    await overtake('user-delete', deleteBob, async () => {
      code = await outcome(scene.hsm('bob', 'UserChangePassword', { ...bob, password: PASSWORD }));
    });
    expect(code).not.toMatch(INTERNAL);
  });
});
