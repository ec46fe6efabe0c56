// Counts what a run adds to KMS with the changes that take effect each time they are repeated.
import type { ApplicationCall, ListRequest } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import type { AddingChange } from '../../../protocol/keyspan/drill/drill.js';

interface Result {
  readonly GrantId?: string;
  readonly KeyMetadata?: { readonly Arn: string; readonly KeyId: string };
}

type FindId = (result: Result, request: ApplicationCall) => string | undefined;

/** How to find the id of the new resource. KMS refuses or ignores a repetition of other changes. */
const FIND_ID: Readonly<Record<AddingChange, FindId>> = {
  // a program cannot help its SDK's retries, so their keys count as one
  'kms:CreateKey': ({ KeyMetadata }, { invocationId }) => invocationId ?? KeyMetadata?.Arn,
  // a grant with the same name and parameters keeps its id
  'kms:CreateGrant': ({ GrantId }) => GrantId,
  'kms:RotateKeyOnDemand': () => undefined,
};

export const isAddingChange = (call: string): call is AddingChange => Object.hasOwn(FIND_ID, call);

export class AddedResources {
  readonly #counts: Partial<Record<AddingChange, number>> = {};
  readonly #ids = new BoundedMap<true>(LIMITS.drill_new_resources_max);
  /** The WebSocket answers a repeated idempotency token with the same object. */
  readonly #results = new WeakSet<Result>();

  get counts(): Partial<Record<AddingChange, number>> {
    return { ...this.#counts };
  }

  /**
   * Performs a change, and counts it even if its response is then lost.
   * @throws the service's error
   */
  async perform(
    call: AddingChange,
    { params, perform }: ListRequest,
    request: ApplicationCall,
  ): Promise<Result> {
    const result: Result = await perform(params);
    const id = FIND_ID[call](result, request);
    const isKnown = id === undefined ? this.#results.has(result) : this.#ids.has(id);
    if (id === undefined) this.#results.add(result);
    else this.#ids.set(id, true);
    if (!isKnown) this.#counts[call] = (this.#counts[call] ?? 0) + 1;
    return result;
  }
}
