import { LIMITS } from '../../../core/limits.js';
import type { Logger } from '../../../core/logs/log.js';
import type { XksResponses } from '../../../xks/responses.js';
import { XksFailure } from '../../../xks/failure.js';

/** Periodically checks the health of a connected proxy, and logs each change. */
export class HealthWatch implements Disposable {
  readonly #requestHealth: () => Promise<XksResponses['GetHealthStatus']>;
  readonly #keyStore: string;
  readonly #log: Logger;
  readonly #timer: NodeJS.Timeout;
  #last = 'ACTIVE';

  constructor(
    requestHealth: () => Promise<XksResponses['GetHealthStatus']>,
    options: { readonly keyStore: string; readonly log: Logger; readonly intervalMs?: number },
  ) {
    this.#requestHealth = requestHealth;
    this.#keyStore = options.keyStore;
    this.#log = options.log;
    const { intervalMs = LIMITS.key_store_health_ms } = options;
    this.#timer = setInterval(() => void this.#check(), intervalMs).unref();
  }

  async #check(): Promise<void> {
    const health = await this.#requestHealth().then(summarizeHealth, describeFailure);
    if (health === this.#last) return;
    this.#last = health;
    const level = health === 'ACTIVE' ? 'info' : 'warn';
    this.#log[level]({ keyStore: this.#keyStore, health }, 'the health of a key store changed');
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

/** Returns ACTIVE, or lists the key managers that are not active. */
function summarizeHealth({ ekmFleetDetails }: XksResponses['GetHealthStatus']): string {
  const inactive = ekmFleetDetails.filter(({ healthStatus }) => healthStatus !== 'ACTIVE');
  return inactive.map(({ id, healthStatus }) => `${id} ${healthStatus}`).join(', ') || 'ACTIVE';
}

const describeFailure = (error: unknown): string =>
  error instanceof XksFailure ? error.fault : 'no response';
