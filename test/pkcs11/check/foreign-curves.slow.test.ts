// CloudHSM has Ed25519, but none of its relatives. So advice for Ed25519 would mislead their users.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { aesKey, template } from '../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../support/pkcs11/p11-profile.js';

const CURVES = {
  x25519: { id: '06032b656e', bytes: 32 },
  x448: { id: '06032b656f', bytes: 56 },
  ed448: { id: '06032b6571', bytes: 57 },
  ed25519: { id: '06032b6570', bytes: 32 },
};
type Curve = keyof typeof CURVES;

const PRIVATE = { [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.KEY_TYPE]: CKK.EC_EDWARDS, [CKA.SIGN]: true };
const WRAP = { type: CKM.CLOUDHSM_AES_KEY_WRAP_ZERO_PAD };
const withCurve = (curve: Curve) => ({ [CKA.EC_PARAMS]: Buffer.from(CURVES[curve].id, 'hex') });

async function generate({ client, session }: UserSession, curve: Curve): Promise<number> {
  const templates = { publicKey: template(withCurve(curve)), privateKey: template(PRIVATE) };
  const mechanism = { type: CKM.EC_EDWARDS_KEY_PAIR_GEN };
  return (await client.generateKeyPair(session, mechanism, templates)).privateKey;
}

function create({ client, session }: UserSession, curve: Curve): Promise<number> {
  const value = Buffer.alloc(CURVES[curve].bytes, 1);
  return client.create(session, template({ ...PRIVATE, ...withCurve(curve), [CKA.VALUE]: value }));
}

/** The check needs only the template, so the call may fail. */
async function unwrap({ client, session }: UserSession, curve: Curve): Promise<unknown> {
  const wrapping = await client.create(session, aesKey(Buffer.alloc(32), { [CKA.UNWRAP]: true }));
  const attributes = template({ ...PRIVATE, ...withCurve(curve) });
  return await client.call('C_UnwrapKey', [session, WRAP, wrapping, Buffer.alloc(56), attributes]);
}

describe.each(['softhsm', 'pkcs11', 'cloudhsm'] as const)('the %s profile', (profile) => {
  const fixture = new ProfileFixture();
  let user: UserSession;
  beforeAll(async () => {
    await fixture.start(profile);
    user = await fixture.logIn();
  });
  afterAll(async () => {
    await user[Symbol.asyncDispose]();
    await fixture[Symbol.asyncDispose]();
  });

  /** The subjects of the findings about the key's curve, type and mechanisms. */
  async function check(calls: () => Promise<unknown>): Promise<string[]> {
    await startCheck(fixture.daemon.home);
    // only SoftHSM2 has these curves, and the check judges the other profiles' refusals too
    await (profile === 'softhsm' ? calls() : calls().catch(() => undefined));
    const { findings } = await readCheck(fixture.daemon.home);
    const rules = new Set(['curve', 'key-type', 'mechanism']);
    return findings.filter(({ rule }) => rules.has(rule)).map(({ subject }) => subject);
  }

  // SoftHSM2 refuses a curve in the template of an unwrapped key
  const ways = profile === 'softhsm' ? { generate, create } : { generate, create, unwrap };
  describe.each(Object.entries(ways))('%s', (_, makeKey) => {
    test.for(['x25519', 'x448', 'ed448'] as const)('blames only the curve %s', async (curve) => {
      expect(await check(() => makeKey(user, curve))).toEqual([`CKA_EC_PARAMS is ${curve}`]);
    });

    test('does not blame Ed25519', async () => {
      expect(await check(() => makeKey(user, 'ed25519'))).toEqual([
        expect.stringContaining('EC_EDWARDS'),
      ]);
    });
  });

  if (profile !== 'softhsm') return;
  test.for([generate, create])('signing blames EdDSA only for Ed25519: %$', async (makeKey) => {
    const sign = (curve: Curve) => async () =>
      user.client.sign(user.session, { type: CKM.EDDSA }, await makeKey(user, curve), Buffer.of(1));
    expect(await check(sign('ed448'))).toEqual(['CKA_EC_PARAMS is ed448']);
    expect(await check(sign('ed25519'))).toContain('CKM_EDDSA');
  });
});
