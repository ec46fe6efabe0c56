import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { constants, Script } from 'node:vm';
import { crc32 } from 'node:zlib';
import { packageFile } from '../package-file.js';

/**
 * Caches V8's compiled code for the bundles (scripts/build/pack.mjs) in `dist/cache`, which saves
 * a third of the startup CPU time. Node's `enableCompileCache` stores a module before it has run,
 * and so without the functions that V8 compiles at their first call. With it, a start takes about
 * a sixth longer.
 */
const CHECKSUM_BYTES = 8;
/**
 * The cache is written once startup is over, so that even a process that is later killed
 * contributes to it.
 */
const WRITE_AFTER_MS = 5_000;

/** Guards against accidents only: whoever can write the cache can also write the bundles. */
const checksum = (source: Buffer, data: Buffer): Buffer =>
  Buffer.from(Uint32Array.of(crc32(source), crc32(data)).buffer);

/** @returns undefined if there is no cache entry for this source, or if it is damaged */
function readCache(path: string, source: Buffer): Buffer | undefined {
  try {
    const content = readFileSync(path);
    const data = content.subarray(CHECKSUM_BYTES);
    return checksum(source, data).equals(content.subarray(0, CHECKSUM_BYTES)) ? data : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(path: string, source: Buffer, data: Buffer): void {
  try {
    mkdirSync(dirname(path), { recursive: true });
    // the checksum reveals a file that is half written, or mixed from two writers
    writeFileSync(path, Buffer.concat([checksum(source, data), data]));
  } catch {
    // the package belongs to another user or the disk is full, so the next start compiles again
  }
}

/**
 * Caches the compiled code of all bundles that this thread loads from now on.
 * @param root the folder that contains the bundles
 */
export function cacheCompiledCode(root = packageFile('dist')): void {
  // the tag omits flags, because V8 itself rejects code that was compiled with different ones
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

/** Wraps a module without adding a leading line, so that line numbers in errors stay correct. */
const wrap = (source: string): string =>
  `(function (${PARAMETERS}) { ${source.replace(/^#!.*/, '')}\n})`;
