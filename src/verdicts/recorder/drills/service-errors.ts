// Notes the errors that Keyspan's AWS services return by themselves, without a fault.
import { isPkcs11Call, type ApplicationCall } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import type { DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import { nameServiceError } from '../../../protocol/keyspan/drill/drill-errors.js';

/** A dry run that would have succeeded ends with this. */
const DRY_RUN = 'DryRunOperationException';

const isServiceError = ({ name, fault }: ApplicationCall, error: string): boolean =>
  !isPkcs11Call(name) && fault === undefined && error !== DRY_RUN;

export class ServiceErrors {
  readonly #all = new Set<string>();
  readonly #ofRetries = new Set<string>();
  #hasRetrySucceeded = false;

  get observation(): Pick<DrillObservation, 'serviceErrors' | 'retries'> {
    return {
      serviceErrors: [...this.#all],
      retries: { errors: [...this.#ofRetries], hasSucceeded: this.#hasRetrySucceeded },
    };
  }

  noteError(call: ApplicationCall, error: string, findTest: () => string | undefined): void {
    if (!isServiceError(call, error) || this.#all.size >= LIMITS.drill_sites_max) return;
    this.#all.add(nameServiceError(call.name, error, findTest()));
  }

  /** Is told of each call with which the program may have repeated the failed one. */
  noteRetry(call: ApplicationCall, error: string | undefined): void {
    if (this.#hasRetrySucceeded) return;
    if (error === undefined) this.#hasRetrySucceeded = true;
    else if (isServiceError(call, error)) this.#ofRetries.add(error);
  }
}
