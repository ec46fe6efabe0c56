// The requests that a seeded key needs. Its account's root makes them.
import { rootArn } from '../../../core/arn.js';
import type { Call } from '../../../core/call.js';
import { parsePrincipal } from '../../../auth/principal.js';
import { getDeclaration } from '../action-table.js';
import type { KmsContext, KmsRequest, KmsResponse } from '../requests/request.js';
import { choosePolicyStep, followSeedPolicy } from './seed-policy.js';
import { findSeeded, seedKey, type KeySeed } from './seeding.js';

/** `updated` is for a key that was present, and has got the seed's new policy. */
export type SeedOutcome = 'made' | 'present' | 'updated';

export interface SeedRequest {
  readonly request: KmsRequest;
  /** may be repeated. It returns undefined if it has changed nothing that a caller can see */
  readonly run: () => Promise<KmsResponse | undefined>;
  /** what it means if `run` returns a response */
  readonly outcome: SeedOutcome;
}

/**
 * @returns undefined if the key needs no change
 * @throws the errors of `findSeeded`
 */
export function planSeed(kms: KmsContext, seed: KeySeed, call: Call): SeedRequest | undefined {
  const found = findSeeded(kms, seed);
  if (!found) return planCreation(kms, seed, call);
  const policy = seed.params.Policy;
  if (choosePolicyStep(found, policy) === 'keep') return undefined;
  const params = { KeyId: found.arn, Policy: policy ?? '' };
  const request = { ...toRequest('PutKeyPolicy', params, { seed, call }), resource: found.arn };
  const run = async (): Promise<KmsResponse | undefined> => {
    const key = findSeeded(kms, seed);
    const step = key && (await followSeedPolicy(kms, request, { key, policy }));
    return step === 'replace' ? {} : undefined;
  };
  return { request, run, outcome: 'updated' };
}

function planCreation(kms: KmsContext, seed: KeySeed, call: Call): SeedRequest {
  const request = toRequest('CreateKey', seed.params, { seed, call });
  // a concurrent request may have created the same key
  const run = async (): Promise<KmsResponse | undefined> =>
    findSeeded(kms, seed) ? undefined : await seedKey(kms, request, seed);
  return { request, run, outcome: 'made' };
}

function toRequest<A extends 'CreateKey' | 'PutKeyPolicy'>(
  action: A,
  params: KmsRequest<A>['params'],
  { seed, call }: { readonly seed: KeySeed; readonly call: Call },
): KmsRequest<A> {
  return {
    action,
    rules: getDeclaration(action),
    params: { ...params, BypassPolicyLockoutSafetyCheck: true },
    caller: { principal: parsePrincipal(rootArn(seed.account)), region: seed.region },
    call,
    resource: undefined,
  };
}
