import { enableCompileCache, flushCompileCache } from 'node:module';
import { packageFile } from '../package-file.js';

/** Node.js writes the cache when a process exits, which a killed one never does. */
const WRITE_AFTER_MS = 5_000;

/**
 * Caches the compiled code of all bundles that this thread loads from now on. The cache is portable
 * and inside the package, so that the archive can bring a filled one.
 */
export function cacheCompiledCode(): void {
  enableCompileCache({ directory: packageFile('dist/cache'), portable: true });
  setTimeout(flushCompileCache, WRITE_AFTER_MS).unref();
}
