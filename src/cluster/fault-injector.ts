import { pause, deadlineIn } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { FaultRules, type FaultRule } from '../core/faults/fault-rules.js';
import { LIMITS } from '../core/limits.js';
import { findSimilarName } from '../core/text/similar-name.js';
import { FAULT_OPERATIONS } from '../protocol/fault-names.js';
import type { PlacedFault } from '../protocol/keyspan/operator.js';
import type { Member } from './records/member.js';

/** The process that a fault targets: an HSM's id, `next` for the next HSM process, or `daemon`. */
export type FaultTarget = string;

/** The steps of the daemon's work after which faults can be injected. */
export const STEPS = [
  // creating a key; discarding copies of abandoned and deleted keys
  'create.intended',
  'create.made',
  'create.spread',
  'bury.discarded',
  // changing a key's record
  'change.prepared',
  'change.committed',
  'change.spread',
  // changing users: on the active HSMs, in the store, on the others
  'users.changed',
  'users.kept',
  'users.spread',
  // starting an HSM
  'rise.entered',
  'catch-up.examined',
  'catch-up.copied',
  // adding or removing an HSM
  'leave.proved',
  'member.committed',
  'member.adopted',
  'member.erased',
  // creating a backup
  'backup.begun',
  'backup.written',
  // managing a custom key store
  'key-store.created',
  'key-store.connecting',
  'key-store.secret',
  'key-store.opened',
  'key-store.connected',
  'key-store.disconnected',
  'key-store.deleted',
  // replicating a KMS key, and promoting a replica to primary
  'replication.prepared',
  'replication.committed',
  'primary.prepared',
  'primary.committed',
  // importing key material into a KMS key, and destroying expired material
  'import.done',
  'expiry.begun',
  'expiry.done',
  // deleting a KMS key in batches, and rotating a key
  'removal.begun',
  'removal.portion',
  'removal.done',
  'rotation.done',
  // changing a token of the `softhsm` profile
  'partition.copied',
  'partition.committed',
  // writing an S3 object or part, and ending a multipart upload
  'object.written',
  'object.committed',
  'upload.completing',
  'upload.ended',
] as const;
export type StepName = (typeof STEPS)[number];

/** A hook for injecting a fault after a step of the daemon's work. */
export type Step = (name: StepName) => Promise<void>;

/**
 * Injects faults for tests. A fault is lost when its process exits.
 */
export class FaultInjector {
  onArmed: (() => void) | undefined;
  readonly #members: () => readonly Member[];
  readonly #own = new FaultRules();
  /** the tests that have given faults to HSMs; undefined stands for all other callers */
  readonly #armedBy = new Set<number | undefined>();
  readonly #next = new FaultRules();

  constructor(members: () => readonly Member[]) {
    this.#members = members;
  }

  /** whether an HSM may have a fault; only the HSM knows when it is used up */
  get isArmed(): boolean {
    return this.#armedBy.size > 0;
  }

  /**
   * @throws KeyspanError KeyspanUsage for an unknown HSM or operation, LimitExceededException, or
   * KeyspanConnection if the HSM does not respond
   */
  async add(place: FaultTarget, rule: FaultRule): Promise<number> {
    requireOperation(place, rule.operation);
    if (place !== 'daemon') this.#armedBy.add(rule.test);
    this.onArmed?.();
    if (place !== 'next' && place !== 'daemon') return await this.#addTo(place, rule);
    const rules = place === 'next' ? this.#next : this.#own;
    if (rules.list().length >= LIMITS.faults_max) throw new KeyspanError('LimitExceededException');
    return rules.add(rule);
  }

  async #addTo(id: string, rule: FaultRule): Promise<number> {
    const member = this.#members().find((one) => one.id === id);
    const channel = member?.channel;
    if (!channel) throw new KeyspanError('KeyspanUsage', `there is no active HSM ${id}`);
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    return (await channel.request({ operation: 'fault-add', fields: { rule }, deadline })).id;
  }

  async list(): Promise<PlacedFault[]> {
    const own = this.#own.list().map((fault) => ({ ...fault, hsm: 'daemon' }));
    const next = this.#next.list().map((fault) => ({ ...fault, hsm: 'next' }));
    const asked = this.isArmed ? this.#members() : [];
    const theirs = await Promise.all(asked.map((member) => fetchFaults(member)));
    return [...own, ...next, ...theirs.flat()];
  }

  /** Removes the faults of one test, or else all. */
  async clear(test?: number): Promise<void> {
    if (test === undefined) this.#armedBy.clear();
    else this.#armedBy.delete(test);
    this.#own.clear(test);
    this.#next.clear(test);
    const deadline = deadlineIn(LIMITS.status_timeout_ms);
    const channels = this.#members().flatMap(({ channel }) => channel ?? []);
    await Promise.allSettled(
      channels.map((channel) =>
        channel.request({ operation: 'fault-clear', fields: { test }, deadline }),
      ),
    );
  }

  /** Removes one fault, if it exists. */
  async remove(place: FaultTarget, id: number): Promise<void> {
    if (place === 'daemon') return this.#own.remove(id);
    if (place === 'next') return this.#next.remove(id);
    const channel = this.#members().find((one) => one.id === place)?.channel;
    const deadline = deadlineIn(LIMITS.status_timeout_ms);
    await channel?.request({ operation: 'fault-clear', fields: { id }, deadline });
  }

  /** Takes the faults that the next HSM process starts with. */
  takeNext(): readonly FaultRule[] {
    const next = this.#next.list().map(({ id: _id, seen: _seen, ...rule }) => rule);
    this.#next.clear();
    return next;
  }

  /** Called after a step of the daemon's work. */
  async step(name: StepName): Promise<void> {
    const action = this.#own.take(name, 'after') ?? this.#own.take(name, 'before');
    if (action?.do === 'delay') await pause(action.ms);
    if (action?.do === 'error')
      throw new KeyspanError('KeyspanRefused', `injected fault: ${action.ckr}`);
    if (action?.do === 'drop') await new Promise<never>(() => undefined);
    if (action?.do === 'crash') process.kill(process.pid, 'SIGKILL');
  }
}

/** @throws KeyspanError KeyspanUsage, which lists all names only for `help` */
function requireOperation(place: FaultTarget, name: string): void {
  const isStep = place === 'daemon';
  const known: readonly string[] = isStep ? STEPS : FAULT_OPERATIONS;
  if (name === '*' || known.includes(name)) return;
  if (name === 'help') {
    throw new KeyspanError('KeyspanUsage', `--operation takes one of: ${known.join(', ')}`);
  }
  const similar = findSimilarName(name, known);
  const guess = similar === undefined ? '' : ` Did you mean ${similar}?`;
  const what = isStep ? 'a step of the daemon' : 'an operation of an HSM';
  const message = `${name} is not ${what}.${guess} --operation help lists them all.`;
  throw new KeyspanError('KeyspanUsage', message);
}

/** Lists an HSM's faults, or none if the HSM does not respond, which a fault may cause. */
async function fetchFaults({ id, channel }: Member): Promise<PlacedFault[]> {
  const deadline = deadlineIn(LIMITS.status_timeout_ms);
  const answer = channel?.request({ operation: 'fault-list', fields: {}, deadline });
  const { faults } = (await answer?.catch(() => undefined)) ?? { faults: [] };
  return faults.map((fault) => ({ ...fault, hsm: id }));
}
