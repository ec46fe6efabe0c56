import type { Duplex } from 'node:stream';
import { forwardOutcome, type Call } from '../../core/call.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { CHANGE_CLUSTER, makeChange } from '../../machines/hsms/forwarded-changes.js';
import { JOIN } from '../../machines/joining/admission.js';
import type { Machine } from '../../machines/machine.js';
import type { Method, Tunnel } from '../../machines/peers/messages.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { InstallationKey } from '../../store/sealed.js';
import type { DaemonContext } from '../context.js';
import { applySeed } from '../../operator/seeds/apply-seed.js';
import * as calls from '../../machines/forwarding/calls.js';
import type { Leadership } from './leader.js';

/** Everything that the followers forward arrives here, and is confirmed before it is answered. */
export class LeaderRoutes {
  readonly #machine: Machine;
  readonly #tunnels = new Set<Duplex>();
  #leadership: Leadership | undefined;

  constructor(machine: Machine, { events }: DaemonContext, key: InstallationKey) {
    this.#machine = machine;
    this.#routeClients();
    this.#route(CHANGE_CLUSTER, (change, { hsms }) =>
      makeChange(change, hsms.clusters, machine.peers),
    );
    machine.server.handle(calls.COMMIT, (part) => this.#require().term.store.commit(check(part)));
    machine.server.handle(
      JOIN,
      async (request, invitation) => {
        const { admission, confirm } = this.#require();
        const { name } = await admission.admit(request, invitation);
        events.operatorEvent({ action: 'machine join', target: name });
        await confirm();
        return key.reveal();
      },
      'invitation',
    );
  }

  /** @param leadership undefined while this machine is not the leader */
  serve(leadership: Leadership | undefined): void {
    this.#leadership = leadership;
    for (const stream of this.#tunnels) stream.destroy();
  }

  #require(): Leadership {
    if (this.#leadership?.term.isValid) return this.#leadership;
    const why = this.#machine.lease.isHeld
      ? 'The new leader is not ready yet.'
      : 'The leader has lost its lease in etcd.';
    throw new KeyspanError('KeyspanUnavailable', why);
  }

  /** Errors are confirmed too: "not found" may be the answer to a repeated revocation. */
  #route<P, R>(
    method: Method<P, R>,
    work: (params: P, leadership: Leadership) => Promise<R>,
    isChange: (params: P) => boolean = () => true,
  ): void {
    this.#machine.server.handle(method, async (params) => {
      const leadership = this.#require();
      try {
        return await work(params, leadership);
      } finally {
        if (isChange(params)) await leadership.confirm();
      }
    });
  }

  #tunnel<P>(tunnel: Tunnel<P>, take: (stream: Duplex, params: P, to: Leadership) => void): void {
    this.#machine.server.handleTunnel(tunnel, (params) => {
      const leadership = this.#require();
      return (stream) => {
        this.#tunnels.add(stream.once('close', () => this.#tunnels.delete(stream)));
        take(stream, params, leadership);
      };
    });
  }

  #routeClients(): void {
    this.#route(calls.KMS, async (request, leadership) => {
      const { action, params, encoding, caller, door } = request;
      const call = receiveCall(request.call, leadership);
      const result = await leadership.served.kms.perform(
        action,
        params,
        encoding,
        caller,
        call,
        door,
      );
      return { result, ...forwardOutcome(call) };
    });
    this.#route(calls.HSM_USER, async ({ action, params, caller, ...sent }, leadership) => {
      const { dataPlane } = leadership;
      const call = receiveCall(sent.call, leadership);
      const chain = calls.receiveChain(caller.chain);
      const result: object = await dataPlane.perform(action, params, { ...caller, chain, call });
      const user = 'session' in result ? dataPlane.getUser(result.session) : undefined;
      return { result: { ...result }, ...forwardOutcome(call), user };
    });
    this.#route(
      calls.OPERATOR,
      ({ action, params, file }, { operator }) => {
        const path = file && this.#machine.shared?.locate(file);
        return operator.run(action, path === undefined ? params : { ...params, path });
      },
      // the status must answer quickly while a machine is failing
      ({ action }) => action !== 'Status',
    );
    this.#route(calls.VIEW, async ({ name, params, peer }, { loadViews }) =>
      (await loadViews())[name](params as never, peer),
    );
    this.#route(calls.SEED, (seed, { seedTarget }) => applySeed(seed, seedTarget));
    this.#route(calls.CERTIFY, (names, { certify }) => certify(names));
    this.#route(calls.CONFIRM, () => Promise.resolve());
    this.#tunnel(calls.AWS, (stream, { tlsVersion, ...peer }, { aws }) => {
      const tls = tlsVersion !== undefined && { encrypted: true, getProtocol: () => tlsVersion };
      aws.accept(Object.assign(stream, { ...peer, ...tls }));
    });
  }
}

function receiveCall({ timeoutMs, identity, ...sent }: calls.SentCall, to: Leadership): Call {
  const completion = identity && to.served.completions.of(identity);
  return { ...sent, deadline: deadlineIn(timeoutMs), completion };
}

/** The last uses of keys, references for session keys, a password after C_SetPIN, and logins. */
const FOLLOWER_PREFIXES = ['kms-usage/', 'key-reference/', 'user-secret/', KEYSPACE.machineLogins];

/** @throws KeyspanError KeyspanRefused if a follower has no business writing these keys */
function check(part: CommitPart): CommitPart {
  const isAllowed = (key: string): boolean => FOLLOWER_PREFIXES.some((one) => key.startsWith(one));
  const other = part.writes.find(({ key }) => !isAllowed(key));
  if (other) throw new KeyspanError('KeyspanRefused', `Only the leader may write ${other.key}.`);
  return part;
}
