import { randomBytes } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { deadlineIn, pause } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { retry } from '../core/tasks/retry.js';
import {
  P11_SUBPROTOCOL,
  P11_RESUME_HEADER,
  P11_STREAM_HEADER,
} from '../protocol/keyspan/client-frames.js';
import { P11_CLOUDHSM_HEADER, type CloudHsmSettings } from '../protocol/keyspan/cloudhsm-client.js';
import { ResumableStream } from '../core/streams/resumable-stream.js';
import { resolveEndpoints, type LookupOptions } from './address-lookup.js';
import { reconnectMs } from './connection/failover.js';
import { describeEni, openEniSocket } from './connection/eni-socket.js';
import { waitForSlowEnis } from './connection/handshake.js';
import { UnexpectedResponse } from './service-error.js';
import { parseRegion, signUpgrade, type CredentialSource } from './connection/signed-identity.js';
import { isFatal } from './connection/connection.js';
import { classifyFailure } from './connection/failure-causes.js';

/** The ENIs of a cluster, and the client's identity; certificates and keys are PEM. */
export interface Pkcs11StreamOptions extends LookupOptions {
  /** `wss://…`, as `keyspan status` shows them; the first that responds is used */
  readonly endpoints: readonly string[];
  /** the AWS endpoint through which to reach them */
  readonly tunnel?: string | undefined;
  readonly ca: string;
  readonly certificate?: string | undefined;
  readonly privateKey?: string | undefined;
  /** for a component of AWS's client layout: its settings, and the access key that it signs with */
  readonly cloudHsm?: {
    readonly settings: CloudHsmSettings;
    /** absent if the certificate names the principal */
    readonly credentials?: CredentialSource | undefined;
  };
}

/**
 * Opens one PKCS #11 application's stream to a remote cluster. The stream speaks p11-kit's
 * protocol, like the daemon's local socket. If its ENI goes away, it resumes on another.
 * @throws KeyspanError KeyspanUsage for an invalid endpoint, KeyspanConnection if no endpoint
 * responds
 */
export async function openPkcs11Stream(options: Pkcs11StreamOptions): Promise<Duplex> {
  const endpoints = await resolveEndpoints(options.endpoints, options);
  const connection = new StreamConnection({ ...options, endpoints });
  // behind a load balancer, the next attempt may reach a machine that has an ENI
  await retry(() => waitForSlowEnis(() => connection.connect()), {
    when: (error) => options.tunnel !== undefined && !isFatal(error),
    deadline: deadlineIn(LIMITS.client_eni_wait_ms),
    beforeRetry: (retries) => pause(reconnectMs(retries)),
  });
  return connection.stream;
}

/** Keeps a stream connected, trying each ENI in turn. */
class StreamConnection {
  readonly stream = new ResumableStream(() => void this.#resume());
  readonly #options: Pkcs11StreamOptions;
  /** ordered with the next one to try first */
  readonly #urls: URL[];
  readonly #id = randomBytes(32).toString('base64url');
  /** `known` once a daemon has accepted this stream; `refused` if it later declined to resume it */
  #state: 'new' | 'known' | 'refused' = 'new';

  constructor(options: Pkcs11StreamOptions) {
    this.#options = options;
    this.#urls = options.endpoints.map(applicationsUrl);
  }

  /** Tries each ENI once. */
  async connect(): Promise<void> {
    let failure = new KeyspanError('KeyspanUsage', 'No endpoint was given.');
    for (let left = this.#urls.length; left > 0; left -= 1) {
      const url = this.#urls[0] as URL;
      try {
        return await this.#open(url);
      } catch (cause) {
        const eni = describeEni(url.host, this.#options.tunnel);
        const problem = isRefusal(cause) ? 'refused the connection' : 'cannot be reached';
        const message = `${eni} ${problem}: ${(cause as Error).message}`;
        const detail = classifyFailure(cause, this.#options.tunnel);
        // a refusal says more than another ENI's being down
        if (!isRefusal(failure.cause))
          failure = new KeyspanError('KeyspanConnection', message, { cause, detail });
        this.#urls.push(...this.#urls.splice(0, 1));
        if (this.#state === 'known' && isRefusal(cause)) {
          this.#state = 'refused';
          break;
        }
      }
    }
    throw failure;
  }

  /** Keeps reconnecting until an ENI responds or the daemon no longer has the stream. */
  async #resume(): Promise<void> {
    const connect = async (): Promise<void> => {
      if (!this.stream.destroyed) await this.connect();
    };
    await retry(connect, {
      when: () => this.#state !== 'refused',
      deadline: deadlineIn(LIMITS.p11_resume_timeout_ms),
      beforeRetry: (retries) => pause(reconnectMs(retries)),
    }).catch((error: Error) => this.stream.destroy(error));
  }

  async #open(url: URL): Promise<void> {
    const { ca, certificate, privateKey, cloudHsm, tunnel } = this.#options;
    const settings = {
      tunnel,
      subprotocol: P11_SUBPROTOCOL,
      ca,
      cert: certificate,
      key: privateKey,
      headers: {
        ...(cloudHsm?.credentials && (await signUpgrade(url.href, cloudHsm.credentials))),
        ...(cloudHsm && { [P11_CLOUDHSM_HEADER]: JSON.stringify(cloudHsm.settings) }),
        [P11_STREAM_HEADER]: this.#id,
        ...(this.#state === 'known' && { [P11_RESUME_HEADER]: 'yes' }),
      },
    };
    await openEniSocket(url.href, settings, (socket) => {
      this.#state = 'known';
      terminateWhenSilent(socket);
      this.stream.attach(socket);
    });
  }
}

const isRefusal = (error: unknown): boolean =>
  error instanceof UnexpectedResponse && error.isPermanent;

/** Builds an ENI's URL for PKCS #11 applications. TLS is required because PINs are sent over it. */
function applicationsUrl(endpoint: string): URL {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : undefined;
  if (url?.protocol !== 'wss:') {
    throw new KeyspanError('KeyspanUsage', `${endpoint} is not an endpoint (wss://…).`);
  }
  url.pathname = `/p11/${parseRegion(url)}`;
  return url;
}

/** Terminates the connection if the daemon stops pinging it. */
function terminateWhenSilent(socket: WebSocket): void {
  const timer = setTimeout(() => socket.terminate(), LIMITS.client_p11_silence_ms).unref();
  socket.on('ping', () => timer.refresh());
  socket.once('close', () => clearTimeout(timer));
}
