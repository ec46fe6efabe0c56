import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { packageFile } from '../../core/package-file.js';
import type { CKR } from '../../core/pkcs11.js';
import {
  readModuleProfile,
  type ModuleProfileFile,
} from '../../core/pkcs11-libraries/module-profile.js';
import { examine } from './examination.js';

export interface ProbeOptions {
  /** an empty directory for the token; by default a temporary one */
  readonly directory?: string;
  /** an empty slot, for modules that do not store tokens in a directory we control */
  readonly slot?: number;
  /** the profile's name */
  readonly name?: string;
}

export interface Probed {
  readonly profile: ModuleProfileFile;
  /** reasons why the module cannot be used as an HSM backend */
  readonly problems: readonly string[];
}

const NEEDS_TOKEN_DIRECTORY =
  'the module must store its token in the directory named by SOFTHSM2_CONF, because each HSM ' +
  "needs its own directory and repairs SoftHSM2's object files there";

/**
 * Tests a PKCS #11 module on a new token and builds a profile for native-config/modules.
 * @throws KeyspanError KeyspanRefused if the module fails or the directory is not empty
 */
export async function probe(library: string, options: ProbeOptions): Promise<Probed> {
  const standard = readModuleProfile('softhsm2');
  const directory = resolve(options.directory ?? mkdtempSync(join(tmpdir(), 'keyspan-probe-')));
  try {
    const tokens = prepare(directory, standard);
    const { variable, file } = standard.configuration;
    const { mechanisms } = standard;
    const found = await examine(
      { kind: 'probe', library, slot: options.slot, mechanisms },
      { [variable]: join(directory, file) },
    );
    const hasToken = readdirSync(tokens).length > 0;
    const profile = {
      ...standard,
      name: options.name ?? deriveProfileName(library),
      title: `${found.description} (${found.manufacturer})`,
      description: `${found.description}, as keyspan pkcs11 probe found it`,
      libraries: { [process.platform]: [library] },
      quirks: { gcm_authentication_failures: found.gcmFailures as (keyof typeof CKR)[] },
    };
    return { profile, problems: [...found.problems, ...(hasToken ? [] : [NEEDS_TOKEN_DIRECTORY])] };
  } finally {
    if (options.directory === undefined) rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * Writes the module's configuration.
 * @returns the folder of its tokens
 */
function prepare(directory: string, { configuration }: ModuleProfileFile): string {
  const tokens = join(directory, 'tokens');
  mkdirSync(tokens, { recursive: true, mode: 0o700 });
  if (readdirSync(tokens).length > 0) {
    throw new KeyspanError('KeyspanRefused', `${tokens} is not empty.`);
  }
  const template = readFileSync(packageFile(configuration.template), 'utf8');
  const text = template.replaceAll('{{tokens}}', () => tokens);
  writeFileSync(join(directory, configuration.file), text, { mode: 0o600 });
  return tokens;
}

/** Derives a profile name from a library path: `libsofthsm2.so` becomes `softhsm2`. */
const deriveProfileName = (library: string): string =>
  basename(library)
    .replace(/^lib|\..*$/g, '')
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '-');
