import { existsSync, lstatSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { locateRuntime, prepareRuntime, relocateRuntime } from '../../core/files/runtime-folder.js';
import type { Home } from '../../core/home-paths.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { isHomeInPlace } from '../../core/files/home-guard.js';
import { reopenHsmSockets } from '../../cluster/supervision/process.js';
import { recordDaemon } from './installation.js';
import { findDaemon } from '../../home/home-processes.js';

interface KeptSocket {
  /** The socket and the links to it. They move with the runtime folder. */
  readonly listPaths: () => readonly string[];
  readonly open: () => Promise<void>;
}

/** A nested `up` replaces a socket with a link, which leads nowhere while its daemon is stopped. */
const isPresent = (path: string): boolean => tryOr(() => Boolean(lstatSync(path)), false);

const hasVanished = ({ listPaths }: KeptSocket): boolean => !listPaths().every(isPresent);

/**
 * Creates the daemon's sockets, and the record that leads to them, again when they vanish. A logout
 * removes XDG_RUNTIME_DIR with everything in it. A daemon whose home has changed still restores its
 * sockets, so that commands can find and end it.
 */
export class SocketKeeper implements AsyncDisposable {
  readonly #home: Home;
  readonly #log: Logger;
  readonly #sockets: KeptSocket[] = [];
  #timer: NodeJS.Timeout | undefined;
  #checking: Promise<void> | undefined;
  #hasFailed = false;
  /** the inode and time of the record, when it last named this daemon */
  #ownRecord: string | undefined;

  constructor(home: Home, log: Logger) {
    this.#home = home;
    this.#log = log;
  }

  /** Opens a socket now, and again whenever it has vanished. */
  async keep(socket: KeptSocket): Promise<void> {
    await socket.open();
    this.#sockets.push(socket);
  }

  watch(): this {
    const check = (): void => {
      this.#checking = this.#check().then(() => void this.#timer?.refresh());
    };
    this.#timer = setTimeout(check, LIMITS.socket_check_interval_ms).unref();
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#checking;
  }

  async #check(): Promise<void> {
    // this also notices an overwritten home while no request arrives
    const mayRecord = isHomeInPlace() && existsSync(this.#home.installationKey);
    const recorded = this.#findRecordedPid();
    // the home has been deleted, and has another daemon by now
    if ((recorded ?? process.pid) !== process.pid) return;
    const areIntact = !this.#hasFailed && !this.#sockets.some(hasVanished);
    try {
      if (areIntact && recorded === undefined && mayRecord) recordDaemon(this.#home);
      if (areIntact) return;
      await this.#reopen();
      this.#hasFailed = false;
      const { runtime } = locateRuntime(this.#home);
      this.#log.warn({ runtime }, 'the sockets had vanished, and are back');
    } catch (err) {
      if (!this.#hasFailed) this.#log.error({ err }, 'the vanished sockets cannot be created');
      this.#hasFailed = true;
    }
  }

  async #reopen(): Promise<void> {
    const home = this.#home;
    if (this.#hasFailed || !existsSync(dirname(locateRuntime(home).runtime))) relocateRuntime(home);
    const runtime = prepareRuntime(home);
    reopenHsmSockets(runtime);
    // opening an intact socket again would drop the clients that are just connecting
    await Promise.all(this.#sockets.filter(hasVanished).map(({ open }) => open()));
    // this comes last, because commands follow the record
    if (isHomeInPlace()) recordDaemon(home);
  }

  /** Reads this daemon's own record only once, because that would fill the heap with garbage. */
  #findRecordedPid(): number | undefined {
    const file = tryOr(() => statSync(this.#home.daemonRecord), undefined);
    const version = file && `${file.ino}:${file.ctimeMs}`;
    if (version !== undefined && version === this.#ownRecord) return process.pid;
    const pid = findDaemon(this.#home)?.pid;
    this.#ownRecord = pid === process.pid ? version : undefined;
    return pid;
  }
}
