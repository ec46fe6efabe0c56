import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import koffi from 'koffi';
import { KeyspanError } from '../../../core/errors.js';
import { CKF, CKR, ckrName } from '../../../core/pkcs11.js';
import { clearOpensslErrors } from '../ckr.js';
import type { ModuleProfile } from '../softhsm.js';
import { callMemory } from './native-memory.js';

// Asynchronous calls need a large stack, because key generation runs OpenSSL on it. koffi accepts
// this only before it has loaded any library.
koffi.config({ ...koffi.config(), async_stack_size: 1 << 20 });

type NativeLibrary = ReturnType<typeof koffi.load>;
type NativeFunction = ReturnType<NativeLibrary['func']>;

const MFD_CLOEXEC = 1;
const RELATIVE_PATH = /(?:@loader_path|\$ORIGIN)\/([\w.+/-]+)/g;
let copies = 0;

/**
 * Writes a copy of the library, because the dynamic loader loads each file only once. On Linux the
 * copy is an in-memory file, since the directory may be mounted with `noexec`.
 */
function writeCopy(library: string, directory: string): string {
  const bytes = readFileSync(library);
  const fd = process.platform === 'linux' ? createMemoryFile() : -1;
  copies += 1;
  // the descriptor stays open, so that no later copy gets the same path
  const path =
    fd >= 0
      ? `/proc/self/fd/${fd}`
      : placeCopy(library, bytes, join(directory, `library-${copies}`));
  writeFileSync(fd >= 0 ? fd : path, bytes, { mode: 0o700 });
  return path;
}

/**
 * A library may name others relative to its own folder, as the archive's does. Links give the copy
 * the same neighbors.
 * @returns the path for the copy, inside `root`
 */
function placeCopy(library: string, bytes: Buffer, root: string): string {
  const original = realpathSync(library);
  const place = (relative: string): string => join(root, resolve(dirname(original), relative));
  rmSync(root, { recursive: true, force: true });
  mkdirSync(place('.'), { recursive: true });
  for (const [, relative = ''] of bytes.toString('latin1').matchAll(RELATIVE_PATH)) {
    if (existsSync(place(relative))) continue;
    mkdirSync(dirname(place(relative)), { recursive: true });
    symlinkSync(resolve(dirname(original), relative), place(relative));
  }
  return place(`copy-of-${basename(original)}`);
}

function createMemoryFile(): number {
  const create = koffi.load(null).func('int memfd_create(const char *, unsigned int)');
  return create('softhsm2', MFD_CLOEXEC) as number;
}

/**
 * A separately loaded copy of SoftHSM2, with its own sessions, logins and session objects. All
 * arguments of its functions are numbers or addresses.
 */
export class LibraryCopy {
  readonly #library: NativeLibrary;
  readonly #variable: string;
  readonly #functions = new Map<string, NativeFunction>();

  /** @param directory where the copy is written on systems that have no in-memory files */
  constructor(profile: ModuleProfile, directory: string) {
    this.#library = koffi.load(writeCopy(profile.library, directory));
    this.#variable = profile.configuration.variable;
  }

  /** @param configuration the path of SoftHSM2's configuration file */
  initialize(configuration: string): void {
    using memory = callMemory;
    const before = process.env[this.#variable];
    process.env[this.#variable] = configuration;
    try {
      this.require('C_Initialize', [memory.words([0, 0, 0, 0, CKF.OS_LOCKING_OK, 0]).address]);
    } finally {
      // even a successful initialization leaves errors in OpenSSL's queue, for example about a
      // missing RDRAND engine
      clearOpensslErrors();
      if (before !== undefined) process.env[this.#variable] = before;
    }
  }

  /** Closes all sessions. The copy can be initialized again afterwards. */
  finalize(): void {
    this.call('C_Finalize', [0]);
  }

  /** @returns the function's return value */
  call(name: string, args: readonly number[]): number {
    return this.#find(name, args.length)(...args) as number;
  }

  /** Like `call`, but runs in another thread so that the main thread is not blocked. */
  callInThread(name: string, args: readonly number[]): Promise<number> {
    return new Promise((fulfill, reject) => {
      this.#find(name, args.length).async(...args, (error: Error | null, rv: number) =>
        error ? reject(error) : fulfill(rv),
      );
    });
  }

  /**
   * Calls a function that is expected to succeed.
   * @throws KeyspanError HsmDeviceError if it fails
   */
  require(name: string, args: readonly number[]): void {
    const rv = this.call(name, args);
    if (rv !== CKR.OK) throw new KeyspanError('HsmDeviceError', `${name} returned ${ckrName(rv)}`);
  }

  #find(name: string, count: number): NativeFunction {
    let found = this.#functions.get(name);
    if (!found) {
      const parameters = Array.from({ length: count }, () => 'long');
      found = this.#library.func(name, 'unsigned long', parameters);
      this.#functions.set(name, found);
    }
    return found;
  }
}
