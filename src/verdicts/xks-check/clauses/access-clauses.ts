// Which key a request uses, and who may use it. These clauses need a second key or caller.
import type { XksOperation } from '../../../protocol/xks/operations.js';
import { CAUSES } from '../advice/causes.js';
import { AUTHENTICATION_CLAUSES } from './authentication-clauses.js';
import { BASIC_CLAUSES } from './basic-clauses.js';
import { CIPHER_CLAUSES } from './cipher-clauses.js';
import { INTEGRITY_CLAUSES } from './integrity-clauses.js';
import type { Clause } from '../clause.js';
import {
  buildRequest,
  checkRoutes,
  decrypt,
  describeCaller,
  describeKey,
  encrypt,
  KEY_ROUTES,
  overlap,
  toDecrypt,
} from '../kms-calls.js';
import { checkEach, inContext, requireGiven, Untested } from '../outcomes.js';
import type { Probe, Sample } from '../probe.js';
import { REQUEST_CLAUSES } from './request-clauses.js';
import {
  buildVariation,
  CRYPTOGRAPHY,
  describeVariation,
  isServed,
  listVariations,
  refuseVariations,
  viaService,
  type Variation,
} from '../variations.js';

const DENIED = ['AccessDeniedException'] as const;
const WRONG_KEY = ['InvalidCiphertextException', 'KeyNotFoundException'] as const;
const SERVICES = ['ec2', 'rds', 'dynamodb', 'secretsmanager'];
const OVERLAPPING_PAIRS = 8;

/** The clauses that are repeated with the second key, if they have passed with the first. */
const REPEATED_CLAUSES: ReadonlySet<string> = new Set([
  'encrypt',
  'decrypt',
  'optional-fields',
  'all-bytes',
  'largest-request',
  'kms-operations',
  'optional-metadata',
  'encryption',
  'unique-iv',
  'altered-tag',
  'altered-ciphertext',
  'altered-iv',
  'altered-additional-data',
  'altered-metadata',
  'unsigned',
  'wrong-secret',
]);

function listDeniedVariations(proxy: Probe): Variation[] {
  const { kmsKeyArn } = describeCaller(proxy.plan, '');
  const otherArn = kmsKeyArn.replace(/[^/]+$/, '0987dcba-09fe-87dc-65ba-ab0987654321');
  return [
    ...listVariations(proxy).filter(({ caller }) => caller?.awsPrincipalArn === undefined),
    ...SERVICES.map((service) => ({ routes: KEY_ROUTES, caller: viaService(proxy, service) })),
    { clause: 'request-id', routes: KEY_ROUTES, caller: { kmsRequestId: 'no UUID: 1/2' } },
    // a policy may deny the caller only the KMS key that the user has named
    ...(proxy.plan.kmsKey ? [] : [{ routes: CRYPTOGRAPHY, caller: { kmsKeyArn: otherArn } }]),
  ];
}

/** Any error will do for a request that the proxy may refuse the allowed caller too. */
async function denyVariation(
  proxy: Probe,
  operation: XksOperation,
  variation: Variation,
  awsPrincipalArn: string,
): Promise<void> {
  const isStrict = isServed(proxy, variation);
  if (!isStrict && variation.lengths) return;
  const caller = { ...variation.caller, awsPrincipalArn };
  const request = await buildVariation(proxy, operation, { ...variation, caller });
  const answer = await proxy.send(operation, request);
  if (isStrict || answer.status === 200 || answer.status === 429)
    proxy.requireError(DENIED, answer);
}

/** A policy may deny the caller only one of the keys, so this fails nothing. */
async function noteOtherKey(proxy: Probe, awsPrincipalArn: string): Promise<void> {
  const { otherKey: keyId } = proxy.plan;
  if (keyId === undefined) return;
  const request = buildRequest(proxy, 'Encrypt', { awsPrincipalArn });
  const { status } = await proxy.send('Encrypt', request, { keyId });
  if (status === 200) proxy.notes.add('The proxy lets --denied-principal use --other-key.');
}

export const AUTHORIZATION: Clause = {
  id: 'authorization',
  rule: 'a caller that is not authorized is AccessDeniedException',
  needs: ['decrypt'],
  check: async (proxy) => {
    const awsPrincipalArn = requireGiven(
      proxy.plan.deniedPrincipal,
      'name a caller that the proxy denies with --denied-principal',
    );
    const deny = async (operation: XksOperation, request: object): Promise<void> => {
      await proxy.refuse(DENIED, operation, request);
      const variations = listDeniedVariations(proxy).filter(({ routes }) =>
        routes.includes(operation),
      );
      await checkEach(variations, (variation) =>
        inContext(describeVariation(variation), () =>
          denyVariation(proxy, operation, variation, awsPrincipalArn),
        ),
      );
    };
    await checkRoutes(proxy, KEY_ROUTES, deny, { awsPrincipalArn });
    await noteOtherKey(proxy, awsPrincipalArn);
  },
};

/** Each ciphertext must decrypt with its own key, and not with the other. */
async function checkOwner(owner: Probe, stranger: Probe, sample: Sample): Promise<void> {
  await decrypt(owner, sample);
  await owner.refuse(WRONG_KEY, 'Decrypt', toDecrypt(owner, sample), {
    keyId: stranger.plan.keyId,
  });
}

async function checkOverlappingKeys(first: Probe, second: Probe): Promise<void> {
  const owners = Array.from({ length: OVERLAPPING_PAIRS }, () => [first, second]).flat();
  const made = await overlap(
    owners.map(async (owner) => ({ owner, sample: await encrypt(owner) })),
  );
  await overlap(made.map(({ owner, sample }) => decrypt(owner, sample)));
  // an Encrypt and its Decrypt may both have used the wrong key
  await checkEach(made, ({ owner, sample }) =>
    checkOwner(owner, owner === first ? second : first, sample),
  );
}

async function checkBothKeys(first: Probe, keyId: string): Promise<void> {
  const clauses = [
    BASIC_CLAUSES,
    REQUEST_CLAUSES,
    CIPHER_CLAUSES,
    INTEGRITY_CLAUSES,
    AUTHENTICATION_CLAUSES,
  ].flat();
  const second = first.withKey(keyId);
  const repeated = clauses.filter(({ id }) => REPEATED_CLAUSES.has(id) && first.passed.has(id));
  const repeat = async (): Promise<void> => {
    await checkEach(repeated, async ({ check }) => await check(second));
    await checkOwner(second, first, await encrypt(second));
    await checkOwner(first, second, await encrypt(first));
  };
  await inContext('when --other-key is used too', repeat, { advice: CAUSES.secondKey });
  if (!first.passed.has('overlapping-requests'))
    throw new Untested('overlapping requests need the clause overlapping-requests');
  await inContext(
    'when requests for both keys overlap',
    () => checkOverlappingKeys(first, second),
    {
      advice: CAUSES.confusedKeys,
    },
  );
}

export const OTHER_KEY: Clause = {
  id: 'other-key',
  impliedBy: 'altered-tag',
  rule: 'another key id cannot decrypt the ciphertext',
  needs: ['key-metadata', 'decrypt'],
  check: async (proxy) => {
    const keyId = requireGiven(proxy.plan.otherKey, 'name a second key with --other-key');
    const { keyUsage } = await describeKey(proxy, keyId);
    await proxy.refuse(WRONG_KEY, 'Decrypt', buildRequest(proxy, 'Decrypt'), { keyId });
    await refuseVariations(proxy, WRONG_KEY, ['Decrypt'], { keyId });
    if (!keyUsage.includes('ENCRYPT'))
      throw new Untested(`the keyUsage of ${keyId} lacks ENCRYPT. Name a key that has it`);
    await checkBothKeys(proxy, keyId);
  },
};
