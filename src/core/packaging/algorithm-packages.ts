// The packages that implement what SoftHSM lacks. They are not bundled, so an installation can
// lack them.
import { createRequire } from 'node:module';
import { KeyspanError } from '../errors.js';

/** Each module with one of its exports, because an empty file loads without an error. */
const EXPORTS = {
  '@noble/curves/abstract/edwards': 'eddsa',
  '@noble/curves/ed25519': 'ed25519',
  '@noble/post-quantum/_crystals': 'genCrystals',
  '@noble/post-quantum/ml-dsa': 'ml_dsa87',
  '@noble/post-quantum/ml-kem': 'ml_kem1024',
};
type ModuleName = keyof typeof EXPORTS;

const load = createRequire(import.meta.url);

/** @throws KeyspanError HsmPartMissing if the module is missing or damaged */
export function loadAlgorithm(name: ModuleName): unknown {
  try {
    const exports = load(name) as Record<string, unknown>;
    if (exports[EXPORTS[name]] === undefined) throw new Error('it is incomplete');
    return exports;
  } catch (cause) {
    throw partMissing(name, cause);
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
  for (const name of Object.keys(EXPORTS)) loadAlgorithm(name as ModuleName);
}
