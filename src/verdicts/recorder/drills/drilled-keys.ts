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
import type { PlannedFailure } from '../../../protocol/keyspan/drill/drill.js';
import type { Sites } from './sites.js';
import type { Targets } from './targets.js';

/** The actions that need a key's custom key store. */
const CRYPTOGRAPHY = /^(?:Encrypt|Decrypt|ReEncrypt|GenerateDataKey)/;

interface DrilledKeysParts {
  readonly sites: Sites;
  readonly targets: Targets;
  /** @returns the request behind a KMS action, unless the drill leaves it alone */
  readonly findRequest: (action: string) => ApplicationCall | undefined;
  /** whether a runner's set-up or tear-down has sent this request, which is in progress */
  readonly isSetUp: (requestId: string) => boolean;
  readonly noteInjection: (call: ApplicationCall, action: string, effect: string) => void;
}

/**
 * The failures that depend on the key that a request uses. Each lasts for a fixed time from the
 * first use, so that a slow application meets it just as a fast one does.
 */
export class DrilledKeys implements KeyConditions {
  readonly #failure: PlannedFailure | undefined;
  readonly #parts: DrilledKeysParts;
  readonly #created = new BoundedMap<NewResource>(LIMITS.drill_new_resources_max);
  /** until when each resource is hidden, by its id */
  readonly #hidden = new Map<string, Deadline>();
  #outageEnd: Deadline = 0;

  constructor(failure: PlannedFailure | undefined, parts: DrilledKeysParts) {
    this.#failure = failure;
    this.#parts = parts;
  }

  noteCreated(kind: NewResource, id: string, requestId: string): void {
    // set-up may create an alias that an earlier test had created and deleted
    if (this.#parts.isSetUp(requestId)) this.#created.delete(id);
    else this.#created.set(id, kind);
  }

  useKeyStore(action: string, keyStorePath: string): void {
    if (keyStorePath === '' || !CRYPTOGRAPHY.test(action)) return;
    const { sites, targets, findRequest, noteInjection } = this.#parts;
    const call = findRequest(`kms:${action}`);
    if (!call) return;
    sites.noteKeyStoreUse(call);
    if (this.#failure?.name !== 'key-store-unavailable') return;
    if (hasPassed(this.#outageEnd)) {
      if (!targets.takeCall(call)) return;
      this.#outageEnd = deadlineIn(LIMITS.drill_outage_ms);
    }
    noteInjection(call, `kms:${action}`, 'KMSInvalidStateException before the call');
    const message = 'KMS cannot communicate with your custom key store';
    throw new KeyspanError('KMSInvalidStateException', message, withKind('key-store-outage'));
  }

  hides(kind: NewResource, action: string, id: string): boolean {
    if (this.#created.get(id) !== kind) return false;
    const { sites, targets, findRequest, noteInjection } = this.#parts;
    const call = findRequest(`kms:${action}`);
    const firstUse = call && sites.noteResourceUse(call, kind, id);
    if (!call || !firstUse || this.#failure?.name !== 'not-yet-visible') return false;
    if (!this.#hidden.has(id) && targets.takeResource(firstUse))
      this.#hidden.set(id, deadlineIn(LIMITS.drill_hidden_ms));
    if (hasPassed(this.#hidden.get(id) ?? 0)) return false;
    noteInjection(call, `kms:${action}`, `the new ${kind} is not ready yet`);
    return true;
  }
}
