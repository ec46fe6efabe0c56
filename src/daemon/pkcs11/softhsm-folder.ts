// Where the programs that load SoftHSM2 find a daemon with `--softhsm`.
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { locateRuntime } from '../../core/files/runtime-folder.js';
import { ownUserId, type Home } from '../../core/home-paths.js';
import type { Logger } from '../../core/logs/log.js';
import {
  entryPrefix,
  REGISTRY,
  softHsmLink,
  WATCH_FOLDER_SUFFIX,
  type SoftHsmFiles,
} from '../../core/pkcs11-libraries/softhsm-library.js';

/** Everyone may enter it, and nobody else may list it. */
const FOLDER_MODE = 0o711;

/**
 * Creates the socket's folder, at the same path after every restart. If `/tmp` cannot be used, it
 * is one that only the daemon's user can reach.
 * @returns the socket's path
 */
export function createWatchFolder(home: Home): string {
  const { runtime } = locateRuntime(home);
  let folder = join('/tmp', `${basename(runtime)}${WATCH_FOLDER_SUFFIX}`);
  try {
    if (lstatSync(folder, { throwIfNoEntry: false })?.uid === ownUserId()) {
      rmSync(folder, { recursive: true });
    }
    mkdirSync(folder, { mode: 0o700 });
  } catch {
    folder = join(runtime, `own${WATCH_FOLDER_SUFFIX}`);
    mkdirSync(folder, { recursive: true });
  }
  chmodSync(folder, FOLDER_MODE);
  return join(folder, 'sock');
}

/**
 * Creates a socket's folder again if it is gone. The path stays if it can, because programs have it
 * in their variables.
 * @returns the socket's path, which is a new one if another user has taken the folder's name
 */
export function restoreWatchFolder(home: Home, socket: string): string {
  const folder = dirname(socket);
  tryOr(() => mkdirSync(folder, { mode: 0o700 }), undefined);
  const status = tryOr(() => lstatSync(folder), undefined);
  if (!status?.isDirectory() || status.uid !== ownUserId()) return createWatchFolder(home);
  chmodSync(folder, FOLDER_MODE);
  return socket;
}

/** Lets commands find the socket. */
export const linkWatchSocket = (home: Home, socket: string): void =>
  ensureLink(softHsmLink(home), socket);

function ensureLink(path: string, target: string): void {
  if (tryOr(() => readlinkSync(path), undefined) === target) return;
  rmSync(path, { force: true });
  symlinkSync(target, path);
}

/** Shows the socket to the programs that have lost their variables. */
export class Registration implements Disposable {
  readonly #log: Logger;
  /** it keeps its name, because programs choose among the entries by their age */
  readonly #entry: string;
  #isRegistered = false;

  constructor(library: SoftHsmFiles, log: Logger) {
    const name = `${entryPrefix(library)}${Date.now()}-${process.pid}`;
    this.#entry = join(`${REGISTRY}${ownUserId()}`, name);
    this.#log = log;
  }

  /** The entry, unless it could not be written. */
  listFiles(): string[] {
    return this.#isRegistered ? [this.#entry] : [];
  }

  write(socket: string): void {
    try {
      prepareRegistry(dirname(this.#entry));
      ensureLink(this.#entry, socket);
      this.#isRegistered = true;
    } catch (err) {
      this.#isRegistered = false;
      this.#log.warn({ err }, 'only programs with the variables of keyspan env reach this daemon');
    }
  }

  [Symbol.dispose](): void {
    if (this.#isRegistered) rmSync(this.#entry, { force: true });
  }
}

function prepareRegistry(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const { uid, mode } = lstatSync(folder);
  if (uid !== ownUserId() || (mode & 0o077) !== 0) {
    throw new Error(`${folder} belongs to another user, or others can open it`);
  }
  const entries = readdirSync(folder).map((name) => join(folder, name));
  for (const dangling of entries.filter((path) => !existsSync(path))) {
    rmSync(dangling, { force: true });
  }
}
