import { createHash } from 'node:crypto';
import type { ApiCallEvent } from '../../../audit/api-call.js';
import type { CallWatcher } from '../../../audit/events.js';
import { isKitKeyId, isRoleKeyId } from '../../../auth/callers/role-keys.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import { withoutPath, type Principal } from '../../../auth/principal.js';
import { isAccount } from '../../../core/arn.js';
import type { RoleObservation } from '../../../protocol/keyspan/role-actions.js';
import { CallerCounter } from '../caller-counts.js';
import { HeldPermissions } from './held-permissions.js';
import type { PermissionLog } from './permission-log.js';

const digest = (policies: readonly PolicyDocument[]): string =>
  createHash('sha256')
    .update(JSON.stringify(new HeldPermissions(policies).list()))
    .digest('hex');

/** Counts who makes requests while a command is meant to run as one role or user. */
export class RoleRun implements CallWatcher {
  readonly arn: string;
  /** the user, or a session of the role */
  readonly caller: Principal | undefined;
  readonly permissions: PermissionLog | undefined;
  /** the requests that were signed with the access key of a root or another user */
  readonly others = new CallerCounter();
  readonly #digestPolicies: () => string;
  readonly #firstPolicies: string;
  #requests = 0;
  #identityRequests = 0;
  #otherCaller: string | undefined;

  constructor(
    { arn, caller, permissions }: Pick<RoleRun, 'arn' | 'caller' | 'permissions'>,
    readPolicies: () => readonly PolicyDocument[] = () => [],
  ) {
    this.#digestPolicies = () => digest(readPolicies());
    this.#firstPolicies = this.#digestPolicies();
    this.arn = arn;
    this.caller = caller;
    this.permissions = permissions;
  }

  get observation(): RoleObservation {
    return {
      arn: this.arn,
      requests: this.#requests,
      identityRequests: this.#identityRequests,
      otherCaller: this.#otherCaller,
      policies: [...new Set([this.#firstPolicies, this.#digestPolicies()])],
      permissions: this.permissions?.content,
    };
  }

  noteRequest(event: ApiCallEvent): void {
    this.permissions?.noteOutcome(event);
    const { arn, names, type } = event.caller.principal;
    if (arn === this.arn || names.includes(withoutPath(this.arn))) {
      this.#requests += 1;
      if (event.action === 'GetCallerIdentity') this.#identityRequests += 1;
      return;
    }
    if (hasOwnAccessKey(event)) this.others.add(event);
    if (type === 'AssumedRole' || type === 'User') this.#otherCaller ??= names.at(-1);
  }
}

/** Keyspan's own commands use a certificate, a session or a key of `--as` instead. */
function hasOwnAccessKey({ caller: { credentials, principal, origin } }: ApiCallEvent): boolean {
  const { accessKeyId, issuedAtMs } = credentials ?? {};
  if (accessKeyId === undefined || issuedAtMs !== undefined) return false;
  const isDirect = origin?.viaService === undefined;
  // a test may hand a kit's client to the code under test
  const isOwn = !isRoleKeyId(accessKeyId) || isKitKeyId(accessKeyId);
  return isDirect && isAccount(principal.account) && isOwn;
}
