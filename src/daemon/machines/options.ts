import { hostname } from 'node:os';
import { KeyspanError } from '../../core/errors.js';
import { isWildcardAddress } from '../../core/network/server.js';
import type { Application } from '../../machines/joining/admission.js';
import { loadIdentity, type MachineIdentity } from '../../machines/records/identity.js';
import { parseAddress } from '../../settings/setting-types.js';
import type { DaemonConfig } from '../config.js';

const DEFAULT_PORT = 4_600;
const HOSTNAME_MAX_CHARS = 56;

/** This machine's settings, completed with those that its home remembers. */
export interface MachineOptions {
  readonly identity: MachineIdentity;
  readonly application: Application;
  /** where it listens for the other machines */
  readonly address: { readonly host: string; readonly port: number };
}

/** @throws KeyspanError KeyspanConfig */
export function readMachineOptions(config: DaemonConfig): MachineOptions {
  const identity = loadIdentity(config.home, config);
  if (identity.shared !== undefined && config.s3Directory !== undefined) {
    const message =
      'The setting s3Directory cannot be used with --shared, which holds the objects.';
    throw new KeyspanError('KeyspanConfig', message);
  }
  const { host = '127.0.0.1', port = DEFAULT_PORT } = parseAddress(identity.advertise ?? '') ?? {};
  if (isWildcardAddress(host)) {
    const message = `The other machines cannot reach ${host}. Give an address with --advertise.`;
    throw new KeyspanError('KeyspanConfig', message);
  }
  const { machine: name, zone } = config;
  const application = {
    id: identity.id,
    name,
    zone,
    hostname: hostname().slice(0, HOSTNAME_MAX_CHARS),
  };
  return { identity, application, address: { host, port } };
}
