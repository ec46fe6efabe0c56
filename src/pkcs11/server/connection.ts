import type { Duplex } from 'node:stream';
import {
  CALLS_WITHOUT_SESSION,
  findOperation,
  MANAGEMENT,
  OPERATION_KINDS,
  P11_CALLS,
  type P11CallName,
  type P11Values,
} from '../../protocol/p11/calls.js';
import {
  readCutRequest,
  readRequest,
  writeError,
  writeReply,
  type P11Request,
} from '../../protocol/p11/codec.js';
import {
  isOverLimit,
  isQuiet,
  P11FrameReader,
  readProgram,
  UNANSWERED_OPTION,
  type P11Frame,
} from '../../protocol/p11/frames.js';
import { readCallNotes } from '../../protocol/p11/call-notes.js';
import {
  P11_DIALECT,
  P11_HAS_3_2,
  P11_STRICT_DIALECT,
  P11WireError,
  type P11Version,
} from '../../protocol/p11/wire.js';
import { monotonic } from '../../core/clock.js';
import { newRequestId } from '../../core/ids.js';
import { CKR, ckrName } from '../../core/pkcs11.js';
import { LIMITS } from '../../core/limits.js';
import { afterArrivalGrace, type Occupant } from '../../core/network/connection-room.js';
import { StallTimer } from '../../core/tasks/stall-timer.js';
import type { TurnScheduler } from '../../core/tasks/turn-scheduler.js';
import { ResumableStream } from '../../core/streams/resumable-stream.js';
import type { TokenSession } from '../softhsm/token-client.js';
import type { TokenCall } from '../softhsm/token-session.js';
import { Application, type ObservedRequest, type P11Options } from './application.js';
import { CallFlow } from './call-flow.js';
import {
  CHANGES_LOGIN,
  findHandler,
  LIBRARY_CALLS,
  READS_OBJECTS,
  type AnyHandler,
} from './call-table.js';
import { P11Failure, blameEndedLogin, blameLostLogin, fail, returnValue } from './failure.js';
import { isJce, requireUser } from './calls/handlers.js';
import { JCE_CALLS } from './calls/jce-calls.js';
import { InjectedFaults } from './injected-faults.js';
import { explainToJce } from './jce-reason.js';
import type { LargeFrames } from './large-frames.js';
import type { P11Session } from './session.js';

const VERSION_MAX = 2;
const UNDECODABLE = "p11-kit's protocol cannot carry this mechanism; use Keyspan's module";
const TOO_LARGE = `one call carries at most ${LIMITS.p11_body_max_bytes >> 20} MiB each way`;
const TOO_MANY = `${LIMITS.p11_connections_max} applications are connected, which is the limit`;

export interface ConnectionOptions extends P11Options {
  readonly largeFrames: LargeFrames;
  readonly turns: TurnScheduler;
  /** whether the credentials with which a remote application connected are no longer valid */
  readonly isRevoked?: (() => boolean) | undefined;
}

/**
 * One p11-kit RPC connection, which represents one PKCS #11 application. Calls on the same session
 * run in order. Calls on different sessions run concurrently, and their responses are sent as they
 * finish.
 */
export class P11Connection implements Occupant {
  readonly #stream: Duplex;
  readonly #options: ConnectionOptions;
  readonly #reader = new P11FrameReader({ cutsUpTo: LIMITS.p11_refused_body_max_bytes });
  #application: Application | undefined;
  #faults: InjectedFaults | undefined;
  /** the codes of requests that get a response only if they fail */
  readonly #quiet = new Set<number>();
  readonly #stall: StallTimer;
  readonly #flow: CallFlow;
  #isEnded = false;
  /** when it will count as idle, unless the client sends more */
  #silentFromMs = afterArrivalGrace();
  readonly #onTurn = (): void => this.#flow.pace();

  constructor(stream: Duplex, options: ConnectionOptions) {
    this.#stream = stream;
    this.#options = options;
    this.#flow = new CallFlow({
      stream,
      turns: options.turns,
      isWaiting: () => options.largeFrames.isWaiting(this.#onTurn),
      end: () => this.end(),
    });
    this.#stall = new StallTimer({
      onStall: () => this.end(),
      // a client that has stopped reading must not keep others from their turn
      isPaused: () =>
        stream.isPaused() && !(this.#flow.isBlocked && options.largeFrames.hasTurn(this.#onTurn)),
      // the rest of a frame may come through another ENI, until the application gives up
      timeoutMs: stream instanceof ResumableStream ? LIMITS.p11_module_timeout_ms : undefined,
    });
    // modules send their version as soon as they connect
    if (options.isLocal || options.peer !== undefined) this.#stall.start();
    stream.on('data', (chunk: Buffer) => this.#receive(chunk));
    stream.on('error', () => this.end());
    stream.once('end', () => this.#flow.finish());
    stream.once('close', () => this.end());
    stream.resume();
  }

  /** undefined until the client has sent its version */
  get application(): Application | undefined {
    return this.#application;
  }

  /**
   * Only a connection that loses nothing can be idle: one without an application, or one from the
   * TCP port, where the module reconnects by itself but could not bring back a login or a session.
   */
  get idleFromMs(): number | undefined {
    const { isLocal, peer } = this.#options;
    const isOnPort = peer !== undefined;
    const canLeave = this.#application
      ? isOnPort && !this.#application.hasState
      : isOnPort || isLocal;
    return canLeave && !this.#flow.hasCalls ? this.#silentFromMs : undefined;
  }

  /** Whether the application has sessions on a cluster that it can no longer see. */
  hasLostSlot(): boolean {
    const visible = new Set(this.#options.slots().map(({ id }) => id));
    const sessions = this.#application?.sessions.values() ?? [];
    return [...sessions].some(({ slot }) => !visible.has(slot));
  }

  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#stall.stop();
    this.#flow.stop();
    this.#options.largeFrames.leave(this.#onTurn);
    this.#application?.end();
    this.#stream.destroy();
  }

  #receive(chunk: Buffer): void {
    if (this.#options.isRevoked?.()) return this.end();
    if (!this.#application && chunk[0] === P11_HAS_3_2) return this.#answerHas32();
    this.#silentFromMs = afterArrivalGrace();
    try {
      const rest = this.#application ? chunk : this.#greet(chunk);
      const frames = this.#reader.push(rest);
      this.#stall.received(chunk.length, {
        frames: frames.length,
        isPartial: this.#reader.partial,
      });
      this.#takeTurns(frames);
      this.#flow.receive(frames, this.#tryTake);
    } catch (error) {
      this.#fail(error);
    }
  }

  readonly #tryTake = (frame: P11Frame): void => {
    try {
      this.#take(frame);
    } catch (error) {
      this.#fail(error);
    }
  };

  #fail(error: unknown): void {
    if (!(error instanceof P11WireError)) {
      this.#options.log.error({ err: error }, 'a PKCS #11 connection failed');
    }
    this.end();
  }

  /** Each large frame needs a turn of its own. */
  #takeTurns(finished: readonly P11Frame[]): void {
    const { largeFrames } = this.#options;
    if (finished.length > 0) largeFrames.leave(this.#onTurn);
    if (this.#isEnded || this.#reader.expectedBytes <= LIMITS.p11_large_frame_bytes) return;
    largeFrames.enter(this.#onTurn);
    this.#flow.pace();
  }

  /** The module has not been initialized yet, so this is no application. */
  #answerHas32(): void {
    this.#stream.removeAllListeners('data');
    this.#stream.write(Buffer.of(Number(this.#options.profile === 'pkcs11')));
    this.#stall.start();
  }

  /**
   * Negotiates the protocol version: Keyspan's dialect if the client offers it, and otherwise the
   * lower of the two versions.
   */
  #greet(chunk: Buffer): Buffer {
    const [offer = 0] = chunk;
    const version = (offer === P11_DIALECT ? offer : Math.min(offer, VERSION_MAX)) as P11Version;
    this.#application = new Application(this.#options, version);
    const { faults } = this.#options;
    this.#faults = faults && new InjectedFaults(faults, this.#application);
    const isStrict = version === P11_DIALECT && this.#application.tokens !== undefined;
    this.#stream.write(Buffer.of(isStrict ? P11_STRICT_DIALECT : version));
    return chunk.subarray(1);
  }

  #take(frame: P11Frame): void {
    // the call may have waited for its turn
    if (this.#isEnded || this.#options.isRevoked?.()) return this.end();
    const application = this.#application as Application;
    const { version } = application;
    const { code, body, isCut } = frame;
    const isHeldInit = version === P11_DIALECT && isQuiet(frame);
    const request = {
      ...(isCut ? readCutRequest(body) : readRequest(body, version)),
      body,
      isCut,
      wasUnanswered: isHeldInit && frame.options[0] === UNANSWERED_OPTION,
      notes: version === P11_DIALECT ? readCallNotes(frame) : 0,
      hsmCall: undefined,
    };
    if (isHeldInit) this.#quiet.add(code);
    if (request.call === 'C_Initialize') application.program ??= readProgram(frame);
    const session = this.#findSession(request) ?? this.#findTokenSession(request);
    const running = session?.tail
      ? this.#flow.runAfter(session.tail, () => this.#run(code, request))
      : this.#run(code, request);
    if (running) this.#flow.track(running, session, frame.body.length);
  }

  #findSession({ call, args }: P11Request): P11Session | undefined {
    if (call === undefined || CALLS_WITHOUT_SESSION.has(call)) return undefined;
    const [handle] = args;
    return typeof handle === 'number' ? this.#application?.sessions.get(handle) : undefined;
  }

  #findTokenSession({ call, args }: P11Request): TokenSession | undefined {
    if (call === undefined || CALLS_WITHOUT_SESSION.has(call)) return undefined;
    return this.#application?.tokens?.sessions.get(args[0] as number);
  }

  /** @returns undefined if the response was sent synchronously */
  #run(code: number, request: ObservedRequest): Promise<void> | undefined {
    const { call } = request;
    if (this.#isEnded) return undefined;
    try {
      // the module has answered a held Init already, so it is too late for a fault; Java waits
      const values =
        this.#faults?.concerns(call) &&
        (!this.#quiet.has(code) || isJce(this.#application as Application))
          ? this.#faults.perform(request, {
              work: () => this.#perform(request),
              explain: (cause) => this.#explain(request, cause),
            })
          : this.#perform(request);
      if (!(values instanceof Promise)) {
        this.#answer(code, request, values);
        return undefined;
      }
      if (MANAGEMENT.has(call as P11CallName)) this.#audit(request, values);
      return values
        .then((all: unknown) => this.#answer(code, request, all))
        .catch((error: unknown) => this.#refuse(code, request, error));
    } catch (error) {
      this.#refuse(code, request, error);
      return undefined;
    }
  }

  /** Audits a call, whether it succeeds or not. */
  #audit(request: ObservedRequest, values: Promise<unknown>): void {
    const begin = monotonic();
    const view = this.#findSession(request)?.view;
    const client = this.#findTokenSession(request)?.client;
    // replaced if the call has yet to get its turn
    request.username ??= view?.username;
    const record = (code?: string): void =>
      this.#options.events.requestEvent({
        requestId: newRequestId(),
        door: 'pkcs11',
        principal: client?.login.principal ?? request.username ?? 'nobody',
        action: request.call ?? 'Unknown',
        resource: view?.cluster.id ?? client?.partition.serial,
        code,
        latencyMs: monotonic() - begin,
      });
    values.then(
      () => record(),
      (error: unknown) => record(ckrName(returnValue(error) ?? CKR.GENERAL_ERROR)),
    );
  }

  #perform(request: ObservedRequest): unknown {
    const { call, refusal } = request;
    const application = this.#application as Application;
    if (this.#options.isSurplus) throw fail('DEVICE_MEMORY', TOO_MANY);
    if (!application.isInitialized && call !== 'C_Initialize') {
      throw fail('CRYPTOKI_NOT_INITIALIZED');
    }
    if (request.isCut) return this.#refuseCut(request);
    application.dropEndedLogins();
    if (
      call === 'C_DirectUse' &&
      (this.#options.observer.needsEveryCall || this.#faults?.needsEveryCall)
    ) {
      throw fail('FUNCTION_REJECTED');
    }
    const isUnsupported = call === undefined || P11_CALLS[call].since > application.version;
    const { tokens } = application;
    if (tokens && !isUnsupported && !LIBRARY_CALLS.has(call)) {
      if (refusal !== undefined) throw new P11Failure(refusal, UNDECODABLE);
      return tokens.perform(request as ObservedRequest & TokenCall);
    }
    const { profile } = this.#options;
    const handler = isUnsupported ? undefined : this.#findHandler(call);
    if (!handler) {
      throw fail('FUNCTION_NOT_SUPPORTED', `the ${profile} profile does not have this function`);
    }
    if (refusal !== undefined) throw new P11Failure(refusal, UNDECODABLE);
    const view = this.#findSession(request)?.view;
    if (!view || CHANGES_LOGIN.has(call as P11CallName)) return this.#start(handler, request);
    return view.order.run(() => {
      request.username = this.#findSession(request)?.view.username;
      return this.#refreshAndStart(handler, request);
    });
  }

  #refreshAndStart(handler: AnyHandler, request: ObservedRequest): unknown {
    const application = this.#application as Application;
    const readsObjects = READS_OBJECTS.has(request.call as P11CallName);
    const session = readsObjects ? this.#findSession(request) : undefined;
    // the JCE provider sees no key without a login, not even a public one
    if (session && isJce(application)) requireUser(session.view);
    const refreshing = session?.view.refresh(application.call());
    if (!refreshing) return this.#start(handler, request);
    return refreshing.then(() => {
      if (session?.view.isDetached) request.detachedSession = session;
      return this.#start(handler, request);
    });
  }

  #findHandler(call: P11CallName): AnyHandler | undefined {
    const own = isJce(this.#application as Application) ? JCE_CALLS[call] : undefined;
    return (own as AnyHandler | undefined) ?? findHandler(call, this.#options.profile);
  }

  /** Like any other failed step, one with too much data ends its operation. */
  async #refuseCut(request: ObservedRequest): Promise<never> {
    const session = this.#findSession(request);
    const call = findOperation(request.id);
    if (call) session?.end(OPERATION_KINDS[call]);
    const tokenSession = this.#findTokenSession(request);
    await tokenSession?.client.endOperation(tokenSession, request.id);
    throw fail('DATA_LEN_RANGE', TOO_LARGE);
  }

  #start(handler: AnyHandler, request: ObservedRequest): unknown {
    const application = this.#application as Application;
    application.starting = request;
    if (isJce(application)) {
      const session = request.detachedSession ?? this.#findSession(request);
      request.hasStarted = Boolean(session?.view.user);
    }
    try {
      return handler(application, request.args);
    } finally {
      application.starting = undefined;
    }
  }

  #answer(code: number, request: ObservedRequest, given: unknown): void {
    const application = this.#application as Application;
    const values = given as P11Values<P11CallName>;
    if (!this.#quiet.delete(code)) {
      const reply = writeReply(code, request.call as P11CallName, values, application.version);
      if (isOverLimit(reply)) throw fail('DEVICE_MEMORY', TOO_LARGE);
      this.#flow.send(reply);
    }
    this.#options.observer.observe(application, request, { values });
  }

  /** Returns the error that the application gets. */
  #explain(request: ObservedRequest, cause: unknown): unknown {
    const view = this.#findSession(request)?.view;
    if (view?.hasEndedLogin) return blameEndedLogin(cause);
    const hasLostLogin = view?.hasLostLogin ?? this.#findTokenSession(request)?.client.login.isLost;
    return hasLostLogin ? blameLostLogin(cause) : cause;
  }

  #refuse(code: number, request: ObservedRequest, cause: unknown): void {
    const { call } = request;
    const error = this.#explain(request, cause);
    this.#quiet.delete(code);
    const rv = returnValue(error);
    if (rv === undefined) {
      // do not log the arguments, which may contain a PIN or a key
      this.#options.log.error({ err: error, call }, 'a PKCS #11 call failed');
    }
    const isTold = isJce(this.#application as Application);
    const reason = isTold ? explainToJce(error, request) : undefined;
    this.#flow.send(writeError(code, rv ?? CKR.GENERAL_ERROR, reason));
    this.#options.observer.observe(this.#application as Application, request, { error });
  }
}
