import type { ApiCallEvent } from '../../audit/api-call.js';
import { explainDenial } from '../../auth/policies/denial-advice.js';
import { findPolicyHolder } from '../../auth/policies/denial-reasons.js';
import { evaluate } from '../../auth/policies/evaluate.js';
import type {
  ObservedAuthorization,
  PermissionObserver,
} from '../../auth/policies/permission-observer.js';
import { cachedPolicy, type PolicyDocument } from '../../auth/policies/policy-document.js';
import { LIMITS } from '../../core/limits.js';
import {
  ALLOW_EVERYTHING,
  type PermissionUse,
  type UsedPermissions,
} from '../../protocol/keyspan/role-actions.js';
import { HeldPermissions } from './held-permissions.js';

type Use = Omit<PermissionUse, 'hasSucceeded'>;

interface RecordedRole {
  readonly arn: string;
  readonly own: readonly PolicyDocument[];
  readonly added: PolicyDocument | undefined;
}

/** Records the permissions that roles and users need during one run of a command. */
export class PermissionLog implements PermissionObserver {
  readonly #role: RecordedRole;
  readonly #held: HeldPermissions;
  /** by their JSON */
  readonly #uses = new Map<string, PermissionUse>();
  /** those of the requests in progress */
  readonly #pending = new Map<unknown, Use[]>();
  readonly #counts: Record<string, number> = {};
  readonly #missed = new Set<string>();
  readonly #newKeys = new Set<string>();
  #hasOtherDenials = false;
  #hasUploads = false;
  #isTruncated = false;

  constructor(role: RecordedRole) {
    this.#role = role;
    this.#held = new HeldPermissions(role.own);
  }

  note(asked: ObservedAuthorization): void {
    const { request, policies, link } = asked;
    if (request.principal.type === 'Account') return;
    const holder = findPolicyHolder(request, policies);
    const isOfRole = holder === this.#role.arn;
    if (isAllowedWith(asked, policies.identity)) {
      if (isOfRole) this.#held.note(request);
      const uses = this.#pending.get(link) ?? [];
      uses.push({ holder, ...this.#describe(asked), ...this.#findSource(asked) });
      this.#pending.set(link, uses);
    } else if (isOfRole && !asked.isOptional) {
      const widened = [...policies.identity, cachedPolicy(ALLOW_EVERYTHING, 'identity')];
      if (isAllowedWith(asked, widened)) this.#missed.add(request.action);
      else this.#hasOtherDenials = true;
    }
  }

  /** Keeps the permissions of a request that has ended. */
  noteOutcome(event: ApiCallEvent): void {
    const { requestId, caller, code, answer } = event;
    const uses = [requestId, caller.origin].flatMap((link) => this.#takePending(link));
    this.#keep(uses, { hasSucceeded: code === undefined });
    this.#hasUploads ||= uses.length > 0 && event.action === 'CreateMultipartUpload';
    if (!uses.some(({ action }) => action === 'kms:CreateKey') || this.#isTruncated) return;
    const key = answer?.['KeyMetadata'] ?? answer?.['ReplicaKeyMetadata'];
    if (key) this.#newKeys.add((key as { Arn: string }).Arn);
  }

  get content(): UsedPermissions {
    // the command may have ended without waiting for its responses
    for (const uses of this.#pending.values()) this.#keep(uses, { hasSucceeded: true });
    return {
      uses: [...this.#uses.values()],
      isTruncated: this.#isTruncated,
      counts: this.#counts,
      missed: [...this.#missed],
      hasOtherDenials: this.#hasOtherDenials,
      hasUploads: this.#hasUploads,
      held: this.#held.list(),
    };
  }

  #takePending(link: unknown): Use[] {
    const uses = this.#pending.get(link) ?? [];
    this.#pending.delete(link);
    return uses;
  }

  #keep(uses: readonly Use[], { hasSucceeded }: { hasSucceeded: boolean }): void {
    for (const use of uses) {
      const id = JSON.stringify(use);
      const known = this.#uses.get(id);
      if (!known && this.#uses.size >= LIMITS.recorded_permissions_max) this.#isTruncated = true;
      else if (!known?.hasSucceeded) this.#uses.set(id, { ...use, hasSucceeded });
    }
    const counted = uses.filter((use) => use.holder === this.#role.arn && !use.isOptional);
    for (const action of new Set(counted.map((use) => use.action))) {
      this.#counts[action] = (this.#counts[action] ?? 0) + 1;
    }
  }

  #describe(asked: ObservedAuthorization): Omit<Use, 'holder' | 'source'> {
    const { request, resourcePattern, keyTags, requestTags, isOptional } = asked;
    const context = request.context();
    return {
      action: request.action,
      resource: resourcePattern ?? request.resource,
      isPattern: resourcePattern !== undefined,
      isOptional,
      key: keyTags && {
        aliases: context.get('kms:resourcealiases') ?? [],
        requestAlias: context.get('kms:requestalias')?.[0],
        tags: keyTags,
        isNew: this.#newKeys.has(request.resource),
      },
      requestTags,
      viaService: context.get('kms:viaservice')?.[0],
      contextKeys: context.get('kms:encryptioncontextkeys'),
    };
  }

  #findSource(asked: ObservedAuthorization): Pick<Use, 'source' | 'condition' | 'unmetCondition'> {
    if (isAllowedWith(asked, [])) return { source: 'resource' };
    const identity = asked.policies.identity.filter((one) => one !== this.#role.added);
    if (isAllowedWith(asked, identity)) return { source: 'own' };
    if (identity.length === 0) return { source: 'added' };
    const denial = explainDenial([{ request: asked.request, policies: { identity } }]);
    if (denial.failsOnCondition) return { source: 'added', unmetCondition: denial.reason };
    return { source: 'added', condition: denial.fixes[0]?.statement.Condition };
  }
}

/** Decides an authorization as if the caller had these identity policies. */
function isAllowedWith(asked: ObservedAuthorization, identity: readonly PolicyDocument[]): boolean {
  const policies = { ...asked.policies, identity };
  return asked.allows ? asked.allows(policies) : evaluate(asked.request, policies).allowed;
}
