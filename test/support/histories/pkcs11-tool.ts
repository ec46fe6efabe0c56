// OpenSC's pkcs11-tool, as an application of an installation.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { RealInstallation } from './real-installation.js';

export interface Token {
  readonly label: string;
  readonly pin: string;
}

async function run(real: RealInstallation, args: string): Promise<string> {
  const variables = await real.readPkcs11Variables();
  const words = ['--module', variables['KEYSPAN_PKCS11_MODULE'] ?? '', ...args.split(' ')];
  const env = { ...process.env, ...variables };
  return (await promisify(execFile)('pkcs11-tool', words, { env })).stdout;
}

/** Logs in to the token. The arguments are split at their spaces. */
export const runPkcs11Tool = (real: RealInstallation, token: Token, args: string) =>
  run(real, `--token-label ${token.label} --login --pin ${token.pin} ${args}`);

/** @returns the sorted labels */
export async function listTokens(real: RealInstallation): Promise<string[]> {
  const listing = await run(real, '--list-slots');
  return [...listing.matchAll(/token label +: (\S+)/g)].map(([, label = '']) => label).sort();
}

/** @returns each key's CKA_ID, by its label */
export async function listTokenKeys(real: RealInstallation, token: Token) {
  const listing = await runPkcs11Tool(real, token, '--list-objects');
  const keys = [...listing.matchAll(/label: +(\S+)\n +ID: +(\S+)/g)];
  return new Map(keys.map(([, label = '', id = '']) => [label, id]));
}
