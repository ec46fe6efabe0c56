import { isKeyspanError } from '../../core/errors.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { AdminService, QuorumService } from '../../protocol/hsm/session.js';
import type {
  ListedToken,
  QuorumValues,
  UnsignedToken,
} from '../../protocol/hsm/session-results.js';
import { readTokenHsmId } from '../../protocol/hsm/quorum-token.js';
import type { HsmToken } from '../../protocol/hsm/quorum-frames.js';
import {
  compareAllHsms,
  queryAllHsms,
  commonValue,
  type ChangeTurns,
  type QueriedMember,
} from '../sessions/hsm-queries.js';
import { checkOutcomes, type UserSession } from './user-changes.js';
import { ADMIN_SERVICES } from '../../protocol/hsm/user-schemas.js';

/**
 * Quorum authentication across all HSMs of a cluster. Each HSM has its own tokens and quorum
 * values.
 */
type QuorumSession = Pick<UserSession, 'runOnEach'>;

/**
 * Requests a token from each HSM. After a partial failure the user must delete the tokens before
 * the next attempt.
 */
export async function newTokens(
  session: QuorumSession,
  fields: { readonly service: QuorumService; readonly key?: string },
): Promise<readonly UnsignedToken[]> {
  const outcomes = await session.runOnEach('token-create', fields);
  for (const outcome of outcomes) {
    // rethrow this error as it is, because its message tells the user what to do
    const alreadyExists =
      outcome.status === 'rejected' && isKeyspanError(outcome.reason, 'HsmAlreadyExists');
    if (alreadyExists) throw outcome.reason;
  }
  checkOutcomes('Quorum token generate', outcomes);
  return outcomes.flatMap((outcome) => {
    if (outcome.status === 'rejected') return [];
    const { token } = outcome.value;
    return { hsm: readTokenHsmId(token) ?? '', token };
  });
}

export async function deleteTokens(session: QuorumSession, scope: 'user' | 'all'): Promise<void> {
  checkOutcomes('Quorum token delete', await session.runOnEach('token-delete', { scope }));
}

export async function setQuorumValue(
  session: QuorumSession,
  fields: HsmFields<'quorum-set'>,
): Promise<void> {
  checkOutcomes('Quorum set-quorum-value', await session.runOnEach('quorum-set', fields));
}

export async function quorumValues(
  members: readonly QueriedMember[],
  changes?: ChangeTurns,
): Promise<QuorumValues> {
  const answers = await compareAllHsms(members, 'quorum-values', changes);
  return mergeValues(answers.map(({ result }) => result));
}

/** Merges the quorum values of several HSMs. */
export function mergeValues(all: readonly HsmResults['quorum-values'][]): QuorumValues {
  const of = (service: AdminService): number | 'inconsistent' =>
    commonValue(all.map((values) => values[service]));
  return { user: of('user'), quorum: of('quorum'), cluster: of('cluster') };
}

export async function listTokens(
  members: readonly QueriedMember[],
): Promise<readonly ListedToken[]> {
  const answers = await queryAllHsms(members, 'token-list', {});
  return mergeTokens(answers.map(({ result }) => result));
}

const isAdminService = (service: QuorumService): service is AdminService =>
  (ADMIN_SERVICES as readonly string[]).includes(service);

/**
 * Merges tokens that have the same user, service and key. Omits registration tokens, which nobody
 * else signs.
 */
export function mergeTokens(lists: readonly HsmResults['token-list'][]): readonly ListedToken[] {
  const values = mergeValues(lists.map((list) => list.values));
  const groups = new Map<string, HsmToken>();
  for (const token of lists.flatMap(({ tokens }) => tokens)) {
    const name = getGroupKey(token);
    if (!groups.has(name)) groups.set(name, token);
  }
  return [...groups].flatMap(([name, { username, service, key }]): ListedToken[] => {
    const same = lists.map(({ tokens }) => tokens.filter((token) => getGroupKey(token) === name));
    const fewest = Math.min(...same.map((tokens) => tokens.length));
    if (isAdminService(service)) {
      const left = Math.min(...same.flat().map(({ expiresInMs }) => expiresInMs));
      return [
        {
          username,
          service,
          'approvals-required': values[service],
          // always 0, because the signatures are in the token file and the HSMs do not know them
          'number-of-approvals': 0,
          'token-timeout-seconds': Math.floor(left / 1_000),
          'cluster-coverage': fewest > 0 ? 'full' : 'inconsistent',
        },
      ];
    }
    if (service === 'registration' || key === undefined || fewest === 0) return [];
    return [{ username, service, 'key-reference': key, 'minimum-token-count': fewest }];
  });
}

const getGroupKey = ({ username, service, key = '' }: HsmToken): string =>
  `${username} ${service} ${key}`;
