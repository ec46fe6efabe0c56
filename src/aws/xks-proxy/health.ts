import { randomBytes } from 'node:crypto';
import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import type { Member } from '../../cluster/records/member.js';
import type { Call } from '../../core/call.js';
import { equalConstantTime } from '../../core/bytes.js';
import { monotonic } from '../../core/clock.js';
import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError, type ErrorCode } from '../../core/errors.js';
import { newHsmKeyId, newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { CKM } from '../../core/pkcs11.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { XksResponses } from '../../protocol/xks/responses.js';

type Health = XksResponses['GetHealthStatus'];
type HsmHealth = Health['ekmFleetDetails'][number]['healthStatus'];

interface Result {
  readonly health: Promise<Health>;
  readonly at: number;
  readonly session: ClusterSession;
  /** the HSMs and their states at that time */
  readonly states: string;
}

/**
 * Checks the health of the HSMs as one crypto-user. Each HSM generates a session key, encrypts and
 * decrypts with it, and discards it.
 */
export class HealthCheck {
  readonly #members: () => readonly Member[];
  readonly #version: string;
  readonly #log: Logger;
  #latest: Result | undefined;

  constructor(options: {
    readonly members: () => readonly Member[];
    /** Keyspan's version */
    readonly version: string;
    readonly log: Logger;
  }) {
    this.#members = options.members;
    this.#version = options.version;
    this.#log = options.log;
  }

  /** The health, at most `xks_health_age_ms` old, and newer than any HSM's change of state. */
  health(session: ClusterSession): Promise<Health> {
    const { xks_health_age_ms: age } = LIMITS;
    const states = this.#members()
      .map(({ id, supervisor }) => `${id} ${supervisor.state}`)
      .join();
    const latest = this.#latest;
    const isSame = latest?.states === states && latest.session === session;
    if (isSame && monotonic() - latest.at <= age) return latest.health;
    this.#latest = { health: this.#check(session), at: monotonic(), session, states };
    return this.#latest.health;
  }

  async #check(session: ClusterSession): Promise<Health> {
    const rows = await Promise.all(
      this.#members().map(async (member) => ({
        id: member.id,
        model: 'SoftHSM2',
        healthStatus: await this.#checkMember(session, member),
      })),
    );
    const [best, worst] = [rows.filter(isUsable), rows.filter((row) => !isUsable(row))];
    return {
      xksProxyFleetSize: 1,
      xksProxyVendor: 'Keyspan',
      xksProxyModel: `Keyspan ${this.#version}`,
      ekmVendor: 'Keyspan',
      // the response cannot list all HSMs of a large cluster, so usable ones come first
      ekmFleetDetails: [...best, ...worst].slice(0, XKS_BOUNDS.managers),
    };
  }

  async #checkMember(session: ClusterSession, member: Member): Promise<HsmHealth> {
    if (!member.channel) return 'UNAVAILABLE';
    const call = { requestId: newRequestId(), deadline: deadlineIn(LIMITS.xks_health_timeout_ms) };
    try {
      await testKey(session, member, call);
      return member.supervisor.isLate ? 'DEGRADED' : 'ACTIVE';
    } catch (error) {
      const isSlow = isKeyspanError(error) && SLOW.has(error.code);
      const { requestId } = call;
      if (!isSlow)
        this.#log.warn({ err: error, hsm: member.id, requestId }, 'a health check failed');
      return isSlow ? 'DEGRADED' : 'UNAVAILABLE';
    }
  }
}

/** Errors that mean the HSM works, but slowly. */
const SLOW: ReadonlySet<string> = new Set<ErrorCode>([
  'HsmBusy',
  'HsmDeadlineExceeded',
  'KeyspanDeadlineExceeded',
]);

const isUsable = ({ healthStatus }: { readonly healthStatus: HsmHealth }): boolean =>
  healthStatus !== 'UNAVAILABLE';

/** @throws Error when the HSM does not decrypt what it encrypted */
async function testKey(session: ClusterSession, { id: hsm }: Member, call: Call): Promise<void> {
  const keyId = newHsmKeyId();
  // from a range that is never assigned to real keys
  const reference = `0xf${keyId.slice(0, 15)}`;
  const given = { encrypt: true, decrypt: true };
  const key = { keyId, reference, label: 'health check', given };
  const spec = { type: 'aes', length: 32 } as const;
  await session.runOn(hsm, 'key-generate', { key, spec, isSession: true }, call);
  try {
    const [data, iv] = [randomBytes(16), randomBytes(12)];
    const mechanism = { type: CKM.AES_GCM, iv, tagBits: 128 };
    const work = { keyId, mechanism };
    const sealed = await session.runOn(
      hsm,
      'p11-cipher',
      { ...work, direction: 'encrypt', data },
      call,
    );
    const opened = await session.runOn(
      hsm,
      'p11-cipher',
      { ...work, direction: 'decrypt', data: sealed.data },
      call,
    );
    if (!equalConstantTime(opened.data, data))
      throw new Error('the HSM returned the wrong plaintext');
  } finally {
    session.runOn(hsm, 'key-drop', { keyId }, call).catch(() => undefined);
  }
}
