import { randomInt } from 'node:crypto';
import type { Partition } from '../../cluster/partitions/partition.js';
import type { Partitions } from '../../cluster/partitions/partitions.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR } from '../../core/pkcs11.js';
import type { P11AttributeBuffer } from '../../protocol/p11/attributes.js';
import type { P11Args, P11CkVersion, P11Values } from '../../protocol/p11/calls.js';
import { updatedParameter } from '../../protocol/p11/mechanism.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import type { P11Version } from '../../protocol/p11/wire.js';
import { fail } from '../failure.js';
import { ProfileView } from './profile-view.js';
import { describeLibrary, SLOT_CALLS } from './slot-calls.js';
import { Slots } from './slots.js';
import { TokenClient, type ClientContext, type TokenSession } from './token-client.js';
import type { TokenCall } from './token-session.js';

export interface TokenApplicationOptions {
  /** undefined while there is no cluster */
  readonly partitions: () => Partitions | undefined;
  readonly version: P11Version;
  /** Keyspan's version */
  readonly ownVersion: P11CkVersion;
  /**
   * whether the application runs on this machine, and can therefore connect to the HSMs' sockets
   * directly
   */
  readonly isLocal: boolean;
}

/**
 * Handles count up from a random value, so that handles from an earlier connection are not valid.
 * The start is low enough for them to fit in 31 bits for a long time, because some programs store
 * them in an int.
 */
const FIRST_HANDLE_MAX = 2 ** 30;

/** One PKCS #11 application in the `softhsm` profile (see src/cluster/partitions/DESIGN.md). */
export class TokenApplication {
  readonly view = new ProfileView(this);
  readonly slots: Slots;
  readonly version: P11Version;
  readonly ownVersion: P11CkVersion;
  readonly sessions = new Map<number, TokenSession>();
  readonly #options: TokenApplicationOptions;
  readonly #clients = new Map<Partition, TokenClient>();
  readonly #context: ClientContext;
  /** the number of sessions that are being opened */
  #opening = 0;
  #lastHandle = randomInt(FIRST_HANDLE_MAX);
  #isEnded = false;

  constructor(options: TokenApplicationOptions) {
    this.#options = options;
    this.slots = new Slots(options.partitions);
    this.version = options.version;
    this.ownVersion = options.ownVersion;
    const newHandle = (): number => ++this.#lastHandle;
    this.#context = { version: this.version, newHandle, budget: { bytes: 0 } };
  }

  /** @throws P11Failure SLOT_ID_INVALID while there is no cluster */
  get partitions(): Partitions {
    const partitions = this.#options.partitions();
    if (!partitions) throw fail('SLOT_ID_INVALID');
    return partitions;
  }

  /** Reports SoftHSM2's version, from which test suites conclude what they can test. */
  async getInfo(): Promise<P11Values<'C_GetInfo'>> {
    const library = await this.#options
      .partitions()
      ?.describeLibrary()
      .catch(() => undefined);
    return describeLibrary(library?.version ?? this.ownVersion);
  }

  hasSessions(partition: Partition): boolean {
    const client = this.#clients.get(partition);
    return client !== undefined && !client.isOver && client.sessions.size > 0;
  }

  /**
   * Handles a call about slots, tokens or sessions.
   * @returns the values of the reply, or a promise of them
   */
  perform(request: TokenCall): unknown {
    const { call, args } = request;
    const own = SLOT_CALLS[call] as ((self: this, given: unknown) => unknown) | undefined;
    if (own) return own(this, args);
    if (call === 'C_OpenSession') return this.#open(request);
    if (call === 'C_CloseAllSessions') return this.#closeAll(args[0] as number);
    const session = this.#findSession(args[0] as number);
    if (call === 'C_CloseSession') return this.#close(session);
    if (call === 'C_FindObjects') return fetchFound(session, args[1] as number);
    if (call === 'C_HasLogin') return session.client.hasLogin().then((has) => [Number(has)]);
    if (call === 'C_EndOperation') return session.client.endOperation(session, args[1] as number);
    if (call === 'C_DirectUse') {
      if (!this.#options.isLocal) throw fail('FUNCTION_REJECTED');
      return session.client.permitDirect(session, args as P11Args<'C_DirectUse'>);
    }
    if (call === 'C_GetAttributeValue') checkBuffers(args[2] as readonly P11AttributeBuffer[]);
    const relayed = RELAYED_CALLS[call];
    if (!relayed) throw fail('FUNCTION_NOT_SUPPORTED');
    const values = session.client.relay(session, request, relayed);
    if (call === 'C_GetSessionInfo') return values.then(([, ...rest]) => [session.slot, ...rest]);
    if (call !== 'C_DeriveKey2') return values;
    const [, mechanism] = args as P11Args<'C_DeriveKey2'>;
    return values.then(([key]) => [CKR.OK, mechanism && updatedParameter(mechanism), key]);
  }

  /** Closes all sessions, after C_Finalize or a disconnect. */
  end(): void {
    this.#isEnded = true;
    for (const client of this.#clients.values()) this.#drop(client);
  }

  #findSession(handle: number): TokenSession {
    const session = this.sessions.get(handle);
    if (session?.client.isOver) this.#drop(session.client);
    // a session that is being closed leaves its client first
    else if (session?.client.sessions.has(session)) return session;
    throw fail('SESSION_HANDLE_INVALID');
  }

  #drop(client: TokenClient): void {
    for (const { handle } of client.sessions) this.sessions.delete(handle);
    if (this.#clients.get(client.partition) === client) this.#clients.delete(client.partition);
    void client.close();
  }

  async #open(request: TokenCall): Promise<P11Values<'C_OpenSession'>> {
    const [slot, flags] = request.args as P11Args<'C_OpenSession'>;
    const partition = this.slots.find(slot);
    if ((flags & CKF.SERIAL_SESSION) === 0) throw fail('SESSION_PARALLEL_NOT_SUPPORTED');
    if (!partition) throw fail('TOKEN_NOT_RECOGNIZED');
    for (const client of this.#clients.values()) if (client.isOver) this.#drop(client);
    if (this.sessions.size + this.#opening >= LIMITS.p11_sessions_max) throw fail('SESSION_COUNT');
    if (this.#isEnded) throw fail('CRYPTOKI_NOT_INITIALIZED');
    const client = this.#clients.get(partition) ?? new TokenClient(partition, this.#context);
    this.#clients.set(partition, client);
    this.#opening += 1;
    try {
      const session = await client.open(request).finally(() => (this.#opening -= 1));
      this.sessions.set(session.handle, session);
      return [session.handle];
    } catch (error) {
      // the token was reinitialized while the call waited, so the session is one of the new token
      if (client.isOver && partition.info) return await this.#open(request);
      throw error;
    }
  }

  async #close(session: TokenSession): Promise<[]> {
    await session.client.close(session);
    this.sessions.delete(session.handle);
    return [];
  }

  async #closeAll(slot: number): Promise<[]> {
    const partition = this.slots.find(slot);
    const client = partition && this.#clients.get(partition);
    if (!client) return [];
    await client.close();
    for (const one of this.sessions.values()) {
      if (one.client === client && !client.sessions.has(one)) this.sessions.delete(one.handle);
    }
    return [];
  }
}

const sumCapacities = (buffers: readonly P11AttributeBuffer[]): number =>
  buffers.reduce((sum, { capacity, nested = [] }) => sum + capacity + sumCapacities(nested), 0);

/** @throws P11Failure DEVICE_MEMORY if the HSM would have to allocate too much for these buffers */
function checkBuffers(buffers: readonly P11AttributeBuffer[]): void {
  const max = LIMITS.partition_attribute_buffers_max_bytes;
  if (sumCapacities(buffers) <= max) return;
  throw fail('DEVICE_MEMORY', `the buffers of one call hold at most ${max >> 20} MiB`);
}

/**
 * Handles C_FindObjects in the daemon, because C_FindObjectsInit has already fetched all the
 * results.
 */
function fetchFound({ found }: TokenSession, capacity: number): P11Values<'C_FindObjects'> {
  if (!found) throw fail('OPERATION_NOT_INITIALIZED');
  if (found === 'failed') throw fail('GENERAL_ERROR');
  return [found.splice(Math.max(0, found.length - capacity)).reverse()];
}
