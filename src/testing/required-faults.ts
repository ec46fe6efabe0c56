// A test whose fault has never fired has not tested the failure that it was written for.
import { KeyspanError } from '../core/errors.js';
import { APPLICATION } from '../core/faults/application-faults.js';
import type { Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { listOuterCommands } from '../home/run-state/run-folder.js';
import { callOperator } from '../installation/operator-client.js';
import type { OperatorResults } from '../protocol/keyspan/operator.js';
import type { HsmChange } from './test-hsm.js';

type Fault = OperatorResults['FaultList']['faults'][number];

const REMEDY = 'If the test may pass without a fault, mark that fault as optional.';

/** The faults that must fire before one test ends. */
export class RequiredFaults {
  readonly #home: Home;
  readonly #test: { readonly id: number; readonly name: string };
  #hasAny = false;
  /** those that had not fired when the test ended their HSM's process */
  #lost: Fault[] = [];
  /** those that had not fired when the test paused their HSM, by its id */
  readonly #paused = new Map<string, Fault[]>();

  constructor(home: Home, test: { readonly id: number; readonly name: string }) {
    this.#home = home;
    this.#test = test;
  }

  noteAdded(): void {
    this.#hasAny = true;
  }

  noteCleared(): void {
    this.#hasAny = false;
    this.#lost = [];
    this.#paused.clear();
  }

  /** Remembers an HSM's faults before it goes down, because only a running HSM lists them. */
  async noteChange({ id, action }: HsmChange): Promise<void> {
    const paused = this.#paused.get(id);
    this.#paused.delete(id);
    if (action === 'HsmStart') return;
    const idle = paused ?? (await this.#listIdle()).filter(({ hsm }) => hsm === id);
    if (action === 'HsmPause') this.#paused.set(id, idle);
    else this.#lost.push(...idle);
  }

  /** @throws KeyspanError KeyspanFaultNotFired */
  async requireFired(): Promise<void> {
    if (!this.#hasAny || isDrillInjecting()) return;
    const unlisted = [this.#lost, ...this.#paused.values()].flat();
    const idle = [...(await this.#listIdle()), ...unlisted];
    if (idle.length === 0) return;
    const lines = idle.map((fault) => describeIdle(fault, this.#test.name));
    throw new KeyspanError('KeyspanFaultNotFired', [...lines, REMEDY].join('\n'));
  }

  async #listIdle(): Promise<Fault[]> {
    if (!this.#hasAny) return [];
    const { faults } = await callOperator(this.#home, 'FaultList');
    return faults.filter(
      ({ test, isOptional, fired }) => test === this.#test.id && !isOptional && fired === 0,
    );
  }
}

/** A drill's failure may take a fault's call, or prevent it. Its normal run judges the faults. */
const isDrillInjecting = (): boolean => listOuterCommands().some(({ plan }) => plan.drill?.failure);

function describeIdle(fault: Fault, test: string): string {
  const place = fault.hsm === APPLICATION ? '' : line` (hsm: ${fault.hsm})`;
  const subject = line`The fault for ${fault.operation}${place} in ${test}`;
  return `${subject} never fired. ${explainIdle(fault)}.`;
}

function explainIdle({ hsm, seen, nth }: Fault): string {
  if (seen === 0) return hsm === APPLICATION ? 'Keyspan saw no such call' : 'It saw no such call';
  if (seen < nth) return `It was due only for call ${nth}`;
  return 'An earlier fault took its calls';
}
