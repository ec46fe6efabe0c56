import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
} from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';

export interface RsaPair {
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
}

const FOLDER = packageFile('node_modules/.cache/keyspan/rsa');
/** Checked-in pairs of the large sizes, which take seconds to generate. */
const STORED = packageFile('test/vectors/rsa');
const PKCS8 = { format: 'pem', type: 'pkcs8' } as const;
const known = new Map<string, RsaPair>();

/**
 * An RSA key pair for tests that do not need a fresh one. Generating a pair takes a quarter of a
 * second, so pairs are cached for all tests of this checkout.
 * @param which different numbers give different pairs
 */
export function rsaPair(modulusLength = 2_048, which = 0): RsaPair {
  const name = `${modulusLength}-${which}.pem`;
  const folder = existsSync(join(STORED, name)) ? STORED : FOLDER;
  const pair = known.get(name) ?? parsePair(readOrMake(join(folder, name), modulusLength));
  known.set(name, pair);
  return pair;
}

const parsePair = (pem: string | Buffer): RsaPair => ({
  publicKey: createPublicKey(pem),
  privateKey: createPrivateKey(pem),
});

function readOrMake(path: string, modulusLength: number): string | Buffer {
  try {
    return readFileSync(path);
  } catch {
    const pem = generateKeyPairSync('rsa', { modulusLength }).privateKey.export(PKCS8);
    mkdirSync(FOLDER, { recursive: true });
    // write atomically, because other processes may be reading the file
    writeFileSync(`${path}.${process.pid}`, pem, { mode: 0o600 });
    renameSync(`${path}.${process.pid}`, path);
    return pem;
  }
}
