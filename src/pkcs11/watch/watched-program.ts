import { basename } from 'node:path';
import type { Events } from '../../audit/events.js';
import type { Member } from '../../cluster/records/member.js';
import type { ApplicationFaults } from '../../core/faults/application-faults.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKR, ckrName, CKU } from '../../core/pkcs11.js';
import type { WatchedLibrary } from '../../core/pkcs11-libraries/watched-library.js';
import type { ConnectedApplication } from '../../protocol/console/application-views.js';
import { readAttributes, type P11Attribute } from '../../protocol/p11/attributes.js';
import { callNamed, MANAGEMENT, type P11CallName } from '../../protocol/p11/calls.js';
import { readText, type P11Request } from '../../protocol/p11/codec.js';
import { describeProgram, type P11Frame, type Program } from '../../protocol/p11/frames.js';
import {
  hasResults,
  readCall,
  readRecord,
  readTokens,
  type CallRecord,
  type WatchedToken,
} from '../../protocol/p11/watch-records.js';
import {
  DIRECTORY,
  explainDirectory,
  MESSAGE,
  type TokenDirectory,
} from '../../protocol/p11/watch.js';
import { P11Reader, P11WireError } from '../../protocol/p11/wire.js';
import {
  newApplicationId,
  type Attributes,
  type ObservedApplication,
  type SessionState,
  type SoftHsmView,
} from '../observed-application.js';
import { blameLostLogin, P11Failure } from '../server/failure.js';
import { isExempt } from '../server/injected-errors.js';
import { explainReturnValue } from '../trace/general-reasons.js';
import type { Tracer } from '../trace/tracer.js';
import { AssignedHsm } from './assigned-hsm.js';
import type { WatchedLife } from './lives.js';
import { describeAsked, Question, type AskedCall } from './question.js';

export interface ProgramOptions {
  readonly library: WatchedLibrary;
  readonly tracer: Tracer;
  readonly events: Pick<Events, 'requestEvent'>;
  readonly faults: ApplicationFaults | undefined;
  /** see `AssignedHsm` */
  readonly members: () => readonly Member[];
}

/** The errors with which SoftHSM2 reports that it cannot read or write a file. */
const FILE_ERRORS: ReadonlySet<number> = new Set([
  CKR.GENERAL_ERROR,
  CKR.FUNCTION_FAILED,
  CKR.DEVICE_ERROR,
]);

/** The calls whose first number is a slot. */
const WITHOUT_SESSION = /^C_(?:Get(?:Slot|Token|Mechanism)|InitToken|OpenSession|CloseAll)/;

const readAsked = (reader: P11Reader): AskedCall => ({
  known: readCall(reader),
  session: reader.u64(),
  isLengthQuery: !!reader.u8(),
});

/** One connection of a program that calls its own library. */
export class WatchedProgram implements ObservedApplication, SoftHsmView, Disposable {
  readonly id = newApplicationId();
  readonly options = { profile: 'softhsm' } as const;
  readonly softHsm = this;
  readonly program: Program | undefined;
  readonly life: WatchedLife;
  pytestVariable: string | undefined;
  readonly #parts: ProgramOptions;
  readonly #send: (answer: Buffer) => void;
  readonly #connectedMs = Date.now();
  readonly #hsm: AssignedHsm;
  readonly #objects = new BoundedMap<readonly P11Attribute[]>(LIMITS.p11_check_keys_max);
  /** kept until the call's record arrives */
  readonly #questions = new BoundedMap<Question>(LIMITS.watch_questions_max);
  #tokens = new Map<number, WatchedToken>();
  #directory: TokenDirectory | undefined;
  /** the call that is being observed */
  #record: CallRecord | undefined;

  constructor(
    { program, life }: Pick<WatchedProgram, 'program' | 'life'>,
    parts: ProgramOptions,
    send: (answer: Buffer) => void,
  ) {
    this.program = program;
    this.life = life;
    this.#parts = parts;
    this.#send = send;
    this.#hsm = new AssignedHsm(parts.members);
  }

  /** @throws P11WireError */
  take({ code, body }: P11Frame): void {
    const reader = new P11Reader(body);
    switch (code) {
      case MESSAGE.RECORD:
        return this.#observe(readRecord(reader));
      case MESSAGE.OBJECT: {
        const handle = String(reader.u64());
        // the module remembers fewer objects, so the oldest here is one that it has forgotten
        this.#objects.delete(handle);
        return void this.#objects.set(handle, readAttributes(reader));
      }
      case MESSAGE.TEST:
        return void (this.pytestVariable = readText(reader));
      case MESSAGE.TOKENS:
        return void (this.#tokens = readTokens(reader));
      case MESSAGE.DIRECTORY:
        this.#directory = { state: reader.u8(), path: readText(reader).slice(0, 4_096) };
        return this.#parts.tracer.noteDirectory(this.#directory);
      case MESSAGE.BEFORE:
        return this.#ask(reader);
      case MESSAGE.AFTER: {
        const [number, rv] = [reader.u32(), reader.u64()];
        const question = this.#questions.get(String(number));
        // the call may have begun under an earlier daemon
        return question ? question.resume(rv) : this.#answer(number, CKR.OK, 0);
      }
      default:
        throw new P11WireError(`an unknown message ${code}`);
    }
  }

  findSession(): SessionState | undefined {
    const token = this.#token;
    if (!token) return undefined;
    const { fork, ownLogins } = this.life;
    const lacksOwnLogin = fork !== undefined && !ownLogins.has(this.#record?.slot ?? -1);
    const { label, serial, user } = token;
    return { label, serial, user, lacksOwnLogin, hsm: this.#hsm.id };
  }

  get isOtherLibrary(): boolean {
    return !this.#parts.library.isSoftHsm;
  }

  get sessionCount(): number {
    return [...this.#tokens.values()].reduce((sum, { sessions }) => sum + sessions, 0);
  }

  findInit(): P11Request | undefined {
    return this.#record?.failure?.init;
  }

  readObject(_session: number, handle: number): Attributes {
    const attributes = this.#objects.get(String(handle));
    return attributes?.length ? attributes : undefined;
  }

  async readMechanismFlags(): Promise<number | undefined> {
    return this.#record?.failure?.mechanismFlags;
  }

  describe(): ConnectedApplication {
    const directory = this.#directory;
    const inUse = [...this.#tokens.values()].filter(({ sessions }) => sessions > 0);
    return {
      application: this.id,
      ...describeProgram(this.program),
      library: `${this.isOtherLibrary ? basename(this.#parts.library.path) : 'SoftHSM2'}, watched`,
      isLocal: true,
      connectedMs: this.#connectedMs,
      directory: directory?.state === DIRECTORY.NO_CONFIGURATION ? undefined : directory?.path,
      tokens: inUse.map(({ label, sessions, user }) => ({
        label,
        sessions,
        login: user === undefined ? undefined : user === CKU.SO ? 'security officer' : 'user',
      })),
    };
  }

  [Symbol.dispose](): void {
    for (const question of this.#questions.values()) question.abandon();
    this.#hsm[Symbol.dispose]();
  }

  get #token(): WatchedToken | undefined {
    const { request, slot = -1 } = this.#record ?? {};
    return this.#tokens.get(request?.call === 'C_OpenSession' ? (request.args[0] as number) : slot);
  }

  #ask(reader: P11Reader): void {
    const number = reader.u32();
    const asked = readAsked(reader);
    const answer = (rv: number, losses: number): void => this.#answer(number, rv, losses);
    const asker = { application: this, hsm: this.#hsm, faults: this.#parts.faults, answer };
    this.#questions.set(String(number), new Question(asked, asker));
  }

  /** A drill counts every call, but lets only those ask that it may fail. */
  #countForDrill({ request: { call: name, args }, rv }: CallRecord): void {
    const drill = this.#parts.faults?.drill;
    if (!drill || name === undefined || isExempt(name)) return;
    const known = callNamed(name);
    const [first] = args;
    const session = typeof first === 'number' && !WITHOUT_SESSION.test(name) ? first : 0;
    const asked = { known, session, isLengthQuery: args.at(-1) === 'none' };
    const call = describeAsked(asked, { application: this, hsm: this.#hsm });
    drill.noteUnasked(call, hasResults(known, rv) ? undefined : ckrName(rv));
  }

  #answer(...numbers: [question: number, rv: number, losses: number]): void {
    const answer = Buffer.allocUnsafe(4 * numbers.length);
    for (const [at, number] of numbers.entries()) answer.writeUInt32BE(number, 4 * at);
    this.#send(answer);
  }

  #observe(record: CallRecord): void {
    const { request, rv, values, notes } = record;
    const question = record.question ? this.#questions.get(String(record.question)) : undefined;
    if (question) this.#questions.delete(String(record.question));
    else this.#countForDrill(record);
    this.#record = record;
    this.life.records += 1;
    // SoftHSM2 tells a child that it is logged in already
    const isLogin = request.call?.startsWith('C_Login') && request.args[1] !== CKU.CONTEXT_SPECIFIC;
    if (isLogin && (values || rv === CKR.USER_ALREADY_LOGGED_IN))
      this.life.ownLogins.add(record.slot);
    const result = values ? { values } : { error: question?.error ?? this.#explain(record) };
    const { call, id, args, refusal } = request;
    const fault = question?.fault;
    const observed = { call, id, args, refusal, rv, fault, notes, hsmCall: undefined };
    this.#parts.tracer.observe(this, observed, result);
    if (MANAGEMENT.has(call as P11CallName)) this.#audit(record);
    this.#record = undefined;
    this.pytestVariable = undefined;
  }

  #explain({ request: { call, refusal }, rv, failure }: CallRecord): unknown {
    if (failure?.blamesLogin) return blameLostLogin(new P11Failure(rv));
    const directory = FILE_ERRORS.has(rv) ? this.#directory : undefined;
    const problem = directory && explainDirectory(directory);
    if (directory && call === 'C_Initialize') {
      const isUsable = directory.state === DIRECTORY.OK || directory.state >= DIRECTORY.READ_ONLY;
      const other = `SoftHSM2 cannot use ${directory.path}, or a setting is wrong`;
      return new P11Failure(rv, isUsable ? other : problem);
    }
    if (problem && call === 'C_InitToken2') return new P11Failure(rv, problem);
    return new P11Failure(rv, refusal === undefined ? undefined : explainReturnValue(rv));
  }

  #audit({ request, rv, values }: CallRecord): void {
    const { user, serial } = this.#token ?? {};
    this.#parts.events.requestEvent({
      requestId: newRequestId(),
      door: 'pkcs11',
      principal: user === undefined ? 'nobody' : user === CKU.SO ? 'token-so' : 'token-user',
      action: request.call ?? 'Unknown',
      resource: serial,
      code: values ? undefined : ckrName(rv),
      latencyMs: 0,
    });
  }
}
