// The folder that `keyspan cert issue --out` writes, and KEYSPAN_CLIENT_DIR names.
import { join, resolve } from 'node:path';
import { isRegion } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { isClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { expandTilde, findClientFolderPath } from '../../core/home-paths.js';
import { readInputFile } from '../../core/text/input-file.js';
import { decodeJson } from '../../core/text/input-json.js';
import {
  readCertificates,
  readCertificatesPem,
  readPrivateKey,
  toTlsIdentity,
} from '../../core/text/input-keys.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';
import { object, optional, SchemaError, validate, type Infer } from '../../protocol/schema.js';

export const CLIENT_FILES = {
  certificate: 'client.crt',
  privateKey: 'client.key',
  serverCa: 'customerCA.crt',
  installation: 'installation.json',
} as const;

const TUNNEL_FORMAT = 'must be http://HOST:PORT';

/** @returns what is wrong with a tunnel's URL, worded to follow the name of its option or field */
export function objectToTunnelUrl(text: string): string | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol === 'https:') {
    return `${TUNNEL_FORMAT}, because the tunnel carries TLS of its own`;
  }
  if (url?.protocol !== 'http:') return TUNNEL_FORMAT;
  if (url.username || url.password) return `${TUNNEL_FORMAT}, without a user or password`;
  if (url.href !== `${url.origin}/`) return `${TUNNEL_FORMAT}, without a path, query or fragment`;
  if (url.hostname === '0.0.0.0' || url.hostname === '[::]') {
    return `must name a host that the client can reach; ${url.hostname} is only for listening`;
  }
  return undefined;
}

function tunnelUrl(value: unknown): string {
  if (typeof value !== 'string') throw new SchemaError(TUNNEL_FORMAT);
  const objection = objectToTunnelUrl(value);
  if (objection) throw new SchemaError(objection);
  return value;
}

function knownVersion(value: unknown): 1 {
  if (value === 1) return value;
  throw new SchemaError('must be 1. If a newer Keyspan wrote this file, upgrade this one');
}

const matching =
  (isValid: (text: string) => boolean, what: string) =>
  (value: unknown): string => {
    if (typeof value === 'string' && isValid(value)) return value;
    throw new SchemaError(`must be ${what}`);
  };

const installationFile = object({
  version: knownVersion,
  /** the AWS endpoint, as the client reaches it */
  endpoint: tunnelUrl,
  region: matching(isRegion, 'a region'),
  /** the default cluster, if there is one */
  cluster: optional(matching(isClusterId, 'a cluster id')),
});
export type InstallationFile = Infer<typeof installationFile>;

/** The content of a client folder. Certificates and the key are in PEM. */
export interface ClientFolder {
  readonly path: string;
  readonly tunnel: string;
  readonly region: string;
  readonly cluster: string | undefined;
  readonly ca: string;
  readonly certificate: string;
  readonly privateKey: string;
}

/** In the tunnel, a cluster's id stands for any of its ENIs, so this URL outlives all its HSMs. */
export const formatClusterUrl = ({ id, region }: { id: string; region: string }): string =>
  `wss://${id}:${WEBSOCKET_PORT}/v1/${region}`;

/**
 * Reads the folder of KEYSPAN_CLIENT_DIR, if that applies.
 * @param home the option `--home`, which overrides the variable
 * @throws KeyspanError KeyspanConfig
 */
export function findClientFolder(home?: string): ClientFolder | undefined {
  const path = findClientFolderPath(home);
  return path === undefined ? undefined : readClientFolder(path);
}

/** @throws KeyspanError KeyspanConfig */
export function readClientFolder(given: string): ClientFolder {
  const path = resolve(expandTilde(given));
  try {
    return readFiles(path);
  } catch (cause) {
    const reason = (cause as Error).message.replace(/\.$/, '');
    const advice =
      "Run keyspan cert issue --out on the daemon's machine, with --kms-only if the folder had " +
      'that limit, and copy the whole folder.';
    const message = `The client folder cannot be used: ${reason}. ${advice}`;
    throw new KeyspanError('KeyspanConfig', message, { cause });
  }
}

function readFiles(path: string): ClientFolder {
  const locate = (file: keyof typeof CLIENT_FILES): string => join(path, CLIENT_FILES[file]);
  const read = <T>(file: keyof typeof CLIENT_FILES, parse: (bytes: Buffer) => T): T =>
    readInputFile(locate(file), LIMITS.certificate_file_max_bytes, parse);
  const { endpoint, region, cluster } = validate(
    installationFile,
    read('installation', decodeJson),
    (reason) => new Error(`${locate('installation')}: ${reason}`),
  );
  const identity = toTlsIdentity(
    read('certificate', readCertificates),
    read('privateKey', readPrivateKey),
  );
  if (!identity) throw new Error(`${locate('privateKey')} does not belong to the certificate`);
  return {
    path,
    tunnel: new URL(endpoint).origin,
    region,
    cluster,
    ca: read('serverCa', readCertificatesPem),
    certificate: identity.cert,
    privateKey: identity.key,
  };
}
