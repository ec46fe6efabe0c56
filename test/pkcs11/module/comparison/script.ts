import { DANGLING, handle, newHandle, number, type Argument, type Handle } from './arguments.js';
import type { Random } from './random.js';

export interface Call {
  readonly name: string;
  /** the line for interpreter.c */
  readonly line: string;
  readonly hasDanglingPointer: boolean;
  /** this call or an earlier one of its scenario has a wrong argument */
  readonly followsMistake: boolean;
  /** it decrypts with CKM_RSA_PKCS after a mistake */
  mayHaveBadPadding?: boolean;
  /** the mechanism that has worked if this call succeeds */
  proves?: number | undefined;
  /** removes from the results what may differ */
  mask?: (results: string) => string;
}

export const READ_ONLY = 4;
export const READ_WRITE = 6;
/** how many calls get a wrong argument */
const WRONG_PERCENT = 6;
/** A dangling pointer ends the comparison of its script, so it comes late. */
const DANGLING_AFTER_CALLS = 1_000;

/** The calls of one application, which are written before any of them is made. */
export class Script {
  readonly calls: Call[] = [];
  readonly random: Random;
  /** all objects go on the token, so that they survive the loss of an HSM */
  readonly isDurable: boolean;
  /** the objects so far whose values are the same in both modules */
  objects: Handle[] = [];
  readonly slot: Handle;
  readonly otherSlot: Handle;
  readonly freeSlot: Handle;
  /** stays open between scenarios, and so keeps the login */
  readonly mainSession: Handle;
  session: Handle;
  #handles = 0;
  #isCareful = false;
  #hasWrongCall = false;

  constructor(random: Random, options: { isDurable: boolean }) {
    this.random = random;
    this.isDurable = options.isDurable;
    this.slot = this.newHandle();
    this.otherSlot = this.newHandle();
    this.freeSlot = this.newHandle();
    this.session = this.mainSession = this.newHandle();
  }

  /** whether the calls that are being added should be valid */
  get isCareful(): boolean {
    return this.#isCareful;
  }

  newHandle(): Handle {
    return ++this.#handles;
  }

  /** Adds a call, now and then with one wrong argument. */
  call(name: string, ...args: Argument[]): Call {
    const texts = args.map(({ text }) => text);
    if (!this.#isCareful && args.length > 0 && this.random.chance(WRONG_PERCENT)) {
      // the first argument is a session or a slot, which has few ways to be wrong
      const at = Math.max(this.random.below(args.length), this.random.below(args.length));
      const wrong = args[at]?.wrong?.(this.random);
      const isTooEarly = wrong?.includes(DANGLING) && this.calls.length < DANGLING_AFTER_CALLS;
      if (wrong !== undefined && !isTooEarly) texts[at] = wrong;
      this.#hasWrongCall = true;
    }
    const line = [name, ...texts].join(' ');
    const hasDanglingPointer = line.includes(DANGLING);
    const call = {
      name,
      line: line.replaceAll(DANGLING, ''),
      hasDanglingPointer,
      followsMistake: this.#hasWrongCall,
    };
    this.calls.push(call);
    return call;
  }

  /** Adds a call in the current session. */
  inSession(name: string, ...args: Argument[]): Call {
    return this.call(name, handle(this.session), ...args);
  }

  /** Notes that a call completes a mechanism's work, unless a wrong argument came before it. */
  proves(mechanism: number, call: Call): void {
    if (!call.followsMistake) call.proves = mechanism;
  }

  /** Marks the rest of the scenario as following a wrong argument. */
  noteMistake(): void {
    this.#hasWrongCall = true;
  }

  /** Adds calls without wrong arguments. */
  carefully<T>(write: () => T): T {
    const before = this.#isCareful;
    this.#isCareful = true;
    const written = write();
    this.#isCareful = before;
    return written;
  }

  openSession(flags = READ_WRITE, slot = this.slot, session = this.newHandle()): Handle {
    const args = [number(flags, 0, 2, 0x16), number(0), number(0), newHandle(session)];
    this.call('C_OpenSession', handle(slot), ...args);
    return session;
  }

  /** Adds a scenario in a session of its own, whose end also ends its operation and objects. */
  play(scenario: (script: Script) => void): void {
    const flags = this.isDurable || this.random.chance(90) ? READ_WRITE : READ_ONLY;
    const session = this.carefully(() => this.openSession(flags));
    this.session = session;
    this.#hasWrongCall = false;
    scenario(this);
    this.carefully(() => this.call('C_CloseSession', handle(session)));
    this.session = this.mainSession;
  }
}
