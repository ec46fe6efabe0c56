import { KeyspanError } from '../../../core/errors.js';
import { isHsmKeyId } from '../../../core/ids.js';
import type { HsmFields, HsmResults, HsmRole } from '../../../protocol/hsm/frames.js';
import type { MtlsChange, MtlsPolicy } from '../../../protocol/hsm/mtls-frames.js';
import type { Approval } from '../../../protocol/hsm/user-schemas.js';
import type { MtlsDecision } from '../../authority/mtls-authority.js';
import type { Session } from '../../authority/authority.js';
import { maySee, getKeyObject } from '../../authority/key-authority.js';
import { findHeld } from '../../state/held-keys.js';
import { splitTokens } from '../../../protocol/hsm/quorum-token.js';
import type { Hsm } from '../../state/hsm.js';
import {
  changePolicies,
  quorumValueError,
  quorumValues,
  readPolicies,
} from '../../state/policies.js';
import { requireApproval } from './key-approval.js';

/** Operations on quorum tokens, and on the policies that quorums protect. */
export const listValues = (hsm: Hsm): HsmResults['quorum-values'] => quorumValues(hsm);

export function setValue(
  hsm: Hsm,
  session: Session,
  { service, value, approval }: HsmFields<'quorum-set'>,
): HsmResults['quorum-set'] {
  const values = quorumValues(hsm);
  const admins = [...hsm.users.values()].filter(({ role }) => role === 'admin').length;
  const message = quorumValueError(values, service, value, admins);
  if (message !== undefined) throw new KeyspanError('HsmQuorumValueRefused', message);
  requireApproval(hsm, session, { service: 'quorum' }, approval);
  changePolicies(hsm, { quorum: { ...values, [service]: value } });
  return {};
}

export const readMtls = (hsm: Hsm): MtlsPolicy => readPolicies(hsm).mtls;

/** Builds the handler of a change to mutual TLS, which the quorum service `cluster` protects. */
export const changeMtls =
  <Fields extends { readonly approval?: Approval | undefined }>(
    decide: (policy: MtlsPolicy, fields: Fields, session: Session) => MtlsDecision,
  ) =>
  (hsm: Hsm, session: Session, fields: Fields): MtlsChange => {
    const before = readMtls(hsm);
    const mtls = decide(before, fields, session);
    if ('refuse' in mtls) throw new KeyspanError(mtls.refuse, mtls.message);
    requireApproval(hsm, session, { service: 'cluster' }, fields.approval);
    if (mtls !== before) changePolicies(hsm, { mtls });
    return { isChanged: mtls !== before };
  };

/** The services for which a role may have tokens. */
const SERVICES_BY_ROLE: Readonly<Partial<Record<HsmRole, ReadonlySet<string>>>> = {
  admin: new Set(['user', 'quorum', 'cluster', 'registration']),
  'crypto-user': new Set(['registration', 'key-usage', 'key-management']),
};

export function createToken(
  hsm: Hsm,
  session: Session,
  { service, key }: HsmFields<'token-create'>,
): HsmResults['token-create'] {
  if (!SERVICES_BY_ROLE[session.role]?.has(service)) {
    const message = `the role ${session.role} cannot get a token for the service ${service}`;
    throw new KeyspanError('HsmRoleRefused', message);
  }
  const isKeyService = service === 'key-usage' || service === 'key-management';
  if (isKeyService !== (key !== undefined)) {
    throw new KeyspanError(
      'HsmBadFrame',
      'key-usage and key-management tokens require a key, and other tokens must not have one',
    );
  }
  if (key !== undefined && !canSeeKey(hsm, session, key)) {
    throw new KeyspanError('HsmKeyNotFound');
  }
  return { token: hsm.tokens.issue(session, service, key) };
}

function canSeeKey(hsm: Hsm, session: Session, key: string): boolean {
  const held = isHsmKeyId(key) ? findHeld(hsm, session, key) : undefined;
  return held !== undefined && maySee(session, held.record);
}

export function listTokens(hsm: Hsm): HsmResults['token-list'] {
  const tokens = hsm.tokens.list().map(({ username, service, key, expiresInMs }) => ({
    username,
    service,
    expiresInMs,
    ...(key !== undefined && { key: findKeyReference(hsm, key) }),
  }));
  return { tokens, values: quorumValues(hsm) };
}

/** A key's reference, or its id if the key no longer exists. */
function findKeyReference(hsm: Hsm, key: string): string {
  const held = isHsmKeyId(key) ? findHeld(hsm, undefined, key) : undefined;
  return (held && getKeyObject(held.record)?.reference) ?? key;
}

/** Deletes the caller's tokens. Admins may delete those of all users. */
export function deleteTokens(
  hsm: Hsm,
  session: Session,
  { scope, among }: HsmFields<'token-delete'>,
): HsmResults['token-delete'] {
  if (scope === 'all' && session.role !== 'admin') {
    throw new KeyspanError('HsmRoleRefused', 'only an admin may delete the tokens of others');
  }
  const some = among && (splitTokens(among) ?? []);
  hsm.tokens.delete(scope === 'all' ? undefined : session.username, some);
  return {};
}
