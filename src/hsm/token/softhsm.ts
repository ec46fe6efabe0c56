import {
  closeSync,
  copyFileSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
} from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { packageFile } from '../../core/package-file.js';
import { KeyspanError } from '../../core/errors.js';
import {
  findModuleLibrary,
  readModuleProfile,
} from '../../core/pkcs11-libraries/module-profile.js';
import { CKR } from '../../core/pkcs11.js';
import { GENERATION_BYTES, hasWholeAttributes, tornReason } from './keys/object-file.js';

/** The profile of a PKCS#11 module, from native-config/modules/NAME.json. */
export interface ModuleProfile {
  readonly name: string;
  /** the shared library's path on this machine */
  readonly library: string;
  readonly configuration: {
    /** the environment variable that names the module's configuration file */
    readonly variable: string;
    /** that file's path, relative to the token's directory */
    readonly file: string;
    /** its template's path, relative to the package's root */
    readonly template: string;
  };
  /** the mechanisms that Keyspan needs, without the prefix CKM_ */
  readonly mechanisms: readonly string[];
  readonly quirks: {
    /** what C_Decrypt returns for a wrong AES-GCM tag */
    readonly gcmAuthenticationFailures: ReadonlySet<number>;
  };
}

/** The parts of a token's directory (softhsm/README.md). */
const TOKENS = 'tokens';
const TORN = 'torn';
const PRIVATE_MODE = 0o700;
const OBJECT_SUFFIX = '.object';
export const TOKEN_OBJECT = 'token.object';
const TOKEN_COPY = 'token.copy';
/** The token's own file and its copy. */
export const TOKEN_FILES: readonly string[] = [TOKEN_OBJECT, TOKEN_COPY];
/** larger than most objects; bigger ones get their own buffer */
const readBuffer = Buffer.allocUnsafe(64 * 1024);

/**
 * Reads a module's profile and finds its library: KEYSPAN_HSM_MODULE, or the profile's first
 * candidate that exists.
 * @throws KeyspanError KeyspanConfig when the profile or the library is missing
 */
export function loadModuleProfile(name?: string): ModuleProfile {
  const file = readModuleProfile(name);
  const quirk = file.quirks.gcm_authentication_failures.map((code) => CKR[code]);
  return {
    name: file.name,
    library: findModuleLibrary(file),
    configuration: file.configuration,
    mechanisms: file.mechanisms,
    quirks: { gcmAuthenticationFailures: new Set(quirk) },
  };
}

/**
 * Creates a token's directory (described in softhsm/README.md) and writes the module's
 * configuration. Existing files are kept.
 * @throws KeyspanError KeyspanConfig if the path cannot be expressed in the module's configuration
 */
export function prepareTokenDirectory(directory: string, module?: string): void {
  const root = resolve(directory);
  if (/[#\n\r]|\s$/.test(root)) {
    throw new KeyspanError(
      'KeyspanConfig',
      `the path of a token's directory contains an invalid character: ${root}`,
    );
  }
  for (const path of [root, join(root, TOKENS), join(root, TORN)]) {
    mkdirSync(path, { recursive: true, mode: PRIVATE_MODE });
  }
  const { template, file } = readModuleProfile(module).configuration;
  const text = readFileSync(packageFile(template), 'utf8').replaceAll('{{tokens}}', () =>
    join(root, TOKENS),
  );
  // some file systems flush a file that replaces another, which takes milliseconds
  if (tryOr(() => readFileSync(join(root, file), 'utf8'), undefined) === text) return;
  replaceAtomically(join(root, file), text, { mode: 0o600 });
}

/** The number of tokens in a directory, including damaged ones. */
export function countTokens(directory: string): number {
  return tokenFolders(directory).length;
}

/**
 * Moves all tokens of a directory to `torn/`, which keeps them for diagnosis. Call it only before
 * the module is initialised, and only for tokens that were never used.
 */
export function quarantineTokens(directory: string): void {
  for (const folder of tokenFolders(directory)) {
    renameSync(folder, join(resolve(directory), TORN, `${basename(folder)}-${Date.now()}`));
  }
}

/** The folders of the tokens in a token's directory. */
export function tokenFolders(directory: string): string[] {
  const tokens = join(resolve(directory), TOKENS);
  if (!existsSync(tokens)) return [];
  return readdirSync(tokens, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => join(tokens, entry.name));
}

/**
 * Keeps a copy of the token's own file. SoftHSM rewrites that file at each login, with the same
 * length, so killing the process can truncate it. Call this while the file is intact.
 */
export function keepTokenFile(directory: string, { replace = false } = {}): void {
  for (const folder of tokenFolders(directory)) {
    const copy = join(folder, TOKEN_COPY);
    if (!replace && existsSync(copy)) continue;
    try {
      replaceAtomically(copy, readFileSync(join(folder, TOKEN_OBJECT)), { mode: 0o600 });
    } catch {
      // the disk is full or read-only, so the HSM runs without a copy
    }
  }
}

/** The token's own file or its copy, without the generation, which each login increments. */
export function readTokenFile(path: string): Buffer | undefined {
  return tryOr(() => readFileSync(path).subarray(GENERATION_BYTES), undefined);
}

/** Whether the token's own file has a copy with other content. Then one of them is damaged. */
export const differsFromCopy = (directory: string): boolean =>
  tokenFolders(directory).some((folder) => {
    const [now, copy] = TOKEN_FILES.map((name) => readTokenFile(join(folder, name)));
    return copy !== undefined && now?.equals(copy) !== true;
  });

/**
 * Restores the token's own file from an intact copy, if it is missing or torn. The damaged file
 * moves to `torn/`. Call it only while the module is not initialised.
 * @param options `failedToOpen`: restore it even if it looks intact
 * @returns whether it did
 */
export function restoreTokenFile(directory: string, { failedToOpen = false } = {}): boolean {
  const damaged = tokenFolders(directory).filter((folder) => {
    const [now, copy] = TOKEN_FILES.map((name) => readTokenFile(join(folder, name)));
    if (!copy || !hasWholeAttributes(copy)) return false;
    return failedToOpen || !now || now.length < copy.length || !hasWholeAttributes(now);
  });
  for (const folder of damaged) {
    const file = join(folder, TOKEN_OBJECT);
    const torn = join(resolve(directory), TORN, `${TOKEN_OBJECT}-${Date.now()}`);
    if (existsSync(file)) renameSync(file, torn);
    copyFileSync(join(folder, TOKEN_COPY), file);
  }
  return damaged.length > 0;
}

/** Whether a file of a token is an object file. */
export const isObjectFile = (name: string): boolean =>
  name.endsWith(OBJECT_SUFFIX) && name !== TOKEN_OBJECT;

export const listObjectFiles = (folder: string): string[] =>
  readdirSync(folder).filter(isObjectFile);

/** The name or path of an object file's lock file. */
export const toLockFile = (objectFile: string): string => objectFile.replace(/object$/, 'lock');

/**
 * Moves torn object files, left by a killed process, to `torn/`, so that SoftHSM does not load
 * them. Call it only before the module is initialised.
 * @returns the names of the files moved
 */
export function quarantineTornFiles(directory: string): string[] {
  const torn = join(resolve(directory), TORN);
  const moved: string[] = [];
  for (const folder of tokenFolders(directory)) {
    for (const name of listObjectFiles(folder)) {
      const path = `${folder}/${name}`;
      if (tornReason(readObjectFile(path)) === undefined) continue;
      mkdirSync(torn, { recursive: true, mode: PRIVATE_MODE });
      renameSync(path, join(torn, name));
      moved.push(name);
    }
  }
  return moved;
}

/**
 * Reads a file into a shared buffer, because each start reads thousands of files. The result is
 * valid until the next call.
 */
export function readObjectFile(path: string): Buffer {
  const file = openSync(path, 'r');
  try {
    const length = readSync(file, readBuffer, 0, readBuffer.length, 0);
    if (length < readBuffer.length) return readBuffer.subarray(0, length);
    const whole = Buffer.allocUnsafe(fstatSync(file).size);
    return whole.subarray(0, readSync(file, whole, 0, whole.length, 0));
  } finally {
    closeSync(file);
  }
}
