import { existsSync } from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { newHome } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import { readInputFile, unlessMissing } from '../core/text/input-file.js';
import { decodeJson } from '../core/text/input-json.js';
import {
  mapOf,
  nullable,
  object,
  oneOf,
  optional,
  text,
  validate,
  type Infer,
} from '../protocol/schema.js';

/** The parts of AWS's client that Keyspan has; `components.ts` describes them. */
export const COMPONENT_NAMES = ['cli', 'pkcs11', 'jce', 'dyn', 'openssl-provider'] as const;
export type Component = (typeof COMPONENT_NAMES)[number];

/** Whether `install` writes a program of this name into `bin`. */
export const isClientTool = (name: string): boolean =>
  name === 'cloudhsm-cli' || COMPONENT_NAMES.some((one) => name === `configure-${one}`);

export const nameConfig = (component: Component): string => `etc/cloudhsm-${component}.cfg`;

/** The paths of AWS's client under a prefix. */
export class Layout {
  readonly prefix: string;
  /** whether its files must survive a power failure */
  readonly flushes: boolean;

  constructor(prefix: string, { isTemporary = false } = {}) {
    if (prefix === '') throw new KeyspanError('KeyspanUsage', '--prefix is empty');
    this.prefix = resolve(prefix);
    this.flushes = !isTemporary;
    if (/[\r\n]/.test(this.prefix))
      throw new KeyspanError('KeyspanUsage', '--prefix must not contain a line break');
  }

  path(name: string): string {
    return resolve(this.prefix, name);
  }

  /** Whether an absolute path is the prefix or lies within it. */
  contains(path: string): boolean {
    return `${path}${sep}`.startsWith(this.prefix === sep ? sep : `${this.prefix}${sep}`);
  }

  /** Whether it is a client that Keyspan keeps in a home's public folder. */
  get isInHome(): boolean {
    const home = newHome(resolve(this.prefix, '../..'));
    return dirname(this.prefix) === home.public && existsSync(home.secrets);
  }

  config(component: Component): string {
    return this.path(nameConfig(component));
  }
}

export const CA_FILE = 'etc/customerCA.crt';
export const RECORD_FILE = 'etc/keyspan.json';
const string = text({ max: 4_096 });

/**
 * What `install` wrote, and the installation that the client belongs to. The tools read this
 * instead of the environment, because `sudo` and services have none.
 */
const installRecord = object({
  /** version 2 added `clientDir` and `ca` */
  version: oneOf(1, 2),
  /** absent if the installation is on another machine */
  home: optional(string),
  /** its AWS endpoint, for other machines and for users who cannot read the home */
  endpoint: string,
  /** the absolute path of the client folder with which it connects */
  clientDir: optional(string),
  /** the installation's CA in PEM, for an endpoint with HTTPS */
  ca: optional(text({ max: LIMITS.client_config_max_bytes })),
  accessKey: optional(object({ accessKeyId: string, secretAccessKey: string })),
  /** SHA-256 by path within the prefix; null for a file that users edit */
  files: mapOf(nullable(string)),
});
export type InstallRecord = Infer<typeof installRecord>;

/** @returns undefined if Keyspan's client is not installed here */
export function readInstallRecord(layout: Layout): InstallRecord | undefined {
  const path = layout.path(RECORD_FILE);
  const json = unlessMissing(() => readInputFile(path, LIMITS.client_config_max_bytes, decodeJson));
  if (json === undefined) return undefined;
  const toError = (reason: string): Error =>
    new KeyspanError('KeyspanConfig', `${path} is damaged: ${reason}`);
  return validate(installRecord, json, toError);
}
