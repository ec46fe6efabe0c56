import { timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, writeFileSync } from 'node:fs';
import { createConnection, createServer, type Socket } from 'node:net';
import { dirname, join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import type { ConnectedApplication } from '../../protocol/console/application-views.js';
import { callNamed, P11_CALLS, type P11CallName } from '../../protocol/p11/calls.js';
import {
  P11FrameReader,
  readProgram,
  type P11Frame,
  type Program,
} from '../../protocol/p11/frames.js';
import { MESSAGE, WATCH, WATCH_SECRET_FILE, WATCH_VERSION } from '../../protocol/p11/watch.js';
import { readLifePoint } from '../../protocol/p11/watch-records.js';
import { P11Reader, P11WireError } from '../../protocol/p11/wire.js';
import type { RecordSource } from '../trace/tracer.js';
import { ControlFile } from './control-file.js';
import { Lives } from './lives.js';
import { nameForFaults } from './question.js';
import { WatchedProgram, type ProgramOptions } from './watched-program.js';

export interface WatcherOptions extends ProgramOptions {
  /** in a new folder that everyone may enter, and nobody else may list */
  readonly socket: string;
  readonly secret: string;
  readonly hasHsmFaults: () => boolean;
  readonly log: Logger;
}

async function passTurns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn += 1) await nextTurn();
}

/** The endpoint of the programs under `--softhsm`. It takes only records and questions. */
export class Watcher implements RecordSource, Disposable {
  readonly #options: WatcherOptions;
  #socket: string;
  readonly #control: ControlFile;
  readonly #hello: Buffer;
  readonly #server = createServer({ pauseOnConnect: true }, (socket) => this.#accept(socket));
  /** resolves once the newest connection is being read */
  #admitted = Promise.resolve();
  readonly #lives = new Lives(() => this.#options.tracer.noteUnseen(1));
  /** the connections that have not shown the secret yet, oldest first */
  readonly #strangers = new Set<Socket>();
  readonly #programs = new Map<Socket, WatchedProgram>();
  /** nothing announces that a trace or a fault has ended, and programs need a sign of life */
  readonly #timer = setInterval(() => this.refresh(), LIMITS.watch_refresh_ms).unref();
  #greetings = 0;
  /** the connections that programs have opened, and that were closed unread */
  #unread = 0;
  /** how often deleted files have been restored; programs may have gone unwatched until then */
  #gaps = 0;
  #isClosed = false;

  constructor(options: WatcherOptions) {
    const { socket, secret } = options;
    this.#options = options;
    this.#socket = socket;
    this.#hello = Buffer.concat([Buffer.alloc(4), Buffer.from(secret)]);
    this.#hello.writeUInt32BE(WATCH_VERSION);
    this.#control = new ControlFile(this.#controlPath);
    this.#writeSecret();
  }

  async listen(): Promise<void> {
    this.refresh();
    const path = this.#socket;
    await once(this.#server.listen({ path, backlog: LIMITS.watch_programs_max }), 'listening');
    chmodSync(path, 0o666);
  }

  get socket(): string {
    return this.#socket;
  }

  /** The socket, the control file and the secret's file. */
  listFiles(): string[] {
    return [this.#socket, this.#controlPath, this.#secretPath];
  }

  /**
   * Creates the files that are missing. Connections stay open.
   * @param socket another path than before if the folder had to move
   */
  async restore(socket: string): Promise<void> {
    this.#socket = socket;
    if (this.#isClosed || !this.#lacksFile) return;
    if (!existsSync(socket)) {
      this.#server.close();
      await this.listen();
    }
    if (this.#isClosed) return;
    if (!existsSync(this.#secretPath)) this.#writeSecret();
    // this comes last, because running programs then connect again
    if (!existsSync(this.#controlPath)) this.#control.recreate(this.#controlPath);
    this.#gaps += 1;
    this.#options.tracer.noteUnseen(1);
  }

  get #controlPath(): string {
    return join(dirname(this.#socket), this.#options.secret);
  }

  get #secretPath(): string {
    return join(dirname(this.#socket), WATCH_SECRET_FILE);
  }

  #writeSecret(): void {
    writeFileSync(this.#secretPath, this.#options.secret, { mode: 0o600 });
  }

  listApplications(): ConnectedApplication[] {
    return [...this.#programs.values()].map((program) => program.describe());
  }

  get unanswered(): number {
    if (this.#isClosed) return 0;
    return this.#control.unanswered + this.#unread + this.#gaps + Number(this.#lacksFile);
  }

  /** If one of these files has been deleted, programs have gone on unwatched. */
  get #lacksFile(): boolean {
    return !this.listFiles().every((path) => existsSync(path));
  }

  listPrograms(): Program[] {
    return [...this.#programs.values()].flatMap(({ program }) => program ?? []);
  }

  refresh(): void {
    if (this.#isClosed) return;
    const { tracer, faults, members, hasHsmFaults, library } = this.#options;
    const hsms = members();
    const isAway = hsms.length > 0 && hsms.every(({ channel }) => !channel);
    const mustAsk = hasHsmFaults() || isAway;
    const names = faults?.needsEveryCall ? (Object.keys(P11_CALLS) as P11CallName[]) : [];
    const asked = names.filter((name) => faults?.mayFail(nameForFaults(name)));
    this.#control.update(
      WATCH.RUNNING |
        (tracer.needsEveryRecord ? WATCH.EVERY_CALL : 0) |
        (tracer.hasListener ? WATCH.CHECK : 0) |
        (library.isSoftHsm ? 0 : WATCH.OTHER_LIBRARY) |
        (faults?.drill ? WATCH.DRILL : 0) |
        (mustAsk ? WATCH.ASK : 0),
      asked.map((name) => callNamed(name).id),
    );
  }

  /** Makes each program find out at its next call whether that HSM was its own. */
  noteLostHsm(): void {
    if (!this.#isClosed) this.#control.advanceEpoch();
  }

  /**
   * Connections are accepted in order, so all earlier ones are being read once this one has been
   * closed. One turn of the event loop reads more than a socket can hold.
   */
  async settle(): Promise<void> {
    if (this.#isClosed) return;
    const sent = this.#control.greetings;
    const last = createConnection(this.#socket).on('error', () => undefined);
    await new Promise((resolve) => last.end().resume().once('close', resolve));
    await passTurns(LIMITS.watch_settle_turns);
    if (this.#isClosed) return;
    // Node.js silently closes the connections for which it has no descriptor
    const unread = Math.max(0, sent - this.#greetings - this.#unread);
    this.#unread += unread;
    this.#options.tracer.noteUnseen(this.#control.takeLost() + unread + Number(this.#lacksFile));
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#control[Symbol.dispose]();
    this.#server.close();
    for (const socket of [...this.#strangers, ...this.#programs.keys()]) socket.destroy();
  }

  #accept(socket: Socket): void {
    const reader = new P11FrameReader();
    if (this.#strangers.add(socket).size > LIMITS.watch_programs_max) {
      const [oldest] = this.#strangers;
      this.#strangers.delete(oldest as Socket);
      oldest?.destroy();
    }
    // what its parent, its last connection or an earlier program has written must be read first
    this.#admitted = this.#admitted.then(async () => {
      await passTurns(LIMITS.watch_order_turns);
      socket.resume();
    });
    socket.on('error', () => socket.destroy());
    socket.on('data', (chunk: Buffer) => {
      try {
        for (const frame of reader.push(chunk)) this.#take(socket, frame);
        const isLong =
          this.#strangers.has(socket) && socket.bytesRead > LIMITS.p11_options_max_bytes;
        if (isLong || socket.writableNeedDrain) throw new P11WireError('a limit was exceeded');
      } catch (error) {
        if (this.#programs.has(socket)) {
          this.#options.log.warn({ err: error }, 'a record of a PKCS #11 call could not be read');
          this.#options.tracer.noteUnseen(1);
        }
        socket.destroy();
      }
    });
    socket.once('close', () => {
      const program = this.#programs.get(socket);
      if (program && reader.partial) this.#options.tracer.noteUnseen(1);
      program?.[Symbol.dispose]();
      this.#lives.disconnect(socket);
      this.#programs.delete(socket);
      this.#strangers.delete(socket);
    });
  }

  /** @throws P11WireError */
  #take(socket: Socket, frame: P11Frame): void {
    const known = this.#programs.get(socket);
    if (known) return known.take(frame);
    const { code, body } = frame;
    const hello = body.subarray(0, this.#hello.length);
    const isHello = code === MESSAGE.HELLO && hello.length === this.#hello.length;
    if (!isHello || !timingSafeEqual(hello, this.#hello)) throw new P11WireError('a wrong secret');
    if (this.#programs.size >= LIMITS.watch_programs_max) {
      throw new P11WireError('too many programs');
    }
    this.#greetings += 1;
    this.#strangers.delete(socket);
    const send = (answer: Buffer): void => void socket.write(answer);
    const reader = new P11Reader(body.subarray(hello.length));
    const life = this.#lives.connect(socket, readLifePoint(reader), readLifePoint(reader));
    const program = new WatchedProgram({ program: readProgram(frame), life }, this.#options, send);
    this.#programs.set(socket, program);
  }
}
