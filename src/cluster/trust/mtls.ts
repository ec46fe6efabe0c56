import { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { deadlineIn, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { NO_MTLS, type MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import { chainsTo, type ClientChain } from './client-chain.js';

/** The parts of a cluster's member that this file needs. */
interface Member {
  readonly id: HsmId;
  readonly isReachable: boolean;
  ask(
    operation: 'mtls-policy',
    fields: Record<string, never>,
    deadline: Deadline,
  ): Promise<MtlsPolicy>;
}

/** The stored user table, which has the last acknowledged policy even if its HSMs are gone. */
interface StoredPolicy {
  /** @param reader decrypts the table if necessary */
  readMtls(reader?: HsmId): Promise<MtlsPolicy | undefined>;
  hasMissedPolicies(hsm: HsmId): boolean;
}

/** Whether two policies admit the same clients, however many changes led to each. */
export const isSameMtls = (a: MtlsPolicy, b: MtlsPolicy): boolean =>
  isDeepStrictEqual([a.level, a.anchors], [b.level, b.anchors]);

/**
 * Decides which clients may use a cluster (src/cluster/DESIGN.md, "Mutual TLS"). The HSMs keep the
 * policy, but TLS ends in the daemon, so the daemon follows a copy of the newest one.
 */
export class Mtls {
  readonly #members: () => readonly Member[];
  readonly #table: (() => StoredPolicy) | undefined;
  readonly #policies = new Map<HsmId, MtlsPolicy>();
  readonly #listeners = new Set<() => void>();
  #stored: MtlsPolicy | undefined;
  #policy = NO_MTLS;
  #authorities: readonly X509Certificate[] = [];
  /** a connection's chain is verified once for each policy */
  #verdicts = new WeakMap<ClientChain, boolean>();

  constructor(members: () => readonly Member[], table?: () => StoredPolicy) {
    this.#members = members;
    this.#table = table;
  }

  get policy(): MtlsPolicy {
    return this.#policy;
  }

  get isEnforced(): boolean {
    return this.#policy.level === 'cluster';
  }

  /** Whether a client's certificate comes from a registered trust anchor. */
  trusts(chain: ClientChain | undefined): boolean {
    if (!chain) return false;
    const verdict =
      this.#verdicts.get(chain) ?? this.#authorities.some((ca) => chainsTo(ca, chain, Date.now()));
    this.#verdicts.set(chain, verdict);
    return verdict;
  }

  /** @param chain undefined for a client without a certificate */
  admits(chain?: ClientChain): boolean {
    return !this.isEnforced || this.trusts(chain);
  }

  /** @throws KeyspanError HsmMtlsRequired */
  require(chain?: ClientChain): void {
    if (!this.admits(chain)) throw new KeyspanError('HsmMtlsRequired');
  }

  /** Whether an HSM was found to have an older policy than the cluster. */
  isOutdatedOn(hsm: HsmId): boolean {
    const own = this.#policies.get(hsm) ?? this.#policy;
    return own.revision < this.#policy.revision && !isSameMtls(own, this.#policy);
  }

  /** @returns a function that removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reads the stored policy, which applies to requests that wait for the first HSM. */
  async load(): Promise<void> {
    this.#stored = await this.#table?.().readMtls();
    this.#adoptNewest();
  }

  /** Reads an HSM's policy. This must succeed before the HSM enters service. */
  async read(member: Member): Promise<void> {
    await this.#fetch(member);
    this.#adoptNewest();
  }

  /** Reads the policies again after a change. HSMs that do not answer are read when they return. */
  async refresh(): Promise<void> {
    const reachable = this.#members().filter(({ isReachable }) => isReachable);
    const outcomes = await Promise.allSettled(reachable.map((member) => this.#fetch(member)));
    const answered = reachable.filter((_, at) => outcomes[at]?.status === 'fulfilled');
    if (answered.length === 0) return;
    // after a snapshot is restored, what the others last said would look newer
    for (const id of this.#policies.keys()) {
      if (!answered.some((member) => member.id === id)) this.#policies.delete(id);
    }
    this.#adoptNewest();
  }

  async #fetch(member: Member): Promise<void> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const [own, stored] = await Promise.all([
      member.ask('mtls-policy', {}, deadline),
      this.#table?.().readMtls(member.id),
    ]);
    this.#policies.set(member.id, own);
    this.#stored = stored;
  }

  #adoptNewest(): void {
    // an HSM that missed a change goes on counting its own, so its revision proves nothing
    const current = this.#members().filter(({ id }) => !this.#table?.().hasMissedPolicies(id));
    const known = current.flatMap(({ id }) => this.#policies.get(id) ?? []);
    if (this.#stored) known.push(this.#stored);
    const [newest = NO_MTLS] = known.sort((a, b) => b.revision - a.revision);
    this.adopt(newest);
  }

  /** A follower gets the policy from the leader, because the HSMs that it reaches may be behind. */
  adopt(newest: MtlsPolicy): void {
    if (JSON.stringify(newest) === JSON.stringify(this.#policy)) return;
    this.#policy = newest;
    // of a chain, this parses the first certificate: the CA that was registered
    this.#authorities = newest.anchors.map(({ certificate }) => new X509Certificate(certificate));
    this.#verdicts = new WeakMap();
    for (const listener of this.#listeners) listener();
  }
}
