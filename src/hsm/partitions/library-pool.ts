import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { LibraryCopy } from '../token/instances/library-copy.js';
import { callMemory, WORD_BYTES } from '../token/instances/native-memory.js';
import type { WorkingDirectory } from '../token/instances/working-directory.js';
import { loadModuleProfile, prepareTokenDirectory } from '../token/softhsm.js';

/** An initialized copy of SoftHSM2 that exposes one token. */
export interface OpenLibrary {
  readonly library: LibraryCopy;
  /** the token's slot; the free slot if the directory has no token yet */
  readonly slot: number;
}

/** The copies of SoftHSM2 in this process. They are reused, and never unloaded. */
export class LibraryPool {
  readonly #profile = loadModuleProfile();
  #directory = '';
  readonly #unused: LibraryCopy[] = [];
  #loaded = 0;

  constructor(directory: string) {
    this.moveTo(directory);
  }

  /** Sets the directory for further copies and for the configuration. */
  moveTo(directory: string): void {
    this.#directory = directory;
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  }

  get isExhausted(): boolean {
    return this.#unused.length === 0 && this.#loaded >= LIMITS.partition_instances_max;
  }

  /** @throws KeyspanError HsmBusy if the maximum number of copies is in use */
  open({ root }: WorkingDirectory): OpenLibrary {
    // written again, in case it was lost or changed
    prepareTokenDirectory(root);
    const library = this.#initialize(readFileSync(join(root, this.#profile.configuration.file)));
    try {
      return { library, slot: findSlot(library) };
    } catch (error) {
      this.release(library);
      throw error;
    }
  }

  /**
   * @param configuration the content of SoftHSM2's configuration file
   * @throws KeyspanError HsmBusy; HsmDeviceError if SoftHSM2 refuses the configuration
   */
  #initialize(configuration: Uint8Array): LibraryCopy {
    const library = this.#unused.pop() ?? this.#load();
    // always use the same path, because the C library never frees the old values of an environment
    // variable
    const path = join(this.#directory, this.#profile.configuration.file);
    try {
      if (!tryOr(() => readFileSync(path).equals(configuration), false)) {
        // a new file, because some file systems flush one that is overwritten
        rmSync(path, { force: true });
        writeFileSync(path, configuration, { mode: 0o600 });
      }
      library.initialize(path);
      return library;
    } catch (error) {
      this.release(library);
      throw error;
    }
  }

  release(library: LibraryCopy): void {
    library.finalize();
    this.#unused.push(library);
  }

  #load(): LibraryCopy {
    if (this.isExhausted) {
      const limit = LIMITS.partition_instances_max;
      throw new KeyspanError('HsmBusy', `an HSM serves at most ${limit} applications of tokens`);
    }
    const library = new LibraryCopy(this.#profile, this.#directory);
    this.#loaded += 1;
    return library;
  }
}

/** SoftHSM2 lists the token first, and the free slot last. */
function findSlot(library: LibraryCopy): number {
  using memory = callMemory;
  const slots = memory.allocate(2 * WORD_BYTES);
  library.require('C_GetSlotList', [0, slots.address, memory.words([2]).address]);
  return slots.word();
}
