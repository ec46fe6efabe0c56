import { randomBytes } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Callers, type CallersOptions } from '../../../src/auth/callers.js';
import type { AccessKeys } from '../../../src/auth/callers/credentials.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { ROLE_TOKEN_PREFIX } from '../../../src/core/ids.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { OTHER, OWN, role, root } from '../../support/aws/access-row.js';
import { refused } from '../../support/refusal.js';

const ROOT = parsePrincipal(root(OWN));

async function open(
  options: Partial<CallersOptions> = {},
): Promise<Callers & { keys: AccessKeys }> {
  const store = new MemoryStore();
  const callers = await Callers.open({
    store,
    sealer: new Sealer(new InstallationKey(randomBytes(32))),
    deriveSecret: () => randomBytes(32),
    auth: 'verify',
    ephemeral: true,
    account: OWN,
    region: 'eu-west-1',
    real: Date.now,
    ...options,
  });
  onTestFinished(async () => {
    await callers[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });
  return callers;
}

describe('with --auth verify', () => {
  test('unknown keys and unsigned requests stand for nobody', async () => {
    const { keys } = await open();
    expect(keys.find('unknown')).toBeUndefined();
    expect(keys).not.toHaveProperty('unknownKey');
    expect(keys).not.toHaveProperty('unsigned');
  });

  test('a session needs its token, and a stored key tolerates only one that --as left', async () => {
    const { keys, sessions } = await open();
    const session = { of: OWN, policies: [], policyArns: [], tags: new Map() };
    const issued = sessions.issue({ principal: ROOT, session, durationSeconds: 900 });
    expect(keys.find(issued.accessKeyId, issued.sessionToken)?.principal.arn).toBe(ROOT.arn);
    expect(keys.find(issued.accessKeyId)).toBeUndefined();
    expect(keys.find('test', issued.sessionToken)).toBeUndefined();
    expect(keys.find('test', `${ROLE_TOKEN_PREFIX}x`)?.principal.arn).toBe(ROOT.arn);
  });

  test('a key of --as works only if its holder exists', async () => {
    const { keys, roleKeys } = await open();
    expect(keys.find(roleKeys.issue(ROOT, OWN).accessKeyId)?.principal.arn).toBe(ROOT.arn);
    const { accessKeyId } = roleKeys.issue(parsePrincipal(role), 'AROADELETED');
    expect(() => keys.find(accessKeyId)).toThrow(refused('UnrecognizedClientException'));
  });

  test.each([
    ['test', 'test', role],
    ['configured', 'configured', ROOT.arn],
    ['configured', 'test', undefined],
  ])("if the root's key is %s, --as makes %s act as %s", async (accessKeyId, id, arn) => {
    const { keys, roleKeys } = await open({ accessKey: { accessKeyId, secretAccessKey: 'test' } });
    roleKeys.running = [parsePrincipal(role)];
    expect(keys.find(id)?.principal.arn).toBe(arn);
  });
});

describe('with --auth any', () => {
  test.each([
    ['test', 'test', false],
    ['test', 'configured', true],
    ['configured', 'test', true],
  ])('the key %s with the secret %s is verified: %s', async (id, secretAccessKey, isVerified) => {
    const { keys } = await open({ auth: 'any', accessKey: { accessKeyId: id, secretAccessKey } });
    expect(keys.find(id) !== undefined).toBe(isVerified);
  });

  test.each([
    ['made-up', {}, OWN],
    [OTHER, {}, OTHER],
    [OTHER, { singleAccount: true }, OWN],
  ])('the key %s with %j is the root of %s', async (id, settings, account) => {
    const { keys } = await open({ auth: 'any', ...settings });
    expect(keys.unknownKey?.(id)).toMatchObject({ id, principal: { arn: root(account) } });
  });

  test.each([true, false])("an unsigned request is the root's (one region: %s)", async (isOne) => {
    const { keys } = await open({ auth: 'any', singleRegion: isOne });
    expect(keys.unsigned).toMatchObject({ key: { principal: ROOT }, region: 'eu-west-1' });
    expect(keys.isSingleRegion).toBe(isOne);
  });

  test('--as takes over made-up keys, even those that were seen before', async () => {
    const { keys, roleKeys } = await open({ auth: 'any' });
    keys.unknownKey?.('made-up');
    roleKeys.running = [parsePrincipal(role)];
    expect(keys.unknownKey?.('made-up').principal.arn).toBe(role);
    expect(keys.unsigned?.key.principal.arn).toBe(role);
    expect(keys.unknownKey?.('test').principal.arn).toBe(role);
  });
});
