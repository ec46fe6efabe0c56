import { asBuffer } from '../../core/bytes.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import { invalidateToken, splitTokens } from '../../protocol/hsm/quorum-token.js';
import type { Approval } from '../../protocol/hsm/user-schemas.js';

/** The request fields that carry approvals. */
const APPROVALS = ['approval', 'payloadApproval', 'wrappingApproval'] as const;
type Approved = { readonly [Name in (typeof APPROVALS)[number]]?: Approval | undefined };

export function listApprovals(fields: object): Approval[] {
  const approved: Approved = fields;
  return APPROVALS.flatMap((name) => approved[name] ?? []);
}

const toMapKey = (token: Uint8Array): string => asBuffer(token).toString('latin1');

const listTokenKeys = (fields: object): string[] =>
  listApprovals(fields).flatMap(({ data }) => (splitTokens(data) ?? []).map(toMapKey));

/**
 * Lets each approval of a login work only once. An approval has a token from every HSM, and an HSM
 * knows only whether its own has been used. A token is valid only in the login that requested it,
 * so no other session or machine has to know what is recorded here.
 */
export class Approvals {
  readonly #turns = new KeyedQueue({ waiting: LIMITS.approval_waiting_max, refusal: 'HsmBusy' });
  readonly #usedTokens = new BoundedMap<true>(LIMITS.quorum_tokens_max);

  /**
   * Runs a request once the earlier requests with any of its tokens have ended.
   * @throws KeyspanError HsmBusy if too many are waiting
   */
  inTurn<T>(fields: object, request: () => Promise<T>): Promise<T> {
    // sorted, so that two requests never wait for each other
    const tokens = [...new Set(listTokenKeys(fields))].sort();
    const claimFrom = (at: number): Promise<T> => {
      const token = tokens[at];
      return token === undefined ? request() : this.#turns.run(token, () => claimFrom(at + 1));
    };
    return claimFrom(0);
  }

  markUsed(fields: object): void {
    for (const token of listTokenKeys(fields)) this.#usedTokens.set(token, true);
  }

  /**
   * Invalidates the used tokens in a request, because an HSM may have failed to delete its own. The
   * request is still sent: the HSM decides whether it needs an approval, and audits a refusal.
   */
  invalidateUsed<Fields extends object>(fields: Fields): Fields {
    const approved: Approved = fields;
    const check = (token: Uint8Array): Uint8Array =>
      this.#usedTokens.has(toMapKey(token)) ? invalidateToken(token) : token;
    const checked = APPROVALS.flatMap((name) => {
      const approval = approved[name];
      const tokens = approval && splitTokens(approval.data);
      return tokens ? [[name, { ...approval, data: Buffer.concat(tokens.map(check)) }]] : [];
    });
    return { ...fields, ...Object.fromEntries(checked) };
  }
}
