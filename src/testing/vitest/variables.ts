import { readFileSync } from 'node:fs';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import type { Variables } from './handover.js';

/** @returns a function that restores those variables of this worker that it has changed */
export function setVariables({ env, unset }: Variables): () => void {
  const before = [...unset, ...Object.keys(env)].map((name) => [name, process.env[name]] as const);
  for (const name of unset) delete process.env[name];
  Object.assign(process.env, env);
  return () => {
    for (const [name, value] of before) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  };
}

/** Node.js reads NODE_EXTRA_CA_CERTS only when it starts, and a worker is already running. */
export function trustExtraCas({ env }: Variables): void {
  const path = env['NODE_EXTRA_CA_CERTS'];
  if (path === undefined) return;
  const extra = readFileSync(path, 'utf8').split(/(?=-----BEGIN CERTIFICATE-----)/);
  setDefaultCACertificates([...getCACertificates(), ...extra]);
}
