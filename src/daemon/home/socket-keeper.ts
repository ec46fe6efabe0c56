import { existsSync, lstatSync } from 'node:fs';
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
 * removes XDG_RUNTIME_DIR with everything in it.
 */
export class SocketKeeper implements AsyncDisposable {
  readonly #home: Home;
  readonly #log: Logger;
  readonly #sockets: KeptSocket[] = [];
  #timer: NodeJS.Timeout | undefined;
  #checking: Promise<void> | undefined;
  #hasFailed = false;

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
    if (!isHomeInPlace()) return;
    const { installationKey } = this.#home;
    const recorded = findDaemon(this.#home)?.pid;
    // the home is just being deleted, or has another daemon
    if (!existsSync(installationKey) || (recorded ?? process.pid) !== process.pid) return;
    const areIntact = !this.#hasFailed && !this.#sockets.some(hasVanished);
    try {
      if (areIntact && recorded === undefined) recordDaemon(this.#home);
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
    recordDaemon(home);
  }
}
