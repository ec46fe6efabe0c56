import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { constants, Script } from 'node:vm';
import { packageFile } from '../package-file.js';

/**
 * Keeps what V8 compiles of the bundles (scripts/pack.mjs) in `dist/cache`, which saves a third of
 * the processor time of a start. Node has this built in (`module.enableCompileCache`) only from
 * 22.1 on.
 */
const HASH_BYTES = 32;
/** When a start is over. Processes that are killed later have their code in the cache, too. */
const WRITE_AFTER_MS = 5_000;

const sha256 = (...parts: readonly Uint8Array[]): Buffer => {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest();
};

/** @returns undefined if there is none for this source, or if it is damaged */
function readCache(path: string, source: Buffer): Buffer | undefined {
  try {
    const content = readFileSync(path);
    const data = content.subarray(HASH_BYTES);
    return sha256(source, data).equals(content.subarray(0, HASH_BYTES)) ? data : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(path: string, source: Buffer, data: Buffer): void {
  // several processes may write the same file at once
  const unfinished = `${path}.${randomBytes(4).toString('hex')}`;
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(unfinished, Buffer.concat([sha256(source, data), data]));
    renameSync(unfinished, path);
  } catch {
    // the package belongs to another user, or the disk is full: the next start compiles again
    rmSync(unfinished, { force: true });
  }
}

/**
 * Caches the compiled code of all bundles that this thread loads from here on.
 * @param root the folder of the bundles
 */
export function cacheCompiledCode(root = packageFile('dist')): void {
  // V8 itself rejects what was compiled with other flags
  const tag = `${process.version}-${process.arch}`;
  const fresh: (() => void)[] = [];
  const write = (): void => {
    for (const one of fresh.splice(0)) one();
  };
  const { extensions } = createRequire(packageFile('package.json'));
  extensions['.cjs'] = (module, filename) => {
    if (!filename.startsWith(`${root}/`)) return extensions['.js']?.(module, filename);
    const path = `${root}/cache/${filename.slice(root.length + 1).replaceAll('/', '-')}-${tag}`;
    const source = readFileSync(filename);
    const cachedData = readCache(path, source);
    const script = new Script(wrap(source.toString()), {
      filename,
      ...(cachedData && { cachedData }),
      importModuleDynamically: constants.USE_MAIN_CONTEXT_DEFAULT_LOADER,
    });
    if (!cachedData || script.cachedDataRejected) {
      fresh.push(() => writeCache(path, source, script.createCachedData()));
    }
    const { exports } = module;
    const run = script.runInThisContext() as (...parameters: readonly unknown[]) => void;
    run.call(exports, exports, createRequire(filename), module, filename, dirname(filename));
  };
  process.once('exit', write);
  setTimeout(write, WRITE_AFTER_MS).unref();
}

const PARAMETERS = 'exports, require, module, __filename, __dirname';

/** Wraps a module on its first line, so that positions in errors are right. */
const wrap = (source: string): string =>
  `(function (${PARAMETERS}) { ${source.replace(/^#!.*/, '')}\n})`;
