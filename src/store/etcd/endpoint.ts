import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { checkServerIdentity, createSecureContext } from 'node:tls';
import { Client, connectivityState, credentials, Metadata } from '@grpc/grpc-js';
import type { ChannelCredentials, ClientDuplexStream, ClientOptions } from '@grpc/grpc-js';
import { monotonic } from '../../core/clock.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { pinSecurityLevel } from '../../core/network/tls-security-level.js';
import { formatEndpoint, type StoreUrl } from '../../core/text/store-url.js';
import { TransientFailure, translateFailure } from './failures.js';
import { findMethod, type Calls, type WatchRequest, type WatchResponse } from './protocol.js';

export type WatchStream = ClientDuplexStream<WatchRequest, WatchResponse>;

const OPTIONS: ClientOptions = {
  // a commit must never be sent twice behind our back
  'grpc.enable_retries': 0,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.use_local_subchannel_pool': 1,
  // the store's own limits bound the size of an answer
  'grpc.max_receive_message_length': -1,
  'grpc.keepalive_time_ms': LIMITS.etcd_keepalive_ms,
  'grpc.initial_reconnect_backoff_ms': LIMITS.etcd_retry_ms,
  'grpc.max_reconnect_backoff_ms': LIMITS.etcd_reconnect_max_ms,
};

/** Makes a member that has lost its leader refuse calls and end watches, instead of hanging. */
function requireLeader(): Metadata {
  const metadata = new Metadata();
  metadata.set('hasleader', 'true');
  return metadata;
}

/** @throws KeyspanError KeyspanConfig */
function loadCredentials(host: string, tls: StoreUrl['tls']): ChannelCredentials {
  if (!tls) return credentials.createInsecure();
  // gRPC's `createSsl` reads these two variables too, but it cannot set the security level
  const caFile = tls.cacert ?? (process.env['GRPC_DEFAULT_SSL_ROOTS_FILE_PATH'] || undefined);
  const ciphers = pinSecurityLevel(process.env['GRPC_SSL_CIPHER_SUITES'] || undefined);
  try {
    const [ca, key, cert] = [caFile, tls.key, tls.cert].map((path) =>
      path === undefined ? undefined : readFileSync(path),
    );
    return credentials.createFromSecureContext(createSecureContext({ ca, key, cert, ciphers }), {
      checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
    });
  } catch (cause) {
    const message = `The TLS files for etcd cannot be used: ${(cause as Error).message}`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

/** The connection to one member of etcd. */
export class Endpoint {
  readonly #address: string;
  readonly #connect: () => Client;
  #client: Client;
  /** when the first of the attempts that have failed in a row began */
  #failingSince: number | undefined;

  constructor(target: StoreUrl['endpoints'][number], tls: StoreUrl['tls']) {
    this.#address = formatEndpoint(target);
    // TLS forbids an address as the server's name; the certificate is still checked against it
    const name = tls && isIP(target.host) !== 0 && { 'grpc.ssl_target_name_override': 'etcd' };
    const secured = loadCredentials(target.host, tls);
    this.#connect = () => new Client(`dns:${this.#address}`, secured, { ...OPTIONS, ...name });
    this.#client = this.#connect();
  }

  /** @throws TransientFailure, or a KeyspanError if etcd refuses the request */
  async call<N extends keyof Calls>(
    name: N,
    request: Calls[N][0],
    timeoutMs: number,
  ): Promise<Calls[N][1]> {
    const began = monotonic();
    try {
      await this.#awaitConnection(timeoutMs);
      const response = await this.#send(name, request, timeoutMs);
      this.#failingSince = undefined;
      return response as Calls[N][1];
    } catch (error) {
      if (error instanceof TransientFailure) this.#noteFailure(began);
      throw error;
    }
  }

  watch(request: WatchRequest): WatchStream {
    const { path, requestSerialize, responseDeserialize } = findMethod('Watch');
    const stream = this.#client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      requireLeader(),
    );
    stream.write(request);
    return stream as WatchStream;
  }

  close(): void {
    this.#client.close();
  }

  /** Connects with a harmless read, so that a commit is known not to have reached a dead member. */
  async #awaitConnection(timeoutMs: number): Promise<void> {
    if (this.#client.getChannel().getConnectivityState(false) === connectivityState.READY) return;
    await this.#send('Range', { key: Buffer.of(0) }, timeoutMs).catch((error: unknown) => {
      if (!(error instanceof TransientFailure)) return;
      throw new TransientFailure(error.message, { mayHaveApplied: false });
    });
  }

  #send(name: keyof Calls, request: object, timeoutMs: number): Promise<unknown> {
    const { path, requestSerialize, responseDeserialize } = findMethod(name);
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        requireLeader(),
        { deadline: Date.now() + timeoutMs },
        (error, response) =>
          error ? reject(translateFailure(error, this.#address)) : resolve(response),
      );
    });
  }

  /**
   * Replaces a connection that keeps failing. After a partition, TCP would wait up to a minute
   * before it tries again, and the member's name may have a new address.
   */
  #noteFailure(began: number): void {
    this.#failingSince ??= began;
    if (began - this.#failingSince < LIMITS.etcd_attempt_max_ms) return;
    this.#failingSince = undefined;
    this.#client.close();
    this.#client = this.#connect();
  }
}
