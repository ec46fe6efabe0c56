import { LIMITS } from '../core/limits.js';
import type { Logger } from '../core/system/log.js';
import type { XksAnswers } from '../protocol/xks/answers.js';
import { XksFailure } from './failure.js';

/** Periodically checks the health of a connected proxy, and logs each change. */
export class HealthWatch implements Disposable {
  readonly #ask: () => Promise<XksAnswers['GetHealthStatus']>;
  readonly #keyStore: string;
  readonly #log: Logger;
  readonly #timer: NodeJS.Timeout;
  #last = 'ACTIVE';

  constructor(
    ask: () => Promise<XksAnswers['GetHealthStatus']>,
    options: { readonly keyStore: string; readonly log: Logger; readonly intervalMs?: number },
  ) {
    this.#ask = ask;
    this.#keyStore = options.keyStore;
    this.#log = options.log;
    const { intervalMs = LIMITS.key_store_health_ms } = options;
    this.#timer = setInterval(() => void this.#look(), intervalMs).unref();
  }

  async #look(): Promise<void> {
    const health = await this.#ask().then(summaryOf, faultOf);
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
function summaryOf({ ekmFleetDetails }: XksAnswers['GetHealthStatus']): string {
  const ill = ekmFleetDetails.filter(({ healthStatus }) => healthStatus !== 'ACTIVE');
  return ill.map(({ id, healthStatus }) => `${id} ${healthStatus}`).join(', ') || 'ACTIVE';
}

const faultOf = (error: unknown): string =>
  error instanceof XksFailure ? error.fault : 'no response';
