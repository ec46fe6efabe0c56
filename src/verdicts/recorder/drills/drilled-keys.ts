import { withKind } from '../../../core/errors/detail.js';
import type {
  ApplicationCall,
  KeyConditions,
  NewResource,
} from '../../../core/faults/application-faults.js';
import { deadlineIn, hasPassed, type Deadline } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { PlannedFailure } from '../../../protocol/keyspan/drill.js';
import type { Sites } from './sites.js';

/** The actions that need a key's custom key store. */
const CRYPTOGRAPHY = /^(?:Encrypt|Decrypt|ReEncrypt|GenerateDataKey)/;

interface Target {
  readonly call: ApplicationCall;
  /** records an injection into it, unless another installation has had the failure */
  readonly inject: (effect: string) => boolean;
}

/**
 * Finds the request behind a KMS action.
 * @returns undefined if the drill leaves its program alone
 */
type FindTarget = (action: string) => Target | undefined;

/**
 * The failures that depend on the key that a request uses. Each lasts for a fixed time from the
 * first use, so that a slow application meets it just as a fast one does.
 */
export class DrilledKeys implements KeyConditions {
  keyStoreUse: string | undefined;
  newResourceUse: string | undefined;
  readonly #failure: PlannedFailure | undefined;
  readonly #sites: Sites;
  readonly #findTarget: FindTarget;
  readonly #created = new BoundedMap<NewResource>(LIMITS.drill_new_resources_max);
  /** the planned resource, or else the first one of each kind that was used */
  readonly #hidden = new Map<NewResource, { id: string; until: Deadline }>();
  #outageEnd: Deadline | undefined;

  constructor(failure: PlannedFailure | undefined, sites: Sites, findTarget: FindTarget) {
    this.#sites = sites;
    this.#failure = failure;
    this.#findTarget = findTarget;
  }

  noteCreated(kind: NewResource, id: string): void {
    this.#created.set(id, kind);
  }

  useKeyStore(action: string, keyStorePath: string): void {
    if (keyStorePath === '' || !CRYPTOGRAPHY.test(action)) return;
    const target = this.#findTarget(`kms:${action}`);
    if (!target) return;
    const { call, inject } = target;
    this.keyStoreUse ??= `kms:${action}`;
    this.#sites.noteKeyStoreUse(call);
    if (this.#failure?.name !== 'key-store-unavailable') return;
    if (this.#outageEnd === undefined && !this.#isPlanned(call)) return;
    this.#outageEnd ??= deadlineIn(LIMITS.drill_outage_ms);
    if (hasPassed(this.#outageEnd)) return;
    if (!inject('KMSInvalidStateException before the call')) return;
    const message = 'KMS cannot communicate with your custom key store';
    throw new KeyspanError('KMSInvalidStateException', message, withKind('key-store-outage'));
  }

  hides(kind: NewResource, action: string, id: string): boolean {
    if (this.#created.get(id) !== kind) return false;
    const target = this.#findTarget(`kms:${action}`);
    if (!target) return false;
    this.newResourceUse ??= `kms:${action}`;
    const firstUse = this.#sites.noteResourceUse(target.call, kind, id);
    if (this.#failure?.name !== 'not-yet-visible') return false;
    if (this.#failure.site && !this.#sites.isTargetResource(firstUse)) return false;
    const hidden = this.#hidden.get(kind) ?? { id, until: deadlineIn(LIMITS.drill_hidden_ms) };
    this.#hidden.set(kind, hidden);
    if (hidden.id !== id || hasPassed(hidden.until)) return false;
    const isHidden = target.inject(`the new ${kind} is not ready yet`);
    if (isHidden) this.#sites.noteHidden(firstUse);
    return isHidden;
  }

  #isPlanned(call: ApplicationCall): boolean {
    const { site, call: planned } = this.#failure ?? {};
    return !site || (call.name === planned && this.#sites.admits(call));
  }
}
