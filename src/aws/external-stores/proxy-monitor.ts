import { randomUUID } from 'node:crypto';
import { deadlineIn, hasPassed, remainingMs } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import type {
  ProxyExchange,
  ProxyHealth,
  ProxyTracePage,
} from '../../protocol/keyspan/key-stores.js';
import type { XksFailure, XksFault } from '../../protocol/xks/failure.js';
import { buildHealth, type RequestMetadata } from '../../protocol/xks/kms-requests.js';
import type { Exchange, ProxyClient } from '../../protocol/xks/proxy-client.js';
import type { XksResponses } from '../../protocol/xks/responses.js';
import { adviseOnProxy } from './store-advice.js';

/** These say that the whole proxy is in trouble, and not just one key or caller. */
const OF_PROXY: ReadonlySet<XksFault> = new Set([
  'AddressRefused',
  'Unreachable',
  'TlsRefused',
  'TimedOut',
  'AuthenticationFailedException',
  'InvalidUriPathException',
]);

/** What KMS has seen of one key store's proxy: its latest exchanges, and its health. */
export class ProxyMonitor {
  readonly #keyStore: string;
  readonly #log: Logger;
  readonly #exchanges: ProxyExchange[] = [];
  #count = 0;
  #client: ProxyClient | undefined;
  #described: XksResponses['GetHealthStatus'] | undefined;
  #trouble: XksFailure | undefined;
  #checkedAt = -Infinity;
  #checking: Promise<unknown> | undefined;
  #logged = { health: 'ACTIVE', reason: '', until: 0 };

  constructor(keyStore: string, log: Logger) {
    this.#keyStore = keyStore;
    this.#log = log;
  }

  get health(): ProxyHealth {
    const { xksProxyModel: model, ekmFleetDetails: managers = [] } = this.#described ?? {};
    const inactive = managers.filter(({ healthStatus }) => healthStatus !== 'ACTIVE');
    const degraded = inactive.map(({ id, healthStatus }) => `key manager ${id} is ${healthStatus}`);
    const state = this.#trouble ? 'UNAVAILABLE' : inactive.length > 0 ? 'DEGRADED' : 'ACTIVE';
    const validTo = this.#client?.certificate?.valid_to;
    return {
      state,
      reason: this.#trouble?.message ?? (degraded.join(', ') || undefined),
      advice: this.#trouble && adviseOnProxy(this.#trouble),
      model,
      managers: this.#trouble ? [] : managers,
      certificateExpires: validTo && new Date(validTo).toISOString(),
    };
  }

  /** Checks the proxy's health periodically, until the result is disposed of. */
  watch(client: ProxyClient): Disposable {
    this.#client = client;
    const timer = setInterval(() => void this.check(0), LIMITS.key_store_health_ms).unref();
    const stop = (): void => {
      clearInterval(timer);
      if (this.#client === client) this.#client = undefined;
    };
    return { [Symbol.dispose]: stop };
  }

  /** Asks a connected proxy for its health, unless it has just been asked. */
  async check(maxAgeMs: number): Promise<void> {
    if (this.#client && -remainingMs(this.#checkedAt) >= maxAgeMs) {
      this.#checking ??= this.#client
        .health(buildHealth('KmsHealthCheck', randomUUID()))
        .catch(() => undefined)
        .finally(() => (this.#checking = undefined));
    }
    await this.#checking;
  }

  /** @param isTrial whether it has tried new settings, which say nothing about those in use */
  note(exchange: Exchange, isTrial = false): void {
    const { operation, answer, failure } = exchange;
    this.#exchanges.push(describeExchange(exchange));
    if (this.#exchanges.length > LIMITS.key_store_traced_max) this.#exchanges.shift();
    this.#count += 1;
    if (isTrial && this.#client) return;
    const isHealth = operation === 'GetHealthStatus';
    if (isHealth) this.#checkedAt = deadlineIn(0);
    if (isHealth && answer) this.#described = answer as XksResponses['GetHealthStatus'];
    if (!failure) this.#trouble = undefined;
    else if (isHealth || OF_PROXY.has(failure.fault)) this.#trouble = failure;
    this.#report(exchange);
  }

  /** @param from the `next` of an earlier page; by default all that are kept */
  read(from?: number): ProxyTracePage {
    const first = this.#count - this.#exchanges.length;
    const exchanges = this.#exchanges.slice(Math.max(0, (from ?? first) - first));
    return { exchanges, next: this.#count, dropped: Math.max(0, first - (from ?? first)) };
  }

  /** Under load, thousands of requests a second may fail for the same reason. */
  #report({ operation, failure }: Exchange): void {
    const [keyStore, logged] = [this.#keyStore, this.#logged];
    if (failure && (failure.message !== logged.reason || hasPassed(logged.until))) {
      const { fault, message: reason } = failure;
      Object.assign(logged, { reason, until: deadlineIn(LIMITS.key_store_log_interval_ms) });
      this.#log.warn({ keyStore, operation, fault, reason }, 'a request to an XKS proxy failed');
    }
    const { state: health, reason } = this.health;
    if (health === logged.health) return;
    logged.health = health;
    const level = health === 'ACTIVE' ? 'info' : 'warn';
    this.#log[level]({ keyStore, health, reason }, 'the health of a key store changed');
  }
}

/** It has the sizes of the data, but none of the data. */
function describeExchange(exchange: Exchange): ProxyExchange {
  const { operation, keyId, request, requestBytes, response, failure } = exchange;
  const metadata: Partial<RequestMetadata> = request.requestMetadata;
  const data =
    'plaintext' in request
      ? request.plaintext
      : 'ciphertext' in request
        ? request.ciphertext
        : undefined;
  return {
    time: new Date().toISOString(),
    operation,
    externalKey: keyId,
    requestId: metadata.kmsRequestId ?? '',
    kmsOperation: metadata.kmsOperation ?? '',
    principal: metadata.awsPrincipalArn,
    viaService: metadata.kmsViaService,
    dataBytes: data?.length,
    requestBytes,
    responseBytes: response?.body.length,
    ms: Math.round(exchange.ms * 10) / 10,
    status: response?.status,
    fault: failure?.fault,
    reason: failure?.message,
  };
}
