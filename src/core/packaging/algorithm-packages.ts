// The packages that implement what SoftHSM lacks. The build turns each of their modules into a
// CommonJS bundle, which an HSM loads when it first needs that algorithm.
import { createRequire } from 'node:module';
import { KeyspanError } from '../errors.js';
import { packageFile } from '../package-file.js';

export const ALGORITHM_FOLDER = 'dist/algorithms';

/** Each bundle's module, and one of its exports, because an empty file loads without an error. */
export const ALGORITHM_BUNDLES = {
  ed25519: { module: '@noble/curves/ed25519.js', exported: 'ed25519' },
  edwards: { module: '@noble/curves/abstract/edwards.js', exported: 'eddsa' },
  'ml-dsa': { module: '@noble/post-quantum/ml-dsa.js', exported: 'ml_dsa87' },
  'ml-kem': { module: '@noble/post-quantum/ml-kem.js', exported: 'ml_kem1024' },
};
type BundleName = keyof typeof ALGORITHM_BUNDLES;

const load = createRequire(import.meta.url);

/** @throws KeyspanError HsmPartMissing if the bundle is missing or damaged */
export function loadAlgorithm(name: BundleName): unknown {
  const path = `${ALGORITHM_FOLDER}/${name}.cjs`;
  try {
    const exports = load(packageFile(path)) as Record<string, unknown>;
    if (!(ALGORITHM_BUNDLES[name].exported in exports)) throw new Error('it is incomplete');
    return exports;
  } catch (cause) {
    // an empty file would stay in the cache, even after it has been repaired
    delete load.cache[packageFile(path)];
    throw partMissing(path, cause);
  }
}

/** The error for code that does not load. Unlike a device error, it leaves the HSM in service. */
export function partMissing(name: string, cause: unknown): KeyspanError {
  const [reason] = (cause as Error).message.split('\n');
  const message = `${name} cannot be loaded (${reason}). Install Keyspan again.`;
  return new KeyspanError('HsmPartMissing', message, { cause });
}

/** @throws KeyspanError HsmPartMissing */
export function loadAllAlgorithms(): void {
  for (const name of Object.keys(ALGORITHM_BUNDLES)) loadAlgorithm(name as BundleName);
}
