import { pause, deadlineIn } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { FaultRules, type FaultRule } from '../core/faults/fault-rules.js';
import { LIMITS } from '../core/limits.js';
import { requireOperation, type STEPS } from '../protocol/fault-names.js';
import type { PlacedFault } from '../protocol/keyspan/operator.js';
import type { Member } from './records/member.js';

/** The process that a fault targets: an HSM's id, `next` for the next HSM process, or `daemon`. */
export type FaultTarget = string;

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

  /** Also lists the faults that are used up. */
  async list(): Promise<PlacedFault[]> {
    const own = this.#own.listAll().map((fault) => ({ ...fault, hsm: 'daemon' }));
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
    const next = this.#next.list().map(({ id: _id, seen: _seen, fired: _fired, ...rule }) => rule);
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

/** Lists an HSM's faults, or none if the HSM does not respond, which a fault may cause. */
async function fetchFaults({ id, channel }: Member): Promise<PlacedFault[]> {
  const deadline = deadlineIn(LIMITS.status_timeout_ms);
  const answer = channel?.request({ operation: 'fault-list', fields: {}, deadline });
  const { faults } = (await answer?.catch(() => undefined)) ?? { faults: [] };
  return faults.map((fault) => ({ ...fault, hsm: id }));
}
