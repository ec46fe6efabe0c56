import type { Partitions } from '../../cluster/partitions/partitions.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { readRequest, type P11Request } from '../../protocol/p11/codec.js';
import { RELAYED_CALLS, type RelayedCall } from '../../protocol/p11/relayed-calls.js';
import { WATCHED_ATTRIBUTES } from '../../protocol/p11/watch.js';
import type { P11Version } from '../../protocol/p11/wire.js';
import type { Attributes, SessionState, SoftHsmView } from '../observed-application.js';
import { encodeRead } from './encode-call.js';
import type { TokenSession } from './token-client.js';

const BUFFER_BYTES = 2_048;

interface TokenApplication {
  readonly sessions: ReadonlyMap<number, TokenSession>;
  readonly version: P11Version;
  readonly partitions: Partitions;
}

/** Shows an application of the `softhsm` profile to the trace and the check. */
export class ProfileView implements SoftHsmView {
  readonly #tokens: TokenApplication;

  constructor(tokens: TokenApplication) {
    this.#tokens = tokens;
  }

  findSession(handle: number): SessionState | undefined {
    const client = this.#tokens.sessions.get(handle)?.client;
    if (!client) return undefined;
    const { partition, login } = client;
    return { label: partition.info?.label, user: login.user, hsm: partition.host };
  }

  findInit(session: number): P11Request | undefined {
    return this.#tokens.sessions.get(session)?.lastInit;
  }

  /** This does not affect the session's active operation. */
  readObject(handle: number, object: number): Promise<Attributes> | undefined {
    const session = this.#tokens.sessions.get(handle);
    const call = 'C_GetAttributeValue';
    const body = encodeRead(WATCHED_ATTRIBUTES, BUFFER_BYTES);
    const request = readRequest(body, this.#tokens.version);
    const args = [handle, object, ...request.args.slice(2)];
    return session?.client
      .relay(session, { ...request, call, args, body }, RELAYED_CALLS[call] as RelayedCall)
      .then(
        ([attributes]) => attributes as readonly P11Attribute[],
        // the handle is invalid, or the object is private
        () => undefined,
      );
  }

  async readMechanismFlags(wanted: number): Promise<number> {
    const mechanisms = await this.#tokens.partitions.mechanisms();
    return mechanisms.find(([type]) => type === wanted)?.[3] ?? 0;
  }
}
