import { readFileSync, writeFileSync } from 'node:fs';
import { isAccount } from '../core/arn.js';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import { isHomeInPlace } from '../core/files/home-guard.js';
import type { InstallationStatus, StartSettings } from '../protocol/keyspan/operator.js';
import { FLAGS, PORT_FLAGS, type DaemonOptions } from './flags.js';

const VERSION = 1;
/** These flags create something once, and are not settings of the running daemon. */
const USED_ONCE: ReadonlySet<string> = new Set(['seed', 'join', 'hsms', 'recover', 'adoptStore']);

/** What `keyspan restart` repeats of a start. It holds no secrets. */
export interface LastStart {
  readonly options: DaemonOptions;
  readonly variables: StartSettings['variables'];
  readonly secretVariables?: StartSettings['secretVariables'];
  readonly service?: StartSettings['service'];
}

const toPort = (url: string | undefined): number | null =>
  url ? Number(new URL(url).port || (url.startsWith('https:') ? 443 : 80)) : null;

export const findPorts = ({ endpoints }: InstallationStatus): Record<string, number | null> => ({
  port: toPort(endpoints.aws),
  metricsPort: toPort(endpoints.metrics),
  xksPort: toPort(endpoints.xks),
  pkcs11Port: Number(endpoints.pkcs11Address?.split(':').at(-1)) || null,
});

export function describeStart(
  status: InstallationStatus,
  { flags, file, variables, secretVariables, service }: StartSettings,
): LastStart {
  const ports = findPorts(status);
  // an account that is not in AWS's form belongs to the seed
  const isUsedOnce = (name: string): boolean =>
    USED_ONCE.has(name) || (name === 'account' && !isAccount(String(flags[name])));
  const kept = FLAGS.filter(({ name }) => name in flags && !isUsedOnce(name)).map(
    // where any free port would do, clients now rely on the one that it got
    ({ name, option }) => [option, flags[name] === 0 ? (ports[name] ?? 0) : flags[name]],
  );
  // the tokens of a seed select the profile too
  const isSeeded = status.tokens && 'seed' in flags && !('pkcs11Profile' in file);
  const options = { ...(isSeeded && { pkcs11Profile: 'softhsm' }), ...Object.fromEntries(kept) };
  const pinned = PORT_FLAGS.filter(
    ({ name, variable = '' }) => variable in variables && ports[name],
  ).map(({ name, variable }) => [variable, String(ports[name])]);
  const repeated = { ...variables, ...Object.fromEntries(pinned) };
  return { options, variables: repeated, secretVariables, service };
}

/** Ignores errors, because a daemon must start even on a full disk. */
export function saveLastStart(home: Home, start: LastStart): void {
  if (!isHomeInPlace()) return;
  const content = JSON.stringify({ v: VERSION, ...start });
  tryOr(() => writeFileSync(home.lastStart, content, { mode: 0o600, flush: true }), undefined);
}

/** @returns undefined if the file is missing, damaged or from a newer release */
export function readLastStart(home: Home): LastStart | undefined {
  return tryOr(() => {
    const saved = JSON.parse(readFileSync(home.lastStart, 'utf8')) as Partial<LastStart>;
    const { options, variables, secretVariables } = saved;
    const isKnown = 'v' in saved && saved.v === VERSION;
    return isKnown && options && variables ? { options, variables, secretVariables } : undefined;
  }, undefined);
}
