import { onTestFinished } from 'vitest';
import type { IamIdentity } from '../../../src/auth/policies/identities.js';
import type { ObservedAuthorization } from '../../../src/auth/policies/permission-observer.js';
import { parsePolicy } from '../../../src/auth/policies/policy-document.js';
import type { Principal } from '../../../src/auth/principal.js';
import type { KmsCaller } from '../../../src/aws/kms/requests/request.js';
import { refusedWith } from '../refusal.js';
import { ALICE, allow, KmsFixture, makePolicy, newCall, ROOT } from './kms-fixture.js';

export const DENIED = 'AccessDeniedException';

/** An identity policy with one statement. */
export const allowing = (Action: string | string[], more: object = {}) =>
  parsePolicy(makePolicy({ Effect: 'Allow', Action, Resource: '*', ...more }), 'identity');

/** KMS with one key, and with callers whose identities a test can change at any time. */
export async function openAccessScene({ enforce = false, grantDelayMs = 0 } = {}) {
  const known = new Map<string, Partial<IamIdentity>>();
  const observed: ObservedAuthorization[] = [];
  const identities = {
    of: ({ arn }: Principal) => ({ arn, policies: [], tags: new Map(), ...known.get(arn) }),
    enforcement: { enforce },
    observer: { note: (check: ObservedAuthorization) => void observed.push(check) },
  };
  const at = await KmsFixture.open(undefined, undefined, { identities, grantDelayMs });
  onTestFinished(() => at[Symbol.asyncDispose]());
  const { Arn: KeyId } = await at.createKey();

  /** @returns `done` or the error's code, and then the rules of AWS that the request broke */
  async function attempt(action: string, params: object, caller = ALICE): Promise<string> {
    const call = newCall();
    observed.length = 0;
    const outcome = await refusedWith(at.kms.perform(action, params, 'cbor', caller, call, 'test'));
    return [outcome, ...(call.breaches ?? []).map(({ rule }) => rule)].join(', ');
  }

  return {
    at,
    KeyId,
    /** the permissions that the last attempt asked for */
    observed,
    attempt,
    describeKey: (caller = ALICE) => attempt('DescribeKey', { KeyId }, caller),
    setIdentity: ({ principal }: KmsCaller, identity: Partial<IamIdentity>) =>
      known.set(principal.arn, identity),
    /** The policy also delegates to IAM. */
    setKeyPolicy: (...statements: object[]) =>
      at.call('PutKeyPolicy', {
        KeyId,
        Policy: makePolicy(allow(ROOT.principal.arn), ...statements),
      }),
    /** By default, the grant lets alice describe the key. */
    grant: (terms: object = {}, issuer = ROOT) => {
      const defaults = { GranteePrincipal: ALICE.principal.arn, Operations: ['DescribeKey'] };
      return at.call('CreateGrant', { KeyId, ...defaults, ...terms }, issuer);
    },
  };
}
