import { join, resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile, unlessMissing } from '../../core/text/input-file.js';
import { decodeJson } from '../../core/text/input-json.js';
import {
  mapOf,
  nullable,
  object,
  oneOf,
  optional,
  text,
  validate,
  type Infer,
} from '../../protocol/schema.js';

/** The parts of AWS's client that Keyspan has. Each has its own configuration. */
export const COMPONENTS = ['cli', 'pkcs11'] as const;
export type Component = (typeof COMPONENTS)[number];

/** The paths of AWS's client under a prefix. */
export class Layout {
  readonly prefix: string;

  constructor(prefix: string) {
    if (prefix === '') throw new KeyspanError('KeyspanUsage', '--prefix is empty');
    this.prefix = resolve(prefix);
  }

  path(name: string): string {
    return join(this.prefix, name);
  }

  config(component: Component): string {
    return this.path(`etc/cloudhsm-${component}.cfg`);
  }
}

export const RECORD_FILE = 'etc/keyspan.json';
const string = text({ max: 4_096 });

/**
 * What `install` wrote, and the installation that the client belongs to. The tools read this
 * instead of the environment, because `sudo` and services have none.
 */
const installRecord = object({
  version: oneOf(1),
  /** absent if the installation is on another machine */
  home: optional(string),
  /** its AWS endpoint, for other machines and for users who cannot read the home */
  endpoint: string,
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
