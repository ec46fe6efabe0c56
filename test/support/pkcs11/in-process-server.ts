import { duplexPair } from 'node:stream';
import { assert, onTestFinished, vi } from 'vitest';
import type { ServedCluster } from '../../../src/cluster/served-cluster.js';
import { Channel } from '../../../src/cluster/supervision/channel.js';
import { P11Server, type P11ServerOptions } from '../../../src/pkcs11/server/server.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { HoldPoint } from '../faults/hold-point.js';
import { silentLog } from '../silent-log.js';
import { P11Client } from './p11-client.js';
import type { OpenedSession } from './p11-fixture.js';

export const CLUSTER_SLOT = 1;

/** A PKCS #11 server in the test's own process, which ends with the test. */
export class InProcessServer {
  /** the audit records of the calls */
  readonly audited: { readonly action: string; readonly principal: string }[] = [];
  readonly #server: P11Server;

  constructor(cluster: ServedCluster, profile: P11ServerOptions['profile'] = 'pkcs11') {
    const events = {
      loginEvent: () => undefined,
      requestEvent: (event: never) => void this.audited.push(event),
    };
    this.#server = new P11Server({
      clusters: () => [{ id: CLUSTER_SLOT, cluster }],
      observer: { needsEveryCall: false, observe: () => undefined },
      events: events as never,
      log: silentLog(),
      version: '1.0',
      profile,
      defaultUser: () => undefined,
      changePassword: (_slot, _user, change) => change(),
    });
    onTestFinished(() => this.#server[Symbol.dispose]());
  }

  connect(): Promise<P11Client> {
    const [near, far] = duplexPair();
    near.once('close', () => far.destroy());
    this.#server.accept(far);
    return P11Client.over(near, { offer: P11_DIALECT });
  }

  /** A new application with one session, which is logged in if there is a PIN. */
  async open(pin?: string, { slot = CLUSTER_SLOT, user }: LoginPlace = {}): Promise<OpenedSession> {
    const client = await this.connect();
    const session = await client.open(slot);
    if (pin !== undefined) await client.login(session, pin, user);
    return { client, slot, session };
  }
}

interface LoginPlace {
  readonly slot?: number;
  /** CKU_USER or CKU_SO */
  readonly user?: number;
}

/** Resolves once the server has begun or queued every call that the client has sent. */
export async function waitUntilReceived(client: P11Client): Promise<void> {
  await client.slots();
}

/** Holds back the next answer that any HSM gives to this operation. */
export function holdAnswer(operation: HsmOperation): HoldPoint {
  const point = new HoldPoint();
  const send = Reflect.get(Channel.prototype, 'request');
  assert(!vi.isMockFunction(send), 'only one answer is awaited at a time');
  const spy = vi.spyOn(Channel.prototype, 'request');
  spy.mockImplementation(function (this: Channel, request) {
    const answer = send.call(this, request);
    if (request.operation !== operation) return answer;
    spy.mockRestore();
    return answer.finally(() => point.wait());
  });
  onTestFinished(() => spy.mockRestore());
  return point;
}
