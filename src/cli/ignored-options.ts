import type { InstallationStatus } from '../protocol/keyspan/admin.js';
import type { DaemonOptions } from './daemon-process.js';

/** A seed is applied to a running installation too. */
type Compared = Exclude<keyof DaemonOptions, 'seed'>;

type Value = string | number | boolean | readonly string[];

const PORTS: ReadonlySet<Compared> = new Set(['port', 'metrics', 'xksPort']);

/** What the installation has for each option: false if it is off, undefined if it does not say. */
function currentValues(status: InstallationStatus): Record<Compared, Value | undefined> {
  const { cluster, endpoints, settings } = status;
  const port = (url: string | undefined): number | false =>
    !!url && Number(new URL(url).port || (url.startsWith('https:') ? 443 : 80));
  return {
    hsms: cluster?.hsms.length ?? 0,
    cluster: cluster !== undefined,
    ephemeral: status.ephemeral,
    region: status.region,
    account: status.account,
    port: port(endpoints.aws),
    metrics: port(endpoints.metrics),
    xksPort: port(endpoints.xks),
    faults: settings?.faults,
    timeScale: settings?.timeScale,
    eniMode: settings?.eniMode,
    bind: settings?.bind,
    name: settings?.names,
    auth: settings?.auth,
    checkPrincipals: settings?.checkPrincipals,
    pkcs11Group: settings && (settings.pkcs11Group ?? false),
  };
}

/** One warning for each option of `up` that differs from what the installation has. */
export function describeIgnoredOptions(given: DaemonOptions, status: InstallationStatus): string[] {
  const current = Object.entries(currentValues(status)) as [Compared, Value | undefined][];
  return current.flatMap(([name, actual]) => {
    const wanted = given[name];
    // `cluster` is true unless --no-cluster is given
    if (wanted === undefined || (name === 'cluster' && wanted === true)) return [];
    return (typeof wanted === 'object' ? wanted : [wanted])
      .filter((one) => !isSatisfied(name, one, actual))
      .map((one) => `Warning: ${formatOption(name, one)} is ignored: ${explain(name, actual)}`);
  });
}

function isSatisfied(name: Compared, wanted: Value, actual: Value | undefined): boolean {
  if (PORTS.has(name) && wanted === 0) return actual !== false;
  return [actual].flat().includes(wanted as string);
}

function formatOption(name: Compared, value: Value): string {
  const flag = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (typeof value === 'boolean') return value ? `--${flag}` : `--no-${flag}`;
  return [value]
    .flat()
    .map((one) => `--${flag} ${one}`)
    .join(' ');
}

/** A restart changes most options, but not those of the cluster or the home. */
function explain(name: Compared, actual: Value | undefined): string {
  const restart = 'To change that, run `keyspan down` first.';
  if (actual === undefined) return `an older version is running, which may differ. ${restart}`;
  if (name === 'ephemeral') return 'the installation is persistent.';
  if (name === 'cluster') return 'the installation already has a cluster.';
  if (name === 'hsms') {
    if (actual === 0) return 'the installation has no cluster of its own.';
    return `the cluster has ${String(actual)}. Use \`keyspan hsm add\` or \`keyspan hsm remove\`.`;
  }
  if (name === 'region' || name === 'account' || name === 'eniMode') {
    return `the installation has ${formatOption(name, actual)}.`;
  }
  const option = actual === false ? '' : formatOption(name, actual);
  return `the installation is running ${option ? `with ${option}` : 'without it'}. ${restart}`;
}
