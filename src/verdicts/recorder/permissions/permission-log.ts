import type { ApiCallEvent } from '../../../audit/api-call.js';
import { explainDenial } from '../../../auth/policies/denials/denial-advice.js';
import { findIntendedCondition } from '../../../auth/policies/denials/intended-conditions.js';
import { findPolicyHolder } from '../../../auth/policies/denials/denial-reasons.js';
import { evaluate } from '../../../auth/policies/evaluate.js';
import type {
  ObservedAuthorization,
  PermissionObserver,
} from '../../../auth/policies/permission-observer.js';
import { cachedPolicy, type PolicyDocument } from '../../../auth/policies/policy-document.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { OwnRecord } from '../../../protocol/keyspan/record.js';
import {
  ALLOW_EVERYTHING,
  type PermissionUse,
  type UsedPermissions,
} from '../../../protocol/keyspan/role-actions.js';
import { isDenied, isSetUp } from '../caller-counts.js';
import { discloseReason, discloseUse, type Source } from '../disclosure.js';
import { HeldPermissions } from './held-permissions.js';
import { PermissionSet, type Use } from './permission-set.js';

const ADDED: Source = { source: 'added' };

export interface RecordedRole {
  readonly arn: string;
  readonly own: readonly PolicyDocument[];
  readonly added: PolicyDocument | undefined;
  /** the permissions whose use Keyspan can see */
  readonly served?: readonly string[] | undefined;
  /** whether Keyspan has created the role, so that no policy or grant is meant to restrict it */
  readonly isLearner?: boolean;
}

/** A request that is still running after this many others counts as having succeeded. */
const PENDING_MAX = 10_000;
const NO_ROLE: RecordedRole = { arn: '', own: [], added: undefined };

type Used = OwnRecord['permissions'];

/**
 * Records the permissions that callers need. With a role, that is for one run of a command. Without
 * one, it is for an installation's own record, which includes the roots and leaves out set-up.
 */
export class PermissionLog implements PermissionObserver {
  readonly #role: RecordedRole;
  readonly #held: HeldPermissions;
  #permissions = new PermissionSet();
  /** those of the requests in progress */
  readonly #pending = new Map<unknown, Use[]>();
  readonly #counts: Record<string, number> = {};
  readonly #missed = new Set<string>();
  readonly #newKeys = new BoundedMap<true>(LIMITS.recorded_permissions_max);
  #hasOtherDenials = false;
  #hasUploads = false;

  constructor(role = NO_ROLE) {
    this.#role = role;
    this.#held = new HeldPermissions(role.own);
  }

  note(asked: ObservedAuthorization): void {
    const { request, policies, link } = asked;
    const holder = findPolicyHolder(request, policies);
    if (request.principal.type === 'Account') {
      // a role in its place would need each of them
      if (this.#role === NO_ROLE) this.#addPending(link, this.#describe(asked, holder, ADDED));
      return;
    }
    const isOfRole = holder === this.#role.arn;
    if (isAllowedWith(asked, policies.identity)) {
      if (isOfRole) this.#held.note(request);
      this.#addPending(link, this.#describe(asked, holder, this.#findSource(asked)));
    } else if (asked.isUncertain) {
      if (isOfRole) this.#held.note(request, { ignoresConditions: true });
      this.#addPending(link, this.#describe(asked, holder, ADDED));
    } else if (isOfRole && !asked.isOptional) {
      const widened = [...policies.identity, cachedPolicy(ALLOW_EVERYTHING, 'identity')];
      if (isAllowedWith(asked, widened)) this.#missed.add(request.action);
      else this.#hasOtherDenials = true;
    }
  }

  /**
   * Keeps the permissions of a request that has ended.
   * @returns what it has added to `used`, if anything
   */
  noteOutcome(event: ApiCallEvent): Used | undefined {
    const { requestId, caller, code, answer } = event;
    const uses = [...this.#takePending(requestId), ...this.#takePending(caller.origin)];
    if (uses.length === 0 || (this.#role === NO_ROLE && !isOfApplication(event))) return undefined;
    const wasTruncated = this.#permissions.isTruncated;
    const hadUploads = this.#hasUploads;
    const added = this.#keep(uses, { hasSucceeded: code === undefined });
    const { isTruncated } = this.#permissions;
    this.#hasUploads ||= event.action === 'CreateMultipartUpload';
    const key = answer?.['KeyMetadata'] ?? answer?.['ReplicaKeyMetadata'];
    if (key && !isTruncated && uses.some((use) => use.permission.action === 'kms:CreateKey'))
      this.#newKeys.set((key as { Arn: string }).Arn, true);
    const hasUploads = this.#hasUploads;
    const isNews = added.length > 0 || isTruncated !== wasTruncated || hasUploads !== hadUploads;
    return isNews ? { uses: added, isTruncated, hasUploads } : undefined;
  }

  /** those of the requests that have ended */
  get used(): Used {
    const uses = this.#permissions.list();
    return { uses, isTruncated: this.#permissions.isTruncated, hasUploads: this.#hasUploads };
  }

  clear(): void {
    this.#permissions = new PermissionSet();
    this.#newKeys.clear();
    this.#hasUploads = false;
  }

  get content(): UsedPermissions {
    // the command may have ended without waiting for its responses
    for (const uses of this.#pending.values()) this.#keep(uses, { hasSucceeded: true });
    return {
      ...this.used,
      counts: this.#counts,
      missed: [...this.#missed],
      hasOtherDenials: this.#hasOtherDenials,
      held: this.#held.list(this.#role.served),
    };
  }

  #addPending(link: unknown, use: Use): void {
    const uses = this.#pending.get(link);
    if (uses) uses.push(use);
    else this.#pending.set(link, [use]);
    if (this.#pending.size > PENDING_MAX)
      this.#keep(this.#takePending(this.#pending.keys().next().value), { hasSucceeded: true });
  }

  #takePending(link: unknown): Use[] {
    const uses = this.#pending.get(link) ?? [];
    this.#pending.delete(link);
    return uses;
  }

  #keep(uses: readonly Use[], outcome: { hasSucceeded: boolean }): PermissionUse[] {
    const added = uses
      .map((use) => this.#permissions.add(use, outcome))
      .filter((use) => use !== undefined);
    if (this.#role === NO_ROLE) return added;
    const counted = uses
      .map((use) => use.permission)
      .filter(
        ({ holder, isOptional, isUncertain }) =>
          holder === this.#role.arn && !isOptional && !isUncertain,
      );
    for (const action of new Set(counted.map((permission) => permission.action))) {
      this.#counts[action] = (this.#counts[action] ?? 0) + 1;
    }
    return added;
  }

  #describe(asked: ObservedAuthorization, holder: string, source: Source): Use {
    const isNewKey = this.#newKeys.has(asked.request.resource);
    return discloseUse(asked, source, { holder, isNewKey });
  }

  /** @param asked an authorization that the caller's policies allow */
  #findSource(asked: ObservedAuthorization): Source {
    if (isAllowedWith(asked, [])) return { source: 'resource' };
    if (!this.#role.added) return { source: 'own' };
    const identity = asked.policies.identity.filter((one) => one !== this.#role.added);
    if (isAllowedWith(asked, identity)) return { source: 'own' };
    return identity.length === 0 && this.#role.isLearner ? ADDED : explainLack(asked, identity);
  }
}

/** Finds the conditions that a statement for a lacking permission must keep, or would bypass. */
function explainLack(asked: ObservedAuthorization, identity: readonly PolicyDocument[]): Source {
  const own = explainDenial([{ request: asked.request, policies: { identity } }]);
  // the resource's policy or a grant may restrict the role too
  const denial = own.failsOnCondition
    ? own
    : explainDenial([{ ...asked, policies: { ...asked.policies, identity } }]);
  if (denial.failsOnCondition) return { source: 'added', unmetCondition: discloseReason(denial) };
  // the learned policy has its own way to name a key, so the fix's statement is of no use here
  const [fix] = own.fixes;
  const condition =
    fix && findIntendedCondition(asked.request, { identity }, 'identity-based policy');
  return { source: 'added', condition };
}

/** A root's permissions are noted before they are decided, so a denial undoes them. */
const isOfApplication = (event: ApiCallEvent): boolean =>
  event.door !== 'seed' &&
  event.door !== 'load' &&
  !isSetUp(event) &&
  !(event.caller.principal.type === 'Account' && isDenied(event));

/** Decides an authorization as if the caller had these identity policies. */
function isAllowedWith(asked: ObservedAuthorization, identity: readonly PolicyDocument[]): boolean {
  const policies = { ...asked.policies, identity };
  return asked.allows ? asked.allows(policies) : evaluate(asked.request, policies).allowed;
}
