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
import type { Machine } from '../../state/machine.js';
import {
  changePolicies,
  quorumValueError,
  quorumValues,
  readPolicies,
} from '../../state/policies.js';
import { requireApproval } from './key-approval.js';

/** Operations on quorum tokens, and on the policies that quorums protect. */
export const listValues = (machine: Machine): HsmResults['quorum-values'] => quorumValues(machine);

export function setValue(
  machine: Machine,
  session: Session,
  { service, value, approval }: HsmFields<'quorum-set'>,
): HsmResults['quorum-set'] {
  const values = quorumValues(machine);
  const admins = [...machine.users.values()].filter(({ role }) => role === 'admin').length;
  const message = quorumValueError(values, service, value, admins);
  if (message !== undefined) throw new KeyspanError('HsmQuorumValueRefused', message);
  requireApproval(machine, session, { service: 'quorum' }, approval);
  changePolicies(machine, { quorum: { ...values, [service]: value } });
  return {};
}

export const readMtls = (machine: Machine): MtlsPolicy => readPolicies(machine).mtls;

/** Builds the handler of a change to mutual TLS, which the quorum service `cluster` protects. */
export const changeMtls =
  <Fields extends { readonly approval?: Approval | undefined }>(
    decide: (policy: MtlsPolicy, fields: Fields, session: Session) => MtlsDecision,
  ) =>
  (machine: Machine, session: Session, fields: Fields): MtlsChange => {
    const before = readMtls(machine);
    const mtls = decide(before, fields, session);
    if ('refuse' in mtls) throw new KeyspanError(mtls.refuse, mtls.message);
    requireApproval(machine, session, { service: 'cluster' }, fields.approval);
    if (mtls !== before) changePolicies(machine, { mtls });
    return { isChanged: mtls !== before };
  };

/** The services for which a role may have tokens. */
const SERVICES_BY_ROLE: Readonly<Partial<Record<HsmRole, ReadonlySet<string>>>> = {
  admin: new Set(['user', 'quorum', 'cluster', 'registration']),
  'crypto-user': new Set(['registration', 'key-usage', 'key-management']),
};

export function createToken(
  machine: Machine,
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
  if (key !== undefined && !canSeeKey(machine, session, key)) {
    throw new KeyspanError('HsmKeyNotFound');
  }
  return { token: machine.tokens.issue(session, service, key) };
}

function canSeeKey(machine: Machine, session: Session, key: string): boolean {
  const held = isHsmKeyId(key) ? findHeld(machine, session, key) : undefined;
  return held !== undefined && maySee(session, held.record);
}

export function listTokens(machine: Machine): HsmResults['token-list'] {
  const tokens = machine.tokens.list().map(({ username, service, key, expiresInMs }) => ({
    username,
    service,
    expiresInMs,
    ...(key !== undefined && { key: findKeyReference(machine, key) }),
  }));
  return { tokens, values: quorumValues(machine) };
}

/** A key's reference, or its id if the key no longer exists. */
function findKeyReference(machine: Machine, key: string): string {
  const held = isHsmKeyId(key) ? findHeld(machine, undefined, key) : undefined;
  return (held && getKeyObject(held.record)?.reference) ?? key;
}

/** Deletes the caller's tokens. Admins may delete those of all users. */
export function deleteTokens(
  machine: Machine,
  session: Session,
  { scope, among }: HsmFields<'token-delete'>,
): HsmResults['token-delete'] {
  if (scope === 'all' && session.role !== 'admin') {
    throw new KeyspanError('HsmRoleRefused', 'only an admin may delete the tokens of others');
  }
  const some = among && (splitTokens(among) ?? []);
  machine.tokens.delete(scope === 'all' ? undefined : session.username, some);
  return {};
}
