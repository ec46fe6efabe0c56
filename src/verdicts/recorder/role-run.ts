import type { ApiCallEvent } from '../../audit/api-call.js';
import { isRoleKeyId } from '../../auth/callers/role-keys.js';
import { withoutPath, type Principal } from '../../auth/principal.js';
import { isAccount } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { RoleObservation } from '../../protocol/keyspan/role-actions.js';
import type { Recorder } from './permission-log.js';

/** Counts who makes requests while a command is meant to run as one role or user. */
export class RoleRun {
  /** the user, or a session of the role */
  readonly caller: Principal | undefined;
  readonly recorder: Recorder | undefined;
  readonly #arn: string;
  readonly #others = new BoundedMap<Record<string, number>>(LIMITS.role_other_callers_max);
  #requests = 0;
  #identityRequests = 0;

  constructor(
    role: { arn: string; caller: Principal | undefined },
    recorder: Recorder | undefined,
  ) {
    this.#arn = role.arn;
    this.caller = role.caller;
    this.recorder = recorder;
  }

  note(event: ApiCallEvent): void {
    this.recorder?.noteOutcome(event);
    const { arn, names } = event.caller.principal;
    if (arn === this.#arn || names.includes(withoutPath(this.#arn))) {
      this.#requests += 1;
      if (event.action === 'GetCallerIdentity') this.#identityRequests += 1;
    } else if (hasOwnAccessKey(event)) {
      const counts = this.#others.getOrCreate(arn, () => ({}));
      const action = `${event.service}:${event.action}`;
      counts[action] = (counts[action] ?? 0) + 1;
    }
  }

  finish(): RoleObservation {
    const others = Object.fromEntries(this.#others);
    return {
      arn: this.#arn,
      requests: this.#requests,
      identityRequests: this.#identityRequests,
      others,
      recording: this.recorder?.finish(),
    };
  }
}

/** Keyspan's own commands use a certificate, a session or a key of `--as` instead. */
function hasOwnAccessKey({ caller: { credentials, principal, origin } }: ApiCallEvent): boolean {
  const { accessKeyId, issuedAtMs } = credentials ?? {};
  if (accessKeyId === undefined || issuedAtMs !== undefined) return false;
  const isDirect = origin?.viaService === undefined;
  return isDirect && isAccount(principal.account) && !isRoleKeyId(accessKeyId);
}
